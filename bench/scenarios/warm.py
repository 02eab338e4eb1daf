"""Warms a scenario's cluster, and notes among its figures if it did not get steady."""

from __future__ import annotations

import statistics
import sys
from collections.abc import Callable
from functools import partial

from bench import turns
from bench.report.results import Figures, note_warm_up
from bench.servers.cluster import Cluster
from bench.warmup import MAX_SECONDS, WarmUp, measure, warm_up
from bench.workloads.catalog import Load
from bench.workloads.driver import Driver, driving

SOON_DELETED = {
    "log.retention.bytes": str(1 << 28),
    "log.segment.bytes": str(1 << 26),
    "log.retention.check.interval.ms": "2000",
    "log.segment.delete.delay.ms": "1000",
}
"""For clusters that get minutes of load on one topic, which would fill the disk."""


def warm_with(cluster: Cluster, figures: Figures, title: str, work: Callable[[], float]) -> None:
    """Repeat the work until the cluster is steady. It takes about a second, and returns how much it got done."""
    least = cluster.contender.least_warm_seconds
    window = partial(measure, cluster, lambda: (work(), []))
    _note(figures, title, warm_up(window, least, MAX_SECONDS if least else turns.MAX_WITHOUT_JIT))


def warm_with_load(cluster: Cluster, figures: Figures, load: Load) -> None:
    with driving(cluster, load) as driver:
        _note(figures, load.title, turns.warm(driver, MAX_SECONDS))
        driver.drop_topic()


def steady_rate(driver: Driver, figures: Figures, title: str) -> float:
    """Warm the driver's cluster, and return the median rate of three windows."""
    _note(figures, title, turns.warm(driver, MAX_SECONDS))
    return statistics.median(driver.window(turns.TURN_SECONDS).rate for _ in range(turns.ROUNDS))


def _note(figures: Figures, title: str, warmed: WarmUp) -> None:
    """A scenario's rows share one cluster, so any warm-up that was cut short marks them all."""
    print(f"  warmed up: {title}", file=sys.stderr)
    if not warmed.steady:
        note_warm_up(figures, warmed)
