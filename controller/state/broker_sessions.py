"""The brokers that are alive, as far as the active controller has heard.

This part of the controller's state is not replicated, so a new leader starts without it. A broker
becomes stale, and is then fenced, in one of two ways (the second is ours):

- It sends no heartbeat for the session timeout.
- The connection with its heartbeats closes, and it does not come back within the grace period. A new leader has no
  connections yet, so it treats all of them as closed, and waits `FIRST_CONTACT` grace periods. Live brokers look for
  the new leader at once, and have time to find it even if the old one hangs. A broker that died together with the old
  leader does not keep its partitions for a whole session.

`suspicions.py` has a third way. Fencing is always safe: at worst, a live broker has to ask to be unfenced.

This module also tracks how far each broker has replayed the metadata. A controlled shutdown is granted only when all
other brokers know the new leaders.
"""

from __future__ import annotations

import math
from typing import Final

import msgspec

FIRST_CONTACT: Final = 4
"""The number of grace periods that a new leader waits for a broker's first heartbeat."""

LEAST_FIRST_CONTACT: Final = 1.0
"""The minimum wait in seconds, because the time to find a new leader does not depend on the configured grace period."""


class _Contact(msgspec.Struct):
    last_heard: float
    fenced: bool
    heard_here: bool = False
    metadata_offset: int = -1
    shutdown_offset: int | None = None
    closed_at: float | None = None
    grace: float = 0.0
    """Seconds from `closed_at` on."""


class Heartbeats:
    """Times are in seconds on a single clock."""

    __slots__ = ("_by_last_heard", "_closed", "_contacts", "_reconnect_grace", "_session_timeout")

    def __init__(self, session_timeout: float, reconnect_grace: float) -> None:
        self._session_timeout = session_timeout
        self._reconnect_grace = reconnect_grace
        self._contacts: dict[int, _Contact] = {}
        self._by_last_heard: dict[int, None] = {}
        """Brokers that are not fenced. The one that was silent for the longest time comes first."""
        self._closed: set[int] = set()

    def clear(self) -> None:
        """Forget every broker."""
        self._contacts.clear()
        self._by_last_heard.clear()
        self._closed.clear()

    def register(self, broker_id: int, fenced: bool, now: float) -> None:
        """A broker has registered."""
        self.remove(broker_id)
        self._contacts[broker_id] = _Contact(now, fenced)
        if not fenced:
            self._by_last_heard[broker_id] = None

    def inherit(self, broker_id: int, fenced: bool, now: float) -> None:
        """This node has become the leader, and the broker was registered before."""
        self.register(broker_id, fenced, now)
        self._close(broker_id, now, max(FIRST_CONTACT * self._reconnect_grace, LEAST_FIRST_CONTACT))

    def remove(self, broker_id: int) -> None:
        """A broker is no longer registered."""
        self._contacts.pop(broker_id, None)
        self._by_last_heard.pop(broker_id, None)
        self._closed.discard(broker_id)

    def fence_changed(self, broker_id: int, fenced: bool) -> None:
        """A broker was fenced or unfenced. Fencing ends its controlled shutdown: it may stop at its next heartbeat."""
        contact = self._contacts.get(broker_id)
        if contact is None:
            return
        contact.fenced = fenced
        if fenced:
            contact.heard_here = False  # it may have stopped
            contact.shutdown_offset = None
            self._by_last_heard.pop(broker_id, None)
            self._closed.discard(broker_id)
        else:
            self._hear(broker_id, contact, contact.last_heard)

    def shutdown_begun(self, broker_id: int, offset: int) -> None:
        """A broker's controlled shutdown was recorded. The last record that moves its leaders has this offset."""
        contact = self._contacts.get(broker_id)
        if contact is not None and contact.shutdown_offset is None:
            contact.shutdown_offset = offset

    def heard(self, broker_id: int, metadata_offset: int, now: float) -> None:
        """A heartbeat has arrived. The broker has replayed the metadata up to this offset."""
        contact = self._contacts.get(broker_id)
        if contact is None:
            return
        contact.metadata_offset = metadata_offset
        contact.heard_here = True
        contact.closed_at = None
        self._closed.discard(broker_id)
        self._hear(broker_id, contact, now)

    def connection_closed(self, broker_id: int, now: float) -> None:
        """The connection with the broker's heartbeats has closed."""
        self._close(broker_id, now, self._reconnect_grace)

    def _close(self, broker_id: int, now: float, grace: float) -> None:
        contact = self._contacts.get(broker_id)
        if contact is not None and contact.closed_at is None:
            contact.closed_at = now
            contact.grace = grace
            if not contact.fenced:
                self._closed.add(broker_id)

    def renew(self, now: float) -> None:
        """This node itself has stalled. Heartbeats from that time are still unread, so all sessions start again."""
        for contact in self._contacts.values():
            contact.last_heard = now
            if contact.closed_at is not None:
                contact.closed_at = now

    def has_session(self, broker_id: int, now: float) -> bool:
        """Whether the broker is certainly alive, fenced or not: this leader has heard from it recently, and it is
        connected.

        If this leader knows a broker only from the log, the broker may have died before. So a new process with its id
        is accepted at once.
        """
        contact = self._contacts.get(broker_id)
        return (
            contact is not None
            and contact.heard_here
            and contact.closed_at is None
            and contact.last_heard + self._session_timeout >= now
        )

    def silence(self, broker_id: int, now: float) -> float:
        """Seconds since the last heartbeat of this registered broker, at most since this node became the leader."""
        return now - self._contacts[broker_id].last_heard

    def next_deadline(self) -> float:
        """The next time at which a broker may become stale; infinity if none can."""
        oldest = next(iter(self._by_last_heard), None)
        deadline = math.inf if oldest is None else self._contacts[oldest].last_heard + self._session_timeout
        return min([deadline, *(self._grace_ends(broker_id) for broker_id in self._closed)])

    def next_stale(self, now: float) -> int | None:
        """A broker to be fenced now. Call this again when that has taken effect."""
        for broker_id in sorted(self._closed):
            if self._grace_ends(broker_id) <= now:
                return broker_id
        oldest = next(iter(self._by_last_heard), None)
        if oldest is not None and self._contacts[oldest].last_heard + self._session_timeout <= now:
            return oldest
        return None

    def may_stop(self, broker_id: int) -> bool:
        """Whether all other brokers have replayed the records that moved this one's leaders."""
        contact = self._contacts[broker_id]
        if contact.shutdown_offset is None:
            return True
        staying = (self._contacts[other] for other in self._by_last_heard)
        return all(
            other.metadata_offset >= contact.shutdown_offset for other in staying if other.shutdown_offset is None
        )

    def _grace_ends(self, broker_id: int) -> float:
        contact = self._contacts[broker_id]
        closed_at = contact.last_heard if contact.closed_at is None else contact.closed_at
        return min(closed_at + contact.grace, contact.last_heard + self._session_timeout)

    def _hear(self, broker_id: int, contact: _Contact, now: float) -> None:
        contact.last_heard = now
        if not contact.fenced:
            self._by_last_heard.pop(broker_id, None)
            self._by_last_heard[broker_id] = None
