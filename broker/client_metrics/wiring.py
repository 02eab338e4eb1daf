"""Shows the metrics that clients push on the broker's page."""

from __future__ import annotations

import trio

from barnabas.broker.client_metrics.service import ClientMetrics
from barnabas.broker.context import BrokerContext


def wire_client_metrics(context: BrokerContext) -> ClientMetrics:
    """Returns the service that the handlers of telemetry ask."""
    service = ClientMetrics(context.settings, context.cache, trio.current_time, context.threads)
    service.add_to(context.metrics)
    return service
