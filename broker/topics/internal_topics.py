"""The settings with which the coordinators' own topics are created on first use.

Names, numbers and configurations are Kafka's. The settings `offsets.topic.*`, `transaction.state.log.*` and
`share.coordinator.state.topic.*` give the rest. With fewer than three replicas, a topic has the cluster's
`min.insync.replicas`. A topic that already exists is not changed.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from barnabas.metadata.replication_defaults import ENOUGH_REPLICAS
from barnabas.metadata.topic_names import SHARE_STATE_TOPIC
from barnabas.protocol.messages.create_topics import CreateTopicsRequest

if TYPE_CHECKING:
    from barnabas.runtime.settings.settings import Settings

OFFSETS_TOPIC: Final = "__consumer_offsets"
TRANSACTIONS_TOPIC: Final = "__transaction_state"
_TRANSACTIONS: Final = "transaction.state.log"
_SHARES: Final = "share.coordinator.state.topic"


def internal_topics(settings: Settings, factor: int) -> dict[str, CreateTopicsRequest.CreatableTopic]:
    """The request that creates each internal topic, by name. `factor` applies where no setting gives one."""
    of_offsets = settings.chosen_int("offsets.topic.replication.factor") or factor
    of_transactions = settings.chosen_int(f"{_TRANSACTIONS}.replication.factor") or factor
    of_shares = settings.chosen_int(f"{_SHARES}.replication.factor") or factor
    if 0 < of_offsets < ENOUGH_REPLICAS and not settings.is_set(f"{_SHARES}.replication.factor"):
        of_shares = of_offsets  # such files are often older than share groups, and their clusters have few brokers
    transactions = {"unclean.leader.election.enable": "false", "compression.type": "uncompressed"}
    shares = {
        "cleanup.policy": "delete",
        "compression.type": "producer",
        "retention.ms": "-1",
        "retention.bytes": "-1",  # Kafka leaves this to log.retention.bytes, which would delete state that is in use
    }
    for prefix, configs, replicas in ((_TRANSACTIONS, transactions, of_transactions), (_SHARES, shares, of_shares)):
        is_as_in_kafka = settings.kafka_defaults and (
            prefix == _TRANSACTIONS or settings.is_set(f"{prefix}.replication.factor")
        )
        least = settings.int(f"{prefix}.min.isr")
        if settings.is_set(f"{prefix}.min.isr") or replicas >= ENOUGH_REPLICAS or is_as_in_kafka:
            configs["min.insync.replicas"] = str(least)
    topics = (
        _topic(OFFSETS_TOPIC, settings, "offsets.topic", of_offsets, {"compression.type": "producer"}),
        _topic(TRANSACTIONS_TOPIC, settings, _TRANSACTIONS, of_transactions, transactions),
        _topic(SHARE_STATE_TOPIC, settings, _SHARES, of_shares, shares),
    )
    return {topic.name: topic for topic in topics}


def _topic(
    name: str, settings: Settings, prefix: str, factor: int, configs: Mapping[str, str]
) -> CreateTopicsRequest.CreatableTopic:
    configs = {
        **configs,
        "cleanup.policy": configs.get("cleanup.policy", "compact"),
        "segment.bytes": str(settings.int(f"{prefix}.segment.bytes")),
    }
    return CreateTopicsRequest.CreatableTopic(
        name=name,
        num_partitions=settings.int(f"{prefix}.num.partitions"),
        replication_factor=factor,
        configs=[
            CreateTopicsRequest.CreatableTopicConfig(name=config, value=value) for config, value in configs.items()
        ],
    )
