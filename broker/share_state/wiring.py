"""Runs the share coordinators and their client, and shows them on `/metrics`."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from barnabas.broker.share_state.client import ShareStateClient
from barnabas.broker.share_state.local import LocalShareStates
from barnabas.metadata.topic_names import SHARE_STATE_TOPIC

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.topics.auto_creation import AutoTopicCreation
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage
    from barnabas.runtime.monitoring.metrics import Metrics


class ShareStateParts:
    """Other features get `client`, which is a `ShareStates`. Handlers get `local`."""

    def __init__(self, context: BrokerContext, creation: AutoTopicCreation) -> None:
        self.local: Final = LocalShareStates(context)
        self.client: Final = ShareStateClient(
            context.broker_id,
            context.image,
            self.local,
            context.channels_to_brokers("share-state"),
            partial(creation.create, [SHARE_STATE_TOPIC]),
            spawn=context.spawn,
            clock=context.replicas.clock,
            timeout_seconds=context.settings.seconds("request.timeout.ms"),
        )
        context.on_delta(self._apply_delta)
        self._add_metrics(context.metrics)

    def _apply_delta(self, delta: MetadataDelta, image: MetadataImage) -> None:
        self.local.coordinators.apply_delta(delta, image)
        self.client.leaders_changed()

    def _add_metrics(self, metrics: Metrics) -> None:
        client, coordinators = self.client, self.local.coordinators
        metrics.gauge(
            "barnabas_share_state_partitions",
            "Share partitions whose state this broker stores as their coordinator",
            lambda: sum(len(shard.machine.states) for shard in coordinators.shards()),
        )
        metrics.counter(
            "barnabas_share_state_calls",
            "Reads and writes that this broker asked of share coordinators",
            lambda: client.calls,
        )
        metrics.counter(
            "barnabas_share_state_retries",
            "Repetitions of these calls, because the coordinator was moving or could not be reached",
            lambda: client.retries,
        )
        metrics.counter(
            "barnabas_share_state_timeouts",
            "Calls that were given up, because no coordinator answered within request.timeout.ms",
            lambda: client.timeouts,
        )
