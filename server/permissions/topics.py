"""The permissions for requests about topics, where Apache Kafka hides which topics exist."""

from __future__ import annotations

from collections.abc import Callable
from copy import copy
from typing import Any, Final

from barnabas.protocol.acls import AclOperation, AclResource
from barnabas.protocol.error_replies import part_reply
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.create_topics import CreateTopicsResponse
from barnabas.protocol.messages.describe_topic_partitions import (
    DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse,
)
from barnabas.protocol.messages.metadata import MetadataRequest, MetadataResponse
from barnabas.protocol.types import METADATA_TOPIC_UUID, ZERO_UUID
from barnabas.server.dispatch import Request
from barnabas.server.permissions.needs import Each, asks, name_of, subject_of, topic
from barnabas.server.permissions.operations import ON_CLUSTER, ON_TOPIC
from barnabas.server.rights import Action, on_cluster

_FIRST_FETCH_WITH_REPLICA_STATE: Final = 15
_FIRST_METADATA_BY_ID: Final = 12


def fetch(request: Request) -> bool:
    """Followers and readers of the metadata log copy everything. For consumers, the handler checks each topic, because
    a fetch session covers more topics than the request names.
    """
    body = request.body
    by_state = request.version >= _FIRST_FETCH_WITH_REPLICA_STATE
    replica_id = body.replica_state.replica_id if by_state else body.replica_id
    of_metadata = any(each.topic_id == METADATA_TOPIC_UUID for each in body.topics)
    if (replica_id < 0 and not of_metadata) or asks(request, on_cluster(AclOperation.CLUSTER_ACTION)):
        return True
    request.reply(part_reply(body, request.version, ErrorCode.TOPIC_AUTHORIZATION_FAILED))
    return False


class Metadata:
    """DESCRIBE makes a topic visible. CREATE, on the topic or the cluster, lets the request create it automatically."""

    def __init__(self) -> None:
        self._named: Final = Each("topics", self._needed, always=True)

    def __call__(self, request: Request[MetadataRequest]) -> bool:
        body = request.body
        by_id = any(each.name is None or each.topic_id != ZERO_UUID for each in body.topics or ())
        if by_id and request.version < _FIRST_METADATA_BY_ID:
            return True  # the handler refuses the whole request
        wants_all = body.topics is None or (request.version == 0 and not body.topics)
        self._named(request)
        nothing_left = request.version == 0 and not wants_all and not body.topics  # in v0, that means all topics
        request.amend(lambda answer: _describe(request, answer, wants_all=wants_all, without=nothing_left))
        return True

    def _needed(self, request: Request[MetadataRequest], item: MetadataRequest.MetadataRequestTopic) -> Action | None:
        action = topic(AclOperation.DESCRIBE)(request, item)
        if action is None or not subject_of(request).may(action) or not request.body.allow_auto_topic_creation:
            return action
        rights = subject_of(request).rights
        exists = rights.image().topics.by_name(action[2]) is not None
        if exists or not rights.creates_topics or subject_of(request).may(on_cluster(AclOperation.CREATE)):
            return action
        return AclOperation.CREATE, AclResource.TOPIC, action[2]


def _describe(request: Request, answer: MetadataResponse, *, wants_all: bool, without: bool) -> None:
    """Hide the topics that the client may not see, and add its allowed operations. Topics in answers are shared, so
    they are not modified.
    """
    subject, body = subject_of(request), request.body
    shown = []
    for each in answer.topics:
        denied = each.error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
        if not denied and (without or (wants_all and not subject.may(_describing(each.name)))):
            continue
        if denied and each.topic_id != ZERO_UUID:
            each.name = None  # do not reveal the name to a client that asked by id
        if body.include_topic_authorized_operations and each.name and not denied:
            operations = subject.operations(AclResource.TOPIC, each.name, ON_TOPIC)
            each = copy(each)
            each.topic_authorized_operations = operations
        shown.append(each)
    answer.topics = shown
    if answer.cluster_authorized_operations == ON_CLUSTER:
        answer.cluster_authorized_operations = cluster_operations(request)


