"""Lets one async test run with each kind of client: those for trio, those for asyncio, and the blocking ones.

The test takes `Admin`, `Consumer` and `Producer` from here, uses anyio in place of trio, and is started by `run`.
Outside `run` it gets the trio clients.
"""

from __future__ import annotations

from contextlib import asynccontextmanager
from contextvars import ContextVar
from functools import partial
from importlib import import_module
from inspect import iscoroutinefunction

import anyio
import trio

from barnabas import client
from barnabas.client import blocking

KINDS = ("trio", "asyncio", "blocking")
_kind = ContextVar("kind", default="trio")


def run(kind, test, *arguments):
    """`kind` is one of KINDS, or "uvloop"."""
    before = _kind.set(kind)
    try:
        if kind in ("asyncio", "uvloop"):
            return anyio.run(test, *arguments, backend_options={"use_uvloop": kind == "uvloop"})
        return trio.run(test, *arguments)
    finally:
        _kind.reset(before)


def of_this_kind(name):
    """The stand-in for the client class of this name."""

    def make(*arguments, **settings):
        kind = _kind.get()
        if kind in ("asyncio", "uvloop"):
            return getattr(import_module("barnabas.client.aio"), name)(*arguments, **settings)
        if kind == "trio" or name == "Cluster":
            return getattr(client, name)(*arguments, **settings)
        plain = getattr(blocking, name)(*arguments, **{key: _for_blocking(each) for key, each in settings.items()})
        return _Awaitable(plain, getattr(client, name))

    return make


Admin, Cluster, Consumer, Producer = map(of_this_kind, ("Admin", "Cluster", "Consumer", "Producer"))
ShareConsumer = of_this_kind("ShareConsumer")


def _for_blocking(argument):
    """The test's async functions become plain ones, which run them in the test's event loop."""
    if iscoroutinefunction(argument):
        return partial(trio.from_thread.run, argument, trio_token=trio.lowlevel.current_trio_token())
    return argument.plain if isinstance(argument, _Awaitable) else argument


async def _in_thread(function, *arguments):
    """Like a signal, a cancellation is too late for a call that has begun."""
    with trio.CancelScope(shield=True):
        return await trio.to_thread.run_sync(function, *arguments)


async def _next(iterator):
    """A cancelled call goes on in its thread, until the consumer is closed."""
    held = [iterator]  # an idle thread must not keep the iterator alive
    found = await trio.to_thread.run_sync(lambda: next(held.pop(), None), abandon_on_cancel=True)
    if found is None:
        raise StopAsyncIteration
    return found


class _Lists:
    def __init__(self, iterator):
        self._iterator = iterator

    def __aiter__(self):
        return self

    async def __anext__(self):
        return await _next(self._iterator)


class _Awaitable:
    """A blocking object that looks like its counterpart for trio. Its calls run in threads."""

    def __init__(self, plain, counterpart):
        self.plain, self._counterpart = plain, counterpart

    def __getattr__(self, name):
        member = getattr(self.plain, name)
        if not iscoroutinefunction(getattr(self._counterpart, name)):
            return member

        async def call(*arguments, **named):
            await trio.lowlevel.checkpoint_if_cancelled()
            named = {key: _for_blocking(each) for key, each in named.items()}
            result = await _in_thread(partial(member, *map(_for_blocking, arguments), **named))
            if type(result) is blocking.ColumnsReceipt:
                return _Awaitable(result, client.producer.ColumnsReceipt)
            return _Awaitable(result, client.producer.receipts.Receipt) if type(result) is blocking.Receipt else result

        return call

    async def __aenter__(self):
        await _in_thread(self.plain.__enter__)
        return self

    async def __aexit__(self, kind, error, traceback):
        if isinstance(error, trio.Cancelled):  # it means something to the client's own trio
            kind, error = KeyboardInterrupt, KeyboardInterrupt()
        await _in_thread(self.plain.__exit__, kind, error, traceback)

    @asynccontextmanager
    async def transaction(self):
        async with _Awaitable(self.plain.transaction(), None):
            yield

    def batches(self, *arguments, **named):
        return _Lists(self.plain.batches(*arguments, **named))

    def columns(self, *arguments, **named):
        return _Lists(self.plain.columns(*arguments, **named))

    def __aiter__(self):
        return _Lists(iter(self.plain))

    async def __anext__(self):
        return await _next(self.plain)
