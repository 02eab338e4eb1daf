"""Gives more replicas to the topics that were created while their cluster was still starting.

Programs create topics as soon as the first broker is up, and nobody knows yet whether others will come. To wait for
them would slow down every cluster of one. So such a topic gets the replicas that it can have, and more when brokers
join. That ends after an hour: by then a copy may be large, and the new broker may only replace the old one.

Only the active controller remembers these topics. After a failover, `doctor` shows those that are left.
"""

from __future__ import annotations

from collections.abc import Iterator

from barnabas.controller.partitions.reassignment import begun
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.records import PartitionChangeRecord
from barnabas.metadata.replication_defaults import default_factor
from barnabas.metadata.restored_topics import is_being_restored


def added_replicas(state: ControllerState, now: float) -> Iterator[PartitionChangeRecord]:
    """Reassignments to the brokers that have joined. A partition whose replicas a user has counted keeps them."""
    image = state.image
    brokers = sorted(broker.id for broker in image.cluster.brokers.values() if not broker.is_cordoned)
    wanted = default_factor(image.cluster)
    for topic_id, factor in state.young_topics.raise_to(wanted, now):
        topic = image.topics.by_id.get(topic_id)
        if topic is None or is_being_restored(image.configs.of_topic(topic.name)):
            continue
        for partition in topic:
            target = [each for each in partition.replicas if each not in partition.removing_replicas]
            if len(target) != factor or any(each not in image.cluster.brokers for each in target):
                continue
            target = sorted(target + [each for each in brokers if each not in target][: wanted - factor])
            first = partition.index % len(target)  # or else the first broker would lead all partitions for ever
            if (change := begun(state, partition, target[first:] + target[:first])) is not None:
                yield change
