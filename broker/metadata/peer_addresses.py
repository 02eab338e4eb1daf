"""Finds the addresses at which this broker reaches the others."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from barnabas.broker.channels.controller_channel import NodeAddress
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.metadata.cache import MetadataCache

log = get_logger(__name__)


class PeerAddresses:
    """The other brokers' addresses for `listener`, this broker's inter-broker listener."""

    def __init__(self, cache: MetadataCache, listener: str) -> None:
        self._cache: Final = cache
        self._listener: Final = listener
        self._warned: Final[dict[int, int]] = {}
        """The epochs of the brokers that were reported to lack the listener."""

    def of(self, broker_id: int) -> NodeAddress | None:
        """None if the broker is not registered, or lacks the listener. The second is logged once."""
        node = self._cache.view(self._listener).node(broker_id)
        if node is not None:
            return NodeAddress(node.id, node.host, node.port)
        registration = self._cache.image.cluster.broker(broker_id)
        if registration is not None and self._warned.get(broker_id) != registration.epoch:
            self._warned[broker_id] = registration.epoch
            log.error(
                "another broker lacks the inter-broker listener",
                broker=broker_id,
                listener=self._listener,
                advice="replication from it is stopped: every broker must advertise the listener that "
                "inter.broker.listener.name names on the others",
            )
        return None
