"""Clients that are started together with their cluster, or before it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest
import trio
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.admin import AIOKafkaAdminClient
from aiokafka.admin import NewTopic as AioTopic
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient
from confluent_kafka.admin import NewTopic as ConfluentTopic
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.admin import NewTopic as PythonTopic

from barnabas.client.admin_types import NewTopic
from barnabas.client.blocking import clients
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from barnabas.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse
from barnabas.protocol.messages.metadata import MetadataRequest, MetadataResponse
from tests.support.clusters.in_process import InProcessCluster, in_process_cluster, until
from tests.support.workloads.producer import SETTLE_SECONDS


async def test_clients_of_a_broker_that_waits_for_its_controllers(tmp_path: Path) -> None:
    """They are answered once there is a cluster, and told of all brokers that started with it."""
    async with in_process_cluster(tmp_path, controllers=1, brokers=3, start=False) as cluster:
        answers: dict[str, object] = {}
        topic = CreateTopicsRequest.CreatableTopic(name="t", num_partitions=1, replication_factor=3)
        brokers = list(cluster.brokers.values())
        await cluster.start(brokers[0])
        async with trio.open_nursery() as nursery:

            async def ask(name: str, message: MetadataRequest | DescribeClusterRequest | CreateTopicsRequest) -> None:
                answers[name] = await cluster.ask(1, message)

            nursery.start_soon(ask, "metadata", MetadataRequest(topics=[]))
            nursery.start_soon(ask, "cluster", DescribeClusterRequest())
            nursery.start_soon(ask, "creation", CreateTopicsRequest(topics=[topic]))
            for node in (*cluster.controllers.values(), *brokers[1:]):
                await cluster.start(node)
        metadata, described, created = answers["metadata"], answers["cluster"], answers["creation"]
        assert isinstance(metadata, MetadataResponse)
        assert isinstance(described, DescribeClusterResponse)
        assert isinstance(created, CreateTopicsResponse)
        assert metadata.brokers
        assert metadata.controller_id in {each.node_id for each in metadata.brokers}
        assert described.brokers
        assert created.topics[0].error_code == ErrorCode.NONE


TOPIC, REPLICAS = "early", 3


def with_librdkafka(bootstrap: str) -> bytes | None:
    common = {"bootstrap.servers": bootstrap}
    admin = AdminClient(common)
    admin.create_topics([ConfluentTopic(TOPIC, 1, REPLICAS)])[TOPIC].result(SETTLE_SECONDS)
    producer = Producer(common)
    producer.produce(TOPIC, b"v")
    assert producer.flush(SETTLE_SECONDS) == 0
    consumer = Consumer({**common, "group.id": "g", "auto.offset.reset": "earliest"})
    consumer.subscribe([TOPIC])
    record = consumer.poll(SETTLE_SECONDS)
    consumer.close()
    return None if record is None else record.value()


def with_kafka_python(bootstrap: str) -> bytes | None:
    admin = KafkaAdminClient(bootstrap_servers=bootstrap)
    admin.create_topics([PythonTopic(name=TOPIC, num_partitions=1, replication_factor=REPLICAS)])
    admin.close()
    producer = KafkaProducer(bootstrap_servers=bootstrap)
    producer.send(TOPIC, b"v").get(SETTLE_SECONDS)
    producer.close()
    consumer = KafkaConsumer(TOPIC, bootstrap_servers=bootstrap, group_id="g", auto_offset_reset="earliest")
    value: bytes = next(consumer).value
    consumer.close()
    return value


def with_aiokafka(bootstrap: str) -> bytes | None:
    async def run() -> bytes:
        admin = AIOKafkaAdminClient(bootstrap_servers=bootstrap)
        await admin.start()
        await admin.create_topics([AioTopic(TOPIC, num_partitions=1, replication_factor=REPLICAS)])
        await admin.close()
        async with AIOKafkaProducer(bootstrap_servers=bootstrap) as producer:
            await producer.send_and_wait(TOPIC, b"v")
        consumer = AIOKafkaConsumer(TOPIC, bootstrap_servers=bootstrap, group_id="g", auto_offset_reset="earliest")
        async with consumer:
            value: bytes = (await consumer.getone()).value
            return value

    return asyncio.run(run())


def with_our_own(bootstrap: str) -> bytes | None:
    with clients.Admin(bootstrap) as admin:
        admin.call(lambda each: each.create_topics([NewTopic(TOPIC, 1, REPLICAS)]))
    with clients.Producer(bootstrap) as producer:
        producer.send(TOPIC, b"v")
    with clients.Consumer(bootstrap, group="g", topics=TOPIC, auto_offset_reset="earliest") as consumer:
        return next(iter(consumer)).value


@pytest.mark.costly
@pytest.mark.cluster
@pytest.mark.parametrize("client", [with_librdkafka, with_kafka_python, with_aiokafka, with_our_own])
async def test_every_client_may_be_there_before_the_controllers(
    tmp_path: Path, client: Callable[[str], bytes | None]
) -> None:
    async with in_process_cluster(tmp_path, controllers=1, brokers=3, start=False) as cluster:
        first, *others = cluster.brokers.values()
        await cluster.start(first)
        bootstrap = first.settings.list("listeners")[0].removeprefix("PLAINTEXT://")
        values: list[bytes | None] = []
        async with trio.open_nursery() as nursery:

            async def use() -> None:
                values.append(await trio.to_thread.run_sync(partial(client, bootstrap)))

            nursery.start_soon(use)
            await until(lambda: first.handle is not None and first.handle.status()["requests"] != 0)
            for node in (*cluster.controllers.values(), *others):
                await cluster.start(node)
        assert values == [b"v"]


async def test_a_broker_that_comes_back_tells_of_the_cluster_as_it_is(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path, controllers=1, brokers=2) as cluster:
        await cluster.create_topic("old", replicas=2)
        node = cluster.brokers[2]
        await cluster.kill(node)
        [controller] = cluster.controllers.values()
        # Until it is fenced, it may get the only replica.
        await until(lambda: controller.handle is not None and controller.handle.status()["brokers_live"] == 1)
        await cluster.create_topic("new", replicas=1)
        await cluster.start(node)
        answer = await _everything(cluster, 2)
        assert {topic.name for topic in answer.topics} == {"old", "new"}
        assert answer.brokers


async def _everything(cluster: InProcessCluster, of: int) -> MetadataResponse:
    response = await cluster.ask(of, MetadataRequest(topics=None))
    assert isinstance(response, MetadataResponse)
    return response
