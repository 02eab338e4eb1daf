"""The last batches of each idempotent or transactional producer in one log, so that a retry is answered and not written
again.

For each producer id the log keeps the epoch and the last five batches (sequence numbers, offsets, timestamp). A new
batch is

- a duplicate, if one of the five has the same epoch, and the same first and last sequence number. The response has that
  batch's offsets.
- refused with INVALID_PRODUCER_EPOCH, if its epoch is older.
- refused with OUT_OF_ORDER_SEQUENCE_NUMBER, unless its first sequence number follows the last one (0 follows 2^31 - 1),
  or is 0 in a newer epoch. An unknown producer id may start anywhere. But if it gets a new epoch with every
  transaction, it starts at 0, and no batch may start after another one that is still being verified.

A marker ends the producer's transaction. Its coordinator epoch must not be older than that of the previous marker. If
every transaction has its own epoch (KIP-890), the marker's producer epoch must be newer than the transaction's. So a
late marker cannot end the next transaction (KIP-1228). The seal of a mirror ends all producers (`seal.py`).

The state depends only on the log's batches up to `end_offset`, so it can always be rebuilt. Snapshots make this faster.
Followers and recovery do not check the batches. Only the verifications (`verification.py`) and `in_doubt` are not in
the log. They belong to the leader, and end with its leadership. KIP-98.

A log may know hundreds of thousands of producers. Their states never change, but are replaced. So a thread can work on
a shallow copy of them, and the garbage collector need not visit them.

A snapshot, `<end offset>.snapshot`, has Kafka's version 1: a CRC-32C of the rest, and an entry for each producer with
its last batch. After the entries come two parts that Kafka does not read: the earlier batches, with a count for each
producer, and the transactions whose markers may not be replicated yet.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import starmap
from struct import Struct
from struct import error as StructError
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import astuple, replace

from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.records.batch import (
    NO_PRODUCER_EPOCH,
    NO_SEQUENCE,
    ControlType,
    EndTxnMarker,
    RecordBatch,
    control_type,
)
from barnabas.protocol.records.builder import build_end_txn_marker
from barnabas.protocol.records.crc32c import crc32c
from barnabas.storage.producers.open_transactions import UnstableOffsets
from barnabas.storage.producers.seal import SEAL_PRODUCER_ID
from barnabas.storage.producers.verification import Verifications, comes_after

BATCHES_KEPT: Final = 5
PRODUCERS_AT_ONCE: Final = 256
"""Packing so many takes less than a millisecond."""
_EARLIER: Final = slice(1 - BATCHES_KEPT, None)
_EXPIRED_AT_ONCE: Final = 64
_SEQUENCES: Final = 1 << 31
_HEADER: Final = Struct(">hIi")
_ENTRY: Final = Struct(">qhiqiqiq")
_BATCH: Final = Struct(">iqiq")
_ENDED: Final = Struct(">qq")
_CRC_END: Final = 6
_MARKER: Final = Struct(">hi")
_VERSION: Final = 1
_MAX_EPOCH: Final = (1 << 15) - 1
_FIRST_TRANSACTION_VERSION_WITH_EPOCH_BUMP: Final = 2


class CorruptSnapshot(Exception):
    """A snapshot file that is incomplete, changed, or of an unknown version."""


class BatchMetadata(msgspec.Struct, frozen=True, gc=False):
    """One remembered batch."""

    last_sequence: int
    last_offset: int
    offset_delta: int
    """Last offset - first offset, and likewise for the sequences."""
    timestamp: int
    """The largest timestamp in the batch, in ms."""

    @property
    def first_offset(self) -> int:
        return self.last_offset - self.offset_delta

    @property
    def first_sequence(self) -> int:
        return (self.last_sequence - self.offset_delta) % _SEQUENCES if self.last_sequence >= 0 else -1


class CompletedTransaction(NamedTuple):
    """A transaction that has its marker in this partition."""

    producer_id: int
    first_offset: int
    last_offset: int
    """Of the marker."""
    aborted: bool


class ProducerState(msgspec.Struct, frozen=True, gc=False):
    """One producer id's state."""

    producer_id: int
    epoch: int = NO_PRODUCER_EPOCH
    batches: tuple[BatchMetadata, ...] = ()
    """At most the last five batches of this epoch, oldest first."""
    last_timestamp: int = -1
    """Of its last batch or marker. The producer expires by this time, and not by the broker's clock at the append."""
    coordinator_epoch: int = -1
    """Of its last marker, or -1. A marker from an older coordinator is refused."""
    txn_first_offset: int = -1
    """The start of the open transaction, or -1 if none is open."""

    @property
    def last_sequence(self) -> int:
        return self.batches[-1].last_sequence if self.batches else -1

    @compiled
    def find(self, batch: RecordBatch) -> BatchMetadata | None:
        """The remembered batch that this one repeats, if there is one."""
        if batch.producer_epoch == self.epoch:
            last = (batch.base_sequence + batch.last_offset_delta) % _SEQUENCES
            for known in self.batches:
                if known.last_sequence == last and known.first_sequence == batch.base_sequence:
                    return known
        return None

    def marker(self, timestamp: int, *, commits: bool) -> RecordBatch:
        """A marker in place of one that was lost."""
        producer = {"producer_id": self.producer_id, "producer_epoch": self.epoch}
        epoch = max(self.coordinator_epoch, 0)
        return RecordBatch(build_end_txn_marker(commits, coordinator_epoch=epoch, timestamp=timestamp, **producer))

    def __repr__(self) -> str:
        return f"ProducerState({self.producer_id}/{self.epoch} {self.batches})"


