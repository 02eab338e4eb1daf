"""The input to all decisions: the image with everything replayed so far, the brokers' reports, and the configuration.

Handlers read it and change nothing; `Controller` replaces `image` when records are replayed.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from barnabas.controller.config import ControllerConfig
from barnabas.controller.state.broker_loads import BrokerLoads
from barnabas.controller.state.broker_sessions import Heartbeats
from barnabas.controller.state.suspicions import Suspicions
from barnabas.controller.state.young_topics import YoungTopics
from barnabas.metadata.cluster import BrokerRegistration
from barnabas.metadata.configs import ConfigsImage
from barnabas.metadata.image import EMPTY_IMAGE, MetadataImage
from barnabas.metadata.placement.new_partitions import Randomness
from barnabas.metadata.records import DIRECTORY_LOST
from barnabas.metadata.replication_defaults import BY_REPLICAS, follows_replicas
from barnabas.metadata.topic_configs import (
    MIN_INSYNC_REPLICAS,
    UNCLEAN_LEADER_ELECTION_ENABLE,
    BrokerConfigs,
    effective_value,
)
from barnabas.metadata.topics import PartitionImage, Topic
from barnabas.protocol.errors import ErrorCode, WireError


class TopicSettings(msgspec.Struct, frozen=True):
    """The settings of a topic that matter for elections.

    `min_isr` is the configured value. `min_in_sync` says what it means for a partition.
    """

    min_isr: int
    unclean_elections: bool


class ControllerState:
    """`new_uuid` gives 16 random bytes, `random` places replicas."""

    __slots__ = (
        "_settings",
        "_settings_of",
        "committed_image",
        "config",
        "first_epoch",
        "heartbeats",
        "image",
        "loads",
        "new_uuid",
        "next_offset",
        "random",
        "suspicions",
        "young_topics",
    )

    def __init__(self, config: ControllerConfig, random: Randomness, new_uuid: Callable[[], bytes]) -> None:
        self.config = config
        self.random = random
        self.new_uuid = new_uuid
        self.image: MetadataImage = EMPTY_IMAGE
        self.committed_image: MetadataImage = EMPTY_IMAGE
        """For responses that do not have to wait until `image` is committed."""
        self.heartbeats = Heartbeats(config.session_timeout, config.reconnect_grace)
        self.suspicions = Suspicions(config.node_id)
        self.loads = BrokerLoads(None if config.balancer is None else config.balancer.interval)
        self.young_topics = YoungTopics()
        self.first_epoch = 0
        """The quorum's epoch in which the metadata log begins."""
        self.next_offset = 0
        """The offset that the first record of the next decision gets."""
        self._settings: dict[bytes, TopicSettings] = {}
        self._settings_of: ConfigsImage = self.image.configs

    def registered(self, broker_id: int, broker_epoch: int) -> BrokerRegistration:
        """The broker's registration. Raises STALE_BROKER_EPOCH unless it is registered with this epoch."""
        broker = self.image.cluster.broker(broker_id)
        if broker is None:
            raise WireError(ErrorCode.STALE_BROKER_EPOCH, f"No broker registration found for broker id {broker_id}")
        if broker.epoch != broker_epoch:
            raise WireError(
                ErrorCode.STALE_BROKER_EPOCH,
                f"Expected broker epoch {broker.epoch}, but got broker epoch {broker_epoch}",
            )
        return broker

    def may_lead(self, partition: PartitionImage, broker_id: int) -> bool:
        """Whether the broker can serve the partition: it is active, and the directory of its replica works."""
        broker = self.image.cluster.broker(broker_id)
        return broker is not None and broker.active and self.has_replica(broker, partition)

    def has_replica(self, broker: BrokerRegistration, partition: PartitionImage) -> bool:
        """Whether the broker's replica is in a working log directory.

        The first release did not learn where a replica went after its disk was replaced. Its metadata still names the
        old directory, although the replica is in sync again. Such a replica is in the ISR, and not only because an ISR
        keeps its last member. A replica whose directory has really failed is marked with `DIRECTORY_LOST`
        (`controller/brokers/directories.py`).
        """
        directory = partition.directory(broker.id)
        if broker.has_directory(directory):
            return True
        rejoined = broker.id in partition.isr and (len(partition.isr) > 1 or self.image.features.elr_enabled)
        return rejoined and directory != DIRECTORY_LOST

    def broker_configs(self, configs: ConfigsImage | None = None) -> BrokerConfigs:
        """The configuration from which topics take their defaults: this controller's, and that of all brokers.

        With `configs`, as if that were the configuration.
        """
        configs, config = configs or self.image.configs, self.config
        return BrokerConfigs(configs.of_broker(config.node_id), configs.of_all_brokers(), config.static_configs)

    def settings(self, topic: Topic) -> TopicSettings:
        """The settings of a topic that elections need."""
        if self._settings_of is not self.image.configs:
            self._settings_of = self.image.configs
            self._settings = {}
        found = self._settings.get(topic.id)
        if found is None:
            found = self._settings[topic.id] = self.settings_with(topic, self.image.configs)
        return found

    def settings_with(self, topic: Topic, configs: ConfigsImage) -> TopicSettings:
        """Like `settings`, but with this configuration."""
        own = configs.of_topic(topic.name)
        brokers = self.broker_configs(configs)
        is_unset = follows_replicas(self.image.features, configs, own)
        return TopicSettings(
            min_isr=BY_REPLICAS if is_unset else int_of(effective_value(MIN_INSYNC_REPLICAS, own, brokers)),
            unclean_elections=effective_value(UNCLEAN_LEADER_ELECTION_ENABLE, own, brokers) is True,
        )


def int_of(value: object) -> int:
    """The value of a setting that is an integer."""
    assert isinstance(value, int)
    return value
