"""`barnabas group reset-offsets`: parses the target, and prints the new offsets."""

from __future__ import annotations

import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from barnabas.cli.arguments.rows import read_rows
from barnabas.cli.failures import UsageError
from barnabas.cli.terminal.output import error_json, show_failures, show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.notation import parse_datetime, parse_duration
from barnabas.operations.offset_resets import OffsetChange, Target
from barnabas.protocol.types import TopicPartition


def parse_target(
    *,
    earliest: bool = False,
    latest: bool = False,
    current: bool = False,
    offset: int | None = None,
    shift: int | None = None,
    datetime_text: str | None = None,
    duration_text: str | None = None,
    file: Path | None = None,
    group: str | None = None,
) -> Target:
    """The target that was given. Raises UsageError unless there is exactly one, and it can be parsed."""
    targets = [
        *([Target("earliest")] if earliest else []),
        *([Target("latest")] if latest else []),
        *([Target("current")] if current else []),
        *([Target(offset=offset)] if offset is not None else []),
        *([Target(shift=shift)] if shift is not None else []),
        *([Target(parse_datetime(datetime_text))] if datetime_text is not None else []),
        *(
            [Target(max(int(time.time() * 1000) - parse_duration(duration_text, "--by-duration"), 0))]
            if duration_text is not None
            else []
        ),
        *([Target(places=read_file(file, group))] if file is not None else []),
    ]
    if len(targets) != 1:
        raise UsageError(
            "which offsets? Give one of --to-earliest, --to-latest, --to-current, --to-offset, --shift-by, "
            "--to-datetime, --by-duration, --from-file"
        )
    return targets[0]


def read_file(path: Path, group: str | None = None) -> dict[TopicPartition, int]:
    """Offsets by partition, from lines of `topic,partition,offset`.

    When Kafka's tools export several groups, each line begins with the group. Lines of other groups are skipped.
    """
    rows = read_rows(path, ("topic", "partition", "offset"), optional=("group",))
    own = [row for row in rows if group is None or row.cells.get("group", group) == group]
    if not own:
        others = ", ".join(sorted({row.cells["group"] for row in rows}))
        raise UsageError(
            f"{path} has no offsets of group {group}; it has {others}"
            if others
            else f"{path} has no lines of topic,partition,offset"
        )
    offsets: dict[TopicPartition, int] = {}
    for row in own:
        topic, index, offset = row.cells["topic"], row.number("partition"), row.number("offset")
        if offsets.setdefault((topic, index), offset) != offset:
            raise UsageError(f"{row.place}: {topic}-{index} has another offset in an earlier line; keep one of the two")
    return offsets


def show_plan(plan: Sequence[OffsetChange], *, executed: bool, as_json: bool, before: str = "committed") -> None:
    """Print a line for each partition that was or would be reset. Exits with 1 if any partition failed."""
    if as_json:
        show_json({"executed": executed, "partitions": [_json(move) for move in plan]})
    else:
        moved = [move for move in plan if move.error is None]
        rows = ([*move.place, "-" if move.before is None else move.before, move.after] for move in moved)
        show_table(["topic", "partition", before, "new offset"], rows)
        if not executed:
            say("nothing was changed; use --execute to change the offsets")
    show_failures(move.error for move in plan)


def _json(move: OffsetChange) -> dict[str, Any]:
    return {
        "topic": move.place[0],
        "partition": move.place[1],
        "before": move.before,
        "after": move.after,
        "error": None if move.error is None else error_json(move.error),
    }