def cluster_operations(request: Request) -> int:
    """The operations that the client may do on the cluster. 0 if it may not describe it."""
    if not asks(request, on_cluster(AclOperation.DESCRIBE)):
        return 0
    _, resource, name = on_cluster(AclOperation.DESCRIBE)
    return subject_of(request).operations(resource, name, ON_CLUSTER)


def describe_cluster(request: Request) -> bool:
    """Everybody may know the brokers. The answer says what the client may do."""

    def describe(answer: Any) -> None:
        if answer.cluster_authorized_operations == ON_CLUSTER:
            answer.cluster_authorized_operations = cluster_operations(request)

    request.amend(describe)
    return True


def describe_topic_partitions(request: Request[DescribeTopicPartitionsRequest]) -> bool:
    """Like Metadata. A cursor may name a hidden topic, and the next page then begins after it."""
    body, subject = request.body, subject_of(request)
    new = DescribeTopicPartitionsRequest.TopicRequest

    def describe(answer: DescribeTopicPartitionsResponse) -> None:
        for each in answer.topics:
            if each.topic_authorized_operations == ON_TOPIC and each.name is not None:
                each.topic_authorized_operations = subject.operations(AclResource.TOPIC, each.name, ON_TOPIC)

    request.amend(describe)
    if body.topics:
        is_shown = Each("topics", _described)(request)
        return is_shown and _moves_cursor(request, lambda name: subject.may(_describing(name)))
    if body.cursor is not None and body.cursor.partition_index < 0:
        return True  # the handler refuses it
    names = {name for name in subject.rights.image().topics.ids if subject.may(_describing(name))}
    body.topics = [new(name=name) for name in names]
    if not names:
        request.reply(DescribeTopicPartitionsResponse())
        return False
    return _moves_cursor(request, names.__contains__)


def _moves_cursor(request: Request[DescribeTopicPartitionsRequest], is_there: Callable[[str], bool]) -> bool:
    """If the cursor's topic is hidden, or was deleted since the last page, begin after it. Returns False if nothing
    comes after it, in which case the client has been answered.
    """
    body, cursor = request.body, request.body.cursor
    if cursor is None or cursor.partition_index < 0 or is_there(cursor.topic_name):
        return True
    left = [each.name for each in body.topics if each.name > cursor.topic_name]
    if not left:
        request.reply(DescribeTopicPartitionsResponse())
        return False
    cursor.topic_name, cursor.partition_index = min(left), 0
    return True


def create_topics(request: Request) -> bool:
    """CREATE on the cluster or on each topic. Only DESCRIBE_CONFIGS shows the settings of the new topic."""
    subject = subject_of(request)

    def hide_configs(answer: CreateTopicsResponse) -> None:
        for each in answer.topics:
            shown = subject.may((AclOperation.DESCRIBE_CONFIGS, AclResource.TOPIC, each.name))
            if each.error_code == ErrorCode.NONE and not shown:
                each.topic_config_error_code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
                each.configs, each.num_partitions, each.replication_factor = [], -1, -1

    request.amend(hide_configs)
    return Each("topics", _created, unless=AclOperation.CREATE)(request)


class DeleteTopics:
    """DELETE on the cluster, or on each topic. DESCRIBE shows whether a topic exists."""

    def __init__(self, field: str) -> None:
        self._each: Final = Each(field, self._needed, unless=AclOperation.DELETE)

    def __call__(self, request: Request) -> bool:
        return self._each(request)

    def _needed(self, request: Request, item: Any) -> Action | None:
        name = item if isinstance(item, str) else item.name or name_of(request, item.topic_id)
        if name is None:
            return None
        exists = subject_of(request).rights.image().topics.by_name(name) is not None
        operation = AclOperation.DELETE
        if not exists or not subject_of(request).may(_describing(name)):
            operation = AclOperation.DESCRIBE
        return operation, AclResource.TOPIC, name


def _describing(name: str | None) -> Action:
    return AclOperation.DESCRIBE, AclResource.TOPIC, name or ""


def _described(_: Request, item: Any) -> Action:
    return _describing(item.name)


def _created(_: Request, item: Any) -> Action:
    return AclOperation.CREATE, AclResource.TOPIC, item.name
