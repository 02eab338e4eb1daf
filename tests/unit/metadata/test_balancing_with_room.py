"""Neither a plan nor the placement of new partitions sends a replica to a disk that has no room for it."""

from __future__ import annotations

import random

import pytest

from barnabas.metadata.placement.balancing import BrokerLoad, PartitionLoad, balance, stranded
from barnabas.metadata.placement.new_partitions import UsableBroker, place_replicas

GB = 10**9


def on_broker_1(count: int) -> list[PartitionLoad[tuple[str, int]]]:
    return [PartitionLoad(("t", index), (1,), 10 * GB) for index in range(count)]


@pytest.mark.parametrize(
    ("rooms", "moved"), [(None, 5), ((0,), 0), ((25 * GB,), 2), ((9 * GB, 9 * GB), 0), ((15 * GB, 25 * GB), 3)]
)
def test_a_broker_gets_only_what_fits_its_directories(rooms: tuple[int, ...] | None, moved: int) -> None:
    assert len(balance([BrokerLoad(1), BrokerLoad(2, rooms=rooms)], on_broker_1(10))) == moved


def test_a_drain_says_what_fits_nowhere() -> None:
    brokers = [BrokerLoad(1, leaves=True), BrokerLoad(2, rooms=(15 * GB,)), BrokerLoad(3, rooms=(15 * GB,))]
    assert sorted(move.after for move in balance(brokers, on_broker_1(3))) == [(2,), (3,)]
    assert stranded(brokers, on_broker_1(3)) == {("t", 2): "the other brokers' disks have no room"}


def test_replicas_stay_in_one_rack_if_the_other_is_full() -> None:
    brokers = [BrokerLoad(1, "a"), BrokerLoad(2, "a"), BrokerLoad(3, "a"), BrokerLoad(4, "b", rooms=(0,))]
    assert balance(brokers, [PartitionLoad(("t", 0), (1, 2), GB)]) == []


@pytest.mark.parametrize(
    ("racks", "factor", "used"), [("aaa", 2, {1, 2}), ("aaa", 3, {1, 2, 3}), ("aab", 2, {1, 2, 3})]
)
def test_new_partitions_avoid_a_full_broker_unless_they_need_it(racks: str, factor: int, used: set[int]) -> None:
    brokers = [UsableBroker(each, racks[each - 1], fenced=False, is_full=each == 3) for each in (1, 2, 3)]
    assert {each for replicas in place_replicas(brokers, 12, factor, random.Random(1)) for each in replicas} == used
