"""The share coordinator of one partition of `__share_group_state`, as a replicated machine (KIP-932).

The group coordinator initialises a share partition. The leader of the topic's partition reads it once, and then writes
each change. Two epochs keep out writers that were replaced:

- The leader epoch is that of the last reader. Leaders of earlier epochs can neither read nor write.
- The state epoch is that of the last initialisation. A leader that has read before it must read again.

The topic is not compacted, because updates build on each other. Instead the machine keeps the log short:

- After a number of updates, a share partition gets a snapshot.
- A share partition that is seldom written gets a cold snapshot, once its last one is old or lies far back in the log.
- No record before the oldest snapshot is needed. When the snapshots are committed, the log is pruned up to there.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping, Sequence
from itertools import islice, takewhile
from math import inf
from typing import TYPE_CHECKING, Final

import msgspec
from msgspec.structs import replace

from barnabas.metadata.log_cuts import within_cuts
from barnabas.protocol.errors import ErrorCode, WireError, without_frames
from barnabas.protocol.messages.share_snapshot_key import ShareSnapshotKey
from barnabas.protocol.messages.share_snapshot_value import ShareSnapshotValue
from barnabas.protocol.messages.share_update_key import ShareUpdateKey
from barnabas.protocol.messages.share_update_value import ShareUpdateValue
from barnabas.replicated.records import CoordinatorRecord, Record
from barnabas.replicated.responses import Decision, Waiter
from barnabas.replicated.runtime import Result
from barnabas.replicated.share_state.batches import combine
from barnabas.replicated.share_state.calls import Call, Delete, Initialize, Read, Summarize, Write
from barnabas.replicated.share_state.finished import as_batches, finished_in
from barnabas.replicated.share_state.stored import Stored, snapshot, tombstone, update
from barnabas.replicated.share_state.values import (
    ACKNOWLEDGED,
    ARCHIVED,
    ARCHIVING,
    AVAILABLE,
    NO_COUNT,
    NO_START_OFFSET,
    ShareKey,
    ShareState,
    StateBatch,
    StateSummary,
    StateWrite,
)

if TYPE_CHECKING:
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage
    from barnabas.metadata.topics import PartitionImage

_AT_ONCE: Final = 500
"""The most snapshots or tombstones of one timed decision."""
_MAX_IN_SNAPSHOT: Final = 40_000
"""More batches would not fit into a record. Such a share partition gets only updates until it has fewer."""
_RECORDS_FOR_EACH: Final = 4
"""The log may have this many records for each share partition, even if that exceeds `long_log`."""


class ShareStateConfig(msgspec.Struct, frozen=True):
    """Times are in seconds."""

    updates_per_snapshot: int = 500
    cold_interval: float = 300.0
    prune_interval: float = 300.0
    long_log: int = 10_000
    """A log with more records is shortened at once. A coordinator that takes over has to replay them all."""


class ShareCoordinator:
    def __init__(self, config: ShareStateConfig, image: Callable[[], MetadataImage], pruner: Waiter) -> None:
        """`image` returns the newest metadata. `pruner` is answered again and again, with the log's new start."""
        self.states: Final[dict[ShareKey, Stored]] = {}
        """In the order of their snapshots in the log."""
        self._config: Final = config
        self._image: Final = image
        self._pruner: Final = pruner
        self._end = 0
        """The offset after the last record. The attributes below only plan timed work, and are not replicated."""
        self._next_cold = self._next_prune = inf
        self._end_at_last_cold = 0
        self._cold_before = 0
        """Snapshots before this offset are to be written again."""
        self._long_at = inf
        self._may_have_orphans = False

    def __str__(self) -> str:
        return f"{len(self.states)} share partitions up to offset {self._end}"

    # Calls

    def handle(self, call: Call, waiter: Waiter, now_ms: int) -> Decision:
        """Decide a call. Refusals are responses too, because they may depend on records that are not committed yet."""
        records: list[CoordinatorRecord] = []
        outcome: object = None
        try:
            _check_numbers(call)
            match call:
                case Write(key, change):
                    records.append(self._write(key, change, now_ms))
                case Read():
                    outcome = self._read(call, records, now_ms)
                case Initialize():
                    records += self._initialize(call, now_ms)
                case Summarize(key, include_finished):
                    outcome = self._summarize(key, include_finished)
                case Delete(key):
                    self._check_exists(key)
                    records += [tombstone(key)] if key in self.states else []
        except WireError as error:
            outcome = without_frames(error)
        return Result(records, [(waiter, outcome)])

    def _initialize(self, call: Initialize, now_ms: int) -> list[Record]:
        known = self.states.get(call.key)
        if known is not None and known.state_epoch > call.state_epoch:
            raise WireError(ErrorCode.FENCED_STATE_EPOCH)
        cut_epoch = self._check_exists(call.key).cut_epoch
        has_start = call.start_offset != NO_START_OFFSET
        if known is not None and known.state_epoch == call.state_epoch and not has_start:
            return []  # A late copy of the first call. It would make the group skip to the end of the log.
        epoch = 0 if known is None else known.snapshot_epoch + 1
        batches = as_batches(call.start_offset, call.finished)
        complete = min(sum(each.last_offset + 1 - each.first_offset for each in batches), 2**31 - 1)
        count = complete if has_start else NO_COUNT
        state = Stored(epoch, call.state_epoch, cut_epoch, call.start_offset, count, now_ms, batches)
        return [snapshot(call.key, state, now_ms)]

    def _read(self, call: Read, records: list[CoordinatorRecord], now_ms: int) -> ShareState:
        key, leader_epoch = call.key, call.leader_epoch
        state = self._for_leader(key, leader_epoch, "Read")
        self._check_exists(key)
        end = state.batches[-1].last_offset + 1 if state.batches else state.start_offset
        if (left := within_cuts(end, state.leader_epoch, call.cuts)) < end:
            state = _cut_at(state, left, leader_epoch)
            records.append(snapshot(key, state, now_ms))
        elif leader_epoch != state.leader_epoch:
            nothing = StateWrite(state.state_epoch, leader_epoch, state.start_offset, state.delivery_complete_count, ())
            records.append(self._changed(key, state, nothing, leader_epoch, now_ms))
        return ShareState(state.state_epoch, state.start_offset, tuple(state.batches))

    def _write(self, key: ShareKey, change: StateWrite, now_ms: int) -> Record:
        state = self._for_leader(key, change.leader_epoch, "Write")
        if change.state_epoch < state.state_epoch:
            raise WireError(ErrorCode.FENCED_STATE_EPOCH)
        self._check_exists(key)
        return self._changed(key, state, change, state.leader_epoch, now_ms)

    def _summarize(self, key: ShareKey, include_finished: bool) -> StateSummary:
        cut_epoch = self._check_exists(key).cut_epoch
        state = self.states.get(key)
        if state is None:
            return StateSummary()
        letters = sum(
            each.last_offset + 1 - each.first_offset for each in state.batches if each.delivery_state == ARCHIVING
        )
        # After a cut, the offsets may have other records. The batches are cut only when a leader next reads them.
        finished = finished_in(state.batches) if include_finished and cut_epoch <= state.leader_epoch else ()
        return StateSummary(
            state.state_epoch, state.leader_epoch, state.start_offset, state.delivery_complete_count, letters, finished
        )

    def _changed(self, key: ShareKey, state: Stored, change: StateWrite, leader_epoch: int, now_ms: int) -> Record:
        """The update or snapshot for a change."""
        start, complete = max(
            (change.start_offset, change.delivery_complete_count), (state.start_offset, state.delivery_complete_count)
        )
        written = combine(change.batches, start) if change.batches else []
        if state.updates < self._config.updates_per_snapshot or len(state.batches) + len(written) > _MAX_IN_SNAPSHOT:
            return update(key, state.snapshot_epoch, leader_epoch, start, complete, written)
        batches = combine([*state.batches, *written], start)
        after = Stored(state.snapshot_epoch + 1, state.state_epoch, leader_epoch, start, complete, now_ms, batches)
        return snapshot(key, after, now_ms)

    def _for_leader(self, key: ShareKey, leader_epoch: int, operation: str) -> Stored:
        state = self.states.get(key)
        if state is None:
            message = f"{operation} operation on uninitialized share partition not allowed."
            raise WireError(ErrorCode.INVALID_REQUEST, message)
        if leader_epoch < state.fence:
            raise WireError(ErrorCode.FENCED_LEADER_EPOCH)
        return state

    def _check_exists(self, key: ShareKey) -> PartitionImage:
        partition = self._image().topics.partition(key.topic_id, key.partition)
        if partition is None:
            raise WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        return partition

    # Timed work

    def on_metadata(self, delta: MetadataDelta) -> Decision:
        """The share partitions of deleted topics are deleted next."""
        self._may_have_orphans |= bool(delta.topics.deleted)
        return Result([], [], waits=False)

    def next_deadline(self) -> float:
        if self._may_have_orphans or self._cold_before or self._end >= self._long_at:
            return 0.0
        return min(self._next_cold, self._next_prune)

    def handle_deadline(self, now: float, now_ms: int) -> Decision:
        """Do one step. If its records are refused, the next interval makes up for it."""
        if self._may_have_orphans:
            return self._delete_orphans()
        if self._cold_before:
            return self._snapshot_cold(now, now_ms)
        if self._end >= self._long_at:
            self._cold_before = self._end - self._half_of_long_log()
            self._long_at = self._end + self._half_of_long_log()
        elif now >= self._next_cold:
            self._next_cold = now + self._config.cold_interval
            self._may_have_orphans = True
            if self._end - self._needed_from() > len(self.states):  # otherwise the log has nothing but snapshots
                self._cold_before = self._end_at_last_cold
            self._end_at_last_cold = self._end
        elif now >= self._next_prune:
            self._next_prune = now + self._config.prune_interval
            return Result([], [(self._pruner, self._needed_from())])
        return Result([], [], waits=False)

    def _delete_orphans(self) -> Decision:
        """An unknown topic was deleted: it was created before this broker became the leader, or while it led."""
        topics = self._image().topics.by_id
        orphans = list(islice((key for key in self.states if key.topic_id not in topics), _AT_ONCE))
        self._may_have_orphans = len(orphans) == _AT_ONCE
        return Result([tombstone(key) for key in orphans], [], atomic=False)

    def _snapshot_cold(self, now: float, now_ms: int) -> Decision:
        old = takewhile(lambda each: each[1].snapshot_offset < self._cold_before, self.states.items())
        fitting = ((key, state) for key, state in old if len(state.batches) <= _MAX_IN_SNAPSHOT)
        records = [
            snapshot(key, replace(state, snapshot_epoch=state.snapshot_epoch + 1), now_ms)
            for key, state in islice(fitting, _AT_ONCE)
        ]
        if len(records) < _AT_ONCE:
            self._cold_before = 0
            self._next_prune = now
        return Result(records, [], atomic=False)

    def _needed_from(self) -> int:
        return next((state.snapshot_offset for state in self.states.values()), self._end)

    def _half_of_long_log(self) -> int:
        return max(self._config.long_log, _RECORDS_FOR_EACH * len(self.states)) // 2

    # Replay

    def replay(self, records: Sequence[CoordinatorRecord], last_offset: int, epoch: int) -> None:
        """See `runtime.Machine`. Skipped records of later releases can only make a snapshot's offset too high, if they
        follow it in its batch. Loading replays the whole batch in which the log starts.
        """
        self._end = last_offset + 1
        for offset, record in enumerate(records, self._end - len(records)):
            if isinstance(record, Record) and isinstance(name := record.key, ShareUpdateKey | ShareSnapshotKey):
                self._replay(ShareKey(name.group_id, name.topic_id, name.partition), record, offset)

    def _replay(self, key: ShareKey, record: Record, offset: int) -> None:
        if isinstance(record.value, ShareUpdateValue):
            state = self.states.get(key)
            if state is not None:  # otherwise its snapshot was pruned, and a later one or a tombstone follows
                state.replay_update(record.value)
        elif isinstance(record.key, ShareSnapshotKey):
            before = self.states.pop(key, None)
            if isinstance(record.value, ShareSnapshotValue):
                self.states[key] = Stored.from_snapshot(record.value, offset, before)

    def commit(self, offset: int) -> None:
        """Nothing to do: every response waits for the records before it."""

    def revert(self) -> None:
        """Nothing to do: a machine is thrown away when its leader epoch ends."""

    # The shard's life

    def loaded(self, now: float, now_ms: int) -> None:
        self._next_cold = now + self._config.cold_interval
        self._next_prune = now + self._config.prune_interval
        self._end_at_last_cold = self._end
        self._long_at = self._needed_from() + 2 * self._half_of_long_log()
        self._may_have_orphans = bool(self.states)

    def awaited(self) -> Mapping[Hashable, float]:
        return {}

    def goes_on(self, awaited: Mapping[Hashable, float], now: float) -> None:
        """This machine waits for no clients."""

    def woke(self, now: float) -> None:
        """This machine waits for no clients."""

    def closed(self) -> list[Waiter]:
        return []


