"""Turns a trio client's async methods into blocking ones, for clients that keep nothing open between calls."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from functools import partial, wraps
from threading import Thread
from typing import Concatenate, Final, Generic, ParamSpec, TypeVar

import trio

from barnabas.net.real_clock import RealClock

C = TypeVar("C")
P = ParamSpec("P")
T = TypeVar("T")


class Blocking(Generic[C]):
    """The base class for blocking clients."""

    def __init__(self, client: C) -> None:
        self.client: Final = client


def blocking(method: Callable[Concatenate[C, P], Awaitable[T]]) -> Callable[Concatenate[Blocking[C], P], T]:
    """The same method for code without trio. It also works beside a running event loop, whose thread it blocks."""

    @wraps(method)
    def call(self: Blocking[C], /, *arguments: P.args, **settings: P.kwargs) -> T:
        return wait_for(partial(method, self.client, *arguments, **settings))

    return call


def wait_for(ask: Callable[[], Awaitable[T]]) -> T:
    """Run a function of trio in another thread, and block until it returns."""
    response = Future[T]()

    async def main() -> T:
        return await ask()

    def run() -> None:
        try:
            response.set_result(trio.run(main, clock=RealClock()))
        except BaseException as error:  # noqa: BLE001 - raised in the thread that waits for it
            response.set_exception(error)

    Thread(target=run, name="barnabas-registry", daemon=True).start()
    return response.result()
