"""The newest committed image of the cluster in this broker, and the subscribers to its changes.

Images arrive in the order of the log, each with the delta from the one before. Each subscriber is called with every
image, in the order of subscription and before anything else can run. So a later subscriber can rely on the work of an
earlier one: for example, the partitions exist before a client can learn about them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from math import inf
from typing import TYPE_CHECKING, Final, TypeAlias

import trio

from barnabas.broker.metadata.listener_view import ListenerView, Node
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE, MetadataImage

if TYPE_CHECKING:
    from barnabas.runtime.settings.endpoints import ListenerAddress

Subscriber: TypeAlias = Callable[[MetadataImage, MetadataDelta], None]

_TOGETHER_MS: Final = 10_000
"""If brokers register within this time, they were started together."""


class MetadataCache:
    def __init__(self) -> None:
        self.image: MetadataImage = EMPTY_IMAGE
        self.registered_ms: dict[int, int] = {}
        """The latest times at which brokers registered, by the clock of the controller that was active then."""
        self.gathers_until = -inf
        """Until then a missing broker may still be starting, together with this one."""
        self._subscribers: list[Subscriber] = []
        self._views: dict[str, ListenerView] = {}
        self._published: trio.Event | None = None
        self._is_current = True
        self._itself: dict[str, Node] = {}

    @property
    def is_current(self) -> bool:
        """False from the broker's start until it has caught up. Until then the image may be very old."""
        return self._is_current

    def begin_catching_up(self, broker_id: int, endpoints: Iterable[ListenerAddress], rack: str | None) -> None:
        """The broker is starting. These are its endpoints for clients."""
        self._is_current = False
        self.gathers_until = inf
        self.reached_at(broker_id, endpoints, rack)

    def reached_at(self, broker_id: int, endpoints: Iterable[ListenerAddress], rack: str | None) -> None:
        """Clients reach this broker here."""
        self._itself = {each.name: Node(broker_id, each.host, each.port, rack, fenced=True) for each in endpoints}
        self._views.clear()

    def caught_up(self) -> None:
        """The image shows the current state of the cluster."""
        self._is_current = True
        self._views.clear()

    def is_settling(self, broker_id: int) -> bool:
        """Whether a broker that registered about when this one did, or later, is not live yet."""
        since = self.registered_ms.get(broker_id, 0) - _TOGETHER_MS
        return any(
            broker.fenced and not broker.in_controlled_shutdown and self.registered_ms.get(other_id, 0) >= since
            for other_id, broker in self.image.cluster.brokers.items()
        )

    def subscribe(self, subscriber: Subscriber) -> None:
        """Call `subscriber(image, delta)` with every image from now on."""
        self._subscribers.append(subscriber)

    def publish(self, image: MetadataImage, delta: MetadataDelta) -> None:
        """A newer image is committed. `delta` is the change from the current one."""
        self.image = image
        if delta.cluster:
            self._views.clear()
        for subscriber in self._subscribers:
            subscriber(image, delta)
        if self._published is not None:
            self._published.set()
            self._published = None

    async def wait_until(self, satisfied: Callable[[MetadataImage], bool]) -> None:
        """Wait until an image passes this test. All subscribers have seen it by then."""
        while not satisfied(self.image):
            if self._published is None:
                self._published = trio.Event()
            await self._published.wait()

    def view(self, listener: str) -> ListenerView:
        """The cluster as clients of this listener see it now."""
        view = self._views.get(listener)
        if view is None:
            itself = self._itself.get(listener)
            view = ListenerView(self.image.cluster, listener, itself, is_current=self._is_current)
            self._views[listener] = view
        return view
