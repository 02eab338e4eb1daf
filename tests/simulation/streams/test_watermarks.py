"""What users are told while records wait for another application or query, or do not."""

import io
from contextlib import redirect_stdout
from unittest import mock

import trio

from barnabas.cli.streams.view import show_application
from barnabas.client import NewTopic
from barnabas.sql.rest import layouts
from barnabas.streams import App, tumbling
from barnabas.streams.operations.describe import status_of
from barnabas.streams.operations.overview import overview_of
from barnabas.streams.runtime.reporting.metrics import metrics_of
from barnabas.streams.runtime.waiting import log
from tests.simulation.scripted.script import until
from tests.simulation.sql.hosts import Host
from tests.simulation.streams.script import story, tasks
from tests.simulation.streams.test_losses import stop
from tests.support.sql import engines


def writing(bootstrap):
    app = App("first", bootstrap)
    app.stream("in").to("between")
    return app


def reading(bootstrap, **options):
    app = App("second", bootstrap, wait_for_backlog=False, quiet_after=5)
    app.stream("between", **options).group_by_key().window(tumbling(1, grace=0)).count().final().to("out")
    return app


async def send(shop, partition, *seconds):
    for second in seconds:
        await shop.producer.send("in", b"1", key=b"a", timestamp=1000 * second, partition=partition)


async def start_writer(shop):
    await shop.admin.create_topics([NewTopic("between", 1)])
    await send(shop, 0, 100, 200)
    await send(shop, 1, 61)
    writer = shop.start(writing)
    await until(lambda: [it.stream_time for it in tasks(writer)] == [200_000, 61_000], 30, "it does not copy")
    return writer


@story
async def test_describe_and_the_metrics_show_the_watermark_and_what_holds_it(shop):
    await stop(await start_writer(shop))
    await send(shop, 1, 62)
    reader = shop.start(reading, written_by="first")

    async def described():
        deployment, instances = await status_of(shop.admin, "second")
        with redirect_stdout(io.StringIO()) as out:
            show_application(overview_of("second", deployment, instances, 0), as_json=False)
        return "1970-01-01T00:01:00Z the task of in-1 in first" in " ".join(out.getvalue().split())

    await until(lambda: any(it.waits_for for it in tasks(reader)), 30, "it does not wait")
    await engines.until(described)
    instance = reader.process.instance
    page = metrics_of(instance.status(), instance.counts).render().decode()
    assert 'watermark_seconds{partition="0",sub_topology="between"} 60.999' in page
    assert 'watermark_held{partition="0",sub_topology="between"} 1' in page
    shop.start(writing)
    await until(lambda: [(it.watermark, it.held_by) for it in tasks(reader)] == [(200_000, "")], 30, "it still waits")


@story
async def test_late_records_lead_to_the_writer_that_is_not_named(shop):
    await start_writer(shop)
    await send(shop, 1, 62)
    with mock.patch.object(log, "warning") as warning:
        shop.start(reading)
        await until(lambda: mock.call(mock.ANY, "between", "first") in warning.mock_calls, 30, "it names no writer")


@story
async def test_queries_say_that_they_wait_for_a_paused_one_or_join_an_aggregate(shop):
    async def session(sql):
        await sql.run(f"SET 'auto.offset.reset' = 'earliest'; {engines.ORDERS.replace('=3', '=1')}")
        await sql.run(f"PAUSE {await sql.start(engines.TOTALS)};")
        await sql.order(tea=1)
        join = "SELECT o.product, total FROM orders o JOIN totals t ON o.product = t.product EMIT CHANGES;"
        paused, inexact = (it["message"] for it in (await sql.run(f"CREATE STREAM joined AS {join}"))["warnings"])
        assert ("before TOTALS is paused" in paused, "depend on speed" in inexact) == (True, True)

        async def holder():
            described = (await sql.run("DESCRIBE joined EXTENDED;"))["sourceDescription"]
            return any("CTAS_TOTALS" in it["heldBy"] for it in described["watermarks"])

        await engines.until(holder)
        async with sql.query(join) as rows, trio.open_nursery() as reader:
            assert paused.encode() in layouts.Messages(rows).first()[0]
            reader.start_soon(engines.take, rows, 1)
            await until(lambda: rows.held, 30, "the push query does not wait")
            assert (await sql.run(f"EXPLAIN {rows.id};"))["queryDescription"]["watermarks"][0]["heldBy"]
            return await sql.run("RESUME ALL;")

    server = Host(shop.cluster, "client-0")
    async with trio.open_nursery() as nursery:
        nursery.start_soon(server.run)
        await until(lambda: server.engine, 30, "the server does not start")
        assert await server.ask(session)
        nursery.cancel_scope.cancel()
