"""Decides how a corrupt or incomplete replica is repaired, from its verdict (`storage/log/verdict.py`). Pure.

    verdict                     the replica
    whole                       serves
    torn tail, or a power cut   serves, with a lost end
    incomplete at its end       leaves the ISR and the ELR, and follows with a lost end
    foreign, or no folder       the same, with an empty log
    incomplete before its end   stops serving; its corruption becomes gaps, and each gap gets a `Step`

A lost end is forgotten when the replica is in sync again. If it leads instead, it skips the lost offsets and reports
them (`broker/log_dirs/lost_ends.py`).

No replica leads, or gives records up, on its own knowledge. A gap is given up when every other replica, and the bucket,
has responded that it lacks them. A log's end is given up when no log of the comparison has it (`unclean_recovery.py`).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from enum import Enum, auto
from typing import TYPE_CHECKING, NamedTuple

from barnabas.broker.log_dirs.lost_ends import CONSENT
from barnabas.storage.disk.repair_state import LostEnd

if TYPE_CHECKING:
    from barnabas.metadata.topics import PartitionImage
    from barnabas.protocol.messages.read_replica import ReadReplicaResponse
    from barnabas.storage.log.verdict import Gap


class Action(Enum):
    COPY = auto()
    TRIM = auto()
    """Retention or a user has deleted the records anyway."""
    GIVE_UP = auto()
    WAIT = auto()


class Step(NamedTuple):
    """What to do about a gap's offsets before `end`. `who` has the records, or is waited for."""

    action: Action
    end: int
    who: str = ""


def step_for(gap: Gap, responses: Mapping[str, ReadReplicaResponse | None], *, may_lose: bool, is_forced: bool) -> Step:
    """`responses` are those of the other replicas and the bucket for the gap's first offset, the best source first."""
    heard = {name: response for name, response in responses.items() if response is not None}
    for name, response in heard.items():
        if response.log_start_offset > gap.start:
            return Step(Action.TRIM, min(response.log_start_offset, gap.end))
        if not response.is_missing:
            return Step(Action.COPY, gap.end, name)
    if not is_forced and (len(heard) < len(responses) or not may_lose):
        return Step(Action.WAIT, gap.end, " and ".join(name for name in responses if name not in heard) or CONSENT)
    return Step(Action.GIVE_UP, min([gap.end, *(response.next_offset for response in heard.values())]))


def others_by_rank(state: PartitionImage, me: int) -> list[int]:
    others = (each for each in state.replicas if each != me)
    return sorted(others, key=lambda each: (each != state.leader, each not in state.isr))


def others_in_repair(state: PartitionImage, me: int) -> list[int]:
    return sorted({*state.lost_replicas, *state.emptied} - {me})


def best_log(state: PartitionImage, responses: Mapping[int, ReadReplicaResponse]) -> int:
    """The newest log that does not contradict the replicas which were eligible last.

    A higher epoch alone proves nothing, because a later leader may have committed the records of a lower one.
    """
    trusted = _trusted(state, responses)
    if not trusted or any(each.last_epoch >= 0 and not each.epochs for each in responses.values()):
        return _newest(responses)  # a broker of 0.6 names no epochs, and all must agree on the winner
    guide = trusted[_newest(trusted)]
    return _newest({it: each for it, each in responses.items() if not _have_diverged(each, guide)})


def _trusted(state: PartitionImage, responses: Mapping[int, ReadReplicaResponse]) -> dict[int, ReadReplicaResponse]:
    """The replicas to which each committed record was written. They may have lost their ends since."""
    return {it: each for it, each in responses.items() if state.counts_on(it) and it not in state.emptied}


def _have_diverged(one: ReadReplicaResponse, other: ReadReplicaResponse) -> bool:
    """Two logs with the same epoch at an offset are the same up to there."""
    last = min(one.log_end_offset, other.log_end_offset) - 1
    epochs = {
        max((it.leader_epoch for it in each.epochs if it.start_offset <= last), default=-1) for each in (one, other)
    }
    return len(epochs - {-1}) > 1


