"""Bugs in streams groups."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Final

from msgspec.structs import replace

from barnabas.replicated.groups.streams import reconciliation
from barnabas.replicated.groups.streams.heartbeat import Heartbeat
from barnabas.replicated.groups.streams.member import StreamsMember
from barnabas.replicated.groups.streams.tasks import Task
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped
from tests.simulation.scripted import streams_groups


def _only_active_holders(original: Callable[..., Iterable[StreamsMember]], beat: Heartbeat, task: Task) -> Any:
    return [member for member in original(beat, task) if task in member.since]


def _tell_tasks_once(original: Callable[..., Any], beat: Any, after: StreamsMember) -> Any:
    response = original(beat, after)
    if beat._request.member_epoch and after.assigned == beat._before.assigned:
        return replace(response, active_tasks=None, standby_tasks=None, warmup_tasks=None)
    return response


def _change_without_record(original: Callable[..., Any], beat: Any) -> Any:
    epoch = original(beat)
    beat._group.assignment_timestamp_ms += 1
    return epoch


def _bug(name: str, patch: Patch, seed: int = 1, **more: Any) -> Mutant:
    return Mutant(name, (patch,), seed=seed, alone=streams_groups.run_seed, **more)


MUTANTS: Final = (
    _bug(
        "two stream threads of one process get one task",
        wrapped(Heartbeat, "_other_holders", _only_active_holders),
        promise="a process has two copies",
    ),
    _bug(
        "a stream task counts as given back at once",
        Patch(reconciliation, "_still_holds", nothing),
        promise="two members run",
        seed=2,
    ),
    _bug(
        "stream tasks from a lost answer are not sent again",
        wrapped(Heartbeat, "_response", _tell_tasks_once),
        promise="the application has not settled",
    ),
    _bug(
        "a streams group changes without a record",
        wrapped(Heartbeat, "_group_epoch", _change_without_record),
        promise="and is replayed as",
    ),
)