class FrozenProducers(msgspec.Struct, frozen=True):
    """The producers of a log as they were at `end_offset`. Any thread may read them."""

    end_offset: int
    states: tuple[ProducerState, ...]
    ended: tuple[tuple[int, int], ...]
    """See `UnstableOffsets.ended`."""

    def to_snapshot(self) -> bytes:
        return bytes(self.pack(lambda: None))

    def pack(self, pause: Callable[[], None]) -> bytearray:
        """Like `to_snapshot`. Calls `pause` after each portion of the work."""
        data = bytearray(_HEADER.size)
        for state in self._with_pauses(pause):
            last = state.batches[-1] if state.batches else BatchMetadata(-1, -1, 0, -1)
            data += _ENTRY.pack(
                state.producer_id,
                state.epoch,
                last.last_sequence,
                last.last_offset,
                last.offset_delta,
                state.last_timestamp,
                state.coordinator_epoch,
                state.txn_first_offset,
            )
        for state in self._with_pauses(pause):
            data.append(len(earlier := state.batches[:-1]))
            for batch in earlier:
                data += _BATCH.pack(*astuple(batch))
        for ended in self.ended:
            data += _ENDED.pack(*ended)
        _HEADER.pack_into(data, 0, _VERSION, 0, len(self.states))
        _HEADER.pack_into(data, 0, _VERSION, crc32c(memoryview(data)[_CRC_END:]), len(self.states))
        return data

    def _with_pauses(self, pause: Callable[[], None]) -> Iterator[ProducerState]:
        for number, state in enumerate(self.states, 1):
            yield state
            if not number % PRODUCERS_AT_ONCE:
                pause()


