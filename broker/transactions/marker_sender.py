"""Sends transaction markers to brokers until each is written, and tells the coordinator: the shell of `MarkerQueue`."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from barnabas.backoff import ExponentialBackoff
from barnabas.broker.channels.queued_requests import QueuedRequests
from barnabas.protocol.errors import WireError
from barnabas.replicated.responses import OnceWaiter, Waiter
from barnabas.replicated.transactions.marker_queue import LeaderOf, MarkerQueue
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.background import Background
    from barnabas.broker.channels.queued_requests import Peers
    from barnabas.protocol.messages.write_txn_markers import WriteTxnMarkersRequest, WriteTxnMarkersResponse
    from barnabas.replicated.transactions.marker_order import MarkerOrder
    from barnabas.server.timers import TimerSource

log = get_logger(__name__)

_FIRST_RETRY_SECONDS: Final = 0.02
_LAST_RETRY_SECONDS: Final = 1.0
_COMPLETION_RETRY_SECONDS: Final = 0.1


class MarkerSender:
    """This is the coordinators' `MarkerOutbox`."""

    def __init__(
        self,
        broker_id: int,
        leader_of: LeaderOf,
        peers: Peers,
        *,
        background: Background,
        timers: TimerSource,
        clock: Callable[[], float],
        spawn: Callable[..., None],
    ) -> None:
        """`spawn` runs an async function in the background. Set `write_here` and `complete` before use."""
        self._timers: Final = timers
        self._clock: Final = clock
        self._queue: Final = MarkerQueue(leader_of)
        self._requests: Final = QueuedRequests(
            broker_id,
            self._queue,
            peers,
            lambda request, then: self.write_here(request, then),
            background=background,
            spawn=spawn,
            after_sending=self._sent,
        )
        self._completing: Final[dict[str, MarkerOrder]] = {}
        """By transactional id: all markers are written, and the coordinator has not recorded that yet."""
        self._retry_at: float | None = None
        self._backoff: Final = ExponentialBackoff(_FIRST_RETRY_SECONDS, _LAST_RETRY_SECONDS)
        self.write_here: Callable[[WriteTxnMarkersRequest, Callable[[WriteTxnMarkersResponse], None]], None]
        """Writes markers to the partitions that this broker leads (`WriteTxnMarkersHandler.write`)."""
        self.complete: Callable[[MarkerOrder, Waiter], None]
        """Tells the coordinator that an order is done."""

    def __len__(self) -> int:
        """The number of transactions that wait for markers."""
        return len(self._queue)

    def send(self, order: MarkerOrder) -> None:
        """See `MarkerOutbox`."""
        self._queue.add(order)
        self._requests.send_soon()

    def cancel(self, shard: int, coordinator_epoch: int) -> None:
        """See `MarkerOutbox`."""
        self._queue.cancel(shard, coordinator_epoch)
        for order in list(self._completing.values()):
            if order.shard == shard and order.coordinator_epoch <= coordinator_epoch:
                del self._completing[order.transactional_id]

    def leaders_changed(self) -> None:
        """The cluster's metadata has changed, so partitions without a leader may have one now."""
        if self._queue.has_parked:
            self._queue.retry()
            self._requests.send_soon()

    def _sent(self) -> None:
        for order in self._queue.take_finished():
            self._completing[order.transactional_id] = order
            self._complete(order)
        if not self._queue.has_parked:
            self._backoff.reset()
        elif self._retry_at is None:
            self._retry_at = self._clock() + self._backoff.next()
            self._timers.call_at(self._retry_at, self._retry)

    def _retry(self) -> None:
        self._retry_at = None
        self._queue.retry()
        self._requests.send_soon()

    def _complete(self, order: MarkerOrder) -> None:
        """Report completion to the coordinator until it has recorded it, or is replaced.

        While the controllers are unreachable, it may respond for a while that it is not the coordinator.
        """
        key = order.transactional_id
        if self._completing.get(key) is not order:
            return

        def done(_: object) -> None:
            if self._completing.get(key) is order:
                del self._completing[key]

        def failed(error: WireError) -> None:
            if self._completing.get(key) is order:
                log.info("transaction not completed yet", id=key, reason=error.code.name)
                self._timers.call_at(self._clock() + _COMPLETION_RETRY_SECONDS, lambda: self._complete(order))

        self.complete(order, OnceWaiter(done, failed))
