"""The permissions for requests about groups, transactions and settings that `needs.py` cannot express."""

from __future__ import annotations

from typing import Any, Final, cast

from barnabas.metadata.records import ResourceType
from barnabas.protocol.acls import AclOperation, AclResource
from barnabas.protocol.error_replies import error_reply
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest, AddPartitionsToTxnResponse
from barnabas.protocol.messages.consumer_group_describe import ConsumerGroupDescribeResponse
from barnabas.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from barnabas.protocol.messages.create_delegation_token import (
    CreateDelegationTokenRequest,
    CreateDelegationTokenResponse,
)
from barnabas.protocol.messages.describe_delegation_token import DescribeDelegationTokenResponse
from barnabas.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchResponse
from barnabas.protocol.messages.produce import ProduceRequest
from barnabas.protocol.record_batch import looks_transactional
from barnabas.server.dispatch import Request
from barnabas.server.permissions.needs import Each, Find, Whole, asks, name_of, named, refuse, subject_of
from barnabas.server.permissions.operations import ON_GROUP
from barnabas.server.principal import Principal
from barnabas.server.rights import Action, on_cluster

_OF_GROUP: Final = 0
_OF_TRANSACTION: Final = 1
_FIRST_COORDINATORS_OF_MANY: Final = 4
_FIRST_OFFSETS_OF_MANY: Final = 8
_FIRST_TXN_BY_BROKERS: Final = 4
_HIDDEN_TOPICS: Final = "The group has described topic(s) that the client is not authorized to describe."


def find_coordinator(request: Request) -> bool:
    """DESCRIBE on each group or transactional id. Only nodes look for the coordinators of share groups."""
    kind = request.body.key_type
    if kind not in (_OF_GROUP, _OF_TRANSACTION):
        return Whole(AclOperation.CLUSTER_ACTION)(request)
    resource = AclResource.GROUP if kind == _OF_GROUP else AclResource.TRANSACTIONAL_ID
    if request.version < _FIRST_COORDINATORS_OF_MANY:
        return Whole(AclOperation.DESCRIBE, resource, "key")(request)
    return Each("coordinator_keys", named(AclOperation.DESCRIBE, resource, None))(request)


