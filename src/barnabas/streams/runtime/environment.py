"""What an instance takes from the world around it. The simulation replaces all of it."""

from __future__ import annotations

import random
import socket
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from queue import SimpleQueue
from typing import Any, Final, Protocol, TypeVar

import msgspec
import trio

from barnabas.net.transport import Network, TcpNetwork
from barnabas.streams.runtime.stores import Folder
from barnabas.streams.state.folder import StateFolder

T = TypeVar("T")


class Worker(Protocol):
    """Runs functions one at a time, in the order of the calls."""

    async def run(self, function: Callable[[], T]) -> T:
        """The function's result. A caller that is cancelled stops waiting, but the function still runs."""
        ...

    def close(self) -> None:
        """End after the last function, without waiting for that."""
        ...


class WorkerThread:
    """Keeps the user's code and the disk off the event loop.

    It is always the same thread, so the user's code may keep objects that are bound to one, as SQLite's are.
    """

    def __init__(self) -> None:
        self._jobs: Final[SimpleQueue[Callable[[], object] | None]] = SimpleQueue()
        work = partial(copy_context().run, self._work)
        threading.Thread(target=work, name="barnabas-streams-worker", daemon=True).start()

    async def run(self, function: Callable[[], T]) -> T:
        """See `Worker`."""
        outcome, done = Future[T](), trio.Event()
        self._jobs.put(partial(_call, function, outcome, partial(_wake, trio.lowlevel.current_trio_token(), done)))
        await done.wait()
        return outcome.result()

    def close(self) -> None:
        """See `Worker`."""
        self._jobs.put(None)

    def _work(self) -> None:
        while (job := self._jobs.get()) is not None:
            job()


def _call(function: Callable[[], Any], outcome: Future[Any], then: Callable[[], None]) -> None:
    try:
        outcome.set_result(function())
    except BaseException as error:  # noqa: BLE001 - raised in the task that waits for it
        outcome.set_exception(error)
    then()


def _wake(token: trio.lowlevel.TrioToken, done: trio.Event) -> None:
    with suppress(trio.RunFinishedError):  # the instance has ended without waiting for a slow function
        token.run_sync_soon(done.set)


def _open_folder(directory: str, application: str, memory_bytes: int) -> Folder:
    return StateFolder(directory, application, memory_bytes=memory_bytes)


class Environment(msgspec.Struct, frozen=True, kw_only=True):
    """`clock` returns seconds since 1970."""

    network: Network = msgspec.field(default_factory=TcpNetwork)
    rng: random.Random = msgspec.field(default_factory=random.Random)
    clock: Callable[[], float] = time.time
    host: str = msgspec.field(default_factory=socket.gethostname)
    new_worker: Callable[[], Worker] = WorkerThread
    open_folder: Callable[[str, str, int], Folder] = _open_folder
