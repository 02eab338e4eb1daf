"""How a source's records and offsets reach Kafka: at least once, or exactly once (KIP-618).

Both keep this true: no offset is stored before Kafka has every record that was polled before it.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from math import inf
from typing import Final

import trio
from msgspec import Struct

from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.producer.column_receipts import ColumnsReceipt
from barnabas.client.producer.producer import Producer
from barnabas.connect.api import ConnectError, Offsets, Source
from barnabas.connect.clients.settings import CodecProducer
from barnabas.connect.data import SourceRecord
from barnabas.connect.runtime.attempt import Attempt
from barnabas.connect.runtime.common_settings import SourceSettings
from barnabas.connect.runtime.offsets.table import WriteOffsets
from barnabas.connect.runtime.offsets.topic import TopicStore
from barnabas.connect.runtime.pipeline import Failure, Run, Stage
from barnabas.protocol.errors import ErrorCode

_MAX_IN_FLIGHT: Final = 10_000
"""Records. The producer bounds their bytes, but small records cost more as objects."""
_TOO_LARGE: Final = (ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE)
_PRODUCE: Final = Stage("KAFKA_PRODUCE", Producer)


class Batch(Struct):
    """Records of one poll, converted."""

    records: Sequence[SourceRecord]
    """Those that were not skipped. It is empty if the source does not want to hear of acknowledgements."""
    runs: list[Run]
    offsets: Offsets
    commits: bool | None = None
    """Whether the source wants the transaction committed or aborted after them."""
    is_awaited: bool = False
    """Whether to store the offsets at once."""

    @property
    def count(self) -> int:
        return sum(len(run.values) for run in self.runs)


class Acknowledged(Struct, frozen=True):
    records: Sequence[SourceRecord]


class Written(Struct, frozen=True):
    records: list[SourceRecord]
    offsets: list[int]


News = Acknowledged | Written | Failure[SourceRecord] | Offsets


class Delivery:
    def __init__(self, attempt: Attempt, producer: CodecProducer) -> None:
        self.news: Final[deque[News]] = deque()
        """What the source has yet to be told."""
        self.on_stored: Callable[[Offsets], None] = lambda _: None
        self._attempt: Final = attempt
        self._producer: Final = producer
        self._unstored = Offsets()
        self._tells_offsets: Final = attempt.overrides("written", Source)

    @property
    def is_full(self) -> bool:
        """Whether the source has to wait before it polls again."""
        return False

    @property
    def due(self) -> float:
        """When `tend` has work."""
        return inf

    async def open(self, nursery: trio.Nursery) -> None:
        """Called before the task reads its offsets."""

    async def write(self, batch: Batch) -> None:
        raise NotImplementedError

    async def tend(self) -> None:
        """Called between polls. Raises what has gone wrong meanwhile."""

    async def close(self, *, failed: bool) -> None:
        """Store all that may be stored."""

    def _tell_offsets(self, sent: Iterable[tuple[Run, ColumnsReceipt]]) -> None:
        """The offsets of a run with a refused record are not known."""
        written = Written([], [])
        for run, receipt in sent if self._tells_offsets else ():
            if not receipt.errors():
                written.records.extend(run.records)
                written.offsets.extend(receipt.result().offsets)
        if written.records:
            self.news.append(written)

    async def _send(self, run: Run) -> ColumnsReceipt:
        codec = run.records[-1].compression or getattr(self._attempt.plugin, "default_compression", None)
        if codec and self._attempt.plan.producer.compression_type is None:
            self._producer.compress(run.topic, codec)
        return await self._producer.send_columns_soon(
            run.topic,
            run.values,
            keys=run.keys,
            headers=run.headers,
            partition=run.partition,
            timestamps=run.timestamps,
        )


class AtLeastOnce(Delivery):
    """Stores offsets by the clock, also while the source hangs."""

    def __init__(self, attempt: Attempt, producer: CodecProducer, write_offsets: WriteOffsets) -> None:
        super().__init__(attempt, producer)
        self._write_offsets: Final = write_offsets
        self._sent, self._waiting = trio.open_memory_channel[tuple[Batch, list[ColumnsReceipt]]](inf)
        self._in_flight = 0
        self._settled: Final = trio.Event()
        self._storing: Final = trio.Lock()
        self._failure: Exception | None = None

    @property
    def is_full(self) -> bool:
        return self._in_flight >= _MAX_IN_FLIGHT

    async def open(self, nursery: trio.Nursery) -> None:
        nursery.start_soon(self._settle_all)
        nursery.start_soon(self._store_by_the_clock)

    async def write(self, batch: Batch) -> None:
        self._sent.send_nowait((batch, [await self._send(run) for run in batch.runs]))
        self._in_flight += batch.count + 1

    async def tend(self) -> None:
        if self._failure is not None:
            raise self._failure

    async def close(self, *, failed: bool) -> None:
        self._sent.close()
        with trio.move_on_after(self._attempt.worker.task_shutdown_graceful_timeout_ms / 2000):
            await self._settled.wait()
        await self._store_offsets()

    async def _settle_all(self) -> None:
        try:
            async for batch, receipts in self._waiting:
                await self._settle(batch, receipts)
                if batch.is_awaited:
                    await self._store_offsets()
                del batch, receipts  # or else the records would live until the next batch
        except (ClientError, ConnectError) as error:
            self._failure = error
            self._attempt.control.wake()
        self._settled.set()

    async def _settle(self, batch: Batch, receipts: list[ColumnsReceipt]) -> None:
        refused: set[int] = set()
        for run, receipt in zip(batch.runs, receipts, strict=True):
            with suppress(ClientError):
                await receipt.wait()
            for index, error in receipt.errors().items():
                if not isinstance(error, BrokerError) or error.code not in _TOO_LARGE:
                    raise error.again()
                failure = Failure(run.records[index], _PRODUCE, error)
                self._attempt.record_failure(failure, f"for the topic {run.topic}, at {failure.record.source_offset}")
                self.news.append(failure)
                refused.add(id(failure.record))
        if records := [each for each in batch.records if id(each) not in refused] if refused else batch.records:
            self.news.append(Acknowledged(records))
        self._tell_offsets(zip(batch.runs, receipts, strict=True))
        was_full = self.is_full
        self._unstored.update(batch.offsets)
        self._in_flight -= batch.count + 1
        self._attempt.statistics.records_written += batch.count - len(refused)
        if was_full or self.news:
            self._attempt.control.wake()

    async def _store_by_the_clock(self) -> None:
        attempt = self._attempt
        while not attempt.asked_to_stop.is_set():
            with trio.move_on_after(attempt.worker.offset_flush_interval_ms / 1000):
                await attempt.asked_to_stop.wait()
            await self._store_offsets()

    async def _store_offsets(self) -> None:
        attempt = self._attempt
        async with self._storing:
            offsets, self._unstored = self._unstored, Offsets()
            if not offsets:
                return
            try:
                with trio.fail_after(attempt.worker.offset_flush_timeout_ms / 1000):
                    await self._write_offsets(attempt.plan.name, offsets)
            except (ClientError, OSError, trio.TooSlowError) as error:
                attempt.statistics.commit_failures += 1
                attempt.warn("offsets are not stored yet", error)
                offsets.update(self._unstored)
                self._unstored = offsets
            else:
                attempt.statistics.commits += 1
                self.on_stored(offsets)
                self.news.append(offsets)
                attempt.control.wake()


class ExactlyOnce(Delivery):
    """Writes records and their offsets in one transaction. After any error the task starts again from the store.

    Its producer has begun the first one.
    """

    def __init__(self, attempt: Attempt, producer: CodecProducer, store: TopicStore, settings: SourceSettings) -> None:
        super().__init__(attempt, producer)
        self._store: Final = store
        self._boundary: Final = settings.transaction_boundary
        self._interval: Final = transaction_interval(attempt, settings)
        self._batches: list[Acknowledged] = []
        self._sent: Final[list[tuple[Run, ColumnsReceipt]]] = []
        self._count = 0
        self._began_at: float | None = None

    @property
    def due(self) -> float:
        return inf if self._began_at is None or self._boundary != "interval" else self._began_at + self._interval

    async def open(self, nursery: trio.Nursery) -> None:
        await self._attempt.listener.confirm()

    async def write(self, batch: Batch) -> None:
        if self._began_at is None:
            self._began_at = trio.current_time()
        for run in batch.runs:
            receipt = await self._send(run)
            if self._tells_offsets:
                self._sent.append((run, receipt))
        self._count += batch.count
        self._unstored.update(batch.offsets)
        if batch.records:
            self._batches.append(Acknowledged(batch.records))
        if batch.commits is False:
            await self._drop_records()
        if self._boundary == "poll" or batch.commits is not None or batch.is_awaited:
            await self._commit()

    async def tend(self) -> None:
        if trio.current_time() >= self.due:
            await self._commit()

    async def close(self, *, failed: bool) -> None:
        if self._began_at is None:
            return
        if failed or self._boundary == "connector":
            await self._producer.abort_transaction()  # or else readers would wait for its timeout
        else:
            await self._commit()

    async def _drop_records(self) -> None:
        """As in Kafka, their offsets are still stored, or the source would meet the same records again."""
        await self._producer.abort_transaction()
        await self._producer.begin_transaction()
        self._batches, self._count = [], 0
        self._sent.clear()

    async def _commit(self) -> None:
        statistics = self._attempt.statistics
        try:
            if self._unstored:
                await self._store.send(self._producer, self._attempt.plan.name, self._unstored)
            await self._producer.commit_transaction()
        except ClientError:
            statistics.commit_failures += 1
            raise
        statistics.commits += 1
        statistics.records_written += self._count
        self.news.extend(self._batches)
        self._tell_offsets(self._sent)
        self._sent.clear()
        if self._unstored:
            self.on_stored(self._unstored)
            self.news.append(self._unstored)
        self._batches, self._count, self._unstored, self._began_at = [], 0, Offsets(), None
        await self._producer.begin_transaction()


def transaction_interval(attempt: Attempt, settings: SourceSettings) -> float:
    """The seconds for which a transaction is meant to stay open."""
    if settings.transaction_boundary != "interval":
        return 0.0
    own = settings.transaction_boundary_interval_ms
    return (attempt.worker.offset_flush_interval_ms if own is None else own) / 1000
