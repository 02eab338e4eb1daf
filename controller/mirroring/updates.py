"""UpdateMirrorLink: the broker that follows a source asks for new topics, partitions, settings and ACLs.

Two brokers may follow one link for a moment, and either may be late. So the request says how things should be, and the
controller changes only what belongs to the link and is still being copied.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from msgspec.structs import replace

from barnabas.controller.configs import handle_incremental_alter_configs
from barnabas.controller.mirroring.links import link_named
from barnabas.controller.partitions.create_partitions import add_partitions
from barnabas.controller.partitions.topics import check_count, create_topic
from barnabas.controller.security.acls import mistake_in
from barnabas.controller.state.context import Policy, RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.acls import acl_of, record_of
from barnabas.metadata.configs import AlterOperation
from barnabas.metadata.mirror_records import MirrorLinkRecord, MirrorPartitionRecord, MirrorState, MirrorTopicRecord
from barnabas.metadata.mirrors import acl_prefix
from barnabas.metadata.records import (
    AccessControlEntryRecord,
    MetadataRecord,
    RemoveAccessControlEntryRecord,
    ResourceType,
)
from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.metadata.topics import Topic, squash
from barnabas.protocol.acls import Acl, AclOperation, AclPattern, AclPermission, AclResource
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.create_partitions import CreatePartitionsRequest
from barnabas.protocol.messages.create_topics import CreateTopicsRequest
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest
from barnabas.protocol.messages.update_mirror_link import UpdateMirrorLinkRequest, UpdateMirrorLinkResponse
from barnabas.protocol.types import ZERO_UUID
from barnabas.replicated.runtime import Result

_Wanted = UpdateMirrorLinkRequest.Topic


def handle_update_mirror_link(
    state: ControllerState, request: UpdateMirrorLinkRequest, context: RequestContext
) -> Result[MetadataRecord, UpdateMirrorLinkResponse]:
    """Each topic succeeds or fails by itself. `acls` are all that the link should have, or null for no change."""
    link = link_named(state, request.link)
    if link.link_id != request.link_id or link.is_closing or link.paused:
        raise WireError(ErrorCode.INVALID_REQUEST, "The link no longer follows its source.")
    response = UpdateMirrorLinkResponse()
    if request.acls is not None:
        if request.topics or not link.acls:
            raise WireError(ErrorCode.INVALID_REQUEST, "ACLs come alone, and only for a link that copies them.")
        allowed, response.error_message = _allowed(state, [*_acls(state, link, request.acls)], context.policy)
        if response.error_message is not None:
            response.error_code = ErrorCode.POLICY_VIOLATION
        return Result(allowed, response, atomic=False)
    records: list[MetadataRecord] = []
    times = Counter(squash(wanted.name) for wanted in request.topics)
    for wanted in request.topics:
        answer = UpdateMirrorLinkResponse.Topic(name=wanted.name)
        response.topics.append(answer)
        topic = state.image.topics.by_name(wanted.name)
        try:
            if wanted.name in INTERNAL_TOPICS or times[squash(wanted.name)] > 1:
                raise WireError(ErrorCode.INVALID_TOPIC_EXCEPTION, "The name is internal, or collides with another.")
            new = (
                _created(state, link, wanted, context.now)
                if topic is None
                else [*_changed(state, link, topic, wanted, context)]
            )
            context.policy.check(state, new)
            records += new
        except WireError as error:
            answer.error_code, answer.error_message = error.code, error.message
    check_count([each for each in records if not isinstance(each, MirrorPartitionRecord)])
    return Result(records, response)


def _created(state: ControllerState, link: MirrorLinkRecord, wanted: _Wanted, now: float) -> list[MetadataRecord]:
    """The records are one batch, so the topic is never writable."""
    new = CreateTopicsRequest
    creatable = new.CreatableTopic(
        name=wanted.name,
        num_partitions=wanted.partitions,
        replication_factor=link.replication_factor,
        configs=[new.CreatableTopicConfig(name=each.name, value=each.value) for each in wanted.configs],
    )
    created, records = create_topic(state, creatable, now)
    mirrored = MirrorTopicRecord(
        topic_id=created.topic_id,
        link=link.name,
        source_topic_id=wanted.source_topic_id,
        notes_gaps=True,
    )
    return [mirrored, *records]


def _changed(
    state: ControllerState, link: MirrorLinkRecord, topic: Topic, wanted: _Wanted, context: RequestContext
) -> Iterator[MetadataRecord]:
    mirrored = state.image.mirrors.topics.get(topic.id)
    if mirrored is None or mirrored.link != link.name:
        raise WireError(ErrorCode.TOPIC_ALREADY_EXISTS, "This cluster has a topic of its own with this name.")
    if mirrored.state != MirrorState.COPYING:
        return
    if mirrored.source_topic_id != wanted.source_topic_id:
        if mirrored.source_topic_id != ZERO_UUID:
            raise WireError(ErrorCode.INCONSISTENT_TOPIC_ID, "The source has another topic with this name now.")
        yield replace(mirrored, source_topic_id=wanted.source_topic_id)  # the source was upgraded, and has ids now
    if wanted.partitions > len(topic):
        more = CreatePartitionsRequest.CreatePartitionsTopic(name=topic.name, count=wanted.partitions, assignments=None)
        yield from add_partitions(state, more)
    new = IncrementalAlterConfigsRequest
    configs = [
        new.AlterableConfig(
            name=each.name,
            config_operation=AlterOperation.DELETE if each.value is None else AlterOperation.SET,
            value=each.value,
        )
        for each in wanted.configs
    ]
    resource = new.AlterConfigsResource(resource_type=ResourceType.TOPIC, resource_name=topic.name, configs=configs)
    unjudged = replace(context, policy=Policy())  # the caller judges partitions and settings together
    decision = handle_incremental_alter_configs(state, new(resources=[resource]), unjudged, by_link=True)
    [response] = decision.reply.responses
    if response.error_code:
        raise WireError(ErrorCode.of(response.error_code), response.error_message)
    yield from decision.records


def _acls(
    state: ControllerState, link: MirrorLinkRecord, asked: list[UpdateMirrorLinkRequest.Acl]
) -> Iterator[MetadataRecord]:
    """The records may take several batches, so the order matters: at no moment is more allowed than before or after."""
    wanted = dict.fromkeys(map(_acl, asked))
    prefix, image = acl_prefix(link), state.image.acls
    gone = sorted(id_ for id_, acl in image.by_id.items() if id_.startswith(prefix) and acl not in wanted)
    for first, second in ((AclPermission.DENY, AclPermission.ALLOW), (AclPermission.ALLOW, AclPermission.DENY)):
        for acl in wanted:
            if acl.permission == first and acl not in image:
                yield record_of(prefix + state.new_uuid()[len(prefix) :], acl)
        yield from (RemoveAccessControlEntryRecord(id=id_) for id_ in gone if image.by_id[id_].permission == second)


def _allowed(
    state: ControllerState, records: list[MetadataRecord], policy: Policy
) -> tuple[list[MetadataRecord], str | None]:
    """The records that the policy allows, and its first refusal. Without one of the source's DENYs, no access grows."""
    acls = {each: acl_of(each) for each in records if isinstance(each, AccessControlEntryRecord)}
    refused = {record: reason for record in acls if (reason := policy.refusal(state, [record])) is not None}
    lacks_a_denial = any(acls[record].permission == AclPermission.DENY for record in refused)
    allowed = [each for each in records if each not in refused and not (lacks_a_denial and _widens(state, each))]
    return allowed, next((f"{acls[record]}: {reason}" for record, reason in refused.items()), None)


def _widens(state: ControllerState, record: MetadataRecord) -> bool:
    if isinstance(record, RemoveAccessControlEntryRecord):
        return state.image.acls.by_id[record.id].permission == AclPermission.DENY
    return isinstance(record, AccessControlEntryRecord) and record.permission_type == AclPermission.ALLOW


def _acl(asked: UpdateMirrorLinkRequest.Acl) -> Acl:
    acl = Acl(
        AclResource(asked.resource_type),
        asked.resource_name,
        asked.principal,
        AclOperation(asked.operation),
        AclPermission(asked.permission_type),
        AclPattern(asked.resource_pattern_type),
        asked.host,
    )
    if (mistake := mistake_in(acl)) is not None:
        raise WireError(ErrorCode.INVALID_REQUEST, f"{acl}: {mistake}")
    return acl
