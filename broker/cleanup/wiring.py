"""Starts retention, checkpoints and compaction with their settings."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final

from barnabas.broker.cleanup.compaction import CleanerConfig, LogCleaner
from barnabas.broker.cleanup.housekeeping import HousekeepingConfig, LogHousekeeping
from barnabas.broker.cleanup.metrics import add_cleaner_metrics
from barnabas.broker.context import BrokerContext
from barnabas.broker.partitions.partition import Partition
from barnabas.runtime.settings.settings import Settings
from barnabas.server.configs.reconfiguration import PRODUCER_EXPIRATION, is_cleaners, named

_LEAST_BACKOFF: Final = 0.1
"""Seconds. Without a pause the cleaner would take all of the event loop's time."""


def wire_cleanup(context: BrokerContext, expire: Callable[[Partition, int], None]) -> LogCleaner:
    """Returns the cleaner, which tests may ask to compact at once."""
    context.replicas.retention_lag_ms = context.environment.retention_lag_ms
    housekeeping = LogHousekeeping(
        context.replicas,
        housekeeping_config(context.settings),
        context.environment.retention_lag_ms,
        context.expiry.at,
        expire,
    )
    context.on_serving(housekeeping.start)
    expire_after = housekeeping.expire_producers_after
    context.changeable.add(named(PRODUCER_EXPIRATION), lambda new: partial(expire_after, new.int(PRODUCER_EXPIRATION)))

    cleaner = LogCleaner(context.replicas, cleaner_config(context.settings), context.threads, context.expiry.is_waiting)
    context.on_serving(partial(cleaner.start, context.nursery))
    context.changeable.add(is_cleaners, lambda new: partial(cleaner.configure, cleaner_config(new)))
    add_cleaner_metrics(context.metrics, cleaner)
    return cleaner


def cleaner_config(settings: Settings) -> CleanerConfig:
    """For compaction."""
    return CleanerConfig(
        tasks=settings.int("log.cleaner.threads") if settings.bool("log.cleaner.enable") else 0,
        backoff=max(settings.seconds("log.cleaner.backoff.ms"), _LEAST_BACKOFF),
        map_bytes=settings.int("log.cleaner.dedupe.buffer.size"),
        bytes_per_second=settings.float("log.cleaner.io.max.bytes.per.second"),
    )


def housekeeping_config(settings: Settings) -> HousekeepingConfig:
    """For checkpoints, retention and the like."""
    return HousekeepingConfig(
        checkpoint_interval=settings.seconds("replica.high.watermark.checkpoint.interval.ms"),
        retention_interval=settings.seconds("log.retention.check.interval.ms"),
        retention_delay=settings.seconds("log.initial.task.delay.ms"),
        producer_expiration_ms=settings.int("producer.id.expiration.ms"),
        producer_expiration_interval=settings.seconds("producer.id.expiration.check.interval.ms"),
    )
