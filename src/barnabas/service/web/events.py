"""Server-sent events from a function. An async generator could not hold a nursery or a cancel scope."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable
from typing import Final, Protocol

import trio
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from barnabas.client.background import Background

_QUIET_SECONDS: Final = 15.0
"""Proxies close connections that are silent for long."""


class SendEvent(Protocol):
    """Sends one event. It waits while the browser does not read. A browser that reconnects sends the last `id`."""

    async def __call__(self, text: str, event: str = "message", id: str = "", *, more: bool = False) -> None:
        """`more`: the event goes out with the next one, which saves a write."""


class EventStream(Response):
    """A response that runs `work(send)` until it returns, or the browser leaves."""

    media_type = "text/event-stream"

    def __init__(self, work: Callable[[SendEvent], Awaitable[None]]) -> None:
        super().__init__(headers={"x-accel-buffering": "no"})
        del self.headers["content-length"]
        self._work: Final = work

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        turn, held = trio.Lock(), list[str]()

        async def write(text: str) -> None:
            async with turn:
                await send({"type": "http.response.body", "body": text.encode(errors="replace"), "more_body": True})

        async def send_event(text: str, event: str = "message", id: str = "", *, more: bool = False) -> None:
            lines = "".join(f"data: {line}\n" for line in re.split(r"\r\n|\r|\n", text))
            held.append(f"event: {event}\n{lines}" + (f"id: {id}\n\n" if id else "\n"))
            if not more:
                events = "".join(held)
                held.clear()
                await write(events)

        async def keep_open() -> None:
            while True:
                await write(":\n\n")
                await trio.sleep(_QUIET_SECONDS)

        async def watch(working: trio.CancelScope) -> None:
            while (await receive())["type"] != "http.disconnect":
                pass
            working.cancel()

        await send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})
        async with Background() as nursery:
            with trio.CancelScope() as working:
                nursery.start_soon(watch, working)
                nursery.start_soon(keep_open)
                await self._work(send_event)
        await send({"type": "http.response.body", "body": b""})
