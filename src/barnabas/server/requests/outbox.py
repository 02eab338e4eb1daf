"""Gathers the replies that one read's requests cause, so that each connection sends them with one system call.

The replies need not be for the connection that read. For example, one fetch of a follower can complete forty produces
of a client.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from barnabas.compiled import compiled


class Sender(Protocol):
    """A connection."""

    def send_replies(self) -> None: ...


class FailedSender:
    """Closes a connection whose reply could not be sent. Its close hooks must not change state under a handler."""

    def __init__(self, close: Callable[[OSError | MemoryError], None], error: OSError | MemoryError) -> None:
        self._close = close
        self._error = error.with_traceback(None)

    def send_replies(self) -> None:
        self._close(self._error)


@compiled
class Outbox:
    """The connections of a node that have replies to send. While it `is_open`, they are kept back for `send`."""

    __slots__ = ("is_open", "senders")

    def __init__(self) -> None:
        self.is_open = False
        self.senders: dict[Sender, None] = {}

    @compiled
    def add(self, sender: Sender) -> None:
        """This connection has replies. It sends them at once unless the outbox is open."""
        if self.is_open:
            self.senders[sender] = None
        else:
            sender.send_replies()

    @compiled
    def send(self) -> None:
        """Send the replies that were kept back."""
        senders, self.senders = self.senders, {}
        for sender in senders:
            sender.send_replies()
