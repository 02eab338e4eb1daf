"""Bugs of share groups, of share partitions, of the share coordinator, and of the share consumer."""

from __future__ import annotations

from contextlib import suppress
from typing import Any, Final

from msgspec.structs import replace

from barnabas.broker.channels.peer_channels import PeerUnavailable
from barnabas.broker.share_state.client import ShareStateClient
from barnabas.broker.shares.acknowledgements import Kind
from barnabas.broker.shares.dead_letters import DeadLetters
from barnabas.broker.shares.ledger import Ledger
from barnabas.broker.shares.log_reader import LogReader
from barnabas.broker.shares.spans import State
from barnabas.client.queues.tasks import ShareTasks
from barnabas.protocol.errors import WireError
from barnabas.replicated.groups.share import heartbeat
from barnabas.replicated.groups.share.group import StoredPartitions
from barnabas.replicated.share_state.machine import ShareCoordinator
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped
from tests.simulation.workloads.queues import PLAIN, TRANSACTED, QueueLoad, ShareGroup


def _renewal_does_nothing(original: Any, ledger: Ledger, span: Any, kind: Kind, now: float) -> None:
    if kind is not Kind.RENEW:
        original(ledger, span, kind, now)


def _anybody_holds(original: Any, ledger: Ledger, owner: Any, first: int, end: int, kind: Kind) -> None:
    original(ledger, next((span.owner for span in ledger.spans.between(first, end)), owner), first, end, kind)


def _nobody_is_fenced(original: Any, machine: ShareCoordinator, key: Any, leader_epoch: int, operation: str) -> Any:
    return original(machine, key, 1 << 30, operation)


def _answer_before_the_write(original: Any, client: ShareStateClient, key: Any, change: Any, then: Any) -> None:
    original(client, key, change, lambda error: None)
    then(None)


def _holes_are_complete(original: Any, ledger: Ledger, stored: Any) -> None:
    if stored.first_offset > ledger.end:
        hole = replace(stored, first_offset=ledger.end, last_offset=stored.first_offset - 1)
        original(ledger, replace(hole, delivery_state=State.ARCHIVED))
    original(ledger, stored)


def _snapshot_of_the_change(original: Any, machine: ShareCoordinator, key: Any, state: Any, *args: Any) -> Any:
    return original(machine, key, replace(state, batches=[]), *args)


def _newest_snapshot(machine: ShareCoordinator) -> int:
    return max((state.snapshot_offset for state in machine.states.values()), default=0)


def _leave_with_the_state(original: Any, heartbeats: Any, group: Any, *args: Any) -> None:
    original(heartbeats, group, *args)
    group.stored = StoredPartitions()


def _assign_one_short(original: Any, members: Any, assignable: Any, min_readers: int) -> Any:
    return original(members, {topic: each - {max(each)} or each for topic, each in assignable.items()}, min_readers)


async def _send_once(original: Any, *args: Any) -> None:
    with suppress(WireError, PeerUnavailable):
        await original(*args)


async def _do_not_wait(tasks: ShareTasks) -> None:
    """Does nothing."""


_PLAIN: Final = QueueLoad((ShareGroup("workers", limit=3),), {PLAIN: 2})
_TRANSACTED: Final = QueueLoad((ShareGroup("workers"),), {TRANSACTED: 1})


def _bug(name: str, patch: Patch, *, seed: int, queues: QueueLoad = _PLAIN, **more: Any) -> Mutant:
    load = {"queues": queues, "topics": {"t0": 1}, "producers": 1, "features": frozenset()}
    settings = {**queues.settings, "min.insync.replicas": 2}
    return Mutant(f"in a queue, {name}", (patch,), seed, load=load, settings=settings, seconds=8.0, **more)


MUTANTS: Final = (
    _bug(
        "a renewed lock ends at its first deadline",
        wrapped(Ledger, "_acknowledge", _renewal_does_nothing),
        promise="two owners:",
        seed=2,
    ),
    _bug(
        "a member may settle the records of another",
        wrapped(Ledger, "_check_held", _anybody_holds),
        promise="not the owner:",
        seed=2,
    ),
    _bug(
        "a deposed leader may still store outcomes",
        wrapped(ShareCoordinator, "_for_leader", _nobody_is_fenced),
        promise="deposed leader:",
        seed=2,
        kinds=("isolated node",),
        length=4.0,
    ),
    _bug(
        "an outcome is confirmed unstored",
        wrapped(ShareStateClient, "write", _answer_before_the_write),
        promise="not stored:",
        seed=2,
    ),
    _bug(
        "a new leader skips the records that were locked",
        wrapped(Ledger, "_load", _holes_are_complete),
        promise="lost: .* was stored as complete",
        seed=2,
        kinds=("process crash",),
    ),
    _bug(
        "a released record comes back without limit",
        Patch(Ledger, "_give_back", lambda ledger, span: ledger._decide(span, State.AVAILABLE)),
        promise="over the limit:",
        seed=2,
    ),
    _bug(
        "a snapshot has only the last change",
        wrapped(ShareCoordinator, "_changed", _snapshot_of_the_change),
        promise="forgotten: .* was Stored",
        seed=2,
    ),
    _bug(
        "the coordinator's log is pruned up to its newest snapshot",
        Patch(ShareCoordinator, "_needed_from", _newest_snapshot),
        promise="forgotten: the snapshot",
        seed=2,
    ),
    _bug(
        "aborted records are delivered",
        Patch(LogReader, "aborted", lambda *_: {}),
        promise="aborted read:",
        seed=2,
        queues=_TRANSACTED,
    ),
    _bug(
        "a dead letter is sent only once",
        wrapped(DeadLetters, "_produce", _send_once),
        promise="no letter:",
        seed=4,
        kinds=("process crash", "lost connections"),
    ),
    _bug(
        "commit does not wait for the brokers",
        Patch(ShareTasks, "commit", _do_not_wait),
        promise="unconfirmed:",
        seed=2,
    ),
    _bug(
        "a member that leaves makes the group start over",
        wrapped(heartbeat.Heartbeats, "remove", _leave_with_the_state),
        promise="delivered again:",
        seed=1,
    ),
    _bug(
        "a topic's last partition gets no member",
        wrapped(heartbeat, "assign", _assign_one_short),
        promise="share groups do not finish",
        seed=2,
    ),
)
