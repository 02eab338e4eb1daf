"""The configuration of the replica manager, read from the broker's settings."""

from __future__ import annotations

from barnabas.broker.fetch.replica_selector import RACK_AWARE
from barnabas.broker.replicas.replica_manager import ReplicaConfig
from barnabas.runtime.settings.settings import Settings


def replica_config(settings: Settings) -> ReplicaConfig:
    """For the replica manager."""
    return ReplicaConfig(
        broker_id=settings.int("node.id"),
        replica_lag_time_max=settings.seconds("replica.lag.time.max.ms"),
        max_fetch_sessions=settings.int("max.incremental.fetch.session.cache.slots"),
        rack_aware=settings.optional_str("replica.selector.class") == RACK_AWARE,
        full_record_validation=settings.str("barnabas.record.validation") == "full",
        min_free_bytes=settings.optional_int("barnabas.log.min.free.bytes"),
        syncs_only_replica=settings.bool("barnabas.log.sync.only.replica"),
        ages_from_append=not settings.bool("barnabas.kafka.defaults"),
    )
