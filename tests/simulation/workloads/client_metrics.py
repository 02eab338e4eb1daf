"""A client that measures itself: it asks one broker what is wanted of it, and pushes to another.

Subscriptions have the same number on all brokers. So the push is taken, as soon as both brokers know the subscription.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Final

from barnabas.client.admin import CLIENT_METRICS, Admin
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.get_telemetry_subscriptions import (
    GetTelemetrySubscriptionsRequest,
    GetTelemetrySubscriptionsResponse,
)
from barnabas.protocol.messages.push_telemetry import PushTelemetryRequest, PushTelemetryResponse

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload

_SUBSCRIPTION: Final = "all"
_METRICS: Final = ("m", "*", "other")
_CHANGES: Final = 0.2
_GAUGE: Final = bytes.fromhex("0a14 1212 1210 0a016d 2a0b 0a09 21000000000000f03f")
"""A metric called m, with the value 1."""


async def push_metrics(world: Workload, number: int, name: str, rng: random.Random) -> None:
    """Each time as a new client. Now and then the subscription changes."""
    async with world.client(number, name) as client:
        admin, is_first = Admin(client), True
        while not world.stopping:
            await world.pause(rng, world.load.topic_pause)
            if is_first or rng.random() < _CHANGES:  # without a subscription brokers do not offer these APIs
                is_first = False
                settings = {"metrics": rng.choice(_METRICS), "interval.ms": "100"}
                await admin.alter_configs(CLIENT_METRICS, {_SUBSCRIPTION: settings})
            first, second = rng.sample(world.cluster.brokers, 2)
            question = GetTelemetrySubscriptionsRequest()
            wanted = await client.ask(question, GetTelemetrySubscriptionsResponse, broker=first.id)
            push = PushTelemetryRequest(
                client_instance_id=wanted.client_instance_id, subscription_id=wanted.subscription_id, metrics=_GAUGE
            )
            error = ErrorCode.of((await client.ask(push, PushTelemetryResponse, broker=second.id)).error_code)
            world.note(name, f"asked {first} for {wanted.requested_metrics}, pushed to {second}: {error.name}")
            if not error:
                world.done(name)
