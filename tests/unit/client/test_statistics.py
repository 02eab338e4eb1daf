"""`statistics()` counts what brokers have seen, and what went wrong."""

from __future__ import annotations

import json
from dataclasses import asdict

import pytest
import trio

from barnabas.client import Admin, BrokerError, Cluster, Consumer, Producer, TimedOut
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.fetch import FetchResponse
from tests.support.client.fake_brokers import FakeCluster
from tests.support.client.fake_group import FakeGroup


@pytest.fixture
async def brokers(nursery):
    brokers = FakeCluster(nursery)
    brokers.create("t", (1, 1))
    FakeGroup(brokers)
    await brokers.start()
    return brokers


@pytest.fixture
async def cluster(brokers):
    async with Cluster(brokers.bootstrap, network=brokers.network, request_timeout=5.0) as cluster:
        yield cluster


async def test_a_producer_counts_records_retries_and_failures(brokers, cluster, autojump_clock):
    brokers.lost_answers[ApiKey.PRODUCE], brokers.bad_values = 1, frozenset({b"bad"})
    async with Producer(cluster, linger=1.0) as producer:
        receipt = await producer.send_columns_soon("t", [b"a"] * 3, partition=0)
        waiting = producer.statistics()
        await receipt.wait()
        with pytest.raises(BrokerError):
            await producer.send_columns("t", [b"bad", b"b"], partition=0)
        done = producer.statistics()
    assert (waiting.buffered_records, waiting.buffered_bytes, waiting.records_sent) == (3, 66, 0)
    assert (done.records_sent, done.records_retried, done.records_failed, done.buffered_records) == (4, 3, 1, 0)
    assert (done.batches_sent, done.batches_split) == (2, 1)
    assert done.batch_bytes_sent == sum(batch.size for batch in brokers.topics["t"][0].batches)
    broker = done.brokers["127.0.0.1:9092"]
    assert (broker.node_id, broker.connections, broker.connections_opened, broker.connection_errors) == (1, 1, 2, 1)
    assert (broker.requests_failed, broker.requests_in_flight, broker.latency["PRODUCE"].count) == (1, 0, 3)
    assert broker.requests == 1 + sum(each.count for each in broker.latency.values())
    assert json.loads(json.dumps(asdict(done)))["records_sent"] == 4


async def test_throttling_timeouts_and_refused_connections_are_counted(brokers, cluster, autojump_clock):
    async with Admin(cluster) as admin:
        brokers.twist = lambda answer, version: setattr(answer, "throttle_time_ms", 250)
        await admin.list_topics()
        assert admin.statistics().brokers["127.0.0.1:9092"].throttled == 0.25
        brokers.hanging.add(1)
        with pytest.raises(TimedOut):
            await admin.list_topics()
        await trio.sleep(10)
        hung = admin.statistics().brokers["127.0.0.1:9092"]
        assert hung.timeouts == hung.connection_errors >= 1
        await brokers.stop(1)
        with pytest.raises(TimedOut):
            await admin.list_topics()
        gone = admin.statistics().brokers["127.0.0.1:9092"]
    assert gone.connection_errors > hung.connection_errors + 1
    assert (gone.connections, gone.requests_in_flight) == (0, 0)


async def test_a_consumer_knows_its_lag_from_fetches_without_news_too(brokers, cluster, autojump_clock):
    def add_the_ends(answer, version):
        for topic in answer.responses if isinstance(answer, FetchResponse) else ():
            for each in topic.partitions:
                each.high_watermark = each.last_stable_offset = brokers.topics["t"][each.partition_index].end

    brokers.fetch_sessions, brokers.twist = {}, add_the_ends
    async with Producer(cluster) as producer:
        await producer.send_columns("t", [b"a"] * 9, partition=0)
    async with Consumer(cluster) as consumer:
        await consumer.assign({("t", 0): 2, ("t", 1): 0})
        assert consumer.statistics().partitions["t", 0].lag is None
        brokers.refusals[ApiKey.FETCH].append(ErrorCode.OFFSET_NOT_AVAILABLE)
        await consumer.read(3, 5.0)
        await trio.sleep(5)
        consumer.pause(("t", 1))
        found = consumer.statistics()
    assert [(each.position, each.lag, each.paused) for _, each in sorted(found.partitions.items())] == [
        (5, 4, False),
        (0, 0, True),
    ]
    assert (found.lag, found.records_fetched, found.fetch_retries, found.rebalances) == (4, 9, 1, 0)
    assert found.bytes_fetched == found.buffered_bytes == brokers.topics["t"][0].batches[0].size
    assert found.brokers["127.0.0.1:9092"].latency["FETCH"].longest == pytest.approx(0.5)


async def test_a_member_counts_rebalances_losses_and_commits(cluster, autojump_clock):
    settings = {"group": "g", "topics": "t", "enable_auto_commit": False, "max_poll_interval": 10.0}
    async with Consumer(cluster, **settings) as consumer:
        await consumer.read(max_wait=5)
        await consumer.commit()
        await trio.sleep(20)
        with pytest.raises(BrokerError):
            await consumer.commit({("t", 0): 0})
        await consumer.read(max_wait=5)
        found = consumer.statistics()
    assert (found.rebalances, found.partitions_lost, found.commits, found.commits_failed) == (2, 2, 1, 1)
