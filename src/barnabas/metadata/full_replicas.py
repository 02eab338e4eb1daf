"""A replica in a full log directory is in the ISR only while the ISR needs it.

The controller takes such replicas out (`controller/brokers/directories.py`), and leaders do not add them again
(`broker/partitions/leader.py`). Both go by the metadata and by `can_spare`, so neither undoes the other's change.
"""

from __future__ import annotations

from collections.abc import Iterable

from barnabas.metadata.cluster import ClusterImage
from barnabas.metadata.topics import PartitionImage


def full_replicas(cluster: ClusterImage, partition: PartitionImage) -> frozenset[int]:
    """The brokers whose replica is in a directory that they have reported as full."""
    return frozenset(
        broker_id
        for broker_id in partition.replicas
        if (broker := cluster.broker(broker_id)) is not None
        and broker.full_directories
        and partition.directory(broker_id) in broker.full_directories
    )


def can_spare(full: frozenset[int], isr: Iterable[int], min_isr: int) -> bool:
    """Whether the members of the ISR that have room reach `min.insync.replicas` without the full ones."""
    return len(set(isr) - full) >= min_isr
