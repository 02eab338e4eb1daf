"""A consumer without settings skips no record that its topic has, and returns none of an aborted transaction."""

from __future__ import annotations

from contextlib import suppress

import pytest
import trio

from barnabas.client import Admin, ConfigurationError, Consumer, Producer
from barnabas.client.admin_types import NewTopic
from tests.simulation.client.small_cluster import play

PLACE = ("t", 0)
LONG = 20.0
"""Simulated seconds, in which a group forms and several automatic commits are due."""


class Shop:
    """The topic "t" begins with the records 0 to 4."""

    def __init__(self, client, producer):
        self.client, self.admin, self.producer = client, Admin(client), producer

    def member(self, **settings):
        return Consumer(self.client, group="g", topics="t", **settings)

    def till(self):
        return Producer(self.client, transactional_id="till")

    async def send(self, *values, producer=None):
        for value in values:
            await (producer or self.producer).send("t", b"%d" % value, timestamp=1)

    async def next_member_gets(self, *values, **settings):
        async with self.member(**settings) as consumer:
            await expect(consumer, *values)


async def expect(consumer, *values):
    got = []
    while records := await consumer.read(max_wait=LONG):
        got += [int(record.value) for record in records]
    assert got == list(values), f"the consumer got {got}, and not {list(values)}"


def run(story, seed=1):
    async def script(cluster):
        async with cluster.client("client-0") as client, Producer(client) as producer:
            shop = Shop(client, producer)
            await shop.admin.create_topics([NewTopic("t", 1, 1)])
            await shop.send(*range(5))
            await story(shop)

    play(seed, story.__name__, script)


async def new_group(shop):
    await shop.next_member_gets(0, 1, 2, 3, 4)


async def group_whose_next_record_is_deleted(shop):
    await shop.admin.alter_group_offsets("g", {PLACE: 1})
    await shop.admin.delete_records({PLACE: 3})
    async with shop.member() as consumer:
        await expect(consumer, 3, 4)
        assert consumer.statistics().offsets_missed == 2


async def group_beyond_the_end(shop):
    await shop.admin.alter_group_offsets("g", {PLACE: 99})
    async with shop.member() as consumer:
        await expect(consumer, 0, 1, 2, 3, 4)
        assert consumer.statistics().offsets_missed == 0


async def group_that_asks_for_the_end(shop):
    await shop.admin.alter_group_offsets("g", {PLACE: 1})
    await shop.admin.delete_records({PLACE: 3})
    async with shop.member(auto_offset_reset="latest") as consumer:
        await expect(consumer)
        assert consumer.statistics().offsets_missed == 4


async def reader_without_a_group(shop):
    async with Consumer(shop.client) as consumer:
        await consumer.assign([PLACE])
        await shop.send(5)
        await expect(consumer, 5)
        await shop.admin.delete_records({PLACE: 4})
        consumer.seek(*PLACE, 1)
        await expect(consumer, 4, 5)
        assert consumer.statistics().offsets_missed == 3


async def log_that_ends_with_an_aborted_and_an_open_transaction(shop):
    async def has_no_lag(consumer):
        assert (await consumer.lag(), consumer.statistics().partitions[PLACE].lag) == ({PLACE: 0}, 0)

    async with shop.till() as till, shop.member() as member, Consumer(shop.client) as reader:
        with suppress(KeyError):
            async with till.transaction():
                await shop.send(-1, producer=till)
                raise KeyError
        async with till.transaction():
            await shop.send(5, producer=till)
            await shop.send(6)
            await expect(member, 0, 1, 2, 3, 4)
            await has_no_lag(member)
            with trio.fail_after(LONG):
                for way in (reader, reader.batches(9, 1), reader.columns()):
                    await reader.assign({PLACE: 5}, stop_at_end=True)
                    assert [each async for each in way] == []
            await reader.assign({PLACE: 0})
            reader.seek(*PLACE, "latest")
            await expect(reader)
            await has_no_lag(reader)
        for consumer in (member, reader):
            await expect(consumer, 5, 6)
            await has_no_lag(consumer)


async def _abort_with_offsets(till, consumer):
    with suppress(KeyError):
        async with till.transaction():
            await till.send_offsets(consumer)
            raise KeyError


async def aborted_offsets_and_a_close(shop):
    async with shop.till() as till, shop.member() as consumer:
        await anext(consumer)
        await _abort_with_offsets(till, consumer)
    await shop.next_member_gets(0, 1, 2, 3, 4)


async def aborted_offsets_and_a_rebalance(shop):
    async with shop.till() as till, shop.member() as consumer:
        await anext(consumer)
        await _abort_with_offsets(till, consumer)
        await expect(consumer, 1, 2, 3, 4)
        consumer.unsubscribe()
        await expect(consumer)
        await shop.next_member_gets(0, 1, 2, 3, 4)


async def automatic_commit_before_the_first_offsets(shop):
    async with shop.till() as till, shop.member() as consumer:
        await expect(consumer, 0, 1, 2, 3, 4)
        with pytest.raises(ConfigurationError, match=r"t-0@0.*enable_auto_commit=False"):
            await _abort_with_offsets(till, consumer)
    await shop.next_member_gets(0, 1, 2, 3, 4)


async def automatic_commits_that_pass_no_record(shop):
    """They pass an aborted transaction, and stop at the record in hand."""
    await shop.next_member_gets(0, 1, 2, 3, 4)
    async with shop.till() as till, shop.member() as consumer:
        await till.begin_transaction()
        await shop.send(-1, producer=till)
        await till.abort_transaction()
        await expect(consumer)
        await shop.send(5)
        await anext(consumer)
        await trio.sleep(LONG)
        async with till.transaction():
            await till.send_offsets(consumer)
    await shop.next_member_gets()


async def records_in_a_list_and_then(error, shop, **settings):
    with suppress(type(error)):
        async with shop.member(auto_commit_interval=3600, **settings) as consumer:
            if settings:
                await expect(consumer)
                await shop.send(*range(5))
            for _ in range(3):
                await anext(consumer)
            raise error


async def failure_with_records_in_a_list(shop):
    await records_in_a_list_and_then(KeyError(), shop)
    await shop.next_member_gets(0, 1, 2, 3, 4)


async def failure_of_a_group_that_began_at_the_end(shop):
    await records_in_a_list_and_then(KeyError(), shop, auto_offset_reset="latest")
    await shop.next_member_gets(0, 1, 2, 3, 4, auto_offset_reset="latest")
