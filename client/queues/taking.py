"""Returns a share consumer's records to the user, in loops that acknowledge each record after its processing.

Python does not tell an iterator why its loop has ended. So a record counts as finished only when the same loop asks for
the next one. A loop that ends in any other way is dropped, and its records are released.

The methods that are not async wake no task directly. The blocking client calls them from other threads.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from copy import copy
from functools import partial
from math import inf
from typing import Any, Final, Generic

import trio

from barnabas.client.deserializer import Deserializer, UndecodableRecord
from barnabas.client.errors import ClientClosed
from barnabas.client.positions import K, V
from barnabas.client.queues.acquiring import Acquiring
from barnabas.client.queues.leases import ACCEPT, RELEASE, ShareRecord
from barnabas.client.queues.tasks import ShareTasks
from barnabas.client.serializer import LookUpFirst

_YIELD_AFTER: Final = 0.02
"""Seconds after which a loop whose body never awaits lets the consumer's tasks run."""
NOT_OPEN: Final = "the share consumer is not open: use it inside its `async with` block"


class Taking(Generic[K, V]):
    """The user's side of the buffer. Many tasks may take records at the same time."""

    def __init__(
        self,
        acquiring: Acquiring,
        deserializer: Deserializer[K, V],
        make_tasks: Callable[[Callable[[], None]], ShareTasks],
    ) -> None:
        self._acquiring: Final = acquiring
        self._held: Final = acquiring.held
        self._convert: Final = deserializer.converter()
        self.deserializers: Final = deserializer.given
        self.tasks: Final = make_tasks(self.wake_next)
        self._waiters: Final = trio.lowlevel.ParkingLot()
        self.watchers: Final = trio.lowlevel.ParkingLot()
        """They want no record, but must see each `wake_all`."""
        self._looking_up: Final = trio.StrictFIFOLock()
        self._undecodable: list[ShareRecord[Any, Any]] = []
        """Records that the user has only in an error. They are released when somebody asks for more."""
        self._yield_at = -inf
        self.now: Callable[[], float] = lambda: 0.0
        self._token: trio.lowlevel.TrioToken | None = None
        self.is_open = False
        self.runs = 0
        """The calls of `run` that are under way."""

    def open(self) -> None:
        """Called in the consumer's event loop."""
        self.now = trio.lowlevel.current_clock().current_time
        self._token = trio.lowlevel.current_trio_token()
        self.is_open = True

    def close(self) -> None:
        """Return no more records."""
        self.is_open, self._yield_at = False, -inf
        self._unpark_all()

    def stop(self) -> None:
        """End all loops when they next ask for a record. Any thread or signal handler may call this."""
        self._acquiring.is_stopped, self._yield_at = True, -inf
        self._later(self._unpark_all)

    def put_back(self, records: list[ShareRecord[Any, Any]]) -> None:
        """The caller of `take` was interrupted, and has not seen these records."""
        self._held.put_back(records)
        self._soon(self.wake_next)

    def put_back_undecodable(self) -> None:
        """The same for a caller that has not seen its UndecodableRecord."""
        undecodable, self._undecodable = self._undecodable, []
        self.put_back([record for record in undecodable if record.offset in record._lease.open])

    def settle(self, records: Sequence[ShareRecord[Any, Any]], kind: int) -> None:
        """Give this outcome to those of the records that have none."""
        now, settle, is_news = self.now(), self._held.settle, False
        for record in records:
            is_news |= settle(record, kind, now)
        if is_news:
            self._soon(self.tasks.wake)

    @property
    def is_stopped(self) -> bool:
        """Whether the user wants no more records."""
        return self._acquiring.is_stopped

    def set_ration(self, ration: float) -> None:
        """See `Acquiring.ration`."""
        if ration != self._acquiring.ration:
            self._acquiring.ration = ration
            self.wake_all()

    def wake_all(self) -> None:
        """Let the driver, and all who wait for a record, check again."""
        self._soon(self.tasks.wake)
        self._soon(self._unpark_all)

    def _unpark_all(self) -> None:
        self._waiters.unpark_all()
        self.watchers.unpark_all()

    def must_yield(self) -> bool:
        """Whether the next record has to be awaited, so that the consumer's tasks get a turn."""
        return self.now() >= self._yield_at

    def has_yielded(self) -> None:
        """The consumer's tasks have had a turn."""
        if self.is_open and not self.is_stopped:
            self._yield_at = self.now() + _YIELD_AFTER

    def abandon(self, records: Sequence[ShareRecord[Any, Any]]) -> None:
        """Release the records of a loop that has ended. The garbage collector may call this anywhere."""
        if self.is_open:
            self._later(partial(self.settle, records, RELEASE))

    def step(self, finished: ShareRecord[K, V] | None) -> ShareRecord[K, V] | None:
        """Acknowledge a record, and return the next one if that needs no waiting. This is the path of most records."""
        now, held = self.now(), self._held
        if finished is not None and held.settle(finished, ACCEPT, now):
            self._soon(self.tasks.wake)
        if now >= self._yield_at:
            return None
        if (record := held.take(now)) is None or self._convert is None:
            return record
        try:
            if self.try_to_decode(record):
                return record
        except BaseException:
            held.put_back([record])
            raise
        held.put_back([record])
        return None

    def try_to_decode(self, record: ShareRecord[Any, Any]) -> bool:
        """Returns False if that fails or needs a lookup. `decode` deals with both."""
        if self._convert is not None:
            try:
                record._decode(self._convert)
            except (LookUpFirst, UndecodableRecord):
                return False
        return True

    async def take(self, limit: int, wait: float = 0.0, until: float = inf) -> list[ShareRecord[K, V]]:
        """At most this many records, within `wait` seconds after the first one. Empty if none has arrived by `until`
        (trio's clock), and after `stop`. A caller that is cancelled loses none.
        """
        self.tasks.outputs.watch_caller()
        if self._undecodable:
            undecodable, self._undecodable = self._undecodable, []
            self.settle(undecodable, RELEASE)
        await trio.lowlevel.checkpoint()
        records = await self._gather(limit, wait, until)
        if self._convert is not None:
            records = await self._decoded(records)
        self.has_yielded()
        return records

    async def _gather(self, limit: int, wait: float, until: float) -> list[ShareRecord[Any, Any]]:
        records: list[ShareRecord[Any, Any]] = []
        try:
            while True:
                now, had_none = trio.current_time(), not records
                if had_none or not self.is_open:
                    self.check()
                if self._acquiring.is_stopped:
                    return records
                while len(records) < limit and (record := self._held.take(now)) is not None:
                    records.append(record)
                if records and had_none:
                    until = now + wait
                if len(records) == limit or now >= until:
                    return records
                await self.wait(limit - len(records), until)
        except BaseException:
            self._held.put_back(records)
            raise
        finally:
            self.wake_next()

    async def wait(self, demand: int, until: float) -> None:
        """Ask for this many records, and wait until there may be one. Call `wake_next` after the last wait."""
        self._acquiring.demand += demand
        self.tasks.wake()
        try:
            with trio.move_on_at(until):
                await self._waiters.park()
        finally:
            self._acquiring.demand -= demand

    async def _decoded(self, records: list[ShareRecord[Any, Any]]) -> list[ShareRecord[K, V]]:
        """The records before the first one that fails. If there are none, this raises its error."""
        done = 0
        try:
            for record in records:
                await self.decode(record)
                done += 1
        except UndecodableRecord:
            if not done:
                self._undecodable.append(records.pop(0))
                raise
        except BaseException:
            done = 0
            raise
        finally:
            self.put_back(records[done:])
        return records[:done]

    async def decode(self, record: ShareRecord[Any, Any]) -> None:
        """Raises UndecodableRecord, and ClientError if a lookup fails."""
        assert self._convert is not None
        with suppress(LookUpFirst):
            record._decode(self._convert)
            return
        async with self._looking_up:  # a deserializer keeps the result of only one lookup
            while not record._is_decoded:
                try:
                    record._decode(self._convert)
                except LookUpFirst as first:
                    await first.look_up()

    def check_open(self) -> None:
        """Raises ClientClosed."""
        if not self.is_open:
            raise ClientClosed(NOT_OPEN)

    def check(self) -> None:
        """Raise the error that the user has to see next, if there is one."""
        self.check_open()
        if self.tasks.failure is not None:
            raise self.tasks.failure.again()
        error, self._acquiring.error = self._acquiring.error, None
        if error is not None:
            raise error

    def wake_next(self) -> None:
        """Wake one task. Each task that stops waiting wakes the next, for as long as there is something to get."""
        if not self._acquiring.ration:  # a suspect waits for the brokers' responses
            self._waiters.unpark_all()
        elif self._held.buffer or self._acquiring.error is not None or self.tasks.failure is not None:
            self._waiters.unpark()

    def _soon(self, wake: Callable[[], object]) -> None:
        if trio.lowlevel.in_trio_run() and trio.lowlevel.current_trio_token() is self._token:
            wake()
        else:
            self._later(wake)

    def _later(self, do: Callable[[], object]) -> None:
        if self._token is not None:
            with suppress(trio.RunFinishedError):
                self._token.run_sync_soon(do)


