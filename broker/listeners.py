"""A broker's listeners with all their handlers, and the settings of both that requests may change."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from barnabas.broker.apis import features, serve
from barnabas.broker.lifecycle.early_requests import EarlyRequests
from barnabas.broker.parts import BrokerParts
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import MetadataImage
from barnabas.net.addresses import host_port_text
from barnabas.runtime.settings.settings import Settings
from barnabas.server.configs.reconfiguration import is_limit, is_listeners, named
from barnabas.server.listeners.listener import Server
from barnabas.server.listeners.metrics import add_server_metrics
from barnabas.server.listeners.refused_certificates import REFUSED_SERIALS, check_serials
from barnabas.server.requests.apis import TELLING_OF_BROKERS
from barnabas.server.requests.dispatch import ApiTable
from barnabas.server.startup.node_checks import check_listeners


class Listeners:
    """`server` accepts connections, `table` has the handlers, and `early` holds requests until the broker serves."""

    def __init__(self, parts: BrokerParts) -> None:
        self._parts: Final = parts
        self._users = parts.cache.image.users
        self._rack: Final = parts.settings.optional_str("broker.rack")
        self.table: Final = ApiTable(features(parts.cache, parts.client_metrics), (parts.cluster_id, parts.broker_id))
        serve(self.table, parts)
        self.early: Final = EarlyRequests(self.table, parts.timers, TELLING_OF_BROKERS)
        self.server: Final = Server(
            parts.environment.network,
            parts.settings,
            self.table,
            parts.timers,
            users=lambda: parts.cache.image.users,
            clock_ms=parts.environment.clock_ms,
            quotas=parts.quotas,
            audit=parts.audit,
        )
        parts.changeable.add(is_limit, self.server.prepare_limits)
        parts.changeable.add(is_listeners, self._prepare, self.server.try_listeners)
        parts.changeable.add(named(REFUSED_SERIALS), _check_serials)
        parts.cache.subscribe(self._metadata_changed)
        add_server_metrics(parts.metrics, self.server)

    async def bind(self) -> None:
        """Bind the ports, and from then on tell clients and the controller the advertised addresses."""
        parts = self._parts
        await self.server.bind()
        parts.cache.begin_catching_up(parts.broker_id, self.server.advertised, self._rack)
        parts.heartbeats.listens_at(self.server.advertised)
        self.server.on_advertised = self._addresses_changed

    def start_audit(self) -> None:
        """The broker is ready, and can be a client of its own cluster."""
        parts = self._parts
        if parts.audit is not None:
            own = next(each for each in self.server.advertised if each.name == parts.inter_broker_listener)
            parts.spawn(parts.audit.write_file)
            parts.spawn(parts.audit.write_topic, host_port_text(own.host, own.port), parts.to_brokers)

    def _metadata_changed(self, image: MetadataImage, _: MetadataDelta) -> None:
        self.server.refuse_certificates(image.configs)
        if image.users is not self._users:
            self._users = image.users
            self.server.close_withdrawn_logins()

    def _addresses_changed(self) -> None:
        self._parts.cache.reached_at(self._parts.broker_id, self.server.advertised, self._rack)
        self._parts.heartbeats.addresses_changed(self.server.advertised)

    def _prepare(self, changed: Settings) -> Callable[[], None]:
        check_listeners(changed, "broker")
        steps = (self._parts.to_brokers.prepare(changed), self.server.prepare_listeners(changed))

        def take_over() -> None:
            for step in steps:
                step()

        return take_over


def _check_serials(changed: Settings) -> Callable[[], None]:
    """There is nothing to apply, because the server reads the list from the metadata, as a controller's does."""
    check_serials(changed)
    return lambda: None
