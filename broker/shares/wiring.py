"""Makes a broker's share partitions and sessions at the first request, and shows them on `/metrics`."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from barnabas.broker.shares.retention import QueueRetention
from barnabas.broker.shares.statistics import KINDS, ShareStatistics
from barnabas.runtime.late_imports import import_late
from barnabas.server.configs.reconfiguration import DEAD_LETTER_CREATION, DEAD_LETTER_PREFIX

if TYPE_CHECKING:
    from collections.abc import Callable

    from barnabas.broker.channels.forwarding import Forwarder
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.coordinators.share_states import ShareStates
    from barnabas.broker.shares.shares import Shares
    from barnabas.replicated.share_state.values import ShareKey
    from barnabas.runtime.monitoring.metrics import Metrics
    from barnabas.runtime.settings.settings import Settings


class ShareDelivery:
    def __init__(self, context: BrokerContext, states: ShareStates, forwarder: Forwarder) -> None:
        self._context: Final = context
        self._states: Final = states
        self._forwarder: Final = forwarder
        self._statistics: Final = ShareStatistics()
        self._shares: Shares | None = None
        self.retention: Final = QueueRetention(context, states)
        context.changeable.add((DEAD_LETTER_CREATION, DEAD_LETTER_PREFIX).__contains__, _check_settings)
        self._add_metrics(context.metrics)

    @property
    def shares(self) -> Shares:
        if self._shares is None:
            make: type[Shares] = import_late("barnabas.broker.shares.shares").Shares
            self._shares = make(self._context, self._states, self._forwarder, self._statistics)
        return self._shares

    def in_flight(self, key: ShareKey) -> int:
        """The records that members hold in this partition. 0 if another broker leads it."""
        share = None if self._shares is None else self._shares.partitions.get(key)
        return 0 if share is None or share.ledger is None else share.ledger.locked

    def letter_obstacle(self, key: ShareKey) -> str | None:
        """Why this partition's dead letters wait, given that it has some and this broker leads it."""
        if self._shares is None or (share := self._shares.partitions.get(key)) is None:
            return "the partition's leader has changed, and writes the waiting dead letters only once a worker runs"
        return self._shares.dead_letters.obstacles.get(share)

    def _add_metrics(self, metrics: Metrics) -> None:
        counts = self._statistics
        metrics.gauge(
            "barnabas_share_sessions",
            "Share sessions, see group.share.max.share.sessions",
            lambda: 0 if self._shares is None else len(self._shares.sessions),
        )
        metrics.gauge(
            "barnabas_share_records_in_flight",
            "Records that the members of a share group hold, in the partitions that this broker leads",
            self._in_flight,
            ("group", "topic"),
        )
        metrics.counter("barnabas_share_deliveries", "Records delivered to share groups", lambda: counts.delivered)
        metrics.counter(
            "barnabas_share_acknowledgements",
            "Records that share consumers have acknowledged",
            lambda: {(kind,): count for kind, count in zip(KINDS, counts.acknowledged, strict=True)},
            ("kind",),
        )
        metrics.counter("barnabas_share_lock_timeouts", "Records whose lock has expired", lambda: counts.lock_timeouts)
        metrics.counter(
            "barnabas_share_dead_letters", "Records written to dead-letter topics", lambda: counts.dead_letters
        )
        metrics.counter(
            "barnabas_share_dead_letters_lost",
            "Records archived without a dead letter, because their group stopped naming a topic while they waited",
            lambda: counts.lost_dead_letters,
        )
        metrics.gauge(
            "barnabas_share_dead_letters_waiting",
            "Records whose dead letters cannot be written",
            self._waiting_letters,
            ("group", "topic"),
        )

    def _waiting_letters(self) -> dict[tuple[str, ...], float]:
        waiting: Counter[tuple[str, ...]] = Counter()
        for share in () if self._shares is None else self._shares.dead_letters.obstacles:
            for span in () if share.ledger is None else share.ledger.dead_letters():
                waiting[share.key.group_id, share.partition.topic] += span.end - span.first
        return dict(waiting)

    def _in_flight(self) -> dict[tuple[str, ...], float]:
        held: Counter[tuple[str, ...]] = Counter()
        for share in () if self._shares is None else self._shares.partitions.values():
            if share.ledger is not None:
                held[share.key.group_id, share.partition.topic] += share.ledger.locked
        return dict(held)


def _check_settings(settings: Settings) -> Callable[[], None]:
    """Dead letters read these settings each time, so there is nothing to apply."""
    settings.bool(DEAD_LETTER_CREATION)
    return lambda: None
