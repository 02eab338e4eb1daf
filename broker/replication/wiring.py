"""Connects the replicas to other nodes: followers fetch from their leaders, and leaders report their ISR."""

from __future__ import annotations

from typing import Final

import trio

from barnabas.broker.context import BrokerContext
from barnabas.broker.metadata.lost_leaders import LostLeaders
from barnabas.broker.partitions.alter_partition import AlterPartitionSender
from barnabas.broker.replication.replica_fetcher import FetchLimits
from barnabas.broker.replication.replica_fetcher_task import ReplicaFetchers
from barnabas.runtime.settings.settings import Settings

_LOST_LEADER_SECONDS: Final = 1.5
"""Other leaders are elected within this time: after the grace period, or after a new controller's first second."""


class Replication:
    def __init__(self, context: BrokerContext) -> None:
        settings, replicas = context.settings, context.replicas
        self._cache: Final = context.cache
        self._lost_leaders: Final = LostLeaders(_LOST_LEADER_SECONDS, self._epoch_of)
        self.fetchers: Final = ReplicaFetchers(
            replicas,
            context.to_brokers,
            context.nursery,
            address_of=context.address_of,
            broker_epoch=context.broker_epoch,
            limits=_fetch_limits(settings),
            lost_leaders=self._lost_leaders,
            ask_broker=context.channels_to_brokers("tails").request,
            heard=context.witness.heard,
            request_timeout=settings.seconds("replica.socket.timeout.ms"),
        )
        # The timeout is short, because an ISR that does not shrink holds up produces.
        channel = context.channel_to_controller("isr", settings.seconds("broker.session.timeout.ms") / 2)
        isr_changes = AlterPartitionSender(channel, context.broker_id, context.broker_epoch, replicas)
        replicas.fetchers, replicas.isr_changes = self.fetchers, isr_changes
        context.from_start(isr_changes.run)
        context.on_serving(replicas.start_checking_isr)

    def lost_leaders(self) -> frozenset[int]:
        """The leaders that the fetchers have just lost."""
        return self._lost_leaders.at(trio.current_time())

    def _epoch_of(self, broker_id: int) -> int | None:
        registration = self._cache.image.cluster.broker(broker_id)
        return None if registration is None else registration.epoch


def _fetch_limits(settings: Settings) -> FetchLimits:
    return FetchLimits(
        max_wait_ms=settings.int("replica.fetch.wait.max.ms"),
        min_bytes=settings.int("replica.fetch.min.bytes"),
        max_bytes=settings.int("replica.fetch.response.max.bytes"),
        partition_max_bytes=settings.int("replica.fetch.max.bytes"),
        max_backoff=settings.seconds("replica.fetch.backoff.ms"),
    )
