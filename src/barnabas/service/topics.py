"""Creates and checks the topics that a service needs."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from barnabas.client.admin.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import Cluster
from barnabas.client.config_kinds import TOPIC
from barnabas.client.errors import BrokerError, ConfigurationError
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.logging import get_logger

log = get_logger("barnabas.service.topics")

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


async def check_compacted(cluster: Cluster, topic: str, *, may_change: bool = False) -> None:
    """Raises ConfigurationError if retention would delete the topic's records. `may_change`: try to mend that first."""
    admin = Admin(cluster)
    found = (await admin.describe_configs(TOPIC, [topic]))[topic]
    if isinstance(found, BrokerError):
        return  # as in Kafka, a service need not be allowed to see the settings
    values = {each.name: each.value for each in found}
    keeps_all = values.get("retention.ms") == values.get("retention.bytes") == "-1"
    if keeps_all or "delete" not in (values.get("cleanup.policy") or ""):
        return
    if not may_change or (await admin.alter_configs(TOPIC, {topic: {"cleanup.policy": "compact"}}))[topic]:
        raise ConfigurationError(f"the topic {topic} must have cleanup.policy=compact, or it loses records")
    log.warning("the topic would have lost records, and now has cleanup.policy=compact", topic=topic)
