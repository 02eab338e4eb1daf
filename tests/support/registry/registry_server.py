"""A registry in memory that answers over HTTP."""

from __future__ import annotations

import queue
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager

import trio

from barnabas.net.memory import MemoryNetwork
from barnabas.net.transport import TcpNetwork
from barnabas.registry.formats.library import Library
from barnabas.registry.rest.api import Api
from barnabas.registry.rest.http import handler
from barnabas.runtime.http.server import Handler, HttpServer
from tests.support.registry.memory_registry import MemoryLog

REGISTRY = "http://127.0.0.1:8081"


def registry_handler() -> Handler:
    """The registry's answers over HTTP."""
    return handler(Api(MemoryLog(), Library()), 100_000)


@contextmanager
def registry_in_thread() -> Iterator[str]:
    """A registry for clients without trio. Returns its address."""
    started, scope = queue.SimpleQueue[tuple[str, trio.lowlevel.TrioToken]](), trio.CancelScope()

    async def run() -> None:
        server = HttpServer(TcpNetwork(), "127.0.0.1:0", registry_handler())
        await server.bind()
        started.put((f"http://127.0.0.1:{server.port}", trio.lowlevel.current_trio_token()))
        with scope:
            await server.serve()

    thread = threading.Thread(target=trio.run, args=(run,))
    thread.start()
    url, token = started.get()
    try:
        yield url
    finally:
        token.run_sync_soon(scope.cancel)
        thread.join()


@asynccontextmanager
async def serving(network: MemoryNetwork, handle: Handler | None = None) -> AsyncIterator[None]:
    """Answers at `REGISTRY`, by default as a registry does."""
    server = HttpServer(network, REGISTRY.removeprefix("http://"), handle or registry_handler())
    await server.bind()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(server.serve)
        yield
        nursery.cancel_scope.cancel()