def _newest(responses: Mapping[int, ReadReplicaResponse]) -> int:
    """The first of the brokers whose logs have the newest records. An empty log knows no epoch, but has a start."""
    start = max(each.log_start_offset for each in responses.values())
    ends = {
        it: (each.last_epoch * (each.log_end_offset > start), each.log_end_offset) for it, each in responses.items()
    }
    return max(ends, key=ends.__getitem__)


def deleted_below(state: PartitionImage, responses: Mapping[int, ReadReplicaResponse]) -> int:
    """Where the best log must start, because it may have been away when records were deleted.

    A log from before a cut does not count, if the best one has written other records at those offsets since. An
    empty log cannot show its epoch, but the last leader's is never that old.
    """
    best = responses[best_log(state, responses)]
    last_cut = max((epoch for epoch, _ in state.cuts if epoch <= best.last_epoch), default=-1)
    current = (each for it, each in responses.items() if each.last_epoch >= last_cut or it in state.last_known_elr)
    return max(each.log_start_offset for each in current)


def covers(state: PartitionImage, brokers: Collection[int], min_isr: int) -> bool:
    """Whether each committed record was written to one of these replicas."""
    return len(brokers) > max(len(state.replicas) - min_isr, 0) or any(it in brokers for it in state.last_known_elr)


def is_lossless(state: PartitionImage, responses: Mapping[int, ReadReplicaResponse]) -> bool:
    """Whether the best log is known to have every committed record, because a trusted replica has lost nothing.

    A log with write caching cannot know that alone: its disk may have been detached, with no restart of its host.
    """
    all_respond = not _absent(state, responses)
    is_any_whole = any(
        (each.syncs or all_respond) and (each.reached < 0 or (each.is_exact and each.reached <= each.log_end_offset))
        for each in _trusted(state, responses).values()
    )
    reached = max((each.reached for each in responses.values()), default=-1)
    return is_any_whole and reached <= responses[best_log(state, responses)].log_end_offset


def _absent(state: PartitionImage, responses: Mapping[int, ReadReplicaResponse]) -> list[str]:
    silent = (each for each in state.replicas if each not in responses)
    absent = [
        f"broker {each}'s offline replica" if each in state.lost_replicas else f"broker {each}" for each in silent
    ]
    return [*absent, *(each.waits_for for each in responses.values() if each.waits_for not in ("", CONSENT))]


def obstacle(
    state: PartitionImage,
    responses: Mapping[int, ReadReplicaResponse],
    min_isr: int,
    *,
    has_waited: bool,
    may_lose: bool,
) -> str:
    """What the partition waits for before its best log leads, or an empty string."""
    if is_lossless(state, responses):
        return ""
    is_covered = covers(state, responses.keys() - state.emptied, min_isr)
    if absent := _absent(state, responses):
        return "" if has_waited and is_covered and may_lose else " and ".join(absent)
    if not is_covered and all(each.reached < 0 for each in responses.values()):
        return "your consent to a loss, because no replica knows what it has lost"
    return "" if is_covered or may_lose else CONSENT


def lost_end(state: PartitionImage, responses: Mapping[int, ReadReplicaResponse], min_isr: int) -> LostEnd:
    """What even the best log lacks. It lacks nothing unknown if the logs that have lost nothing cover the partition."""
    end, lost = (
        responses[best_log(state, responses)].log_end_offset,
        {it: each for it, each in responses.items() if each.reached >= 0},
    )
    is_exact = (
        is_lossless(state, responses)
        or covers(state, responses.keys() - lost.keys() - set(state.emptied), min_isr)
        or (len(responses) == len(state.replicas) and bool(lost) and all(each.is_exact for each in lost.values()))
    )
    was_durable = not covers(state, responses.keys() - state.emptied, min_isr)
    return LostEnd(*state.key, end, max([end, *(each.reached for each in lost.values())]), is_exact, was_durable)
