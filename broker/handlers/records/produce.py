"""Produce (v3–v13): appends batches, and responds when as many replicas have them as `acks` asks for.

v7: zstd. v8: `record_errors` and messages. v10: the response names the new leader (KIP-951). v12: transactions as of
KIP-890. v13: topics by id.

If one read brought several requests, each partition's batches are written together (`joint_write.py`). They are in the
log before the connection reads again or handles another API, so a producer's batches keep their order. Only the
response waits.
If a batch is refused, and will come again or in parts, the producer's following batches are refused too
(`broker/partitions/refused_batches.py`).

The first batches of a transaction in a partition wait until its coordinator knows the partition
(`broker/transactions/verification.py`). If a topic has schema validation, batches wait until the schema registry has
responded for their schemas (`broker/produce/schema_validation.py`). A batch that expands enormously waits for
its check (`broker/produce/record_checks.py`). Other batches of the same request do not wait for them. A response never
has UNKNOWN_SERVER_ERROR, which would make clients write the records twice.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Final

import msgspec

from barnabas.broker.handlers.records.joint_write import JointWrite
from barnabas.broker.metadata.leader_hints import LeaderHints
from barnabas.broker.partitions.acknowledgements import ACKS_ALL, error_after_append
from barnabas.broker.partitions.first_records import LONGEST_HOLD
from barnabas.broker.partitions.refused_batches import RefusedBatches
from barnabas.broker.parts import BrokerParts
from barnabas.broker.produce.delayed_produce import AwaitedOffset, PendingProduce
from barnabas.broker.produce.record_checks import RecordChecks
from barnabas.broker.replicas.appends import append
from barnabas.broker.transactions.verification import Operation, as_produce_error
from barnabas.compiled import compiled
from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.protocol.errors import ErrorCode, WireError, without_frames
from barnabas.protocol.messages.produce import ProduceRequest, ProduceResponse
from barnabas.protocol.records.batch import PRODUCER_OFFSET, RecordBatch, transactional_batches
from barnabas.runtime.logging import get_logger
from barnabas.server.requests.dispatch import Handler, Request
from barnabas.storage.log.validator import RejectedRecords, only_batch

if TYPE_CHECKING:
    from collections.abc import Sequence

    from barnabas.broker.fetch.fetch_session import SessionPartitionKey, TopicKey
    from barnabas.broker.partitions.leader import LeaderRole
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.produce.refusals import Refusals
    from barnabas.broker.produce.schema_validation import SchemaChecks
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.broker.transactions.verification import TransactionVerification
    from barnabas.storage.producers.state import BatchMetadata

log = get_logger(__name__)

PartitionResponse = ProduceResponse.PartitionProduceResponse
TopicResponse = ProduceResponse.TopicProduceResponse
TopicData = ProduceRequest.TopicProduceData

_FIRST_VERSION_BY_ID: Final = 13
_FIRST_VERSION_WITH_LEADERS: Final = 10
_FIRST_VERSION_WITH_ABORTABLE: Final = 11
_FIRST_VERSION_THAT_ADDS: Final = 12
_PRODUCER_BYTES: Final = 10
"""Producer id and epoch."""
_ADMIN_CLIENT_ID: Final = "__admin_client"
_LEGAL_ACKS: Final = (ACKS_ALL, 1, 0)
_INDEX: Final = attrgetter("index")
_NO_LEADER: Final = ProduceResponse.LeaderIdAndEpoch()
"""Shared by all responses that name no leader, and never changed."""


_PASSED_NOTHING, _PASSED_RECORDS, _PASSED_SCHEMAS = range(3)
"""How far a batch that has waited has come in its checks."""


@compiled
class _Produce(msgspec.Struct, eq=False):
    """One request, until all its batches are appended or refused."""

    request: Request[ProduceRequest]
    response: ProduceResponse
    version: int
    acks: int
    arrived: float
    arrived_ms: int
    writes_at_once: bool
    """Whether no other request's batches can join its own. Each batch is then written directly after its checks."""
    awaited: list[tuple[Partition, int, PartitionResponse]]
    """The batches that are in the log, but may not be acknowledged yet: each with the offset after it."""
    open: int = 1
    """One for the request itself, and one for each batch that waits for a check or for its write."""
    has_refusals: bool = False


