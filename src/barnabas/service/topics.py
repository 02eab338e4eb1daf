"""Creates and checks the topics that a service needs."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from barnabas.client.admin.admin import Admin
from barnabas.client.admin.growing import ENOUGH_REPLICAS, growing
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import Cluster
from barnabas.client.config_kinds import TOPIC
from barnabas.client.errors import BrokerError, ClientError, ConfigurationError
from barnabas.protocol.acls import AclOperation
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.logging import get_logger
from barnabas.service.access.brokers import granted_to
from barnabas.service.access.permissions import on_topic

log = get_logger(__name__)

_NEVER: Final = str(2**63 - 1)
SYNCED: Final = {"flush.messages": "1"}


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
        most = min(ENOUGH_REPLICAS, len((await admin.describe_cluster()).brokers))
        new = await growing(admin, NewTopic(topic, partitions, most, configs))
    else:
        new = NewTopic(topic, partitions, replicas, configs)
    created = (await admin.create_topics([new]))[topic]
    if isinstance(created, BrokerError) and created.code != ErrorCode.TOPIC_ALREADY_EXISTS:
        raise created
    return not isinstance(created, BrokerError)


async def create_synced(
    cluster: Cluster, topic: str, partitions: int, replicas: int | None, configs: Mapping[str, str]
) -> bool:
    """Like `create_if_missing`, with `flush.messages=1` if the cluster takes it. Managed clusters may refuse it."""
    try:
        return await create_if_missing(cluster, topic, partitions, replicas, {**SYNCED, **configs})
    except BrokerError as error:
        if error.code not in (ErrorCode.POLICY_VIOLATION, ErrorCode.INVALID_CONFIG, ErrorCode.INVALID_REQUEST):
            raise
        log.info("the topic is created without flush.messages=1", topic=topic, reason=str(error))
    return await create_if_missing(cluster, topic, partitions, replicas, configs)


async def make_synced(cluster: Cluster, topic: str) -> None:
    """Set `flush.messages=1` if the service may, unless somebody has chosen a value."""
    admin = Admin(cluster)
    found = (await admin.describe_configs(TOPIC, [topic]))[topic]
    if isinstance(found, BrokerError) or not any(each.name in SYNCED and each.value == _NEVER for each in found):
        return
    refusal: object = "the service lacks ALTER_CONFIGS"
    if await granted_to(cluster, [on_topic(AclOperation.ALTER_CONFIGS, topic)]):
        try:
            refusal = (await admin.alter_configs(TOPIC, {topic: SYNCED}))[topic]
        except ClientError as error:
            refusal = error
    if refusal:
        log.info("the topic stays without flush.messages=1", topic=topic, reason=str(refusal))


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
