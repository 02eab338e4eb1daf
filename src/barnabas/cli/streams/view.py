"""Prints streams applications and their resets."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import msgspec
import typer

from barnabas.cli.terminal.output import on_one_line, show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.streams.operations.overview import Overview, Progress
from barnabas.streams.operations.reset import Reset
from barnabas.streams.status import time_text

_LISTED: Final = ("name", "state", "guarantee", "inputs", "rate", "lag", "restore", "instances")


def show_list(found: Sequence[Overview], *, as_json: bool) -> None:
    """Print a line for each application."""
    if as_json:
        show_json([{field: msgspec.to_builtins(getattr(it, field)) for field in _LISTED} for it in found])
        return
    show_table(
        ["application", "state", "instances", "records/s", "offset lag", "reads"],
        [[it.name, it.state, len(it.instances), round(it.rate), _lag(it.lag), ", ".join(it.inputs)] for it in found],
    )


def show_application(found: Overview, *, as_json: bool) -> None:
    """Print a line about the whole, and a table for each kind of its parts."""
    if as_json:
        show_json(msgspec.to_builtins(found))
        return
    guarantee = on_one_line(found.guarantee).replace("_", " ")
    pace = f"{found.rate:.0f} records/s, offset lag {_lag(found.lag)}"
    say(f"application {found.name}: {found.state}, {guarantee}, {pace}")
    for warning in [*sorted({it.warning for it in found.instances if it.warning}), *found.losses]:
        say(f"warning: {on_one_line(warning)}")
    if found.dead_letters:
        say(f"dead letters go to {on_one_line(', '.join(found.dead_letters))}")
    _show_section(
        ["instance", "state", "active tasks", "commits", "seconds since report", "waits for", "error"],
        [
            [it.name, it.state, it.active_tasks, it.commits, round(it.reported_ago), it.waits_for, it.error]
            for it in found.instances
        ],
    )
    _show_section(
        ["task", "role", "instance", "offset lag", "restored", "watermark", "waits for"],
        [
            [
                f"{it.sub_topology}-{it.partition}",
                it.role,
                it.instance,
                it.lag,
                _restored(it.restore),
                time_text(it.watermark),
                it.waits_for,
            ]
            for it in found.tasks
        ],
    )
    _show_section(
        ["store", "holds", "changelog", "partitions", "restored"],
        [[it.name, it.holds, it.changelog, it.partitions, _restored(it.restore)] for it in found.stores],
    )
    _show_section(
        ["step", "kind", "after", "records/s", "received", "offset lag", "not processed"],
        [
            [it.name, it.kind, ", ".join(it.parents), round(it.rate), it.received, it.lag, it.faults]
            for it in found.steps
        ],
    )


def show_reset(plan: Reset, *, dry_run: bool, as_json: bool) -> None:
    """Print what was deleted, or would be."""
    name = plan.application
    if as_json:
        show_json({"name": name, "dry_run": dry_run, "group": name, "topics": plan.topics, "left": plan.left})
        return
    deleted = "would delete" if dry_run else "deleted"
    say(f"{deleted} the group {name} and its offsets")
    for topic in plan.topics:
        say(f"{deleted} the topic {topic}")
    for topic in plan.left:
        say(f"the topic {topic} stays: it may be a retired store's, or another application's")


def _show_section(columns: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
    """Columns without any content are left out."""
    filled = [index for index in range(len(columns)) if any(row[index] not in (None, "") for row in rows)]
    if filled:
        typer.echo()
        show_table([columns[index] for index in filled], ([row[index] for index in filled] for row in rows))


def _lag(lag: int | None) -> str:
    return "-" if lag is None else str(lag)


def _restored(progress: Progress | None) -> str:
    return "" if progress is None else f"{progress.fraction:.0%}, {progress.remaining} offsets left"