_Origin = tuple[_Produce, "TopicKey", PartitionResponse]


def make_handler(parts: BrokerParts) -> Handler:
    checks = RecordChecks(parts.spawn, parts.threads)
    return ProduceHandler(
        parts.replicas, checks, parts.transactions.verification, parts.schema_checks, parts.refusals
    ).handle


@compiled
class ProduceHandler:
    def __init__(
        self,
        manager: ReplicaManager,
        checks: RecordChecks,
        verification: TransactionVerification | None = None,
        schemas: SchemaChecks | None = None,
        refusals: Refusals | None = None,
    ) -> None:
        """Without `verification` there are no transactions, and transactional batches are refused. Without `schemas`
        there is no schema registry, and topics with schema validation take no records.
        """
        self._manager: Final = manager
        self._checks: Final = checks
        self._verification: Final = verification
        self._schemas: Final = schemas
        self._refusals: Final = refusals
        self._refused: Final = RefusedBatches()
        self._unwritten: Final[dict[Partition, JointWrite[_Origin]]] = {}

    @compiled
    def handle(self, request: Request[ProduceRequest]) -> None:
        """Append the batches of the request. The reply may come later."""
        body, version, manager = request.body, request.header.api_version, self._manager
        request.admit_same_api()
        response, topics = ProduceResponse(), body.topic_data
        transactional = transactional_batches(topics)
        if len(topics) != 1 or len(topics[0].partition_data) != 1:
            topics = _without_repeats(topics, version)
        if transactional and (refusal := _refusal(transactional, body.transactional_id)):
            _refuse_all(topics, response, refusal)
            self._reply(request, response)
            return
        for unknown in request.unknown_topics:
            for data in unknown.partition_data:
                self._expect_again((unknown.topic_id, data.index), data.records, ErrorCode.UNKNOWN_TOPIC_ID)
        at_once = not (self._unwritten or request.connection.has_next_request())
        produce = _Produce(request, response, version, body.acks, manager.clock(), manager.wall_clock_ms(), at_once, [])
        by_id = version >= _FIRST_VERSION_BY_ID
        try:
            for topic in topics:
                responses: list[PartitionResponse] = []
                response.responses.append(
                    TopicResponse(name=topic.name, topic_id=topic.topic_id, partition_responses=responses)
                )
                key = topic.topic_id if by_id else topic.name
                hosted = (manager.by_id.get(topic.topic_id) if by_id else manager.by_name.get(topic.name)) or {}
                for data in topic.partition_data:
                    part = PartitionResponse(index=data.index, base_offset=-1, current_leader=_NO_LEADER)
                    responses.append(part)
                    records, data.records = data.records, None  # frees the frame while the response waits
                    self._check(produce, key, hosted.get(data.index), records, part, _PASSED_NOTHING)
        finally:  # even after a MemoryError, no batch may stay behind and be written when its checks are out of date
            if self._unwritten:
                request.connection.defer(self._write_all)
        self._one_is_through(produce)

    @compiled
    def _check(
        self,
        produce: _Produce,
        topic: TopicKey,
        partition: Partition | None,
        records: memoryview | None,
        response: PartitionResponse,
        passed: int,
    ) -> None:
        """Pass one partition's batch on to `_append`, let it wait for a check, or put the error into its response.

        Without a `partition` it is looked up. A batch that has waited comes here again.
        """
        started: Partition | None = None
        try:
            partition = partition or self._find(topic, response.index)
            if records is None:
                raise WireError(ErrorCode.INVALID_REQUEST, "A partition without records")
            batch = only_batch(records) if passed else only_batch(records, produce.version)  # a check may recompress
            if produce.acks not in _LEGAL_ACKS:
                raise WireError(ErrorCode.INVALID_REQUIRED_ACKS)
            if partition is None:
                raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            if partition.topic in INTERNAL_TOPICS and produce.request.header.client_id != _ADMIN_CLIENT_ID:
                raise WireError(ErrorCode.INVALID_TOPIC_EXCEPTION)
            started = partition
            role = partition.check_append(produce.acks)
            if not passed:
                lane = (topic, response.index, produce.request.connection)
                valid = self._checks.at_once(lane, batch, partition.rules, produce.arrived_ms)
                if valid is None:
                    _wait(produce)
                    then = partial(self._after_check, (produce, topic, response), partition, batch)
                    self._checks.later(lane, batch, partition.rules, produce.arrived_ms, then)
                    return
                batch = valid
            has_schemas = partition.rules.schemas and passed != _PASSED_SCHEMAS
            if has_schemas and self._waits_for_schemas((produce, topic, response), partition, batch):
                return
            if self._unwritten and (joint := self._unwritten.get(partition)) is not None:
                if joint.join(batch, (produce, topic, response)):
                    produce.open += 1
                    return
                self._write_all()
                role = partition.check_append(1)  # the write may have found the disk broken
            if self._refused.last and self._is_behind_refused((topic, response.index), partition, batch):
                self._refuse(produce, response, _BEHIND, None)
                return
            if batch.is_transactional:
                started = None
                if not self._is_verified(partition, batch, produce.version):
                    self._verify((produce, topic, response), partition, batch)
                    return
                started = partition
            self._append(produce, topic, partition, role, batch, response)
        except WireError as error:
            self._write_all()  # refusals are remembered in the order of their batches
            self._refuse(produce, response, error, started)
            self._expect_again((topic, response.index), records, error.code)

    def _is_behind_refused(self, key: SessionPartitionKey, partition: Partition, batch: RecordBatch) -> bool:
        is_behind = self._refused.precede(key, batch) and partition.log.producers.leaves_gap(batch)
        if is_behind:
            self._refused.add_behind(key, batch)
        return is_behind

    # Writing

    @compiled
    def _append(
        self,
        produce: _Produce,
        topic: TopicKey,
        partition: Partition,
        role: LeaderRole,
        batch: RecordBatch,
        response: PartitionResponse,
    ) -> None:
        """Write the batch now, or make it the first of the partition's next write, unless the log has it already."""
        if batch.has_producer_id and (original := partition.log.producers.check(batch)) is not None:
            _respond_duplicate(produce, partition, original, response)
        elif produce.writes_at_once:
            self._write(produce, partition, role, (batch,), batch.size, produce.arrived, produce.arrived_ms)
            _respond_written(produce, partition, batch, response)
        else:
            self._unwritten[partition] = JointWrite(partition, batch, (produce, topic, response))
            produce.open += 1

    @compiled
    def _write(
        self,
        first: _Produce,
        partition: Partition,
        role: LeaderRole,
        batches: Sequence[RecordBatch],
        size: int,
        now: float,
        now_ms: int,
    ) -> None:
        """`first` is the request of the first batch. Raises WireError."""
        manager, disk = self._manager, partition.log.disk
        if not manager.disk_space.may_write(disk, size, now, by_client=True):
            raise manager.disk_space.refusal(disk)
        append(
            manager,
            partition,
            role,
            batches,
            now,
            now_ms,
            first.request.body.sync_if_alone or batches[0].is_transactional,
        )

    @compiled
    def _write_all(self) -> None:
        """Write the batches that wait, and go on with their requests."""
        unwritten = self._unwritten
        if not unwritten:
            return
        try:
            now, now_ms = self._manager.clock(), self._manager.wall_clock_ms()
            while unwritten:
                self._write_joint(unwritten.pop(next(iter(unwritten))), now, now_ms)
        finally:
            unwritten.clear()  # an exception closes the connection, which all of these batches came from

    @compiled
    def _write_joint(self, joint: JointWrite[_Origin], now: float, now_ms: int) -> None:
        partition, batches = joint.partition, joint.batches
        start, error = partition.log.log_end_offset, None
        try:
            role = partition.check_append(1)  # the write to another partition may have found the disk broken
            self._write(joint.origins[0][0], partition, role, batches, joint.size, now, now_ms)
        except WireError as refusal:
            error = without_frames(refusal)
        # Batches that span two segments are written one by one, so the first ones may be in the log after an error.
        written = partition.log.log_end_offset - start
        for batch, (produce, topic, response) in zip(batches, joint.origins, strict=True):
            if error is None or (written := written - batch.records_count) >= 0:
                _respond_written(produce, partition, batch, response)
            else:
                self._refuse(produce, response, error, partition)
                self._expect_again((topic, response.index), batch.view, error.code)
            self._one_is_through(produce)

    # Batches that wait for a check

    def _expect_again(self, key: SessionPartitionKey, records: memoryview | None, error: ErrorCode) -> None:
        """The producer will repeat the batch if the error is retriable.

        It may split one that is too large. A log that knows the producer leaves room for the parts by itself.
        """
        if (error.retriable or error == ErrorCode.MESSAGE_TOO_LARGE) and records is not None:
            with suppress(WireError):
                batch = only_batch(records)
                if batch.has_producer_id and (error.retriable or self._is_unknown(key, batch.producer_id)):
                    self._refused.add(key, batch)

    def _is_unknown(self, key: SessionPartitionKey, producer_id: int) -> bool:
        partition = self._manager.find(*key)
        return not partition.error and partition.log.producers.get(producer_id) is None

    def _after_check(
        self, origin: _Origin, partition: Partition, sent: RecordBatch, verdict: RecordBatch | WireError
    ) -> None:
        produce, topic, response = origin
        if isinstance(verdict, WireError):
            self._refuse(produce, response, verdict, partition)
            self._expect_again((topic, response.index), sent.view, verdict.code)
        else:
            self._check(produce, topic, None, verdict.view, response, _PASSED_RECORDS)
        self._has_waited(produce)

    def _waits_for_schemas(self, origin: _Origin, partition: Partition, batch: RecordBatch) -> bool:
        """Whether the batch is appended later, when the registry has responded for its schemas."""
        produce, topic, response = origin

        def asked(error: WireError | None) -> None:
            if error is None:
                self._check(produce, topic, None, batch.view, response, _PASSED_SCHEMAS)
            else:
                self._refuse(produce, response, error, partition)
                self._expect_again((topic, response.index), batch.view, error.code)
            self._has_waited(produce)

        if self._schemas is None:
            text = (
                f"{partition.topic} has schema validation, but confluent.schema.registry.url is not set for this broker"
            )
            raise WireError(ErrorCode.INVALID_CONFIG, text)
        lane = (topic, response.index, produce.request.connection)
        waits = not self._schemas.pass_or_wait(lane, partition.topic, partition.rules, batch, asked)
        if waits:
            _wait(produce)
        return waits

    def _has_waited(self, produce: _Produce) -> None:
        """If the batch has passed its check, it is written now."""
        self._write_all()
        self._one_is_through(produce)

    # Transactions

    def _is_verified(self, partition: Partition, batch: RecordBatch, version: int) -> bool:
        if self._verification is None:
            raise _no_transaction(version)
        return not self._verification.is_needed(
            partition, batch.producer_id, batch.producer_epoch, operation_of(version)
        )

    def _verify(self, origin: _Origin, partition: Partition, batch: RecordBatch) -> None:
        """Write the batch once its transaction's coordinator knows the partition."""
        produce, topic, response = origin
        _wait(produce)
        self._write_all()  # the coordinator may be on this broker, and may write markers at once

        def verified(error: ErrorCode) -> None:
            self._write_all()
            try:
                if error:
                    raise as_produce_error(error, operation_of(produce.version))
                self._append(produce, topic, partition, partition.check_append(produce.acks), batch, response)
            except WireError as refusal:
                self._refuse(produce, response, refusal, None if error else partition)
                self._expect_again((topic, response.index), batch.view, refusal.code)
            self._has_waited(produce)

        assert self._verification is not None
        self._verification.verify(
            partition,
            produce.request.body.transactional_id or "",
            batch.producer_id,
            batch.producer_epoch,
            operation_of(produce.version),
            verified,
            sequence=batch.base_sequence,
        )

    # Responding

    def _refuse(
        self, produce: _Produce, response: PartitionResponse, error: WireError, partition: Partition | None
    ) -> None:
        """The response to a batch that was not appended. `partition` is None if its log was not examined."""
        produce.has_refusals = True
        response.error_code = error.code
        response.error_message = error.message
        if partition is not None:
            partition.statistics.refused_produces += error.code != ErrorCode.NOT_LEADER_OR_FOLLOWER
            if self._refusals is not None:
                self._refusals.record(partition.topic, partition.index, error)
            if not partition.error and error.code not in _WITHOUT_LOG_START:
                response.log_start_offset = partition.log.log_start_offset
        if isinstance(error, RejectedRecords):
            response.record_errors = [
                ProduceResponse.BatchIndexAndErrorMessage(
                    batch_index=record.batch_index, batch_index_error_message=record.message
                )
                for record in error.record_errors
            ]

    def _find(self, topic: TopicKey, index: int) -> Partition | None:
        """The replica on this broker. None if only other brokers have the partition. The caller reports that only if it
        finds no worse error.
        """
        try:
            return self._manager.find(topic, index)
        except WireError as error:
            if error.code != ErrorCode.NOT_LEADER_OR_FOLLOWER:
                raise
            return None

    @compiled
    def _one_is_through(self, produce: _Produce) -> None:
        """The request itself, or one of its batches, is no longer `open`."""
        if produce.open > 1:
            produce.open -= 1
        elif produce.acks and produce.awaited:
            self._reply_when_acknowledged(produce)
        elif produce.has_refusals or not produce.acks:
            self._reply(produce.request, produce.response)
        else:
            produce.request.reply(produce.response)

    @compiled
    def _reply_when_acknowledged(self, produce: _Produce) -> None:
        request, response, acks = produce.request, produce.response, produce.acks
        pending: PendingProduce | None = None
        awaited: list[tuple[Partition, AwaitedOffset]] = []
        for partition, offset, part_response in produce.awaited:
            if not partition.acks.is_due(partition.leader, offset, acks):
                pending = pending or PendingProduce(partial(self._reply, request, response))
                awaited.append((partition, pending.await_offset(offset, part_response)))
            elif acks == ACKS_ALL:
                part_response.error_code = error_after_append(partition.leader)
        if pending is None:
            self._reply(request, response)
            return
        limit = request.body.timeout_ms / 1000
        for partition, part in awaited:
            partition.await_acknowledgement(part, acks)
            # The wait after a partition's first record must not end in a timeout, or the producer would send it again.
            if limit < 2 * LONGEST_HOLD and partition.acks.are_held:
                limit = 2 * LONGEST_HOLD
        if not pending.done:
            self._manager.wait_for_acknowledgement(pending, limit if limit > 0 else 0)

    @compiled
    def _reply(self, request: Request[ProduceRequest], response: ProduceResponse) -> None:
        """Send the response. With acks=0 there is none, but after an error the connection closes, so that the producer
        notices.
        """
        if request.body.acks == 0:
            errors = [
                f"{topic.name or topic.topic_id.hex()}-{part.index}: {ErrorCode.of(part.error_code).name}"
                for topic in response.responses
                for part in topic.partition_responses
                if part.error_code
            ]
            if errors:
                request.close(f"a produce with acks=0 failed: {', '.join(errors[:10])}")
            else:
                request.reply(None)
            return
        if request.header.api_version >= _FIRST_VERSION_WITH_LEADERS:
            self._name_leaders(request, response)
        request.reply(response)

    @compiled
    def _name_leaders(self, request: Request[ProduceRequest], response: ProduceResponse) -> None:
        hints: LeaderHints | None = None
        for topic in response.responses:
            for part in topic.partition_responses:
                if part.error_code and part.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER:
                    if hints is None:
                        hints = LeaderHints(self._manager.metadata, request.connection.listener)
                    key = topic.topic_id if request.version >= _FIRST_VERSION_BY_ID else topic.name
                    part.current_leader = ProduceResponse.LeaderIdAndEpoch()
                    hints.fill(part.current_leader, key, part.index)
        if hints is not None:
            response.node_endpoints = hints.endpoints(ProduceResponse.NodeEndpoint)


