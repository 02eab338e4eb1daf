"""A group with `auto_offset_reset="latest"` whose topic gets more partitions. Each record that is sent after the
group's first start arrives, and no earlier one does.
"""

from __future__ import annotations

import trio

from barnabas.client import Admin, Consumer, Producer
from barnabas.client.admin_types import NewTopic
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import Violation

SETTINGS = {"offsets.topic.replication.factor": 2, "transaction.state.log.replication.factor": 2}


class Shop:
    """The topic "t" begins with two partitions, and each has an old record."""

    def __init__(self, client, producer, protocol):
        self.client, self.admin = client, Admin(client)
        self._producer, self._protocol = producer, protocol

    def member(self, **settings):
        usual = {"group": "g", "topics": "t", "group_protocol": self._protocol, "auto_offset_reset": "latest"}
        return Consumer(self.client, **usual | settings)

    async def send(self, value, *partitions, topic="t"):
        for partition in partitions:
            await self._producer.send(topic, value, partition=partition, timestamp=1)

    async def create(self, topic, value):
        await self.admin.create_topics([NewTopic(topic, 2, 2)])
        await self.send(value, 0, 1, topic=topic)

    async def grow(self):
        await self.admin.create_partitions({"t": 4})
        await trio.sleep(0.2)  # for the brokers' metadata, in simulated time
        await self.send(b"new", 2, 3)

    async def joined(self, consumer, count=2):
        await until(lambda: len(consumer.assignment) == count, 60, "the consumer has no partitions")

    async def expect(self, consumer, *partitions):
        """The new records of these partitions arrive, and no others."""
        got = []
        while records := await consumer.read(10, 30):
            got += [(record.partition, record.value) for record in records]
        if any(value == b"old" for _, value in got):
            raise Violation(f"old history was replayed: {got}")
        if sorted(got) != [(partition, b"new") for partition in partitions]:
            raise Violation(f"the group got {got}, and not the new records of {partitions}")


def run(story, seed=1, protocol="classic"):
    async def script(cluster):
        cluster.start()
        await until(cluster.is_ready, 30, "the cluster is not ready")
        async with cluster.client("client-0") as client, Producer(client) as producer:
            shop = Shop(client, producer, protocol)
            await shop.create("t", b"old")
            await story(shop)

    play(seed, script, controllers=1, brokers=2, settings=SETTINGS)


async def running_group_without_commits(shop):
    async with shop.member(enable_auto_commit=False) as consumer:
        await shop.joined(consumer)
        await shop.grow()
        await shop.expect(consumer, 2, 3)


async def stopped_group(shop):
    async with shop.member() as consumer:
        await shop.joined(consumer)
    await shop.grow()
    async with shop.member() as consumer:
        await shop.expect(consumer, 2, 3)


async def group_that_commits_only_its_old_partitions(shop):
    async with shop.member() as consumer:
        await shop.joined(consumer)
    await shop.grow()
    async with shop.member(enable_auto_commit=False) as consumer:
        await shop.joined(consumer, 4)
        await consumer.commit({("t", 0): 1, ("t", 1): 1})
    async with shop.member() as consumer:
        await shop.expect(consumer, 2, 3)


async def group_that_never_committed_an_old_partition(shop):
    async with shop.member(enable_auto_commit=False) as consumer:
        await shop.joined(consumer)
        await consumer.commit({("t", 0): 1})
    await shop.grow()
    async with shop.member() as consumer:
        await shop.expect(consumer, 2, 3)


async def group_of_another_client(shop):
    await shop.admin.alter_group_offsets("g", {("t", 0): 1})
    await shop.grow()
    async with shop.member() as consumer:
        await shop.joined(consumer, 4)
        await shop.expect(consumer)
