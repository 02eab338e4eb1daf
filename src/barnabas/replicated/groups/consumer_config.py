"""The configuration of groups of the new protocol: the node's, and each group's own GROUP configs (KIP-848).

A group's own settings are in the metadata, under its id. If a value was set when other bounds applied, it is clamped to
this node's bounds.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import msgspec
from msgspec.structs import replace

ASSIGNOR_NAMES: Final = ("uniform", "range")
"""The names in `ASSIGNORS`, which is imported only when the first group needs it."""
_UPGRADE: Final = ("bidirectional", "upgrade")
_DOWNGRADE: Final = ("bidirectional", "downgrade")


class Bounded(msgspec.Struct, frozen=True):
    """A time in ms that a group may set for itself, within bounds."""

    value: int
    lowest: int
    highest: int

    def set_to(self, text: str | None) -> Bounded:
        """The group's own value, if it has one."""
        return self if text is None else replace(self, value=min(max(int(text), self.lowest), self.highest))


class ConsumerConfig(msgspec.Struct, frozen=True, kw_only=True):
    """`max_size` and `classic_max_size` are numbers of members. Groups that choose no assignor get the first of
    `assignors`.
    """

    session_timeout_ms: Bounded = Bounded(45_000, 45_000, 60_000)
    heartbeat_interval_ms: Bounded = Bounded(5_000, 5_000, 15_000)
    assignment_interval_ms: Bounded = Bounded(1_000, 0, 15_000)
    """The shortest time between two targets of a group, so that members that join together are assigned together."""
    max_size: int = 0x7FFFFFFF
    classic_max_size: int = 0x7FFFFFFF
    assignors: tuple[str, ...] = ASSIGNOR_NAMES
    migration_policy: str = "bidirectional"
    broker_id: int = -1

    def of_broker(self, *layers: Mapping[str, str]) -> ConsumerConfig:
        """The configuration with the values that requests have set for brokers. The first layer takes precedence."""
        for values in layers:
            if (text := values.get("group.consumer.assignment.interval.ms")) is not None:
                return replace(self, assignment_interval_ms=self.assignment_interval_ms.set_to(text))
        return self

    def of_group(self, values: Mapping[str, str]) -> ConsumerConfig:
        """The configuration of one group, with its own settings."""
        if not values:
            return self
        return replace(
            self,
            session_timeout_ms=self.session_timeout_ms.set_to(values.get("consumer.session.timeout.ms")),
            heartbeat_interval_ms=self.heartbeat_interval_ms.set_to(values.get("consumer.heartbeat.interval.ms")),
            assignment_interval_ms=self.assignment_interval_ms.set_to(values.get("consumer.assignment.interval.ms")),
        )

    @property
    def upgrades(self) -> bool:
        """Whether a classic group becomes a consumer group when a member of the new protocol joins."""
        return self.migration_policy in _UPGRADE

    @property
    def downgrades(self) -> bool:
        """Whether a consumer group becomes a classic one when only members of the classic protocol are left."""
        return self.migration_policy in _DOWNGRADE

    @property
    def mixes(self) -> bool:
        """Whether members of both protocols may be in one group."""
        return self.upgrades or self.downgrades
