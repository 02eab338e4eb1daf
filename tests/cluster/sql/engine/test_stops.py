"""A record that a query cannot process stops that query, until a statement says what becomes of it."""

import time

import pytest

from barnabas.client import Consumer, Producer
from barnabas.sql.engine.refusals import Refused
from barnabas.sql.errors import SqlError
from barnabas.sql.reports import blocks_of
from tests.support.sql.engines import ORDERS, TOTALS, until

pytestmark = pytest.mark.barnabas(settings={"group.initial.rebalance.delay.ms": 0, "log.retention.ms": -1})
WAITING = "SET 'barnabas.sql.pull.wait.for.input'='true';"


async def write(sql, *values, topic="orders", key=b"tea"):
    async with Producer(sql.engine.context.own.cluster) as producer:
        for value in values:
            await producer.send(topic, value, key=key, partition=0)


async def records_of(sql, topic):
    async with Consumer(sql.engine.context.own.cluster) as consumer:
        await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
        return [record async for record in consumer]


async def stop_of(sql, id):
    async def look():
        return next(it for it in (await sql.run("SHOW QUERIES;"))["queries"] if it["id"] == id).get("stop")

    async def has_stopped():
        return await look() is not None

    await until(has_stopped)
    return await look()


async def test_a_record_stops_only_its_query_until_it_is_skipped(server):
    async with server() as sql:
        await sql.run(ORDERS)
        await write(sql, b'{"qty": 10.0}', b'{"qty": 19.99}', b'{"qty": ""}', b'{"qty": 5}')
        id = await sql.start(TOTALS)
        await sql.run("CREATE TABLE counts AS SELECT product, COUNT(*) AS n FROM orders GROUP BY product;")
        stop = await stop_of(sql, id)
        assert (stop["topic"], stop["partition"], stop["offset"]) == ("orders", 0, 1)
        assert "QTY: 19.99 has a fraction" in stop["reason"]
        assert (stop["key"], stop["value"]) == ("tea", '{"qty": 19.99}')
        for text in ("SHOW QUERIES;", f"EXPLAIN {id};", "DESCRIBE totals EXTENDED;"):
            shown = "\n".join(map(str, blocks_of(await sql.run(text))))
            assert stop["skip"] in shown
            assert stop["value"] in shown
        await sql.until_rows("SELECT n FROM counts;", [(4,)])
        with pytest.raises(Refused, match="has stopped at a record"):
            await sql.rows("SELECT * FROM totals;")
        assert [run.restarts for run in sql.engine.context.supervisor.runs.values()] == [0, 0]
        await sql.run(WAITING + stop["skip"])
        assert await sql.rows("SELECT total FROM totals;") == [(15,)]
        await write(sql, b"no JSON")
        assert (await stop_of(sql, id))["offset"] == 4


async def test_dead_letters_take_such_records_on_every_server_and_after_a_restart(server):
    async with server() as one, server() as other:
        await one.run(ORDERS)
        id = await one.start("CREATE STREAM shares AS SELECT product, 12 / qty AS share FROM orders;")
        await write(one, b'{"qty": 4}', b'{"qty": 0}', b'{"qty": 6}')
        stop = await stop_of(other, id)
        assert stop == await stop_of(one, id)
        await other.run(stop["deadLetters"])
        await one.until_rows("SELECT share FROM shares;", [(3,), (2,)])
    async with server() as sql:
        await write(sql, b'{"qty": "many"}', b'{"qty": 1}')
        await sql.until_rows("SELECT share FROM shares;", [(3,), (2,), (12,)])
        letters = await records_of(sql, f"orders-{id}-dead-letters")
        assert [it.value for it in letters] == [b'{"qty": 0}', b'{"qty": "many"}']


async def test_a_record_behind_a_repartition_is_skipped_without_a_trace(server):
    async with server() as sql:
        await sql.run("CREATE STREAM s (shop STRING, n INT) WITH (kafka_topic='s', value_format='JSON', partitions=1);")
        await write(sql, *(b'{"shop": "a", "n": %d}' % n for n in (4, -4, 2)), topic="s")
        id = await sql.start(
            "SET 'cache.max.bytes.buffering'='0';"
            "CREATE TABLE shares AS SELECT shop, 12 / SUM(n) AS share, COUNT(*) AS n FROM s GROUP BY shop;"
        )
        stop = await stop_of(sql, id)
        assert stop["topic"].endswith("-repartition")
        await sql.run(WAITING + stop["skip"])
        assert await sql.rows("SELECT share, n FROM shares;") == [(2, 2)]


async def test_the_statement_refuses_what_would_lose_or_repeat_records(server):
    async with server() as sql:
        id = await sql.start(ORDERS + TOTALS)
        old = await sql.start("SET 'barnabas.sql.dialect'='ksqldb'; CREATE STREAM copy AS SELECT * FROM orders;")
        for query, given, why in [
            (id, "SKIP_RECORD='orders:0:0'", "has no such record"),
            (id, "SKIP_RECORD='orders:9:0'", "has no such record"),
            (id, "SKIP_RECORD='other:0:0'", "does not read"),
            (id, "SKIP_RECORD=7", "topic:partition:offset"),
            (id, "DEAD_LETTER_TOPIC='orders'", "a topic of its own"),
            (id, "DEAD_LETTER_TOPIC='TOTALS'", "a topic of its own"),
            (id, "DEAD_LETTER_TOPIC='__consumer_offsets'", "read-only"),
            (id, "SKIP='orders:0:0'", "either SKIP_RECORD or DEAD_LETTER_TOPIC"),
            (old, "DEAD_LETTER_TOPIC='bad'", "stops at no record"),
        ]:
            with pytest.raises(SqlError, match=why):
                await sql.run(f"ALTER QUERY {query} WITH ({given});")


