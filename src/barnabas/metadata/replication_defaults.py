"""How many replicas a topic gets, and how many must be in sync, if nobody has said so.

Controllers and leaders must agree on the minimum, because eligible leader replicas rest on it. So it depends on the
metadata alone. Clusters of releases before 0.7 have a `min.insync.replicas` for all brokers, and keep their minimum.
"""

from __future__ import annotations

from collections.abc import Container, Sized
from typing import TYPE_CHECKING, Final

from barnabas.metadata.topic_configs import MIN_INSYNC_REPLICAS

if TYPE_CHECKING:
    from barnabas.metadata.cluster import ClusterImage
    from barnabas.metadata.configs import ConfigsImage
    from barnabas.metadata.features import FeaturesImage
    from barnabas.metadata.image import MetadataImage

ENOUGH_REPLICAS: Final = 3
BY_REPLICAS: Final = 0
"""In place of `min.insync.replicas`: the minimum follows the number of replicas."""


def default_factor(cluster: ClusterImage) -> int:
    """A broker that is down counts. A cordoned one is leaving, and does not."""
    return max(1, min(ENOUGH_REPLICAS, sum(not broker.is_cordoned for broker in cluster.brokers.values())))


def follows_replicas(features: FeaturesImage, configs: ConfigsImage, own: Container[str]) -> bool:
    """Whether nobody has set the minimum of a topic with these settings of its own."""
    is_set = MIN_INSYNC_REPLICAS in own or MIN_INSYNC_REPLICAS in configs.of_all_brokers()
    return features.elr_enabled and not is_set


def default_minimum(factor: int) -> int:
    """Two copies, unless one stopped broker would then stop the producers."""
    return 2 if factor >= ENOUGH_REPLICAS else 1


def implied_minimum(image: MetadataImage, topic: str) -> int | None:
    """What clients see as the minimum of a topic that exists. None if somebody has set it."""
    found = image.topics.by_name(topic)
    if found is None or not follows_replicas(image.features, image.configs, image.configs.of_topic(topic)):
        return None
    first = found.partitions[0]  # as for the replication factor
    return min_in_sync(BY_REPLICAS, first.replicas, first.adding_replicas)


def min_in_sync(configured: int, replicas: Sized, adding_replicas: Sized) -> int:
    """How many replicas must be in sync. Those that a reassignment is still copying raise no default."""
    if configured == BY_REPLICAS:
        return default_minimum(len(replicas) - len(adding_replicas))
    return min(configured, len(replicas))
