"""The simulated cluster on which streams applications run."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from types import SimpleNamespace
from typing import Final
from unittest import mock

import trio

from barnabas.client import Cluster as ClientCluster
from tests.simulation.scripted.script import until
from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.cluster import START_MS, Cluster
from tests.simulation.world.pauses import HOST

TIMEOUT: Final = 90.0
CLOCK: Final = SimpleNamespace(time_ns=lambda: (START_MS + int(trio.current_time() * 1000)) * 1_000_000)
"""For the timestamps that producers give to records."""
Story = Callable[[Cluster, ClientCluster], Awaitable[None]]


def play(
    seed: int,
    title: object,
    story: Story,
    *,
    brokers: int = 1,
    trace: Trace | None = None,
    settings: dict[str, object] | None = None,
) -> None:
    """The story gets a ready cluster, and a client on a host that meets no faults. Raises its first AssertionError."""
    trace = trace or Trace()

    async def main() -> None:
        async with trio.open_nursery() as nursery:
            cluster = Cluster(
                seed,
                nursery,
                trace,
                controllers=1,
                brokers=brokers,
                clients=5,
                settings=_settings(brokers) | (settings or {}),
            )
            cluster.start()
            await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
            async with cluster.client("client-4", request_timeout=TIMEOUT) as client:
                await story(cluster, client)
            nursery.cancel_scope.cancel()

    with trace.takes_logs(), _logging_to(trace), mock.patch("barnabas.client.producer.producer.time", CLOCK):
        scheduler.run(seed, main, title)


def _settings(brokers: int) -> dict[str, object]:
    logs = ("offsets.topic", "transaction.state.log")
    return {
        "http.listener": "none",
        **{f"{log}.replication.factor": brokers for log in logs},
        **{f"{log}.num.partitions": brokers for log in logs},
        "transaction.state.log.min.isr": min(brokers, 2),
        "default.replication.factor": brokers,
        "min.insync.replicas": min(brokers, 2),
        "group.initial.rebalance.delay.ms": 0,
        "group.min.session.timeout.ms": 1000,
        "broker.session.timeout.ms": 2000,
        "broker.heartbeat.interval.ms": 500,
        "replica.lag.time.max.ms": 3000,
    }


@contextmanager
def _logging_to(trace: Trace) -> Iterator[None]:
    class ToTrace(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            if trio.lowlevel.in_trio_run():  # a dead process's receipts warn whenever they are collected
                trace.note(HOST.get(), record.getMessage())

    loggers, handler = [logging.getLogger(f"barnabas.{name}") for name in ("streams", "client")], ToTrace()
    before = [(logger.level, logger.propagate) for logger in loggers]
    for logger in loggers:
        logger.addHandler(handler)
        logger.setLevel(logging.INFO)
        logger.propagate = False
    try:
        yield
    finally:
        for logger, (level, logger.propagate) in zip(loggers, before, strict=True):
            logger.removeHandler(handler)
            logger.setLevel(level)
