"""The disk of a log directory goes and comes back while its broker runs under load: the broker uses it again."""

from __future__ import annotations

import json
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import COMMAND, SECONDS
from tests.support.clusters.forked import Process
from tests.support.workloads.producer import Load, check, create_topic, eventually, wait_for_isr

pytestmark = pytest.mark.cluster

TOPIC = "t"
PARTITIONS = 4
SOME = 200


def barnabas(running: Cluster, *arguments: str) -> str:
    """What a command prints. It may fail, for example while the broker is starting."""
    return run_here(*arguments, "--bootstrap", running.bootstrap, "--json").stdout


@contextmanager
def with_second_directory(running: Cluster, node_id: int, place: Path) -> Iterator[Process]:
    """Broker `node_id`, started again with another log directory besides its own."""
    node = running.node(node_id)
    node.stop()
    config = ["--config", str(node.directory.parent / "broker.properties")]
    cluster_id = json.loads(barnabas(running, "cluster", "describe"))["cluster_id"]
    second = ["--override", f"log.dirs={place}"]
    assert run_here("format", *config, *second, "--cluster-id", cluster_id).returncode == 0
    both = ["--override", f"log.dirs={node.directory},{place}", "--override", "barnabas.log.dir.retry.ms=200"]
    with (
        (place.parent / "log").open("w") as log,
        Process([*COMMAND, "broker", *config, *both], stderr=log) as it,
    ):
        try:
            yield it
            it.send_signal(signal.SIGTERM)
            assert it.wait(SECONDS) == 0
        finally:
            it.kill()


@pytest.mark.costly
def test_a_log_directory_comes_back_under_load(tmp_path: Path) -> None:
    """The directory goes by its name. So this works for every user, and looks to the broker like a disk that was
    unmounted.
    """
    place, elsewhere = tmp_path / "second", tmp_path / "unplugged"
    with cluster(brokers=3) as running, with_second_directory(running, 3, place) as broker:

        def replicas() -> int | None:
            """How many there are in the second directory. None while it is offline."""
            [disks] = json.loads(barnabas(running, "disk", "list", "--broker", "3"))
            states = {each["path"]: each for each in disks["directories"]}
            return None if not states or states[str(place)]["error"] else len(states[str(place)]["replicas"])

        eventually(lambda: replicas() is not None)
        create_topic(running.bootstrap, TOPIC, partitions=PARTITIONS, config={"min.insync.replicas": "2"})
        wait_for_isr(running.bootstrap, TOPIC, 3)
        before = replicas()
        assert before
        with Load(running.bootstrap, TOPIC, partitions=PARTITIONS) as load:
            load.wait_for_acks(SOME)
            place.rename(elsewhere)
            eventually(lambda: replicas() is None)
            load.wait_for_acks(SOME)
            elsewhere.rename(place)
            eventually(lambda: replicas() == before)
            wait_for_isr(running.bootstrap, TOPIC, 3)
            load.wait_for_acks(SOME)
        assert broker.poll() is None
        check(running.bootstrap, TOPIC, load.history, PARTITIONS)