def consumer_group_heartbeat(request: Request[ConsumerGroupHeartbeatRequest]) -> bool:
    """A member may only name topics that it may describe."""
    for name in request.body.subscribed_topic_names or ():
        if not asks(request, (AclOperation.DESCRIBE, AclResource.TOPIC, name)):
            refuse(request, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
            return False
    return True


def group_operations(request: Request) -> bool:
    """The answer says what the client may do with each group."""
    subject = subject_of(request)

    def describe(answer: Any) -> None:
        for group in answer.groups:
            if group.authorized_operations == ON_GROUP:
                group.authorized_operations = subject.operations(AclResource.GROUP, group.group_id, ON_GROUP)

    request.amend(describe)
    return True


def consumer_group_describe(request: Request) -> bool:
    """A group is hidden if it reads a topic that the client may not describe."""
    subject = subject_of(request)

    def hide(answer: ConsumerGroupDescribeResponse) -> None:
        for group in answer.groups:
            names = {
                partitions.topic_name
                for member in group.members
                for assignment in (member.assignment, member.target_assignment)
                for partitions in assignment.topic_partitions
            }
            if not all(subject.may((AclOperation.DESCRIBE, AclResource.TOPIC, name)) for name in names):
                group.error_code, group.error_message = ErrorCode.TOPIC_AUTHORIZATION_FAILED, _HIDDEN_TOPICS
                group.members = []

    request.amend(hide)
    return True


class OffsetFetch:
    """DESCRIBE on each group and each topic."""

    def __init__(self) -> None:
        self._groups: Final = Each("groups", named(AclOperation.DESCRIBE, AclResource.GROUP, "group_id"))
        self._group: Final = Whole(AclOperation.DESCRIBE, AclResource.GROUP, "group_id")

    def __call__(self, request: Request[OffsetFetchRequest]) -> bool:
        of_many = request.version >= _FIRST_OFFSETS_OF_MANY
        if not (self._groups if of_many else self._group)(request):
            return False
        for group in request.body.groups if of_many else [request.body]:
            self._check_topics(request, group)
        return True

    def _check_topics(self, request: Request[OffsetFetchRequest], group: Any) -> None:
        """`group` is an item of the request, or the request itself in versions that have only one group."""
        if group.topics is None:
            request.amend(lambda answer: _show_topics(request, _answer_of(answer, group)))
            return
        denied = [topic for topic in group.topics if not _may_describe(request, topic, asked=True)]
        if denied:
            group.topics = [topic for topic in group.topics if topic not in denied]
            request.amend(lambda answer: _add_denied(_answer_of(answer, group), denied))


def _answer_of(answer: OffsetFetchResponse, group: Any) -> Any:
    if isinstance(group, OffsetFetchRequest):
        return answer
    return next(each for each in answer.groups if each.group_id == group.group_id)


def _may_describe(request: Request, item: Any, *, asked: bool) -> bool:
    name = item.name or name_of(request, getattr(item, "topic_id", bytes(16)))
    if name is None:
        return True
    action = AclOperation.DESCRIBE, AclResource.TOPIC, name
    return asks(request, action) if asked else subject_of(request).may(action)


def _show_topics(request: Request, group: Any) -> None:
    group.topics = [topic for topic in group.topics if _may_describe(request, topic, asked=False)]


def _add_denied(group: Any, denied: list[Any]) -> None:
    if group.error_code:
        return
    of_many = not isinstance(group, OffsetFetchResponse)
    new = OffsetFetchResponse
    for asked in denied:
        partition = new.OffsetFetchResponsePartitions if of_many else new.OffsetFetchResponsePartition
        partitions: list[Any] = [
            partition(partition_index=index, committed_offset=-1, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED)
            for index in asked.partition_indexes
        ]
        topic: Any = new.OffsetFetchResponseTopic(name=asked.name, partitions=partitions)
        if of_many:
            topic = new.OffsetFetchResponseTopics(name=asked.name, topic_id=asked.topic_id, partitions=partitions)
        group.topics.append(topic)


def produce_in_transaction(request: Request[ProduceRequest]) -> bool:
    """Transactional records need WRITE on their transactional id."""
    transactional_id = request.body.transactional_id
    if transactional_id is None or not _has_transactional_records(request.body):
        return True
    if asks(request, (AclOperation.WRITE, AclResource.TRANSACTIONAL_ID, transactional_id)):
        return True
    refuse(request, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    return False


def _has_transactional_records(body: ProduceRequest) -> bool:
    batches = (data.records for topic in body.topic_data for data in topic.partition_data)
    return any(records is not None and looks_transactional(records) for records in batches)


def init_producer_id(request: Request[InitProducerIdRequest]) -> bool:
    """Without a transactional id it is enough to be able to write to some topic."""
    subject, transactional_id = subject_of(request), request.body.transactional_id
    if transactional_id is None:
        wanted = on_cluster(AclOperation.IDEMPOTENT_WRITE)
        if subject.may(wanted) or subject.may_any(AclOperation.WRITE, AclResource.TOPIC) or asks(request, wanted):
            return True
        _refuse_producer(request, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
        return False
    operations = [AclOperation.WRITE]
    if request.body.enable_2pc:
        operations.append(AclOperation.TWO_PHASE_COMMIT)
    for operation in operations:
        if not asks(request, (operation, AclResource.TRANSACTIONAL_ID, transactional_id)):
            _refuse_producer(request, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
            return False
    return True


def _refuse_producer(request: Request[InitProducerIdRequest], code: ErrorCode) -> None:
    request.reply(InitProducerIdResponse(error_code=code, producer_id=-1, producer_epoch=-1))


def add_partitions_to_txn(request: Request[AddPartitionsToTxnRequest]) -> bool:
    """Since v4 only brokers send this. In earlier versions, a transaction gets all partitions or none."""
    body = request.body
    if request.version >= _FIRST_TXN_BY_BROKERS:
        return Whole(AclOperation.CLUSTER_ACTION)(request)
    transactional_id = AclResource.TRANSACTIONAL_ID
    if not Whole(AclOperation.WRITE, transactional_id, "v3_and_below_transactional_id")(request):
        return False
    named_topics = [topic.name for topic in body.v3_and_below_topics]
    denied = {name for name in named_topics if not asks(request, (AclOperation.WRITE, AclResource.TOPIC, name))}
    if not denied:
        return True
    answer = cast("AddPartitionsToTxnResponse", error_reply(body, request.version, ErrorCode.OPERATION_NOT_ATTEMPTED))
    for topic in answer.results_by_topic_v3_and_below:
        for partition in topic.results_by_partition:
            if topic.name in denied:
                partition.partition_error_code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    request.reply(answer)
    return False


def config_of(operation: AclOperation) -> Find:
    """The settings of brokers, their loggers and clients' metrics belong to the cluster."""
    resources = {ResourceType.TOPIC: AclResource.TOPIC, ResourceType.GROUP: AclResource.GROUP}

    def find(_: Request, item: Any) -> Action:
        resource = resources.get(item.resource_type)
        return on_cluster(operation) if resource is None else (operation, resource, item.resource_name)

    return find


def logger_config(request: Request, item: Any) -> Action | None:
    """A broker changes the levels of its loggers itself. The controller checks everything else."""
    if item.resource_type != ResourceType.BROKER_LOGGER:
        return None
    return config_of(AclOperation.ALTER_CONFIGS)(request, item)


def create_delegation_token(request: Request[CreateDelegationTokenRequest]) -> bool:
    """Everybody may create their own tokens. Since v3, CREATE_TOKENS on a user allows creating that user's tokens."""
    body = request.body
    owner = Principal(body.owner_principal_name or "", body.owner_principal_type or "User")
    if not body.owner_principal_name or owner == request.principal:
        return True
    if asks(request, (AclOperation.CREATE_TOKENS, AclResource.USER, str(owner))):
        return True
    request.reply(
        CreateDelegationTokenResponse(
            error_code=ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
            principal_type=owner.type,
            principal_name=owner.name,
            token_requester_principal_type=request.principal.type,
            token_requester_principal_name=request.principal.name,
            issue_timestamp_ms=-1,
            expiry_timestamp_ms=-1,
            max_timestamp_ms=-1,
        )
    )
    return False


def describe_delegation_token(request: Request) -> bool:
    """Owners and renewers see a token. So do others with DESCRIBE on it, or DESCRIBE_TOKENS on its owner."""
    subject = subject_of(request)

    def is_shown(token: DescribeDelegationTokenResponse.DescribedDelegationToken) -> bool:
        owner = f"{token.principal_type}:{token.principal_name}"
        renewers = [f"{renewer.principal_type}:{renewer.principal_name}" for renewer in token.renewers]
        return (
            subject.name in (owner, *renewers)
            or subject.may((AclOperation.DESCRIBE, AclResource.DELEGATION_TOKEN, token.token_id))
            or subject.may((AclOperation.DESCRIBE_TOKENS, AclResource.USER, owner))
        )

    def show(answer: DescribeDelegationTokenResponse) -> None:
        answer.tokens = [*filter(is_shown, answer.tokens)]

    request.amend(show)
    return True
