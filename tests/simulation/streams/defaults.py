"""Stories about what an application without any option does with disorder, the key None and a pause."""

import json
from collections import Counter

import trio

from barnabas.client import Consumer, NewTopic
from barnabas.client.config_kinds import TOPIC
from barnabas.streams import App, session, tumbling
from barnabas.streams.operations.health import check_applications
from tests.simulation.scripted.script import until
from tests.simulation.streams.script import running, story
from tests.simulation.world.cluster import START_MS

HOUR = 3_600_000
NOON = START_MS - START_MS % HOUR - 2 * HOUR
LETTERS = "shop-dead-letters"


async def send(shop, *records, topic="in"):
    """Each is a key and a second. It waits until the instances have had time for it."""
    for key, second in records:
        await shop.producer.send(topic, b"%d" % second, key=key, timestamp=NOON + 1000 * second)
        await trio.sleep(3)


async def written(shop, topic, partitions=1):
    async with Consumer(shop.client, isolation_level="read_committed") as consumer:
        await consumer.assign({(topic, number): "earliest" for number in range(partitions)}, stop_at_end=True)
        return [record async for record in consumer]


async def finals(shop):
    found = [(json.loads(it.key), int(it.value)) for it in await written(shop, "out")]
    return [(window["key"], (window["start"] - NOON) // 1000, count) for window, count in found]


async def run(shop, build, tasks):
    host = shop.start(build)
    await until(lambda: running(host) == tasks, 60, "it does not run")
    await trio.sleep(3)
    return host


async def stop(host):
    host.downtime = 10_000
    host.process.instance.stop()
    await until(lambda: host.process is None, 10, "it does not stop")


@story
async def disorder_counts_and_a_late_record_is_kept(shop):
    def build(bootstrap):
        app = App("shop", bootstrap, quiet_after=1)
        app.stream("in").group_by(lambda _: "all").window(tumbling(60)).count().final().to("out")
        return app

    await run(shop, build, 4)
    await send(shop, (b"a", 1), (b"a", 90), (b"a", 2), (b"a", 121))
    assert await finals(shop) == [("all", 0, 2)], "a record within the grace is lost"
    assert LETTERS not in str(await check_applications(shop.admin, [("shop-status", 1)], 10))
    await send(shop, (b"a", 3))
    assert [(it.key, it.value) for it in await written(shop, LETTERS)] == [(b"all", b"3")], "a late record is lost"
    assert LETTERS in str(await check_applications(shop.admin, [("shop-status", 1)], 10))


@story
async def none_is_one_group_whichever_partition_has_its_records(shop):
    def build(bootstrap):
        app = App("shop", bootstrap, in_memory=True)
        stream = app.stream("in")
        stream.with_key.group_by(lambda key, _: key).count(name="gathered").to("wide")
        stream.repartition(key=str).group_by_key().count(name="text").to("out")
        stream.group_by_key().count(name="spread")
        return app

    await shop.admin.create_topics([NewTopic("wide", 3)])
    for _ in range(2):
        host = await run(shop, build, 6)
        for partition in (0, 1) * 3:
            await shop.producer.send("in", b"1", partition=partition)
            await trio.sleep(1)
        await stop(host)
    for topic, partitions in ("wide", 3), ("out", 1):
        results = [(it.key, it.partition, int(it.value)) for it in await written(shop, topic, partitions)]
        assert results == [(None, 0, count) for count in range(1, 13)], f"the group None is split: {results}"
    assert len(await written(shop, LETTERS)) == 12, "the group None is split"


@story
async def only_tombstones_delete_windows(shop):
    """Without `delete` in its policy, no pause makes a broker drop a row."""

    def build(bootstrap):
        app = App("shop", bootstrap, in_memory=True)
        stream = app.stream("in")
        stream.group_by_key().window(tumbling(60)).count(name="minutes").final().to("out")
        stream.group_by_key().window(session(5)).count(name="visits")
        stream.join(stream, min, within=5, name="pairs")
        return app

    for second in (1, 1000, 1001, 2000):
        host = await run(shop, build, 2)
        assert await policy_of(shop, "shop-minutes-changelog") == "compact", "a pause would delete open windows"
        await send(shop, (b"a", second))
        await stop(host)
    assert await finals(shop) == [("a", 0, 1), ("a", 960, 2)]
    for store in ("minutes", "visits", "pairs-left", "pairs-right"):
        topic = f"shop-{store}-changelog"
        assert await policy_of(shop, topic) == "compact"
        rows = {it.key: it.value for it in await written(shop, topic, 2)}
        left = Counter(value is not None for key, value in rows.items() if len(key) > 9)
        assert left[True] == 1, f"expired windows stay in {topic}"


async def policy_of(shop, topic):
    configs = (await shop.admin.describe_configs(TOPIC, [topic]))[topic]
    return next(it.value for it in configs if it.name == "cleanup.policy")


@story
async def a_late_order_is_not_called_unpaid(shop):
    def build(bootstrap):
        app = App("shop", bootstrap, quiet_after=1)
        app.stream("in").left_join(app.stream("paid"), lambda *pair: pair, within=10).to("out")
        return app

    await shop.admin.create_topics([NewTopic("paid", 2)])
    await run(shop, build, 2)
    await send(shop, (b"a", 1), (b"a", 1000), topic="paid")
    await send(shop, (b"a", 1001), (b"a", 2))
    assert [it.value for it in await written(shop, "out")] == [b"[1001,1000]"], "a paid order is called unpaid"
    assert [it.value for it in await written(shop, LETTERS)] == [b"2"]
