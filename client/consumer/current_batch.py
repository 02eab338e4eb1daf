"""The batch that a consumer is returning record by record, even while its partition moves to another member.

A record, a list, or columns count as consumed only when the user asks for the next one. If a partition must be given
up, no more of its records are returned, and the rest of the current batch is set aside. The code that takes the
partition away waits a limited time until the user is done with the current record.

Many topics have batches of one record, and a checkpoint costs more than a record. So a user who takes records one by
one gets a partition's next batch without a checkpoint, until a millisecond has passed since the last one.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from itertools import islice
from math import inf
from typing import Final, Generic

import trio

from barnabas.client.columns import Columns
from barnabas.client.consumer.column_reader import ColumnReader, columns_of
from barnabas.client.consumer.fetcher import Fetching
from barnabas.client.deserializer import Deserializer, Interruptible, UndecodableRecord
from barnabas.client.errors import ClientClosed, ClientError, ConfigurationError
from barnabas.client.groups.uncommitted_partitions import HandedOut
from barnabas.client.positions import ConsumerRecord, Cursor, K, Place, Position, V

_LONGEST_TURN: Final = 0.001
"""In seconds."""


class BatchInHand(Generic[K, V]):
    """See the module's text. Implements the `Reader` of a membership. Only one task at a time may ask for more."""

    def __init__(
        self,
        fetching: Fetching,
        deserializer: Deserializer[K, V],
        came_back: Callable[[], None],
        fetch_more: Callable[[], None],
    ) -> None:
        """`came_back` is called when the user asks for more, and `fetch_more` when there is room for more."""
        self.batch: Iterator[ConsumerRecord[K, V]] = iter(())
        """The rest of the current batch."""
        self.handed_out: Final = HandedOut()
        self.is_open = False
        self.is_handling = False
        """Whether `handle` runs. Its record in hand is not finished, even if the consumer closes without an error."""
        self.has_failed = False
        """Whether the record of `handle` waits for its next attempt or its dead letter. No commit covers it then."""
        self.by_hand = False
        """Whether the user has assigned the partitions. Only then can the iteration reach an end."""
        self.subscribed = False
        self._fetching: Final = fetching
        self.deserializer: Final = deserializer
        functions = deserializer.functions
        self._column_reader: Final = (
            None if functions is None else ColumnReader(*functions, check_crcs=fetching.checks_crcs)
        )
        self._columns: Columns[K, V] | None = None
        """Those that `_find` has just read."""
        self._came_back: Final = came_back
        self._fetch_more: Final = fetch_more
        self._position: Position | None = None
        self._cursor = Cursor("", 0, 0)
        """The cursor that moves with the current records. It is the position's own, unless the log turned out to begin
        elsewhere.
        """
        self._begun_at = 0
        """The offset at which the current batch began. If the cursor is still there, no record was returned."""
        self._handed: dict[Position, tuple[Cursor, int]] = {}
        """The start of the current list in each of its partitions."""
        self._left = 0
        """An upper bound on the records left in the current batch. Only counted for lists."""
        self._put_aside: tuple[Position, Cursor, Iterator[ConsumerRecord[K, V]], int] | None = None
        self._held: dict[Position, tuple[Position, Cursor, Iterator[ConsumerRecord[K, V]], int]] = {}
        """The rest of each batch whose partition the user paused halfway through it."""
        self._leaving: frozenset[Place] = frozenset()
        self._dropped: frozenset[Place] = frozenset()
        """Partitions of topics that the user has dropped. They are given up later."""
        self._at_rest = trio.Event()
        self._arrived = trio.Event()
        self._failure: ClientError | None = None
        self._failure_to_come: ClientError | None = None
        self._undecodable: tuple[Position, Cursor, int] | None = None
        """The record that `_failure_to_come` is about. It counts as unread until the user gets the error."""
        self._now: Callable[[], float] = trio.current_time
        self._turn_ends = -inf
        """Until then the current batch goes on with the next one."""
        self._visits = 0
        self._waiting = False

    def open(self) -> None:
        """Return records from now on."""
        self.is_open = True
        self._now = trio.lowlevel.current_clock().current_time  # a blocking consumer reads it in the user's thread

    # -- the user ------------------------------------------------------------------------------------------------

    async def next_batch(self, until: float = inf, *, in_columns: int = 0) -> bool:
        """The user is done with the batch: get the next one. Returns whether there is one by this time (trio's clock).
        Raises ClientError, and StopAsyncIteration if there will be no more.

        `in_columns`: read up to this many records as columns instead, where that is possible.
        """
        self._done()
        await trio.lowlevel.checkpoint()
        self._visits += 1
        self._came_back()
        self._waiting = True
        try:
            found = await self._find_batch(until, in_columns)
        finally:
            self._waiting = False
        self._turn_ends = self._now() + _LONGEST_TURN
        return found

    def next_batch_at_once(self) -> bool:
        """Like `next_batch`, but needs no task of trio, and finds only a batch that has been fetched."""
        self._done()
        self._visits += 1
        self._came_back()
        found = self._find()
        self._turn_ends = self._now() + _LONGEST_TURN
        return found

    def _goes_on(self, count: int) -> bool:
        if self._now() >= self._turn_ends:
            return False
        self._left += count
        return True

    async def take_batch(self, next_batch: Callable[[], Awaitable[object]] | None = None) -> list[ConsumerRecord[K, V]]:
        """The rest of the current batch, or the next one. May be empty. `next_batch` stands in for that method."""
        if self._position is None or self._handed:
            await (next_batch or self.next_batch)()
        records: list[ConsumerRecord[K, V]] = []
        self._hand_out(records, None)
        return records

    async def take(self, most: int, wait: float, until: float = inf) -> list[ConsumerRecord[K, V]]:
        """At most this many records of all partitions, within `wait` seconds after the first one. Empty if none has
        arrived by `until` (trio's clock).

        The records are only taken at the end, so a caller that is cancelled loses none.
        """
        if (self._position is None or self._handed) and not await self.next_batch(until):
            return []
        deadline = trio.current_time() + wait
        self._waiting = True
        try:
            while self._is_worth_waiting(most) and trio.current_time() < deadline:
                self._arrived = trio.Event()
                self._fetch_more()
                with trio.move_on_at(deadline):
                    await self._arrived.wait()
        finally:
            self._waiting = False
        records: list[ConsumerRecord[K, V]] = []
        self._hand_out(records, most, over_batches=True)
        while len(records) < most and self._failure_to_come is None:
            try:
                if not self._find():
                    break
            except (ClientError, StopAsyncIteration) as error:
                if isinstance(error, ClientError):
                    self._failure_to_come = error
                break
            self._hand_out(records, most, over_batches=True)
        return records

    async def take_columns(self, most: int, until: float) -> Columns[K, V] | None:
        """At most this many records of one partition, and maybe none. None if no batch has arrived by `until`."""
        if (self._position is None or self._handed) and not await self.next_batch(until, in_columns=most):
            return None
        columns, self._columns = self._columns, None
        if columns is not None:
            return columns
        records: list[ConsumerRecord[K, V]] = []
        self._hand_out(records, None if most == inf else most)
        return columns_of(self._cursor, records)

    async def wait_with_record(self, seconds: float) -> bool:
        """Pause with the record in hand, while the user counts as present. False as soon as the record must go."""
        self._visits += 1
        self._came_back()
        self._waiting = True
        try:
            with trio.move_on_after(seconds):
                while self._may_keep_record():
                    self._arrived = trio.Event()
                    await self._arrived.wait()
        finally:
            self._waiting = False
        return self._may_keep_record()

    def _may_keep_record(self) -> bool:
        return self.is_open and self._position is not None and self._is_still_read(self._position)

    def _is_worth_waiting(self, most: int) -> bool:
        fetching = self._fetching
        done = not self.is_open or self._leaving or fetching.is_full or (self.by_hand and fetching.finished)
        return not done and self._left + fetching.available < most

    def _hand_out(self, records: list[ConsumerRecord[K, V]], most: int | None, *, over_batches: bool = False) -> None:
        """Add the rest of the current batch if there is room. Records that do not fit are kept for later."""
        assert self._position is not None
        self._turn_ends = inf if over_batches else -inf
        position, cursor, start, before = self._position, self._cursor, self._cursor.offset, len(records)
        try:
            records.extend(self.batch if most is None else islice(self.batch, most - len(records)))
        except ClientError as error:
            if not records:
                self._handed = {}  # the last list is finished, and the rest of this batch is still to come
                raise
            self._failure_to_come = error
            if isinstance(error, UndecodableRecord):
                cursor.offset = error.record.offset
                self._undecodable = (position, cursor, cursor.offset)
        finally:
            self._turn_ends = -inf
        if len(records) == most or self._failure_to_come is not None or _waits(self.batch):
            self._put_aside = (position, cursor, self.batch, max(self._left - len(records) + before, 0))
        self.batch = iter(())
        self._handed.setdefault(position, (cursor, start))

    def _done(self) -> None:
        if self._position is not None and _waits(self.batch):
            self._put_aside, self.batch = (self._position, self._cursor, self.batch, self._left), iter(())
        self._position, self._handed = None, {}
        self._at_rest.set()
        error, self._failure_to_come = self._failure_to_come, None
        undecodable, self._undecodable = self._undecodable, None
        if undecodable is not None:
            position, cursor, offset = undecodable
            if not self._is_still_read(position):
                return
            # The user now has this record in hand, in the form of its error.
            cursor.offset = offset + 1
            self._position, self._handed = position, {position: (cursor, offset)}
            self.handed_out.add(position.place)
        if error is not None:
            raise error

    async def _find_batch(self, until: float, in_columns: int) -> bool:
        while True:
            self._arrived = trio.Event()
            await self._look_up(until)
            if self._find(in_columns):
                return True
            if trio.current_time() >= until:
                return False
            with trio.move_on_at(until):
                await self._arrived.wait()

    async def _look_up(self, until: float) -> None:
        """If the batch that was put aside has ended early, look up what its next record needs."""
        if self._put_aside is None or not self._is_still_read(self._put_aside[0]):
            self._put_aside = None
        elif isinstance(batch := self._put_aside[2], Interruptible):
            with trio.move_on_at(until):
                await batch.look_up()

    def _is_still_read(self, position: Position) -> bool:
        return (
            self._fetching.reads(position)
            and position.place not in self._leaving
            and position.place not in self._dropped
        )

    def _find(self, in_columns: int = 0) -> bool:
        """Whether there is a current batch after this call. StopAsyncIteration if there will be no more."""
        if not self.is_open:
            raise ClientClosed("the consumer is not open: use it inside its `async with` block")
        if self._failure is not None:
            raise self._failure.again()
        if not self.by_hand and not self.subscribed:
            raise ConfigurationError("nothing to read: subscribe to topics or assign partitions first")
        while self._put_aside is not None or (self._held and self._take_up_held()):
            if self._go_on_with_put_aside():
                return True
            if self._put_aside is not None:
                return False
        buffered = self._fetching.buffered
        has_columns = bool(in_columns) and self._find_columns(in_columns)
        found = None if has_columns else self._fetching.next_batch(self._goes_on)
        if self._fetching.buffered < buffered:
            self._fetch_more()
        if has_columns:
            return True
        if found is not None:
            self._position, batch = found
            self._cursor, self._left = self._position.cursor, self._fetching.last_count
            self._begun_at = self._cursor.offset
            self.handed_out.add(self._position.place)
            self.batch = self.deserializer.apply(batch, self._cursor)
            return True
        if self.by_hand and self._fetching.finished:
            raise StopAsyncIteration
        return False

    def _find_columns(self, most: int) -> bool:
        """Read columns, and count them as handed out. False if the next records, if any, must be read one by one."""
        if self._column_reader is None or (found := self._fetching.next_batches()) is None:
            return False
        position, batches = found
        cursor, start = position.cursor, position.offset
        self._columns = self._column_reader.read(batches, cursor, most)
        if self._columns is None:
            return False
        self._position, self._cursor, self._begun_at, self._left = position, cursor, start, 0
        self.batch, self._handed = iter(()), {position: (cursor, start)}
        self.handed_out.add(position.place)
        return True

    def _go_on_with_put_aside(self) -> bool:
        if self._put_aside is None or _waits(self._put_aside[2]):
            return False
        (position, cursor, batch, left), self._put_aside = self._put_aside, None
        if not self._is_still_read(position):
            return False
        self._position, self._cursor, self.batch, self._left = position, cursor, batch, left
        self._begun_at = cursor.offset
        return True

    def hold_paused(self) -> None:
        """Keep the rest of a paused partition's batch until the partition is resumed."""
        if self._put_aside is not None and self._put_aside[0].paused:
            self._held.setdefault(self._put_aside[0], self._put_aside)
            self._put_aside = None
        if self._position is not None and self._position.paused and not self._handed:
            self._held.setdefault(self._position, (self._position, self._cursor, self.batch, self._left))
            self.batch = iter(())

    def _take_up_held(self) -> bool:
        """Make a resumed partition's batch the next one. Returns whether there is one."""
        self._held = {position: rest for position, rest in self._held.items() if self._fetching.reads(position)}
        resumed = next((position for position in self._held if not position.paused), None)
        if resumed is not None:
            self._put_aside = self._held.pop(resumed)
            self._arrived.set()  # its next record may need a lookup
        return resumed is not None

    @property
    def current(self) -> Position | None:
        """The partition of the current batch."""
        return self._position

    def drop(self, topic: str, partition: int) -> None:
        """Drop the current records of this partition, because the user wants to continue from another offset."""
        if self._position is not None and self._position.place == (topic, partition):
            self.batch = iter(())

    def unheard(self) -> dict[Place, int]:
        """The start of the current list in each partition that is still read, for a user who never got the list."""
        return {each.place: start for each, (_, start) in self._handed.items() if self._fetching.reads(each)}

    def fail_once(self, error: ClientError) -> None:
        """Raise this error when the user asks for more."""
        self._failure_to_come = error

    # -- calls that wake the user ------------------------------------------------------------------------------------

    def something_arrived(self) -> None:
        """There may be something to read."""
        self._arrived.set()

    def close(self) -> None:
        """Return no more records."""
        self.is_open = False
        self.batch = iter(())
        self._arrived.set()
        self._at_rest.set()

    # -- its membership (`Reader`) -------------------------------------------------------------------------------

    @property
    def leaving(self) -> frozenset[Place]:
        """The partitions that are being given up, or will be."""
        return self._leaving | self._dropped

    def stop(self, places: frozenset[Place]) -> None:
        """See `Reader`."""
        self._dropped |= places
        self._fetching.pause(places, paused=True)
        for place in places:
            self.drop(*place)

    async def rest(self, places: frozenset[Place], patience: float) -> None:
        """See `Reader`."""
        self._leaving = places
        self._fetching.pause(places, paused=True)
        position = self._position
        in_hand = {each.place for each in self._handed} if position is None or self._handed else {position.place}
        if position is None or not in_hand & places:
            self.handed_out.gone(places)
            return
        self._at_rest = trio.Event()
        self._arrived.set()  # ends `wait_with_record`
        if self._put_aside is None:
            self._put_aside, self.batch = (position, self._cursor, self.batch, self._left), iter(())
        with trio.move_on_after(patience):
            await self._at_rest.wait()
        self.handed_out.gone(places)

    def consumed(self, *, with_record_in_hand: bool) -> dict[Place, int]:
        """See `Reader`."""
        offsets, in_hand = self._fetching.offsets, self._handed
        if self._position is not None and not in_hand:
            offset = self._cursor.offset
            in_hand = {self._position: (self._cursor, offset - 1 if offset > self._begun_at else offset)}
        for position, (cursor, start) in in_hand.items():
            done = cursor.offset if with_record_in_hand else start
            if not self._fetching.reads(position):
                continue  # its partition was lost, even if it came back, or is now read from another place
            if position.cursor is not cursor:  # the log was reset, and the current records are not done yet
                done = min(done, offsets.get(position.place, done))
            offsets[position.place] = done
        return offsets

    @property
    def progress(self) -> object:
        """See `Reader`."""
        return None if self._waiting else (self._visits, 0 if self._position is None else self._cursor.offset)

    def fetch_more(self) -> None:
        """See `Reader`."""
        self._leaving = frozenset()
        self._dropped &= self._fetching.assigned
        self._fetch_more()
        self.something_arrived()  # a partition may have no offset to start from

    def fail(self, error: ClientError) -> None:
        """See `Reader`."""
        self._failure = error
        self.something_arrived()


def _waits(batch: Iterator[ConsumerRecord[K, V]]) -> bool:
    """Whether the batch has more records that are waiting for a lookup."""
    return isinstance(batch, Interruptible) and batch.is_waiting
