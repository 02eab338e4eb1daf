"""Reads changelogs and the topics of global tables, with one consumer for all of them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Final

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.columns import Columns
from barnabas.client.consumer import Consumer
from barnabas.client.errors import BrokerError, LogTruncated
from barnabas.client.statistics import PartitionStatistics
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition
from barnabas.streams.runtime.counts import Counts
from barnabas.streams.runtime.group import FETCH_WAIT
from barnabas.streams.runtime.settings import Settings
from barnabas.streams.runtime.waiting import LONG_WAIT, StartOver, Waiter, Wakeup
from barnabas.streams.status import Restore
from barnabas.streams.steps.batch import RawColumns

Apply = Callable[[RawColumns, int], Awaitable[None]]
"""Takes committed records, maybe none, and the offset that follows them."""

_AT_ONCE: Final = 10_000
_GONE: Final = (ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)


class Replica:
    """One partition that a store reads. Unless it `is_strict`, its end moves with the log's last stable offset."""

    def __init__(
        self, store: str, tp: TopicPartition, position: int, end: int, apply: Apply, *, is_strict: bool = False
    ) -> None:
        self.store: Final = store
        self.topic_partition: Final = tp
        self.apply: Final = apply
        self.position = position
        self.caught_up: Final = trio.Event()
        """Set when the position first reaches the end."""
        self._start: Final = position
        self._end = end
        self._is_strict: Final = is_strict
        self._stable: int | None = None
        self._moved_at = trio.current_time()
        self.moved(position)

    @property
    def progress(self) -> Restore:
        return Restore(self.store, self._start, self.position, max(self._end, self.position))

    @property
    def waits_for(self) -> str:
        """Empty unless it is behind and makes no progress."""
        topic, partition = self.topic_partition
        if self.position >= self._end:
            return ""
        if self._stable is not None and self.position >= self._stable:
            return f"an open transaction at offset {self._stable} of {topic}-{partition}"
        is_stuck = trio.current_time() - self._moved_at > LONG_WAIT
        return f"the record at offset {self.position} of {topic}-{partition}" if is_stuck else ""

    def moved(self, position: int, stable: int | None = None) -> None:
        """The store has all records before `position`, and the log's last stable offset is `stable`."""
        if position != self.position:
            self.position, self._moved_at = position, trio.current_time()
        self._stable = stable
        if stable is not None and not self._is_strict:
            self._end = stable
        if position >= self._end:
            self.caught_up.set()


class Restorer(Waiter):
    """Start `run`, and then say what to read with `following`."""

    def __init__(self, cluster: Cluster, settings: Settings, counts: Counts) -> None:
        super().__init__()
        self._counts: Final = counts
        self._consumer: Final = Consumer(
            cluster,
            auto_offset_reset="none",
            fetch_max_wait=FETCH_WAIT,
            client_rack=settings.client_rack,
            tracing=False,
        )
        self._consumer._rest_when_idle()
        self._replicas: Final[dict[TopicPartition, Replica]] = {}
        self._changed: Final = Wakeup()

    @contextmanager
    def following(self, replicas: Sequence[Replica]) -> Iterator[None]:
        """Feed these replicas during the block. The worker gets no work for them afterwards."""
        self._replicas.update({replica.topic_partition: replica for replica in replicas})
        self._changed.set()
        try:
            yield
        finally:
            for replica in filter(self._follows, replicas):
                del self._replicas[replica.topic_partition]
            self._changed.set()

    async def run(self) -> None:
        """Until cancelled. Raises StartOver if a log no longer has a store's offset."""
        async with self._consumer:
            try:
                while True:
                    await self.insist("the changelogs", self._follow)
            except (LogTruncated, BrokerError) as error:
                if isinstance(error, BrokerError) and error.code not in _GONE:
                    raise
                raise StartOver(str(error)) from error

    def _follows(self, replica: Replica) -> bool:
        return self._replicas.get(replica.topic_partition) is replica

    async def _follow(self) -> None:
        """Returns when the replicas have changed."""
        self._changed.clear()
        replicas = list(self._replicas.values())
        with self._changed.interrupts():
            await self._consumer.assign({replica.topic_partition: replica.position for replica in replicas})
            if not replicas:
                await trio.sleep_forever()
        fed = None
        while not self._changed.is_set:
            # A position may pass markers and aborted records, and the consumer returns nothing for those.
            columns, figures = self._consumer._fetched_columns(_AT_ONCE), self._consumer.statistics().partitions
            if columns is None and figures == fed:
                with self._changed.interrupts():
                    await self._consumer._next_fetch()
            else:
                fed = figures
                for replica in filter(self._follows, replicas):
                    await self._feed(replica, columns, figures[replica.topic_partition])

    async def _feed(self, replica: Replica, columns: RawColumns | None, figures: PartitionStatistics) -> None:
        position = replica.position if figures.position is None else figures.position
        if columns is None or (columns.topic, columns.partition) != replica.topic_partition:
            columns = Columns(*replica.topic_partition, [], [], [], [], [])
        if position != replica.position:
            await replica.apply(columns, position)
            self._counts.restored += len(columns)
        replica.moved(position, figures.last_stable_offset)
