"""The coordinators' metrics, computed when `/metrics` is requested, and their log lines."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

from barnabas.replicated.groups.events import (
    GroupEvent,
    MemberExpired,
    OffsetsCommitted,
    OffsetsDeleted,
    OffsetsExpired,
    Rebalanced,
    TooManyIdleGroups,
)
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.coordinators.coordinators import Coordinators
    from barnabas.replicated.groups.machine import GroupCoordinator
    from barnabas.runtime.monitoring.metrics import Metrics, Reading

log = get_logger(__name__)

_KIND: Final = ("kind",)
_TYPES: Final = ("classic", "consumer", "share", "streams")
_STATES: Final[list[tuple[str, ...]]] = [
    *[("classic", state) for state in ("Empty", "PreparingRebalance", "CompletingRebalance", "Stable")],
    *[("consumer", state) for state in ("Empty", "Assigning", "Reconciling", "Stable")],
    *[("share", state) for state in ("Empty", "Stable")],
    *[("streams", state) for state in ("Empty", "NotReady", "Assigning", "Reconciling", "Stable")],
]
"""Types of groups with their states. All are reported, even if no group is in that state."""


def add_coordinator_metrics(metrics: Metrics, all_kinds: Sequence[Coordinators[Any]]) -> None:
    """The metrics that coordinators of all kinds have."""

    def by_kind(read: Callable[[Coordinators[Any]], float]) -> Callable[[], Reading]:
        return lambda: {(coordinators.kind.name,): read(coordinators) for coordinators in all_kinds}

    metrics.gauge(
        "barnabas_coordinator_shards",
        "Partitions of the coordinators' topics that this broker coordinates",
        by_kind(lambda coordinators: sum(1 for _ in coordinators.shards())),
        _KIND,
    )
    metrics.gauge(
        "barnabas_coordinator_shards_loading",
        "Partitions of the coordinators' topics that this broker leads, but does not coordinate yet",
        by_kind(lambda coordinators: coordinators.loading_count),
        _KIND,
    )
    metrics.counter(
        "barnabas_coordinator_loads",
        "Partitions of the coordinators' topics that were loaded",
        by_kind(lambda coordinators: coordinators.load_statistics.loads),
        _KIND,
    )
    metrics.counter(
        "barnabas_coordinator_load_seconds",
        "Seconds from winning the leadership until the coordinator was ready, of all loads together",
        by_kind(lambda coordinators: coordinators.load_statistics.seconds),
        _KIND,
    )
    metrics.counter(
        "barnabas_coordinator_loaded_records",
        "Records replayed while loading",
        by_kind(lambda coordinators: coordinators.load_statistics.records),
        _KIND,
    )
    metrics.counter(
        "barnabas_coordinator_failures",
        "Coordinators that failed or could not be loaded; they are started again",
        by_kind(lambda coordinators: coordinators.load_statistics.failures),
        _KIND,
    )
    metrics.gauge(
        "barnabas_coordinator_waiting",
        "Decisions waiting for their records to be committed",
        by_kind(lambda coordinators: sum(shard.waiting for shard in coordinators.shards())),
        _KIND,
    )


class GroupStatistics:
    """Counts the events of groups since the process started, and logs the rarer ones."""

    __slots__ = ("committed", "deleted", "expired", "expired_members", "rebalances")

    def __init__(self) -> None:
        self.rebalances: Final[Counter[str]] = Counter(dict.fromkeys(_TYPES, 0))
        """By group type, as is `expired_members`."""
        self.expired_members: Final[Counter[str]] = Counter(dict.fromkeys(_TYPES, 0))
        self.committed = 0
        """This and the next two count offsets."""
        self.expired = 0
        self.deleted = 0

    def __call__(self, event: GroupEvent) -> None:
        match event:
            case OffsetsCommitted():
                self.committed += event.count
            case Rebalanced(group_id, kind, epoch, members):
                self.rebalances[kind] += 1
                log.info("group rebalanced", group=group_id, type=kind, epoch=epoch, members=members)
            case MemberExpired(group_id, kind, member_id, reason):
                self.expired_members[kind] += 1
                log.info("member expired", group=group_id, type=kind, member=member_id, reason=reason)
            case OffsetsExpired(group_id, count):
                self.expired += count
                log.info("offsets expired", group=group_id, count=count)
            case TooManyIdleGroups(count, limit):
                log.warning(
                    "the groups that have been idle longest lose their offsets",
                    groups=count,
                    kept=limit,
                    advice="delete the groups that nobody needs, or set offsets.retention.minutes",
                )
            case OffsetsDeleted(group_id, count):
                self.deleted += count
                log.info("offsets deleted", group=group_id, count=count)


def add_group_metrics(metrics: Metrics, groups: Coordinators[GroupCoordinator], happened: GroupStatistics) -> None:
    """The metrics of groups."""

    def by_state() -> Reading:
        counts: dict[tuple[str, ...], float] = dict.fromkeys(_STATES, 0)
        for shard in groups.shards():
            for group in shard.machine.groups.values():
                key = group.type, group.state_name
                counts[key] = counts.get(key, 0) + 1
        return counts

    metrics.gauge("barnabas_groups", "Groups that this broker coordinates", by_state, ("type", "state"))
    metrics.gauge(
        "barnabas_group_offsets",
        "Committed offsets that this broker keeps",
        lambda: sum(len(shard.machine.offsets) for shard in groups.shards()),
    )
    _add_what_happened(metrics, happened)


def _add_what_happened(metrics: Metrics, happened: GroupStatistics) -> None:
    metrics.counter(
        "barnabas_group_rebalances",
        "Rebalances: new generations or epochs for which partitions were assigned",
        lambda: {(kind,): count for kind, count in happened.rebalances.items()},
        ("type",),
    )
    metrics.counter(
        "barnabas_group_members_expired",
        "Members removed because they were silent for too long",
        lambda: {(kind,): count for kind, count in happened.expired_members.items()},
        ("type",),
    )
    metrics.counter("barnabas_group_offset_commits", "Offsets committed", lambda: happened.committed)
    metrics.counter("barnabas_group_offset_expirations", "Offsets that expired", lambda: happened.expired)
    metrics.counter("barnabas_group_offset_deletions", "Offsets deleted by request", lambda: happened.deleted)