Take = Callable[[int, float], Awaitable[list[ShareRecord[K, V]]]]
"""`Taking.take`, as the user's kind of event loop can await it."""


class RecordLoop(Generic[K, V]):
    """One `async for` over records."""

    __slots__ = ("_record", "_take", "_taking")

    def __init__(self, taking: Taking[K, V], take: Take[K, V]) -> None:
        self._taking: Final = taking
        self._take: Final = take
        self._record: ShareRecord[K, V] | None = None

    def __aiter__(self) -> RecordLoop[K, V]:
        """Each loop gets its own, so that it cannot acknowledge the record of another."""
        loop = RecordLoop(self._taking, self._take)
        loop._record, self._record = self._record, None
        return loop

    async def __anext__(self) -> ShareRecord[K, V]:
        """Acknowledge the last record, and return the next."""
        finished, self._record = self._record, None
        record = self._taking.step(finished)
        if record is None:
            records = await self._take(1, 0.0)
            if not records:
                raise StopAsyncIteration
            record = records[0]
        self._record = record
        return record

    def __del__(self) -> None:
        if self._record is not None:
            self._taking.abandon([self._record])


class BatchLoop(Generic[K, V]):
    """One `async for` over lists of records."""

    def __init__(self, taking: Taking[K, V], take: Take[K, V], limit: int, wait: float) -> None:
        self._taking: Final = taking
        self._take: Final = partial(take, limit, wait)
        self._records: list[ShareRecord[K, V]] = []

    def __aiter__(self) -> BatchLoop[K, V]:
        loop = copy(self)
        self._records = []
        return loop

    async def __anext__(self) -> list[ShareRecord[K, V]]:
        """Acknowledge the last list, and return the next."""
        finished, self._records = self._records, []
        self._taking.settle(finished, ACCEPT)
        self._records = await self._take()
        if not self._records:
            raise StopAsyncIteration
        return list(self._records)

    def __del__(self) -> None:
        if self._records:
            self._taking.abandon(self._records)
