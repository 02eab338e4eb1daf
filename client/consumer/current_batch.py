"""Returns fetched records to the user's tasks or threads, and finds the offsets that may be committed.

Taking and waiting are apart. A method that takes records never awaits, and adds them to the caller's `Delivery` in the
same step. A method that waits takes nothing. So callers need no lock, and a cancelled one loses nothing.

If a partition must be given up, no more of its records are returned. The code that takes the partition away waits a
limited time until nobody works on one.

Many topics have batches of one record, and a checkpoint costs more than a record. So a user who takes records one by
one gets a partition's next batch without a checkpoint, until a millisecond has passed since the last one.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from itertools import islice
from math import inf
from time import perf_counter
from typing import Any, Final, Generic

import msgspec
import trio

from barnabas.client.callers.caller import Caller
from barnabas.client.callers.frames import CallSite, End, Loop
from barnabas.client.columns import Columns
from barnabas.client.consumer.column_reader import ColumnReader, columns_of
from barnabas.client.consumer.fetcher import Fetching
from barnabas.client.consumer.in_flight_records import Delivery, InFlightRecords
from barnabas.client.deserializer import Deserializer, Interruptible, UndecodableRecord
from barnabas.client.errors import ClientClosed, ClientError, ConfigurationError
from barnabas.client.groups.uncommitted_partitions import HandedOut
from barnabas.client.positions import UNKNOWN, ConsumerRecord, Cursor, K, Position, V
from barnabas.protocol.types import TopicPartition

YIELD_AFTER: Final = 0.02
"""Seconds after which a loop whose body never awaits lets the consumer's tasks run."""
_LONGEST_TURN: Final = 0.001
_POLL_INTERVAL: Final = 0.5
"""Nothing reports that a loop or a task has failed, so a rebalance checks for that after these seconds."""
_NO_BATCH: Final[Iterator[Any]] = iter(())


class OffsetsRefused(ConfigurationError):
    """`send_offsets` was called beside other readers, or too late. That is never the fault of a record."""


def warn_of_doubt() -> None:
    logging.getLogger("barnabas.client").warning(
        "the last records will be read again, because the consumer cannot tell whether they are finished; "
        "call commit(record) for the last finished one, or keep reading from the same iterator"
    )


class _Rest(msgspec.Struct):
    """The unread part of a batch."""

    position: Position
    cursor: Cursor
    """It moves with the records. It is the position's own, unless the log turned out to begin elsewhere."""
    records: Iterator[ConsumerRecord[Any, Any]]
    left: int
    """An upper bound on their number. Only counted for lists."""

    @property
    def needs_look_up(self) -> bool:
        return isinstance(self.records, Interruptible) and self.records.is_waiting


