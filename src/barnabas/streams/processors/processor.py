"""The base class of the user's own steps."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from inspect import iscoroutinefunction, isgeneratorfunction
from typing import Any, Generic, Literal, Protocol, TypeVar

from barnabas.streams.errors import StreamsError
from barnabas.streams.processors.timers import Timer
from barnabas.streams.windows import Duration, millis

K = TypeVar("K")
V = TypeVar("V")
KOut = TypeVar("KOut")
VOut = TypeVar("VOut")

Header = tuple[str, bytes | None]


@dataclass(frozen=True, slots=True)
class Record(Generic[K, V]):
    """What a processor gets. `topic` and `offset` name the input record that led to it, and are None if none did."""

    key: K
    value: V
    timestamp: int
    """In ms since 1970."""
    headers: tuple[Header, ...] = ()
    topic: str | None = None
    offset: int | None = None


class Host(Protocol):
    """What runs a processor."""

    @property
    def partition(self) -> int: ...

    @property
    def now(self) -> int: ...

    def emit(self, key: Any, value: Any, timestamp: int | None, headers: Iterable[Header] | None) -> None: ...

    def schedule(self, interval: int, callback: Callable[[int], object], on_clock: bool) -> Timer: ...


class Processor(ABC, Generic[K, V, KOut, VOut]):
    """A step of your own, for `Stream.process`. Its type arguments are the key and value that it gets, and gives.

    Each task makes its own instance. Only what is in a store survives a restart, a rebalance or an aborted
    transaction. If `process` or a timer raises, what it has written and forwarded is undone.
    """

    __host: Host | None = None

    def start(self) -> None:
        """Called once in each task, when the stores are restored. Set the timers here."""

    def close(self) -> None:
        """Called when the task ends in this process. Release what `start` has opened. Writes to stores are dropped."""

    @abstractmethod
    def process(self, record: Record[K, V]) -> None:
        """Handle one record."""

    def forward(
        self, key: KOut, value: VOut | None, *, timestamp: int | None = None, headers: Iterable[Header] | None = None
    ) -> None:
        """Hand a record to the next steps, once `process` or the timer has returned.

        By default it has the current record's timestamp and headers, or the timer's time.
        """
        self.__running.emit(key, value, timestamp, headers)

    def every(
        self, interval: Duration, callback: Callable[[int], object], *, on: Literal["event_time", "clock"]
    ) -> Timer:
        """Call `callback` again and again, with the time in ms.

        Event time is the highest timestamp that the task has read, so it stands still while no records come. Such a
        timer fires after the task's very first record, and then whenever a multiple of `interval` is reached.
        """
        if on not in ("event_time", "clock"):
            raise ValueError(f'on must be "event_time" or "clock", not {on!r}')
        if not callable(callback) or iscoroutinefunction(callback) or isgeneratorfunction(callback):
            raise TypeError(f"a timer calls a plain function, which neither awaits nor yields, not {callback!r}")
        return self.__running.schedule(millis(interval, "interval", least=1), callback, on == "clock")

    @property
    def partition(self) -> int:
        """The partition that this instance works on."""
        return self.__running.partition

    @property
    def now(self) -> int:
        """The clock, in ms since 1970. In `app.test()` it is the test's clock."""
        return self.__running.now

    def _attach(self, host: Host) -> None:
        if self.__host is not None:
            raise StreamsError(f"each task needs a new {type(self).__name__}, but the function gave the same one again")
        self.__host = host

    @property
    def __running(self) -> Host:
        if self.__host is None:
            raise StreamsError(f"{type(self).__name__} is not running yet: do this in start(), not in __init__")
        return self.__host
