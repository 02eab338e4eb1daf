"""Makes one HTTP request on trio, over any transport."""

from __future__ import annotations

from math import inf
from typing import Final

import trio

from barnabas.net.http.conversation import PIECE, Conversation, Request, Response
from barnabas.net.send_queue import SendQueue
from barnabas.net.transport import Transport


async def exchange(transport: Transport, host: str, request: Request, *, timeout_seconds: float = inf) -> Response:
    """Send the request with this `Host` header, and return the response.

    `timeout_seconds` limits each wait for the other side, in seconds. The caller limits the time for the whole.
    """
    conversation = Conversation(host, request)
    buffer, response = memoryview(bytearray(PIECE)), None
    try:
        await _send(transport, conversation, timeout_seconds)
        while response is None:
            with trio.fail_after(timeout_seconds):
                count = await transport.recv_into(buffer)
            response = conversation.receive(bytes(buffer[:count]))
            if response is None:
                await trio.lowlevel.checkpoint()  # a sender that never pauses must not outrun the caller's time limit
    except trio.TooSlowError:
        raise TimeoutError("timed out") from None
    return response


async def download(transport: Transport, host: str, request: Request) -> Download:
    """Send the request, and return as soon as the response's head has arrived. The caller limits the time."""
    conversation = Conversation(host, request)
    await _send(transport, conversation, inf)
    response = Download(transport, conversation)
    while conversation.status is None:
        await response._receive()
    return response


class Download:
    """A response whose body is read piece by piece, and may be endless."""

    def __init__(self, transport: Transport, conversation: Conversation) -> None:
        self._transport, self._conversation = transport, conversation
        self._buffer: Final = memoryview(bytearray(4 * PIECE))
        self._is_whole = False

    @property
    def status(self) -> int:
        return self._conversation.status or 0

    async def read(self) -> bytes:
        """The next piece of the body, or b"" at its end."""
        while not (body := self._conversation.take_body()) and not self._is_whole:
            await self._receive()
        return body

    async def read_all(self) -> bytes:
        """The rest of the body, within the request's limit."""
        while not self._is_whole:
            await self._receive()
        return self._conversation.take_body()

    async def _receive(self) -> None:
        await trio.lowlevel.checkpoint()
        count = await self._transport.recv_into(self._buffer)
        self._is_whole = self._conversation.receive(bytes(self._buffer[:count])) is not None


async def _send(transport: Transport, conversation: Conversation, timeout_seconds: float) -> None:
    queue = SendQueue()
    queue.extend([conversation.request])
    while queue.size:
        queue.sent(transport.send_nowait(queue.head()))
        if queue.size:
            with trio.fail_after(timeout_seconds):
                await transport.wait_writable()