class CurrentBatch(Generic[K, V]):
    """Returns what `Fetching` has buffered to the user. Implements the `Reader` of a membership.

    A record passes three stages: buffered in `Fetching`, unread in a batch that was begun (`_current`, `_paused`), and
    in flight (`in_flight`). It is finished when it leaves the last one. `consumed` is the lowest offset in any stage,
    so a commit of it skips no record.

    `batch` is the fast path: a loop takes records from it without any check. So whatever pauses, moves or removes a
    partition must reset it, as `changed` does.
    """

    def __init__(
        self,
        fetching: Fetching,
        deserializer: Deserializer[K, V],
        came_back: Callable[[], None],
        fetch_more: Callable[[], None],
    ) -> None:
        """`came_back` is called when the user asks for more, and `fetch_more` when there is room for more."""
        self.batch: Iterator[ConsumerRecord[K, V]] = _NO_BATCH
        """The current batch, while single records may be taken from it without any check."""
        self.in_flight: Final = InFlightRecords()
        self.handed_out: Final = HandedOut()
        """For transactions: the partitions that were read since the last commit, and which of them were lost."""
        self.is_open = False
        self.is_draining = False
        """Whether `drain` was called. Any thread or signal handler may set it."""
        self.is_handling = False
        """Whether `handle` or `run` is running."""
        self.attempts: Final[dict[object, object]] = {}
        """A token for each running handler of `run`, the oldest first."""
        self.given_up = 0
        """The records that have gone to a dead-letter topic."""
        self.is_manually_assigned = False
        """Whether the user has assigned the partitions. Only then can the iteration reach an end."""
        self.subscribed = False
        self.deserializer: Final = deserializer
        self.now: Callable[[], float] = perf_counter
        """It runs as fast as trio's clock, but may show another time."""
        self.yield_at = -inf
        """From then on, a task lets the others run before it takes a record."""
        self._fetching: Final = fetching
        functions = deserializer.functions
        self._column_reader: Final = (
            None if functions is None else ColumnReader(*functions, check_crcs=fetching.checks_crcs)
        )
        self._came_back: Final = came_back
        self._fetch_more: Final = fetch_more
        self._current: _Rest | None = None
        """The batch that is being read."""
        self._paused: list[_Rest] = []
        """Batches that were begun when their partition was paused. They are read before new batches when it resumes."""
        self._leaving: frozenset[TopicPartition] = frozenset()
        """The partitions that the current rebalance takes away, from `rest` until `fetch_more`."""
        self._dropped: frozenset[TopicPartition] = frozenset()
        """Partitions of topics that the user has dropped. They are given up later."""
        self._change: trio.Event | None = None
        """What waiting readers wait for. It is made on demand, and set once."""
        self.failure: ClientError | None = None
        """The error that has ended the membership or the commits. Every later read raises it."""
        self._failure_to_come: tuple[ClientError, _Rest | None] | None = None
        """An error that has ended a list, with its batch. An undecodable record is unread until the user gets it."""
        self._turn_ends = -inf
        """Until then the current batch goes on with the next one."""
        self._visits = 0
        """How often the user has asked for more, apart from the fast path. `max_poll_interval` sees progress in it."""
        self._waiting = 0
        """The callers that wait for records or for the cluster. Their wait does not count against `max_poll_interval`.
        """
        self._retrying: Delivery | None = None
        """The delivery that `handle` keeps while it waits for the next attempt."""
        self._is_looking_up = False
        """Whether a caller is fetching what the deserializer needs, such as a schema. The others wait for it."""
        self._token: trio.lowlevel.TrioToken | None = None
        """Lets `drain` wake the event loop from another thread."""

    def open(self) -> None:
        """Return records from now on."""
        self.is_open, self._token = True, trio.lowlevel.current_trio_token()
        clock = trio.lowlevel.current_clock()
        self.now = perf_counter if type(clock).__name__ == "SystemClock" else clock.current_time  # read for each record

    def close(self) -> None:
        """Return no more records. Those that are in flight now stay unfinished."""
        self.is_open = self.is_draining = False
        for delivery in self.in_flight.by_caller.values():
            delivery.known_end = End.FAILED
        self.changed()

    def drain(self) -> None:
        """End the iteration. This takes no lock and wakes no task directly, so a signal's handler may call it."""
        self.is_draining, self.batch = True, _NO_BATCH
        if self._token is not None:
            with suppress(trio.RunFinishedError):
                self._token.run_sync_soon(self.changed)

    # -- taking. These raise ClientError, and StopAsyncIteration if there will be no more records ------------------

    def ask(self, caller: Caller, loop: Loop | None, site: CallSite) -> Delivery:
        """This caller asks for more. Returns the delivery for its next records."""
        self.check_open()
        had_doubted, delivery = self.in_flight.has_doubted, self.in_flight.ask(caller, loop, site)
        if self.in_flight.has_doubted and not had_doubted:
            warn_of_doubt()
        self._visits += 1
        self.take_back()
        if self._leaving:
            self.something_arrived()
        return delivery

    def take_back(self) -> None:
        """Read the records again whose loop or caller has failed."""
        for tp, start in self.in_flight.sweep() if self.is_open else ():
            self.read_again(tp, start)

    def find_batch(self, delivery: Delivery) -> bool:
        """Whether there is a batch for `take_record`."""
        self._check(delivery)
        if (rest := self._begun() or self._next_batch()) is None:
            return False
        self.batch, self._turn_ends = rest.records, self.now() + _LONGEST_TURN
        return True

    def take_record(self, delivery: Delivery) -> ConsumerRecord[K, V] | None:
        """The next record of the batch that was found. This wakes no task, so the user's thread may call it."""
        rest = self._current
        if rest is None or rest.records is not self.batch:
            return None
        tp = rest.position.topic_partition
        delivery.topic_partition, delivery.offset, delivery.batch = tp, rest.cursor.offset, rest.records
        try:
            self.in_flight.hold(delivery)
            record = next(rest.records, None)
        except BaseException as error:
            self.interrupted(delivery, error)
            raise
        if record is None:
            self.in_flight.release(delivery)
            self._current = rest if rest.needs_look_up else None
        else:
            delivery.offset, delivery.raw = record.offset, self.deserializer.last_bytes
            self.handed_out.add(tp, record.offset)
        return record

    def take_another(self, delivery: Delivery) -> ConsumerRecord[K, V] | None:
        """A cheaper `take_record`, for a delivery whose `batch` is the current one."""
        try:
            for record in self.batch:
                delivery.offset, delivery.raw = record.offset, self.deserializer.last_bytes
                return record
        except BaseException as error:
            self.interrupted(delivery, error)
            raise
        return self.take_record(delivery)  # detects the end of the batch

    def next_record(self, delivery: Delivery) -> ConsumerRecord[K, V] | None:
        """None if the caller must wait."""
        while self.find_batch(delivery):
            if (record := self.take_record(delivery)) is not None:
                return record
        return None

    def interrupted(self, delivery: Delivery, error: BaseException) -> None:
        """The batch has raised this error, or a signal's handler has, which may have ended the batch's generator."""
        if self._current is not None and delivery.batch is self._current.records:
            delivery.offset = max(delivery.offset, self._current.cursor.offset - 1)
        delivery.batch = None
        if isinstance(error, UndecodableRecord):
            delivery.topic_partition, delivery.offset = (
                (error.record.topic, error.record.partition),
                error.record.offset,
            )
            if delivery.loop is None or not delivery.loop.retries:
                delivery.has_error, delivery.loop = True, None
            self.in_flight.hold(delivery)
            self.handed_out.add(delivery.topic_partition, delivery.offset)
        elif isinstance(error, ClientError):
            self.in_flight.release(delivery)
        else:
            delivery.known_end, self.batch = End.FAILED, _NO_BATCH

    def take_list(self, limit: int | None, delivery: Delivery) -> list[ConsumerRecord[K, V]] | None:
        """At most this many records of all partitions, or without a number the rest of one batch."""
        self._check(delivery)
        records: list[ConsumerRecord[K, V]] = []
        while len(records) < (limit or 1) and self._failure_to_come is None:
            try:
                rest = self._begun() or self._next_batch()
            except (ClientError, StopAsyncIteration) as error:
                if not records:
                    raise
                self._failure_to_come = (error, None) if isinstance(error, ClientError) else None
                break
            if rest is None:
                break
            self._hand_out(rest, delivery, records, limit, over_batches=limit is not None)
        return records or None

    def take_columns(self, limit: int, delivery: Delivery) -> Columns[K, V] | None:
        """At most this many records of one partition."""
        self._check(delivery)
        while True:
            rest = self._begun()
            columns = self._find_columns(limit, delivery) if self._current is None else None
            if columns is None:
                if (rest := rest or self._next_batch()) is None:
                    return None
                records: list[ConsumerRecord[K, V]] = []
                self._hand_out(rest, delivery, records, limit)
                columns = columns_of(rest.cursor, records)
            if columns.offsets:
                return columns

    def check_open(self) -> None:
        if not self.is_open:
            raise ClientClosed("the consumer is not open: use it inside its `with` or `async with` block")

    def _check(self, delivery: Delivery) -> None:
        self.check_open()
        self._came_back()
        if self.is_draining and self.failure is None:
            raise StopAsyncIteration
        if self._failure_to_come is not None:
            (error, rest), self._failure_to_come = self._failure_to_come, None
            if rest is None or not isinstance(error, UndecodableRecord):
                raise error
            if self._fetching.reads(rest.position) and rest.position.topic_partition not in self.leaving:
                self.interrupted(delivery, error)
                rest.cursor.offset = error.record.offset + 1
                raise error
        if self.failure is not None:
            raise self.failure.again()
        if not self.is_manually_assigned and not self.subscribed:
            raise ConfigurationError("nothing to read: subscribe to topics or assign partitions first")

    def _begun(self) -> _Rest | None:
        """A batch that was begun and can go on."""
        rest, reads = self._current, self._fetching.reads
        if rest is not None and (rest.position.is_suspended or not reads(rest.position)):
            self._paused.append(rest)
            rest = self._current = None
        if rest is None and self._paused:
            rest = self._current = next(
                (it for it in self._paused if reads(it.position) and not it.position.is_suspended), None
            )
            self._paused = [each for each in self._paused if each is not rest and reads(each.position)]
        return None if rest is None or rest.needs_look_up else rest

    def _next_batch(self) -> _Rest | None:
        if self._current is not None:
            return None  # it waits for a lookup
        fetching = self._fetching
        buffered = fetching.buffered
        found = fetching.next_batch(self._goes_on)
        if fetching.waits_for_user and fetching.buffered < buffered:
            self._fetch_more()
        if found is not None:
            position, batch = found
            records = self.deserializer.apply(batch, position.cursor)
            self._current = _Rest(position, position.cursor, records, fetching.last_count)
        elif self.is_manually_assigned and fetching.finished:
            self.something_arrived()  # other loops end too
            raise StopAsyncIteration
        return self._current

    def _goes_on(self, count: int) -> bool:
        if self._current is None or self.now() >= self._turn_ends:
            return False
        self._current.left += count
        return True

    def _hand_out(
        self,
        rest: _Rest,
        delivery: Delivery,
        records: list[ConsumerRecord[K, V]],
        limit: int | None,
        over_batches: bool = False,
    ) -> None:
        """Add the rest of the batch if there is room. Records that do not fit are kept for later."""
        self.batch, self._turn_ends = _NO_BATCH, inf if over_batches else -inf
        tp, before = rest.position.topic_partition, len(records)
        is_first = tp not in delivery.firsts
        delivery.firsts.setdefault(tp, rest.cursor.offset)
        try:
            self.in_flight.hold(delivery)
            records.extend(rest.records if limit is None or limit == inf else islice(rest.records, limit - before))
        except BaseException as error:
            if not records or not isinstance(error, ClientError):
                self.interrupted(delivery, error)
                raise
            self._failure_to_come = error, rest
            if isinstance(error, UndecodableRecord):
                rest.cursor.offset = error.record.offset
        rest.left = max(rest.left - len(records) + before, 0)
        if len(records) != limit and self._failure_to_come is None and not rest.needs_look_up:
            self._current = None
        if len(records) > before:
            self.handed_out.add(tp, records[before].offset)
        elif is_first:
            self.in_flight.forget(tp, [delivery])

    def _find_columns(self, limit: int, delivery: Delivery) -> Columns[K, V] | None:
        """None if the next records, if any, must be read one by one."""
        buffered = self._fetching.buffered
        found = None if self._column_reader is None else self._fetching.next_batches()
        if self._fetching.waits_for_user and self._fetching.buffered < buffered:
            self._fetch_more()
        if self._column_reader is None or found is None:
            return None
        position, batches = found
        delivery.firsts[position.topic_partition] = position.offset
        try:
            self.in_flight.hold(delivery)
            columns = self._column_reader.read(batches, position.cursor, limit)
        except BaseException as error:
            self.interrupted(delivery, error)
            raise
        if columns is not None and columns.offsets:
            self.handed_out.add(position.topic_partition, columns.offsets[0])
        else:
            self.in_flight.forget(position.topic_partition, [delivery])
        return columns

    # -- waiting -------------------------------------------------------------------------------------------------

    @property
    def needs_look_up(self) -> bool:
        return self._current is not None and self._current.needs_look_up

    def next_change(self) -> trio.Event:
        """Get this in the step that has found nothing. Under asyncio, other tasks run before the wait begins."""
        if self._change is None:
            self._change = trio.Event()
        return self._change

    async def wait(self, change: trio.Event, seconds: float = inf) -> bool:
        """Wait until there may be records, or look up what the next one needs. False if the time is up."""
        rest = self._current
        self._waiting += 1
        try:
            with trio.move_on_after(max(seconds, 0)) as timeout_seconds:
                if rest is None or not rest.needs_look_up or self._is_looking_up:
                    await change.wait()
                elif isinstance(rest.records, Interruptible):
                    await self._look_up(rest.records)
        finally:
            self._waiting -= 1
        self.take_back()
        return not timeout_seconds.cancelled_caught

    async def wait_for_cluster(self) -> None:
        """Wait for any change, while the program counts as present."""
        self._waiting += 1
        try:
            await self.next_change().wait()
        finally:
            self._waiting -= 1

    async def _look_up(self, records: Interruptible[K, V]) -> None:
        self._is_looking_up = True
        try:
            await records.look_up()
        finally:
            self._is_looking_up = False
            self.something_arrived()

    async def wait_for_more(self, limit: int, seconds: float) -> None:
        """Wait until a list of this length has been fetched."""
        fetching = self._fetching
        with trio.move_on_after(seconds):
            while self.is_open and not (
                self._leaving or fetching.is_full or (self.is_manually_assigned and fetching.finished)
            ):
                count = (0 if self._current is None else self._current.left) + fetching.available
                if count >= limit or self.is_draining:
                    return
                self._fetch_more()
                await self.wait(self.next_change())

    async def wait_with_record(self, delivery: Delivery, seconds: float) -> bool:
        """Pause with the record in flight, while its caller counts as present. False as soon as the record must go."""

        def may_keep() -> bool:
            goes_on = self.is_open and not self.is_draining
            return (
                goes_on
                and delivery in self.in_flight.by_caller.values()
                and delivery.topic_partition not in self.leaving
            )

        self._came_back()
        self._retrying = delivery
        try:
            with trio.move_on_after(seconds):
                while may_keep():
                    await self.next_change().wait()
        finally:
            self._retrying = None
            delivery.attempt += 1
        return may_keep()

    def something_arrived(self) -> None:
        """There may be something to read."""
        change, self._change = self._change, None
        if change is not None:
            change.set()

    # -- steering ------------------------------------------------------------------------------------------------

    def changed(self) -> None:
        """Partitions were paused, moved or removed, so the next record needs all checks."""
        self.batch = _NO_BATCH
        self.something_arrived()

    def seek(self, tp: TopicPartition, offset: int, epoch: int = -1) -> Position:
        """Read this partition from there."""
        position = self._fetching.seek(tp, offset, epoch)
        if self.in_flight.schedule is not None:
            self.in_flight.schedule.forget(tp, offset)
        self.changed()
        self._fetch_more()
        return position

    def hold_back(self, partitions: Collection[TopicPartition]) -> None:
        """Return no records of these partitions for now. This is apart from the user's `pause`."""
        for position in self._fetching.positions:
            position.is_held_back = position.topic_partition in partitions
        self.changed()
        self._fetch_more()

    def read_again(self, tp: TopicPartition, start: int) -> None:
        """Go back to this offset, unless the consumer is before it."""
        if (offset := self._fetching.position(*tp)) is not None and offset != UNKNOWN and start <= offset:
            self.seek(tp, start)

    def put_back_unseen(self, tp: TopicPartition) -> None:
        """Undo what `run` has read ahead, because the program is about to steer this partition."""
        if self.in_flight.schedule is not None and (start := self.in_flight.schedule.first_unseen(tp)) is not None:
            self.read_again(tp, start)

    def settle(self) -> None:
        """All records that were returned are committed or given up."""
        self.handed_out.settle()
        self.batch = _NO_BATCH

    # -- its membership (`Reader`) -------------------------------------------------------------------------------

    @property
    def leaving(self) -> frozenset[TopicPartition]:
        """The partitions that are being given up, or will be."""
        return self._leaving | self._dropped

    def stop(self, partitions: frozenset[TopicPartition]) -> None:
        """See `Reader`."""
        self._dropped |= partitions
        self._halt(partitions)

    def _halt(self, partitions: frozenset[TopicPartition]) -> None:
        self._fetching.pause(partitions, paused=True)
        if self.in_flight.schedule is not None:
            self.in_flight.schedule.halt(partitions)
        self.changed()

    async def rest(self, partitions: frozenset[TopicPartition], timeout_seconds: float) -> None:
        """See `Reader`."""
        self._leaving = partitions
        self._halt(partitions)
        with trio.move_on_after(timeout_seconds):
            while self.in_flight.is_working_on(partitions):
                with trio.move_on_after(_POLL_INTERVAL):
                    await self.next_change().wait()
                if self._waiting:
                    self.take_back()
        self.handed_out.gone(partitions)

    def consumed(self, caller: Caller | None = None) -> dict[TopicPartition, int]:
        """See `Reader`. With a caller, the records that it vouches for count as finished."""
        offsets = self._fetching.offsets
        begun = [rest for rest in (self._current, *self._paused) if rest and self._fetching.reads(rest.position)]
        unread = [(rest.position.topic_partition, rest.cursor.offset) for rest in begun]
        for tp, start in (
            *unread,
            *self.in_flight.starts(() if caller is None else self.in_flight.vouched_for(caller)),
        ):
            if tp in offsets:
                offsets[tp] = min(offsets[tp], start)
        return offsets

    @property
    def progress(self) -> object:
        """See `Reader`. The slowest caller counts. Any thread may ask, so this iterates over copies."""
        for attempt in self.attempts.copy().values():
            return attempt
        for delivery in self.in_flight.by_caller.copy().values():
            if delivery is not self._retrying and delivery.end() is End.NOT_YET:
                return delivery, delivery.offset, delivery.attempt
        return None if self._waiting or self._retrying else self._visits

    def fetch_more(self) -> None:
        """See `Reader`."""
        self._leaving = frozenset()
        self._dropped &= self._fetching.assigned
        self.in_flight.keep_only(self._fetching.assigned)
        self._fetch_more()
        self.changed()  # a partition may have no offset to start from

    def fail(self, error: ClientError) -> None:
        """See `Reader`."""
        self.failure = error
        self.changed()
