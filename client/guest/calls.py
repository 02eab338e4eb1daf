"""Calls from asyncio into trio, and callbacks from trio into asyncio.

Both directions keep the rules of a plain `await`: the result or the error comes back, context variables go along, and
a cancelled caller cancels the work and waits until that has cleaned up.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import copy_context
from functools import partial
from typing import Any, Final, Generic, TypeVar

import trio

from barnabas.client.callbacks import Host, host
from barnabas.client.guest.run import Guest
from barnabas.client.guest.waiting import Latch

T = TypeVar("T")


class Call(Generic[T]):
    """One function that runs as a task of trio, for a task of asyncio."""

    __slots__ = ("_ask", "_guest", "_scope", "ended", "error", "result", "was_cancelled")

    def __init__(self, ask: Callable[[], Awaitable[T]]) -> None:
        self._ask: Final = ask
        self._scope: Final = trio.CancelScope()
        self._guest: Guest
        self.ended: Final = Latch()
        self.was_cancelled = False
        """Whether the function ended because of `cancel`. Otherwise it has a result or an error."""
        self.result: T
        self.error: BaseException | None = None

    async def start(self) -> None:
        """Call `finish` afterwards, in any case."""
        loop = asyncio.get_running_loop()
        while (guest := Guest.current()) is not None and guest.is_ending:
            guest.hold(guest.ended, loop)  # its own loop may have stopped
            await guest.ended.wait()
        self._guest = guest or Guest.start()
        self._guest.hold(self.ended, loop)
        context = copy_context()
        context.run(host.set, Host(trio.lowlevel.current_trio_token(), partial(_in_asyncio, loop)))
        trio.lowlevel.spawn_system_task(self._run, name="a call from asyncio", context=context)

    async def _run(self) -> None:
        try:
            with self._scope:
                self.result = await self._ask()
            self.was_cancelled = self._scope.cancelled_caught
        except BaseException as error:  # noqa: BLE001 - raised in the task that waits for it
            self.error = error
        finally:
            self.ended.set()

    async def finish(self) -> None:
        """Wait until the function has ended. If the caller is cancelled, the function is too."""
        try:
            await self.ended.wait()
        except asyncio.CancelledError:
            await self.cancel()
            raise
        except BaseException:  # the caller's coroutine is being closed, so it cannot wait
            if Guest.current() is self._guest:
                self._scope.cancel()
                self._guest.release(self.ended)
            raise
        if self._guest.release(self.ended):
            await self._guest.ended.wait_out()
        self._guest.check()

    async def cancel(self) -> None:
        """Like `finish`, but cancels the function first."""
        try:
            if not self.ended.is_set():
                self._scope.cancel()
                await self.ended.wait_out()
        finally:
            if self._guest.release(self.ended):
                await self._guest.ended.wait_out()


async def call(ask: Callable[[], Awaitable[T]], take_back: Callable[[Any], Awaitable[None]] | None = None) -> T:
    """Await a function of trio from asyncio.

    Unlike trio, asyncio may cancel a task whose result is ready. `take_back` then gets that result or error, in trio.
    """
    running = Call(ask)
    await running.start()
    try:
        await running.finish()
    except asyncio.CancelledError:
        if take_back is not None and not running.was_cancelled:
            await call(partial(take_back, running.result if running.error is None else running.error))
        raise
    if (error := running.error) is None:
        return running.result
    try:
        raise error
    finally:
        running.error = error = None  # its traceback has this frame


async def _in_asyncio(loop: asyncio.AbstractEventLoop, awaitable: Awaitable[T]) -> T:
    """Await something of asyncio from trio."""
    done = trio.Event()
    outcome: list[Any] = []

    async def run() -> None:
        try:
            outcome[:] = await awaitable, None
        except asyncio.CancelledError as error:
            outcome[:] = None, error if task.cancelling() else _failure_from(error)
        except BaseException as error:  # noqa: BLE001 - raised in the task that waits for it
            outcome[:] = None, error

    task = asyncio.Task(run(), loop=loop, name="a callback of a Barnabas client")  # never eager, unlike `create_task`
    task.add_done_callback(lambda _: done.set())
    try:
        await done.wait()
    except BaseException:
        loop.call_soon(task.cancel)  # after its first step, so that it has begun to await
        with trio.CancelScope(shield=True):
            await done.wait()
        if outcome and isinstance(outcome[1], Exception):
            raise outcome.pop() from None
        raise
    if not outcome:
        raise asyncio.CancelledError
    if outcome[1] is not None:
        raise outcome.pop()
    result: T = outcome[0]
    return result


def _failure_from(error: asyncio.CancelledError) -> RuntimeError:
    """Nobody has cancelled the client's call. Raised as it is, the error would end the caller's task silently."""
    failure = RuntimeError("the function raised CancelledError: it may have awaited a task that was cancelled")
    failure.__cause__ = error
    return failure
