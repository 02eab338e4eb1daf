"""Nodes that are controller and broker in one process, on real sockets and files."""

from __future__ import annotations

import json
import urllib.request
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import trio

from barnabas.broker.process import BrokerHandle
from barnabas.client.network.connection import ConnectionLost
from barnabas.protocol.messages.describe_quorum import DescribeQuorumRequest
from barnabas.runtime.environment import Environment
from tests.support.clusters.in_process import READY_SECONDS, BreakableDisk, InProcessCluster, Node, in_process_cluster
from tests.support.clusters.metrics_pages import kafka_series

pytestmark = pytest.mark.cluster


async def page(node: Node, path: str) -> bytes:
    """A page of the node, whichever its status is."""
    assert isinstance(node.handle, BrokerHandle)
    url = f"http://127.0.0.1:{node.handle.http_port}{path}"

    def read() -> bytes:
        with urllib.request.urlopen(url) as answer:
            content: bytes = answer.read()
            return content

    return await trio.to_thread.run_sync(read)


async def quorum(cluster: InProcessCluster) -> Any:
    """What the quorum's members are, as the first broker hears it."""
    partition = DescribeQuorumRequest.PartitionData(partition_index=0)
    topic = DescribeQuorumRequest.TopicData(topic_name="__cluster_metadata", partitions=[partition])
    answer = await cluster.ask(1, DescribeQuorumRequest(topics=[topic]))
    return answer.topics[0].partitions[0]


async def test_kafkas_names_are_on_the_page_once(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path, controllers=0, brokers=1, barnabas_metrics_kafka_names="true") as cluster:
        await cluster.create_topic("t", replicas=1)
        values, _ = await trio.to_thread.run_sync(kafka_series, f"127.0.0.1:{cluster.brokers[1].handle.http_port}")
    assert values["kafka_server_raftmetrics_current_leader", ()] == 1
    assert values["kafka_server_replicamanager_leadercount", ()] == 1
    assert values["kafka_controller_kafkacontroller_globaltopiccount", ()] == 1
    assert sum(name == "kafka_server_socket_server_metrics_connection_count" for name, _ in values) == 2


async def test_one_node_is_a_whole_cluster(tmp_path: Path) -> None:
    """It has one id, one directory, one metadata log and one HTTP listener, and keeps everything over a restart."""
    async with in_process_cluster(tmp_path, controllers=0, brokers=1) as cluster:
        node = cluster.brokers[1]
        await cluster.create_topic("t", replicas=1)
        assert await cluster.produce("t", b"a") == 0
        members = await quorum(cluster)
        assert [voter.replica_id for voter in members.current_voters] == [1]
        assert not members.observers
        assert json.loads(await page(node, "/health/ready")) == {"ready": True, "missing": []}
        status = json.loads(await page(node, "/status"))
        assert (status["role"], status["state"], status["controller"]["state"]) == (
            "broker,controller",
            "running",
            "active",
        )
        metrics = (await page(node, "/metrics")).decode()
        assert "barnabas_topics 1.0" in metrics
        assert 'barnabas_active_controller{role="controller"} 1.0' in metrics
        assert [path.parent.name for path in (tmp_path / "1").rglob("meta.properties")] == ["1"]
        assert [path.parent.name for path in (tmp_path / "1").rglob("quorum-state")] == ["__cluster_metadata-0"]

        await cluster.stop(node)
        assert node.failure is None
        assert (tmp_path / "1" / ".kafka_cleanshutdown").exists()
        await cluster.start_all()
        assert await cluster.produce("t", b"b") == 1
        assert await cluster.fetch("t") == [b"a", b"b"]


async def test_three_nodes_restart_one_after_another(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path, controllers=0, brokers=3) as cluster:
        await cluster.create_topic("t", replicas=3)
        for number, node in enumerate(cluster.brokers.values()):
            await cluster.stop(node)
            assert await cluster.produce("t", b"%d" % number) == number
            await cluster.start(node)
            await cluster.wait_ready([node])
            await until_in_sync(cluster, "t")
        assert len((await quorum(cluster)).current_voters) == 3
        assert await cluster.fetch("t") == [b"0", b"1", b"2"]


async def until_in_sync(cluster: InProcessCluster, topic: str) -> None:
    while len(await cluster.isr(topic)) < len(cluster.brokers):  # noqa: ASYNC110 - the cluster tells nobody
        await trio.sleep(0.02)


def broken_disk(cluster: InProcessCluster) -> Callable[[str], BreakableDisk]:
    """Give the only node disks that `BreakableDisk.broken` breaks."""
    disks: dict[str, BreakableDisk] = {}
    cluster.brokers[1].environment = Environment(disk=lambda path: disks.setdefault(path, BreakableDisk(path)))
    return disks.__getitem__


async def ends_by(node: Node, ask: Callable[[], Awaitable[object]]) -> None:
    """Ask for something that the node cannot write, and wait for its end."""

    async def ask_in_vain() -> None:
        with suppress(ConnectionLost):
            await ask()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(ask_in_vain)
        with trio.fail_after(READY_SECONDS):
            await node.ended.wait()
        nursery.cancel_scope.cancel()


async def test_a_controller_that_fails_ends_the_node(tmp_path: Path) -> None:
    """The metadata log has a directory of its own, so the broker's disk still works."""
    apart = str(tmp_path / "metadata")
    async with in_process_cluster(tmp_path, controllers=0, brokers=1, start=False, metadata_log_dir=apart) as cluster:
        disk_of, node = broken_disk(cluster), cluster.brokers[1]
        await cluster.start_all()
        disk_of(apart).broken = True
        await ends_by(node, partial(cluster.create_topic, "t", replicas=1))
        assert "the metadata log failed" in str(node.failure)


async def test_a_broker_that_fails_ends_the_node(tmp_path: Path) -> None:
    apart = str(tmp_path / "metadata")
    async with in_process_cluster(tmp_path, controllers=0, brokers=1, start=False, metadata_log_dir=apart) as cluster:
        disk_of, node = broken_disk(cluster), cluster.brokers[1]
        await cluster.start_all()
        await cluster.create_topic("t", replicas=1)
        disk_of(str(tmp_path / "1")).broken = True
        await ends_by(node, partial(cluster.produce, "t", b"a"))
        assert "all log directories have failed" in str(node.failure)
