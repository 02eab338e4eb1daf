"""Keeps the default retention away from a queue's unfinished jobs, and from its dead letters.

A topic is a queue if a group names `dlq.TOPIC` for its dead letters. Other share groups hold nothing back, so a
forgotten reader does not fill the disks. Only leaders apply retention. Each asks the share coordinator first.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from barnabas.metadata.group_configs import DEAD_LETTER_TOPIC
from barnabas.metadata.records import ResourceType
from barnabas.metadata.topic_configs import ConfigSource, effective_config, effective_value
from barnabas.protocol.errors import WireError
from barnabas.replicated.share_state.values import NO_START_OFFSET, ShareKey, StateSummary
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.coordinators.share_states import ShareStates
    from barnabas.broker.partitions.partition import Partition

log = get_logger(__name__)

OPT_IN: Final = "errors.deadletterqueue.group.enable"


class QueueRetention:
    def __init__(self, context: BrokerContext, states: ShareStates) -> None:
        self._context: Final = context
        self._states: Final = states

    def expire(self, partition: Partition, start: int) -> None:
        """Retention would let the log start at this offset. Delete those records before it that no queue needs."""
        groups: list[str] = []
        if start > partition.log.log_start_offset and self._has_default_retention(partition):
            own = self._context.image().configs.of_topic(partition.topic)
            if effective_value(OPT_IN, own, self._context.config_view.broker_configs()):
                return
            groups = self._groups_of(partition.topic)
        if not groups:
            self._context.replicas.log_starts.move_to(partition, start)
        waiting, starts, epoch = set(groups), list[int](), partition.leader_epoch

        def told(group: str, summary: StateSummary | WireError) -> None:
            if isinstance(summary, WireError):
                log.warning("retention of a queue must wait", topic=partition.topic, group=group, reason=str(summary))
                return
            waiting.remove(group)
            if summary.start_offset != NO_START_OFFSET:
                starts.append(summary.start_offset)
            # A deleted group keeps its settings. So one without state counts only while no other has begun.
            if starts and not waiting and partition.leader_epoch == epoch:
                self._context.replicas.log_starts.move_to(partition, min(start, *starts))

        for group in groups:
            self._states.summarize(ShareKey(group, *partition.key), partial(told, group))

    def _has_default_retention(self, partition: Partition) -> bool:
        context = self._context
        if context.settings.kafka_defaults or partition.log.config.retention_bytes >= 0:
            return False
        own, brokers = context.image().configs.of_topic(partition.topic), context.config_view.broker_configs()
        return effective_config("retention.ms", own, brokers).source is ConfigSource.DEFAULT_CONFIG

    def _groups_of(self, topic: str) -> list[str]:
        configs, letters = self._context.image().configs, f"dlq.{topic}"
        if not configs.of_topic(letters):  # spares most topics the search
            return []
        groups = sorted(configs.names(ResourceType.GROUP))
        return [each for each in groups if configs.of(ResourceType.GROUP, each).get(DEAD_LETTER_TOPIC) == letters]
