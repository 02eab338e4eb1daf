"""The settings with which the coordinators' own topics are created on first use.

Names, numbers and configurations are Kafka's. The settings `offsets.topic.*`, `transaction.state.log.*` and
`share.coordinator.state.topic.*` give the rest. A topic that already exists is not changed.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from barnabas.metadata.topic_names import SHARE_STATE_TOPIC
from barnabas.protocol.messages.create_topics import CreateTopicsRequest

if TYPE_CHECKING:
    from barnabas.runtime.settings.settings import Settings

OFFSETS_TOPIC: Final = "__consumer_offsets"
TRANSACTIONS_TOPIC: Final = "__transaction_state"


def internal_topics(settings: Settings) -> dict[str, CreateTopicsRequest.CreatableTopic]:
    """The request that creates each internal topic, by name."""
    return {
        OFFSETS_TOPIC: _topic(
            OFFSETS_TOPIC,
            settings,
            "offsets.topic",
            {"compression.type": "producer"},
        ),
        TRANSACTIONS_TOPIC: _topic(
            TRANSACTIONS_TOPIC,
            settings,
            "transaction.state.log",
            {
                "unclean.leader.election.enable": "false",
                "compression.type": "uncompressed",
                "min.insync.replicas": str(settings.int("transaction.state.log.min.isr")),
            },
        ),
        SHARE_STATE_TOPIC: _share_state_topic(settings),
    }


def _share_state_topic(settings: Settings) -> CreateTopicsRequest.CreatableTopic:
    """A cluster whose offsets have fewer than three replicas may have no more brokers than that. So this topic follows
    them, unless its own settings are given.
    """
    prefix = "share.coordinator.state.topic"
    replicas, in_sync = settings.int(f"{prefix}.replication.factor"), settings.int(f"{prefix}.min.isr")
    of_offsets = settings.int("offsets.topic.replication.factor")
    if of_offsets < replicas and not settings.is_set(f"{prefix}.replication.factor"):
        replicas = of_offsets
        if not settings.is_set(f"{prefix}.min.isr"):
            in_sync = min(in_sync, replicas, settings.int("transaction.state.log.min.isr"))
    configs = {
        "cleanup.policy": "delete",
        "compression.type": "producer",
        "min.insync.replicas": str(in_sync),
        "retention.ms": "-1",
        "retention.bytes": "-1",  # Kafka leaves this to log.retention.bytes, which would delete state that is in use
    }
    topic = _topic(SHARE_STATE_TOPIC, settings, prefix, configs)
    topic.replication_factor = replicas
    return topic


def _topic(
    name: str, settings: Settings, prefix: str, configs: Mapping[str, str]
) -> CreateTopicsRequest.CreatableTopic:
    configs = {
        **configs,
        "cleanup.policy": configs.get("cleanup.policy", "compact"),
        "segment.bytes": str(settings.int(f"{prefix}.segment.bytes")),
    }
    return CreateTopicsRequest.CreatableTopic(
        name=name,
        num_partitions=settings.int(f"{prefix}.num.partitions"),
        replication_factor=settings.int(f"{prefix}.replication.factor"),
        configs=[
            CreateTopicsRequest.CreatableTopicConfig(name=config, value=value) for config, value in configs.items()
        ],
    )
