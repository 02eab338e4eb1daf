"""`commit` from another task, while `handle` has a record that has failed."""

import trio
from trio.testing import wait_all_tasks_blocked

from barnabas.client import Consumer, DeadLetters
from barnabas.client.cluster import Cluster
from barnabas.protocol.records.builder import build_batch
from tests.support.client.fake_brokers import FakeCluster
from tests.support.client.fake_group import FakeGroup


async def test_a_record_that_waits_for_its_next_attempt_is_not_committed(nursery, autojump_clock):
    brokers, failed = FakeCluster(nursery), trio.Event()
    FakeGroup(brokers)
    brokers.create("dead")
    brokers.create("t")[0].append(memoryview(build_batch([(1000, None, b"good"), (1000, None, b"bad")])))
    await brokers.start()

    def handler(record):
        if record.value == b"bad":
            failed.set()
            raise ValueError

    async with (
        Cluster(brokers.bootstrap, network=brokers.network) as cluster,
        Consumer(cluster, group="g", enable_auto_commit=False) as consumer,
        trio.open_nursery() as tasks,
    ):
        await consumer.assign({("t", 0): 0})
        tasks.start_soon(consumer.handle, handler, DeadLetters("dead", backoff=60))
        await failed.wait()
        await wait_all_tasks_blocked()
        await consumer.commit()
        assert (await consumer.committed([("t", 0)]))["t", 0].offset == 1
        tasks.cancel_scope.cancel()
