"""Push queries, pull queries on streams and on topics that nobody has declared, and PRINT."""

import os

import pytest

from barnabas.client import Producer
from barnabas.sql.engine.refusals import Refused
from barnabas.sql.engine.transient import troubles
from barnabas.sql.errors import SqlError
from barnabas.sql.functions import LIMITS
from tests.support.sql.engines import ORDERS, take
from tests.support.waiting import eventually

EARLIEST = "SET 'auto.offset.reset'='earliest';"


async def test_a_push_query_sees_what_follows_its_start_and_leaves_nothing(server, tmp_path):
    async with server() as sql:
        await sql.run(ORDERS)
        await sql.order(old=5)
        before = await sql.topics()
        async with sql.query("SELECT qty, COUNT(*) FROM orders GROUP BY qty EMIT CHANGES LIMIT 3;") as rows:
            await sql.order(tea=5, jam=5, gin=7)
            assert (sorted(await take(rows)), rows.ending) == ([(5, 1), (5, 2), (7, 1)], "Limit Reached")
        assert (await sql.topics(), await sql.engine.context.own.admin.list_groups()) == (before, [])
    eventually(lambda: [name for _, _, names in os.walk(tmp_path) for name in names] == ["lock"])


async def test_a_push_query_runs_its_subqueries_over_all_partitions(server):
    async with server(is_server=False) as sql:
        await sql.run(ORDERS + EARLIEST)
        await sql.order(tea=5, jam=5, gin=7, rum=8, oil=7)
        text = "WITH d AS (SELECT DISTINCT qty FROM orders) SELECT COUNT(*), COUNT(DISTINCT qty % 2) FROM d"
        assert (await sql.rows(f"{text} EMIT CHANGES LIMIT 3;"))[-1] == (3, 2)


async def test_a_push_query_joins_new_records_with_the_whole_table(server):
    async with server(is_server=False) as sql:
        await sql.run(
            """CREATE TABLE sizes (qty INT PRIMARY KEY, size STRING)
               WITH (kafka_topic='sizes', value_format='JSON', partitions=3);
            INSERT INTO sizes VALUES (1, 'small'); INSERT INTO sizes VALUES (9, 'large');"""
            + ORDERS
        )
        async with sql.query("SELECT product, size FROM orders o JOIN sizes s ON o.qty = s.qty EMIT CHANGES;") as rows:
            await sql.order(tea=1, gin=2, jam=9)
            assert sorted(await take(rows, 2)) == [("jam", "large"), ("tea", "small")]


async def test_a_reader_that_stands_still_holds_back_only_its_own_query(server, barnabas):
    async with server(is_server=False) as sql:
        await sql.run(ORDERS + EARLIEST)
        async with Producer(barnabas.bootstrap) as producer:
            await producer.send_columns("orders", [b'{"qty": %d}' % number for number in range(20_000)])
        text = "SELECT qty FROM orders EMIT CHANGES;"
        async with sql.query(text) as slow, sql.query(text) as quick:
            first = await take(slow, 1)
            assert len(await take(quick, 20_000)) == 20_000 > 4 * len(first)
            assert sorted(first + await take(slow, 20_000 - len(first))) == [(number,) for number in range(20_000)]


async def test_open_queries_are_limited_listed_and_terminated(server):
    async with server({"ksql.max.concurrent.push.queries": 1}, is_server=False) as sql:
        await sql.run(ORDERS)
        async with sql.query("SELECT * FROM orders EMIT CHANGES;") as rows:
            with pytest.raises(Refused, match="1 open push queries"):
                await sql.rows("SELECT * FROM orders;")
            assert [each["id"] for each in (await sql.run("SHOW QUERIES;"))["queries"]] == [rows.id]
            await sql.run(f"TERMINATE {rows.id};")
            assert (await take(rows), rows.ending) == ([], "Query Terminated")
        assert await sql.rows("SELECT * FROM orders;") == []


async def test_a_push_query_ends_when_its_topic_is_deleted(server):
    async with server(is_server=False) as sql:
        await sql.run(ORDERS)
        async with sql.query("SELECT * FROM orders EMIT CHANGES;") as rows:
            await sql.run("DROP STREAM orders DELETE TOPIC;")
            with pytest.raises(SqlError, match="topic orders does not exist"):
                await take(rows)


