"""CreatePartitions: a topic gets more partitions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from barnabas.controller.partitions.reassignment_steps import planned_factor
from barnabas.controller.partitions.topics import (
    MAX_RECORDS,
    active_members,
    check_assignment,
    check_count,
    partition_record,
    place,
)
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.records import MetadataRecord
from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.metadata.topics import Topic
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.create_partitions import CreatePartitionsRequest, CreatePartitionsResponse
from barnabas.replicated.runtime import Result

_Wanted = CreatePartitionsRequest.CreatePartitionsTopic
_Created = CreatePartitionsResponse.CreatePartitionsTopicResult


def handle_create_partitions(
    state: ControllerState, request: CreatePartitionsRequest, context: RequestContext
) -> Result[MetadataRecord, CreatePartitionsResponse]:
    """Each topic succeeds or fails by itself. A topic that is named twice fails."""
    times = Counter(topic.name for topic in request.topics)
    records: list[MetadataRecord] = []
    response = CreatePartitionsResponse()
    for name in (name for name, count in times.items() if count > 1):
        response.results.append(
            _Created(name=name, error_code=ErrorCode.INVALID_REQUEST, error_message="Duplicate topic name.")
        )
    for wanted in request.topics:
        if times[wanted.name] > 1:
            continue
        created = _Created(name=wanted.name)
        try:
            _check_not_mirrored(state, wanted.name)
            added = [*add_partitions(state, wanted)]
            context.policy.check(state, added)
            context.mutations.add(len(added))
            records += added
        except WireError as error:
            created.error_code, created.error_message = error.code, error.message or error.code.text
        response.results.append(created)
    check_count(records)
    return Result([] if request.validate_only else records, response)


def _check_not_mirrored(state: ControllerState, name: str) -> None:
    topic = state.image.topics.by_name(name)
    if topic is not None and state.image.mirrors.is_read_only(topic.id):
        link = state.image.mirrors.topics[topic.id].link
        text = f"The topic {name} is a copy, and gets its partitions from the source of mirror link {link}."
        raise WireError(ErrorCode.INVALID_PARTITIONS, text)


def add_partitions(state: ControllerState, wanted: _Wanted) -> Iterator[MetadataRecord]:
    """The records of one topic's new partitions. Raises `WireError`."""
    topic = state.image.topics.by_name(wanted.name)
    if topic is None:
        raise WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    if topic.name in INTERNAL_TOPICS:
        raise WireError(
            ErrorCode.INVALID_PARTITIONS,
            f"The number of partitions of {topic.name} cannot change. It decides which partition has the state of each "
            "group or transaction, so coordinators would no longer find it.",
        )
    _check_count(topic, wanted)
    first = len(topic)
    replication_factor = planned_factor(topic.partitions[0])
    if wanted.assignments is None:
        assignments = place(state, wanted.count - first, replication_factor)
    else:
        assignments = [tuple(assignment.broker_ids) for assignment in wanted.assignments]
        for index, replicas in enumerate(assignments, first):
            check_assignment(state, index, replicas, replication_factor)
    return (
        partition_record(state, topic.id, index, replicas, active_members(state, replicas))
        for index, replicas in enumerate(assignments, first)
    )


def _check_count(topic: Topic, wanted: _Wanted) -> None:
    present = len(topic)
    if wanted.count == present:
        raise WireError(ErrorCode.INVALID_PARTITIONS, f"Topic already has {present} partition(s).")
    if wanted.count < present:
        raise WireError(
            ErrorCode.INVALID_PARTITIONS,
            f"The topic {wanted.name} currently has {present} partition(s); {wanted.count} would not be an increase.",
        )
    additional = wanted.count - present
    if additional > MAX_RECORDS:
        raise WireError(ErrorCode.POLICY_VIOLATION, "Unable to perform excessively large batch operation.")
    if wanted.assignments is not None and len(wanted.assignments) != additional:
        raise WireError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            f"Attempted to add {additional} additional partition(s), but only {len(wanted.assignments)} "
            "assignment(s) were specified.",
        )
