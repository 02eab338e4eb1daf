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
from bench.workloads.catalog import COMPACTION, Load
from bench.workloads.driver import SETTINGS, Driver, driving

ROUNDS = 3
TURN_SECONDS = 1.5
LOAD_ROUNDS, FREE_ROUNDS = 6, 2
LOAD_TURN_SECONDS, LEAD_IN_SECONDS = 0.4, 0.1
"""A shared machine changes its speed from second to second. With short turns, all contenders see each change."""
NEW_JVM_SECONDS = 60.0
"""The least warm-up for a JVM's first load. After 20 s it may pass as steady at nearly twice its warm cost."""
MAX_WITHOUT_JIT = 8.0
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


def warm(driver: Driver, most_seconds: float, least_seconds: float = 0.0) -> WarmUp:
    """Run the driver's load until its cluster is steady."""
    driver.lead_in(0)
    least = max(driver.cluster.contender.least_warm_seconds, least_seconds)
    most = most_seconds if least else min(most_seconds, MAX_WITHOUT_JIT)
    warmed = warm_up(partial(driver.window, WINDOW_SECONDS), least, most, paced=driver.load.paced)
    state = "steady" if warmed.steady else "NOT steady"
    print(f"  {driver.cluster.name}: {state} after {warmed.seconds:.0f} s", file=sys.stderr, flush=True)
    return warmed


def _warm_for_turns(driver: Driver, most_seconds: float) -> WarmUp:
    """Python needs only a second. To wait until it is steady would be to wait for a quiet moment of the machine."""
    with driver.cluster.awake():
        driver.lead_in(0)
        with driver.apart():
            if driver.cluster.contender.has_jit:
                warmed = warm(driver, most_seconds, NEW_JVM_SECONDS - driver.cluster.warmed_seconds)
                driver.cluster.warmed_seconds += warmed.seconds
            else:
                windows = [driver.window(WINDOW_SECONDS) for _ in range(2)]
                warmed = WarmUp(sum(each.seconds for each in windows), True, windows)
        driver.end_turn()
    return warmed


def _take_turns(drivers: Sequence[Driver], count: int, *, apart: bool) -> dict[str, list[Window]]:
    windows: dict[str, list[Window]] = {driver.cluster.name: [] for driver in drivers}
    for driver in rounds(drivers, count):
        with driver.cluster.awake(), driver.apart() if apart else contextlib.nullcontext():
            driver.lead_in(LEAD_IN_SECONDS)
            windows[driver.cluster.name].append(driver.window(LOAD_TURN_SECONDS))
            driver.end_turn()
    return windows


def compare(clusters: Sequence[Cluster], load: Load, most_warm_seconds: float) -> dict[str, Outcome]:
    """The outcome of each paused cluster, by its contender's name.

    Kafka warms up first, so that the others' records are still new for their turns. A single node's CPU is measured on
    cores of its own. Its rate has further turns, in which Kafka may use all cores.
    """
    with contextlib.ExitStack() as stack:
        drivers = [stack.enter_context(driving(cluster, load)) for cluster in clusters]
        jvms = [each for each in drivers if each.cluster.contender.has_jit]
        warmed = {each.cluster.name: _warm_for_turns(each, most_warm_seconds) for each in jvms}
        warmed |= {each.cluster.name: _warm_for_turns(each, most_warm_seconds) for each in drivers if each not in jvms}
        turns = free = _take_turns(drivers, ROUNDS if load is COMPACTION else LOAD_ROUNDS, apart=True)
        if clusters[0].size == 1 and not load.paced:
            free = _take_turns(drivers, FREE_ROUNDS, apart=False)
    for driver in drivers:  # the clients are gone, so none of them asks for a deleted topic
        with driver.cluster.awake():
            driver.drop_topic()
    return {name: Outcome.of(warmed[name], turns[name], free[name]) for name in turns}
