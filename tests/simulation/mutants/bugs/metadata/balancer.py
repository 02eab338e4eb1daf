"""Bugs of the balancer."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final
from unittest import mock

from msgspec.structs import replace

from barnabas.controller.partitions import balancer
from barnabas.controller.partitions.balancer import Balancer
from barnabas.metadata.placement.balancing import BrokerLoad, Move, PartitionLoad, balance
from barnabas.metadata.records import NO_LEADER
from barnabas.metadata.topics import PartitionImage
from tests.simulation.invariants import final_balance as balancing
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped
from tests.simulation.scripted.controllers import disturbed_balancer
from tests.simulation.workloads.balancer import BalancerLoad

_LOAD: Final = {"topic_pause": 0.5, "producers": 3, "features": frozenset[str]()}
_common = partial(Mutant, replicas=(2, 1), load=_LOAD, extras=("balancer",))
_disturbed = partial(Mutant, alone=disturbed_balancer.run)
_SLOW: Final = BalancerLoad(at_once=1, absent_ms=1000, rate=5000)
"""Moves take long, so that much happens meanwhile."""


def _fill_drained_brokers(original: Callable[..., Any], *args: Any) -> Any:
    brokers = original(*args)
    return replace(brokers, taking=brokers.taking | brokers.drained, drained=frozenset())


def _always_find_something(
    brokers: Iterable[BrokerLoad], partitions: Iterable[PartitionLoad[Any]], **options: Any
) -> list[Move[Any]]:
    brokers, partitions = list(brokers), list(partitions)
    if moves := balance(brokers, partitions, **options):
        return moves
    for partition in partitions:
        for broker in brokers:
            if broker.takes and broker.id not in partition.replicas:
                after = (broker.id, *partition.replicas[1:])
                return [Move(partition.key, partition.replicas, after, partition.size)]
    return []


def _may_always_move(self: Balancer, partition: PartitionImage, now: float) -> bool:
    return partition.leader != NO_LEADER


def _wait_for_brokers_that_are_gone(original: Callable[..., Any], *args: Any) -> Any:
    return replace(original(*args), gone=frozenset())


def _wait_for_own_moves_only(original: Callable[..., Any], self: Balancer, *args: Any) -> Any:
    """A controller that has begun no move itself waits for none."""
    if self.begun:
        return original(self, *args)
    with mock.patch.object(balancer, "_moving", return_value=()):
        return original(self, *args)


def _may_move_unless_it_does(original: Callable[..., bool], self: Balancer, partition: Any, now: float) -> bool:
    return not partition.is_reassigning and original(self, partition, now)


def _wait_for_no_replica(original: Callable[..., str], *args: Any) -> str:
    why = original(*args)
    return "" if "not in sync" in why else why


def _take_nothing_back(*_: object) -> list[Any]:
    return []


MUTANTS: Final = (
    _common(
        "the balancer replaces no broker that is gone",
        (wrapped(balancer, "_brokers", _wait_for_brokers_that_are_gone),),
        promise="has not come to rest .* still has a replica",
        seed=11,
        seconds=1.5,
        circumstances=(Patch(balancing, "_REST_SECONDS", 15.0),),
    ),
    _common(
        "the balancer moves partitions to a drained broker",
        (wrapped(balancer, "_brokers", _fill_drained_brokers),),
        promise="began to move .*, which is drained",
        seed=34,
    ),
    _common(
        "the balancer moves partitions to and fro",
        (Patch(balancer, "balance", _always_find_something),),
        promise="began to move .*, after .* moves of",
        seed=14,
    ),
    Mutant(
        "the balancer begins a cancelled move again at once",
        (Patch(Balancer, "_may_move", _may_always_move),),
        promise="again, which was cancelled",
        seed=3,
        replicas=(1, 1),
        settings=_SLOW.settings,
        pause=3.0,
        length=0.5,
        seconds=20.0,
        load={**_LOAD, "balancer": _SLOW},
        extras=("balancer",),
    ),
    _disturbed(
        "a new active controller begins moves beside those of the one before it",
        (
            wrapped(Balancer, "decide", _wait_for_own_moves_only),
            wrapped(Balancer, "_may_move", _may_move_unless_it_does),
        ),
        promise="began to move .*, while .* moved:",
        seed=1,
    ),
    _disturbed(
        "the balancer moves partitions while replicas are out of sync",
        (wrapped(balancer, "_reason_to_wait", _wait_for_no_replica),),
        promise="began to move .* was not in sync",
        seed=1,
    ),
    _disturbed(
        "the balancer waits for ever for a broker that is gone",
        (Patch(Balancer, "_stuck", _take_nothing_back),),
        promise="a partition stays on",
        seed=1,
    ),
)
