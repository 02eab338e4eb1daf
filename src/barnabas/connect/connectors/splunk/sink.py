"""The Splunk sink. It drives an `Outbox`, which has the rules."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Final

import trio

from barnabas.connect.api import RetriableError, Sink, TopicPartition
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.splunk.collector import Collector
from barnabas.connect.connectors.splunk.events import Events
from barnabas.connect.connectors.splunk.outbox import Limits, Outbox
from barnabas.connect.connectors.splunk.settings import SplunkSettings
from barnabas.connect.data import SinkRecord
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)
_LONGEST_CALL: Final = 20.0
"""Seconds. The task has to visit its consumer, or it loses its partitions."""
_SHORT_POLL: Final = 0.5
"""Seconds between polls while the task can do nothing else."""
_LAST_WAIT: Final = 2.0
_STUCK: Final = (
    "Splunk has not confirmed events that were sent twice. Check its indexing queues, and that a load balancer has "
    "sticky sessions"
)


class SplunkSink(Sink[SplunkSettings]):
    """Sends records to Splunk's HTTP Event Collector."""

    _collector: Collector | None = None

    async def validate(self) -> None:
        collector = Collector(self.settings, self.now)
        try:
            if not self.settings.splunk_validation_disable:
                await collector.try_out()
        finally:
            await collector.close()

    async def start(self) -> None:
        settings = self.settings
        limits = Limits(
            settings.splunk_hec_max_batch_size,
            settings.splunk_hec_max_batch_bytes,
            settings.splunk_hec_max_outstanding_events,
            settings.buffer_memory,
            settings.splunk_hec_event_timeout,
        )
        self._outbox = Outbox(limits, needs_acks=settings.splunk_hec_ack_enabled, is_tolerant=self.context.tolerant)
        self._events = Events(settings, self.context.connector)
        self._warn = once_a_field(self.context.connector)
        self._collector = Collector(settings, self.now)
        self._held: TopicPartition | None = None
        """The outbox has the records of this partition's last `put`, which the worker will offer again."""
        self._poll_at = self.now() + settings.splunk_hec_ack_poll_interval
        self._is_stuck = False
        self._may_fail = False
        """Whether all before a bad record is committed, so that a restart repeats none of it."""
        if unused := settings.unused():
            _log.warning("settings have no effect in this mode", connector=self.context.connector, settings=unused)

    async def stop(self) -> None:
        if self._collector is not None:
            await self._collector.close()

    def now(self) -> float:
        return time.monotonic()

    async def close(self, partitions: Sequence[TopicPartition]) -> None:
        self._outbox.drop(partitions)
        self._held = None if self._held in partitions else self._held
        self._may_fail = self._may_fail and bool(self._outbox.bad)

    async def put(self, records: Sequence[SinkRecord]) -> None:
        partition = records[0].original_topic, records[0].original_partition
        if partition != self._held:
            await self._make_room()
            self._add(partition, records)
        self._held = partition
        await self._send()
        self._held = None

    async def tick(self) -> None:
        outbox, now = self._outbox, self.now()
        if now >= self._poll_at or outbox.bad or outbox.is_overdue(now):
            await self._poll()
            if count := outbox.expire(now):
                _log.warning("unconfirmed events are sent again", connector=self.context.connector, events=count)
        await self._send()
        self._is_stuck = outbox.is_stuck
        if self._is_stuck:
            raise RetriableError(_STUCK, after=self.settings.splunk_hec_ack_poll_interval)

    async def flush(self, offsets: Mapping[TopicPartition, int]) -> Mapping[TopicPartition, int]:
        await self._poll()
        deadline = trio.current_time() + _LAST_WAIT
        while self.context.stopping and self._outbox.awaited() and trio.current_time() < deadline:
            await trio.sleep(_SHORT_POLL)
            await self._poll()
        self._may_fail = bool(self._outbox.bad) and not self._outbox.count
        return self._outbox.safe(offsets)

    def _add(self, partition: TopicPartition, records: Sequence[SinkRecord]) -> None:
        events, event_of = [], self._events.of
        for record in records:
            if record.value in (None, "", b""):
                self._warn("tombstones and empty values are skipped: Splunk has no empty events", partition[0])
                continue
            try:
                events.append(event_of(record))
            except (ValueError, TypeError, RecursionError) as error:
                self._outbox.refuse(record, error.with_traceback(None))
                if not self.context.tolerant:
                    break
        self._outbox.add(partition, events)

    async def _make_room(self) -> None:
        """While `put` is held back, the worker calls no `tick`."""
        outbox, deadline = self._outbox, trio.current_time() + _LONGEST_CALL
        while outbox.is_full or outbox.bad or self._is_stuck or outbox.next_batch():
            await self._poll()
            await self.tick()
            if outbox.bad:
                raise RetriableError("a record is bad, and the events before it are not committed yet", after=1)
            if not outbox.is_full:
                return
            if self.context.stopping or trio.current_time() >= deadline:
                raise RetriableError(f"Splunk has yet to confirm {outbox.count} events", after=_SHORT_POLL)
            await trio.sleep(_SHORT_POLL)

    async def _send(self) -> None:
        assert self._collector is not None
        outbox, deadline = self._outbox, trio.current_time() + _LONGEST_CALL
        self._report()
        while (batch := outbox.next_batch()) is not None:
            outbox.handle(*await self._collector.send(batch), self.now())
            self._report()
            if outbox.next_batch() is not None and (self.context.stopping or trio.current_time() > deadline):
                raise RetriableError("Splunk takes events slowly", after=0)

    async def _poll(self) -> None:
        assert self._collector is not None
        self._poll_at = self.now() + self.settings.splunk_hec_ack_poll_interval
        for channel, ids in (await self._collector.confirmed(self._outbox.awaited())).items():
            self._outbox.confirm(channel, ids)

    def _report(self) -> None:
        bad = self._outbox.bad
        if self.context.tolerant or self._may_fail:
            for record, error in sorted(bad, key=lambda each: each[0].offset):
                self.context.report(record, error)
            bad.clear()
        elif bad and not self._outbox.count:
            self.context.request_commit()
