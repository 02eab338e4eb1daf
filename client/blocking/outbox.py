"""The queue that passes records from the user's threads to the producer's thread.

Switching threads costs many times more than accepting a record. So the user's threads leave their records here, and the
producer's thread takes all of them at once. A user that is faster than the producer waits in `put`.

Otherwise `put` takes no lock. Ctrl-C or a signal handler may interrupt it anywhere, and a lock that it held would stop
the producer's thread.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Sequence
from datetime import datetime
from functools import partial
from typing import Any, Final

import msgspec
import trio

from barnabas import system
from barnabas.client.errors import ClientClosed, ClientError
from barnabas.client.producer.producer import Producer
from barnabas.client.producer.receipts import Receipt
from barnabas.protocol.types import Buffer

Headers = Sequence[tuple[str, Buffer | None]]

_MAX_BYTES: Final = 1024 * 1024
_POLL_INTERVAL: Final = 0.1
_PER_RECORD: Final = 200
"""The overhead of each record in the outbox, in bytes."""


class Parcel(msgspec.Struct, eq=False):
    """A record in the outbox. When the producer has taken it, it has a `receipt` or an `error`."""

    topic: str
    value: Any
    key: Any
    headers: Headers
    partition: int | None
    timestamp: int | datetime | None
    size: int
    sender_waits: threading.Lock | None = None
    """A held lock, if the user's thread waits for the result. Its release is the only wake-up that this thread gets."""
    due: int | None = None
    context: Any = None
    """The trace context of the user's thread, if the producer traces."""
    receipt: Receipt | None = None
    error: BaseException | None = None


class Outbox:
    def __init__(self, soon: Callable[[Callable[[], object]], None]) -> None:
        """`soon` makes a call in the producer's thread."""
        self._soon: Final = soon
        self._room: Final = threading.Condition()
        self._parcels: Final[deque[Parcel]] = deque()
        self._size = 0
        """Roughly the bytes of the parcels: threads add to it without a lock."""
        self._is_woken = False
        self._closed = False
        self._arrived = trio.Event()
        self._carried = trio.Event()
        self._carrying: list[Parcel] = []
        self._rounds = 0
        self._refused: Parcel | None = None

    # -- the user's threads --------------------------------------------------------------------------------------

    def put(self, parcel: Parcel) -> None:
        """Add a record. If an earlier one was refused, and its receipt has not raised the error, this call raises it
        and does not add the record.
        """
        if self._closed:
            raise ClientClosed("the producer is closed")
        if self._refused is not None:
            self.check()
        if self._size + (size := parcel.size + _PER_RECORD) > _MAX_BYTES:
            self._wait_for_room(size)
        try:
            self._size += size
            self._parcels.append(parcel)
            if not self._is_woken:
                self._is_woken = True
                self._soon(self._wake)
        except BaseException:
            self._is_woken = False
            raise
        if self._closed:
            raise ClientClosed("the producer is closed")

    def _wait_for_room(self, size: int) -> None:
        with self._room:
            while self._parcels and self._size + size > _MAX_BYTES and not self._closed:
                self._soon(self._wake)
                self._room.wait(system.LONGEST_WAIT)

    def check(self) -> None:
        """Raise the error of a refused record, once."""
        refused, self._refused = self._refused, None
        if refused is not None and refused.error is not None:
            raise refused.error

    # -- the producer's thread -----------------------------------------------------------------------------------

    def _wake(self) -> None:
        self._arrived.set()

    async def carry(self, producer: Producer[Any, Any]) -> None:
        """Pass the records to the producer, in order, until cancelled."""
        if (output := producer._output) is not None:
            output.flush, output.is_idle = partial(self._before_commit, producer), lambda: False
        try:
            while True:
                await self._arrived.wait()
                self._arrived = trio.Event()
                self._is_woken, self._size = False, 0
                self._carrying = [self._parcels.popleft() for _ in range(len(self._parcels))]
                with self._room:
                    self._room.notify_all()
                await self._take_all(producer)
                self._carrying = []
                self._rounds += 1
                self._tell()
        finally:
            with self._room:
                self._closed = True
                self._room.notify_all()
            for parcel in (*self._carrying, *self._parcels.copy()):
                if parcel.sender_waits is not None:
                    parcel.sender_waits.release()

    async def _before_commit(self, producer: Producer[Any, Any]) -> None:
        """A refused record has its result once the program has got the error."""
        await self.emptied()
        await producer._drain()
        while self._refused is not None:  # noqa: ASYNC110 - `check` wakes nobody
            await trio.sleep(_POLL_INTERVAL)

    async def deliver(self, producer: Producer[Any, Any]) -> None:
        """Wait until every record has its result. Raises the error of one that was refused."""
        await self.emptied()
        await producer._drain()
        self.check()

    async def _take_all(self, producer: Producer[Any, Any]) -> None:
        for parcel in self._carrying:
            if producer._spans is None:
                await self.take(producer, parcel)
            else:
                with producer._spans.within(parcel.context):
                    await self.take(producer, parcel)
            if parcel.error is not None:
                if parcel.sender_waits is None:  # otherwise its own call raises the error
                    self._refused = self._refused or parcel
                if producer._transactions is not None and producer._transactions.is_open:
                    # Another thread may get this error, and the sender would then commit the rest.
                    producer._spoil_transaction(ClientError(f"a record was refused: {parcel.error}"))
            if parcel.sender_waits is not None:
                wake, parcel.sender_waits = parcel.sender_waits.release, None
                producer._call_after(parcel.receipt, wake)

    async def take(self, producer: Producer[Any, Any], parcel: Parcel) -> None:
        """Pass one record to the producer."""
        try:
            parcel.receipt = await producer.send_soon(
                parcel.topic,
                parcel.value,
                key=parcel.key,
                headers=parcel.headers,
                partition=parcel.partition,
                timestamp=parcel.timestamp,
                at=parcel.due,
            )
        except trio.Cancelled:
            parcel.error = ClientClosed("the producer was closed before it took the record")
            raise
        except Exception as error:  # noqa: BLE001 - raised where the record's receipt is waited for, or by the next call
            parcel.error = error

    def close(self) -> None:
        """Refuse further records."""
        self._closed = True

    @property
    def waiting(self) -> int:
        """The number of records that the producer has not taken yet."""
        return len(self._parcels) + sum(each.receipt is None and each.error is None for each in self._carrying)

    def _tell(self) -> None:
        self._carried.set()
        self._carried = trio.Event()

    async def emptied(self) -> None:
        """Wait until the producer has taken all earlier records."""
        last = self._rounds + bool(self._carrying) + bool(self._parcels)  # other threads may never stop adding
        while self._rounds < last:
            self._wake()  # `put` may have been interrupted before it did
            await self._carried.wait()

    async def receipt(self, parcel: Parcel) -> Receipt:
        """The producer's receipt. Raises the error if the producer refused the record."""
        while parcel.receipt is None and parcel.error is None:
            self._wake()
            await self._carried.wait()
        if parcel.error is not None:
            if self._refused is parcel:
                self._refused = None
            raise parcel.error
        assert parcel.receipt is not None
        return parcel.receipt
