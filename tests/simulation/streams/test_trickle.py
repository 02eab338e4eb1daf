"""What applications, queries and connectors cost while little or nothing arrives. The limits have a tenth to spare."""

from functools import partial
from statistics import mean

import pytest
import trio
from msgspec.structs import replace

from barnabas.client import Consumer, NewTopic
from barnabas.client.admin import BROKER, Admin
from barnabas.streams import App
from tests.simulation.connect import connectors
from tests.simulation.connect.hosts import Host as ConnectHost
from tests.simulation.scripted.script import until
from tests.simulation.sql.test_inputs import fill, on_server
from tests.simulation.streams.script import counting, running, story
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import WRITE_CACHING
from tests.simulation.world.costs import costs_of
from tests.support.sql.engines import TOTALS

RECORDS = 20


async def idle_minute():
    await trio.sleep(60)
    with costs_of("client-0") as costs:
        await trio.sleep(60)
    assert not costs.requests.keys() & {"END_TXN", "OFFSET_COMMIT"}
    return costs


def joining(bootstrap, **options):
    app = App("shop", bootstrap, **options)
    app.stream("in", value=str).left_join(app.table("names", value=str), lambda value, _: value).to("out")
    return app


async def started(shop, build):
    await shop.admin.create_topics([NewTopic("names", 2)])
    host = shop.start(build)
    await until(lambda: running(host) == 2, 10, "it does not run")
    await shop.send()
    await shop.results(1)
    return host


@story
async def test_an_idle_application(shop):
    await started(shop, counting)
    (await idle_minute()).check(requests=62, wakeups=330)


@story
async def test_an_instance_at_rest_answers_at_once_and_lets_another_join(shop):
    host = await started(shop, counting)
    await trio.sleep(40.3)
    with trio.fail_after(0.3):
        await shop.send()
        await shop.counted(2)
    await trio.sleep(30)
    other = shop.start()
    await until(lambda: running(host) == running(other) == 1, 8, "the tasks are not shared")
    assert (await idle_minute()).requests["HEARTBEAT"] == 60


@partial(on_server, settings={"ksql.streams.session.timeout.ms": 10_000})
async def test_idle_queries(sql):
    await sql.run(TOTALS)
    await sql.run("CREATE STREAM c AS SELECT * FROM orders;")
    await sql.run("CREATE STREAM j AS SELECT o.product, total FROM c o JOIN totals t ON o.product = t.product;")
    await sql.run(
        "CREATE TABLE w AS SELECT product, COUNT(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY product;"
    )
    await fill(sql)
    (await idle_minute()).check(requests=240, wakeups=1300)


@on_server
async def test_a_server_stops_looking_for_truncations_when_nobody_asks(sql):
    await sql.run(
        "CREATE SOURCE TABLE t (k STRING PRIMARY KEY, qty INT) WITH (kafka_topic='orders', value_format='JSON');"
    )
    await fill(sql)
    await sql.until_rows("SELECT qty FROM t WHERE k = 'k0';", [(1,)])
    assert not (await idle_minute()).requests["OFFSET_FETCH"]


@story
async def test_connectors_with_few_records_and_with_none(shop):
    async def create(herder):
        await herder.put("source", {"name": "source", "connector.class": "Numbers", "offsets.storage.topic": "own"})
        await herder.put("sink", {"name": "sink", "connector.class": "Store", "topics": connectors.TOPIC})
        return True

    outside = connectors.Outside()
    outside.ends_at = 30
    host = ConnectHost(shop.cluster, "client-0", connectors.plugins_for(outside), is_calm=True)
    await shop.admin.create_topics([NewTopic(connectors.TOPIC, 1)])
    async with trio.open_nursery() as nursery:
        nursery.start_soon(host.run)
        await until(lambda: host.herder, 30, "the worker does not start")
        assert await host.ask(create)
        await trio.sleep(15)
        with costs_of("client-0") as busy:
            await trio.sleep(10)
        assert busy.requests["END_TXN"]
        assert not busy.requests["API_VERSIONS"], "it connects anew to store offsets"
        costs = await idle_minute()
        assert outside.stored == outside.everything()
        nursery.cancel_scope.cancel()
    costs.check(requests=205, wakeups=1750)


@pytest.mark.parametrize(("build", "requests", "wakeups"), [(counting, 5.7, 27), (joining, 6.3, 34)])
def test_a_small_transaction(build, requests, wakeups):
    @story
    async def trickle(shop):
        await started(shop, build)
        await trio.sleep(5)
        with costs_of("client-0") as costs:
            for _ in range(RECORDS):
                await shop.producer.send("in", b"value", key=b"key")
                await trio.sleep(0.5)
        assert costs.requests["END_TXN"] == RECORDS
        costs.check(requests=requests * RECORDS, wakeups=wakeups * RECORDS)

    trickle()


@story
async def test_a_live_join_asks_for_its_ends_once_for_each_commit_and_no_later_for_that(shop):
    async def send():
        for _ in range(300):
            await shop.producer.send_soon("in", b"%f" % trio.current_time(), key=b"key")
            await trio.sleep(0.01)

    for manager in map(replicas_of, shop.cluster.brokers):  # the delay must be the application's, and not the disk's
        manager.config = replace(manager.config, syncs_only_replica=False)
    await Admin(shop.client).alter_configs(BROKER, {"": {WRITE_CACHING: "true"}})
    await started(shop, joining)
    await trio.sleep(5)
    async with Consumer(shop.client, isolation_level="read_committed") as consumer, trio.open_nursery() as nursery:
        await consumer.assign({("out", 0): "latest"})
        nursery.start_soon(send)
        with costs_of("client-0") as costs:
            delays = [-float((await anext(consumer)).value.strip(b'"')) + trio.current_time() for _ in range(300)]
    assert mean(delays) < 0.087  # as with a look every 25 ms
    assert costs.requests["LIST_OFFSETS"] <= 1.2 * costs.requests["END_TXN"]
