"""Leaders that this broker has just lost: most likely they died, and the controller is about to elect others.

A client that loses its leader asks for metadata within milliseconds. librdkafka may not ask again for a second, whether
the response names the dead leader or no leader. So the response waits briefly for the new leader. If the election takes
longer, the response is that there is no leader.

A lost leader stays in the list of brokers, even once it is fenced. If one response both moves a partition and removes
its old leader from that list, librdkafka may drop the new leader too, and wait for another second.

A leader counts as lost when the connection for replication to it breaks. This ends when there is a new connection, when
the broker has registered again after a restart, or after `timeout_seconds`. By then the controller has fenced it, or it
is alive and only this broker cannot reach it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

_NONE: Final[frozenset[int]] = frozenset()


class LostLeaders:
    """A pure core. Times are in seconds. `epoch_of` returns the epoch with which a broker is registered, if it is."""

    def __init__(self, timeout_seconds: float, epoch_of: Callable[[int], int | None]) -> None:
        self._timeout_seconds = timeout_seconds
        self._epoch_of = epoch_of
        self._lost: dict[int, tuple[float, int | None]] = {}

    def lose(self, broker_id: int, now: float) -> None:
        """The connection to this broker broke."""
        self._lost[broker_id] = now + self._timeout_seconds, self._epoch_of(broker_id)

    def find(self, broker_id: int) -> None:
        """There is a connection to this broker again."""
        self._lost.pop(broker_id, None)

    def at(self, now: float) -> frozenset[int]:
        """The brokers that count as lost now."""
        if not self._lost:
            return _NONE
        self._lost = {
            broker_id: (until, epoch)
            for broker_id, (until, epoch) in self._lost.items()
            if until > now and epoch == self._epoch_of(broker_id)
        }
        return frozenset(self._lost)
