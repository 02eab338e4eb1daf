"""Partitions move to other brokers under load, and nodes die meanwhile: nothing acknowledged is lost."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from barnabas.client.blocking import Admin
from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.waiting import eventually
from tests.support.workloads.numbered_records import Numbered
from tests.support.workloads.producer import SETTLE_SECONDS, Load, check, create_topic, leader_of, wait_for_isr

pytestmark = pytest.mark.cluster

MIN_ISR = {"min.insync.replicas": "2"}
SOME = 200
PARTITIONS = int(os.environ.get("BARNABAS_MOVED_PARTITIONS", "12"))
MOVED_BYTES = int(os.environ.get("BARNABAS_MOVED_MB", "20")) * 1_000_000
"""100 partitions and 10,000 MB are a test for half an hour."""
RECORD_BYTES = 10_000


@pytest.fixture(scope="module")
def cluster_of_the_module() -> Iterator[Cluster]:
    with cluster(brokers=5, controllers=3) as running:
        yield running


def replicas_of(admin: Admin, topic: str) -> list[int]:
    found = admin.call(lambda admin: admin.describe_topics([topic]))[topic]
    assert not isinstance(found, Exception)
    return sorted(found.partitions[0].replicas)


def move(admin: Admin, topic: str, target: list[int]) -> None:
    started = admin.call(lambda admin: admin.alter_partition_reassignments({(topic, 0): target}))
    assert started == {(topic, 0): None}


def moving(admin: Admin) -> list[tuple[str, int]]:
    return list(admin.call(lambda admin: admin.list_partition_reassignments()))


def folders(running: Cluster, topic: str) -> set[int]:
    """The brokers that have a folder for the partition, under any name."""
    return {node.id for node in running.brokers if list(node.directory.glob(f"**/{topic}-0*"))}


@pytest.mark.costly
def test_all_replicas_move_while_the_leader_a_new_one_and_the_controller_die(three_by_three: Cluster) -> None:
    topic = "moves"
    running = three_by_three
    create_topic(running.bootstrap, topic, config=MIN_ISR)
    wait_for_isr(running.bootstrap, topic, 3)
    with Load(running.bootstrap, topic) as load, Admin(running.bootstrap) as admin:
        load.wait_for_acks(SOME)
        old = replicas_of(admin, topic)
        arriving = sorted({1, 2, 3, 4, 5} - set(old))
        target = [*arriving, old[0]]
        last = running.node(arriving[0])
        last.kill()
        move(admin, topic, target)
        running.node(leader_of(running.bootstrap, topic)).kill()
        next(c for c in running.controllers if (status := c.status()) and status["state"] == "active").kill()
        load.wait_for_acks(SOME)
        assert moving(admin) == [(topic, 0)]
        for node in running.nodes:
            if node.pid is None:
                node.start()
        eventually(lambda: not moving(admin))
        load.wait_for_acks(SOME)
        assert replicas_of(admin, topic) == sorted(target)
        eventually(lambda: folders(running, topic) == set(target))
    wait_for_isr(running.bootstrap, topic, 3)
    check(running.bootstrap, topic, load.history, 1)


def test_a_broker_that_was_down_deletes_the_log_that_it_is_to_have_no_more(three_by_three: Cluster) -> None:
    topic = "leaves"
    running = three_by_three
    create_topic(running.bootstrap, topic)
    wait_for_isr(running.bootstrap, topic, 3)
    with Admin(running.bootstrap) as admin:
        old = replicas_of(admin, topic)
        absent = running.node(old[0])
        absent.kill()
        target = [*old[1:], *sorted({1, 2, 3, 4, 5} - set(old))[:1]]
        move(admin, topic, target)
        eventually(lambda: replicas_of(admin, topic) == sorted(target))
        assert folders(running, topic) == {*old, *target}
        absent.start()
        eventually(lambda: folders(running, topic) == set(target))


@pytest.mark.costly
def test_many_partitions_move_while_all_kinds_of_nodes_die(three_by_three: Cluster) -> None:
    """Nothing is lost, doubled or out of order, whoever is killed."""
    topic, running = "many", three_by_three
    old, new = [1, 2, 3], [4, 5, 1]
    assignment = [old[index % 3 :] + old[: index % 3] for index in range(PARTITIONS)]
    client = AdminClient({"bootstrap.servers": running.bootstrap})
    new_topic = NewTopic(topic, PARTITIONS, replica_assignment=assignment, config=MIN_ISR)
    client.create_topics([new_topic])[topic].result(SETTLE_SECONDS)
    numbered = Numbered(running.bootstrap, topic, PARTITIONS, RECORD_BYTES)
    numbered.fill(MOVED_BYTES // 2)  # two replicas of each partition are new
    with numbered, Admin(running.bootstrap) as admin:
        numbered.wait_for_acks(SOME)
        target = {(topic, index): new[index % 3 :] + new[: index % 3] for index in range(PARTITIONS)}
        started = admin.call(lambda admin: admin.alter_partition_reassignments(target))
        assert not any(started.values())
        active = next(c for c in running.controllers if (status := c.status()) and status["state"] == "active")
        for node in (active, running.node(2), running.node(4), running.node(1)):
            node.kill()
            numbered.wait_for_acks(SOME)
            node.start()
            eventually(lambda node=node: (status := node.status()) is not None and status["ready"])  # type: ignore[misc]
            wait_for_enough(running.bootstrap, topic)
        eventually(lambda: not moving(admin))
        numbered.wait_for_acks(SOME)
    wait_for_isr(running.bootstrap, topic, 3)
    numbered.check()
    eventually(lambda: folders(running, topic) == set(new))


def wait_for_enough(bootstrap: str, topic: str) -> None:
    """Return when each partition goes on without any one of its replicas."""
    admin = AdminClient({"bootstrap.servers": bootstrap})

    def is_enough() -> bool:
        partitions = admin.list_topics(topic, timeout=SETTLE_SECONDS).topics[topic].partitions.values()
        return all(len(partition.isrs) > 2 for partition in partitions)

    eventually(is_enough)