@compiled
class ProducerStates:
    """The producers of one log, as of `end_offset`.

    `check` changes nothing, and only a leader calls it. Every replica calls `replay` for each batch that it has
    written, in the order of offsets. A replay cannot be undone: a truncation loads an earlier snapshot into a new
    object, and replays from there. Each producer with a `txn_first_offset` has an open transaction in `unstable`.
    """

    __slots__ = ("_producers", "end_offset", "in_doubt", "unstable", "verifications")

    def __init__(self, end_offset: int = 0) -> None:
        self._producers: dict[int, ProducerState] = {}
        self.unstable = UnstableOffsets()
        """The transactions that hold back the last stable offset."""
        self.verifications = Verifications()
        self.in_doubt: set[int] = set()
        """The producers whose open transaction may have lost its marker. A leader takes nothing of theirs."""
        self.end_offset = end_offset
        """The state includes the log up to here, exclusive."""

    def __len__(self) -> int:
        return len(self._producers)

    def __iter__(self) -> Iterator[ProducerState]:
        return iter(self._producers.values())

    def get(self, producer_id: int) -> ProducerState | None:
        return self._producers.get(producer_id)

    def frozen(self) -> FrozenProducers:
        return FrozenProducers(self.end_offset, tuple(self._producers.values()), tuple(self.unstable.ended))

    def in_transaction(self, producer_id: int, epoch: int) -> bool:
        """Whether the producer has an open transaction here in this epoch."""
        state = self._producers.get(producer_id)
        return state is not None and state.txn_first_offset >= 0 and state.epoch == epoch

    # Checking

    @compiled
    def check(self, batch: RecordBatch, *, sequenced: bool = True) -> BatchMetadata | None:
        """The remembered batch that `batch` repeats, or None if a leader may append it. Raises WireError if it must
        not.

        `sequenced` is False for coordinators' batches, which have no sequence numbers. For markers use `check_marker`.
        """
        state = self._producers.get(batch.producer_id)
        if state is None:
            if sequenced:
                self._check_verified_sequence(state, batch)
            return None
        if sequenced and (known := state.find(batch)) is not None:
            return known
        if self.in_doubt and batch.producer_id in self.in_doubt:
            raise _in_doubt(state)
        if batch.producer_epoch < state.epoch:
            raise _old_epoch(state, batch)
        if self.verifications.by_producer and sequenced:
            self._check_verified_sequence(state, batch)
        if state.epoch == NO_PRODUCER_EPOCH:
            return None
        if sequenced and not _follows(state, batch):
            raise _out_of_order(state, batch)
        if state.txn_first_offset >= 0 and not batch.is_transactional:
            raise WireError(
                ErrorCode.INVALID_TXN_STATE,
                f"Expected transactional write from producer {batch.producer_id}",
            )
        return None

    def _check_verified_sequence(self, state: ProducerState | None, batch: RecordBatch) -> None:
        verification = self.verifications.get(batch.producer_id)
        if verification is None:
            return
        sequence, known = batch.base_sequence, state is not None and bool(state.batches)
        if comes_after(sequence, verification.lowest_sequence) or (verification.bumps_epoch and sequence and not known):
            raise WireError(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"Out of order sequence number for producer {batch.producer_id}: {sequence}, where"
                f" {0 if verification.bumps_epoch else verification.lowest_sequence} begins the transaction",
            )

    @compiled
    def may_follow(self, last: RecordBatch, batch: RecordBatch) -> bool:
        """Whether `batch` is sure to pass `check` as a new batch, once `last` has passed it and is replayed."""
        producer_id = batch.producer_id
        if producer_id != last.producer_id:
            return False
        return producer_id < 0 or (
            batch.producer_epoch == last.producer_epoch
            and batch.base_sequence == next_sequence(last)
            and batch.is_transactional == last.is_transactional
            and (batch.is_transactional or self.verifications.get(producer_id) is None)
        )

    def leaves_gap(self, batch: RecordBatch) -> bool:
        """Whether the log lacks the batch that its producer sent before this one."""
        state = self._producers.get(batch.producer_id)
        if state is None:
            return batch.base_sequence != 0
        return batch.producer_epoch >= state.epoch and state.find(batch) is None and not _follows(state, batch)

    def check_marker(self, batch: RecordBatch, marker: EndTxnMarker, transaction_version: int) -> None:
        """Raise the WireError if a leader must not append this marker.

        `transaction_version` is that of the transaction. Since version 2 the epoch grows with each transaction.
        """
        state = self._producers.get(batch.producer_id)
        if state is None:
            return
        if batch.producer_id in self.in_doubt:
            raise _in_doubt(state)
        if transaction_version < _FIRST_TRANSACTION_VERSION_WITH_EPOCH_BUMP:
            if batch.producer_epoch < state.epoch:
                raise _old_epoch(state, batch)
        elif batch.producer_epoch <= state.epoch:
            # A repeated marker is fine if there is no transaction that it could end by mistake.
            again = batch.producer_epoch == state.epoch
            if not (again and (state.txn_first_offset < 0 or state.epoch == _MAX_EPOCH)):
                raise WireError(
                    ErrorCode.INVALID_PRODUCER_EPOCH,
                    f"Epoch of producer {batch.producer_id} is {batch.producer_epoch} in a marker, and"
                    f" {state.epoch} in the transaction that the marker would end",
                )
        if marker.coordinator_epoch < state.coordinator_epoch:
            raise WireError(
                ErrorCode.TRANSACTION_COORDINATOR_FENCED,
                f"Coordinator epoch of producer {batch.producer_id} is {marker.coordinator_epoch}, and was"
                f" {state.coordinator_epoch} before",
            )

    # Replaying

    @compiled
    def replay(self, batch: RecordBatch) -> CompletedTransaction | None:
        """Add a batch from the log, whose offsets are final. Returns the transaction that it ends, if it ends one.

        Batches without a producer id only move the end.
        """
        producer_id, delta, completed = batch.producer_id, batch.last_offset_delta, None
        last_offset = batch.base_offset + delta
        if producer_id >= 0:
            state = self._producers.get(producer_id)
            if state is None:
                state = self._producers[producer_id] = ProducerState(producer_id)
            if batch.is_control:
                completed = self._end_transaction(state, batch)
            else:
                first, epoch, timestamp = state.txn_first_offset, batch.producer_epoch, batch.max_timestamp
                if batch.is_transactional and first < 0:
                    first = batch.base_offset
                    self.unstable.begin(first, producer_id)
                sequence = NO_SEQUENCE if batch.base_sequence < 0 else (batch.base_sequence + delta) % _SEQUENCES
                new = BatchMetadata(sequence, last_offset, delta, timestamp)
                batches = state.batches[_EARLIER] + (new,) if state.epoch == epoch else (new,)
                self._producers[producer_id] = ProducerState(
                    producer_id, epoch, batches, timestamp, state.coordinator_epoch, first
                )
            if batch.is_transactional:
                self.verifications.drop(producer_id)
        self.end_offset = last_offset + 1
        return completed

    def _end_transaction(self, state: ProducerState, batch: RecordBatch) -> CompletedTransaction | None:
        record = next(batch.records(), None)
        kind = None if record is None else control_type(record.key)
        if record is not None and kind not in (ControlType.COMMIT, ControlType.ABORT):
            return None
        producer_id, first = state.producer_id, state.txn_first_offset
        if state.epoch != batch.producer_epoch:
            state = replace(state, epoch=batch.producer_epoch, batches=())
        if record is None:
            # Nothing is left of the transaction. Cleaning has kept this marker for the epoch, which Kafka does not read
            # from it.
            self._producers[producer_id] = replace(state, last_timestamp=batch.max_timestamp)
            return None
        if record.value is not None and len(record.value) >= _MARKER.size:
            state = replace(state, coordinator_epoch=_MARKER.unpack_from(record.value)[1])
        if producer_id == SEAL_PRODUCER_ID:
            self._producers = {each.producer_id: each for each in self if each.txn_first_offset >= 0}
        self._producers[producer_id] = replace(state, last_timestamp=record.timestamp, txn_first_offset=-1)
        if first < 0:
            return None
        self.unstable.end(first, batch.base_offset)
        return CompletedTransaction(producer_id, first, batch.base_offset, kind is ControlType.ABORT)

    def expire(self, now_ms: int, expiration_ms: int) -> Iterator[int]:
        """Forget producers without an open transaction that wrote nothing for `expiration_ms`.

        It works in short steps, and yields how many each has forgotten. The log may change between two steps.
        """
        self.verifications.expire(now_ms, expiration_ms)
        producer_ids = list(self._producers)
        for start in range(0, len(producer_ids), _EXPIRED_AT_ONCE):
            expired = [
                state.producer_id
                for state in map(self._producers.get, producer_ids[start : start + _EXPIRED_AT_ONCE])
                if state is not None and state.txn_first_offset < 0 and now_ms - state.last_timestamp >= expiration_ms
                if state.producer_id != SEAL_PRODUCER_ID
            ]
            for producer_id in expired:
                del self._producers[producer_id]
            yield len(expired)

    def to_snapshot(self) -> bytes:
        """The content of a snapshot file at `end_offset`."""
        return self.frozen().to_snapshot()

    @classmethod
    def from_snapshot(cls, data: bytes, end_offset: int) -> ProducerStates:
        """Read a snapshot file that was taken at `end_offset`. Raises CorruptSnapshot."""
        states, end = cls(end_offset), _HEADER.size + check_snapshot(data) * _ENTRY.size
        has_earlier = len(data) > end
        for entry in _ENTRY.iter_unpack(memoryview(data)[_HEADER.size : end]):
            producer_id, epoch, last_sequence, last_offset, delta, timestamp, coordinator_epoch, first = entry
            batches, end = _earlier_batches(data, end) if has_earlier else ((), end)
            if last_offset >= 0:
                batches += (BatchMetadata(last_sequence, last_offset, delta, timestamp),)
            states._producers[producer_id] = ProducerState(
                producer_id, epoch, batches, timestamp, coordinator_epoch, max(first, -1)
            )
        if (len(data) - end) % _ENDED.size:
            raise CorruptSnapshot(f"{len(data) - end} bytes of ended transactions")
        states.unstable = UnstableOffsets(
            ((state.txn_first_offset, state.producer_id) for state in states if state.txn_first_offset >= 0),
            ((marker, first) for marker, first in _ENDED.iter_unpack(memoryview(data)[end:])),
        )
        return states


