"""Creates waiting topics. A broker must never create one automatically, because retention would delete its records.

An administrator enables each target. A broker that runs its own forwarder answers for the topic `FIRST_USE_MARKER`,
although that does not exist. A producer that misses a waiting topic then creates it itself.
"""

from __future__ import annotations

from typing import Final

from barnabas.client.admin.admin import Admin
from barnabas.client.admin.growing import growing
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import UNKNOWN_TOPIC, Cluster
from barnabas.client.config_kinds import TOPIC
from barnabas.client.delays.records import PREFIX, waiting_topic
from barnabas.client.errors import BrokerError, DelaysNotEnabled
from barnabas.client.metadata import TopicView
from barnabas.protocol.errors import ErrorCode

FIRST_USE_MARKER: Final = "__barnabas_delays_on_first_use"
COMPACTED: Final = {"cleanup.policy": "compact"}

_SETTINGS: Final = {**COMPACTED, "segment.bytes": str(64 * 1024 * 1024), "max.compaction.lag.ms": str(86_400_000)}
"""The cleaner leaves the newest segment alone, so segments are small and end after a day."""
_INHERITED: Final = ("max.message.bytes", "min.insync.replicas", "flush.messages", "write.caching")
"""Only where the target itself sets them, so the cluster knows them."""


async def create_waiting_topic(cluster: Cluster, target: str) -> bool:
    """Give it the target's number of replicas and its limits. Returns False if it exists already."""
    admin, topic = Admin(cluster), waiting_topic(target)
    await cluster.refresh([target])  # it may have been deleted
    replicas = len((await cluster.topic(target)).partitions[0].replicas)
    backoff = cluster.backoff(f"the configuration of topic {target}")
    while isinstance(found := (await admin.describe_configs(TOPIC, [target]))[target], BrokerError):
        if not found.retriable:
            raise found
        await backoff.wait(found)  # this broker has not heard of a new target yet
    configs = {each.name: each.value or "" for each in found if each.name in _INHERITED and each.source == "topic"}
    new = await growing(admin, NewTopic(topic, 1, replicas, configs | _SETTINGS))
    created = (await admin.create_topics([new]))[topic]
    if isinstance(created, BrokerError) and created.code != ErrorCode.TOPIC_ALREADY_EXISTS:
        raise created
    return not isinstance(created, BrokerError)


async def find_waiting_topic(cluster: Cluster, topic: str) -> TopicView:
    """The metadata of a waiting topic, for a producer. Raises DelaysNotEnabled."""
    target = topic.removeprefix(PREFIX)
    if await _error_of(cluster, topic) in UNKNOWN_TOPIC and not await _error_of(cluster, FIRST_USE_MARKER):
        await cluster.refresh([target], create=True)
        await create_waiting_topic(cluster, target)
    return await enabled_topic(cluster, target)


async def enabled_topic(cluster: Cluster, target: str) -> TopicView:
    """The metadata of the target's waiting topic. Raises DelaysNotEnabled."""
    try:
        return await cluster.topic(waiting_topic(target))
    except BrokerError as error:
        if error.code in UNKNOWN_TOPIC:
            raise DelaysNotEnabled(target) from None
        raise


async def _error_of(cluster: Cluster, topic: str) -> ErrorCode:
    found = (await cluster.refresh([topic])).topics.get(topic)
    return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if found is None else found.error
