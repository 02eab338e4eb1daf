"""The clients for asyncio. Names, arguments, results and errors are those of `barnabas.client`."""

from __future__ import annotations

import asyncio
from asyncio import current_task
from functools import partial
from time import monotonic
from typing import Any, ClassVar, Final, Self, cast

from barnabas.client.admin.admin import Admin as TrioAdmin
from barnabas.client.aio.asyncio_client import AsyncioClient
from barnabas.client.cluster import Cluster as TrioCluster
from barnabas.client.consumer.consumer import Consumer as TrioConsumer
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.errors import ClientError, ConfigurationError
from barnabas.client.groups.membership import GroupMembership as TrioMembership
from barnabas.client.groups.membership_types import GroupAssignment
from barnabas.client.guest.waiting import Latch, in_trio
from barnabas.client.positions import ConsumerRecord, K, V
from barnabas.client.producer import producer

_SENDING: Final = ("send", "send_soon", "send_columns", "send_columns_soon", "_send_plain")

_LONGEST_TURN: Final = 0.001
"""Seconds after which a task that reads lets the other tasks run, at the end of its batch."""


class Cluster(AsyncioClient, TrioCluster):
    """Connections that several asyncio clients share. Takes the arguments of `barnabas.client.Cluster`."""


class Admin(AsyncioClient, TrioAdmin):
    """`barnabas.client.Admin` for asyncio."""


class Producer(AsyncioClient, producer.Producer[producer.K, producer.V], in_callers_task=_SENDING):
    """`barnabas.client.Producer` for asyncio."""

    _new_event = Latch

    async def __aenter__(self) -> Self:
        """Each record reads the clock before it joins a batch. That is the place to refuse a call from another loop."""
        await super().__aenter__()
        block, clock = self._block, self._now
        assert block is not None

        def now() -> float:
            if asyncio._get_running_loop() is not block.loop:
                self._check_loop(block)
            return clock()

        self._now = now
        return self

    async def _let_sender_run(self) -> None:
        if in_trio():
            await super()._let_sender_run()
        else:
            await asyncio.sleep(0)

    async def _abort_unheard(self, outcome: object) -> None:
        if outcome is None:
            await self.abort_transaction()

    _take_back: ClassVar = {"begin_transaction": _abort_unheard}


class Consumer(AsyncioClient, TrioConsumer[K, V], in_callers_task=("handle", "_handle_one")):
    """`barnabas.client.Consumer` for asyncio."""

    _yield_at = 0.0

    async def __anext__(self) -> ConsumerRecord[K, V]:
        """The next record. Other tasks run only between two batches."""
        if (block := self._block) is not None and current_task(block.loop) is not self._reader:
            self._note_reader()
        while True:
            record = next(self._reading.batch, None)
            if record is not None:
                return record
            await self._go_to_next_batch()

    async def next_batch(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> list[ConsumerRecord[K, V]] | None:
        """The next list of `batches`, or None at the end of the iteration."""
        if in_trio():
            return await super().next_batch(max_records, max_wait)
        if max_records is not None or max_wait is not None:
            ask = partial(super().next_batch, max_records, max_wait)
            return cast("list[ConsumerRecord[K, V]] | None", await self._call(ask, Consumer._return_unheard))
        self._note_reader()
        try:
            while not (records := await self._reading.take_batch(self._go_to_next_batch)):
                pass
        except StopAsyncIteration:
            return None
        return records

    async def _go_to_next_batch(self) -> None:
        """A batch may have only one record, so trio is asked only if the consumer must wait."""
        if in_trio():
            await self._reading.next_batch()
            return
        if monotonic() >= self._yield_at:
            await asyncio.sleep(0)
            self._yield_at = monotonic() + _LONGEST_TURN
        if self._block is not None:
            self._check_loop(self._block)
        if not self._reading.is_open or not self._reading.next_batch_at_once():
            await self._call(self._reading.next_batch, Consumer._return_unheard)

    async def _return_unheard(self, outcome: Any) -> None:
        """The next call returns the same records, or raises the same error."""
        if isinstance(outcome, ConfigurationError | TypeError | StopAsyncIteration):
            return
        starts = self._reading.unheard()
        if isinstance(outcome, UndecodableRecord):
            starts.setdefault((outcome.record.topic, outcome.record.partition), outcome.record.offset)
        elif isinstance(outcome, ClientError):
            self._reading.fail_once(outcome)
        for place in starts.keys() & self.assignment:
            self._seek(place, starts[place])

    _take_back: ClassVar = dict.fromkeys(("read", "next_columns", "read_columns"), _return_unheard)


class GroupMembership(AsyncioClient, TrioMembership):
    """`barnabas.client.GroupMembership` for asyncio."""

    async def _return_unheard(self, outcome: object) -> None:
        if isinstance(outcome, GroupAssignment) and self._unread is None:
            self._unread = outcome

    _take_back: ClassVar = {"next_assignment": _return_unheard}
