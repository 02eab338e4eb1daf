"""Which records `barnabas consume` reads: the options that choose them, and their checks."""

from __future__ import annotations

import time
from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum
from typing import Annotated, Final, Literal

import typer

from barnabas.cli.failures import UsageError
from barnabas.client.consumer import Start
from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import is_duration, parse_datetime, parse_duration, parse_partitions

_POSITIONS: Final[dict[str, Literal["earliest", "latest"]]] = {
    "beginning": "earliest",
    "end": "latest",
    # The names that Kafka's console consumer uses.
    "earliest": "earliest",
    "latest": "latest",
}


class Isolation(Enum):
    """Whether the records of open and aborted transactions are read."""

    UNCOMMITTED = "read_uncommitted"
    COMMITTED = "read_committed"


@dataclass(frozen=True, slots=True)
class Since:
    """Start at the first record with this timestamp or a later one."""

    ms: int


@dataclass(frozen=True, slots=True)
class Last:
    """Start this many offsets before the end of each partition."""

    count: int


@dataclass(frozen=True, slots=True)
class Source:
    """The records to read: from `partitions` (empty: all), from `start` on, and when to stop."""

    topic: str
    partitions: tuple[int, ...]
    start: Start | Since | Last
    follow: bool
    max_records: int | None
    timeout_seconds: float
    """Seconds to wait for a broker's response, or for the next record before the end. A longer wait is an error."""
    group: str | None = None
    isolation: Isolation = Isolation.COMMITTED
    queue: str | None = None


From = Annotated[
    str,
    typer.Option(
        "--from",
        metavar="beginning|end|OFFSET|TIME|DURATION",
        help="Where to start: also a time (2026-01-31T12:00:00, default zone UTC), "
        "how long ago (15m), or the last few of each partition (-10). `end` implies --follow.",
    ),
]
InGroup = Annotated[
    str | None,
    typer.Option(
        "--group",
        metavar="GROUP",
        help="Join this group, resume at its offsets, and commit what is printed. "
        "--from applies to partitions without an offset.",
    ),
]
InQueue = Annotated[
    str | None,
    typer.Option(
        "--queue",
        metavar="GROUP",
        help="Join this share group, and acknowledge what is printed. "
        "--from applies if the group is new to the topic and has no members.",
    ),
]
Partitions = Annotated[
    list[int] | None,
    typer.Option(min=0, metavar="NUMBER", help="Only this partition. Can be repeated. Default: all."),
]
Follow = Annotated[bool, typer.Option("--follow", "-f", help="At the end, wait for new records until Ctrl-C.")]
MaxRecords = Annotated[int | None, typer.Option(min=1, metavar="NUMBER", help="Stop after this many records.")]
IsolationLevel = Annotated[
    Isolation | None,
    typer.Option(help="read_uncommitted adds the records of open and aborted transactions. Default: read_committed."),
]


def source_of(
    topic: str,
    more_partitions: Iterable[int],
    start: str,
    *,
    follow: bool,
    max_records: int | None,
    timeout_seconds: float,
    group: str | None,
    isolation: Isolation | None,
    queue: str | None,
) -> Source:
    """The source that these options name. Raises UsageError if they contradict each other."""
    follow = follow or _POSITIONS.get(start) == "latest"
    [(topic, named)] = parse_partitions([topic], "TOPIC").items()
    partitions = (*named, *more_partitions)
    if group is not None and (partitions or not group):
        raise UsageError("--group needs a name, and takes no partitions: the group assigns them")
    if queue is not None and (partitions or group is not None or not queue):
        raise UsageError("--queue needs a name, and takes neither --group nor partitions")
    if queue is not None and isolation is not None:
        raise UsageError(
            f"a share group has its own isolation level: `barnabas config alter group {queue} "
            f"--set share.isolation.level={isolation.value}`"
        )
    isolation = isolation or Isolation.COMMITTED
    return Source(topic, partitions, _parse_start(start), follow, max_records, timeout_seconds, group, isolation, queue)


def _parse_start(text: str) -> Start | Since | Last:
    if text in _POSITIONS:
        return _POSITIONS[text]
    if text.isdecimal():
        return int(text)
    if text.startswith("-") and text[1:].isdecimal():
        return Last(int(text[1:]))
    if is_duration(text):
        return Since(max(time.time_ns() // 1_000_000 - parse_duration(text, "--from"), 0))
    try:
        return Since(parse_datetime(text, "--from"))
    except InvalidInput:
        raise UsageError(
            f"--from {text!r} is neither `beginning`, `end`, an offset, a time such as 2026-01-31T12:00:00, "
            "nor a duration such as 15m"
        ) from None