def _wait(produce: _Produce) -> None:
    """One of its batches waits for a check, so the request's time of arrival will be too old for a write."""
    produce.open += 1
    produce.writes_at_once = False


@compiled
def _respond_written(produce: _Produce, partition: Partition, batch: RecordBatch, response: PartitionResponse) -> None:
    counts = partition.statistics
    counts.produces += 1
    counts.bytes_in += batch.size
    counts.records_in += batch.records_count
    response.base_offset = batch.base_offset
    response.log_start_offset = partition.log.log_start_offset
    if batch.log_append_time:
        response.log_append_time_ms = batch.max_timestamp
    end_offset = batch.base_offset + batch.records_count
    if not partition.acks.is_due(partition.leader, end_offset, produce.acks):
        produce.awaited.append((partition, end_offset, response))


def _respond_duplicate(
    produce: _Produce, partition: Partition, original: BatchMetadata, response: PartitionResponse
) -> None:
    response.base_offset, response.log_append_time_ms = original.first_offset, original.timestamp
    response.log_start_offset = partition.log.log_start_offset
    produce.awaited.append((partition, original.last_offset + 1, response))


_BEHIND: Final = WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "The batch before this one was refused")


_WITHOUT_LOG_START: Final = frozenset(
    {
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.MESSAGE_TOO_LARGE,
        ErrorCode.RECORD_LIST_TOO_LARGE,
        ErrorCode.CORRUPT_MESSAGE,
        ErrorCode.KAFKA_STORAGE_ERROR,
    }
)


