"""Reads the configuration of coordinators from a node's settings."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from math import ceil
from typing import TYPE_CHECKING, Final

from barnabas.metadata.share_settings import ShareSettings
from barnabas.replicated.groups.config import SHARE_ASSIGNOR, GroupConfig, ShareConfig
from barnabas.replicated.groups.consumer_config import ASSIGNOR_NAMES, Bounded, ConsumerConfig
from barnabas.replicated.groups.streams_config import STICKY, StreamsConfig
from barnabas.replicated.transactions.config import TransactionConfig
from barnabas.runtime.settings.settings import SettingsError

if TYPE_CHECKING:
    from barnabas.runtime.settings.settings import Settings

_MAX_IDLE_GROUPS: Final = 10_000
"""For the whole cluster. Each partition of the offsets topic keeps an equal part."""


def group_config(settings: Settings) -> GroupConfig:
    """The configuration of groups of both protocols. Raises `SettingsError` if it cannot work."""
    return GroupConfig(
        min_session_timeout_ms=settings.int("group.min.session.timeout.ms"),
        max_session_timeout_ms=settings.int("group.max.session.timeout.ms"),
        initial_rebalance_delay=settings.seconds("group.initial.rebalance.delay.ms"),
        max_size=settings.int("group.max.size"),
        max_metadata_size=settings.int("offset.metadata.max.bytes"),
        retention_ms=settings.int("offsets.retention.minutes") * 60_000,
        max_idle_groups=_max_idle_groups(settings),
        retention_check_interval=settings.seconds("offsets.retention.check.interval.ms"),
        consumer=consumer_config(settings),
        streams=streams_config(settings),
        share=share_config(settings),
    )


def _max_idle_groups(settings: Settings) -> int | None:
    if settings.is_set("offsets.retention.minutes") or settings.kafka_defaults:
        return None
    return ceil(_MAX_IDLE_GROUPS / settings.int("offsets.topic.num.partitions"))


def consumer_config(settings: Settings) -> ConsumerConfig:
    """The configuration of groups of the new protocol (KIP-848). Raises `SettingsError` if it cannot work."""
    config = ConsumerConfig(
        session_timeout_ms=_bounded(settings, "session.timeout.ms"),
        heartbeat_interval_ms=_bounded(settings, "heartbeat.interval.ms"),
        assignment_interval_ms=_bounded(settings, "assignment.interval.ms"),
        max_size=settings.int("group.consumer.max.size"),
        broker_id=settings.int("node.id"),
        classic_max_size=settings.int("group.max.size"),
        assignors=tuple(settings.list("group.consumer.assignors")),
        migration_policy=settings.str("group.consumer.migration.policy").lower(),
    )
    mistakes = list(_mistakes(config, settings))
    if mistakes:
        raise SettingsError(mistakes)
    return config


def share_config(settings: Settings) -> ShareConfig:
    """The configuration of share groups (KIP-932).

    A broker with an unknown assignor starts, as it did before it had share groups. It refuses their members.
    """
    known = ([SHARE_ASSIGNOR], ["org.apache.kafka.coordinator.group.assignor.SimpleAssignor"])
    lookup = ShareSettings(settings.int, settings.int("node.id"), kafka_defaults=settings.kafka_defaults)
    return ShareConfig(
        max_size=settings.int("group.share.max.size"),
        has_assignor=settings.list("group.share.assignors") in known,
        settings_of=lookup.of_group,
    )


def streams_config(settings: Settings) -> StreamsConfig:
    """The configuration of streams groups (KIP-1071). Raises `SettingsError` if it cannot work."""
    delay_ms = settings.int("group.streams.initial.rebalance.delay.ms")
    config = StreamsConfig(
        session_timeout_ms=_bounded(settings, "session.timeout.ms", "streams"),
        heartbeat_interval_ms=_bounded(settings, "heartbeat.interval.ms", "streams"),
        assignment_interval_ms=_bounded(settings, "assignment.interval.ms", "streams"),
        initial_delay_ms=StreamsConfig().initial_delay_ms.set_to(str(delay_ms)),
        standby_replicas=Bounded(
            settings.int("group.streams.num.standby.replicas"), 0, settings.int("group.streams.max.standby.replicas")
        ),
        rack_tags=tuple(settings.list("group.streams.rack.aware.assignment.tags")),
        max_size=settings.int("group.streams.max.size"),
        max_tasks=settings.int("barnabas.streams.max.tasks"),
        broker_id=settings.int("node.id"),
    )
    mistakes = {}
    assignors = {name.rpartition(".")[2] for name in settings.list("group.streams.assignors")}
    if assignors not in ({STICKY}, {"StickyTaskAssignor"}):  # Apache Kafka also accepts the name of the class
        mistakes["group.streams.assignors"] = f"the only assignor is {STICKY}"
    interval = config.assignment_interval_ms
    if not interval.lowest <= interval.value <= interval.highest:  # a running broker can change this one
        mistakes["group.streams.assignment.interval.ms"] = (
            f"{interval.value} is not between the broker's bounds, {interval.lowest} and {interval.highest}"
        )
    if mistakes:
        raise SettingsError([f"{settings.place(name)}: {name}: {mistake}" for name, mistake in mistakes.items()])
    return config


def check_assignment_interval(settings: Settings) -> Callable[[], None]:
    """Raises `SettingsError` if it is out of bounds. There is nothing to apply: groups read it from the metadata."""
    group_config(settings)
    return lambda: None


def transaction_config(settings: Settings) -> TransactionConfig:
    """The configuration of the transaction coordinator."""
    return TransactionConfig(
        abort_interval=settings.seconds("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
        id_expiration_ms=settings.int("transactional.id.expiration.ms"),
        expiration_interval=settings.seconds("transaction.remove.expired.transaction.cleanup.interval.ms"),
    )


def _bounded(settings: Settings, name: str, kind: str = "consumer") -> Bounded:
    return Bounded(
        settings.int(f"group.{kind}.{name}"),
        settings.int(f"group.{kind}.min.{name}"),
        settings.int(f"group.{kind}.max.{name}"),
    )


def _mistakes(config: ConsumerConfig, settings: Settings) -> Iterator[str]:
    for name in sorted({*config.assignors} - {*ASSIGNOR_NAMES}):
        origin, known = settings.place("group.consumer.assignors"), ", ".join(ASSIGNOR_NAMES)
        yield f"{origin}: group.consumer.assignors: {name} is unknown; the known ones are {known}"
    if not config.assignors:
        yield f"{settings.place('group.consumer.assignors')}: group.consumer.assignors is empty"
    for name, bounded in (
        ("session.timeout.ms", config.session_timeout_ms),
        ("heartbeat.interval.ms", config.heartbeat_interval_ms),
        ("assignment.interval.ms", config.assignment_interval_ms),
    ):
        if not bounded.lowest <= bounded.value <= bounded.highest:
            names = [f"group.consumer.{bound}{name}" for bound in ("", "min.", "max.")]
            yield (
                f"{settings.place(*names)}: {names[0]} ({bounded.value}) is not between {names[1]} "
                f"({bounded.lowest}) and {names[2]} ({bounded.highest})"
            )
    if config.heartbeat_interval_ms.value >= config.session_timeout_ms.value:
        names = ["group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms"]
        yield f"{settings.place(*names)}: {names[0]} must be less than {names[1]}"
