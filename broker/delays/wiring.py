"""Runs the forwarder in the active broker with the lowest id, while a waiting topic exists.

Until then nothing is imported, connected or logged. The forwarder has the broker's clock, which tests can move, and the
broker's permissions. A cluster whose ACLs matter therefore runs `barnabas delayed forward` instead.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import trio

from barnabas.broker.context import BrokerContext
from barnabas.client.errors import ClientError
from barnabas.client.service_topics import WAITING_PREFIX
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import MetadataImage
from barnabas.net.addresses import host_port_text
from barnabas.runtime.late_imports import import_late
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.delays import Forwarder

log = get_logger(__name__)

SETTING: Final = "barnabas.delayed.forwarder.enable"
_RETRY_SECONDS: Final = 1.0


class OwnForwarder:
    """Does nothing unless `SETTING` is true."""

    def __init__(self, context: BrokerContext) -> None:
        self._context: Final = context
        self._is_enabled: Final = context.settings.bool(SETTING)
        self._waiting: Final[set[bytes]] = set()
        self._is_paused = False
        self._news = trio.Event()
        self._running: Final = trio.Lock()
        self._scope = trio.CancelScope()
        if self._is_enabled:
            context.on_delta(self._apply)
            context.while_serving(self._run)

    def is_marker(self, topic: str) -> bool:
        """Whether to say that this missing topic exists. Producers then enable targets on first use.

        A real topic would be in every list of topics.
        """
        if not (self._is_enabled and topic.startswith("__barnabas")):
            return False
        return bool(topic == import_late("barnabas.client.delays.enabling").FIRST_USE_MARKER)

    def wake(self) -> None:
        """The clock has moved, or the cluster has changed."""
        if not self._is_wanted():
            self._scope.cancel()
        self._news.set()

    async def set_paused(self, is_paused: bool) -> None:
        """A pause returns when the forwarder has sent its last request."""
        self._is_paused = is_paused
        self.wake()
        if is_paused and self._running.locked():
            async with self._running:
                pass

    def _apply(self, delta: MetadataDelta, _: MetadataImage) -> None:
        created = {topic_id for topic_id, name in delta.topics.created.items() if name.startswith(WAITING_PREFIX)}
        if created or self._waiting:
            self._waiting.update(created)
            self._waiting.difference_update(delta.topics.deleted)
            if created or delta.topics.deleted or delta.cluster:
                self.wake()

    def _is_wanted(self) -> bool:
        cluster = self._context.image().cluster
        first = min(filter(cluster.is_active, cluster.brokers), default=None)
        return bool(self._waiting) and not self._is_paused and first == self._context.broker_id

    async def _next_news(self) -> None:
        await self._news.wait()
        self._news = trio.Event()

    async def _run(self) -> None:
        while True:
            async with self._running:
                if self._is_wanted():
                    with trio.CancelScope() as self._scope:
                        await self._forward()
                    continue
            await self._next_news()

    async def _forward(self) -> None:
        context, delays = self._context, import_late("barnabas.delays")
        address = context.address_of(context.broker_id)
        assert address is not None
        log.info("forwarding delayed records, with the broker's permissions", setting=SETTING)
        cluster = import_late("barnabas.client.cluster").Cluster(
            host_port_text(address.host, address.port),
            client_id=f"broker-{context.broker_id}-forwarder",
            network=context.to_brokers,
        )
        async with cluster, trio.open_nursery() as nursery:
            forwarder: Forwarder = delays.Forwarder(cluster, clock=lambda: context.environment.clock_ms() / 1000)
            nursery.start_soon(_keep_running, forwarder)
            while True:
                await self._next_news()
                nursery.start_soon(_poll, forwarder)


async def _keep_running(forwarder: Forwarder) -> None:
    while True:
        try:
            await forwarder.run()
        except ClientError as error:
            log.warning("the forwarder cannot start, and will try again", reason=str(error))
            await trio.sleep(_RETRY_SECONDS)


async def _poll(forwarder: Forwarder) -> None:
    try:
        await forwarder.forward_due()
    except ClientError as error:
        log.warning("due records are forwarded at the next attempt", reason=str(error))