@pytest.mark.barnabas(topics={"clicks": 2})
async def test_a_topic_that_nobody_has_declared_is_read_to_its_committed_end(server, barnabas):
    async with Producer(barnabas.bootstrap, transactional_id="clicks") as producer:
        async with producer.transaction():
            for value in (b'{"page": "a", "ms": 3}', b'{"page": "b", "ms": 4}', b'{"page": "c"}', b"{oops"):
                await producer.send("clicks", value)
        await producer.begin_transaction()
        await producer.send("clicks", b'{"page": "aborted"}')
        await producer.abort_transaction()
    async with server(is_server=False) as sql:
        with pytest.raises(SqlError, match=r"topic clicks, partition .* not JSON"):
            await sql.rows("SELECT page, ms FROM CLICKS;")
        await sql.run("SET 'ksql.fail.on.deserialization.error'='false';")
        async with sql.query("SELECT page, ms FROM CLICKS;") as rows:
            assert sorted(await take(rows)) == [("a", 3), ("b", 4), ("c", None)]
            assert (rows.skipped, "topic clicks, partition" in rows.first_trouble) == (1, True)
        with pytest.raises(SqlError, match="NOWHERE"):
            await sql.rows("SELECT * FROM nowhere;")
        with pytest.raises(SqlError, match="Did you mean clicks"):
            await sql.rows("SELECT * FROM klicks;")
        with pytest.raises(SqlError, match="Did you mean clicks"):
            await sql.run("CREATE STREAM s (n INT) WITH (kafka_topic='Clicks', value_format='JSON');")
        fields = (await sql.run("DESCRIBE clicks;"))["sourceDescription"]["fields"]
        assert {each["name"] for each in fields} == {"ROWKEY", "PAGE", "MS"}


@pytest.mark.barnabas(settings={"log.retention.ms": -1})
async def test_print_shows_every_second_record_up_to_its_limit(server):
    async with server(is_server=False) as sql:
        await sql.run(ORDERS.replace("=3", "=1"))
        await sql.run("".join(f"INSERT INTO orders (rowtime, qty) VALUES (1500, {qty});" for qty in range(6)))
        assert [line for (line,) in await sql.rows("PRINT 'orders' FROM BEGINNING INTERVAL 2 LIMIT 2;")] == [
            "Value format: JSON",
            'rowtime: 1970/01/01 00:00:01.500 Z, key: <null>, value: {"QTY":0}, partition: 0',
            'rowtime: 1970/01/01 00:00:01.500 Z, key: <null>, value: {"QTY":2}, partition: 0',
        ]
        with pytest.raises(SqlError, match="Did you mean orders"):
            await sql.rows("PRINT 'oders';")


@pytest.mark.parametrize("text", ["SELECT * FROM orders EMIT CHANGES;", "PRINT orders;"])
async def test_a_query_ends_rather_than_miss_a_new_partition(server, monkeypatch, text):
    monkeypatch.setattr(troubles, "_CHECK_INTERVAL", 0)
    async with server(is_server=False) as sql:
        await sql.run(ORDERS)
        async with sql.query(text) as rows:
            await sql.engine.context.own.admin.create_partitions({"orders": 4})
            with pytest.raises(SqlError, match="more partitions"):
                await take(rows)


async def test_a_pattern_that_is_slow_for_each_row_ends_its_query(server, barnabas, monkeypatch):
    async with server(is_server=False) as sql:
        monkeypatch.setattr(LIMITS, "regex_seconds", 0.01)
        await sql.run("CREATE STREAM lines (line STRING) WITH (kafka_topic='lines', format='KAFKA', partitions=1);")
        async with Producer(barnabas.bootstrap) as producer:
            await producer.send_columns("lines", [b"a" * 200 + b"!"] * 50)
        with pytest.raises(SqlError, match="too slow for one row after another"):
            await sql.rows("SELECT REGEXP_EXTRACT('(a|aa)+$', line) FROM lines;")
        assert len(await sql.rows("SELECT * FROM lines;")) == 50
