"""One call of `Consumer.run`: the shell of `schedule`. Each running record has a task."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from itertools import islice
from typing import Any, Final

import trio

from barnabas.client.arguments.rules import check_has_ended
from barnabas.client.callbacks import result_of
from barnabas.client.consumer.handling import Failures, as_written, only_handler
from barnabas.client.consumer.hands import NOWHERE
from barnabas.client.consumer.parts import YIELD_AFTER, ConsumerParts
from barnabas.client.consumer.schedule import Job, Schedule
from barnabas.client.dead_letters.policy import Attempts
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.errors import ClientError
from barnabas.client.positions import ConsumerRecord, Place

Record = ConsumerRecord[Any, Any]
_MOST_STARTS: Final = 8
"""In one turn of the event loop. Handlers that compute get a turn each, so that heartbeats go out between them."""


class Running:
    """Without `failures`, the first error of a handler ends the run."""

    def __init__(
        self,
        consumer: ConsumerParts[Any, Any],
        handler: Callable[[Record], object],
        traced: Callable[[Record], AbstractContextManager[None]],
        failures: Failures | None,
        concurrency: int,
    ) -> None:
        self._caller: Final = consumer._caller()
        self._reading: Final = consumer._reading
        self._handler: Final = handler
        self._traced: Final = traced
        self._failures: Final = failures
        self._schedule: Final = Schedule(concurrency)
        self._attempts: Final[dict[tuple[Place, int], Attempts]] = {}
        """Of the records that have failed. Their counts outlive a rebalance."""
        self._scope: Final = trio.CancelScope()
        self._error: BaseException | None = None

    async def run(self) -> None:
        """Afterwards the consumer is at the first unfinished record of each partition."""
        reading = self._reading
        with only_handler(reading):
            if self._failures is not None:
                await self._failures.prepare()
            reading.hands.schedule = self._schedule
            try:
                with self._scope:
                    async with trio.open_nursery() as nursery:
                        await self._guarded(self._dispatch, nursery)
            finally:
                for place, start in self._schedule.starts().items():
                    reading.read_again(place, start)
                reading.hands.schedule = None
        if self._error is not None:
            raise self._error

    async def _guarded(self, work: Callable[[Any], Any], argument: object) -> None:
        try:
            await work(argument)
        except (Exception, KeyboardInterrupt, SystemExit) as error:  # noqa: BLE001 - `run` raises it, outside any group
            if self._error is None:
                self._error = error
            elif error is not self._error:
                self._error.add_note(f"while run() was ending, there was another error: {error!r}")
            self._scope.cancel()

    async def _dispatch(self, nursery: trio.Nursery) -> None:
        reading, schedule = self._reading, self._schedule
        failure: ClientError | None = None
        starts = 1
        while True:
            reading.check_open()
            is_at_end = schedule.is_draining = reading.is_draining
            try:
                while failure is None and schedule.has_room and self._read():
                    pass
            except StopAsyncIteration:
                is_at_end = True
            except ClientError as error:
                failure = error  # the records before it come first
            if jobs := list(islice(iter(schedule.start, None), starts)):
                for job in jobs:
                    nursery.start_soon(self._guarded, self._work, job)
                began = reading.now()
                await trio.lowlevel.checkpoint()
                starts = min(starts + 1, _MOST_STARTS) if reading.now() - began < YIELD_AFTER else 1
            elif schedule.running or not (is_at_end or failure):
                await reading.wait(reading.next_change())
            elif failure is not None:
                raise failure
            else:
                return

    def _read(self) -> bool:
        hand = self._reading.ask(self._caller, None, NOWHERE)
        work: Record | UndecodableRecord | None
        try:
            if (work := self._reading.next_record(hand)) is None:
                return False
            original = as_written(work, hand)
        except UndecodableRecord as error:
            work, original = error, error.record
        size = sum(len(each or b"") for each in (original.key, original.value, *(it for _, it in original.headers)))
        place = (original.topic, original.partition)
        self._schedule.add(Job(place, original.offset, original.key, size, (work, original)))
        self._reading.hands.release(hand)
        return True

    async def _work(self, job: Job) -> None:
        await trio.lowlevel.checkpoint_if_cancelled()
        if await self._handle(job, *job.work):
            self._attempts.pop((job.place, job.offset), None)
            self._schedule.finish(job)
        else:
            self._schedule.give_up(job)
        self._reading.something_arrived()

    async def _handle(self, job: Job, record: Record | UndecodableRecord, original: ConsumerRecord) -> bool:
        """Returns whether the record is finished."""
        failures = self._failures
        if isinstance(record, UndecodableRecord):
            if failures is None:
                raise record
            await failures.undecodable(record)
            return True
        if failures is not None:
            failures.check_source(original)
        while job.is_wanted:
            try:
                result = await self._call(job, record)
            except Exception as error:
                if failures is None:
                    raise
                attempts = self._attempts.setdefault((job.place, job.offset), failures.new_attempts())
                if (pause := await failures.failed(attempts, original, error)) is None:
                    return True
                with trio.move_on_after(pause):
                    while job.is_wanted:
                        if self._reading.is_draining and not self._schedule.is_overtaken(job):
                            job.is_wanted, self._schedule.is_draining = False, True
                        else:
                            await self._reading.next_change().wait()
            else:
                check_has_ended(result, "handler")
                return True
        return False

    async def _call(self, job: Job, record: Record) -> object:
        self._reading.attempts[job] = object()
        try:
            with self._traced(record):
                return await result_of(self._handler(record))
        finally:
            del self._reading.attempts[job]
