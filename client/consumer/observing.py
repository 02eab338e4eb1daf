"""The consumer's methods for statistics, health and traces."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Any

import trio

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.columns import Columns
from barnabas.client.consumer.health import NOT_OPEN, ConsumerHealth, HealthCheck
from barnabas.client.consumer.parts import ConsumerParts
from barnabas.client.positions import ConsumerRecord, K, Place, Position, V
from barnabas.client.retries import next_round

if TYPE_CHECKING:
    from barnabas.client.spans import Spans
    from barnabas.client.statistics import ConsumerStatistics, PartitionStatistics

Traceable = ConsumerRecord[Any, Any] | Columns[Any, Any] | Sequence[ConsumerRecord[Any, Any]]
"""A record, columns, or a list of records."""


@checked_arguments
class Observing(ConsumerParts[K, V]):
    """A part of `Consumer`."""

    _spans: Spans | None = None
    _health_check: HealthCheck
    _health_clock: Callable[[], float]
    """The event loop's clock, in a form that other threads can read."""

    def traced(self, records: Traceable) -> AbstractContextManager[None]:
        """`with consumer.traced(record):` continues the producer's trace in the block, as an OpenTelemetry span.

        The span for a list or for columns links to the records' traces. Does nothing unless the consumer traces.
        """
        return nullcontext() if self._spans is None else self._spans.processing(records)

    def health(self) -> ConsumerHealth:
        """Whether heartbeats, fetches and your work on records all make progress, for example for a Kubernetes probe.

        An idle topic and a rebalance are healthy. This never blocks and asks no broker, and any thread may call it.
        """
        if not self._reading.is_open:
            return NOT_OPEN
        return self._health_check.look(
            self._health_clock(),
            heartbeat=None if self._membership is None else self._membership.progress,
            fetch=self._fetching.progress,
            record=self._reading.progress,
            failure=self._reading.failure,
        )

    async def _watch_health(self) -> None:
        """The consumers of our services rest when idle. They have health checks of their own."""
        while not self._fetch_task.wait_at_rest:
            await trio.sleep_until(next_round(trio.current_time(), self._health_check.interval))
            self.health()

    def statistics(self) -> ConsumerStatistics:
        """The consumer's figures, with its lag as the last fetches have shown it. No broker is asked."""
        from barnabas.client.statistics import ConsumerStatistics  # noqa: PLC0415 - saves 5 ms at start

        fetched, group = self._fetching.counts, self._membership
        return ConsumerStatistics(
            self.cluster.statistics().brokers,
            records_fetched=fetched.records,
            bytes_fetched=fetched.size,
            fetch_retries=fetched.retries,
            buffered_bytes=self._fetching.buffered,
            rebalances=0 if group is None else group.counts.rebalances,
            partitions_lost=0 if group is None else group.counts.partitions_lost,
            commits=0 if group is None else group.counts.commits,
            commits_failed=0 if group is None else group.counts.commits_failed,
            partitions={position.place: self._statistics_of(position) for position in self._fetching.positions},
        )

    def _statistics_of(self, position: Position) -> PartitionStatistics:
        from barnabas.client.statistics import PartitionStatistics  # noqa: PLC0415 - saves 5 ms at start

        offset, start, high, stable = (None if at < 0 else at for at in (position.offset, *position.log_offsets))
        return PartitionStatistics(offset, start, high, stable, self._lag_of(position), position.paused)

    def _lags_and_positions(self) -> dict[Place, tuple[int | None, int | None]]:
        """A cheap part of `statistics`."""
        return {it.place: (self._lag_of(it), None if it.offset < 0 else it.offset) for it in self._fetching.positions}

    def _lag_of(self, position: Position) -> int | None:
        _, high, stable = position.log_offsets
        end = stable if self._read_committed else high
        return None if position.offset < 0 or end < 0 else max(end - position.offset, 0)
