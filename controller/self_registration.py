"""Registers a controller with the active one: its listeners, and the features that it supports (KIP-919)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import msgspec
import trio

from barnabas.client.network.connection import ConnectionLost
from barnabas.controller.driver import ControllerDriver
from barnabas.metadata.features import SUPPORTED
from barnabas.metadata.mirrors import KNOWS_LINKS
from barnabas.metadata.records import FeatureRange
from barnabas.net.transport import Network
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.controller_registration import ControllerRegistrationRequest
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.endpoints import ListenerAddress
from barnabas.server.listeners.node_connections import connect_node
from barnabas.server.quorum.driver import LeaderInfo

log = get_logger(__name__)

_RETRY_SECONDS: Final = 0.25
_REQUEST_SECONDS: Final = 5.0


class ControllerIdentity(msgspec.Struct, frozen=True):
    """The data with which a controller registers."""

    node_id: int
    incarnation_id: bytes
    listeners: list[ListenerAddress]

    def registration(self) -> ControllerRegistrationRequest:
        """The request for it."""
        return ControllerRegistrationRequest(
            controller_id=self.node_id,
            incarnation_id=self.incarnation_id,
            listeners=[each.registered_as(ControllerRegistrationRequest.Listener) for each in self.listeners],
            features=[
                ControllerRegistrationRequest.Feature(
                    name=feature.name,
                    min_supported_version=feature.min_supported,
                    max_supported_version=feature.max_supported,
                )
                for feature in (*SUPPORTED.values(), FeatureRange(name=KNOWS_LINKS, min_supported=0, max_supported=1))
            ],
        )


async def register(
    identity: ControllerIdentity,
    driver: ControllerDriver,
    leader: Callable[[], LeaderInfo | None],
    network: Network,
) -> None:
    """Register the controller, with whichever node leads. Returns when the registration is committed and known here."""
    while not _is_registered(identity, driver):
        known = leader()
        if driver.active:
            driver.submit(identity.registration(), 0, lambda response: None)
        elif known is not None and known.id != identity.node_id and known.endpoint is not None:
            await _ask(identity, network, known.endpoint.host, known.endpoint.port)
        await trio.sleep(_RETRY_SECONDS)
    log.info("controller registered")


async def _ask(identity: ControllerIdentity, network: Network, host: str, port: int) -> None:
    async with trio.open_nursery() as nursery:
        try:
            connection = await connect_node(
                network,
                host,
                port,
                f"controller-{identity.node_id}",
                nursery=nursery,
                request_timeout=_REQUEST_SECONDS,
                connect_timeout=_REQUEST_SECONDS,
            )
            await connection.request(identity.registration())
        except (ConnectionLost, WireError) as error:
            log.info("registration put off", reason=str(error))
        nursery.cancel_scope.cancel()


def _is_registered(identity: ControllerIdentity, driver: ControllerDriver) -> bool:
    known = driver.controller.committed_image.cluster.controllers.get(identity.node_id)
    return known is not None and known.incarnation_id == identity.incarnation_id
