"""When a client leaves a broker that does not answer, when it stays, and what asking costs."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.producer import Producer
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages.create_topics import CreateTopicsRequest
from barnabas.protocol.messages.metadata import MetadataRequest, MetadataResponse
from tests.support.client.fake_brokers import FakeCluster


@pytest.fixture
async def brokers(nursery: trio.Nursery) -> FakeCluster:
    async def hold(*_: object) -> None:
        await trio.sleep_forever()

    brokers = FakeCluster(nursery, 3)
    brokers.more[ApiKey.CREATE_TOPICS] = hold
    await brokers.start()
    brokers.create("t")
    return brokers


@pytest.fixture
async def cluster(brokers: FakeCluster) -> AsyncIterator[Cluster]:
    async with Cluster(brokers.bootstrap, network=brokers.network, request_timeout=100) as cluster:
        await cluster.topic("t")
        brokers.requests.clear()
        yield cluster


def unlist_the_first(brokers: FakeCluster, at: set[int]) -> None:
    def twist(answer: Any, version: int) -> None:
        if isinstance(answer, MetadataResponse) and brokers.requests[-1][0] in at:
            answer.brokers = [each for each in answer.brokers if each.node_id != 1]

    brokers.twist = twist


@pytest.mark.parametrize(
    ("hanging", "unlisted_at", "is_left", "most_requests"),
    [
        pytest.param({1}, set(), False, 82, id="slow but listed"),
        pytest.param({1, 2, 3}, set(), False, 3, id="all are overloaded"),
        pytest.param({1}, {2}, False, 164, id="a witness is behind"),
        pytest.param({1}, {2, 3}, True, 10, id="fenced"),
        pytest.param({1, 2}, {3}, True, 12, id="a witness is silent too"),
    ],
)
async def test_a_minute_without_an_answer(
    brokers: FakeCluster,
    cluster: Cluster,
    autojump_clock: MockClock,
    *,
    hanging: set[int],
    unlisted_at: set[int],
    is_left: bool,
    most_requests: int,
) -> None:
    connection = await cluster.to(cluster.view.nodes[1])
    brokers.hanging = hanging
    unlist_the_first(brokers, unlisted_at)
    connection.send(MetadataRequest(topics=[]))
    await trio.sleep(1.5)
    assert connection.closed == is_left
    await trio.sleep(58.5)
    assert connection.closed == is_left
    assert brokers.count(ApiKey.METADATA) <= most_requests


async def test_nobody_is_asked_while_all_is_well(
    autojump_clock: MockClock, brokers: FakeCluster, cluster: Cluster
) -> None:
    async with Consumer(cluster, fetch_max_wait=5) as consumer, Producer(cluster) as producer:
        await consumer.assign({("t", 0): "earliest"})
        brokers.requests.clear()
        for _ in range(5):
            await producer.send("t", b"x")
            await anext(consumer)
            await trio.sleep(12)
    assert brokers.count(ApiKey.METADATA) == 0


@pytest.mark.parametrize("count", [1, 12])
async def test_the_first_bootstrap_addresses_have_vanished(
    autojump_clock: MockClock, brokers: FakeCluster, count: int
) -> None:
    brokers.network.route("client", "gone").cut()
    bootstrap = [*(f"gone:{port + 1}" for port in range(count)), brokers.bootstrap]
    async with Cluster(bootstrap, network=brokers.network.at("client")) as cluster:
        with trio.fail_after(1.5):
            await cluster.refresh()


async def test_a_bootstrap_broker_falls_silent_before_the_client_knows_its_id(
    autojump_clock: MockClock, brokers: FakeCluster
) -> None:
    brokers.hanging = {1}
    unlist_the_first(brokers, {2, 3})
    async with Cluster([brokers.bootstrap, "127.0.0.1:9093"], network=brokers.network) as cluster:
        with trio.fail_after(3):
            await cluster.ask(MetadataRequest(topics=[]), MetadataResponse)


async def test_a_change_stays_with_an_unlisted_broker(
    autojump_clock: MockClock, brokers: FakeCluster, cluster: Cluster
) -> None:
    connection = await cluster.to(cluster.view.nodes[1])
    unlist_the_first(brokers, {2, 3})
    connection.send(CreateTopicsRequest())
    await trio.sleep(3)
    assert not connection.closed
    brokers.hanging = {1}
    await trio.sleep(2.5)
    assert not connection.closed, "a broker that wakes would undo a later change"
