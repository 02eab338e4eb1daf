"""The settings that are in effect for a share group.

A group's own value wins. Otherwise the broker's `group.share.*` applies. If a group's value was set when other bounds
applied, it is clamped to this broker's bounds. The image holds only values that parse (see `unusable_configs`).
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final, Literal

import msgspec

from barnabas.metadata.group_configs import group_configs
from barnabas.metadata.records import ResourceType

if TYPE_CHECKING:
    from barnabas.metadata.configs import ConfigsImage

EVERY_MEMBER: Final = 2**31 - 1
"""The default of `barnabas.share.min.readers`."""
_ASSIGNMENT_INTERVAL: Final = "group.share.assignment.interval.ms"
_MS_OF_UNIT: Final = {"D": 86_400_000, "H": 3_600_000, "M": 60_000, "S": 1_000}


class OffsetReset(msgspec.Struct, frozen=True):
    """Where a group starts in a partition that it has never read. `duration_ms` belongs to `by_duration`."""

    strategy: Literal["earliest", "latest", "by_duration"]
    duration_ms: int = 0


class ShareGroupSettings(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of one share group, with their defaults. An empty `dead_letter_topic` means that it has none."""

    session_timeout_ms: int = 45_000
    heartbeat_interval_ms: int = 5_000
    assignment_interval_ms: int = 1_000
    min_readers: int = EVERY_MEMBER
    record_lock_duration_ms: int = 30_000
    delivery_count_limit: int = 5
    partition_max_record_locks: int = 2_000
    offset_reset: OffsetReset = OffsetReset("earliest")
    read_committed: bool = True
    renew_acknowledge_enable: bool = True
    dead_letter_topic: str = ""
    dead_letter_copies_record: bool = False


class ShareSettings:
    """Looks up the settings of share groups on one broker. `setting` returns a number from the broker's settings."""

    def __init__(self, setting: Callable[[str], int], broker_id: int, *, kafka_defaults: bool = False) -> None:
        self._kafka_defaults: Final = kafka_defaults
        self._setting: Final = setting
        self._broker_id: Final = broker_id
        self._configs: ConfigsImage | None = None
        self._found: dict[str | None, ShareGroupSettings] = {}
        """By group, for `_configs`. All groups that set nothing share the key None."""

    def of_group(self, configs: ConfigsImage, group_id: str) -> ShareGroupSettings:
        """The settings of a group. This is cheap enough to call for every request."""
        if configs is not self._configs:
            self._configs, self._found = configs, {}
        own = configs.of(ResourceType.GROUP, group_id)
        key = group_id if own else None
        if (found := self._found.get(key)) is None:
            found = self._found[key] = self._resolve(
                own, {**configs.of_all_brokers(), **configs.of_broker(self._broker_id)}
            )
        return found

    def _resolve(self, own: Mapping[str, str], of_broker: Mapping[str, str]) -> ShareGroupSettings:
        def text(name: str) -> str:
            return own.get(name, group_configs()[name].default_of(kafka_defaults=self._kafka_defaults)).strip()

        def number(name: str, altered: str | None = None) -> int:
            given = own.get(f"share.{name}", altered)
            if given is None:
                return self._setting(f"group.share.{name}")
            lowest, highest = self._setting(f"group.share.min.{name}"), self._setting(f"group.share.max.{name}")
            return min(max(int(given), lowest), highest)

        return ShareGroupSettings(
            session_timeout_ms=number("session.timeout.ms"),
            heartbeat_interval_ms=number("heartbeat.interval.ms"),
            assignment_interval_ms=number("assignment.interval.ms", of_broker.get(_ASSIGNMENT_INTERVAL)),
            min_readers=self._setting("barnabas.share.min.readers"),
            record_lock_duration_ms=number("record.lock.duration.ms"),
            delivery_count_limit=number("delivery.count.limit"),
            partition_max_record_locks=number("partition.max.record.locks"),
            offset_reset=_offset_reset(text("share.auto.offset.reset")),
            read_committed=text("share.isolation.level") == "read_committed",
            renew_acknowledge_enable=text("share.renew.acknowledge.enable").lower() == "true",
            dead_letter_topic=text("errors.deadletterqueue.topic.name"),
            dead_letter_copies_record=text("errors.deadletterqueue.copy.record.enable").lower() == "true",
        )


def _offset_reset(text: str) -> OffsetReset:
    if text == "earliest":
        return OffsetReset("earliest")
    if text == "latest":
        return OffsetReset("latest")
    parts = re.findall(r"([0-9.]+)([DHMS])", text)
    return OffsetReset("by_duration", round(sum(float(amount) * _MS_OF_UNIT[unit] for amount, unit in parts)))
