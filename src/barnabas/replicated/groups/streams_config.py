"""The configuration of streams groups: the node's, and each group's own GROUP configs (KIP-1071).

If a group's value was set when other bounds applied, it is clamped to this node's bounds.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import msgspec
from msgspec.structs import replace

from barnabas.replicated.groups.consumer_config import Bounded

STICKY: Final = "sticky"
"""The name of the only assignor."""
_INT32_MAX: Final = 0x7FFFFFFF


class StreamsConfig(msgspec.Struct, frozen=True, kw_only=True):
    """`max_size` is a number of members. `max_tasks` limits the active tasks of one group."""

    session_timeout_ms: Bounded = Bounded(45_000, 45_000, 60_000)
    heartbeat_interval_ms: Bounded = Bounded(5_000, 5_000, 15_000)
    assignment_interval_ms: Bounded = Bounded(1_000, 0, 15_000)
    initial_delay_ms: Bounded = Bounded(3_000, 0, _INT32_MAX)
    """How long an empty group waits for more members before its first assignment."""
    standby_replicas: Bounded = Bounded(0, 0, 2)
    rack_tags: tuple[str, ...] = ()
    """The client tags in which a task's standbys should differ from each other and from the active task."""
    max_size: int = _INT32_MAX
    max_tasks: int = 50_000
    broker_id: int = -1

    def of_broker(self, *layers: Mapping[str, str]) -> StreamsConfig:
        """The configuration with the values that requests have set for brokers. The first layer takes precedence."""
        for values in layers:
            if (text := values.get("group.streams.assignment.interval.ms")) is not None:
                return replace(self, assignment_interval_ms=self.assignment_interval_ms.set_to(text))
        return self

    def of_group(self, values: Mapping[str, str]) -> StreamsConfig:
        """The configuration of one group, with its own settings."""
        if not values:
            return self
        tags = values.get("streams.rack.aware.assignment.tags")
        return replace(
            self,
            session_timeout_ms=self.session_timeout_ms.set_to(values.get("streams.session.timeout.ms")),
            heartbeat_interval_ms=self.heartbeat_interval_ms.set_to(values.get("streams.heartbeat.interval.ms")),
            assignment_interval_ms=self.assignment_interval_ms.set_to(values.get("streams.assignment.interval.ms")),
            initial_delay_ms=self.initial_delay_ms.set_to(values.get("streams.initial.rebalance.delay.ms")),
            standby_replicas=self.standby_replicas.set_to(values.get("streams.num.standby.replicas")),
            rack_tags=self.rack_tags if tags is None else tuple(filter(None, map(str.strip, tags.split(",")))),
        )

    @property
    def for_assignor(self) -> dict[str, str]:
        """The settings that shape an assignment, as the group's record has them. A change raises the group's epoch."""
        settings = {"num.standby.replicas": str(self.standby_replicas.value)}
        if self.rack_tags:
            settings["rack.aware.assignment.tags"] = ",".join(self.rack_tags)
        return settings