def _cut_at(state: Stored, end: int, leader_epoch: int) -> Stored:
    """The state without what it says about the offsets from `end` on."""
    kept = [
        replace(each, last_offset=min(each.last_offset, end - 1)) for each in state.batches if each.first_offset < end
    ]
    complete = sum(
        each.last_offset + 1 - each.first_offset for each in kept if each.delivery_state in (ACKNOWLEDGED, ARCHIVED)
    )
    return replace(
        state,
        snapshot_epoch=state.snapshot_epoch + 1,
        leader_epoch=leader_epoch,
        start_offset=min(state.start_offset, end),
        delivery_complete_count=min(complete, state.delivery_complete_count),
        batches=kept,
    )


def _check_numbers(call: Call) -> None:
    if call.key.partition < 0:
        raise _negative("partition id")
    numbers = call.change if isinstance(call, Write) else call
    if isinstance(numbers, StateWrite | Read) and numbers.leader_epoch < 0:
        raise _negative("leader epoch")
    if isinstance(numbers, Read) and any(offset < 0 for _, offset in numbers.cuts):
        raise _negative("offset of a cut")
    if isinstance(numbers, StateWrite | Initialize) and numbers.state_epoch < 0:
        raise _negative("state epoch")
    if isinstance(numbers, StateWrite) and any(each.first_offset > each.last_offset for each in numbers.batches):
        raise WireError(ErrorCode.INVALID_REQUEST, "A state batch cannot end before its first offset.")
    if isinstance(numbers, StateWrite) and not all(map(_is_usable, numbers.batches)):
        raise WireError(ErrorCode.INVALID_REQUEST, "A state batch has an impossible state, delivery count or offset.")


def _is_usable(batch: StateBatch) -> bool:
    """A leader must know the state, and be able to store the next delivery count and the next offset."""
    is_known = AVAILABLE <= batch.delivery_state <= ARCHIVED
    return is_known and 0 <= batch.delivery_count < 2**15 - 1 and batch.last_offset < 2**63 - 1


def _negative(what: str) -> WireError:
    return WireError(ErrorCode.INVALID_REQUEST, f"The {what} cannot be a negative number.")
