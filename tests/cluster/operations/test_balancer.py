"""The balancer with real processes: brokers join and get their share, and one that is gone is replaced."""

from __future__ import annotations

import subprocess
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import pytest

from barnabas.client.blocking import Admin
from barnabas.local.layout import Layout, NodeSpec
from barnabas.testing.processes import free_base_port
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import node
from tests.support.waiting import eventually
from tests.support.workloads.producer import Load, check, create_topic, wait_for_isr

pytestmark = pytest.mark.cluster

TOPIC = "spread"
PARTITIONS = 12
SOME = 100
SETTINGS = (
    "barnabas.balancer.enable=true",
    "barnabas.balancer.interval.ms=500",
    "barnabas.balancer.broker.absent.ms=3000",
    "broker.heartbeat.interval.ms=200",
)


def replicas(admin: Admin) -> Counter[int]:
    """How many replicas of the topic each broker has."""
    found = admin.call(lambda admin: admin.describe_topics([TOPIC]))[TOPIC]
    assert not isinstance(found, Exception)
    return Counter(broker for partition in found.partitions.values() for broker in partition.replicas)


def have_their_share(admin: Admin, *brokers: int) -> bool:
    """Whether these brokers have all replicas between them, each about as many as the others."""
    counts = replicas(admin)
    moving = admin.call(lambda admin: admin.list_partition_reassignments())
    return not moving and counts.keys() == {*brokers} and max(counts.values()) - min(counts.values()) <= 2


@pytest.mark.costly
def test_brokers_that_join_and_one_that_is_gone(tmp_path: Path) -> None:
    layout = Layout(tmp_path, controllers=1, brokers=4, base_port=free_base_port(4, 1))
    layout.write_properties()
    options = [part for setting in SETTINGS for part in ("--override", setting)]
    with ExitStack() as processes:

        def start(spec: NodeSpec) -> subprocess.Popen[str]:
            first = ["--standalone"] if spec.role == "controller" else []
            assert run_here("format", "--config", str(spec.config_file), "--cluster-id", "one", *first).returncode == 0
            return processes.enter_context(node(spec, *options))

        controller, one, two, three, four = layout.nodes
        start(controller)
        killed = start(one)
        start(two)
        create_topic(layout.bootstrap, TOPIC, partitions=PARTITIONS, replication=2, config={"min.insync.replicas": "1"})
        with Load(layout.bootstrap, TOPIC, partitions=PARTITIONS) as load, Admin(layout.bootstrap) as admin:
            load.wait_for_acks(SOME)
            start(three)
            eventually(lambda: have_their_share(admin, 1, 2, 3))
            start(four)
            eventually(lambda: have_their_share(admin, 1, 2, 3, 4))
            killed.kill()
            eventually(lambda: have_their_share(admin, 2, 3, 4))
            load.wait_for_acks(SOME)
        wait_for_isr(layout.bootstrap, TOPIC, 2)
        check(layout.bootstrap, TOPIC, load.history, PARTITIONS)
