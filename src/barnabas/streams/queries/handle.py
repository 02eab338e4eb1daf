"""What `app.store(name)` returns."""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from datetime import datetime
from typing import Final, Generic, NamedTuple, TypeVar

import trio

from barnabas.client.either_loop import under_asyncio
from barnabas.streams.errors import QueryError, StateUnavailable
from barnabas.streams.queries.questions import Found, Question
from barnabas.streams.queries.router import NOT_RUNNING, Router
from barnabas.streams.serdes import Windowed
from barnabas.streams.state.timed import EARLIEST, FOREVER
from barnabas.streams.topology.nodes import StoreSpec

K = TypeVar("K")
V = TypeVar("V")
T = TypeVar("T")
Time = int | datetime


class StoreQueries(Generic[K, V]):
    """Reads the committed contents of a store, wherever its partitions are. Await it under trio or asyncio.

    A query waits while a partition moves or restores, and raises StateUnavailable after the timeout. Other failures
    raise QueryError. Times are datetimes, or ms since 1970.
    """

    def __init__(self, queries: Queries[K, V]) -> None:
        self._queries: Final = queries
        self.blocking: Final[BlockingStoreQueries[K, V]] = BlockingStoreQueries(queries)
        """The same methods for plain code."""

    async def get(self, key: K, *, at: Time | None = None) -> V | None:
        """The key's value, or None. In a table with a history, `at` asks for the value at that time."""
        return await self._queries.ask(self._queries.get(key, at))

    async def range(
        self, low: K | None = None, high: K | None = None, *, limit: int | None = None, reverse: bool = False
    ) -> list[tuple[K, V]]:
        """Keys and values from `low` to `high`, both included, in the order of the keys' bytes. None sets no bound."""
        return await self._queries.ask(self._queries.range(low, high, limit, reverse))

    async def windows(
        self,
        key: K | None = None,
        *,
        since: Time | None = None,
        until: Time | None = None,
        limit: int | None = None,
        reverse: bool = False,
    ) -> list[tuple[Windowed[K], V]]:
        """The windows of one key or of all, oldest first.

        `since` and `until` are both included. They select windows by their start, and sessions by any part.
        """
        return await self._queries.ask(self._queries.windows(key, since, until, limit, reverse))


class BlockingStoreQueries(Generic[K, V]):
    """Like `StoreQueries`, for plain code in any thread."""

    def __init__(self, queries: Queries[K, V]) -> None:
        self._queries: Final = queries

    def get(self, key: K, *, at: Time | None = None) -> V | None:
        """See `StoreQueries.get`."""
        return self._queries.ask_blocking(self._queries.get(key, at))

    def range(
        self, low: K | None = None, high: K | None = None, *, limit: int | None = None, reverse: bool = False
    ) -> list[tuple[K, V]]:
        """See `StoreQueries.range`."""
        return self._queries.ask_blocking(self._queries.range(low, high, limit, reverse))

    def windows(
        self,
        key: K | None = None,
        *,
        since: Time | None = None,
        until: Time | None = None,
        limit: int | None = None,
        reverse: bool = False,
    ) -> list[tuple[Windowed[K], V]]:
        """See `StoreQueries.windows`."""
        return self._queries.ask_blocking(self._queries.windows(key, since, until, limit, reverse))


class _Query(NamedTuple, Generic[T]):
    question: Question
    decode: Callable[[list[Found]], T]


