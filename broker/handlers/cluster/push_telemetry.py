"""PushTelemetry (v0): a client sends the metrics that `GetTelemetrySubscriptions` asked for (KIP-714)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.push_telemetry import PushTelemetryRequest, PushTelemetryResponse
from barnabas.server.requests.dispatch import Handler, Request

if TYPE_CHECKING:
    from barnabas.broker.client_metrics.service import ClientMetrics


def make_handler(parts: BrokerParts) -> Handler:
    return PushTelemetryHandler(parts.client_metrics).handle


class PushTelemetryHandler:
    def __init__(self, clients: ClientMetrics) -> None:
        self._clients = clients

    async def handle(self, request: Request[PushTelemetryRequest]) -> None:
        try:
            await self._clients.push(request)
        except WireError as error:
            request.reply(PushTelemetryResponse(error_code=error.code))
        else:
            request.reply(PushTelemetryResponse())
