"""Turns a trio client into one for asyncio: `class Admin(AsyncioClient, TrioAdmin)` is all that it takes.

Each async method that the class inherits then runs as a task of trio, while the caller waits. Plain methods need
only the loop's thread, which trio shares. A task costs too much for each record, so a class can keep a method in the
caller's task: it names it in `in_callers_task`, or defines it anew. Such a method must not wait for anything of trio
itself, but it may await other methods.
"""

from __future__ import annotations

import asyncio
import os
import sys
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable, Collection, Mapping
from functools import partial, wraps
from inspect import getattr_static, iscoroutinefunction
from types import TracebackType
from typing import TYPE_CHECKING, Any, ClassVar, Final, NoReturn, Self

import trio

from barnabas.client.aio.tasks import AsyncioTask
from barnabas.client.callers.caller import Caller, acting_for, this_caller
from barnabas.client.errors import ClientClosed, ConfigurationError, RecordsDropped
from barnabas.client.guest.calls import Call, call
from barnabas.client.guest.waiting import Latch, in_trio

Method = Callable[..., Awaitable[Any]]

_STEERING: Final = frozenset(
    {"seek", "pause", "resume", "subscribe", "unsubscribe", "enforce_rebalance", "rejoin"}
    | {"acknowledge", "release", "reject", "stop"}
)
"""Plain methods that wake tasks of trio. From another thread, such a task would be left asleep for good."""


class _Block:
    """The trio client's `async with` block. It has a task of its own, so any task of asyncio may end it."""

    def __init__(self, enter: Method, leave: Method) -> None:
        self.loop: Final = asyncio.get_running_loop()
        self.pid: Final = os.getpid()
        self.thread: Final = threading.get_ident()
        self.handled_at_open: Final = sys.exception()
        self._enter: Final = enter
        self._leave: Final = leave
        self._call: Final = Call(self._hold)
        self._entered: Final = Latch()
        self._is_open = False
        self._stop: Final = trio.Event()
        self._leaving: BaseException | None = None
        self._guard: Final = self._close_with_loop()
        self.failure: BaseException | None = None
        """The error of a background task or a callback, which has ended the block early."""

    async def _hold(self) -> None:
        try:
            await self._enter()
            self._is_open = True
        finally:
            self._entered.set()
        try:
            await self._stop.wait()
        except BaseException as cancellation:
            try:
                await self._leave(type(cancellation), cancellation, cancellation.__traceback__)
            except BaseException as failure:
                self.failure = failure
                raise
            raise
        error = self._leaving
        await self._leave(*((None, None, None) if error is None else (type(error), error, error.__traceback__)))

    async def open(self) -> None:
        await self._call.start()
        try:
            await self._entered.wait()
        except asyncio.CancelledError:
            await self._call.cancel()
            raise
        if self._is_open:
            await anext(self._guard)
        else:
            await self.close(None)

    async def _close_with_loop(self) -> AsyncGenerator[None]:
        """`asyncio.run` closes async generators at its end. That closes a client which the program has left open."""
        try:
            yield
        except GeneratorExit:
            if not self._stop.is_set() and self.pid == os.getpid():
                self._leaving = ClientClosed("the event loop has ended")
                self._stop.set()
                await self._end(self._leaving)
            raise

    async def close(self, error: BaseException | None) -> None:
        """Leave the block with this error. Raises any other error of the block."""
        if self._stop.is_set():  # another task is closing it
            await self._call.ended.wait()
            return
        self._leaving = error
        self._stop.set()
        await self._guard.aclose()
        await self._end(error)

    async def _end(self, error: BaseException | None) -> None:
        try:
            await self._call.finish()
        except asyncio.CancelledError:
            if not isinstance(self._call.error, RecordsDropped):
                raise
        if self._call.error is not None and self._call.error is not error:
            raise self._call.error


