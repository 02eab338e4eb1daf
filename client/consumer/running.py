"""One call of `Consumer.run`: the shell of `schedule`. Each attempt has a task."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from itertools import islice
from typing import Any, Final

import trio

from barnabas.client.arguments.rules import check_has_ended
from barnabas.client.callbacks import result_of
from barnabas.client.callers.caller import Caller
from barnabas.client.consumer.current_batch import YIELD_AFTER, CurrentBatch
from barnabas.client.consumer.handling import Failures, as_written, only_handler
from barnabas.client.consumer.in_flight_records import NOWHERE, Delivery, current_job
from barnabas.client.consumer.schedule import Job, Schedule
from barnabas.client.dead_letters.policy import Attempts
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.errors import ClientError
from barnabas.client.positions import ConsumerRecord
from barnabas.protocol.types import TopicPartition

Record = ConsumerRecord[Any, Any]
Failed = tuple[Job, Exception]
_MAX_STARTS: Final = 8
"""In one turn of the event loop. Handlers that compute get a turn each, so that heartbeats go out between them."""


class Running:
    """A job's `work` is its record or its UndecodableRecord, and the record as it was written."""

    def __init__(
        self,
        reading: CurrentBatch[Any, Any],
        caller: Caller,
        handler: Callable[[Record], object],
        traced: Callable[[Record], AbstractContextManager[None]],
        failures: Failures,
        concurrency: int,
    ) -> None:
        self._caller: Final = caller
        self._reading: Final = reading
        self._handler: Final = handler
        self._traced: Final = traced
        self._failures: Final = failures
        self._schedule: Final = Schedule(concurrency)
        self._attempts: Final[dict[tuple[TopicPartition, int], Attempts]] = {}
        """Of the records that have failed. Their counts outlive a rebalance."""
        self._held_back: set[TopicPartition] = set()
        """The partitions that `run` does not read for now, because too many of their records wait behind a failure."""
        self._scope: Final = trio.CancelScope()
        self._error: BaseException | None = None
        """The first error of any task. It cancels `_scope`, and `run` raises it."""
        self._read_error: ClientError | None = None
        """It is raised after the records that were read before it."""

    async def run(self) -> None:
        """Afterwards the consumer is at the first unfinished record of each partition."""
        reading = self._reading
        with only_handler(reading):
            await self._failures.prepare()
            reading.in_flight.schedule = self._schedule
            try:
                with self._scope:
                    async with trio.open_nursery() as nursery:
                        await self._guarded(self._dispatch, nursery)
            finally:
                self._hold_back(set())
                for tp, start in self._schedule.starts().items():
                    reading.read_again(tp, start)
                reading.in_flight.schedule = None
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
        starts = 1
        while True:
            reading.check_open()
            is_at_end = reading.is_draining
            try:
                self._read_ahead()
            except StopAsyncIteration:
                is_at_end = True
            # An error must not wait for minutes of retries.
            is_cut_short = self._read_error is not None and schedule.has_failures
            schedule.is_draining = reading.is_draining or is_cut_short
            schedule.wake(reading.now())
            if jobs := list(islice(iter(schedule.start, None), starts)):
                for job in jobs:
                    nursery.start_soon(self._guarded, self._work, job)
                began = reading.now()
                await trio.lowlevel.checkpoint()
                starts = min(starts + 1, _MAX_STARTS) if reading.now() - began < YIELD_AFTER else 1
            elif not schedule.is_idle or not (is_at_end or self._read_error):
                await reading.wait(reading.next_change(), schedule.next_attempt - reading.now())
            elif self._read_error is not None:
                raise self._read_error
            else:
                return

    def _read_ahead(self) -> None:
        reading, schedule = self._reading, self._schedule
        while True:
            if schedule.has_failures or self._held_back:
                self._hold_back(schedule.held_back)
            if self._read_error is not None or not schedule.has_room:
                return
            if not self._read(reading.next_record, reading.ask(self._caller, None, NOWHERE)):
                return

    def _hold_back(self, partitions: set[TopicPartition]) -> None:
        if partitions != self._held_back:
            self._held_back = partitions
            self._reading.hold_back(partitions)

    def _read(self, take: Callable[[Delivery], Record | None], delivery: Delivery) -> bool:
        """Returns whether it has added a job."""
        work: Record | UndecodableRecord | None
        try:
            if (work := take(delivery)) is None:
                return False
            original = as_written(work, delivery)
        except UndecodableRecord as error:
            work, original = error, error.record
        except ClientError as error:
            self._read_error = error
            return False
        size = len(original.key or b"") + len(original.value or b"")
        for _, content in original.headers:
            size += len(content or b"")
        tp = (original.topic, original.partition)
        self._schedule.add(Job(tp, original.offset, original.key, size, (work, original)))
        self._reading.in_flight.release(delivery)
        return True

    async def _work(self, job: Job) -> None:
        await trio.lowlevel.checkpoint_if_cancelled()
        record, original = job.work
        self._failures.check_source(original)
        if not job.is_wanted:
            self._schedule.give_up(job)
        elif isinstance(record, UndecodableRecord):
            await self._failures.undecodable(record)
            self._finish(job)
        elif (failed := await self._attempt(job)) is not None:
            await self._after_failure(*failed)
        self._reading.something_arrived()

    async def _attempt(self, job: Job) -> Failed | None:
        """Finish the job, or return its handler's error."""
        record = job.work[0]
        current_job.set(job)
        self._reading.attempts[job] = object()
        try:
            with self._traced(record):
                result = await result_of(self._handler(record))
        except Exception as error:  # noqa: BLE001 - the policy decides
            return job, error
        finally:
            del self._reading.attempts[job]
        check_has_ended(result, "handler")
        self._finish(job)
        return None

    async def _after_failure(self, job: Job, error: Exception) -> None:
        job.is_committed = False
        attempts = self._attempts.setdefault((job.topic_partition, job.offset), self._failures.new_attempts())
        if (pause := await self._failures.failed(attempts, job.work[1], error)) is None:
            self._finish(job)
        else:
            self._schedule.postpone(job, self._reading.now() + pause)

    def _finish(self, job: Job) -> None:
        if self._attempts:
            self._attempts.pop((job.topic_partition, job.offset), None)
        self._schedule.finish(job)