def check_snapshot(data: bytes) -> int:
    """Returns the number of its producers, without unpacking them. Raises CorruptSnapshot."""
    try:
        version, crc, count = _HEADER.unpack_from(data)
    except StructError:
        raise CorruptSnapshot(f"{len(data)} bytes are not a valid snapshot") from None
    if version != _VERSION:
        raise CorruptSnapshot(f"version {version}, not {_VERSION}")
    if crc != crc32c(memoryview(data)[_CRC_END:]):
        raise CorruptSnapshot("its CRC is wrong")
    if count < 0 or len(data) < _HEADER.size + count * _ENTRY.size:
        raise CorruptSnapshot(f"{count} producers in {len(data)} bytes")
    return int(count)


def _earlier_batches(data: bytes, position: int) -> tuple[tuple[BatchMetadata, ...], int]:
    """One producer's, and the position after them."""
    if position >= len(data) or (end := position + 1 + data[position] * _BATCH.size) > len(data):
        raise CorruptSnapshot("it ends within a producer's batches")
    return tuple(starmap(BatchMetadata, _BATCH.iter_unpack(data[position + 1 : end]))), end


@compiled
def next_sequence(batch: RecordBatch) -> int:
    """The first sequence number of the batch that its producer sends after this one."""
    return (batch.last_sequence + 1) % _SEQUENCES


