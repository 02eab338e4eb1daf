"""Checks whether the controllers have a leader, and whether enough of them keep up to survive the next failure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from barnabas.client.admin import QuorumDescription, QuorumReplica
from barnabas.operations.doctor.finding import ControllerDoor, Examination, Finding, Severity
from barnabas.operations.doctor.remedies import START
from barnabas.operations.wording import counted, listed

_BEHIND_MS: Final = 10_000
"""A voter is behind if it last caught up with the leader longer ago than this."""


def check(seen: Examination) -> Iterator[Finding]:
    """All findings about the metadata quorum."""
    if seen.controllers is not None:
        yield _lost(seen.controllers)
    quorum = seen.quorum
    if quorum is None:
        return
    if quorum.leader_id < 0:
        yield Finding(
            Severity.ERROR,
            "no-quorum-leader",
            "the controllers",
            "have no leader",
            "the cluster cannot change: no new topics, no new leaders, no brokers that join or leave",
            f"start the controllers: {len(quorum.voters) // 2 + 1} of {len(quorum.voters)} must run and reach "
            f"each other {START}",
        )
        return
    behind = [voter for voter in quorum.voters if _is_behind(voter, quorum)]
    majority = len(quorum.voters) // 2 + 1
    spare = len(quorum.voters) - len(behind) - majority
    for voter in behind:
        address = next(iter(quorum.listeners.get(voter.id, ())), "HOST:PORT")
        yield Finding(
            Severity.WARNING if spare > 0 else Severity.ERROR,
            "voter-behind",
            f"controller {voter.id}",
            _how_far(voter, quorum),
            f"only {spare} more may be lost before nothing can be changed"
            if spare > 0
            else "the loss of one more controller stops all changes of the cluster",
            "it runs with a new directory. Unless it rejoins automatically (controller.quorum.auto.join.enable), run "
            f"`barnabas quorum add {voter.id}@{address}`"
            if any(observer.id == voter.id for observer in quorum.observers)
            else f"start it {START}; if it is running, its log says why it cannot follow the leader",
        )
    if len(quorum.voters) == 1:
        yield Finding(
            Severity.NOTE,
            "one-controller",
            "the controllers",
            "there is only one",
            "while it is down nothing can be changed, and if its disk is lost, so is the cluster",
            "fine for development; production needs three",
        )


def _lost(controllers: Sequence[ControllerDoor]) -> Finding:
    """No broker got a response from an active controller."""
    away = [f"{each.address} ({each.why})" for each in controllers if each.why is not None]
    majority = len(controllers) // 2 + 1
    return Finding(
        Severity.ERROR,
        "no-quorum-leader",
        "the controllers",
        "do not answer any broker: they have no leader"
        + (f"; {len(away)} of {len(controllers)} cannot be connected to from here: {listed(away)}" if away else ""),
        "the cluster cannot change: no new topics, no new leaders, no brokers that join or leave",
        f"start the controllers: {majority} of {len(controllers)} must run and reach each other {START}"
        if controllers
        else f"start the controllers: most of them must run and reach each other {START}",
    )


def _now_ms(quorum: QuorumDescription) -> int:
    """The time on the leader's clock, taken from its own last caught-up time."""
    return max((voter.last_caught_up_ms for voter in quorum.voters if voter.id == quorum.leader_id), default=-1)


def _is_behind(voter: QuorumReplica, quorum: QuorumDescription) -> bool:
    if voter.id == quorum.leader_id:
        return False
    return voter.last_caught_up_ms < 0 or _now_ms(quorum) - voter.last_caught_up_ms > _BEHIND_MS


def _how_far(voter: QuorumReplica, quorum: QuorumDescription) -> str:
    if voter.last_caught_up_ms < 0:
        return "has not followed the leader since the last election"
    leader_end = max((each.log_end_offset for each in quorum.voters if each.id == quorum.leader_id), default=-1)
    seconds = (_now_ms(quorum) - voter.last_caught_up_ms) / 1000
    lacks = counted(max(leader_end - voter.log_end_offset, 0), "record")
    return f"has not kept up with the leader for {seconds:.0f} s, and lacks {lacks}"
