"""The requests about the start offsets of share groups, in few words."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from barnabas.protocol.messages.alter_share_group_offsets import AlterShareGroupOffsetsRequest
from barnabas.protocol.messages.delete_share_group_offsets import DeleteShareGroupOffsetsRequest
from barnabas.protocol.messages.describe_share_group_offsets import DescribeShareGroupOffsetsRequest


def offsets(group_id: str, topics: Mapping[str, Sequence[int]] | None = None) -> DescribeShareGroupOffsetsRequest:
    """Asks for these partitions, or for all."""
    new = DescribeShareGroupOffsetsRequest
    named = topics and [
        new.DescribeShareGroupOffsetsRequestTopic(topic_name=name, partitions=list(indexes))
        for name, indexes in topics.items()
    ]
    asked = None if topics is None else list(named or ())
    return new(groups=[new.DescribeShareGroupOffsetsRequestGroup(group_id=group_id, topics=asked)])


def reset(group_id: str, topics: Mapping[str, Mapping[int, int]]) -> AlterShareGroupOffsetsRequest:
    """Sets the start offsets of these partitions."""
    new = AlterShareGroupOffsetsRequest
    asked = [
        new.AlterShareGroupOffsetsRequestTopic(
            topic_name=name,
            partitions=[
                new.AlterShareGroupOffsetsRequestPartition(partition_index=index, start_offset=offset)
                for index, offset in starts.items()
            ],
        )
        for name, starts in topics.items()
    ]
    return new(group_id=group_id, topics=asked)


def forget(group_id: str, *topics: str) -> DeleteShareGroupOffsetsRequest:
    """Deletes the start offsets of these topics."""
    new = DeleteShareGroupOffsetsRequest
    return new(group_id=group_id, topics=[new.DeleteShareGroupOffsetsRequestTopic(topic_name=name) for name in topics])
