"""Runs a trio client in a thread of its own, for code that is not async."""

from __future__ import annotations

import threading
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, suppress
from types import TracebackType
from typing import Any, Final, Generic, Self, TypeVar

import trio

from barnabas.client.errors import ClientClosed

C = TypeVar("C", bound=AbstractAsyncContextManager[Any])
T = TypeVar("T")


class ClientThread(Generic[C]):
    """A thread whose event loop holds one client open."""

    def __init__(self, make: Callable[[], C], beside: Callable[[C], Awaitable[None]] | None = None) -> None:
        """`make` is called in the thread. `beside` runs there until the client is closed."""
        self._make: Final = make
        self._beside: Final = beside
        self._started: Final = threading.Event()
        self._thread: threading.Thread | None = None
        self._token: trio.lowlevel.TrioToken | None = None
        self._client: C | None = None
        self._stop: trio.Event
        self._leaving: BaseException | None = None
        self._error: BaseException | None = None

    def open(self) -> None:
        """Start the thread, and wait until the client is open. Raises the error if that fails."""
        self._thread = threading.Thread(target=self._run, name="barnabas-client", daemon=True)
        self._thread.start()
        self._started.wait()
        if self._error is not None:
            self._thread.join()
            raise self._error

    def close(self, error: BaseException | None) -> None:
        """Leave the client's block with this error, and wait until it exits. Raises any other error from the block."""
        if self._thread is None or self._token is None:
            return
        self._leaving = error
        with suppress(trio.RunFinishedError):  # it ended by itself, and its error is raised below
            self._token.run_sync_soon(self._stop.set)
        self._thread.join()
        self._client = None
        if self._error is not None and self._error is not error:
            raise self._error

    def call(self, ask: Callable[[C], Awaitable[T]]) -> T:
        """Make an async call of the client, and return the result."""
        if self._client is None or self._token is None:
            raise ClientClosed("the client is not open: use it inside its `with` block")
        client = self._client

        async def run() -> T:
            return await ask(client)

        try:
            return trio.from_thread.run(run, trio_token=self._token)
        except (trio.RunFinishedError, trio.Cancelled):
            raise ClientClosed("the client was closed meanwhile") from self._error

    def look(self, see: Callable[[C], T]) -> T:
        """Like `call`, for a function that is not async."""

        async def ask(client: C) -> T:
            return see(client)

        return self.call(ask)

    def soon(self, do: Callable[[], object]) -> None:
        """Make this call in the thread, without waiting for it."""
        if self._token is None:
            raise ClientClosed("the client is not open: use it inside its `with` block")
        try:
            self._token.run_sync_soon(do)
        except trio.RunFinishedError:
            raise ClientClosed("the client was closed meanwhile") from self._error

    def _run(self) -> None:
        try:
            trio.run(self._main)
        except BaseException as error:  # noqa: BLE001 - raised in the thread that waits for it
            self._error = error
        finally:
            self._started.set()

    async def _main(self) -> None:
        self._stop = trio.Event()
        client = self._make()
        async with client:
            async with trio.open_nursery() as nursery:
                if self._beside is not None:
                    nursery.start_soon(self._beside, client)
                self._client, self._token = client, trio.lowlevel.current_trio_token()
                self._started.set()
                await self._stop.wait()
                nursery.cancel_scope.cancel()
            if self._leaving is not None:
                raise self._leaving


class BlockingClient(Generic[C]):
    """`with` for a client in a thread."""

    def __init__(self, make: Callable[[], C], beside: Callable[[C], Awaitable[None]] | None = None) -> None:
        self._thread: Final = ClientThread(make, beside)

    def __enter__(self) -> Self:
        self._thread.open()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None) -> None:
        self._thread.close(error)
