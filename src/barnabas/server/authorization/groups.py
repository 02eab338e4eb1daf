"""The permissions for requests about groups, transactions, settings and tokens that `needs.py` cannot express."""

from __future__ import annotations

from collections.abc import Collection
from functools import partial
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
from barnabas.protocol.records.batch import transactional_batches
from barnabas.protocol.streams_topology import topics_of
from barnabas.runtime.principal import Principal
from barnabas.server.authorization.needs import Each, Verdict, Whole, asks, refuse, rule, sort_out, subject_of, topic_of
from barnabas.server.authorization.operations import ON_GROUP
from barnabas.server.requests.dispatch import Request
from barnabas.server.rights import on_cluster

_OF_GROUP: Final = 0
_OF_TRANSACTION: Final = 1
_FIRST_COORDINATORS_OF_MANY: Final = 4
_FIRST_OFFSETS_OF_MANY: Final = 8
_FIRST_TXN_BY_BROKERS: Final = 4
_EACH_GROUP: Final = Each(AclOperation.DESCRIBE, AclResource.GROUP, "groups/group_id")
_ONE_GROUP: Final = Whole(AclOperation.DESCRIBE, AclResource.GROUP, "group_id")
_CONFIGURED: Final = {ResourceType.TOPIC: AclResource.TOPIC, ResourceType.GROUP: AclResource.GROUP}
_HIDDEN_TOPICS: Final = "The group has described topic(s) that the client is not authorized to describe."
_HIDDEN_TOPOLOGY: Final = "The described group uses topics that the client is not authorized to describe."


@rule("key", "coordinator_keys")
def find_coordinator(request: Request) -> bool:
    """DESCRIBE on each group or transactional id. Only nodes look for the coordinators of share groups."""
    kind = request.body.key_type
    if kind not in (_OF_GROUP, _OF_TRANSACTION):
        return Whole(AclOperation.CLUSTER_ACTION)(request)
    resource = AclResource.GROUP if kind == _OF_GROUP else AclResource.TRANSACTIONAL_ID
    if request.version < _FIRST_COORDINATORS_OF_MANY:
        return Whole(AclOperation.DESCRIBE, resource, "key")(request)
    return Each(AclOperation.DESCRIBE, resource, "coordinator_keys")(request)


