"""Groups on a cluster: they come up, and outlive the brokers that coordinate them; no committed offset is lost."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import Any

import pytest

from barnabas.broker.coordinators.coordinators import partition_of
from barnabas.testing import cluster, embedded
from barnabas.testing.processes import Cluster
from tests.support.waiting import eventually
from tests.support.workloads.members import GroupHistory, Member, committed_offsets, coordinator_of, lost
from tests.support.workloads.producer import Load, create_topic, wait_for_isr

pytestmark = pytest.mark.cluster

OFFSETS = "__consumer_offsets"
OFFSETS_PARTITIONS = 50
PARTITIONS = 4
SOME = 200


@pytest.mark.costly
@pytest.mark.parametrize("brokers", [0, 1, 2])
def test_a_group_needs_nothing_prepared(brokers: int) -> None:
    """0: in the test's own process."""
    with ExitStack() as stack:
        if brokers:
            bootstrap = stack.enter_context(cluster(brokers=brokers)).bootstrap
        else:
            bootstrap = stack.enter_context(embedded())
        load = stack.enter_context(Load(bootstrap, "t"))
        load.wait_for_acks(1)  # a subscription does not create its topic
        history = GroupHistory()
        with Member(bootstrap, "g", "t", history):
            history.wait_for_reads(SOME)
        assert committed_offsets(bootstrap, "g") == history.committed
        assert load.history.failed == []


@dataclass(frozen=True)
class Group:
    """What its members read, and the settings with which they join."""

    name: str
    history: GroupHistory
    settings: dict[str, Any]

    def member(self, bootstrap: str, topic: str) -> Member:
        return Member(bootstrap, self.name, topic, self.history, **self.settings)


def with_one_coordinator(name: str, **settings: Any) -> list[Group]:
    """A group of each protocol. Their names put them into the same partition of `__consumer_offsets`."""
    classic = f"{name}-classic"
    names = (f"{name}-consumer-{number}" for number in itertools.count())
    place = partition_of(classic, OFFSETS_PARTITIONS)
    consumer = next(name for name in names if partition_of(name, OFFSETS_PARTITIONS) == place)
    return [
        Group(classic, GroupHistory(), {**settings, "group.protocol": "classic"}),
        Group(consumer, GroupHistory(), {**settings, "group.protocol": "consumer"}),
    ]


def all_read_on(groups: list[Group]) -> None:
    targets = [(group.history, group.history.count + SOME) for group in groups]
    eventually(lambda: all(history.count >= target for history, target in targets), "both groups read on")


@contextmanager
def at_work(running: Cluster, name: str, members: int = 1, **settings: Any) -> Iterator[list[Group]]:
    """Groups whose members read what is produced. At the end each reads all, and nothing acknowledged is missing."""
    bootstrap, groups = running.bootstrap, with_one_coordinator(name, **settings)
    create_topic(bootstrap, name, partitions=PARTITIONS, config={"min.insync.replicas": "2"})
    with Load(bootstrap, name, partitions=PARTITIONS) as load, ExitStack() as stack:
        for group in groups * members:
            stack.enter_context(group.member(bootstrap, name))
        all_read_on(groups)
        wait_for_isr(bootstrap, OFFSETS, 3)
        yield groups
    for group in groups:
        history = group.history
        with group.member(bootstrap, name):
            eventually(lambda: all(set(acked) <= history.read[index] for index, acked in load.history.acked.items()))  # noqa: B023
        assert lost(history.committed, committed_offsets(bootstrap, group.name)) == {}
        print(f"\n{group.name}: {history.count} records read, longest pause {history.longest_pause:.2f} s")
    assert load.history.failed == []


def test_the_coordinators_broker_is_killed(three_by_three: Cluster) -> None:
    bootstrap = three_by_three.bootstrap
    with at_work(three_by_three, "killed-coordinator", members=2) as groups:
        for _ in range(2):
            before = coordinator_of(bootstrap, groups[0].name)
            committed = [dict(group.history.committed) for group in groups]
            three_by_three.node(before).kill()
            all_read_on(groups)
            assert before not in {coordinator_of(bootstrap, group.name) for group in groups}
            for group, promised in zip(groups, committed, strict=True):
                assert lost(promised, committed_offsets(bootstrap, group.name)) == {}
            three_by_three.node(before).start()
            wait_for_isr(bootstrap, OFFSETS, 3)
            all_read_on(groups)
    # The members are gone. So what the next coordinator knows comes from the log.
    node = three_by_three.node(coordinator_of(bootstrap, groups[0].name))
    node.kill()
    for group in groups:
        assert lost(group.history.committed, committed_offsets(bootstrap, group.name)) == {}
    node.start()


@pytest.mark.costly
def test_the_coordinators_broker_is_killed_while_members_come_and_go(three_by_three: Cluster) -> None:
    bootstrap, topic = three_by_three.bootstrap, "killed-rebalance"
    with at_work(three_by_three, topic) as groups:
        coordinator = three_by_three.node(coordinator_of(bootstrap, groups[0].name))
        with ExitStack() as second, ExitStack() as third:
            came = [second.enter_context(group.member(bootstrap, topic)) for group in groups]
            coordinator.kill()
            for group in groups:
                third.enter_context(group.member(bootstrap, topic))
            eventually(lambda: all(any(member.assignments) for member in came))
            all_read_on(groups)
        coordinator.start()
        wait_for_isr(bootstrap, OFFSETS, 3)
        all_read_on(groups)


@pytest.mark.costly
def test_a_coordinator_that_stands_still_is_replaced_and_does_no_harm(three_by_three: Cluster) -> None:
    with at_work(three_by_three, "paused-coordinator", **{"socket.timeout.ms": 10_000}) as groups:
        coordinator = three_by_three.node(coordinator_of(three_by_three.bootstrap, groups[0].name))
        coordinator.pause()
        all_read_on(groups)
        coordinator.resume()
        all_read_on(groups)


@pytest.mark.costly
def test_a_rolling_restart_of_all_nodes_hands_the_groups_over(three_by_three: Cluster) -> None:
    topic = "restarted"
    with at_work(three_by_three, topic) as groups:
        for node in three_by_three.nodes:
            node.stop()
            all_read_on(groups)
            node.start()
            for each in (topic, OFFSETS):
                wait_for_isr(three_by_three.bootstrap, each, 3)
