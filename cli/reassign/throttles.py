"""Sets and removes the network throttles for moves, as `kafka-reassign-partitions` does (KIP-73).

Each broker has one rate for the data it sends as a leader, and one for the data it fetches as a follower. Each topic
lists the replicas that these rates apply to. A later plan adds its replicas to those of an earlier plan.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from barnabas.cli.reassign.plan import Plan
from barnabas.client.admin import BROKER, TOPIC, Admin, OngoingReassignment
from barnabas.client.errors import BrokerError
from barnabas.client.offsets import Place

RATES: Final = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
_LEADERS: Final = "leader.replication.throttled.replicas"
_FOLLOWERS: Final = "follower.replication.throttled.replicas"


async def limit(
    admin: Admin, plan: Plan, current: Plan, ongoing: Mapping[Place, OngoingReassignment], rate: int
) -> None:
    """Throttle the plan's moves, and those in progress, to `rate` bytes per second on each broker. Call this before the
    plan starts.
    """
    moves = {place: _ends_of(each.replicas, each.adding) for place, each in ongoing.items()}
    for place, replicas in plan.items():
        sources = moves[place][0] if place in moves else set(current[place])
        moves[place] = sources, set(replicas) - sources
    topics: dict[str, dict[str, list[str]]] = {}
    for (topic, index), ends in sorted(moves.items()):
        for name, brokers in zip((_LEADERS, _FOLLOWERS), ends, strict=True):
            topics.setdefault(topic, {}).setdefault(name, []).extend(f"{index}:{broker}" for broker in sorted(brokers))
    settings = {topic: {name: ",".join(each) for name, each in found.items()} for topic, found in topics.items()}
    _check(await admin.alter_configs(TOPIC, settings))
    down = await _down(admin)
    await set_rate(admin, {each for sources, new in moves.values() for each in (sources - down) | new}, rate)


async def set_rate(admin: Admin, brokers: Iterable[int], rate: int) -> None:
    """Set the throttle on these brokers, in bytes per second."""
    _check(await admin.alter_configs(BROKER, {str(broker): dict.fromkeys(RATES, str(rate)) for broker in brokers}))


async def remove(admin: Admin, topics: Iterable[str]) -> None:
    """Remove the throttles from all brokers, and from those of these topics that exist.

    A broker that is down keeps its rate. That has no effect once no topic lists throttled replicas on it.
    """
    described = await admin.describe_topics(sorted(set(topics)))
    there = [topic for topic, found in described.items() if not isinstance(found, BrokerError)]
    brokers = [str(broker.node.id) for broker in (await admin.describe_cluster()).brokers if not broker.fenced]
    if there:
        _check(await admin.alter_configs(TOPIC, {topic: {_LEADERS: None, _FOLLOWERS: None} for topic in there}))
    _check(await admin.alter_configs(BROKER, {broker: dict.fromkeys(RATES) for broker in brokers}))


async def _down(admin: Admin) -> set[int]:
    """The brokers that are down, whose settings cannot be changed now. They send no data either."""
    return {broker.node.id for broker in (await admin.describe_cluster()).brokers if broker.fenced}


def _ends_of(replicas: Iterable[int], adding: Iterable[int]) -> tuple[set[int], set[int]]:
    return set(replicas).difference(adding), set(adding)


def _check(outcomes: Mapping[str, BrokerError | None]) -> None:
    for error in outcomes.values():
        if error is not None:
            raise error
