"""Holds requests that arrive before the broker can answer them, but not beyond any client's timeout.

A client that starts together with the cluster connects as soon as a port is open. If it is refused, it may stay away
for up to ten seconds. If it hears of a cluster without brokers, it may never ask again. So a broker accepts connections
from its start and answers ApiVersions. It holds all other requests until it can answer them:

    logins                              until this broker has caught up with the metadata, which has the passwords:
                                        `let_in`
    requests for the list of brokers    until this broker has caught up with the metadata, and the brokers that start
                                        together with it are up: `tell_of_brokers`
    all others                          until its replicas are open: `serve_all`

Then the handlers get the requests in the order in which they came. If a request has waited for `timeout_seconds`, the
broker lists the brokers as well as it can (see the handlers). For all other requests it closes the connection, so that
the client asks another broker. If the held requests take too many bytes, this happens to the oldest ones.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection
from functools import partial
from typing import TYPE_CHECKING, Final

import msgspec
import trio
from msgspec.structs import replace

from barnabas.protocol.api_keys import ApiKey

if TYPE_CHECKING:
    from barnabas.broker.metadata.cache import MetadataCache
    from barnabas.server.requests.dispatch import Api, ApiTable, Request
    from barnabas.server.timers import Timer, Timers

TIMEOUT: Final = 5.0
MAX_BYTES: Final = 64 * 1024 * 1024
_OVERHEAD_BYTES: Final = 1024
"""The approximate memory that a small request takes besides its frame."""
_LOGINS: Final = (ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE)
_SETTLING_SECONDS: Final = 2.0
"""How long brokers that start together wait for each other before they list the cluster's brokers to clients."""
GATHERING_SECONDS: Final = 5.0
"""How long after the first broker of a new cluster the others may start."""


class _Held(msgspec.Struct, frozen=True):
    request: Request
    api: Api
    """The API, as it will be served."""
    size: int
    deadline: float


class EarlyRequests:
    """Create it after all handlers are registered in `table`."""

    def __init__(
        self,
        table: ApiTable,
        timers: Timers,
        telling: Collection[ApiKey],
        *,
        timeout_seconds: float = TIMEOUT,
        max_bytes: int = MAX_BYTES,
    ) -> None:
        """`telling` are the APIs that list brokers in their responses and need no replicas."""
        self._table = table
        self._timers = timers
        self._timeout_seconds = timeout_seconds
        self._max_bytes = max_bytes
        self._held: deque[_Held] = deque()
        self._bytes = 0
        self._timer: Timer | None = None
        self._logins: dict[ApiKey, Api] = {}
        self._telling: dict[ApiKey, Api] = {}
        self._others: dict[ApiKey, Api] = {}
        for api in list(table.apis):
            if api.key is not ApiKey.API_VERSIONS:
                waiting = self._logins if api.key in _LOGINS else self._telling if api.key in telling else self._others
                waiting[api.key] = api
                table.exchange(replace(api, handler=partial(self._hold, api), is_async=False))

    def __len__(self) -> int:
        """The number of requests that are held."""
        return len(self._held)

    def let_in(self) -> None:
        """The users are known now: handle logins."""
        self._release(self._logins)

    def tell_of_brokers(self) -> None:
        """The list of brokers is known now: answer the requests that wait for it, and all later ones."""
        self._release(self._telling)

    def serve_all(self) -> None:
        """The replicas are open: handle all other requests."""
        self._release(self._others)

    def close(self) -> None:
        """The broker stops: drop all requests that are held."""
        held, self._held, self._bytes = self._held, deque(), 0
        for each in held:
            self._let_go(each)
        self._set_timer()

    def _release(self, apis: dict[ApiKey, Api]) -> None:
        released = dict(apis)
        apis.clear()
        for api in released.values():
            self._table.exchange(api)
        ready = [each for each in self._held if each.api.key in released]
        self._held = deque(each for each in self._held if each.api.key not in released)
        self._bytes = sum(each.size for each in self._held)
        self._set_timer()
        for each in ready:
            _give(each)

    def _hold(self, api: Api, request: Request) -> None:
        size = request.size + _OVERHEAD_BYTES
        self._held.append(_Held(request, api, size, trio.current_time() + self._timeout_seconds))
        self._bytes += size
        while self._bytes > self._max_bytes:
            self._let_go(self._pop())
        if self._timer is None:
            self._set_timer()

    def _pop(self) -> _Held:
        oldest = self._held.popleft()
        self._bytes -= oldest.size
        return oldest

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._held:
            self._timer = self._timers.call_at(self._held[0].deadline, self._expire)

    def _expire(self) -> None:
        now = trio.current_time()
        while self._held and self._held[0].deadline <= now:
            self._let_go(self._pop())
        self._set_timer()

    def _let_go(self, held: _Held) -> None:
        """The request has waited for long enough."""
        if held.api.key in self._telling:
            _give(held)
        elif not held.request.connection.closed:
            held.request.close(f"the broker is starting, and cannot handle {held.api.name} yet")


def _give(held: _Held) -> None:
    if not held.request.connection.closed:
        held.request.give_to(held.api)


async def tell_once_settled(early: EarlyRequests, cache: MetadataCache, broker_id: int) -> None:
    """This broker has caught up. Answer requests for the broker list once all brokers that start together with it are
    up, or after a moment if at least one is.
    """
    with trio.move_on_after(_SETTLING_SECONDS):
        await cache.wait_until(lambda image: not cache.is_settling(broker_id))
    await cache.wait_until(lambda image: next(image.cluster.unfenced(), None) is not None)
    cache.gathers_until = trio.current_time() + GATHERING_SECONDS
    early.tell_of_brokers()