def _in_doubt(state: ProducerState) -> WireError:
    """Nothing was written, and every client tries again after this error."""
    text = f"The partition has lost records, and waits for the transaction coordinator of producer {state.producer_id}"
    return WireError(ErrorCode.NOT_ENOUGH_REPLICAS, text)


def _old_epoch(state: ProducerState, batch: RecordBatch) -> WireError:
    return WireError(
        ErrorCode.INVALID_PRODUCER_EPOCH,
        f"Epoch of producer {batch.producer_id} is {batch.producer_epoch},"
        f" which is smaller than the last seen epoch {state.epoch}",
    )


@compiled
def _follows(state: ProducerState, batch: RecordBatch) -> bool:
    """Whether this is the producer's next batch, which may begin a new epoch."""
    if batch.producer_epoch != state.epoch or not state.batches:
        return batch.base_sequence == 0
    return batch.base_sequence == (state.batches[-1].last_sequence + 1) % _SEQUENCES


def _out_of_order(state: ProducerState, batch: RecordBatch) -> WireError:
    return WireError(
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        f"Out of order sequence number for producer {batch.producer_id}: {batch.base_sequence} (incoming seq."
        f" number), {state.last_sequence} (current end sequence number), epoch {batch.producer_epoch} after"
        f" {state.epoch}",
    )
