"""Asks a partition's other replicas when the bucket is not what this replica expects."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from barnabas.broker.channels.peer_channels import PeerUnavailable
from barnabas.protocol.messages.list_offsets import ListOffsetsRequest, ListOffsetsResponse
from barnabas.protocol.types import ANY_REPLICA

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.tiering.remote_log import RemoteLog
    from barnabas.broker.tiering.resources import Resources
    from barnabas.storage.remote.head import Head

_LATEST: Final = -1
_LATEST_TIERED: Final = -5


class OtherBucket(Exception):
    """A follower's bucket lacks what its leader has uploaded."""

    def __init__(self, url: str, leader_id: int, offset: int) -> None:
        super().__init__(
            f"broker {leader_id} has uploaded offset {offset}, but {url} does not have it: give all brokers the same"
            " bucket"
        )


async def check_same_bucket(resources: Resources, remote: RemoteLog, head: Head) -> None:
    """A follower keeps segments that this head does not cover. Raises OtherBucket, and the errors of a `RemoteLog`."""
    partition = remote.partition
    leader_id, epoch = partition.leader_id, partition.leader_epoch
    if head.leader_epoch >= epoch or leader_id < 0:
        return
    uploaded = await _ask(resources, partition, leader_id, _LATEST_TIERED)
    if uploaded is not None and uploaded.offset >= head.log.end:
        async with resources.requests:
            head = await remote.read_head()
        if head.leader_epoch < epoch and uploaded.offset >= head.log.end:
            raise OtherBucket(remote.bucket.url, leader_id, uploaded.offset)


async def follows(resources: Resources, partition: Partition, broker_id: int) -> bool:
    """Whether that broker's replica has accepted this leader's epoch. Then its log knows no later one."""
    end = await _ask(resources, partition, broker_id, _LATEST)
    return end is not None and end.leader_epoch == partition.leader_epoch


async def _ask(
    resources: Resources, partition: Partition, broker_id: int, timestamp: int
) -> ListOffsetsResponse.ListOffsetsPartitionResponse | None:
    """None if that replica does not respond in this replica's leader epoch."""
    wanted = ListOffsetsRequest.ListOffsetsPartition(
        partition_index=partition.index, current_leader_epoch=partition.leader_epoch, timestamp=timestamp
    )
    topics = [ListOffsetsRequest.ListOffsetsTopic(name=partition.topic, partitions=[wanted])]
    try:
        response = await resources.peers.request(broker_id, ListOffsetsRequest(replica_id=ANY_REPLICA, topics=topics))
    except PeerUnavailable:
        return None
    responses = (each for topic in cast(ListOffsetsResponse, response).topics for each in topic.partitions)
    return next((each for each in responses if not each.error_code), None)
