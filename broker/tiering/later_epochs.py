"""What a leader does when the partition's remote manifest (the head) is from a later leader epoch.

Usually the leader is out of date, and soon learns so. But if the controllers were restored and no log remembers the
later epochs, no election would ever pass them. So the leader claims the partition, as a replica does after a restore
(`broker/metadata_restore/leader_claims.py`). The controller refuses that to a leader that is out of date.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from barnabas.broker.channels.controller_channel import ControllerUnavailable
from barnabas.broker.metadata_restore.leader_claims import LEAP
from barnabas.broker.tiering.other_replicas import follows
from barnabas.protocol.messages.alter_partition import AlterPartitionRequest
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.tiering.resources import Resources

log = get_logger(__name__)

_ALTER_PARTITION_VERSION: Final = 3


class Fenced(Exception):
    """A later leader has written the head."""

    def __init__(self, folder: str, head_epoch: int, own_epoch: int) -> None:
        super().__init__(
            f"the head of {folder} is from leader epoch {head_epoch}, and this broker leads in {own_epoch}"
        )


async def ask_for_later_epoch(resources: Resources, partition: Partition, head_epoch: int) -> None:
    """Ask only if no other replica can have a better log. The result comes with the metadata."""
    context, role = resources.context, partition.leader
    if role is None:
        return
    partition_epoch = role.partition_epoch
    for other in sorted(set(role.replicas) - role.isr.committed - role.lost_replicas):
        # A leader that waits for the bucket refuses fetches, so its followers cannot join the ISR.
        if not partition.awaits_bucket or not await follows(resources, partition, other):
            return
    broker_id, broker_epoch = context.broker_id, context.broker_epoch()
    claim = AlterPartitionRequest.PartitionData(
        partition_index=partition.index,
        leader_epoch=head_epoch + LEAP,
        new_isr_with_epochs=[AlterPartitionRequest.BrokerState(broker_id=broker_id, broker_epoch=broker_epoch)],
        partition_epoch=partition_epoch,
    )
    topics = [AlterPartitionRequest.TopicData(topic_id=partition.topic_id, partitions=[claim])]
    request = AlterPartitionRequest(broker_id=broker_id, broker_epoch=broker_epoch, topics=topics)
    try:
        await context.controller.send(request, _ALTER_PARTITION_VERSION)
    except ControllerUnavailable as error:
        log.info("a later leader epoch could not be asked for", topic=partition.topic, reason=str(error))
