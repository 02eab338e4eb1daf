"""OffsetFetch: the committed offsets of a group, for some partitions or for all."""

from __future__ import annotations

from typing import Final

from barnabas.metadata.topics import PartitionImage, TopicsImage
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchResponse
from barnabas.protocol.types import ZERO_UUID
from barnabas.replicated.groups.group import Group
from barnabas.replicated.groups.offsets.state import Committed, Offsets

_Group = OffsetFetchResponse.OffsetFetchResponseGroup
_Topic = OffsetFetchResponse.OffsetFetchResponseTopics
_Partition = OffsetFetchResponse.OffsetFetchResponsePartitions

NO_OFFSET: Final = -1


def fetch_offsets(
    request: OffsetFetchRequest.OffsetFetchRequestGroup,
    group: Group | None,
    offsets: Offsets,
    topics: TopicsImage,
    *,
    require_stable: bool,
) -> OffsetFetchResponse.OffsetFetchResponseGroup:
    """The offsets of one group, in the form of v8 and later. The topics have names.

    `require_stable`: if an open transaction has committed an offset for a partition, the partition gets an error.
    """
    if group is not None:
        try:
            group.check_offset_fetch(request.member_id, request.member_epoch)
        except WireError as error:
            if error.code != ErrorCode.GROUP_ID_NOT_FOUND:
                raise
            group = None
    response = _Group(group_id=request.group_id)
    if request.topics is None:
        if group is not None:
            response.topics = _all(request.group_id, offsets, topics, require_stable=require_stable)
        return response
    for wanted in request.topics:
        topic = _Topic(name=wanted.name, topic_id=wanted.topic_id)
        response.topics.append(topic)
        for index in wanted.partition_indexes:
            if require_stable and offsets.is_pending(request.group_id, wanted.name, index):
                topic.partitions.append(_unstable(index))
                continue
            committed = offsets.get(request.group_id, wanted.name, index) if group is not None else None
            if committed is not None and not committed.is_in(topics.ids.get(wanted.name)):
                committed = None
            topic.partitions.append(_partition(index, committed))
    return response


def epochs_before_cuts(
    request: OffsetFetchRequest.OffsetFetchRequestGroup, offsets: Offsets, topics: TopicsImage
) -> dict[tuple[str, int], tuple[PartitionImage, int]]:
    """The wanted partitions that were cut since the group's commit, each with the leader epoch of that commit."""
    named = ((topic.name, index) for topic in request.topics or () for index in topic.partition_indexes)
    found: dict[tuple[str, int], tuple[PartitionImage, int]] = {}
    for name, index in offsets.keys_of_group(request.group_id) if request.topics is None else named:
        partition = topics.partition(topics.ids.get(name, ZERO_UUID), index)
        if partition is not None and partition.cuts and (committed := offsets.get(request.group_id, name, index)):
            epoch = max(committed.value.cut_epoch, committed.value.leader_epoch)
            if partition.cut_epoch > epoch and committed.is_in(partition.topic_id):
                found[name, index] = partition, epoch
    return found


def _all(group_id: str, offsets: Offsets, topics: TopicsImage, *, require_stable: bool) -> list[_Topic]:
    group = offsets.of_group(group_id)
    found: list[_Topic] = []
    if group is None:
        return found
    for name in group.topics:
        topic = _Topic(name=name)
        for index, committed in group.in_topic(name, topics.ids.get(name)).items():
            topic.topic_id = committed.value.topic_id
            if require_stable and (name, index) in group.pending:
                topic.partitions.append(_unstable(index))
            else:
                topic.partitions.append(_partition(index, committed))
        if topic.partitions:
            found.append(topic)
    return found


def _partition(index: int, committed: Committed | None) -> _Partition:
    if committed is None:
        return without_offset(index, ErrorCode.NONE)
    value = committed.value
    return _Partition(
        partition_index=index,
        committed_offset=value.offset,
        committed_leader_epoch=value.leader_epoch,
        metadata=value.metadata,
    )


def _unstable(index: int) -> _Partition:
    return without_offset(index, ErrorCode.UNSTABLE_OFFSET_COMMIT)


def without_offset(index: int, error: ErrorCode) -> OffsetFetchResponse.OffsetFetchResponsePartitions:
    """The response for a partition without a committed offset, or with this error."""
    return _Partition(
        partition_index=index, committed_offset=NO_OFFSET, committed_leader_epoch=-1, metadata="", error_code=error
    )
