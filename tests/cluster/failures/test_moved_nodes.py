"""Nodes whose hosts get other addresses under their old names: everybody finds them again."""

from __future__ import annotations

from pathlib import Path

import pytest
import trio

from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.consumer import Consumer
from barnabas.client.producer import Producer
from tests.support.clusters.host_names import Names, names
from tests.support.clusters.in_process import InProcessCluster, Node, in_process_cluster

pytestmark = pytest.mark.cluster

HOSTS = {101: "controller", 1: "broker-1", 2: "broker-2"}


async def move(cluster: InProcessCluster, node: Node, known: Names, address: str) -> None:
    """The node stops, its host gets another address, and it starts again there."""
    await cluster.stop(node)
    known.addresses[HOSTS[node.id]] = [address]
    await cluster.start(node)
    await cluster.wait_ready([node, *cluster.brokers.values()])


async def test_nodes_and_clients_find_them(tmp_path: Path) -> None:
    """The client stays open, and knows the brokers from before."""
    with names({host: [f"127.0.0.{number}"] for number, host in enumerate(HOSTS.values(), start=1)}) as known:
        async with in_process_cluster(tmp_path, controllers=1, brokers=2, hosts=HOSTS) as cluster:
            await cluster.create_topic("t", partitions=2, replicas=2)
            bootstrap = ",".join(
                f"{listener.host}:{listener.port}"
                for node in cluster.brokers.values()
                if node.handle is not None
                for listener in node.handle.listeners
            )
            async with ClientCluster(bootstrap) as client, Producer(client) as producer:
                moves = [*cluster.controllers.values(), *cluster.brokers.values()]
                for number, node in enumerate(moves, start=11):
                    await move(cluster, node, known, f"127.0.0.{number}")
                    for index in range(2):
                        await producer.send("t", b"%d" % node.id, partition=index)
                async with Consumer(client) as consumer:
                    await consumer.assign({("t", 0): "earliest"}, stop_at_end=True)
                    assert [bytes(record.value or b"") async for record in consumer] == [b"101", b"1", b"2"]
            with trio.fail_after(60):
                while len(await cluster.isr("t")) < 2:  # noqa: ASYNC110 - the cluster tells nobody
                    await trio.sleep(0.02)
