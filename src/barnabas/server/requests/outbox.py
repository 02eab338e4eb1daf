"""Gathers the replies that one read's requests cause, so that each connection sends them with one system call.

The replies need not be for the connection that read. For example, one fetch of a follower can complete forty produces
of a client.
"""

from __future__ import annotations

from typing import Protocol


class Sender(Protocol):
    """A connection."""

    def send_replies(self) -> None: ...


class Outbox:
    """The connections of a node that have replies to send. Nothing may wait between `open` and `send`."""

    __slots__ = ("_senders", "is_open")

    def __init__(self) -> None:
        self.is_open = False
        self._senders: dict[Sender, None] = {}

    def open(self) -> None:
        """Keep replies back until `send`."""
        self.is_open = True

    def add(self, sender: Sender) -> None:
        """This connection has replies. It sends them at once unless the outbox is open."""
        if self.is_open:
            self._senders[sender] = None
        else:
            sender.send_replies()

    def send(self) -> None:
        """Send all replies, and keep no more back."""
        self.is_open = False
        senders, self._senders = self._senders, {}
        for sender in senders:
            sender.send_replies()
