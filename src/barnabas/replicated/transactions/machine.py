"""The transaction coordinator of one partition of `__transaction_state`, as a replicated machine (KIP-98, KIP-890).

Only this coordinator decides which producer may use a transactional id, and how its transactions end. A transaction
ends in two phases:

    1  Prepare* is appended. Once it is committed, the outcome is settled, whatever fails, and the client is answered.
    2  Markers go to the leaders of all partitions (`MarkerOutbox`). When each has its marker, Complete* is appended.

These rules hold:

- No marker is sent before its Prepare* is committed.
- A new coordinator that finds Prepare* in the log sends all markers again, in its own epoch.
- While an id is in Prepare*, nothing else happens to it.
- No transaction is committed after one of its partitions has reported lost records, or after this log has.
- A request that the producer has given up does not end its next transaction (`handle_end_transaction`).

The durable state is `_transactions`, which only replay changes. The rest is lost with the coordinator:

- the previous epochs of ids, which Kafka does not write either. So a producer that repeats its InitProducerId after a
  failover is fenced.
- orders for markers whose record is not committed
- since when this coordinator has seen each open transaction, and on which connection
- the time of the next check for timeouts and expired ids. Open transactions are checked at intervals, so a timeout may
  be late by one interval.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import chain, islice
from math import inf
from typing import Final, cast

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.transaction_log_key import TransactionLogKey
from barnabas.protocol.messages.transaction_log_value import TransactionLogValue
from barnabas.protocol.types import TopicPartition
from barnabas.replicated.records import CoordinatorRecord, Record
from barnabas.replicated.responses import Decision, PendingResponse, Waiter
from barnabas.replicated.runtime import Result
from barnabas.replicated.stall_grace import CONTACT_SECONDS, Clocks
from barnabas.replicated.transactions import ending, init_producer_id
from barnabas.replicated.transactions.config import TransactionConfig
from barnabas.replicated.transactions.init_producer_id import ProducerIdentity
from barnabas.replicated.transactions.marker_order import MarkerOrder, MarkerOutbox
from barnabas.replicated.transactions.metadata import (
    FIRST_VERSION_WITH_EPOCH_BUMP,
    MAX_EPOCH,
    NO_EPOCH,
    NO_PRODUCER_ID,
    TransactionMetadata,
    TransactionState,
    tombstone,
)
from barnabas.replicated.transactions.partitions import add_partitions, verify_partitions

_RECORDS_AT_ONCE: Final = 1000
"""The most aborts, and the most expired ids, that one periodic check writes."""
_COMMITTED: Final = (TransactionState.PREPARE_COMMIT, TransactionState.COMPLETE_COMMIT)
_UNKNOWN: Final = (NO_PRODUCER_ID, NO_EPOCH, NO_EPOCH)


class TransactionCoordinator:
    """Times named `now` are seconds, `now_ms` the wall clock in ms."""

    def __init__(
        self,
        partition: int,
        config: TransactionConfig,
        outbox: MarkerOutbox,
        server_version: Callable[[], int],
        take_producer_id: Callable[[], int | None],
        expiry_time: Callable[[int], int] = lambda now_ms: now_ms,
    ) -> None:
        """`server_version` gives the level of `transaction.version` in the cluster, `take_producer_id` a new producer
        id if one is available.
        """
        self.partition: Final = partition
        self._config: Final = config
        self._outbox: Final = outbox
        self._server_version: Final = server_version
        self._take_producer_id: Final = take_producer_id
        self._expiry_time: Final = expiry_time
        self._transactions: dict[str, TransactionMetadata] = {}
        self._ongoing: dict[str, float] = {}
        """By id, when a check for timeouts first saw its open transaction; `inf` until then."""
        self._connected_at: dict[str, float] = {}
        """By id, when the newest connection was opened that has added to its open transaction."""
        self._commits: dict[str, dict[int, int]] = {}
        """By id and its last two producer ids, a bit for each epoch whose transaction (KIP-890) was committed."""
        self._last_epochs: dict[str, tuple[int, int, int]] = {}
        """By id, for a record that is being written: its producer id and epoch, and the epoch before."""
        self._unsent: deque[tuple[int, MarkerOrder]] = deque()
        """Orders, each with the offset that must be committed before it is sent."""
        self._serving = False
        self._coordinator_epoch = -1
        self._clocks: Final = Clocks()
        self._next_abort = 0.0
        self._next_expiration = 0.0

    def __str__(self) -> str:
        return f"transactions {self.partition}: {len(self._transactions)} ids, {len(self._ongoing)} ongoing"

    def __len__(self) -> int:
        return len(self._transactions)

    def __iter__(self) -> Iterator[TransactionMetadata]:
        return iter(self._transactions.values())

    def get(self, transactional_id: str) -> TransactionMetadata | None:
        """The current state of an id. It may not be committed yet."""
        return self._transactions.get(transactional_id)

    def is_committing(self, transactional_id: str) -> bool:
        """Whether its commit is decided, and some partition may still lack the marker."""
        found = self.get(transactional_id)
        return found is not None and found.state is TransactionState.PREPARE_COMMIT

    def times_out_ms(self, transactional_id: str) -> int | None:
        """When its open transaction times out, by the wall clock. None if it has none."""
        found = self._transactions[transactional_id] if transactional_id in self._ongoing else None
        return None if found is None else found.start_ms + found.timeout_ms

    # Requests

    def init_needs_producer_id(self, transactional_id: str, expected: ProducerIdentity | None) -> bool:
        """Whether `handle_init_producer_id` wants a new producer id."""
        return init_producer_id.needs_producer_id(self.get(transactional_id), expected, self._server_version())

    def handle_init_producer_id(
        self,
        transactional_id: str,
        timeout_ms: int,
        expected: ProducerIdentity | None,
        new_producer_id: int | None,
        waiter: Waiter,
        now_ms: int,
    ) -> Decision:
        """Responds with an `Initialization`. Raises WireError like `initialize`."""
        made = init_producer_id.initialize(
            transactional_id,
            self.get(transactional_id),
            timeout_ms,
            expected,
            new_producer_id=new_producer_id,
            server_version=self._server_version(),
            now_ms=now_ms,
        )
        return self._decide(made.metadata, waiter, made)

    def handle_add_partitions(
        self,
        transactional_id: str,
        producer: ProducerIdentity,
        partitions: frozenset[TopicPartition],
        version: int,
        waiter: Waiter,
        now_ms: int,
        connected_at: float = -inf,
    ) -> Decision:
        """Responds with NONE. Raises WireError like `check_producer`.

        `connected_at` is when the request's connection was opened, if it comes from the producer itself.
        """
        changed = add_partitions(self.get(transactional_id), *producer, partitions, version=version, now_ms=now_ms)
        if connected_at > self._connected_at.get(transactional_id, -inf):
            self._connected_at[transactional_id] = connected_at
        return self._decide(changed, waiter, ErrorCode.NONE)

    def handle_verify_partitions(
        self, transactional_id: str, producer: ProducerIdentity, partitions: Iterable[TopicPartition], waiter: Waiter
    ) -> Decision:
        """Responds with an error code for each partition. Raises WireError like `check_producer`."""
        response = verify_partitions(self.get(transactional_id), *producer, partitions)
        return self._decide(None, waiter, response)

    def end_needs_producer_id(self, transactional_id: str, epoch: int, version: int) -> bool:
        """Whether `handle_end_transaction` wants a new producer id."""
        return ending.needs_producer_id(self.get(transactional_id), epoch, version)

    def handle_end_transaction(
        self,
        transactional_id: str,
        producer: ProducerIdentity,
        *,
        commit: bool,
        version: int,
        new_producer_id: int | None,
        connected_at: float,
        waiter: Waiter,
        now_ms: int,
    ) -> Decision:
        """Responds with the producer's next `ProducerIdentity`. Raises WireError like `end_transaction`.

        In the first version of the protocol, a late EndTxn looks like that of the open transaction (KAFKA-17754). But
        its producer has given up the connection, and has begun this transaction on a newer one. So a request on an
        older connection raises NETWORK_EXCEPTION.
        """
        metadata = self.get(transactional_id)
        prepared = ending.end_transaction(
            metadata, *producer, commit=commit, version=version, new_producer_id=new_producer_id, now_ms=now_ms
        )
        if version < FIRST_VERSION_WITH_EPOCH_BUMP and connected_at < self._connected_at.get(transactional_id, -inf):
            raise WireError(ErrorCode.NETWORK_EXCEPTION)
        after = prepared or metadata
        assert after is not None
        if after.state.is_prepared:
            after = after.completed(now_ms)
        return self._decide(prepared, waiter, ProducerIdentity(after.producer_id, after.producer_epoch))

    def handle_markers_written(self, order: MarkerOrder, waiter: Waiter, now_ms: int) -> Decision:
        """Every partition of the order has its marker. An outdated order changes nothing."""
        metadata = self.get(order.transactional_id)
        if (
            metadata is None
            or not metadata.state.is_prepared
            or (metadata.producer_id, metadata.producer_epoch) != (order.producer_id, order.producer_epoch)
        ):
            return self._decide(None, waiter)
        return self._decide(metadata.completed(now_ms), waiter)

    def handle_lost_records(
        self, lost: Sequence[tuple[TopicPartition, Sequence[ProducerIdentity]]], waiter: Waiter, now_ms: int
    ) -> Decision:
        """Abort the ongoing transactions of partitions that have lost records. Each comes with its open ones.

        Responds with the open transactions that are committed, each as its place in `lost` and its producer id.
        """
        partitions, producer_ids = {each for each, _ in lost}, {it.producer_id for _, each in lost for it in each}
        records: list[CoordinatorRecord] = []
        for metadata in [self._transactions[each] for each in self._ongoing]:
            if metadata.producer_id in producer_ids or not partitions.isdisjoint(metadata.partitions):
                if not (abort := self._abort(metadata, now_ms)):
                    raise WireError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
                records += abort
        owners = {it: each for each in self for it in (each.producer_id, *self._commits.get(each.transactional_id, ()))}
        committed = [
            (index, producer.producer_id)
            for index, (partition, open_ones) in enumerate(lost)
            for producer in open_ones
            if producer.producer_id in owners and self._has_committed(owners[producer.producer_id], partition, producer)
        ]
        return Result(records, [(waiter, committed)], atomic=False)

    def _has_committed(
        self, metadata: TransactionMetadata, partition: TopicPartition, producer: ProducerIdentity
    ) -> bool:
        """In the first version of the protocol, the epoch does not say which of the ended transactions is meant."""
        if metadata.state is TransactionState.PREPARE_COMMIT and producer == (
            metadata.producer_id,
            metadata.producer_epoch,
        ):
            return not metadata.bumps_epoch and partition in metadata.partitions
        epochs = self._commits.get(metadata.transactional_id, {}).get(producer.producer_id, 0)
        return producer.epoch >= 0 and bool(epochs >> producer.epoch & 1)

    def handle_lost_state(self, waiter: Waiter, now_ms: int) -> Decision:
        """This coordinator's own log may have lost its end, so any producer may be in a forgotten transaction.

        Retires all producer ids. A producer with the last known epoch gets a new one after an abort. It cannot have
        been replaced, because a new producer hears its epoch only once that is on the leader's disk.

        Raises CONCURRENT_TRANSACTIONS while markers are on their way.
        """
        working = [each for each in self if each.producer_epoch < MAX_EPOCH]
        if any(each.state.is_prepared for each in working):
            raise WireError(ErrorCode.CONCURRENT_TRANSACTIONS)
        records = [record for each in working for record in self._decide(each.retired(now_ms)).records]
        return Result(records, [(waiter, [])], atomic=False)

    def _decide(
        self, changed: TransactionMetadata | None, waiter: Waiter | None = None, response: object = None
    ) -> Decision:
        """Write the new state, if there is one. Respond once everything that the decision was based on is committed."""
        records: list[CoordinatorRecord] = []
        if changed is not None:
            records.append(changed.record())
            identity = (changed.producer_id, changed.producer_epoch, changed.last_producer_epoch)
            self._last_epochs[changed.transactional_id] = identity
        responses: list[PendingResponse] = [] if waiter is None else [(waiter, response)]
        return Result(records, responses)

    # Deadlines

    def next_deadline(self) -> float:
        """See `CoordinatorMachine`."""
        if not self._transactions:
            return inf
        return min(self._next_abort, self._next_expiration) if self._ongoing else self._next_expiration

    def handle_deadline(self, now: float, now_ms: int) -> Decision:
        """Abort transactions that took too long and fence their producers. Delete ids that have long been unused."""
        records: list[CoordinatorRecord] = []
        if self._clocks.have_parted(now, now_ms):
            self.woke(now)
        if self._ongoing and self._next_abort <= now:
            self._ongoing = {transactional_id: min(seen, now) for transactional_id, seen in self._ongoing.items()}
            aborts = chain.from_iterable(self._abort(metadata, now_ms) for metadata in self._timed_out(now, now_ms))
            records += islice(aborts, _RECORDS_AT_ONCE)
            if len(records) < _RECORDS_AT_ONCE:
                self._next_abort = now + self._config.abort_interval
        if self._next_expiration <= now:
            expired = list(islice(self._expired(now_ms), _RECORDS_AT_ONCE))
            records += map(tombstone, expired)
            if len(expired) < _RECORDS_AT_ONCE:
                self._next_expiration = now + self._config.expiration_interval
        return Result(records, [], atomic=False)

    def _abort(self, metadata: TransactionMetadata, now_ms: int) -> Sequence[CoordinatorRecord]:
        """Abort the transaction and fence its producer. If this needs a new producer id and there is none, try again
        later.
        """
        version, new_id = self._server_version(), None
        if metadata.fencing_rotates(version) and (new_id := self._take_producer_id()) is None:
            return ()
        return self._decide(metadata.aborted_and_fenced(version, new_id, now_ms)).records

    def _timed_out(self, now: float, now_ms: int) -> Iterator[TransactionMetadata]:
        """The wall clock counts across failovers. The monotonic one counts even if the wall clock was set back."""
        for transactional_id, seen in self._ongoing.items():
            metadata = self._transactions[transactional_id]
            if max(now_ms - metadata.start_ms, (now - seen) * 1000) > metadata.timeout_ms:
                yield metadata

    def _expired(self, now_ms: int) -> Iterator[str]:
        latest = self._expiry_time(now_ms) - self._config.id_expiration_ms
        for metadata in self:
            if metadata.state.may_expire and metadata.last_update_ms <= latest:
                yield metadata.transactional_id

    # The machine

    def loaded(self, now: float, now_ms: int) -> None:
        """See `CoordinatorMachine`. Sends the markers of transactions that the previous coordinator had prepared."""
        self._serving = True
        self._clocks.have_parted(now, now_ms)
        self._next_abort = now + self._config.abort_interval
        self._next_expiration = now + self._config.expiration_interval
        for metadata in self:
            if metadata.state.is_prepared:
                self._outbox.send(MarkerOrder.of(metadata, self.partition, self._coordinator_epoch))

    def awaited(self) -> Mapping[Hashable, float]:
        """See `CoordinatorMachine`. The record of a transaction has its timeout."""
        return {}

    def goes_on(self, awaited: Mapping[Hashable, float], now: float) -> None:
        """See `CoordinatorMachine`."""

    def woke(self, now: float) -> None:
        """See `CoordinatorMachine`. A producer may have ended its transaction in time, and be waiting for the
        response.
        """
        self._next_abort = max(self._next_abort, now + CONTACT_SECONDS)

    def replay(self, records: Sequence[CoordinatorRecord], last_offset: int, epoch: int) -> None:
        """See `barnabas.replicated.runtime.Machine`. `epoch` is the coordinator's."""
        self._coordinator_epoch = epoch
        for record in records:
            if isinstance(record, Record) and isinstance(record.key, TransactionLogKey):
                self._replay(record.key.transactional_id, cast("TransactionLogValue | None", record.value), last_offset)

    def _replay(self, transactional_id: str, value: TransactionLogValue | None, last_offset: int) -> None:
        seen = self._ongoing.pop(transactional_id, inf)
        if value is None:
            self._transactions.pop(transactional_id, None)
            self._last_epochs.pop(transactional_id, None)
            self._commits.pop(transactional_id, None)
            self._connected_at.pop(transactional_id, None)
            return
        metadata = TransactionMetadata.from_record(transactional_id, value)
        self._record_commit(metadata)
        self._transactions[transactional_id] = metadata = self._with_last_epoch(metadata)
        if metadata.state is TransactionState.ONGOING:
            self._ongoing[transactional_id] = seen
            return
        self._connected_at.pop(transactional_id, None)
        if metadata.state.is_prepared and self._serving:
            self._unsent.append((last_offset, MarkerOrder.of(metadata, self.partition, self._coordinator_epoch)))

    def _record_commit(self, metadata: TransactionMetadata) -> None:
        if metadata.bumps_epoch and metadata.state in _COMMITTED and metadata.producer_epoch > 0:
            commits = self._commits.setdefault(metadata.transactional_id, {})
            commits[metadata.producer_id] = commits.get(metadata.producer_id, 0) | 1 << metadata.producer_epoch - 1
            if len(commits) > 2:
                del commits[next(iter(commits))]

    def _with_last_epoch(self, metadata: TransactionMetadata) -> TransactionMetadata:
        producer_id, epoch, last_epoch = self._last_epochs.pop(metadata.transactional_id, _UNKNOWN)
        if (producer_id, epoch) != (metadata.producer_id, metadata.producer_epoch) or last_epoch == NO_EPOCH:
            return metadata
        return metadata.with_last_epoch(last_epoch)

    def commit(self, offset: int) -> None:
        """See `barnabas.replicated.runtime.Machine`. Sends the markers of transactions whose outcome is now settled."""
        while self._unsent and self._unsent[0][0] <= offset:
            self._outbox.send(self._unsent.popleft()[1])

    def revert(self) -> None:
        """A shard that resigns is thrown away with its machine."""

    def closed(self) -> list[Waiter]:
        """See `CoordinatorMachine`. No requests wait here."""
        self._outbox.cancel(self.partition, self._coordinator_epoch)
        return []
