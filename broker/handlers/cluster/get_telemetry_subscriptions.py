"""GetTelemetrySubscriptions (v0): a client asks which of its own metrics to push, and how often (KIP-714).

A client without an id gets one here. If no subscription matches it, the response names no metrics, and the client asks
again after the interval.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.get_telemetry_subscriptions import (
    GetTelemetrySubscriptionsRequest,
    GetTelemetrySubscriptionsResponse,
)
from barnabas.protocol.records.compression import Compression
from barnabas.protocol.types import ZERO_UUID
from barnabas.server.requests.dispatch import Handler, Request

if TYPE_CHECKING:
    import random

    from barnabas.broker.client_metrics.service import ClientMetrics

_BY_PREFERENCE: Final = (Compression.ZSTD, Compression.LZ4, Compression.GZIP, Compression.SNAPPY)


def make_handler(parts: BrokerParts) -> Handler:
    return GetTelemetrySubscriptionsHandler(parts.client_metrics, parts.rng).handle


class GetTelemetrySubscriptionsHandler:
    def __init__(self, clients: ClientMetrics, rng: random.Random) -> None:
        self._clients = clients
        self._rng = rng

    def handle(self, request: Request[GetTelemetrySubscriptionsRequest]) -> None:
        instance_id = request.body.client_instance_id
        if instance_id == ZERO_UUID:
            instance_id = self._rng.randbytes(len(ZERO_UUID))
        try:
            session = self._clients.ask(request, instance_id)
        except WireError as error:
            request.reply(GetTelemetrySubscriptionsResponse(error_code=error.code))
            return
        request.reply(
            GetTelemetrySubscriptionsResponse(
                client_instance_id=instance_id,
                subscription_id=session.subscription_id,
                accepted_compression_types=list(_BY_PREFERENCE),
                push_interval_ms=session.wanted.interval_ms,
                telemetry_max_bytes=self._clients.max_bytes,
                delta_temporality=True,
                requested_metrics=list(session.wanted.metrics),
            )
        )
