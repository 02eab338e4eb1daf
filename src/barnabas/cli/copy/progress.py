"""Sums up the statuses of a copy's two connectors, and follows its first rows."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any, Final

import trio

from barnabas.cli.copy.connectors import server_of
from barnabas.cli.copy.copies import SIDES, Found, find
from barnabas.connect.client import ConnectClient, WorkerError

_WORST_FIRST: Final = ("waiting", "out of sync", "copying", "comparing", "not compared", "in sync")
_TROUBLES: Final = ("incomplete", "failed", "stopped", "paused", "waiting", "out of sync")
_BUSY: Final = ("starting", "copying", "comparing")
_POLL_SECONDS: Final = 1.0
_FRAME: Final = r'  File ".*\n(?:    .*\n)*'


@dataclass(frozen=True)
class Progress:
    name: str
    state: str
    table_counts: dict[str, int]
    tables: list[Any]
    """Those that are not in sync."""
    last_equal: dict[str, int]
    notes: list[str]

    @property
    def has_trouble(self) -> bool:
        return self.state in _TROUBLES

    @property
    def counts(self) -> str:
        return ", ".join(f"{count} {state}" for state, count in self.table_counts.items()) or "none yet"


async def progress_of(client: ConnectClient, found: Found) -> Progress:
    tasks = {side: part["status"]["tasks"] for side, part in found.parts.items()}
    sent, written = (_counts(tasks.get(side, [])) for side in SIDES)
    if "source" in found.parts:  # the sink knows nothing of a table before its first event
        source = found.connector("source")
        written |= Counter({state: sent[state] for state in ("waiting", "out of sync")})
        topics = [it for it in await _topics(client, source) if it.startswith(found.topics)]
        written["copying"] += max(len(topics) - written.total(), 0)
        has_sent_all = _has_ended_snapshot(await client.offsets(source), found)
    else:
        has_sent_all = False
    states = {job["state"].lower() for part in found.parts.values() for job in _jobs(part["status"])}
    states |= ({*sent} - {"in sync"}) | {*+written}  # only a comparison of the sink's table finds it in sync
    states |= {"incomplete"} if len(found.parts) < len(SIDES) else set()
    if not (sent or written or has_sent_all) or not all(tasks.values()) or states & {"unassigned", "restarting"}:
        states.add("starting")
    if not has_sent_all:
        states.add("copying")
    every = [task for side in SIDES for task in tasks.get(side, [])]
    return Progress(
        found.name,
        next((it for it in (*_TROUBLES, "starting", *_WORST_FIRST) if it in states), "empty"),
        {state: written[state] for state in reversed(_WORST_FIRST) if written[state]},
        list({it["table"]: it for task in every for it in task.get("tables", ())}.values()),
        {table: at for task in tasks.get("target", []) for table, at in task.get("last_equal", {}).items()},
        _notes(found),
    )


async def follow(client: ConnectClient, name: str, show: Callable[[str], None]) -> Progress:
    """Until the copy needs a person, or has no more to copy and to compare."""
    shown = ""
    while True:
        found = await find(client, name)
        progress = await progress_of(client, found)
        if progress.state not in _BUSY:
            return progress
        offsets = await client.offsets(found.connector("target"))
        own = (it for it in offsets if it["partition"]["kafka_topic"].startswith(found.topics))
        rows = sum(it["offset"]["kafka_offset"] for it in own)  # transactions' markers count too
        line = f"{progress.state}: about {rows:,} rows are written. Tables: {progress.counts}."
        if (line := "\n".join([line, *progress.notes])) != shown:
            show(shown := line)
        await trio.sleep(_POLL_SECONDS)


async def _topics(client: ConnectClient, connector: str) -> list[str]:
    try:
        return list(await client.topics(connector))
    except WorkerError as error:
        if error.status != HTTPStatus.FORBIDDEN:
            raise
        return []  # the worker has topic.tracking.enable=false, so a table counts from its first event


def _has_ended_snapshot(offsets: list[Any], found: Found) -> bool:
    own = [it["offset"] for it in offsets if it["partition"] == {"server": server_of(found.name)}]
    return any(offset and not offset.get("snapshot") for offset in own)


def _jobs(status: Any) -> list[Any]:
    return [status["connector"], *status["tasks"]]


def _counts(tasks: list[Any]) -> Counter[str]:
    return sum((Counter[str](task.get("table_counts", {})) for task in tasks), Counter[str]())


def _notes(found: Found) -> list[str]:
    notes = []
    for side in SIDES:
        name = found.connector(side)
        if side not in found.parts:
            notes.append(f"The connector {name} is missing. Repeat `barnabas copy create`, or delete the copy.")
            continue
        for job in _jobs(found.parts[side]["status"]):
            if trace := (job.get("trace") or "").strip():
                notes.append(f"{name}: {re.split(_FRAME, trace)[-1].strip()}")
            if job["state"] in ("STOPPED", "PAUSED"):
                notes.append(f"{name} is {job['state'].lower()}: barnabas connector resume {name}")
    return list(dict.fromkeys(notes))
