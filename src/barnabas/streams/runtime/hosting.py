"""Runs an instance inside the user's program: under trio, under asyncio, in a thread, or as the whole program."""

from __future__ import annotations

import logging
import os
import signal
import sys
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, AbstractContextManager, asynccontextmanager, contextmanager
from functools import partial
from types import FrameType, TracebackType
from typing import Final, Literal

import trio

from barnabas.client.background import Background
from barnabas.client.either_loop import on_trio, under_asyncio
from barnabas.net.real_clock import RealClock
from barnabas.streams.errors import StreamsError
from barnabas.streams.runtime.instance import Instance
from barnabas.streams.runtime.waiting import log

Loop = Literal["trio", "asyncio"]
_SIGNALS: Final = (signal.SIGINT, signal.SIGTERM)


class Hosted:
    """`async with` under trio or asyncio, or `with` in plain code. Each gives the `Instance`.

    The block begins when the checks of the start have passed, and its end commits and leaves the group. If the instance
    fails, an async block is cancelled and raises the error. A plain block raises it at its end.
    """

    def __init__(self, instance: Instance, loop: Loop) -> None:
        self._instance: Final = instance
        self._loop: Final[Loop] = loop
        self._async: AbstractAsyncContextManager[object]
        self._plain: AbstractContextManager[None]

    async def __aenter__(self) -> Instance:
        self._async = _in_asyncio(self._instance) if under_asyncio() else self._instance.in_trio()
        await self._async.__aenter__()
        return self._instance

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> bool | None:
        return await self._async.__aexit__(kind, error, tb)

    def __enter__(self) -> Instance:
        self._plain = _in_thread(self._instance, self._loop)
        self._plain.__enter__()
        return self._instance

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> bool | None:
        return self._plain.__exit__(kind, error, tb)


def run_as_program(instance: Instance, loop: Loop) -> None:
    """Until SIGINT or SIGTERM. SIGINT after that ends the process at once. A stop that is too slow raises."""
    if not logging.getLogger().handlers:
        logging.basicConfig(format="%(asctime)s %(levelname)s %(name)s: %(message)s", stream=sys.stderr)
        log.setLevel(log.level or logging.INFO)

    def on_signal(number: int, frame: FrameType | None) -> None:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        instance.stop()

    is_main = threading.current_thread() is threading.main_thread()
    before = {number: signal.signal(number, on_signal) for number in _SIGNALS if is_main}
    try:
        _run_loop(partial(_serve_as_program, instance), loop)
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
    if error := instance.status().error:
        raise StreamsError(error)


async def _serve_as_program(instance: Instance) -> None:
    async with Background() as nursery:
        if "NOTIFY_SOCKET" in os.environ:
            nursery.start_soon(_inform_systemd, instance)
        await _serve(instance, lambda: None)


async def _inform_systemd(instance: Instance) -> None:
    """It announces no stop, because the unit's other processes may go on."""
    from barnabas.runtime.process import StopRequest  # noqa: PLC0415 - only under systemd
    from barnabas.runtime.systemd import keep_systemd_informed  # noqa: PLC0415 - only under systemd
    from barnabas.streams.runtime.reporting.metrics import missing_in  # noqa: PLC0415 - only under systemd

    await keep_systemd_informed(lambda: missing_in(instance.status()), StopRequest())


async def _serve(instance: Instance, started: Callable[[], object]) -> None:
    async with instance.in_trio() as ended:
        started()
        await ended.wait()


@asynccontextmanager
async def _in_asyncio(instance: Instance) -> AsyncIterator[None]:
    import asyncio  # noqa: PLC0415 - only programs on asyncio pay for its import

    started = asyncio.Event()
    try:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(on_trio(partial(_serve, instance, started.set)))
            try:
                await started.wait()
                yield
            finally:
                instance.stop()
    except BaseExceptionGroup as group:
        error, *others = group.exceptions
        if others:
            raise
        raise error from error.__cause__


@contextmanager
def _in_thread(instance: Instance, loop: Loop) -> Iterator[None]:
    started, outcome = threading.Event(), Future[None]()

    def run() -> None:
        try:
            _run_loop(partial(_serve, instance, started.set), loop)
            outcome.set_result(None)
        except BaseException as error:  # noqa: BLE001 - raised at the end of the block
            if started.is_set():
                log.error("the application has stopped: %s", error)
            outcome.set_exception(error)
        started.set()

    thread = threading.Thread(target=run, name="barnabas-streams", daemon=True)
    thread.start()
    try:
        started.wait()
        if outcome.done():
            outcome.result()
        yield
    finally:
        instance.stop()
        thread.join()
    outcome.result()


def _run_loop(serve: Callable[[], Awaitable[None]], loop: Loop) -> None:
    if loop == "trio":
        trio.run(serve, clock=RealClock())
    else:
        import asyncio  # noqa: PLC0415 - only programs on asyncio pay for its import

        asyncio.run(on_trio(serve))
