"""Decides when a failed job is sent again with a delay, and has the headers of a job's copy. Pure.

A group has only so many unfinished records of a partition. So a job stays locked only for pauses that end within
`LONGEST_HOLD` of its first failure. Every reader of the topic gets a copy, and its headers name its group.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from barnabas.backoff import MAX_DOUBLINGS, pause_after
from barnabas.client.arguments import rules
from barnabas.client.dead_letters.headers import Header
from barnabas.client.dead_letters.retry import Retry
from barnabas.client.delays.records import LONGEST_DELAY

LONGEST_HOLD: Final = 900.0
_SHORTEST_DELAY: Final = 1.0
_PREFIX: Final = "__barnabas.errors.retry."
"""A dead letter and a replay leave out the headers that begin with `__barnabas.errors.`."""
_NUMBERS: Final = ("attempts", "first.failure.timestamp", "elapsed.ms", "due.timestamp")
_LONGEST_NUMBER: Final = 18


def needs_delays(retry: Retry) -> bool:
    """Whether the policy's pauses may add up to more than `LONGEST_HOLD`."""
    if rules.seconds(retry.duration, "duration") <= LONGEST_HOLD:
        return False
    if retry.attempts is None:
        return True
    first, longest = rules.seconds(retry.backoff, "backoff"), rules.seconds(retry.max_backoff, "max_backoff")
    pauses = [pause_after(number, first, longest) for number in range(min(retry.attempts - 1, MAX_DOUBLINGS))]
    return sum(pauses) + (retry.attempts - 1 - len(pauses)) * max(pauses, default=0) > LONGEST_HOLD


def delay_for(retry: Retry, pause: float, elapsed: float) -> float | None:
    """The delay of the job's copy, or None if the job stays locked for this pause."""
    if elapsed + pause <= LONGEST_HOLD or not needs_delays(retry):
        return None
    return min(max(pause, _SHORTEST_DELAY), LONGEST_DELAY)


class Resent(msgspec.Struct, frozen=True):
    """The facts that a copy carries."""

    group: str
    attempts: int
    first_failure_ms: int
    elapsed_ms: int
    """From the first failure until the copy is due. It counts where clocks disagree, as when a test has moved one."""
    due_ms: int = 0
    """When the pause ends, for a copy without a delay. Release 0.6 does not write this."""

    def elapsed(self, now_ms: int) -> float:
        """The seconds since the first failure."""
        return max(now_ms - self.first_failure_ms, self.elapsed_ms) / 1000

    def headers(self) -> list[Header]:
        """The reverse of `read_resent`."""
        numbers = zip(_NUMBERS, (self.attempts, self.first_failure_ms, self.elapsed_ms, self.due_ms), strict=True)
        return [(_PREFIX + "group", self.group.encode()), *((_PREFIX + name, b"%d" % each) for name, each in numbers)]


def read_resent(headers: Sequence[Header]) -> Resent | None:
    """None unless all the headers of a copy are there and readable."""
    found = {name.removeprefix(_PREFIX): value or b"" for name, value in headers if name.startswith(_PREFIX)}
    if "group" not in found:
        return None
    found.setdefault("due.timestamp", b"0")
    numbers = [found.get(name, b"") for name in _NUMBERS]
    if not all(each.isdigit() and len(each) <= _LONGEST_NUMBER for each in numbers):
        return None
    return Resent(found["group"].decode(errors="replace"), *map(int, numbers))


def without_resent(headers: Iterable[Header]) -> list[Header]:
    """The headers that the job's sender gave it."""
    return [header for header in headers if not header[0].startswith(_PREFIX)]
