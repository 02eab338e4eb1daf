"""Inputs that other producers have placed, or that retention has trimmed."""

import re
from functools import wraps
from unittest import mock

import pytest
import trio

from barnabas.client import Consumer, Producer
from barnabas.client.partitioner import BY_NAME
from barnabas.sql.errors import SqlError
from barnabas.sql.functions import LIMITS
from barnabas.sql.reports import blocks_of
from barnabas.sql.rest.layouts import Lines
from barnabas.sql.rest.values import trouble_text
from tests.simulation.replays.fleets import without_thread
from tests.simulation.scripted import script
from tests.simulation.sql.hosts import Host
from tests.simulation.streams.script import story
from tests.support.sql.engines import ORDERS, TOTALS, take, until

KEYS = [f"k{number}" for number in range(12)]
KSQLDB = "SET 'barnabas.sql.dialect'='ksqldb';"


def on_server(test, settings=()):
    async def session(sql):
        await sql.run(f"SET 'auto.offset.reset'='earliest'; {ORDERS}")
        await test(sql)
        return True

    @wraps(test)
    async def run(shop):
        server = Host(shop.cluster, "client-0", {"ksql.logging.processing.topic.auto.create": True, **dict(settings)})
        async with trio.open_nursery() as nursery:
            nursery.start_soon(server.run)
            await script.until(lambda: server.engine, 30, "the server does not start")
            with mock.patch("trio.to_thread.run_sync", without_thread):
                assert await server.ask(session)
            nursery.cancel_scope.cancel()

    return story(run)


async def fill(sql, partitioner="murmur2"):
    async with Producer(sql.engine.context.own.cluster, partitioner=partitioner) as producer:
        for key in KEYS:
            await producer.send("orders", b'{"qty":1}', key=key.encode())


@on_server
async def test_inserted_rows_follow_the_partitioner_of_their_topic_or_else_of_its_partner(sql):
    await fill(sql, "consistent")
    await sql.run(ORDERS.replace("orders", "refunds"))
    await sql.run("CREATE STREAM j AS SELECT * FROM orders o JOIN refunds r WITHIN 1 HOUR ON o.product = r.product;")
    for name in ("orders", "refunds"):
        await sql.run("".join(f"INSERT INTO {name} VALUES ('{key}', 2);" for key in KEYS))
        rows = await sql.rows(f"SELECT product, ROWPARTITION AS p FROM {name} WHERE qty = 2;")
        assert dict(rows) == {key: BY_NAME["consistent"]("", key.encode(), 3) for key in KEYS}


@on_server
async def test_an_unknown_partitioner_is_described_and_refuses_inserts(sql):
    await fill(sql, lambda *_: 0)
    await sql.run(KSQLDB + TOTALS)

    async def warns():
        return "No one known partitioner" in str(list(blocks_of(await sql.run("DESCRIBE totals EXTENDED;"))))

    await until(warns)
    with pytest.raises(SqlError, match="could miss its key's partition"):
        await sql.order(tea=1)
    await sql.run("SET 'barnabas.sql.input.keys'='trust';")
    await sql.order(tea=1)


@on_server
async def test_rows_that_were_deleted_before_a_query_read_them_are_counted_and_logged(sql):
    await fill(sql)
    await sql.run(TOTALS)
    await sql.until_rows("SELECT total FROM totals;", [(1,)] * len(KEYS))
    await sql.run("PAUSE ALL;" + TOTALS.replace("CREATE", "CREATE OR REPLACE"))  # which ends the open fetch
    await fill(sql)
    await sql.engine.context.own.admin.delete_records({("orders", number): -1 for number in range(3)})
    await sql.run("RESUME ALL;")

    async def told():
        steps = (await sql.run("DESCRIBE totals EXTENDED;"))["sourceDescription"]["skippedRows"]
        entries = str(await sql.rows("SELECT message FROM ksql_processing_log;"))
        return [it["missed"] for it in steps], entries.count("deleted before they were read")

    await until(told, ([len(KEYS)], 3))


