"""One run: three instances meet faults while orders arrive. Then one instance processes all orders in peace.

The committed results of the two must be equal. Under `at_least_once`, no order may be missing.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

import trio

from barnabas.client import Admin, NewTopic
from barnabas.client import Cluster as ClientCluster
from barnabas.streams.task.task import Task
from barnabas.streams.topology.topology import Topology
from tests.simulation.faults.schedule import Nemesis, Plan
from tests.simulation.streams import faults, shop
from tests.simulation.streams.hosts import Host
from tests.simulation.streams.stage import TIMEOUT, play
from tests.simulation.trace import Trace
from tests.simulation.world.cluster import Cluster, Violation

_INSTANCES: Final = 3
_QUIET: Final = 5.0
_TIMING: Final = {"quiet_after": _QUIET, "wait_for_backlog": False}
"""The same orders must be late, whenever an application first starts."""
_BROKERS_FAULTS: Final = ("process crash", "lost connections", "isolated node")


@dataclass(frozen=True)
class Scenario:
    """`rest` is the average time between two faults of one host. With more than one broker, brokers meet faults too."""

    seconds: float = 20.0
    kinds: tuple[str, ...] = tuple(faults.KINDS)
    rest: float = 3.0
    brokers: int = 1
    standbys: int = 0
    in_memory: bool = False
    guarantee: str = "exactly_once"
    regrouped: str = ""
    backlog: float = 0.0
    """For so many seconds, orders arrive before the first instance starts."""

    @classmethod
    def drawn(cls, seed: int) -> Scenario:
        rng = random.Random(f"{seed}/scenario")
        return cls(
            kinds=tuple(kind for kind in faults.KINDS if rng.random() < 0.7) or ("kill",),
            rest=rng.choice([1.5, 3.0, 6.0]),
            brokers=rng.choice([1, 1, 3]),
            standbys=rng.choice([0, 1]),
            in_memory=rng.random() < 0.2,
            guarantee="at_least_once" if rng.random() < 0.15 else "exactly_once",
            regrouped=rng.choice(["", *shop.REGROUPED]),
            backlog=rng.choice([0.0, 10.0]),
        )


def run_seed(seed: int, scenario: Scenario | None = None, trace: Trace | None = None) -> None:
    """Raises a Violation."""
    scenario = scenario or Scenario.drawn(seed)
    play(seed, scenario, partial(_story, scenario=scenario), brokers=scenario.brokers, trace=trace)


async def _story(cluster: Cluster, client: ClientCluster, scenario: Scenario) -> None:
    outputs = [
        NewTopic(f"{name}-{output}", 1) for name in ("shop", "calm") for output in shop.outputs(scenario.regrouped)
    ]
    await Admin(client).create_topics([NewTopic("orders", shop.PARTITIONS), NewTopic("prices", 2), *outputs])
    customers = shop.Customers(random.Random(f"{cluster.seed}/customers"))
    troubled = partial(
        shop.build,
        "shop",
        cluster.bootstrap,
        scenario.regrouped,
        guarantee=scenario.guarantee,
        standbys=scenario.standbys,
        in_memory=scenario.in_memory,
        acceptable_lag=20,
        state_cleanup_delay=5,
        session_timeout=faults.SESSION,
        **_TIMING,
        transaction_timeout=2 * faults.SESSION,
        request_timeout=2 * faults.SESSION,
        close_timeout=faults.SESSION,
    )
    hosts = [Host(cluster, f"client-{number}", troubled) for number in range(_INSTANCES)]
    async with trio.open_nursery() as running:
        async with trio.open_nursery() as ordering:
            await ordering.start(customers.run, client)
            if scenario.backlog:
                await trio.sleep(scenario.backlog)
            for host in hosts:
                running.start_soon(host.run)
            await _disturb(cluster, hosts, scenario)
            customers.is_closed = True
        await _settle(client, hosts)
        running.cancel_scope.cancel()
    async with trio.open_nursery() as running:
        calm = Host(cluster, "client-3", partial(shop.build, "calm", cluster.bootstrap, scenario.regrouped, **_TIMING))
        running.start_soon(calm.run)
        await _settle(client, [calm])
        running.cancel_scope.cancel()
    got, expected = [await shop.results(client, name, scenario.regrouped) for name in ("shop", "calm")]
    _compare(got, expected, customers, scenario)


async def _disturb(cluster: Cluster, hosts: Sequence[Host], scenario: Scenario) -> None:
    nemesis = Nemesis(cluster, Plan(_BROKERS_FAULTS, pause=4.0, length=1.5, synced=False))
    async with trio.open_nursery() as nursery:
        for host in hosts:
            nursery.start_soon(faults.trouble, host, scenario.kinds, scenario.rest)
        if scenario.brokers > 1:
            nursery.start_soon(nemesis.run)
        await trio.sleep(scenario.seconds)
        nursery.cancel_scope.cancel()
    await nemesis.heal()


async def _settle(client: ClientCluster, hosts: Sequence[Host]) -> None:
    await _catch_up(client, hosts)
    await trio.sleep(2 * _QUIET)  # then a quiet partition has taken the others' time, which closes its last windows
    await _catch_up(client, hosts)


async def _catch_up(client: ClientCluster, hosts: Sequence[Host]) -> None:
    """Wait until the tasks are spread evenly, and the group has committed the ends of all its inputs."""
    end = trio.current_time() + TIMEOUT
    topology = hosts[0].new_app().topology()
    while wrong := _unbalanced(hosts, topology) or await _behind(client, topology) or _closing(hosts):
        if trio.current_time() > end:
            raise Violation(f"{TIMEOUT:g} s after the last fault, {wrong}")
        await trio.sleep(0.5)


def _closing(hosts: Sequence[Host]) -> str:
    sessions = [host.process.instance.session for host in hosts if host.process is not None]
    for job in [job for session in sessions if session for job in session.roster.jobs.values()]:
        if job.role != "active":
            continue
        if (it := job.running) is None or it.task.governor.is_busy or _awaits_watermark(it.task):
            return f"the task {job} has windows to close"
        if it.task.positions() != it.committed:
            return f"the task {job} has not committed"
    return ""


def _awaits_watermark(task: Task) -> bool:
    return (need := task.governor.need()) is not None and need.reason != "quiet"


def _unbalanced(hosts: Sequence[Host], topology: Topology) -> str:
    statuses = [host.process.instance.status() for host in hosts if host.process is not None]
    loads = [sum(task.role == "active" for task in status.tasks) for status in statuses]
    is_even = loads == [len(topology.sub_topologies) * shop.PARTITIONS // len(hosts)] * len(hosts)
    return "" if is_even and all(status.state == "running" for status in statuses) else f"the instances are {statuses}"


async def _behind(client: ClientCluster, topology: Topology) -> str:
    admin = Admin(client)
    for topic in ("orders", *topology.repartitions):  # in this order: the first one feeds the others
        ends = await admin.list_offsets({(topic, number): "latest" for number in range(shop.PARTITIONS)})
        committed = await admin.group_offsets(topology.application)
        for place, end in ends.items():
            if isinstance(end, Exception) or (committed[place].offset if place in committed else 0) < end.offset:
                return f"{place} ends at {end}, and {committed.get(place)} is committed"
    return ""


Results = dict[tuple[str, bytes], list[int]]


def _compare(got: Results, calm: Results, customers: shop.Customers, scenario: Scenario) -> None:
    numbers = sorted(number for (output, _), values in calm.items() if output == "copies" for number in values)
    revenue = {key: values[-1] for (output, key), values in calm.items() if output == "revenue"}
    if numbers != list(range(1, customers.count + 1)) or revenue != customers.revenue:
        raise Violation(f"even the undisturbed run is wrong: {revenue} instead of {dict(customers.revenue)}")
    if scenario.regrouped and not any(output == "sold" for output, _ in calm):
        raise Violation("even in the undisturbed run, no window behind the repartition topic has a result")
    for place in sorted(got.keys() | calm.keys()):
        output, values, expected = place[0], got[place], calm[place]
        if scenario.guarantee == "at_least_once":
            is_right = output != "copies" or set(values) == set(expected)
        elif output == "revenue":  # the partitions that feed a product interleave in any way
            is_right = (len(values), values[-1:]) == (len(expected), expected[-1:])
        elif output == "sold":
            is_right = sorted(values) == sorted(expected)
        else:
            is_right = values == expected
        if not is_right:
            raise Violation(f"{place} has {values}, but without faults {expected}")
