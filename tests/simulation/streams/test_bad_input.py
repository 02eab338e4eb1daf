"""Timestamps from the future, and keys in the wrong partitions."""

from functools import partial

import pytest
import trio

from barnabas.client import Consumer, NewTopic
from barnabas.streams import App, DeadLetterTopic, MisplacedKeys, session, sliding, tumbling
from barnabas.streams.runtime.topics import prepare_topics
from tests.simulation.scripted.script import until
from tests.simulation.streams.hosts import Disk, Host
from tests.simulation.streams.script import counting, running, story
from tests.simulation.streams.test_losses import stop
from tests.simulation.world.cluster import START_MS, Violation

HOUR = 3_600_000
NOON, NEXT_YEAR = START_MS - START_MS % HOUR - HOUR, START_MS + 365 * 24 * HOUR
ANY_TIME = {"message.timestamp.after.max.ms": str(2**63 - 1)}


async def send(shop, *times, topic="in", partition=0):
    await shop.producer.send_columns(topic, [b"%d" % it for it in times], keys=[b"k"] * len(times), partition=partition)


async def read(shop, topic="out"):
    await trio.sleep(5)
    async with Consumer(shop.client, isolation_level="read_committed") as consumer:
        await consumer.assign({(topic, 0): 0}, stop_at_end=True)
        return [int(record.value) async for record in consumer if record.value]


def in_windows(windows, rows):
    return rows.group_by_key().window(windows).count().to_stream()


@pytest.mark.costly
@pytest.mark.parametrize(
    ("steps", "last"),
    [
        (partial(in_windows, tumbling(3600, grace=0)), [3]),
        (partial(in_windows, session(3600, grace=0)), [3]),
        (partial(in_windows, sliding(3600, grace=0)), [3]),
        (lambda rows: in_windows(tumbling(3600, grace=0), rows.repartition()), [3]),
        (
            lambda rows: rows.filter(lambda it: it == NOON + 2).join(rows, lambda a, b: a - b, within=60, grace=0),
            [0, 1, 2],
        ),
    ],
)
def test_time_that_has_jumped_goes_back_with_the_windows_that_it_had_expired(steps, last):
    bound = [None]

    def build(bootstrap):
        app = App("shop", bootstrap, max_ahead=bound[0], topic_configs=ANY_TIME)
        steps(app.stream("in", timestamp=int)).to("results")
        return app

    @story
    async def jump(shop):
        await shop.admin.create_topics([NewTopic("results", 1, configs=ANY_TIME)])
        host = shop.start(build)
        await send(shop, NOON, NOON + 1)
        await read(shop, "results")
        await send(shop, NEXT_YEAR)
        before = await read(shop, "results")
        bound[0] = 3600
        await stop(host, downtime=1)
        await send(shop, NEXT_YEAR, NOON + 2)
        healed = await read(shop, "results")
        assert sorted(healed[len(before) :])[-len(last) :] == last
        host.disk = Disk(host.rng)
        await stop(host, downtime=1)
        await send(shop, NOON + 2)
        assert max((await read(shop, "results"))[len(healed) :]) >= max(last)

    jump()


@story
async def test_in_a_sorted_input_a_row_from_the_future_is_one_dead_letter(shop):
    def build(bootstrap):
        app = App("shop", bootstrap, on_undecodable=DeadLetterTopic("bad"))
        app.stream("in").to("between")
        app.stream("between", timestamp=int).group_by_key().window(tumbling(3600, grace=0)).reduce(max).to("out")
        return app

    await shop.admin.create_topics([NewTopic("between", 1), NewTopic("bad", 1)])
    await send(shop, NOON + 1, NEXT_YEAR, NOON)
    host = shop.start(build)
    assert await read(shop) == [NOON, NOON + 1]
    await stop(host, downtime=1)
    await send(shop, NOON + 2)
    assert await read(shop) == [NOON, NOON + 1, NOON + 2]
    assert await read(shop, "bad") == [NEXT_YEAR]


@story
async def test_two_instances_find_a_key_that_both_have_and_the_verdict_lasts(shop):
    hosts = [Host(shop.cluster, f"client-{it}", partial(counting, shop.cluster.bootstrap)) for it in range(2)]
    with pytest.RaisesGroup(pytest.RaisesExc(Violation, match="in both in-"), flatten_subgroups=True):
        async with trio.open_nursery() as nursery:
            for host in hosts:
                nursery.start_soon(host.run)
            await until(lambda: list(map(running, hosts)) == [1, 1], 30, "they do not share the tasks")
            await trio.sleep(5)
            for partition in range(2):
                await send(shop, 1, partition=partition)
            nursery.cancel_scope.relative_deadline = 60
    with pytest.raises(MisplacedKeys, match=r'input_keys="repartition".*streams reset shop'):
        await prepare_topics(shop.client, counting(None)._instance()._program, shop.producer)
    await prepare_topics(shop.client, counting(None, input_keys="trust")._instance()._program, shop.producer)


@pytest.mark.parametrize("newer", [0, 1])
def test_a_repartitioned_table_has_the_newest_of_each_partitions_last_rows(newer):
    def build(bootstrap):
        app = App("shop", bootstrap, input_keys="repartition")
        app.table("in", timestamp=int).to("out")
        return app

    @story
    async def gather(shop):
        await send(shop, NOON + 9, NOON + 5, partition=newer)
        await send(shop, NOON + 1, partition=1 - newer)
        shop.start(build)
        assert await read(shop) == [NOON + 1, NOON + 5]

    gather()
