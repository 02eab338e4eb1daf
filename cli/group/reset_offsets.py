"""`barnabas group reset-offsets`: parses the target, finds each partition's new offset, and commits it."""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, Literal

from barnabas.cli.arguments.durations import parse_duration
from barnabas.cli.arguments.rows import read_rows
from barnabas.cli.arguments.times import parse_datetime
from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.group.view import is_wanted
from barnabas.cli.terminal.output import error_json, show_failures, show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import Admin, GroupDescription
from barnabas.client.errors import BrokerError
from barnabas.client.offsets import ListedOffset, OffsetSpec, Place
from barnabas.protocol.errors import ErrorCode

_EMPTY_STATES: Final = frozenset({"Empty", "Dead"})


@dataclass(frozen=True, slots=True)
class Target:
    """The new offsets: one of `point` (which may be a time in ms), `offset`, `shift`, or `places` with an offset for
    each partition.
    """

    point: OffsetSpec | Literal["current"] | None = None
    offset: int | None = None
    shift: int | None = None
    places: Mapping[Place, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Move:
    """The change of one partition: from the committed offset (None: there is none) to the new one, or an error."""

    place: Place
    before: int | None
    after: int
    error: BrokerError | None = None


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
            [Target(int(time.time() * 1000) - parse_duration(duration_text, "--by-duration"))]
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


def read_file(path: Path, group: str | None = None) -> dict[Place, int]:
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
    return {(row.cells["topic"], row.number("partition")): row.number("offset") for row in own}


async def fetch_plan(
    admin: Admin, group: str, target: Target, wanted: Mapping[str, Collection[int]], *, execute: bool
) -> list[Move]:
    """The new offset of each partition. With `execute` they are set. CommandError while the group has members."""
    await _check_unused(admin, group)
    committed = {place: known.offset for place, known in (await admin.group_offsets(group)).items()}
    places = await places_of(admin, target, wanted, committed)
    after = await offsets_of(admin, target, places, committed)
    refused = await admin.alter_group_offsets(group, after) if execute else {}
    return [Move(place, committed.get(place), after[place], refused.get(place)) for place in sorted(places)]


async def _check_unused(admin: Admin, group: str) -> None:
    described = (await admin.describe_groups([group]))[group]
    if isinstance(described, GroupDescription):
        if described.state not in _EMPTY_STATES:
            raise CommandError(
                f"group {group} is {described.state} with {len(described.members)} members; stop them first, "
                "because they would ignore the new offsets"
            )
    elif not isinstance(described, BrokerError) or described.code != ErrorCode.GROUP_ID_NOT_FOUND:
        raise described


async def places_of(
    admin: Admin, target: Target, wanted: Mapping[str, Collection[int]], committed: Mapping[Place, int]
) -> list[Place]:
    """The partitions to reset: those in the target, the requested ones, or those with committed offsets."""
    if target.places:
        return [place for place in target.places if is_wanted(place, wanted)]
    if not wanted:
        if not committed:
            raise CommandError("the group has committed nothing yet; name topics with --topic")
        return list(committed)
    places: list[Place] = []
    for name, topic in (await admin.describe_topics(wanted)).items():
        if isinstance(topic, BrokerError):
            raise topic
        places += [(name, number) for number in wanted[name] or sorted(topic.partitions)]
    return places


async def offsets_of(
    admin: Admin, target: Target, places: Sequence[Place], committed: Mapping[Place, int]
) -> dict[Place, int]:
    """New offsets, within the logs."""
    begins = await _points(admin, places, "earliest")
    if target.point == "earliest":  # a new leader with too few replicas in sync does not tell its end
        return begins
    ends = await _points(admin, places, "latest")
    if isinstance(target.point, int):
        found = await _points(admin, places, target.point)
        return {place: found[place] if found[place] >= 0 else ends[place] for place in places}
    if target.point == "latest":
        return ends
    offsets: dict[Place, int] = {}
    for place in places:
        if target.places:
            offset = target.places[place]
        elif target.offset is not None:
            offset = target.offset
        elif place in committed:
            offset = committed[place] + (target.shift or 0)
        else:
            raise CommandError(f"the group has no committed offset of {place[0]}-{place[1]} to begin from")
        offsets[place] = min(max(offset, begins[place]), ends[place])
    return offsets


async def _points(admin: Admin, places: Sequence[Place], point: OffsetSpec) -> dict[Place, int]:
    offsets: dict[Place, int] = {}
    for place, found in (await admin.list_offsets(dict.fromkeys(places, point))).items():
        if not isinstance(found, ListedOffset):
            raise found
        offsets[place] = found.offset
    return offsets


def show_plan(plan: Sequence[Move], *, executed: bool, as_json: bool) -> None:
    """Print a line for each partition that was or would be reset. Exits with 1 if any partition failed."""
    if as_json:
        show_json({"executed": executed, "partitions": [_json(move) for move in plan]})
    else:
        moved = [move for move in plan if move.error is None]
        rows = ([*move.place, "-" if move.before is None else move.before, move.after] for move in moved)
        show_table(["topic", "partition", "committed", "new offset"], rows)
        if not executed:
            say("nothing was changed; use --execute to change the offsets")
    show_failures(move.error for move in plan)


def _json(move: Move) -> dict[str, Any]:
    return {
        "topic": move.place[0],
        "partition": move.place[1],
        "before": move.before,
        "after": move.after,
        "error": None if move.error is None else error_json(move.error),
    }
