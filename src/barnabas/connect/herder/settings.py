"""The settings of a worker's group, and of its topics for configs and statuses."""

from __future__ import annotations

from barnabas.connect.api import SettingError, setting
from barnabas.connect.herder.groups import GroupSettings
from barnabas.connect.runtime.settings import WorkerSettings
from barnabas.service.topic_log import CompactedTopic


class HerderSettings(WorkerSettings):
    """With a `group.id` the worker is distributed."""

    config_storage_replication_factor: int | None = setting("The config topic's replicas.", default=None, minimum=-1)
    config_storage: dict[str, str] = setting("Its other settings.", default={})
    status_storage_replication_factor: int | None = setting("Its replicas.", default=None, minimum=-1)
    status_storage_partitions: int = setting("Its partitions.", default=5, minimum=-1)
    status_storage: dict[str, str] = setting("Its other settings.", default={})
    session_timeout_ms: int = setting(
        "How long a worker may be silent before the others take its tasks.", default=10_000, minimum=1
    )
    heartbeat_interval_ms: int = setting("How often it gives a sign of life.", default=3000, minimum=1)
    rebalance_timeout_ms: int = setting(
        "How long the group waits for a worker to stop tasks and join again.", default=60_000, minimum=1
    )
    scheduled_rebalance_max_delay_ms: int = setting(
        "How long the tasks of a worker that has gone wait for its return.", default=0, minimum=0
    )
    tracks_topics: bool = setting(
        "Whether to note the topics that each connector uses.", name="topic.tracking.enable", default=True
    )
    topic_tracking_allow_reset: bool = setting("Whether users may reset those notes.", default=True)

    def check(self) -> None:
        super().check()
        if self.group_id is None:
            return
        topics = {
            "config.storage.topic": self.config_storage_topic,
            "offset.storage.topic": self.offset_storage_topic,
            "status.storage.topic": self.status_storage_topic,
        }
        for name, topic in topics.items():
            if not topic:
                raise SettingError(name, "a worker in a group needs it")
            if list(topics.values()).count(topic) > 1:
                raise SettingError(name, "configs, offsets and statuses need a topic each")
        if self.heartbeat_interval_ms >= self.session_timeout_ms:
            raise SettingError("heartbeat.interval.ms", "it must be less than session.timeout.ms")
        if self.rebalance_timeout_ms <= self.task_shutdown_graceful_timeout_ms + self.heartbeat_interval_ms:
            raise SettingError(
                "rebalance.timeout.ms", "it must be more than task.shutdown.graceful.timeout.ms plus a heartbeat"
            )

    def group(self) -> GroupSettings | None:
        if self.group_id is None:
            return None
        times = (
            self.session_timeout_ms,
            self.heartbeat_interval_ms,
            self.rebalance_timeout_ms,
            self.scheduled_rebalance_max_delay_ms,
        )
        return GroupSettings(self.group_id, *(ms / 1000 for ms in times))

    def config_topic(self) -> CompactedTopic:
        return _compacted(self.config_storage_topic, 1, self.config_storage_replication_factor, self.config_storage)

    def status_topic(self) -> CompactedTopic:
        shape = (self.status_storage_partitions, self.status_storage_replication_factor)
        return _compacted(self.status_storage_topic, *shape, self.status_storage)


def _compacted(name: str | None, partitions: int, replicas: int | None, given: dict[str, str]) -> CompactedTopic:
    assert name is not None
    configs = {key: value for key, value in given.items() if key not in ("topic", "partitions", "replication.factor")}
    return CompactedTopic(name, partitions, replicas, configs)