@rule("subscribed_topic_names", "subscribed_topic_regex", "topic_partitions")
def consumer_group_heartbeat(request: Request[ConsumerGroupHeartbeatRequest]) -> bool:
    """A member may only name topics that it may describe. The coordinator matches a pattern only with such topics
    (`Caller.may_see`), and only compares the member's partitions with those that it has assigned.
    """
    for name in request.body.subscribed_topic_names or ():
        if not asks(request, (AclOperation.DESCRIBE, AclResource.TOPIC, name)):
            refuse(request, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
            return False
    return True


@rule()
def group_operations(request: Request) -> bool:
    """The response says what the client may do with each group."""
    subject = subject_of(request)

    def describe(answer: Any) -> None:
        for group in answer.groups:
            if group.authorized_operations == ON_GROUP:
                group.authorized_operations = subject.operations(AclResource.GROUP, group.group_id, ON_GROUP)

    request.amend(describe)
    return True


@rule()
def consumer_group_describe(request: Request) -> bool:
    """A group is hidden if it reads a topic that the client may not describe."""
    subject = subject_of(request)

    def hide(answer: ConsumerGroupDescribeResponse) -> None:
        for index, group in enumerate(answer.groups):
            names = {
                partitions.topic_name
                for member in group.members
                for assignment in (member.assignment, member.target_assignment)
                for partitions in assignment.topic_partitions
            }
            if not all(subject.may((AclOperation.DESCRIBE, AclResource.TOPIC, name)) for name in names):
                answer.groups[index] = ConsumerGroupDescribeResponse.DescribedGroup(
                    group_id=group.group_id,
                    error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED,
                    error_message=_HIDDEN_TOPICS,
                )

    request.amend(hide)
    return True


@rule("topology", "client_tags/key")
def streams_group_heartbeat(request: Request) -> bool:
    """DESCRIBE on each topic of the topology. The handler asks for CREATE before it creates internal topics."""
    topology = request.body.topology
    for name in () if topology is None else topics_of(topology.subtopologies):
        if not asks(request, (AclOperation.DESCRIBE, AclResource.TOPIC, name)):
            refuse(request, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
            return False
    return True


@rule()
def streams_group_describe(request: Request) -> bool:
    """A group is hidden if its topology has a topic that the client may not describe."""
    subject = subject_of(request)

    def hide(answer: Any) -> None:
        for index, group in enumerate(answer.groups):
            names = () if group.topology is None else topics_of(group.topology.subtopologies or ())
            if not all(subject.may((AclOperation.DESCRIBE, AclResource.TOPIC, name)) for name in names):
                answer.groups[index] = answer.DescribedGroup(
                    group_id=group.group_id,
                    error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED,
                    error_message=_HIDDEN_TOPOLOGY,
                )

    request.amend(hide)
    return True


@rule("group_id", "topics/name", "groups/group_id", "groups/topics/name", "groups/topics/topic_id")
def offset_fetch(request: Request[OffsetFetchRequest]) -> bool:
    """DESCRIBE on each group and each topic. Before v8, the request and the response are themselves the only group."""
    body, of_many = request.body, request.version >= _FIRST_OFFSETS_OF_MANY
    if not (_EACH_GROUP if of_many else _ONE_GROUP)(request):
        return False
    groups: list[Any] = body.groups if of_many else [body]
    refusals: list[dict[ErrorCode, list[Any]]] = []
    for group in groups:
        allowed, refused = sort_out(request, group.topics or (), _offsets_of_topic)
        refusals.append(refused)
        if refused:
            group.topics = allowed
    named = {_topic_of_offsets(request, topic) for group in groups for topic in group.topics or ()}
    request.amend(partial(_show_offsets, request, named, refusals))
    return True


def _topic_of_offsets(request: Request, entry: Any) -> str | None:
    return topic_of(request, entry) if hasattr(entry, "topic_id") else entry.name


def _offsets_of_topic(request: Request, entry: Any) -> Verdict:
    name = _topic_of_offsets(request, entry)
    return ErrorCode.UNKNOWN_TOPIC_ID if name is None else (AclOperation.DESCRIBE, AclResource.TOPIC, name)


def _show_offsets(
    request: Request,
    named: Collection[str | None],
    refusals: list[dict[ErrorCode, list[Any]]],
    response: OffsetFetchResponse,
) -> None:
    """`named` topics stay even if their permission has just been revoked. Without them, a consumer would start over."""
    may = subject_of(request).may
    groups: list[Any] = response.groups if request.version >= _FIRST_OFFSETS_OF_MANY else [response]
    for group in groups:
        group.topics = [
            topic
            for topic in group.topics
            if topic.name in named or may((AclOperation.DESCRIBE, AclResource.TOPIC, topic.name))
        ]
    for group, refused in zip(groups, refusals, strict=False):  # refused groups come last
        if not group.error_code:
            group.topics += [_without_offsets(group, each, code) for code, asked in refused.items() for each in asked]


def _without_offsets(group: Any, asked: Any, code: ErrorCode) -> Any:
    new = OffsetFetchResponse
    if isinstance(group, OffsetFetchResponse):
        topic: Any = new.OffsetFetchResponseTopic(name=asked.name)
        new_partition: Any = new.OffsetFetchResponsePartition
    else:
        topic = new.OffsetFetchResponseTopics(name=asked.name, topic_id=asked.topic_id)
        new_partition = new.OffsetFetchResponsePartitions
    topic.partitions = [
        new_partition(partition_index=index, committed_offset=-1, error_code=code) for index in asked.partition_indexes
    ]
    return topic


@rule("transactional_id")
def produce_in_transaction(request: Request[ProduceRequest]) -> bool:
    """Transactional records need WRITE on their transactional id."""
    transactional_id = request.body.transactional_id
    if transactional_id is None or not transactional_batches(request.body.topic_data):
        return True
    if asks(request, (AclOperation.WRITE, AclResource.TRANSACTIONAL_ID, transactional_id)):
        return True
    refuse(request, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    return False


@rule("transactional_id")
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


@rule("transactions", "v3_and_below_transactional_id", "v3_and_below_topics/name")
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
    response = cast("AddPartitionsToTxnResponse", error_reply(body, request.version, ErrorCode.OPERATION_NOT_ATTEMPTED))
    for topic in response.results_by_topic_v3_and_below:
        for partition in topic.results_by_partition:
            if topic.name in denied:
                partition.partition_error_code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    request.reply(response)
    return False


class Configs(Each):
    """An operation on each topic and group. The settings of brokers, loggers and client metrics belong to the cluster.

    With `only`, this node checks these types, and forwards the others to the controller without acting on them.
    """

    def __init__(self, operation: AclOperation, *, only: Collection[ResourceType] | None = None) -> None:
        super().__init__(operation, AclResource.CLUSTER, "resources/resource_name")
        self._only: Final = only

    def needed(self, request: Request, entry: Any) -> Verdict:
        if self._only is not None and entry.resource_type not in self._only:
            return None
        resource = _CONFIGURED.get(entry.resource_type)
        return on_cluster(self._operation) if resource is None else (self._operation, resource, entry.resource_name)


@rule()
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


@rule()
def describe_delegation_token(request: Request) -> bool:
    """Its owner, requester and renewers see a token. So do others with DESCRIBE on it, or DESCRIBE_TOKENS on its
    owner.
    """
    subject = subject_of(request)

    def is_shown(token: DescribeDelegationTokenResponse.DescribedDelegationToken) -> bool:
        owner = f"{token.principal_type}:{token.principal_name}"
        requester = f"{token.token_requester_principal_type}:{token.token_requester_principal_name}"
        renewers = [f"{renewer.principal_type}:{renewer.principal_name}" for renewer in token.renewers]
        return (
            subject.name in (owner, requester, *renewers)
            or subject.may((AclOperation.DESCRIBE, AclResource.DELEGATION_TOKEN, token.token_id))
            or subject.may((AclOperation.DESCRIBE_TOKENS, AclResource.USER, owner))
        )

    def show(answer: DescribeDelegationTokenResponse) -> None:
        answer.tokens = [*filter(is_shown, answer.tokens)]

    request.amend(show)
    return True


@rule()
def hold_commits(request: Request) -> bool:
    """A backup reads all topics. A monitor, which describes the cluster too, must not delay commits."""
    if asks(request, (AclOperation.READ, AclResource.TOPIC, "__transaction_state")):
        return True
    refuse(request, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    return False
