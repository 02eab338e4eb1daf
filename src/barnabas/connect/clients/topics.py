"""Creates a topic that a worker or a connector needs."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from barnabas.client.admin.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError
from barnabas.protocol.errors import ErrorCode

_REPLICAS: Final = 3


async def create_if_missing(
    cluster: Cluster, topic: str, partitions: int, replicas: int | None, configs: Mapping[str, str]
) -> bool:
    """Returns whether the topic is new. Without `replicas` it gets three, or fewer in a smaller cluster."""
    admin = Admin(cluster)
    found = (await admin.describe_topics([topic]))[topic]
    if not isinstance(found, BrokerError):
        return False
    if found.code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        raise found
    if replicas is None:
        replicas = min(_REPLICAS, len((await admin.describe_cluster()).brokers))
    created = (await admin.create_topics([NewTopic(topic, partitions, replicas, configs)]))[topic]
    if isinstance(created, BrokerError) and created.code != ErrorCode.TOPIC_ALREADY_EXISTS:
        raise created
    return not isinstance(created, BrokerError)
