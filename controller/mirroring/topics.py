"""AlterMirrorTopics: an operator's orders for the topics of a link.

    COPYING -> PROMOTING -> WRITABLE            The last step follows when every leader has sealed its partition.
    COPYING, PROMOTING -> FAILING_OVER -> WRITABLE
    any topic of this cluster -> COPYING        To reverse a link.

An order that moves the end of a log begins a new leader epoch, so that followers and consumers notice it.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from barnabas.controller.mirroring.links import link_named
from barnabas.controller.partitions.topics import check_count
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.log_cuts import with_cut
from barnabas.metadata.mirror_records import (
    MirrorLinkRecord,
    MirrorPartitionRecord,
    MirrorState,
    MirrorTopicRecord,
    StopReason,
)
from barnabas.metadata.records import MetadataRecord, PartitionChangeRecord
from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.metadata.topics import Topic
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.alter_mirror_topics import AlterMirrorTopicsRequest, AlterMirrorTopicsResponse
from barnabas.protocol.mirror_actions import TopicAction
from barnabas.replicated.runtime import Result

_Asked = AlterMirrorTopicsRequest.Topic


def handle_alter_mirror_topics(
    state: ControllerState, request: AlterMirrorTopicsRequest, _: RequestContext
) -> Result[MetadataRecord, AlterMirrorTopicsResponse]:
    """With `closes_link`, a promotion or a failover must name all read-only topics, and the link takes no more."""
    link = link_named(state, request.link)
    if len({asked.name for asked in request.topics}) < len(request.topics):
        raise _invalid("Duplicate topic name.")
    topics = [(_found(state, asked), asked) for asked in request.topics]
    records: list[MetadataRecord] = []
    match request.action:
        case TopicAction.PROMOTE | TopicAction.FAIL_OVER:
            is_planned = request.action == TopicAction.PROMOTE
            if request.closes_link:
                records += _close(state, link, {topic.id for topic, _ in topics}, is_planned=is_planned)
            for topic, _asked in topics:
                records += _promote(state, link, topic) if is_planned else _fail_over(state, link, topic)
            return Result(records, AlterMirrorTopicsResponse(), atomic=False)
        case TopicAction.RECOVER:
            for topic, asked in topics:
                records += _recover(state, link, topic, asked)
        case TopicAction.ADOPT:
            records.append(replace(link, is_closing=False))
            for topic, asked in topics:
                records += _adopt(state, link, topic, asked)
        case _:
            raise _invalid(f"Unknown action {request.action}.")
    check_count(records)
    return Result(records, AlterMirrorTopicsResponse())


def _found(state: ControllerState, asked: _Asked) -> Topic:
    """The id shows that the topic is still the one that the operator has looked at."""
    topic = state.image.topics.by_name(asked.name)
    if topic is None or topic.id != asked.topic_id:
        raise WireError(ErrorCode.UNKNOWN_TOPIC_ID, f"The topic {asked.name} was deleted.")
    return topic


def _mirrored(state: ControllerState, link: MirrorLinkRecord, topic: Topic) -> MirrorTopicRecord:
    mirrored = state.image.mirrors.topics.get(topic.id)
    if mirrored is None or mirrored.link != link.name:
        raise _invalid(f"The topic {topic.name} does not belong to this link.")
    return mirrored


def _close(
    state: ControllerState, link: MirrorLinkRecord, named: set[bytes], *, is_planned: bool
) -> Iterator[MetadataRecord]:
    """A topic may have come since the operator looked. A failover takes it along; a promotion has not checked it."""
    yield replace(link, is_closing=True)
    for mirrored in state.image.mirrors.topics_of(link.name):
        if mirrored.topic_id not in named and mirrored.state != MirrorState.WRITABLE:
            topic = state.image.topics.by_id[mirrored.topic_id]
            if is_planned:
                raise _invalid(f"The link has just begun to copy {topic.name}. Try again.")
            yield from _fail_over(state, link, topic)


def _promote(state: ControllerState, link: MirrorLinkRecord, topic: Topic) -> Iterator[MetadataRecord]:
    mirrored = _mirrored(state, link, topic)
    if mirrored.state != MirrorState.COPYING:
        return
    if link.paused:
        raise _invalid("The link is paused, so its topics cannot catch up.")
    for index in range(len(topic)):
        if state.image.mirrors.partition(topic.id, index).stop_reason != StopReason.NONE:
            raise _invalid(f"{topic.name}-{index} has stopped, so it cannot catch up.")
    yield replace(mirrored, state=MirrorState.PROMOTING)


def _fail_over(state: ControllerState, link: MirrorLinkRecord, topic: Topic) -> Iterator[MetadataRecord]:
    mirrored = _mirrored(state, link, topic)
    if mirrored.state in (MirrorState.COPYING, MirrorState.PROMOTING):
        yield from _cuts_of_refilled(state, topic)
        yield replace(mirrored, state=MirrorState.FAILING_OVER)


def _cuts_of_refilled(state: ControllerState, topic: Topic) -> Iterator[MetadataRecord]:
    """A copy that was emptied to be filled again may not be back where its groups are."""
    for each in topic:
        if state.image.mirrors.partition(*each.key).cut_offset >= 0:
            cuts = with_cut(each.cuts, each.leader_epoch + 1)
            yield PartitionChangeRecord(topic_id=topic.id, partition_id=each.index, leader=each.leader, cuts=cuts)


def _recover(state: ControllerState, link: MirrorLinkRecord, topic: Topic, asked: _Asked) -> Iterator[MetadataRecord]:
    if _mirrored(state, link, topic).state not in (MirrorState.COPYING, MirrorState.PROMOTING):
        raise _invalid(f"The topic {topic.name} is no longer copied.")
    for index, offset in {each.partition_index: each.offset for each in asked.partitions}.items():
        stopped = state.image.mirrors.partition(topic.id, index)
        if stopped.stop_reason == StopReason.NONE or stopped.stop_offset != offset:
            raise _invalid(f"{topic.name}-{index} has not stopped at offset {offset}.")
        going = replace(
            stopped, version=stopped.version + 1, stop_reason=StopReason.NONE, stop_offset=-1, stop_detail=""
        )
        match stopped.stop_reason:
            case StopReason.DIVERGED:
                yield from _cut(state, topic, going if offset else replace(going, source_epochs=()), offset)
            case StopReason.OUTRUN:
                yield from _cut(state, topic, replace(going, source_epochs=()), offset, replaces_records=False)
            case StopReason.UNREADABLE:
                yield going
            case _:
                raise _invalid(
                    f"The source no longer has this {topic.name}. Keep the copy by a failover, or delete it."
                )


def _adopt(state: ControllerState, link: MirrorLinkRecord, topic: Topic, asked: _Asked) -> Iterator[MetadataRecord]:
    mirrors = state.image.mirrors
    offsets = {each.partition_index: each.offset for each in asked.partitions}
    if topic.name in INTERNAL_TOPICS:
        raise _invalid(f"The internal topic {topic.name} cannot be a copy.")
    if mirrors.is_read_only(topic.id):
        raise _invalid(f"The topic {topic.name} is a copy already, of link {mirrors.topics[topic.id].link}.")
    if offsets.keys() != set(range(len(topic))) or min(offsets.values()) < 0:
        raise _invalid(f"Each of the {len(topic)} partitions of {topic.name} needs an offset.")
    yield MirrorTopicRecord(
        topic_id=topic.id,
        link=link.name,
        source_topic_id=asked.source_topic_id,
        notes_gaps=True,
    )
    for index, offset in sorted(offsets.items()):
        version = mirrors.partition(topic.id, index).version + 1
        yield from _cut(
            state, topic, MirrorPartitionRecord(topic_id=topic.id, partition_id=index, version=version), offset
        )


def _cut(
    state: ControllerState, topic: Topic, record: MirrorPartitionRecord, offset: int, *, replaces_records: bool = True
) -> Iterator[MetadataRecord]:
    partition = topic.partitions[record.partition_id]
    epoch = partition.leader_epoch + 1
    cuts = with_cut(partition.cuts, epoch, offset) if replaces_records else None
    yield replace(record, cut_offset=offset, cut_epoch=epoch)
    yield PartitionChangeRecord(topic_id=topic.id, partition_id=record.partition_id, leader=partition.leader, cuts=cuts)


def _invalid(text: str) -> WireError:
    return WireError(ErrorCode.INVALID_REQUEST, text)