@on_server
async def test_a_push_query_and_print_say_that_records_were_deleted_before_they_read_them(sql):
    assign = Consumer.assign

    async def too_late(consumer, places, **options):
        await assign(consumer, {it: 0 if it[0] == "orders" else at for it, at in places.items()}, **options)

    await fill(sql, lambda *_: 0)
    await sql.engine.context.own.admin.delete_records({("orders", 0): 5})
    for function, is_told in (assign, False), (too_late, True):
        with mock.patch.object(Consumer, "assign", function):
            async with sql.query("SELECT product FROM orders EMIT CHANGES LIMIT 1;") as rows:
                (layout := Lines(rows)).first()
                assert await take(rows) == [("k5",)]
            lines = await sql.rows("PRINT orders FROM BEGINNING LIMIT 1;")
        assert ("Records of orders were deleted" in trouble_text(rows)) == is_told
        assert ("Records of orders were deleted" in layout.untold()) == is_told
        assert ("offsets 0 to 4 of partition 0 were deleted" in lines[0][0]) == is_told


@on_server
async def test_a_query_names_the_limits_of_its_aggregates(sql):
    calls = "COLLECT_LIST(qty) a, ARRAY_LENGTH(COLLECT_SET(qty)) b, HISTOGRAM('x') c, ATTR(qty) d"
    select = f"SELECT product, {calls} FROM orders GROUP BY product EMIT CHANGES;"
    with mock.patch.object(LIMITS, "collect_set", 7):
        assert not (await sql.run(f"CREATE TABLE exact AS {select}"))["warnings"]
        created = await sql.run(f"{KSQLDB} CREATE TABLE t AS {select}")
        async with sql.query(select) as rows:
            for text in rows.caution, str(created["warnings"]):
                found = dict(re.findall(r"(\w+) keeps at most (\S+)", text))
                assert found == {"COLLECT_LIST": "1,000", "COLLECT_SET": "7", "HISTOGRAM": "1,000"}
    async with sql.query("SELECT b, ATTR(d) FROM t GROUP BY b EMIT CHANGES;") as rows:
        assert "ATTR keeps at most 1,000" in rows.caution


@on_server
async def test_a_full_collection_is_reported_and_the_other_columns_go_on(sql):
    select = "SELECT product, COLLECT_LIST(qty) a, COUNT(*) n FROM orders GROUP BY product EMIT CHANGES"
    told = "COLLECT_LIST has reached its limit of 2 values"

    async def is_logged():
        return told in str(await sql.rows("SELECT message FROM ksql_processing_log;"))

    with mock.patch.object(LIMITS, "collect_list", 2):
        await sql.run(f"{KSQLDB} CREATE TABLE t AS {select};")
        for qty in 1, 2, 3:
            await sql.run(f"INSERT INTO orders (product, qty) VALUES ('tea', {qty});")
        await sql.until_rows("SELECT * FROM t;", [("tea", [1, 2], 3)])
        await until(is_logged)
        async with sql.query(select.replace("EMIT", "HAVING COUNT(*) = 3 EMIT") + " LIMIT 1;") as rows:
            assert await take(rows) == [("tea", [1, 2], 3)]
        assert told in trouble_text(rows)
        assert rows.skipped == 0


@on_server
async def test_grouping_a_windowed_table_raises_no_doubt_about_its_partitioner(sql):
    await fill(sql)
    await sql.run("CREATE TABLE w AS SELECT product, COUNT(*) n FROM orders WINDOW SESSION (1 DAY) GROUP BY product;")
    await sql.until_rows("SELECT n FROM w;", [(1,)] * len(KEYS))
    async with sql.query(f"SELECT n FROM w GROUP BY n HAVING COUNT(*) = {len(KEYS)} EMIT CHANGES LIMIT 1;") as rows:
        assert await take(rows) == [(1,)]
        assert not trouble_text(rows)