@compiled
def _without_repeats(topics: list[TopicData], version: int) -> list[TopicData]:
    """One entry for each topic and partition. If a partition is named twice, the last one counts, as in Kafka."""
    first: dict[TopicKey, TopicData] = {}
    for topic in topics:
        kept = first.setdefault(topic.topic_id if version >= _FIRST_VERSION_BY_ID else topic.name, topic)
        if kept is not topic:
            kept.partition_data += topic.partition_data
            topic.partition_data = []
    for topic in first.values():
        if len(set(map(_INDEX, topic.partition_data))) < len(topic.partition_data):
            topic.partition_data = list({data.index: data for data in topic.partition_data}.values())
    return list(first.values())


def _refuse_all(topics: list[TopicData], response: ProduceResponse, error: ErrorCode) -> None:
    for topic in topics:
        responses = [
            PartitionResponse(index=data.index, error_code=error, error_message=error.text, base_offset=-1)
            for data in topic.partition_data
        ]
        response.responses.append(
            TopicResponse(name=topic.name, topic_id=topic.topic_id, partition_responses=responses)
        )


def operation_of(version: int) -> Operation:
    """The operation that this version of Produce needs for a transaction that the partition does not know."""
    if version >= _FIRST_VERSION_THAT_ADDS:
        return Operation.ADD
    return Operation.VERIFY_ABORTABLE if version >= _FIRST_VERSION_WITH_ABORTABLE else Operation.VERIFY


def _refusal(transactional: list[memoryview], transactional_id: str | None) -> ErrorCode:
    """The error for a whole request with these transactional batches, or NONE."""
    if transactional_id is None:
        return ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    producers = {bytes(records[PRODUCER_OFFSET : PRODUCER_OFFSET + _PRODUCER_BYTES]) for records in transactional}
    return ErrorCode.INVALID_PRODUCER_ID_MAPPING if len(producers) > 1 else ErrorCode.NONE


def _no_transaction(version: int) -> WireError:
    """No transaction has this partition. Clients since KIP-890 are told to abort their transaction."""
    code = ErrorCode.TRANSACTION_ABORTABLE if version >= _FIRST_VERSION_WITH_ABORTABLE else ErrorCode.INVALID_TXN_STATE
    return WireError(code, "The partition was not added to the transaction")
