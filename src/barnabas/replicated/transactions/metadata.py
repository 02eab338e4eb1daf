"""The coordinator's state of one transactional id, and its transitions.

    Empty ──► Ongoing ──► PrepareCommit ──► CompleteCommit ─┐
      ▲          │  ▲                                       │  (the next transaction begins from Complete*)
      │          │  └───────────────────────────────────────┤
      │          └──────► PrepareAbort ───► CompleteAbort ──┤
      └── InitProducerId ◄──────────────────────────────────┘

- InitProducerId makes the id Empty, in a new epoch. Added partitions make it Ongoing.
- EndTxn, a timeout, or a new producer that fences this one leads to Prepare*. Once this is committed, the outcome is
  settled, and markers are sent until every partition has one. Then the id is in Complete*.
- In the second version of the protocol (KIP-890) each Prepare* takes the next epoch. The marker has this epoch, and so
  does the producer's next transaction. An abort needs no partitions, so it may also begin from Empty and Complete*.
- Producers work only in epochs up to 32766, so that there is always one left to fence them. After that the id gets a
  new producer id with epoch 0: at once from InitProducerId, or in the second version with Complete*, however the
  transaction ended (KAFKA-20090).
- A coordinator that may have lost records retires the producer id. The producer that had the last known epoch must
  abort, and then gets a new producer id (KIP-360).

A state is immutable. Each transition returns a new one, and writes one record to `__transaction_state`. Like Kafka's,
the record does not have the previous epoch, by which a repeated InitProducerId is recognised. The machine remembers
this epoch while it can.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum
from typing import Final

import msgspec
from msgspec.structs import replace

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.transaction_log_key import TransactionLogKey
from barnabas.protocol.messages.transaction_log_value import TransactionLogValue
from barnabas.protocol.types import TopicPartition, by_topic
from barnabas.replicated.records import Record

NO_PRODUCER_ID: Final = -1
NO_EPOCH: Final = -1
NO_TIME: Final = -1
MAX_EPOCH: Final = (1 << 15) - 1
FIRST_VERSION_WITH_EPOCH_BUMP: Final = 2
"""A level of `transaction.version`."""


class TransactionState(IntEnum):
    """As numbered in the log."""

    EMPTY = 0
    ONGOING = 1
    PREPARE_COMMIT = 2
    PREPARE_ABORT = 3
    COMPLETE_COMMIT = 4
    COMPLETE_ABORT = 5
    DEAD = 6
    PREPARE_EPOCH_FENCE = 7

    @property
    def text(self) -> str:
        """The name that DescribeTransactions and ListTransactions give."""
        return "".join(word.capitalize() for word in self.name.split("_"))

    @property
    def is_prepared(self) -> bool:
        """Whether the outcome is settled, and markers are on their way."""
        return self in (TransactionState.PREPARE_COMMIT, TransactionState.PREPARE_ABORT)

    @property
    def is_complete(self) -> bool:
        return self in (TransactionState.COMPLETE_COMMIT, TransactionState.COMPLETE_ABORT)

    @property
    def may_expire(self) -> bool:
        """Whether an id in this state may be deleted after a long time without use."""
        return self is TransactionState.EMPTY or self.is_complete


def is_exhausted(epoch: int) -> bool:
    """Whether a producer with this epoch needs a new producer id instead of a next epoch."""
    return epoch >= MAX_EPOCH - 1


class TransactionMetadata(msgspec.Struct, frozen=True, kw_only=True):
    """Times are wall clock ms, -1 for none."""

    transactional_id: str
    producer_id: int
    producer_epoch: int
    timeout_ms: int
    previous_producer_id: int = NO_PRODUCER_ID
    """The producer id before the last transition."""
    next_producer_id: int = NO_PRODUCER_ID
    """The producer id that Complete* will give, or -1 if the producer keeps its own."""
    last_producer_epoch: int = NO_EPOCH
    """The previous epoch, or -1 if it is unknown. A producer that repeats its request names this epoch."""
    interrupted_epoch: int = NO_EPOCH
    """The epoch in which `previous_producer_id` was retired, or -1. It stays until the new producer id is used."""
    state: TransactionState = TransactionState.EMPTY
    partitions: frozenset[TopicPartition] = frozenset()
    start_ms: int = NO_TIME
    last_update_ms: int = NO_TIME
    version: int = 0
    """The `transaction.version` that the transaction follows."""

    def __str__(self) -> str:
        return f"{self.transactional_id} {self.producer_id}/{self.producer_epoch} {self.state.text}"

    @property
    def bumps_epoch(self) -> bool:
        return self.version >= FIRST_VERSION_WITH_EPOCH_BUMP

    @property
    def awaits_resumption(self) -> bool:
        """Whether the producer id is retired, and its producer has no new one yet."""
        return self.interrupted_epoch != NO_EPOCH and self.producer_id == self.previous_producer_id

    def has_interrupted(self, producer_id: int, epoch: int) -> bool:
        """Whether only `retired` has fenced this producer, and no other producer has."""
        return epoch != NO_EPOCH and (producer_id, epoch) == (self.previous_producer_id, self.interrupted_epoch)

    # Transitions

    def with_next_epoch(self, timeout_ms: int, last_epoch: int, now_ms: int) -> TransactionMetadata:
        """Empty, in the next epoch."""
        return self._emptied(self.producer_id, self.producer_epoch + 1, last_epoch, timeout_ms, now_ms)

    def with_same_epoch(self, timeout_ms: int, now_ms: int) -> TransactionMetadata:
        """Empty, as when the producer asked for the first time."""
        return self._emptied(self.producer_id, self.producer_epoch, self.last_producer_epoch, timeout_ms, now_ms)

    def with_producer_id(self, producer_id: int, timeout_ms: int, last_epoch: int, now_ms: int) -> TransactionMetadata:
        """Empty, with another producer id."""
        return self._emptied(producer_id, 0, last_epoch, timeout_ms, now_ms)

    def _emptied(
        self, producer_id: int, epoch: int, last_epoch: int, timeout_ms: int, now_ms: int
    ) -> TransactionMetadata:
        return replace(
            self,
            state=TransactionState.EMPTY,
            producer_id=producer_id,
            previous_producer_id=self.producer_id,
            next_producer_id=NO_PRODUCER_ID,
            producer_epoch=epoch,
            last_producer_epoch=last_epoch,
            interrupted_epoch=NO_EPOCH,
            timeout_ms=timeout_ms,
            partitions=frozenset(),
            start_ms=NO_TIME,
            last_update_ms=now_ms,
        )

    def with_last_epoch(self, last_epoch: int) -> TransactionMetadata:
        """The same state, with the values that its record does not have."""
        return replace(self, last_producer_epoch=last_epoch)

    def with_partitions(self, added: Iterable[TopicPartition], version: int, now_ms: int) -> TransactionMetadata:
        """Ongoing, with more partitions."""
        return replace(
            self,
            state=TransactionState.ONGOING,
            previous_producer_id=self.producer_id,
            interrupted_epoch=NO_EPOCH,
            partitions=self.partitions.union(added),
            start_ms=self.start_ms if self.state is TransactionState.ONGOING else now_ms,
            last_update_ms=now_ms,
            version=version,
        )

    def fencing_rotates(self, version: int) -> bool:
        """Whether `aborted_and_fenced` takes a new producer id."""
        return version >= FIRST_VERSION_WITH_EPOCH_BUMP and is_exhausted(self.producer_epoch)

    def aborted_and_fenced(self, version: int, new_producer_id: int | None, now_ms: int) -> TransactionMetadata:
        """PrepareAbort without a request from the producer, in an epoch that the producer never gets.

        `new_producer_id` is needed if `fencing_rotates` said so.
        """
        if version >= FIRST_VERSION_WITH_EPOCH_BUMP:
            next_id = NO_PRODUCER_ID if new_producer_id is None else new_producer_id
            return self.prepared(commit=False, version=version, next_producer_id=next_id, now_ms=now_ms)
        fenced = replace(self, producer_epoch=min(self.producer_epoch + 1, MAX_EPOCH), last_producer_epoch=NO_EPOCH)
        return fenced.prepared(commit=False, version=version, now_ms=now_ms)

    def retired(self, now_ms: int) -> TransactionMetadata:
        """With its epochs used up, so that no transaction of this producer id can be committed any more."""
        if self.state is TransactionState.ONGOING:
            fenced = replace(self, producer_epoch=MAX_EPOCH).aborted_and_fenced(0, None, now_ms)
        else:
            fenced = self._emptied(self.producer_id, MAX_EPOCH, NO_EPOCH, self.timeout_ms, now_ms)
        return replace(fenced, interrupted_epoch=self.producer_epoch)

    def resumed(self, new_producer_id: int | None, timeout_ms: int, now_ms: int) -> TransactionMetadata:
        """Empty, with a new producer id for the interrupted producer. If it asks again, it gets the same one.

        Raises WireError(COORDINATOR_LOAD_IN_PROGRESS) if `awaits_resumption`, and there is no `new_producer_id`.
        """
        if not self.awaits_resumption:
            return self
        if new_producer_id is None:
            raise WireError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        emptied = self.with_producer_id(new_producer_id, timeout_ms, NO_EPOCH, now_ms)
        return replace(emptied, interrupted_epoch=self.interrupted_epoch)

    def prepared(
        self, *, commit: bool, version: int, next_producer_id: int = NO_PRODUCER_ID, now_ms: int
    ) -> TransactionMetadata:
        """The outcome is settled."""
        epoch, last_epoch = self.producer_epoch, self.last_producer_epoch
        if version >= FIRST_VERSION_WITH_EPOCH_BUMP:
            # After the last epoch there is no next one (KAFKA-20090).
            epoch, last_epoch = min(epoch + 1, MAX_EPOCH), epoch
        return replace(
            self,
            state=TransactionState.PREPARE_COMMIT if commit else TransactionState.PREPARE_ABORT,
            previous_producer_id=self.producer_id,
            producer_epoch=epoch,
            last_producer_epoch=last_epoch,
            interrupted_epoch=NO_EPOCH,
            next_producer_id=next_producer_id,
            start_ms=self.start_ms if self.state is TransactionState.ONGOING else now_ms,
            last_update_ms=now_ms,
            version=version,
        )

    def completed(self, now_ms: int) -> TransactionMetadata:
        """All partitions have their marker."""
        commit = self.state is TransactionState.PREPARE_COMMIT
        rotates = self.bumps_epoch and self.next_producer_id != NO_PRODUCER_ID
        return replace(
            self,
            state=TransactionState.COMPLETE_COMMIT if commit else TransactionState.COMPLETE_ABORT,
            producer_id=self.next_producer_id if rotates else self.producer_id,
            previous_producer_id=self.producer_id,
            next_producer_id=NO_PRODUCER_ID,
            producer_epoch=0 if rotates else self.producer_epoch,
            partitions=frozenset(),
            last_update_ms=now_ms,
        )

    # Its record

    def record(self) -> Record:
        """The value that is written to `__transaction_state`."""
        topics = by_topic(sorted(self.partitions))
        empty = self.state is TransactionState.EMPTY
        value = TransactionLogValue(
            producer_id=self.producer_id,
            previous_producer_id=self.previous_producer_id,
            next_producer_id=self.next_producer_id,
            producer_epoch=self.producer_epoch,
            transaction_timeout_ms=self.timeout_ms,
            transaction_status=self.state,
            transaction_partitions=None
            if empty
            else [
                TransactionLogValue.PartitionsSchema(topic=topic, partition_ids=indexes)
                for topic, indexes in topics.items()
            ],
            transaction_last_update_timestamp_ms=self.last_update_ms,
            transaction_start_timestamp_ms=self.start_ms,
            client_transaction_version=self.version,
            interrupted_epoch=self.interrupted_epoch,
        )
        return Record(TransactionLogKey(transactional_id=self.transactional_id), value)

    @classmethod
    def from_record(cls, transactional_id: str, value: TransactionLogValue) -> TransactionMetadata:
        """The state in a record. Raises ValueError if the state is unknown."""
        return cls(
            transactional_id=transactional_id,
            producer_id=value.producer_id,
            previous_producer_id=value.previous_producer_id,
            next_producer_id=value.next_producer_id,
            producer_epoch=value.producer_epoch,
            interrupted_epoch=value.interrupted_epoch,
            timeout_ms=value.transaction_timeout_ms,
            state=TransactionState(value.transaction_status),
            partitions=frozenset(
                (topic.topic, index) for topic in value.transaction_partitions or () for index in topic.partition_ids
            ),
            start_ms=value.transaction_start_timestamp_ms,
            last_update_ms=value.transaction_last_update_timestamp_ms,
            version=value.client_transaction_version,
        )


def tombstone(transactional_id: str) -> Record:
    """The record that deletes an id."""
    return Record(TransactionLogKey(transactional_id=transactional_id), None)
