"""Makes one HTTP request on trio, over any transport."""

from __future__ import annotations

from math import inf

import trio

from barnabas.net.http.conversation import PIECE, Conversation, Request, Response
from barnabas.net.send_queue import SendQueue
from barnabas.net.transport import Transport


async def exchange(transport: Transport, host: str, request: Request, *, patience: float = inf) -> Response:
    """Send the request with this `Host` header, and return the answer.

    `patience` limits each wait for the other side, in seconds. The caller limits the time for the whole.
    """
    conversation, queue = Conversation(host, request), SendQueue()
    queue.extend([conversation.request])
    buffer, response = memoryview(bytearray(PIECE)), None
    try:
        while queue.size:
            queue.sent(transport.send_nowait(queue.head()))
            if queue.size:
                with trio.fail_after(patience):
                    await transport.wait_writable()
        while response is None:
            with trio.fail_after(patience):
                count = await transport.recv_into(buffer)
            response = conversation.receive(bytes(buffer[:count]))
            if response is None:
                await trio.lowlevel.checkpoint()  # a sender that never pauses must not outrun the caller's time limit
    except trio.TooSlowError:
        raise TimeoutError("timed out") from None
    return response
