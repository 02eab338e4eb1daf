"""A broker is emptied while producers write, another one takes its place, and nothing acknowledged is lost."""

from __future__ import annotations

import json
import signal
import subprocess
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from barnabas.testing import cluster
from barnabas.testing.processes import Cluster, ClusterNode
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import COMMAND, SECONDS
from tests.support.waiting import eventually
from tests.support.workloads.producer import Load, check, create_topic, wait_for_isr

pytestmark = pytest.mark.cluster

TOPIC = "orders"
PARTITIONS = 8
SOME = 200


class Commands:
    """Runs `barnabas ARGUMENTS... --json` against a cluster."""

    def __init__(self, running: Cluster) -> None:
        self._bootstrap = running.bootstrap

    def __call__(self, *arguments: str) -> Any:
        done = run_here(*arguments, "--bootstrap", self._bootstrap, "--json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def succeeds(self, *arguments: str) -> bool:
        return run_here(*arguments, "--bootstrap", self._bootstrap).returncode == 0

    def replicas(self) -> Counter[int]:
        """How many replicas each registered broker has."""
        return Counter({broker["id"]: broker["replicas"] for broker in self("cluster", "describe")["brokers"]})


@contextmanager
def successor(old: ClusterNode, new_id: int, cluster_id: str, folder: Path) -> Iterator[None]:
    """A broker with an id and disk of its own, at the address of one that has stopped."""
    changed = {"node.id": str(new_id), "log.dirs": str(folder / "data")}
    lines = (old.directory.parent / "broker.properties").read_text().splitlines()
    lines = [line for line in lines if line.partition("=")[0] not in changed]
    config = folder / "new.properties"
    config.write_text("\n".join([*lines, *(f"{name}={value}" for name, value in changed.items())]))
    assert run_here("format", "--config", str(config), "--cluster-id", cluster_id).returncode == 0
    with (
        (folder / "log").open("w") as log,
        subprocess.Popen([*COMMAND, "broker", "--config", config], stderr=log) as new,
    ):
        try:
            yield
            new.send_signal(signal.SIGTERM)
            assert new.wait(SECONDS) == 0
        finally:
            new.kill()


@pytest.mark.costly
def test_a_broker_takes_the_place_of_another_under_load(tmp_path: Path) -> None:
    with cluster(brokers=4) as running:
        barnabas = Commands(running)
        create_topic(running.bootstrap, TOPIC, partitions=PARTITIONS, config={"min.insync.replicas": "2"})
        wait_for_isr(running.bootstrap, TOPIC, 3)
        with Load(running.bootstrap, TOPIC, partitions=PARTITIONS) as load:
            load.wait_for_acks(SOME)
            assert barnabas.replicas()[4] > 0
            assert barnabas("broker", "drain", "4", "--wait")["can_be_stopped"]
            assert barnabas.replicas()[4] == 0
            running.node(4).stop()
            barnabas("cluster", "forget-broker", "4")
            load.wait_for_acks(SOME)
            cluster_id = barnabas("cluster", "describe")["cluster_id"]
            with successor(running.node(4), 5, cluster_id, tmp_path):
                eventually(lambda: 5 in barnabas.replicas())
                eventually(lambda: barnabas.succeeds("disk", "list", "--broker", "5"))  # not while it is fenced
                assert barnabas("broker", "add", "5", "--yes", "--wait", "--watch", "1")["started"]
                load.wait_for_acks(SOME)
                assert barnabas.replicas() == dict.fromkeys((1, 2, 3, 5), PARTITIONS * 3 // 4)
                assert barnabas("balance", "--watch", "0")["partitions"] == []
                barnabas("broker", "drain", "5", "--wait")
        wait_for_isr(running.bootstrap, TOPIC, 3)
        check(running.bootstrap, TOPIC, load.history, PARTITIONS)