class Queries(Generic[K, V]):
    """Turns the user's arguments into questions, and rows into results. `router` returns None while nothing runs."""

    def __init__(self, spec: StoreSpec, router: Callable[[], Router | None], timeout: float) -> None:
        if not timeout > 0:
            raise ValueError(f"timeout={timeout!r}: it must be more than 0 seconds")
        self._spec: Final = spec
        self._key: Final = spec.key.for_store(is_key=True)
        self._value: Final = spec.value.for_store(is_key=False)
        self._router: Final = router
        self._timeout: Final = timeout

    def get(self, key: K, at: Time | None) -> _Query[V | None]:
        self._require(has_windows=False)
        if key is None and not self._spec.has_none:
            raise QueryError(f"the store {self._spec.name} has no key None")
        if at is not None and self._spec.kind != "versioned":
            raise QueryError(f"the store {self._spec.name} keeps no history, so it cannot answer at=")
        question = Question(store=self._spec.name, key=self._key.encode(key), latest=_ms(at, FOREVER))
        return _Query(question, lambda rows: self._value.decode(rows[0].value) if rows else None)

    def range(self, low: K | None, high: K | None, limit: int | None, reverse: bool) -> _Query[list[tuple[K, V]]]:
        self._require(has_windows=False)
        question = Question(
            store=self._spec.name,
            low=self._bytes(low),
            high=self._bytes(high),
            limit=_limit(limit),
            reverse=bool(reverse),
        )
        return _Query(
            question, lambda rows: [(self._key.decode(row.key), self._value.decode(row.value)) for row in rows]
        )

    def windows(
        self, key: K | None, since: Time | None, until: Time | None, limit: int | None, reverse: bool
    ) -> _Query[list[tuple[Windowed[K], V]]]:
        self._require(has_windows=True)
        question = Question(
            store=self._spec.name,
            key=self._bytes(key),
            earliest=_ms(since, EARLIEST),
            latest=_ms(until, FOREVER),
            limit=_limit(limit),
            reverse=bool(reverse),
        )
        return _Query(question, lambda rows: [(self._window(row), self._value.decode(row.value)) for row in rows])

    async def ask(self, query: _Query[T]) -> T:
        outcome = self._running().submit(query.question, self._timeout)
        return query.decode(await (_in_asyncio(outcome) if under_asyncio() else _in_trio(outcome)))

    def ask_blocking(self, query: _Query[T]) -> T:
        router = self._running()
        if router.thread is threading.current_thread():
            raise QueryError("a blocking query would stop the event loop that must answer it: await the query instead")
        return query.decode(router.submit(query.question, self._timeout).result())

    def _running(self) -> Router:
        router = self._router()
        if router is None:
            raise StateUnavailable(NOT_RUNNING)
        return router

    def _require(self, *, has_windows: bool) -> None:
        if has_windows != (self._spec.kind in ("window", "session")):
            fact = "has no windows: use get() or range()" if has_windows else "has windows: use windows()"
            raise QueryError(f"the store {self._spec.name} {fact}")

    def _bytes(self, key: K | None) -> bytes | None:
        return None if key is None else self._key.encode(key)

    def _window(self, row: Found) -> Windowed[K]:
        end = row.time if self._spec.kind == "session" else row.start + (self._spec.window_size or 0)
        return Windowed(self._key.decode(row.key), row.start, end)


def _ms(time: Time | None, default: int) -> int:
    if time is None:
        return default
    return min(max(round(time.timestamp() * 1000) if isinstance(time, datetime) else int(time), EARLIEST), FOREVER)


def _limit(limit: int | None) -> int | None:
    if limit is not None and (not isinstance(limit, int) or limit < 1):
        raise QueryError(f"limit={limit!r}: it must be a whole number above 0, or None")
    return None if limit is None else min(limit, FOREVER)


async def _in_asyncio(outcome: Future[T]) -> T:
    import asyncio  # noqa: PLC0415 - only programs on asyncio pay for its import

    return await asyncio.wrap_future(outcome)


async def _in_trio(outcome: Future[T]) -> T:
    token, done = trio.lowlevel.current_trio_token(), trio.Event()

    def wake(_: object) -> None:
        with suppress(trio.RunFinishedError):  # the caller was cancelled, and its loop has ended
            token.run_sync_soon(done.set)

    outcome.add_done_callback(wake)
    await done.wait()
    return outcome.result()