class Startable:
    """For programs in which an `async with` block does not fit."""

    async def start(self: Any) -> None:
        """Open the client. Call `stop` at the end, from any task of the same event loop."""
        await self.__aenter__()

    async def stop(self: Any) -> None:
        """Do what the end of the `async with` block does. After an error, a consumer's record is unfinished."""
        await self.__aexit__(None, None, None)


class AsyncioClient:
    """Comes before the trio client among the bases."""

    _take_back: ClassVar[Mapping[str, Method]] = {}
    """Asyncio may cancel a call that has its result already. For methods where that would lose something, this has the
    method that undoes the call. It runs in trio, and gets the result or the error.
    """
    _block: _Block | None = None
    _last_caller: AsyncioTask | None = None

    def __init_subclass__(cls, in_callers_task: Collection[str] = (), **others: Any) -> None:
        super().__init_subclass__(**others)
        if AsyncioClient not in cls.__bases__:
            return
        for name in dir(cls):
            method = getattr_static(cls, name)
            is_own = name in vars(cls) or name in vars(AsyncioClient) or name in vars(Startable)
            if iscoroutinefunction(method) and not is_own and name not in in_callers_task:
                setattr(cls, name, _crossing(method, cls._take_back.get(name)))
            elif name in _STEERING and not is_own:
                setattr(cls, name, _in_loops_thread(method))

    async def __aenter__(self) -> Self:
        if in_trio():
            name = type(self).__name__
            raise ConfigurationError(f"this {name} is for asyncio: under trio, import it from barnabas.client")
        if self._block is not None:
            raise ConfigurationError("the client is open already")
        inner: Any = super()
        block = self._block = _Block(inner.__aenter__, inner.__aexit__)
        try:
            await block.open()
        except BaseException:
            self._block = None
            raise
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> None:
        if (block := self._block) is None:
            return
        self._check_loop(block)
        handled = None if sys.exception() is block.handled_at_open else sys.exception()
        self._before_closing(error or handled)
        if error is None and not isinstance(handled, Exception):
            error = handled  # the program is stopping
        try:
            await block.close(error)
        finally:
            self._block = self._last_caller = None

    def _before_closing(self, error: BaseException | None) -> None:
        """Runs in the task that closes the client."""

    async def _call(self, ask: Callable[[], Awaitable[Any]], take_back: Method | None = None) -> Any:
        """Await a function of trio from asyncio."""
        if (block := self._block) is not None:
            self._check_loop(block)
        try:
            return await call(
                partial(acting_for, self._caller(), ask),
                None if take_back is None else partial(take_back, self),
            )
        except ClientClosed as closed:
            if block is not None and block.failure is not None:
                raise closed from block.failure
            raise

    def _caller(self) -> Caller:
        loop = asyncio._get_running_loop()
        if loop is None or (task := asyncio.current_task(loop)) is None:
            return this_caller()
        if self._last_caller is None or self._last_caller.task is not task:
            self._last_caller = AsyncioTask(task)
        return self._last_caller

    @staticmethod
    def _check_loop(block: _Block) -> None:
        if block.loop is not asyncio._get_running_loop():
            raise ConfigurationError("the client was opened in another event loop: open one in each loop")

    if not TYPE_CHECKING:

        def __enter__(self) -> NoReturn:
            name = type(self).__name__
            raise TypeError(f"this {name} needs `async with`: for plain code, use barnabas.client.blocking")


def _in_loops_thread(method: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(method)
    def steer(self: AsyncioClient, /, *arguments: Any, **named: Any) -> Any:
        if (block := self._block) is not None and block.thread != threading.get_ident():
            raise ConfigurationError(
                f"{method.__name__}() was called outside the thread of the client's event loop: "
                "call it from an async function, or through loop.call_soon_threadsafe"
            )
        return method(self, *arguments, **named)

    return steer


def _crossing(method: Method, take_back: Method | None) -> Method:
    @wraps(method)
    async def cross(self: AsyncioClient, /, *arguments: Any, **named: Any) -> Any:
        if in_trio():  # the client calls itself
            return await method(self, *arguments, **named)
        return await self._call(partial(method, self, *arguments, **named), take_back)

    return cross
