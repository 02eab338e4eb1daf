"""Forwards the records of one waiting partition: the shell of `schedule`.

One transaction writes the records to their target, and their tombstones to the waiting partition. The transactional id
belongs to the partition, so a new owner fences the old one and ends its transaction. Each transaction begins first,
then reads the clock, and then replays the log to its end. It therefore knows every record that anybody has forwarded,
and every cancellation that was acknowledged before that time.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable
from typing import Final

import trio

from barnabas.backoff import pause_after
from barnabas.client.admin.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.delays.records import PREFIX, Delayed, unwrap, waiting_topic
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.producer.producer import Producer, SupervisedProducer
from barnabas.client.producer.transactions import TransactionAborted
from barnabas.delays.progress import Progress
from barnabas.delays.schedule import MAX_RECORDS, Schedule, offset_of
from barnabas.delays.waiting_log import LogChanged, Stored, WaitingLog
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_LONGEST_WAIT: Final = 5.0
"""Seconds after which the clock is read again, because it may have been set."""
_BETWEEN_TRANSACTIONS: Final = 0.05
_BEFORE_READING_AGAIN: Final = 1.0
_LONGEST_PAUSE: Final = 10.0
_OF_ONE_RECORD: Final = (ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE, ErrorCode.INVALID_RECORD)


class Forwarding:
    """The work on one waiting partition. `clock` gives seconds since 1970."""

    def __init__(self, cluster: Cluster, waiting: WaitingLog, clock: Callable[[], float]) -> None:
        self._cluster: Final = cluster
        self._log: Final = waiting
        self._clock: Final = clock
        self._target: Final = waiting.topic_partition[0].removeprefix(PREFIX)
        self._schedule = Schedule(0)
        self._is_loaded = False
        self._changed = trio.Event()
        self._failures = 0
        """Since the last success."""
        self._trouble = self._refusal = ""
        self.forwarded = 0
        self.scope: Final = trio.CancelScope()

    def progress(self) -> Progress | None:
        """None until the log was read to its end."""
        schedule, due = self._schedule, self._schedule.next_due()
        if not self._is_loaded:
            return None
        trouble = self._trouble or (self._refusal if schedule.refused else "")
        first = None if due == math.inf else int(due)
        return Progress(schedule.stable_offset, len(schedule), first, schedule.refused, trouble)

    async def forward_due(self) -> None:
        """Wait until each record that is due now is forwarded or refused, or until an attempt fails."""
        now, failures, end = self._now(), self._failures, await self._log.offset("latest")
        self._tell()
        while not self.scope.cancel_called and self._failures <= failures:
            if self._is_loaded and self._schedule.position >= end and self._schedule.next_due() > now:
                return
            failures = min(failures, self._failures)
            await self._changed.wait()

    async def run(self) -> None:
        """Until `scope` is cancelled."""
        try:
            with self.scope:
                while True:
                    try:
                        await self._run_schedule()
                    except ClientError as error:
                        await self._pause(error)
        finally:
            self._tell()

    async def _run_schedule(self) -> None:
        waiting_topic(self._target)  # somebody may have made a waiting topic for an internal one
        self._schedule, end = Schedule(await self._log.offset("earliest")), await self._log.offset("latest")
        while self._schedule.position < end:
            await self._log.replay_next(self._schedule)
        self._is_loaded, self._schedule.may_have_missed_marker = True, False  # a marker stays longer than loading takes
        self._succeeded()
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._keep_up, self._follow)
                nursery.start_soon(self._keep_up, self._forward)
        except* LogChanged as changes:
            log.warning("the waiting topic is read again", target=self._target, reason=str(changes.exceptions[0]))
        self._is_loaded = False
        await trio.sleep(_BEFORE_READING_AGAIN)

    async def _keep_up(self, work: Callable[[], Awaitable[None]]) -> None:
        """A failure keeps the schedule, unless it no longer fits the log."""
        while True:
            try:
                await work()
            except LogChanged:
                raise
            except ClientError as error:
                await self._pause(error)

    async def _follow(self) -> None:
        while True:
            before = self._schedule.position
            await self._log.replay_next(self._schedule, min(_LONGEST_WAIT, self._cluster.request_timeout / 2))
            if self._schedule.may_have_missed_marker:
                raise LogChanged(f"{self._log} was compacted ahead of the forwarder")
            if self._schedule.next_due() > self._now():
                self._succeeded()  # nothing is held up
            elif self._schedule.position != before:
                self._tell()

    async def _forward(self) -> None:
        """After an error, a new producer settles the outcome of the last transaction."""
        await self._wait_until_due()
        async with SupervisedProducer[bytes, bytes | None](
            self._cluster,
            transactional_id=str(self._log),
            compression="gzip",  # a record may fit its topic only in that form, and every client reads gzip
            batch_size=128 * 1024,
            linger=1.0,
            delivery_timeout=20.0,
            transaction_timeout=45.0,
            tracing=False,
        ) as producer:
            while True:
                if 0 < await self._transact(producer) < MAX_RECORDS:
                    await trio.sleep(_BETWEEN_TRANSACTIONS)
                self._succeeded()
                await self._wait_until_due()

    async def _wait_until_due(self) -> None:
        while (left := self._schedule.next_deadline() - self._now()) > 0:
            with trio.move_on_after(min(left / 1000, _LONGEST_WAIT)):
                await self._changed.wait()

    async def _transact(self, producer: Producer[bytes, bytes | None]) -> int:
        """Returns the number of records that it has forwarded."""
        records: dict[int, tuple[bytes, Delayed]] = {}
        try:
            async with producer.transaction():
                now, end = self._now(), await self._log.offset("latest")
                while self._schedule.position < end or self._schedule.may_have_missed_marker:
                    await self._changed.wait()
                records = await self._read(self._schedule.choose(now))
                topic, number = self._log.topic_partition
                # Tombstones go first. If they are refused, the target gets no aborted records with each attempt.
                receipts = [
                    await producer.send_soon(topic, None, key=key, partition=number) for key, _ in records.values()
                ]
                await producer.flush()
                for receipt in receipts:
                    receipt.result()
                for _, each in records.values():
                    await producer.send_soon(
                        self._target, each.value, key=each.key, headers=each.headers, partition=each.partition
                    )
        except (TransactionAborted, BrokerError) as error:
            cause = error.__cause__ if isinstance(error, TransactionAborted) else error
            if not isinstance(cause, BrokerError) or cause.code not in _OF_ONE_RECORD:
                raise
            self._fail(list(records), cause)
            return 0
        self._schedule.forwarded(records)
        self.forwarded += len(records)
        return len(records)

    async def _read(self, entries: list[int]) -> dict[int, tuple[bytes, Delayed]]:
        """The key in the log and the record, for each entry that is not refused here."""
        if not entries:
            return {}
        target = (await Admin(self._cluster).describe_topics([self._target]))[self._target]
        if isinstance(target, BrokerError):
            raise target  # the producer would create a deleted topic again
        stored = await self._log.read(entries)
        if len(stored) < len(entries):
            raise LogChanged(f"{self._log} has lost records that were due")
        records: dict[int, tuple[bytes, Delayed]] = {}
        for entry in entries:
            try:
                records[entry] = stored[entry].key, _deliverable(stored[entry], len(target.partitions))
            except ValueError as error:
                self._fail([entry], error)
        return records

    def _fail(self, entries: list[int], why: Exception) -> None:
        before = self._schedule.refused
        self._schedule.failed(entries, self._now())
        if self._schedule.refused > before:
            self._refusal = f"offset {offset_of(entries[0])} of {self._log}: {why}"
            log.error("a due record cannot be forwarded, and stays", target=self._target, reason=self._refusal)

    async def _pause(self, error: ClientError) -> None:
        if str(error) != self._trouble:
            log.warning("forwarding has failed, and will be tried again", target=self._target, reason=str(error))
        self._trouble, self._failures = str(error), self._failures + 1
        self._tell()
        await trio.sleep(pause_after(self._failures, 0.1, _LONGEST_PAUSE) * (1 + self._cluster.rng.random()) / 2)

    def _succeeded(self) -> None:
        self._trouble, self._failures = "", 0
        self._tell()

    def _now(self) -> float:
        return self._clock() * 1000

    def _tell(self) -> None:
        self._changed.set()
        self._changed = trio.Event()


def _deliverable(stored: Stored, partitions: int) -> Delayed:
    record = unwrap(stored.key, stored.value, stored.headers)
    if record.partition is not None and record.partition >= partitions:
        raise ValueError(f"the target has no partition {record.partition}")
    return record
