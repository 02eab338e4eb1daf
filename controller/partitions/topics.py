"""CreateTopics and DeleteTopics."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence

from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.placement.new_partitions import UsableBroker, place_replicas
from barnabas.metadata.records import (
    DIRECTORY_MIGRATING,
    ConfigRecord,
    MetadataRecord,
    PartitionRecord,
    RemoveTopicRecord,
    ResourceType,
    TopicRecord,
)
from barnabas.metadata.replication_defaults import default_factor, default_minimum, follows_replicas
from barnabas.metadata.restored_topics import first_leader_epoch
from barnabas.metadata.tiered_topics import check_tiering
from barnabas.metadata.topic_configs import (
    MIN_INSYNC_REPLICAS,
    effective_config,
    listed_configs,
    validate_topic_configs,
)
from barnabas.metadata.topic_names import CLUSTER_METADATA_TOPIC, INTERNAL_TOPICS, reason_invalid
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from barnabas.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicsResponse
from barnabas.protocol.types import ZERO_UUID
from barnabas.replicated.runtime import Result

MAX_RECORDS = 10_000
"""The most records that one request of a client may create."""

_Wanted = CreateTopicsRequest.CreatableTopic
_Created = CreateTopicsResponse.CreatableTopicResult
_Deleted = DeleteTopicsResponse.DeletableTopicResult


def handle_create_topics(
    state: ControllerState, request: CreateTopicsRequest, context: RequestContext
) -> Result[MetadataRecord, CreateTopicsResponse]:
    """v5 added the configuration to the response, v7 the topic ids. Each topic succeeds or fails by itself."""
    times = Counter(topic.name for topic in request.topics)
    records: list[MetadataRecord] = []
    response = CreateTopicsResponse()
    for wanted in request.topics:
        if times[wanted.name] > 1:
            continue
        try:
            created, topic_records = create_topic(state, wanted, context.now)
            context.policy.check(state, topic_records)
            context.mutations.add(created.num_partitions)
        except WireError as error:
            created = _Created(name=wanted.name, error_code=error.code, error_message=error.message)
        else:
            records += topic_records
        response.topics.append(created)
    for name in (name for name, count in times.items() if count > 1):
        response.topics.append(
            _Created(name=name, error_code=ErrorCode.INVALID_REQUEST, error_message="Duplicate topic name.")
        )
    check_count(records)
    return Result([] if request.validate_only else records, response)


def check_count(records: Sequence[MetadataRecord]) -> None:
    """Raises POLICY_VIOLATION if one request would create too many records."""
    if len(records) > MAX_RECORDS:
        raise WireError(ErrorCode.POLICY_VIOLATION, "Unable to perform excessively large batch operation.")


def create_topic(state: ControllerState, wanted: _Wanted, now: float) -> tuple[_Created, list[MetadataRecord]]:
    """The response and the records for one new topic. Raises `WireError`."""
    _check_name(state, wanted.name)
    configs = _configs(state, wanted)
    if wanted.assignments:
        partitions = _assigned(state, wanted)
    else:
        partitions = _placed(state, wanted)
    topic_id = _new_topic_id(state)
    if not wanted.assignments and _chosen_factor(state, wanted) is None:
        state.young_topics.add(topic_id, len(partitions[0]), now)
    records: list[MetadataRecord] = [TopicRecord(name=wanted.name, topic_id=topic_id)]
    for name, value in configs.items():
        records.append(
            ConfigRecord(resource_type=ResourceType.TOPIC, resource_name=wanted.name, name=name, value=value)
        )
    for index, replicas in enumerate(partitions):
        isr = active_members(state, replicas)
        records.append(partition_record(state, topic_id, index, replicas, isr, first_leader_epoch(configs)))
    created = _Created(
        name=wanted.name,
        topic_id=topic_id,
        error_message=None,
        num_partitions=len(partitions),
        replication_factor=len(partitions[0]),
        configs=list(_described(state, configs, len(partitions[0]))),
    )
    return created, records


def _check_name(state: ControllerState, name: str) -> None:
    if name == CLUSTER_METADATA_TOPIC:
        raise WireError(ErrorCode.INVALID_REQUEST, f"Creation of internal topic {name} is prohibited.")
    reason = reason_invalid(name)
    if reason is not None:
        raise WireError(ErrorCode.INVALID_TOPIC_EXCEPTION, reason)
    if state.image.topics.by_name(name) is not None:
        raise WireError(ErrorCode.TOPIC_ALREADY_EXISTS, f"Topic '{name}' already exists.")
    for other in state.image.topics.colliding_with(name):
        raise WireError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"Topic '{name}' collides with existing topic: {other}")
    for topic in state.image.topics.by_id.values() if state.config.folders_ignore_case else ():
        if topic.name.lower() == name.lower():
            reason = f"Topic '{name}' collides with existing topic: {topic.name}. File names on macOS ignore case."
            raise WireError(ErrorCode.INVALID_TOPIC_EXCEPTION, reason)


def _configs(state: ControllerState, wanted: _Wanted) -> dict[str, str]:
    nulls = [config.name for config in wanted.configs if config.value is None]
    if nulls:
        raise WireError(ErrorCode.INVALID_CONFIG, f"Null value not supported for topic configs: {','.join(nulls)}")
    configs = {config.name: config.value for config in wanted.configs if config.value is not None}
    validate_topic_configs(configs, state.broker_configs())
    check_tiering(state.image, wanted.name, configs, state.broker_configs())
    return configs


def _assigned(state: ControllerState, wanted: _Wanted) -> list[tuple[int, ...]]:
    """The replicas of each partition, as the request names them."""
    if wanted.replication_factor != -1:
        raise WireError(
            ErrorCode.INVALID_REQUEST,
            "A manual partition assignment was specified, but replication factor was not set to -1.",
        )
    if wanted.num_partitions != -1:
        raise WireError(
            ErrorCode.INVALID_REQUEST,
            "A manual partition assignment was specified, but numPartitions was not set to -1.",
        )
    by_index: dict[int, tuple[int, ...]] = {}
    for assignment in wanted.assignments:
        index, replicas = assignment.partition_index, tuple(assignment.broker_ids)
        if index in by_index:
            raise WireError(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                f"Found multiple manual partition assignments for partition {index}",
            )
        check_assignment(state, index, replicas, len(next(iter(by_index.values()), replicas)))
        by_index[index] = replicas
    if by_index.keys() != set(range(len(by_index))):
        raise WireError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT, "partitions should be a consecutive 0-based integer sequence"
        )
    return [by_index[index] for index in range(len(by_index))]


def check_assignment(state: ControllerState, index: int, replicas: tuple[int, ...], replication_factor: int) -> None:
    """Raises INVALID_REPLICA_ASSIGNMENT if the new partition may not have these replicas."""
    check_replicas(state, replicas)
    check_not_cordoned(state, replicas)
    reason = None
    if len(replicas) != replication_factor:
        reason = (
            f"The manual partition assignment includes a partition with {len(replicas)} replica(s), but this is not "
            f"consistent with previous partitions, which have {replication_factor} replica(s)."
        )
    elif not active_members(state, replicas):
        reason = (
            f"All brokers specified in the manual partition assignment for partition {index} are fenced or in "
            "controlled shutdown."
        )
    if reason is not None:
        raise WireError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, reason)


def check_not_cordoned(state: ControllerState, broker_ids: Iterable[int]) -> None:
    """Raises INVALID_REPLICA_ASSIGNMENT if one of these registered brokers takes no new replicas."""
    for broker_id in broker_ids:
        if state.image.cluster.brokers[broker_id].is_cordoned:
            raise WireError(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                f"All log directories of broker {broker_id} are cordoned. See cordoned.log.dirs.",
            )


def check_replicas(state: ControllerState, replicas: Sequence[int]) -> None:
    """Raises INVALID_REPLICA_ASSIGNMENT unless all are brokers of the cluster, and none is named twice."""
    if not replicas:
        raise WireError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT, "The manual partition assignment includes an empty replica list."
        )
    times = Counter(replicas)
    for broker_id in sorted(times):
        reason = None
        if broker_id not in state.image.cluster.brokers:
            reason = f"The manual partition assignment includes broker {broker_id}, but no such broker is registered."
        elif times[broker_id] > 1:
            reason = f"The manual partition assignment includes the broker {broker_id} more than once."
        if reason is not None:
            raise WireError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, reason)


def _placed(state: ControllerState, wanted: _Wanted) -> list[tuple[int, ...]]:
    """The replicas of each partition, chosen by this controller."""
    count, factor = wanted.num_partitions, wanted.replication_factor
    if factor < -1 or factor == 0:
        raise WireError(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            "Replication factor must be larger than 0, or -1 to use the default value.",
        )
    if count < -1 or count == 0:
        raise WireError(ErrorCode.INVALID_PARTITIONS, "Number of partitions was set to an invalid non-positive value.")
    if count == -1:
        count = state.config.num_partitions
    factor = _chosen_factor(state, wanted) or default_factor(state.image.cluster)
    if count > MAX_RECORDS:
        raise WireError(ErrorCode.POLICY_VIOLATION, "Unable to perform excessively large batch operation.")
    try:
        return place(state, count, factor)
    except WireError as error:
        raise WireError(error.code, f"Unable to replicate the partition {factor} time(s): {error.message}") from error


def _chosen_factor(state: ControllerState, wanted: _Wanted) -> int | None:
    """None if nobody has chosen one. Internal topics have settings of their own, which the brokers know."""
    if wanted.replication_factor != -1:
        return wanted.replication_factor
    is_apart = wanted.name in INTERNAL_TOPICS and not state.config.kafka_defaults
    return None if is_apart else state.config.default_replication_factor


def place(state: ControllerState, count: int, replication_factor: int) -> list[tuple[int, ...]]:
    """Choose replicas for this many new partitions. Each gets at least one active broker.

    A broker that is stopping gets none, unless the others are too few. Then it counts like any other that is down.
    """
    brokers = [broker for _, broker in sorted(state.image.cluster.brokers.items()) if not broker.is_cordoned]
    staying = [broker for broker in brokers if broker.fenced or not broker.in_controlled_shutdown]
    usable = [
        UsableBroker(broker.id, broker.rack, not broker.active, state.loads.is_full(broker), broker.host)
        for broker in (staying if len(staying) >= replication_factor else brokers)
    ]
    try:
        return place_replicas(usable, count, replication_factor, state.random)
    except WireError as error:
        cordoned = sum(broker.is_cordoned for broker in state.image.cluster.brokers.values())
        if not cordoned or replication_factor <= 0:
            raise
        active = sum(not broker.fenced for broker in usable)
        subject = "1 broker is" if cordoned == 1 else f"{cordoned} brokers are"
        reason = f"{subject} cordoned, and {active} can take replicas. See cordoned.log.dirs."
        raise WireError(error.code, reason) from None


def active_members(state: ControllerState, replicas: Iterable[int]) -> tuple[int, ...]:
    """The replicas that can be in sync from the beginning."""
    return tuple(broker_id for broker_id in replicas if state.image.cluster.is_active(broker_id))


def partition_record(
    state: ControllerState,
    topic_id: bytes,
    index: int,
    replicas: tuple[int, ...],
    isr: tuple[int, ...],
    leader_epoch: int = 0,
) -> PartitionRecord:
    """The record of a new partition. Its first active replica leads.

    It is marked as blank only if it depends on a single disk, because the mark costs a record when it is removed.
    """
    brokers = state.image.cluster.brokers
    return PartitionRecord(
        partition_id=index,
        topic_id=topic_id,
        replicas=replicas,
        isr=isr,
        leader=isr[0],
        leader_epoch=leader_epoch,
        partition_epoch=0,
        blank=len(isr) == 1,
        directories=tuple(
            brokers[broker_id].default_directory if broker_id in brokers else DIRECTORY_MIGRATING
            for broker_id in replicas
        ),
    )


def _new_topic_id(state: ControllerState) -> bytes:
    topic_id = state.new_uuid()
    while topic_id[:-1] == ZERO_UUID[:-1] or topic_id in state.image.topics.by_id:
        topic_id = state.new_uuid()
    return topic_id


def _described(
    state: ControllerState, configs: Mapping[str, str], factor: int
) -> Iterator[CreateTopicsResponse.CreatableTopicConfigs]:
    brokers = state.broker_configs()
    for config in listed_configs(configs, brokers):
        effective = effective_config(config.name, configs, brokers)
        value = effective.value
        if config.name == MIN_INSYNC_REPLICAS and follows_replicas(state.image.features, state.image.configs, configs):
            value = str(default_minimum(factor))
        yield CreateTopicsResponse.CreatableTopicConfigs(name=config.name, value=value, config_source=effective.source)


def described_configs(
    state: ControllerState, name: str, factor: int
) -> Iterator[CreateTopicsResponse.CreatableTopicConfigs]:
    """The configuration of the new topic, as the response returns it."""
    return _described(state, state.image.configs.of_topic(name), factor)


def handle_delete_topics(
    state: ControllerState, request: DeleteTopicsRequest, context: RequestContext
) -> Result[MetadataRecord, DeleteTopicsResponse]:
    """Since v3 there is a specific error if deletion is disabled. Since v6 topics can be named by id."""
    if not state.config.delete_topic_enable:
        code = ErrorCode.INVALID_REQUEST if context.version < 3 else ErrorCode.TOPIC_DELETION_DISABLED
        raise WireError(code, "Topic deletion is disabled.")
    names, ids, refused = _named(request)
    refused += (_refused(name, ZERO_UUID, "Duplicate topic name.") for name in names if names[name] > 1)
    refused += (_refused(None, id_, "Duplicate topic id.") for id_ in ids if ids[id_] > 1)
    deleted = [_delete_by_id(state, id_) for id_ in ids if ids[id_] == 1]
    deleted += [_delete_by_name(state, name, set(ids)) for name in names if names[name] == 1]
    # A topic that was named both by name and by id is not deleted.
    both = {result.topic_id for result in deleted if result.error_code == ErrorCode.INVALID_REQUEST}
    deleted = [result for result in deleted if result.topic_id not in both or result.error_code != ErrorCode.NONE]
    for result in deleted:
        _admit(state, result, context)
    records = [RemoveTopicRecord(topic_id=result.topic_id) for result in deleted if result.error_code == ErrorCode.NONE]
    check_count(records)
    return Result(records, DeleteTopicsResponse(responses=refused + deleted))


def _admit(state: ControllerState, deleted: _Deleted, context: RequestContext) -> None:
    """Refuse the deletion if the policy forbids it, or if the client must pause first."""
    if deleted.error_code == ErrorCode.NONE:
        try:
            context.policy.check(state, [RemoveTopicRecord(topic_id=deleted.topic_id)])
            context.mutations.add(len(state.image.topics.by_id[deleted.topic_id]))
        except WireError as error:
            deleted.error_code, deleted.error_message = error.code, error.message or error.code.text


def _named(request: DeleteTopicsRequest) -> tuple[Counter[str], Counter[bytes], list[_Deleted]]:
    """The names and ids in a request with their counts, and the responses for entries that have neither."""
    names = Counter(request.topic_names)
    ids: Counter[bytes] = Counter()
    refused: list[_Deleted] = []
    for topic in request.topics:
        by_id = topic.topic_id != ZERO_UUID
        if topic.name is None and not by_id:
            refused.append(_refused(None, ZERO_UUID, "Neither topic name nor id were specified."))
        elif topic.name is not None and by_id:
            refused.append(_refused(topic.name, topic.topic_id, "You may not specify both topic name and topic id."))
        elif topic.name is not None:
            names[topic.name] += 1
        else:
            ids[topic.topic_id] += 1
    return names, ids, refused


def _refused(name: str | None, topic_id: bytes, reason: str) -> _Deleted:
    return _Deleted(name=name, topic_id=topic_id, error_code=ErrorCode.INVALID_REQUEST, error_message=reason)


def _delete_by_id(state: ControllerState, topic_id: bytes) -> _Deleted:
    topic = state.image.topics.by_id.get(topic_id)
    if topic is None:
        error = ErrorCode.UNKNOWN_TOPIC_ID
        return _Deleted(name=None, topic_id=topic_id, error_code=error, error_message=error.text)
    return _Deleted(name=topic.name, topic_id=topic_id)


def _delete_by_name(state: ControllerState, name: str, taken: set[bytes]) -> _Deleted:
    topic = state.image.topics.by_name(name)
    if topic is None:
        error = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return _Deleted(name=name, error_code=error, error_message=error.text)
    if topic.id in taken:
        return _refused(name, topic.id, "The provided topic name maps to an ID that was already supplied.")
    return _Deleted(name=name, topic_id=topic.id)
