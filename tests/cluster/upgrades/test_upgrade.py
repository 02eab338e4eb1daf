"""A cluster of the previous release becomes one of this release, node by node and under load, and goes back.

Either release leads meanwhile, both as controller and as broker. Any change can break an upgrade, so the first case is
not marked as costly.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from barnabas.metadata.features import PREVIOUS_LEVELS
from tests.support.cli.command_harness import run_command
from tests.support.releases.previous_release import (
    FIFTH_COMMIT,
    PREVIOUS_COMMIT,
    NoHistory,
    previous_sources,
)
from tests.support.releases.two_releases import MixedCluster, Node, Release, mixed_cluster
from tests.support.waiting import eventually
from tests.support.workloads.producer import Load, check, create_topic, leader_of, wait_for_isr

pytestmark = pytest.mark.cluster

TOPIC = "orders"
PARTITIONS = 2
SOME = 50


@pytest.fixture
def cluster(began_on: str, tmp_path: Path) -> Iterator[MixedCluster]:
    """It runs the previous release, and has never run `features upgrade`."""
    try:
        sources = {commit: previous_sources(commit, tmp_path / commit) for commit in {began_on, PREVIOUS_COMMIT}}
    except NoHistory as error:
        pytest.skip(f"the previous release cannot be had from its commit: {error}")
    with mixed_cluster(tmp_path / "cluster", sources[began_on], brokers=2) as running:
        if began_on != PREVIOUS_COMMIT:
            running.restart_with(sources[PREVIOUS_COMMIT])
        yield running


def restart(cluster: MixedCluster, node: Node, release: Release, load: Load) -> None:
    """The cluster serves before, while and after the node is away."""
    node.stop()
    load.wait_for_acks(SOME)
    node.start(release)
    wait_for_isr(cluster.bootstrap, TOPIC, 2)
    load.wait_for_acks(SOME)
    create_topic(cluster.bootstrap, f"by-{cluster.active_controller().id}-{load.history.count}", replication=2)


@pytest.mark.parametrize("began_on", [PREVIOUS_COMMIT, pytest.param(FIFTH_COMMIT, marks=pytest.mark.costly)])
def test_a_cluster_is_upgraded_node_by_node_and_rolled_back(
    began_on: str, cluster: MixedCluster, tmp_path: Path, capfdbinary: pytest.CaptureFixture[bytes]
) -> None:
    def barnabas(*arguments: str) -> tuple[int, str]:
        ended = run_command(capfdbinary, tmp_path / "stdin", *arguments, "--bootstrap", cluster.bootstrap)
        return ended.code, ended.out + ended.err

    def has_previous_levels() -> bool:
        code, said = barnabas("features", "describe", "--json")
        assert code == 0, said
        return {each["name"]: each["level"] for each in json.loads(said)}.items() >= PREVIOUS_LEVELS.items()

    create_topic(cluster.bootstrap, TOPIC, partitions=PARTITIONS, replication=2)
    with Load(cluster.bootstrap, TOPIC, partitions=PARTITIONS) as load:
        first, second = cluster.brokers
        restart(cluster, first, "this", load)
        barnabas("cluster", "elect-leaders")
        eventually(lambda: {leader_of(cluster.bootstrap, TOPIC, p) for p in range(PARTITIONS)} == {first.id, second.id})
        load.wait_for_acks(SOME)

        old = cluster.active_controller()
        for controller in cluster.controllers:
            if controller is not old:
                restart(cluster, controller, "this", load)
        assert cluster.active_controller() is old
        assert has_previous_levels() == (began_on == PREVIOUS_COMMIT)
        restart(cluster, old, "previous", load)
        assert cluster.active_controller().release == "this"
        eventually(has_previous_levels, "the active controller raises the features")
        queue = ("share", "reset-offsets", "queue", "--topic", TOPIC, "--to-earliest", "--execute")
        eventually(lambda: barnabas(*queue)[0] == 0)
        assert barnabas("quota", "set", "producer_byte_rate=1MB", "--user", "alice")[0] == 0

        for node in (second, old):
            restart(cluster, node, "this", load)
        for node in cluster.nodes:
            restart(cluster, node, "previous", load)
        assert "alice" in barnabas("quota", "list")[1]
    check(cluster.bootstrap, TOPIC, load.history, PARTITIONS)
