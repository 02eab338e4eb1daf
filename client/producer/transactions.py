"""A producer's transactions: begin, enrol partitions, commit offsets with them, commit or abort (KIP-98, KIP-890).

    NEW -> READY -> OPEN -> COMMITTING -> READY -> ...
    NEW         The next transaction requests the producer id and epoch. This fences the previous producer with the
                same transactional id.
    OPEN        Records may be sent. After a failed batch or refused offsets, the transaction can only be aborted.
    ABORTING    An abort got no response. The next transaction first repeats it.
    COMMITTING  The outcome is unknown until a response arrives. The only allowed call is another commit.
    FAILED      Another producer has taken the transactional id, or the coordinator refuses us. This state is final.

The cluster's `transaction.version` feature selects one of two protocols. From version 2, a partition joins the
transaction with its first write, and the end of each transaction bumps the epoch. Before version 2, partitions are
added first. The epoch is then bumped only after an abort that leaves the brokers' state unknown (KIP-360).
"""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import Iterable, Mapping
from contextlib import suppress
from enum import Enum
from typing import Final

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.coordinator import Coordinator, CoordinatorKind
from barnabas.client.errors import BrokerError, ClientClosed, ClientError, ConfigurationError
from barnabas.client.groups.committed import CommitFailed, OffsetAndMetadata, must_drop_counts, without_counts
from barnabas.client.groups.member import Generation
from barnabas.client.network.connection import ConnectionLost
from barnabas.client.producer.accumulator import Batcher
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.add_offsets_to_txn import AddOffsetsToTxnRequest, AddOffsetsToTxnResponse
from barnabas.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest, AddPartitionsToTxnResponse
from barnabas.protocol.messages.end_txn import EndTxnRequest, EndTxnResponse
from barnabas.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from barnabas.protocol.messages.txn_offset_commit import TxnOffsetCommitRequest, TxnOffsetCommitResponse
from barnabas.protocol.types import TopicPartition

_log: Final = logging.getLogger("barnabas.client")
_FEATURE: Final = "transaction.version"
_ADD_PARTITIONS: Final = 3
"""The last version of AddPartitionsToTxn for clients; later ones are between brokers."""
_END, _OFFSETS = (4, 5), (4, 5)
"""Versions of EndTxn and TxnOffsetCommit under the first and under the second protocol."""
_WITH_MEMBERS: Final = 3
"""The first version of TxnOffsetCommit that names the group's member (KIP-447)."""
_UNCHECKED: Final = (
    "group %s: these brokers (before Kafka 2.5) do not check that a consumer still has the partitions whose offsets a"
    " transaction commits; give each input partition a transactional id of its own"
)
_END_SECONDS: Final = 10.0
_COMMIT_AGAIN: Final = "the last transaction may be committed or not: call commit_transaction() again until it returns"
_FENCED: Final = frozenset({ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH})
_ABORT_HELPS: Final = frozenset({ErrorCode.TRANSACTION_ABORTABLE, ErrorCode.UNKNOWN_PRODUCER_ID})
_NEEDS_NEW_EPOCH: Final = _FENCED | {ErrorCode.INVALID_TXN_STATE, ErrorCode.UNKNOWN_PRODUCER_ID}
"""After these responses to an abort, InitProducerId shows whether the producer can go on."""
_GROUP_REFUSES: Final = frozenset(
    {
        ErrorCode.ILLEGAL_GENERATION,
        ErrorCode.UNKNOWN_MEMBER_ID,
        ErrorCode.FENCED_INSTANCE_ID,
        ErrorCode.STALE_MEMBER_EPOCH,
        ErrorCode.FENCED_MEMBER_EPOCH,
    }
)


class ProducerFenced(BrokerError):
    """Another producer has taken over the transactional id. Close this one: it can do nothing more, and its open
    transaction is aborted.
    """


class TransactionAborted(ClientError):
    """The transaction could not be committed and was aborted. `__cause__` says why."""


class TransactionState(Enum):
    NEW = "new"
    READY = "ready"
    OPEN = "open"
    ABORTING = "aborting"
    COMMITTING = "committing"
    FAILED = "failed"


