"""The planner that evens out a cluster: what its plans achieve, and what they never do."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Mapping, Sequence

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from barnabas.metadata.placement.balancing import BrokerLoad, Move, PartitionLoad, Tolerance, balance, stranded

GB = 10**9
Key = tuple[str, int]
Partition = PartitionLoad[Key]

EXACT = Tolerance(leaders=0, replicas=0, bytes=0, rate=0)


def brokers(*ids: int) -> list[BrokerLoad]:
    return [BrokerLoad(each) for each in ids]


def partitions(*replicas: tuple[int, ...], size: int = GB, rate: float = 0) -> list[Partition]:
    return [PartitionLoad(("t", index), each, size, rate) for index, each in enumerate(replicas)]


def carried_out(before: Sequence[Partition], plan: Sequence[Move[Key]]) -> list[Partition]:
    after = {move.key: move.after for move in plan}
    return [replace(each, replicas=after.get(each.key, each.replicas)) for each in before]


def replicas_of(loads: Sequence[Partition]) -> Counter[int]:
    return Counter(broker for each in loads for broker in each.replicas)


def leaders_of(loads: Sequence[Partition]) -> Counter[int]:
    return Counter(each.replicas[0] for each in loads)


def amounts_of(loads: Sequence[Partition]) -> Counter[int]:
    found: Counter[int] = Counter()
    for each in loads:
        found.update(dict.fromkeys(each.replicas, each.size))
    return found


# Any cluster


@st.composite
def clusters(draw: st.DrawFn) -> tuple[list[BrokerLoad], list[Partition]]:
    """All follows from one number, because to draw each detail takes longer than to make a plan."""
    chance = random.Random(draw(st.integers(0, 1 << 32)))
    racks = chance.choice([(None,), ("a", "b"), ("a", "b", "c"), ("a", "b", None)])
    ids = range(1, chance.randint(2, 7) + 1)
    capacities = chance.choice([(None,), (100 * GB,), (100 * GB, 400 * GB, None)])
    listed = [
        BrokerLoad(
            each,
            chance.choice(racks),
            chance.choice(capacities),
            takes=chance.random() < 0.85,
            leaves=chance.random() < 0.15,
        )
        for each in ids
    ]
    holders = chance.sample([*ids, 9], chance.randint(1, len(ids) + 1))  # the others are empty
    return listed, [
        PartitionLoad(
            ("t", number),
            tuple(chance.sample(holders, chance.randint(1, min(4, len(holders))))),
            chance.choice([0, 1, GB, 2 * GB, 50 * GB, chance.randint(0, 10 * GB)]),
            chance.choice([0.0, 0.3, 1e6, 2e6, 5e7, chance.uniform(0, 1e8)]),
        )
        for number in range(chance.randint(0, 30))
    ]


tolerances = st.sampled_from([Tolerance(), EXACT, Tolerance(0.3, 0.3, 0.5, 0.5, 0, 0)])


def racks_of(replicas: Sequence[int], racks: Mapping[int, str | None]) -> set[str | None]:
    return {racks[each] for each in replicas if each in racks}


@given(clusters(), tolerances)
def test_what_every_plan_keeps(cluster: tuple[list[BrokerLoad], list[Partition]], tolerance: Tolerance) -> None:
    listed, loads = cluster
    plan = balance(listed, loads, tolerance=tolerance)
    takers = {each.id for each in listed if each.takes and not each.leaves}
    staying = {each.id: each.rack for each in listed if not each.leaves}
    cannot_leave = stranded(listed, loads)
    sizes = {each.key: each.size for each in loads}
    assert len({move.key for move in plan}) == len(plan)
    for move in plan:
        new = set(move.after) - set(move.before)
        assert move.before != move.after
        assert len(set(move.after)) == len(move.after) == len(move.before)
        assert new <= takers
        assert move.bytes == sizes[move.key] * len(new)
    for before, after in zip(loads, carried_out(loads, plan), strict=True):
        assert racks_of(before.replicas, staying) <= {*racks_of(after.replicas, staying)} or len(
            racks_of(after.replicas, staying)
        ) >= len(racks_of(before.replicas, staying))
        assert (not set(after.replicas) <= staying.keys()) == (after.key in cannot_leave)
        if after.key not in cannot_leave:
            rest = [each for each in before.replicas if each in staying and each not in takers]
            possible = {staying[each] for each in (*takers, *rest)}
            assert len(racks_of(after.replicas, staying)) >= min(len(after.replicas) - len(rest), len(possible))


@given(clusters(), tolerances)
def test_a_second_plan_is_empty(cluster: tuple[list[BrokerLoad], list[Partition]], tolerance: Tolerance) -> None:
    listed, loads = cluster
    after = carried_out(loads, balance(listed, loads, tolerance=tolerance))
    assert balance(listed, after, tolerance=tolerance) == []


@pytest.mark.long
@given(clusters(), st.randoms(use_true_random=True))
def test_the_order_of_the_arguments_does_not_matter(
    cluster: tuple[list[BrokerLoad], list[Partition]], shuffled: random.Random
) -> None:
    listed, loads = cluster
    plan = balance(listed, loads)
    shuffled.shuffle(listed)
    shuffled.shuffle(loads)
    assert balance(listed, loads) == plan


@pytest.mark.costly
@pytest.mark.long
@given(clusters(), st.integers(1, 3))
def test_small_plans_come_to_an_end(cluster: tuple[list[BrokerLoad], list[Partition]], limit: int) -> None:
    listed, loads = cluster
    for _ in range(200):
        plan = balance(listed, loads, limit=limit)
        if not plan:
            break
        assert sum(set(move.before) != set(move.after) for move in plan) <= limit + 1
        loads = carried_out(loads, plan)
    assert balance(listed, loads) == []


# Examples


def test_a_new_broker_gets_its_share_and_no_more() -> None:
    loads = partitions(*[(1 + n % 3, 1 + (n + 1) % 3) for n in range(60)])
    plan = balance(brokers(1, 2, 3, 4), loads)
    after = carried_out(loads, plan)
    assert 27 <= replicas_of(after)[4] <= 30
    assert sum(move.bytes for move in plan) <= 30 * GB
    assert set(leaders_of(after).values()) <= {14, 15, 16}


def test_only_leaders_change_where_that_suffices() -> None:
    loads = partitions(*[(1, 2, 3)] * 9)
    plan = balance(brokers(1, 2, 3), loads)
    assert leaders_of(carried_out(loads, plan)) == {1: 3, 2: 3, 3: 3}
    assert [move.bytes for move in plan] == [0] * 6


def test_hot_partitions_get_different_leaders() -> None:
    loads = [
        *partitions((1, 2), (1, 2), rate=5e7),
        *(PartitionLoad(("u", n), (2, 1), GB, 0.0) for n in range(2)),
    ]
    after = carried_out(loads, balance(brokers(1, 2), loads))
    assert leaders_of(after) == {1: 2, 2: 2}
    assert leaders_of(after[:2]) == {1: 1, 2: 1}


def test_a_leadership_wanders_over_a_broker_between() -> None:
    loads = partitions((1, 2), (1, 2), (1, 2), (2, 3), (2, 3), (3, 2))
    after = carried_out(loads, balance(brokers(1, 2, 3), loads, tolerance=Tolerance(replicas=1, bytes=1)))
    assert leaders_of(after) == {1: 2, 2: 2, 3: 2}


def test_the_small_partitions_move() -> None:
    sizes = [100 * GB, 100 * GB, 1, 1, 1, 1]
    homes = [1, 2, 1, 1, 1, 1]
    loads = [PartitionLoad(("t", n), (homes[n],), size) for n, size in enumerate(sizes)]
    plan = balance(brokers(1, 2), loads)
    assert [move.bytes for move in plan] == [1, 1]


def test_large_partitions_are_exchanged_for_small_ones() -> None:
    loads = [PartitionLoad(("t", n), (1 if n < 4 else 2,), 50 * GB if n < 4 else GB) for n in range(8)]
    after = carried_out(loads, balance(brokers(1, 2), loads))
    assert replicas_of(after) == {1: 4, 2: 4}
    assert amounts_of(after) == {1: 102 * GB, 2: 102 * GB}


def test_a_larger_disk_gets_more() -> None:
    listed = [BrokerLoad(1, capacity=100 * GB), BrokerLoad(2, capacity=300 * GB)]
    loads = partitions(*[(1,)] * 20)
    assert amounts_of(carried_out(loads, balance(listed, loads, tolerance=EXACT))) == {1: 5 * GB, 2: 15 * GB}


def test_replicas_go_to_racks_that_have_none() -> None:
    listed = [BrokerLoad(each, "ab"[each % 2]) for each in (1, 2, 3, 4)]
    plan = balance(listed, partitions((1, 3), (2, 4), (1, 2), (3, 4)))
    assert {move.key[1] for move in plan} >= {0, 1}
    assert all(sum(move.after) % 2 for move in plan)


def test_a_rack_with_one_broker_is_no_reason_to_move() -> None:
    listed = [BrokerLoad(1, "a"), BrokerLoad(2, "b"), BrokerLoad(3, "b")]
    assert balance(listed, partitions(*[(1, 2), (1, 3), (2, 1), (3, 1), (2, 1), (3, 1)] * 5)) == []


def test_a_broker_is_emptied_although_it_is_gone() -> None:
    loads = partitions((1, 2), (2, 3), (9, 1))
    after = carried_out(loads, balance([*brokers(1, 3, 4), BrokerLoad(2, takes=False, leaves=True)], loads))
    assert replicas_of(after) == {1: 2, 3: 2, 4: 2}


def test_a_broker_that_is_down_keeps_its_replicas() -> None:
    loads = partitions((1, 2), (2, 3), (3, 1))
    assert balance([*brokers(1, 3), BrokerLoad(2, takes=False)], loads) == []


def test_too_few_brokers_to_empty_one() -> None:
    listed = [*brokers(1, 2), BrokerLoad(3, leaves=True)]
    loads = partitions((3, 1, 2), (3, 1))
    after = carried_out(loads, balance(listed, loads))
    assert set(after[0].replicas) == {1, 2, 3}
    assert after[0].replicas[0] != 3
    assert set(after[1].replicas) == {1, 2}
    assert stranded(listed, loads) == {("t", 0): "3 replicas need 3 brokers, and only 2 can have them"}
    assert balance([BrokerLoad(3, leaves=True)], loads) == []


def test_fixed_partitions_count_but_stay() -> None:
    loads = partitions(*[(1,)] * 6)
    plan = balance(brokers(1, 2), loads, fixed={("t", 0), ("t", 1), ("t", 2)})
    assert {move.key[1] for move in plan} == {3, 4, 5}


@pytest.mark.turns("change")
@pytest.mark.long
@pytest.mark.parametrize("change", ["none", "new broker", "drain", "skew"])
def test_large_clusters(change: str) -> None:
    chance = random.Random(change)
    ids = range(1, 21)
    holders = ids if change != "new broker" else ids[:-1]
    weights = [10 if change == "skew" and each < 4 else 1 for each in holders]

    def chosen() -> tuple[int, ...]:
        found: dict[int, None] = {}
        while len(found) < 3:
            found[chance.choices(holders, weights)[0]] = None
        return tuple(found)

    loads = [
        PartitionLoad(("t", n), chosen(), int(chance.paretovariate(1.2) * 10**8), chance.random() * 1e6)
        for n in range(2_000)
    ]
    listed = [BrokerLoad(each, "abc"[each % 3], leaves=change == "drain" and each == 5) for each in ids]
    after = carried_out(loads, balance(listed, loads))
    assert balance(listed, after) == []
