"""Detects replication peers that stop responding, for the controller (`controller/state/suspicions.py`).

Leaders and followers hear each other twice a second anyway. A peer that is late may only wait for its disk, or have
nothing left to replicate here. So it is asked for its API versions on another connection, and is silent only if it does
not answer that either.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from math import inf
from typing import Final

import trio

from barnabas.broker.channels.peer_channels import PeerChannels, PeerUnavailable
from barnabas.protocol.messages.api_versions import ApiVersionsRequest
from barnabas.runtime.logging import get_logger
from barnabas.server.timers import TimerSource

log = get_logger(__name__)

_LATE: Final = 0.8
_TO_RESPOND: Final = 0.65
_OWN_STALL: Final = 0.25
_NO_PEER: Final = 10.0
"""Seconds without replication, after which a broker that responds is no longer watched."""
_QUESTION: Final = ApiVersionsRequest(client_software_name="barnabas", client_software_version="1")


class Peers:
    """The core. Times are in seconds."""

    def __init__(self) -> None:
        self.replicated_at: Final[dict[int, float]] = {}
        self.silent: frozenset[int] = frozenset()
        self.deadline = inf
        self._responded_at: Final[dict[int, float]] = {}
        self._asked_at: dict[int, float] = {}

    @property
    def heard(self) -> list[int]:
        return sorted(self.replicated_at.keys() - self.silent)

    @property
    def lost(self) -> frozenset[int]:
        """All peers, if all are silent. Then this broker may be the one that is cut off."""
        return frozenset() if self.heard else self.silent

    def forget(self, peer: int) -> None:
        self.replicated_at.pop(peer, None)
        self._responded_at.pop(peer, None)

    def on_response(self, peer: int, now: float) -> None:
        self._responded_at[peer] = now
        if now - self.replicated_at.get(peer, -inf) > _NO_PEER:
            self.forget(peer)

    def poll(self, now: float) -> list[int]:
        """Call this at the `deadline`. Returns the peers to ask."""
        if now - self.deadline > _OWN_STALL:  # their responses may be unread
            self._responded_at.update(dict.fromkeys(self.replicated_at, now))
        late_at = {peer: max(at, self._responded_at.get(peer, at)) + _LATE for peer, at in self.replicated_at.items()}
        self._asked_at = {peer: self._asked_at.get(peer, now) for peer, at in late_at.items() if at <= now}
        due = late_at | {peer: at + _TO_RESPOND for peer, at in self._asked_at.items()}
        self.silent = frozenset(peer for peer, at in due.items() if at <= now)
        self.deadline = min((at if at > now else now + _TO_RESPOND for at in due.values()), default=inf)
        return list(self._asked_at)


class Witness:
    """The shell. `is_watched` says whether a broker's silence matters. `tell` is called when `silent` changes."""

    def __init__(
        self,
        channels: PeerChannels,
        timers: TimerSource,
        nursery: trio.Nursery,
        is_watched: Callable[[int], bool],
        tell: Callable[[], None],
    ) -> None:
        self.peers: Final = Peers()
        self._channels: Final = channels
        self._timers: Final = timers
        self._nursery: Final = nursery
        self._is_watched: Final = is_watched
        self._tell: Final = tell
        self._asking: Final[set[int]] = set()

    def heard(self, peer: int, now: float) -> None:
        """A follower has fetched, or a leader has responded."""
        peers = self.peers
        if peer in peers.replicated_at or self._is_watched(peer):
            peers.replicated_at[peer] = now
            if peers.deadline == inf:
                self._poll()

    def _poll(self) -> None:
        peers, before = self.peers, self.peers.silent
        for peer in [each for each in peers.replicated_at if not self._is_watched(each)]:
            peers.forget(peer)
        for peer in peers.poll(trio.current_time()):
            if peer not in self._asking:
                self._asking.add(peer)
                self._nursery.start_soon(self._ask, peer)
        if peers.silent - before:
            log.info("brokers do not answer", brokers=sorted(peers.silent))
        if peers.silent != before:
            self._tell()
        if peers.deadline < inf:
            self._timers.call_at(peers.deadline, self._poll)

    async def _ask(self, peer: int) -> None:
        with suppress(PeerUnavailable):
            await self._channels.request(peer, _QUESTION)
            self.peers.on_response(peer, trio.current_time())
        self._asking.discard(peer)
