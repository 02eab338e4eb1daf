"""Compares contenders under one load: each warms up, and then they take turns. Only one is awake at a time."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator, Sequence
from functools import partial
from typing import TypeVar

from bench.report.results import Outcome
from bench.servers.cluster import PAUSABLE, Cluster, started
from bench.servers.contenders import Contender
from bench.warmup import WINDOW_SECONDS, WarmUp, Window, warm_up
from bench.workloads.catalog import Load
from bench.workloads.driver import SETTINGS, Driver, driving

ROUNDS = 3
TURN_SECONDS = 1.5
LEAD_IN_SECONDS = 0.25
MOST_WITHOUT_JIT = 8.0
"""A server in Python that is not steady after this many seconds is only seeing the machine's noise."""

T = TypeVar("T")


def rounds(players: Sequence[T], count: int | None = None) -> Iterator[T]:
    """Everybody once in each round. Each round begins with the next player, so that nobody is always first."""
    for number in range(count or ROUNDS):
        first = number % len(players)
        yield from (*players[first:], *players[:first])


@contextlib.contextmanager
def paused_clusters(contenders: Sequence[Contender], nodes: int) -> Iterator[list[Cluster]]:
    """A cluster of each contender."""
    with contextlib.ExitStack() as stack:
        clusters = []
        for contender in contenders:
            clusters.append(stack.enter_context(started(contender, nodes, {**SETTINGS, **PAUSABLE})))
            clusters[-1].pause()
        yield clusters


def warm(driver: Driver, most_seconds: float) -> WarmUp:
    """Run the driver's load until its cluster is steady."""
    driver.lead_in(0)
    least = driver.cluster.contender.least_warm_seconds
    most = most_seconds if least else min(most_seconds, MOST_WITHOUT_JIT)
    warmed = warm_up(partial(driver.window, WINDOW_SECONDS), least, most, paced=driver.load.paced)
    state = "steady" if warmed.steady else "NOT steady"
    print(f"  {driver.cluster.name}: {state} after {warmed.seconds:.0f} s", file=sys.stderr, flush=True)
    return warmed


def compare(clusters: Sequence[Cluster], load: Load, most_warm_seconds: float) -> dict[str, Outcome]:
    """The outcome of each paused cluster, by its contender's name."""
    warmed: dict[str, WarmUp] = {}
    turns: dict[str, list[Window]] = {cluster.name: [] for cluster in clusters}
    with contextlib.ExitStack() as stack:
        drivers = [stack.enter_context(driving(cluster, load)) for cluster in clusters]
        for driver in drivers:
            with driver.cluster.awake():
                warmed[driver.cluster.name] = warm(driver, most_warm_seconds)
                driver.end_turn()
        for driver in rounds(drivers):
            with driver.cluster.awake():
                driver.lead_in(LEAD_IN_SECONDS)
                turns[driver.cluster.name].append(driver.window(TURN_SECONDS))
                driver.end_turn()
    for driver in drivers:  # the clients are gone, so none of them asks for a deleted topic
        with driver.cluster.awake():
            driver.drop_topic()
    return {name: Outcome.of(warmed[name], windows) for name, windows in turns.items()}