async def test_queries_for_a_client_end_with_the_error_unless_they_may_skip(server):
    async with server() as sql:
        await sql.run(ORDERS + "SET 'auto.offset.reset'='earliest';")
        await write(sql, b'{"qty": 1}', b'{"qty": "many"}', b'{"qty": 0}')
        for end in ("", "EMIT CHANGES"):
            with pytest.raises(SqlError, match=r"topic orders, partition 0, offset 1: .*QTY: .*many"):
                await sql.rows(f"SELECT qty FROM orders {end};")
        await sql.run("SET 'ksql.fail.on.deserialization.error'='false';" + TOTALS)
        assert await sql.rows("SELECT qty FROM orders;") == [(1,), (0,)]
        await sql.until_rows("SELECT total FROM totals;", [(1,)])
        with pytest.raises(SqlError, match="offset 2"):
            await sql.rows("SELECT 1 / qty FROM orders;")


async def test_late_and_future_rows_become_dead_letters_that_go_with_their_query(server):
    async with server() as sql:
        await sql.run(
            "SET 'barnabas.sql.max.ahead.ms'='60000'; SET 'barnabas.sql.wait.for.backlog'='false';"
            "CREATE STREAM s (k INT, t BIGINT)"
            " WITH (kafka_topic='s', value_format='JSON', partitions=1, timestamp='t');"
        )
        for at in (5000, int(time.time() + 7200) * 1000, 1000, 5002):
            await sql.run(f"INSERT INTO s (k, t) VALUES (1, {at});")
        id = await sql.start(
            "CREATE TABLE counts AS SELECT k, COUNT(*) AS n FROM s"
            " WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY k;" + WAITING
        )
        assert await sql.rows("SELECT n FROM counts;") == [(2,)]
        described = (await sql.run(f"EXPLAIN {id};"))["queryDescription"]
        assert sum(it["late"] + it["unreadable"] for it in described["skippedRows"]) == 2
        assert len(await records_of(sql, described["deadLetterTopic"])) == 2
        await sql.run("DROP TABLE counts;")
        assert described["deadLetterTopic"] not in await sql.topics()


async def test_a_pull_query_guesses_from_all_records(server, monkeypatch):
    monkeypatch.setattr("barnabas.sql.engine.facts.SAMPLE", 4)
    async with server() as sql:
        await sql.run(ORDERS.replace("STREAM orders", "STREAM declared"))
        usual = [b'{"price": 10, "wei": 1, "rate": 1.5, "code": 7}'] * 5
        odd = b'{"price": 19.99, "wei": 32000000000000000000, "rate": 1.000000000000000001, "code": "x", "rare": 5}'
        await write(sql, *usual, odd, b'{"price": ""}', *usual)
        [row] = await sql.rows("SELECT * FROM orders WHERE price > 10;")
        assert list(map(str, row[1:])) == ["19.99", "32000000000000000000", "1.000000000000000001", "x", "5"]
        assert await sql.rows("SELECT wei FROM orders WHERE price IS NULL;") == [(None,)]
        for condition in ("code > '10'", "code BETWEEN '1' AND '9'", "GREATEST(code, '1') = '7'"):
            with pytest.raises(SqlError, match="CODE cannot be sorted or compared without a cast"):
                await sql.rows(f"SELECT code FROM orders WHERE {condition};")
        assert await sql.rows("SELECT code FROM orders WHERE CAST(code AS STRING) = 'x';") == [("x",)]


@pytest.mark.parametrize(
    ("later", "reason"),
    [
        (b'{"id": 2.5}', "ID: a fraction does not fit the guessed type BIGINT"),
        (b'{"id": 2, "refund": 5}', "refund"),
        (b'{"id": 2, "name": 5}', "NAME has a number"),
    ],
)
async def test_a_stored_guess_keeps_a_value_or_stops(server, later, reason):
    async with server() as sql:
        await sql.run(ORDERS.replace("STREAM orders", "STREAM declared") + WAITING)
        await write(sql, b'{"id": 1, "total": 10, "name": "a"}')
        id = await sql.start("CREATE STREAM copy AS SELECT * FROM orders;")
        await sql.run("CREATE STREAM parts AS SELECT rowkey, id, total / 4 AS part FROM orders WHERE name = 'a';")
        await sql.run("CREATE STREAM others AS SELECT * FROM orders WHERE rowkey = 'other';")
        await write(sql, b'{"id": 3, "total": 20, "name": "a"}')
        assert repr(await sql.rows("SELECT id, part FROM parts;")) == "[(1, 2.5), (3, 5.0)]"
        await write(sql, later)
        assert reason in (await stop_of(sql, id))["reason"]
        assert await sql.rows("SELECT * FROM others;") == []
