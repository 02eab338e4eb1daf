"""Keeps the requests of one connection in order: their effects, and their replies.

A pure core. Its invariants:
- a request starts only when all earlier ones have their replies, or when the one before it has admitted its API;
- a reply leaves only after all replies to earlier requests of the connection;
- at most `max_in_flight` requests are open. A request is open until the socket has taken its whole reply;
- open requests and unsent replies together exceed `max_bytes` by at most one request. Beyond that limit `may_read` is
  false and the shell stops reading. A client that does not read its replies therefore stops being served, and
  uses a bounded amount of memory.

The shell calls `open` once a request `may_start`, and `complete` when its reply is known. It sends the contents of
`queue`, and reports to `sent` how much the socket took. It reads only while `may_read` is true.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Final

from barnabas.compiled import compiled
from barnabas.net.send_queue import SendQueue
from barnabas.protocol.errors import LocalProtocolError
from barnabas.protocol.types import Part

MAX_IN_FLIGHT: Final = 64
MAX_BYTES: Final = 64 * 1024 * 1024


@compiled
class Slot:
    """A request's place in the order of replies. `reply_parts` is None until the reply is known. No parts means no
    reply at all.

    `size` is the memory that the slot holds, in bytes: first the request's frame, later the reply.
    """

    __slots__ = ("admitted_api", "reply_parts", "size")

    def __init__(self, size: int) -> None:
        self.size = size
        self.reply_parts: Sequence[Part] | None = None
        self.admitted_api: int | None = None

    @property
    def is_receipt(self) -> bool:
        """Whether the reply tells what was stored. A client that has closed only its sending side still gets it."""
        return False


@compiled
class Pipeline:
    __slots__ = ("_bytes", "_max_bytes", "_max_in_flight", "_sending", "_waiting", "is_muted", "queue")

    def __init__(self, max_in_flight: int = MAX_IN_FLIGHT, max_bytes: int = MAX_BYTES) -> None:
        self.queue: Final = SendQueue()
        """The responses that may be sent now."""
        self.is_muted = False
        """Whether the client must pause."""
        self._waiting: deque[Slot] = deque()
        self._sending: deque[int] = deque()  # bytes left of each reply in the queue
        self._bytes = 0  # of the slots in `_waiting`
        self._max_in_flight = max_in_flight
        self._max_bytes = max_bytes

    @compiled
    def may_read(self) -> bool:
        return (
            len(self._waiting) + len(self._sending) < self._max_in_flight
            and self._bytes + self.queue.size < self._max_bytes
            and not self.is_muted
        )

    @compiled
    def may_start(self, frame: memoryview) -> bool:
        """Whether the next request may start. Its frame begins with its API key."""
        waiting = self._waiting
        return not waiting or (len(frame) > 1 and waiting[-1].admitted_api == frame[0] * 256 + frame[1])

    @property
    def in_flight(self) -> int:
        return len(self._waiting) + len(self._sending)

    @property
    def idle(self) -> bool:
        """No request is open and nothing is left to send."""
        return not self._waiting and not self._sending

    @property
    def owes_receipt(self) -> bool:
        """Whether the next reply is a receipt that is not known yet."""
        return bool(self._waiting) and self._waiting[0].is_receipt

    @compiled
    def open(self, slot: Slot) -> None:
        """A request arrived."""
        self._waiting.append(slot)
        self._bytes += slot.size

    @compiled
    def complete(self, slot: Slot, reply: Sequence[Part]) -> bool:
        """Set the reply to a request (empty if no reply is wanted). Returns whether something can be sent now."""
        if slot.reply_parts is not None:
            raise LocalProtocolError("a request is replied to twice")
        slot.reply_parts = reply
        size = len(reply[0]) if len(reply) == 1 else sum(map(len, reply))
        self._bytes += size - slot.size
        slot.size = size
        waiting = self._waiting
        while waiting and (ready := waiting[0].reply_parts) is not None:
            size = waiting.popleft().size
            if size:
                self.queue.extend(ready)
                self._sending.append(size)
                self._bytes -= size
        return self.queue.size > 0

    @compiled
    def complete_alone(self, slot: Slot, reply: Sequence[Part]) -> bool:
        """In place of `complete`, if no other request is open. Returns whether that is so. The shell then sends the
        reply itself, and calls `keep_rest` unless the socket takes it all.
        """
        waiting = self._waiting
        if len(waiting) != 1 or self._sending or waiting[0] is not slot or not reply:
            return False
        waiting.pop()
        self._bytes = 0
        slot.reply_parts, slot.size = reply, len(reply[0]) if len(reply) == 1 else sum(map(len, reply))
        return True

    def keep_rest(self, slot: Slot, sent: int) -> None:
        """The socket took only `sent` bytes of the reply after `complete_alone`."""
        self.queue.extend(slot.reply_parts or ())
        self._sending.append(slot.size)
        self.sent(sent)

    def abandon(self) -> None:
        """The connection has closed. Forget its requests: they refer to the connection, and both would stay in memory
        until the garbage collector finds them.
        """
        self.queue.clear()
        self._waiting.clear()
        self._sending.clear()
        self._bytes = 0

    @compiled
    def sent(self, count: int) -> None:
        """The socket took the first `count` bytes of the queue."""
        self.queue.sent(count)
        sending = self._sending
        if not self.queue.size:
            sending.clear()
            return
        while count and sending[0] <= count:
            count -= sending.popleft()
        if count:
            sending[0] -= count
