"""Reads `_schemas` into the registry's state: as records come, and up to the end when a decision needs that.

Only committed records count. An unreadable record is skipped, and logged with the reason. Its schema is lost, but its
id is not given out again.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError, UnreadableRecords
from barnabas.client.positions import ConsumerRecord
from barnabas.registry.errors import store_failed
from barnabas.registry.records import UnreadableRecord, decode
from barnabas.registry.state import State
from barnabas.runtime.logging import get_logger

log = get_logger("barnabas.registry.log_reader")

_PAUSE: Final = 0.5
"""Seconds to wait before reading again after a failure."""


class LogReader:
    """See the module's text. Start `run` before using the other methods."""

    def __init__(self, cluster: Cluster, topic: str, state: State) -> None:
        self.state: Final = state
        self.place: Final = (topic, 0)
        self.next = 0
        """The offset up to which the state has everything."""
        self.is_ready = False
        """Whether all records that existed at start-up have been read."""
        self.skipped = 0
        """The number of times that unreadable data was skipped."""
        self.expected: Final[set[int]] = set()
        """Offsets of records that a writer is waiting for. Each is removed when its record is replayed."""
        self._cluster: Final = cluster
        self._one_at_a_time: Final = trio.Lock()
        self._catching_up = self._new_consumer()
        self._news = trio.Event()

    async def run(self, task_status: trio.TaskStatus[None]) -> None:
        """Read everything, and then new records as they come, until cancelled. Raises ClientError at the start."""
        async with self._catching_up, self._new_consumer() as following:
            await self.catch_up()
            self.is_ready = True
            task_status.started()
            while True:
                try:
                    await following.assign({self.place: self.next})
                    async for records in following.batches():
                        self._take(records)
                except UnreadableRecords as error:
                    self._skip_damaged(error)
                except ClientError as error:
                    log.warning("schemas cannot be read", reason=str(error))
                    await trio.sleep(_PAUSE)

    async def catch_up(self) -> int:
        """Read all that is committed by now. Returns the end of the log. Raises ClientError and RegistryError."""
        async with self._one_at_a_time:
            while True:
                try:
                    return await self._catch_up()
                except UnreadableRecords as error:
                    self._skip_damaged(error)

    async def _catch_up(self) -> int:
        consumer = self._catching_up
        known = self.next  # the other consumer may read past `end` while the broker's answer is on its way
        end = (await consumer.offsets({self.place: "latest"}))[self.place]
        self._check_end(end, known)
        if end > self.next:
            await consumer.assign({self.place: self.next}, stop_at_end=True)
            async for records in consumer.batches():
                self._take(records)
            self._advance(consumer.position(*self.place))
        return self.next

    def _check_end(self, end: int, known: int) -> None:
        if end < known:
            text = f"{self.place[0]} ends before the offset already read. If it was deleted, start the registry again"
            raise store_failed(text)

    async def wait_for(self, offset: int) -> None:
        """Wait until the record at this offset has been replayed."""
        while self.next <= offset:
            await self._news.wait()

    def _new_consumer(self) -> Consumer[bytes | None, bytes | None]:
        return Consumer(self._cluster, isolation_level="read_committed", auto_offset_reset="earliest")

    def _take(self, records: Iterable[ConsumerRecord[bytes | None, bytes | None]]) -> None:
        for record in records:
            if record.offset < self.next:
                continue  # the other consumer read it first
            try:
                found = decode(record.key, record.value)
            except UnreadableRecord as error:
                self._skip(record.offset, error)
            else:
                if found is not None:
                    self.state.replay(found)
            self.expected.discard(record.offset)
            self._advance(record.offset + 1)

    def _skip_damaged(self, error: UnreadableRecords) -> None:
        """Skip one offset. Damage covers a whole batch, so this may be needed several times."""
        self._skip(self.next, error)
        self._advance(self.next + 1)

    def _skip(self, offset: int, error: Exception) -> None:
        self.skipped += 1
        self.state.lose()
        log.warning("record skipped", topic=self.place[0], offset=offset, reason=str(error))

    def _advance(self, offset: int) -> None:
        if offset > self.next:
            self.next = offset
            self._news.set()
            self._news = trio.Event()
