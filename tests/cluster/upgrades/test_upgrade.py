"""A cluster of an earlier release becomes one of this release, node by node and under load.

Either release leads meanwhile, both as controller and as broker, and there is a way back until the features are
upgraded. Any change can break an upgrade, so the one from the previous release is not marked as costly.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.cli.command_harness import run_command
from tests.support.releases.previous_release import (
    FIRST_COMMIT,
    OLDER_COMMITS,
    PREVIOUS_COMMIT,
    SECOND_COMMIT,
    THIRD_COMMIT,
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
def cluster(commit: str, tmp_path: Path) -> Iterator[MixedCluster]:
    try:
        sources = previous_sources(commit, tmp_path / "previous")
    except NoHistory as error:
        pytest.skip(f"the previous release cannot be had from its commit: {error}")
    with mixed_cluster(tmp_path / "cluster", sources, brokers=2) as running:
        yield running


def restart(cluster: MixedCluster, node: Node, release: Release, load: Load) -> None:
    """The cluster serves before, while and after the node is away."""
    node.stop()
    load.wait_for_acks(SOME)
    node.start(release)
    wait_for_isr(cluster.bootstrap, TOPIC, 2)
    load.wait_for_acks(SOME)
    create_topic(cluster.bootstrap, f"by-{cluster.active_controller().id}-{load.history.count}", replication=2)


@pytest.mark.parametrize(
    "commit", [PREVIOUS_COMMIT, *(pytest.param(each, marks=pytest.mark.proof) for each in OLDER_COMMITS)]
)
def test_a_cluster_is_upgraded_node_by_node(
    commit: str, cluster: MixedCluster, tmp_path: Path, capfdbinary: pytest.CaptureFixture[bytes]
) -> None:
    def barnabas(*arguments: str) -> tuple[int, str]:
        ended = run_command(capfdbinary, tmp_path / "stdin", *arguments, "--bootstrap", cluster.bootstrap)
        return ended.code, ended.out + ended.err

    create_topic(cluster.bootstrap, TOPIC, partitions=PARTITIONS, replication=2)
    with Load(cluster.bootstrap, TOPIC, partitions=PARTITIONS) as load:
        old = cluster.active_controller()
        for controller in cluster.controllers:
            if controller is not old:
                restart(cluster, controller, "this", load)
        assert cluster.active_controller() is old
        restart(cluster, old, "previous", load)
        assert cluster.active_controller().release == "this"

        first, second = cluster.brokers
        restart(cluster, first, "this", load)
        barnabas("cluster", "elect-leaders")
        eventually(lambda: {leader_of(cluster.bootstrap, TOPIC, p) for p in range(PARTITIONS)} == {first.id, second.id})
        load.wait_for_acks(SOME)

        code, said = barnabas("quota", "set", "producer_byte_rate=1MB", "--user", "alice")
        if commit == FIRST_COMMIT:
            assert (code, "run barnabas features upgrade" in said) == (1, True), said
            code, said = barnabas("features", "upgrade")
            assert (code, "only supports versions 30-30" in said) == (1, True), said
        else:
            assert code == 0, said
            code, said = barnabas("features", "upgrade")
            reason = "does not support this feature" if commit in (SECOND_COMMIT, THIRD_COMMIT) else "versions 0-1"
            assert (code, reason in said) == (1, True), said

        restart(cluster, first, "previous", load)
        for node in (first, second, old):
            restart(cluster, node, "this", load)
        queue = ("share", "reset-offsets", "queue", "--topic", TOPIC, "--to-earliest", "--execute")
        if commit in (FIRST_COMMIT, SECOND_COMMIT):
            code, said = barnabas(*queue)
            assert (code, "run barnabas features upgrade" in said) == (1, True), said
        assert barnabas("features", "upgrade", "--no-verify")[0] == 0
        eventually(lambda: barnabas(*queue)[0] == 0)
        assert barnabas("quota", "set", "producer_byte_rate=1MB", "--user", "alice")[0] == 0
        load.wait_for_acks(SOME)
    check(cluster.bootstrap, TOPIC, load.history, PARTITIONS)
