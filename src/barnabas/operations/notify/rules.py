"""Decides which findings this host posts. Pure.

After each round that went well, a host reports to a topic. The first of the hosts that have reported lately posts new
problems. So without the topic, each host posts. A host posts the end of what it has posted itself.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from barnabas.operations.doctor.causes import Cause
from barnabas.operations.doctor.metric_readings import Reading

ROUND_SECONDS: Final = 60.0
"""How often the timer starts a round."""
_MAX_STEP_SECONDS: Final = 2 * ROUND_SECONDS
"""A longer time between two rounds was not observed: the host was off, or its clock was set."""
_EVENT_SECONDS: Final = 600.0
_HIDING: Final = {
    "cluster-unreachable": 2,
    **dict.fromkeys(("no-quorum-leader", "fenced-broker", "unreachable-address", "not-checked"), 1),
    **dict.fromkeys(("service-unreachable", "service-unready"), 1),
}
"""During these the doctor cannot see everything. So a finding of a lower level that is missing may not have ended."""


class Posted(msgspec.Struct, frozen=True):
    """What the message about a problem's end needs of its finding."""

    code: str
    check: str
    entity: str
    host: str


class Report(msgspec.Struct, frozen=True):
    """`posted` has the codes whose end the host has yet to post. `at` is its time, in seconds since 1970."""

    host: str
    at: float
    posted: frozenset[str]


class State(msgspec.Struct, frozen=True):
    """What a host keeps between rounds. `pending` says for how many seconds a code has been new, or has been gone."""

    posted: dict[str, Posted] = {}
    pending: dict[str, float] = {}
    readings: list[Reading] = []
    last_round: float = 0.0


def working(reports: Iterable[Report], hosts: Collection[str], *, now: float, takeover: float) -> list[Report]:
    """The last report of each of these hosts, if it is recent. A wrong clock can only cause a repeated message."""
    last = {report.host: report for report in reports}
    return [report for report in last.values() if report.host in hosts and abs(now - report.at) < takeover]


def is_first(earlier_hosts: Collection[str], others: Iterable[Report]) -> bool:
    return not any(report.host in earlier_hosts for report in others)


def observe(state: State, problems: Sequence[Cause], others: Iterable[Report], now: float) -> State:
    """The state after a run of the doctor. `others` are the reports of the other hosts that work."""
    present = [each for cause in problems for each in (cause.finding, *cause.consequences)]
    hidden_below = max((_HIDING.get(each.check, 0) for each in present), default=0)
    told = set(state.posted).union(*(report.posted for report in others))
    begun = {cause.finding.code for cause in problems} - told
    visible = {code for code, each in state.posted.items() if _HIDING.get(each.check, 0) >= hidden_below}
    ended = visible - {each.code for each in present}
    step = min(max(now - state.last_round, 0.0), _MAX_STEP_SECONDS)
    pending = {code: state.pending[code] + step if code in state.pending else 0.0 for code in begun | ended}
    return replace(state, pending=pending, last_round=now)


def due(state: State, problems: Iterable[Cause], delay: float) -> tuple[list[Cause], list[Posted]]:
    """The problems that have lasted, and those whose end has."""
    codes = {code for code, seconds in state.pending.items() if seconds >= delay}
    begun = [cause for cause in problems if cause.finding.code in codes and cause.finding.code not in state.posted]
    return begun, [each for code, each in state.posted.items() if code in codes]


def posted(state: State, begun: Iterable[Cause], ended: Iterable[Posted]) -> State:
    """The state once the webhook has accepted the message. Until then the findings stay due."""
    new = {it.code: Posted(it.code, it.check, it.entity, it.host) for it in (cause.finding for cause in begun)}
    codes = {*new, *(each.code for each in ended)}
    return replace(
        state,
        posted={code: each for code, each in state.posted.items() if code not in codes} | new,
        pending={code: seconds for code, seconds in state.pending.items() if code not in codes},
    )


def with_reading(state: State, reading: Reading, delay: float) -> State:
    """A past event is a finding while a reading from before it is kept. That must be for longer than the delay."""
    kept = [each for each in state.readings if 0 <= reading.at - each.at < max(_EVENT_SECONDS, 2 * delay)]
    return replace(state, readings=[*kept, reading])


def is_reminder_due(began: float, delay: float) -> bool:
    """For a host that cannot remember its posts: true for one round in each `delay`, by the time when it began."""
    return began % max(delay, ROUND_SECONDS) < ROUND_SECONDS
