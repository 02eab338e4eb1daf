"""Tells the history of queues what leaders and share coordinators do, at the moment at which they do it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from itertools import count
from typing import TYPE_CHECKING, Any
from unittest import mock
from weakref import WeakKeyDictionary

import trio

from barnabas.broker.share_state.client import ShareStateClient
from barnabas.broker.share_state.local import _Pruner
from barnabas.broker.shares.share_partition import SharePartition
from barnabas.replicated.share_state.calls import Write
from barnabas.replicated.share_state.machine import ShareCoordinator
from barnabas.replicated.share_state.values import ShareKey
from tests.simulation.history.queues import Leader, Queue, QueueKey, Stored
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import Node, Violation
from tests.simulation.world.pauses import HOST

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload


class QueueWatch:
    """A broker would take an exception for its own bug, so `wait` raises the violations."""

    def __init__(self, world: Workload, queue: Callable[[QueueKey], Queue]) -> None:
        self._world = world
        self._queue = queue
        self._nodes = {node.host: node for node in world.cluster.brokers}
        self._numbers: WeakKeyDictionary[Any, int] = WeakKeyDictionary()
        self._snapshots: WeakKeyDictionary[Any, dict[ShareKey, int]] = WeakKeyDictionary()
        """The offset of each last snapshot, by the pruner of its shard."""
        self._count = count()
        self._violation: Violation | None = None
        self._noticed = trio.Event()

    async def wait(self) -> None:
        await self._noticed.wait()
        assert self._violation is not None
        raise self._violation

    @contextmanager
    def watching(self) -> Iterator[None]:
        with ExitStack() as stack:
            for place, name, around in (
                (SharePartition, "take", self._take),
                (SharePartition, "acknowledge", self._acknowledge),
                (SharePartition, "leave", self._leave),
                (ShareStateClient, "write", self._write),
                (ShareCoordinator, "handle", self._handle),
                (ShareCoordinator, "replay", self._replay),
                (_Pruner, "reply", self._prune),
            ):
                stack.enter_context(mock.patch.object(place, name, _around(getattr(place, name), around)))
            yield

    @contextmanager
    def _checking(self) -> Iterator[None]:
        """Nothing counts that a process does in the step in which it dies.

        After records were lost by right, a group may begin again. Then it only has to finish in the end.
        """
        try:
            yield
        except Violation as violation:
            if self._node().handle is not None and self._violation is None and not self._world.history.losses:
                self._violation = Violation(f"{self._node()}: {violation}")
                self._noticed.set()

    def _node(self) -> Node:
        return self._nodes[HOST.get()]

    def _leader(self, share: Any) -> Leader:
        """The history must not keep a dead broker's files open, so it gets only a number."""
        if share not in self._numbers:
            self._numbers[share] = next(self._count)
        return Leader(self._numbers[share], share.partition.leader_epoch)

    def _of(self, key: Any) -> Queue:
        return self._queue(
            (key.group_id, (self._world.cluster.newest_image.topics.by_id[key.topic_id].name, key.partition))
        )

    def _take(self, original: Any, share: Any, claim: Any, *args: Any, **kwargs: Any) -> Any:
        slices = original(share, claim, *args, **kwargs)
        if claim.spans and self._node().handle is not None:
            with self._checking():
                for span in claim.spans:
                    offsets, owner = range(span.first, span.end), claim.owner.member_id
                    self._of(share.key).delivered(
                        self._leader(share), owner, offsets, span.deliveries, trio.current_time()
                    )
        return slices

    def _acknowledge(self, original: Any, share: Any, member: Any, acknowledgements: Any, then: Any) -> None:
        queue, owner, now = self._of(share.key), member.member_id, trio.current_time()
        newest_epoch, floor = (
            queue.newest_epoch,
            max(share.log.start, 0 if share.ledger is None else share.ledger.start),
        )
        leader, taken = self._leader(share), []

        def answered(error: Any) -> None:
            if error is None and self._node().handle is not None:
                queue.confirmed.update(
                    (offset, owner) for first, end, _ in acknowledgements for offset in range(first, end)
                )
                with self._checking():
                    for kind, held in taken:
                        queue.confirms(leader, held, kind, newest_epoch)
            then(error)

        early: list[Any] = []
        call = early.append
        original(share, member, acknowledgements, lambda error: call(error))
        with self._checking():
            for first, end, kind in acknowledgements:
                taken.append((kind, queue.took(leader, owner, range(max(first, floor), end), kind, now)))
        call = answered
        for error in early:
            answered(error)

    def _leave(self, original: Any, share: Any, member: Any) -> None:
        self._of(share.key).left(self._leader(share), member.member_id)
        original(share, member)

    def _write(self, original: Any, client: Any, key: Any, *args: Any) -> None:
        if self._node().handle is not None:
            replica = replicas_of(self._node()).by_id.get(key.topic_id, {}).get(key.partition)
            if replica is not None and not replica.error:
                queue = self._of(key)
                queue.log_start = max(queue.log_start, replica.log.log_start_offset)
        original(client, key, *args)

    def _handle(self, original: Any, machine: Any, call: Any, *args: Any) -> Any:
        decision = original(machine, call, *args)
        state = machine.states.get(call.key)
        with self._checking():
            if isinstance(call, Write) and decision.records and call.change.leader_epoch < state.leader_epoch:
                raise Violation(f"deposed leader: {call} is stored after a read in epoch {state.leader_epoch}")
        return decision

    def _replay(self, original: Any, machine: Any, records: Any, last_offset: int, epoch: int) -> None:
        keys = [ShareKey(each.key.group_id, each.key.topic_id, each.key.partition) for each in records]
        before = {key: (state.state_epoch, _stored(state)) for key in keys if (state := machine.states.get(key))}
        original(machine, records, last_offset, epoch)
        for offset, (key, record) in enumerate(zip(keys, records, strict=True), last_offset + 1 - len(records)):
            if record.key.NAME == "ShareSnapshotKey":
                self._snapshots.setdefault(machine._pruner, {})[key] = offset
            if (state := machine.states.get(key)) is not None:
                state_epoch, was = before.get(key, (None, None))
                with self._checking():
                    was = was if state_epoch == state.state_epoch else None
                    self._of(key).stored(was, _stored(state), trio.current_time())

    def _prune(self, original: Any, pruner: Any, start: int) -> None:
        with self._checking():
            for key, offset in self._snapshots.get(pruner, {}).items():
                if offset < start:
                    raise Violation(
                        f"forgotten: the snapshot of {key} is at {offset}, and the log is to start at {start}"
                    )
        wanted, place = self._world.deletions.wanted, (pruner._partition.topic, pruner._partition.index)
        wanted[place] = max(start, wanted.get(place, 0))
        original(pruner, start)


def _stored(state: Any) -> Stored:
    offsets = {
        offset: (batch.delivery_count, batch.delivery_state)
        for batch in state.batches
        for offset in range(batch.first_offset, batch.last_offset + 1)
    }
    return Stored(state.start_offset, offsets)


def _around(original: Any, around: Any) -> Any:
    return lambda *args, **kwargs: around(original, *args, **kwargs)