class Transactions:
    """`batcher` has the records."""

    def __init__(self, cluster: Cluster, batcher: Batcher, transactional_id: str, timeout: float) -> None:
        """`timeout`: seconds after which the coordinator aborts a transaction by itself."""
        self._cluster: Final = cluster
        self._batcher: Final = batcher
        self.transactional_id: Final = transactional_id
        self._timeout_ms: Final = int(timeout * 1000)
        self._coordinator: Final = Coordinator(cluster, CoordinatorKind.TRANSACTION, transactional_id)
        self._groups: Final[dict[str, Coordinator]] = {}
        self._producer: tuple[int, int] = (-1, -1)
        self._second = False
        self._checks_members = True
        self._has_joined = False
        """Whether partitions or a group may belong to the transaction."""
        self._error: ClientError | None = None
        self.state = TransactionState.NEW

    @property
    def is_open(self) -> bool:
        return self.state is TransactionState.OPEN

    @property
    def is_committing(self) -> bool:
        """Whether it is unknown if the transaction is committed."""
        return self.state is TransactionState.COMMITTING

    def check_open(self) -> None:
        """Raise an error unless records may be sent now."""
        if self._error is not None:
            raise self._error.again()
        if self.state is TransactionState.COMMITTING:
            raise ConfigurationError(_COMMIT_AGAIN)
        if self.state is not TransactionState.OPEN:
            raise ConfigurationError("no transaction is open: send inside `async with producer.transaction()`")

    async def begin(self) -> None:
        """Begin a transaction, while none is open. Raises ProducerFenced and ClientError."""
        if self._error is not None:
            raise self._error.again()
        if self.state is TransactionState.COMMITTING:
            raise ConfigurationError(_COMMIT_AGAIN)
        if self.state is TransactionState.NEW:
            await self._initialise()
        elif self.state is TransactionState.ABORTING:
            await self._abort_again()
        self._batcher.begin_transaction(joins_by_writing=self._second)
        self._has_joined = False
        self.state = TransactionState.OPEN

    async def _initialise(self) -> None:
        producer_id, epoch = self._producer
        message = InitProducerIdRequest(
            transactional_id=self.transactional_id,
            transaction_timeout_ms=self._timeout_ms,
            producer_id=producer_id,
            producer_epoch=epoch,
        )
        response = await self._coordinator.ask(message, InitProducerIdResponse, lambda result: result.error_code)
        self._check(response.error_code)
        self._second = await self._is_second()
        self._use(response.producer_id, response.producer_epoch)

    async def _abort_again(self) -> None:
        """Repeat an abort whose outcome is unknown.

        Requesting a producer id would also abort, but with an epoch that this producer does not know. The producer
        would then appear to be fenced.
        """
        response = await self._ask_for_end(commit=False)
        if self._second and not response.error_code:
            self._use(response.producer_id, response.producer_epoch)
            return
        if response.error_code not in _NEEDS_NEW_EPOCH:
            self._check(response.error_code)
        # Batches that were in flight may still reach the brokers, and must not count toward the next transaction. That
        # transaction therefore needs a new epoch. If the coordinator aborted the transaction by itself, its response
        # shows whether another producer has the id.
        await self._initialise()

    async def _is_second(self) -> bool:
        backoff = self._cluster.backoff(f"the features known to {self._coordinator}")
        while True:
            try:
                connection = await self._coordinator.connection()
            except ConnectionLost as error:
                await backoff.wait(error)
            else:
                served = connection.versions_of(ApiKey.TXN_OFFSET_COMMIT)
                self._checks_members = served is None or served[1] >= _WITH_MEMBERS
                return connection.features.get(_FEATURE, 0) >= 2

    def _use(self, producer_id: int, epoch: int) -> None:
        self._producer = (producer_id, epoch)
        self._batcher.set_producer_id(producer_id, epoch)

    async def enrol(self, partitions: Iterable[TopicPartition]) -> None:
        """Add these partitions to the transaction, unless the first write does so."""
        self._has_joined = True
        new = AddPartitionsToTxnRequest
        topics: dict[str, AddPartitionsToTxnRequest.AddPartitionsToTxnTopic] = {}
        for topic, number in sorted(partitions):
            topics.setdefault(topic, new.AddPartitionsToTxnTopic(name=topic)).partitions.append(number)
        message = new(
            v3_and_below_transactional_id=self.transactional_id,
            v3_and_below_producer_id=self._producer[0],
            v3_and_below_producer_epoch=self._producer[1],
            v3_and_below_topics=list(topics.values()),
        )
        response = await self._coordinator.ask(
            message, AddPartitionsToTxnResponse, _add_partitions_error, version=_ADD_PARTITIONS
        )
        self._check(_add_partitions_error(response))

    async def commit_offsets(
        self, group: str, offsets: Mapping[TopicPartition, OffsetAndMetadata], member: Generation
    ) -> None:
        """Commit offsets of a group together with the transaction.

        Raises CommitFailed if the group has moved on without this member. Then the transaction can only be aborted.
        """
        self.check_open()
        if not offsets:
            return
        self._has_joined = True
        try:
            if not self._second:
                await self._add_group(group)
                self.check_open()  # another task may have aborted
            await self._send_offsets(group, offsets, member)
        except BaseException as error:
            text = "the offsets may not be part of the transaction: their commit was cancelled"
            failure = error if isinstance(error, ClientError) else ClientClosed(text)
            self._batcher.failure = self._batcher.failure or failure
            raise

    async def _add_group(self, group: str) -> None:
        producer_id, epoch = self._producer
        message = AddOffsetsToTxnRequest(
            transactional_id=self.transactional_id, producer_id=producer_id, producer_epoch=epoch, group_id=group
        )
        response = await self._coordinator.ask(message, AddOffsetsToTxnResponse, lambda result: result.error_code)
        self._check(response.error_code)

    async def _send_offsets(
        self, group: str, offsets: Mapping[TopicPartition, OffsetAndMetadata], member: Generation
    ) -> None:
        if member.member_id and not self._checks_members:
            self._checks_members = True
            _log.warning(_UNCHECKED, group)
        new = TxnOffsetCommitRequest
        topics: dict[str, list[TxnOffsetCommitRequest.TxnOffsetCommitRequestPartition]] = defaultdict(list)
        for (topic, number), known in offsets.items():
            topics[topic].append(
                new.TxnOffsetCommitRequestPartition(
                    partition_index=number,
                    committed_offset=known.offset,
                    committed_leader_epoch=known.leader_epoch,
                    committed_metadata=known.metadata,
                )
            )
        message = new(
            transactional_id=self.transactional_id,
            group_id=group,
            producer_id=self._producer[0],
            producer_epoch=self._producer[1],
            generation_id_or_member_epoch=member.epoch,
            member_id=member.member_id,
            group_instance_id=member.instance_id,
            topics=[new.TxnOffsetCommitRequestTopic(name=name, partitions=parts) for name, parts in topics.items()],
        )
        coordinator = self._groups.setdefault(group, Coordinator(self._cluster, CoordinatorKind.GROUP, group))
        response = await coordinator.ask(
            message, TxnOffsetCommitResponse, _offsets_error, version=_OFFSETS[self._second]
        )
        code = _offsets_error(response)
        if code in _GROUP_REFUSES:
            raise CommitFailed(code, f"group {group}")
        if must_drop_counts(code, offsets):
            await self._send_offsets(group, without_counts(offsets), member)
        else:
            self._check(code)

    async def end(self, *, commit: bool) -> None:
        """Commit or abort, after all records were acknowledged or have failed. Has no effect if no transaction is open.

        After a commit without a response (TimedOut), only another commit is possible. After an abort without a
        response, the next transaction repeats it.
        """
        if self._error is not None:
            raise self._error.again()
        if self.state in (TransactionState.NEW, TransactionState.READY):
            return
        if self.state is TransactionState.ABORTING and not commit:
            return
        if self.state is TransactionState.COMMITTING and not commit:
            raise ConfigurationError(_COMMIT_AGAIN)
        if self._batcher.wrote or self._has_joined:
            self.state = TransactionState.COMMITTING if commit else TransactionState.ABORTING
            await self._end(commit=commit)
        self.state = TransactionState.READY

    async def end_in_time(self, *, commit: bool) -> None:
        """Like `end`, but within a bounded time, even if the caller is cancelled. If it fails, `state` shows what is
        possible.
        """
        with trio.move_on_after(_END_SECONDS, shield=True), suppress(ClientError):
            await self.end(commit=commit)

    async def _end(self, *, commit: bool) -> None:
        response = await self._ask_for_end(commit=commit)
        if response.error_code == ErrorCode.INVALID_TXN_STATE and await self._coordinator.has_moved():
            response = await self._ask_for_end(commit=commit)  # the leaders began the transaction at the new one
        if response.error_code == ErrorCode.TRANSACTION_ABORTABLE and commit:
            self.state = TransactionState.OPEN
        if response.error_code == ErrorCode.INVALID_TXN_STATE and not (commit or self._batcher.wrote):
            await self._initialise()  # nothing has joined, but a request for that may still be on its way
            return
        if response.error_code == ErrorCode.UNKNOWN_PRODUCER_ID and not commit:
            await self._initialise()  # the coordinator has retired the producer id after a power cut
            return
        self._check(response.error_code)
        if self._second:
            self._use(response.producer_id, response.producer_epoch)
        elif self._batcher.failure is not None:
            await self._initialise()

    async def _ask_for_end(self, *, commit: bool) -> EndTxnResponse:
        producer_id, epoch = self._producer
        message = EndTxnRequest(
            transactional_id=self.transactional_id, producer_id=producer_id, producer_epoch=epoch, committed=commit
        )
        return await self._coordinator.ask(
            message, EndTxnResponse, lambda response: response.error_code, version=_END[self._second]
        )

    def _check(self, code: int) -> None:
        """ProducerFenced and other refusals are final, except those that an abort repairs."""
        if code == ErrorCode.NONE:
            return
        error = BrokerError(code, str(self._coordinator))
        if code in _FENCED:
            error = ProducerFenced(code, str(self._coordinator))
        if code not in _ABORT_HELPS and not error.retriable:
            self._error, self.state = error, TransactionState.FAILED
        raise error


def _add_partitions_error(response: AddPartitionsToTxnResponse) -> int:
    """The first meaningful error of a partition. The others only say that nothing was tried."""
    codes = [
        partition.partition_error_code
        for topic in response.results_by_topic_v3_and_below
        for partition in topic.results_by_partition
        if partition.partition_error_code not in (ErrorCode.NONE, ErrorCode.OPERATION_NOT_ATTEMPTED)
    ]
    return next(iter(codes), ErrorCode.NONE)


def _offsets_error(response: TxnOffsetCommitResponse) -> int:
    codes = (p.error_code for topic in response.topics for p in topic.partitions if p.error_code)
    return next(codes, ErrorCode.NONE)
