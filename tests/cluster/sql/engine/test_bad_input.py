"""Rows that a query leaves out, and keys that stop it."""

import time

import pytest

from barnabas.client import Producer
from barnabas.sql.engine.refusals import Refused
from barnabas.sql.errors import SqlError
from barnabas.sql.reports import blocks_of
from tests.support.sql.engines import KSQLDB, ORDERS, TOTALS, take, until

pytestmark = pytest.mark.barnabas(settings={"group.initial.rebalance.delay.ms": 0, "log.retention.ms": -1})
EARLIEST = "SET 'auto.offset.reset'='earliest';"
CURE = "SET 'barnabas.sql.input.keys'='repartition';"


async def test_late_future_and_keyless_rows_are_counted_and_logged(server):
    select = "SELECT k, COUNT(*) AS n FROM s WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) GROUP BY k"
    soon = int(time.time() + 7200) * 1000
    async with server(KSQLDB | {"ksql.logging.processing.topic.auto.create": True}) as sql:
        await sql.run(
            f"{EARLIEST} SET 'barnabas.sql.max.ahead.ms'='60000'; SET 'barnabas.sql.wait.for.backlog'='false';"
            " CREATE STREAM s (k INT, t BIGINT)"
            " WITH (kafka_topic='s', value_format='JSON', partitions=1, timestamp='t');"
        )
        for row in ("1, 5000", f"1, {soon}", "1, 1000", "NULL, 5001", "1, 5002"):
            await sql.run(f"INSERT INTO s (k, t) VALUES ({row});")
        id = await sql.start(f"CREATE TABLE counts AS {select};")
        await sql.until_rows("SELECT n FROM counts;", [(2,)])
        described = await sql.run("DESCRIBE counts EXTENDED;")
        steps = described["sourceDescription"]["skippedRows"]
        assert all(any(step[kind] for step in steps) for kind in ("late", "unreadable", "null"))
        for entity in (described, await sql.run(f"EXPLAIN {id};")):
            assert "Rows that were skipped, have failed, came out of order or found no partner:" in blocks_of(entity)

        async def is_all_logged():
            entries = str(await sql.rows("SELECT message FROM ksql_processing_log;"))
            return all(why in entries for why in ("in the future", "has closed", "GROUP BY gives NULL"))

        await until(is_all_logged)
        async with sql.query(f"{select} EMIT CHANGES LIMIT 2;") as rows:
            assert (await take(rows), rows.skipped) == ([(1, 1), (1, 2)], 3)


@pytest.mark.costly
async def test_misplaced_keys_stop_each_kind_of_query_with_a_cure_that_works(server):
    push = "SELECT SUM(qty) FROM orders GROUP BY product EMIT CHANGES LIMIT 5;"
    async with server(KSQLDB) as sql:
        await sql.run(EARLIEST + ORDERS)
        async with sql.query(push) as rows, Producer(sql.engine.context.own.cluster) as producer:
            for at, qty in enumerate([1, 1, 1, 1, 7]):
                await producer.send("orders", b'{"qty":%d}' % qty, key=b"tea", partition=at % 3, timestamp=at)
            with pytest.raises((Refused, SqlError), match=CURE):
                await take(rows)
        assert (await sql.rows(push))[-1] == (11,)
        id = await sql.start(TOTALS)

        async def names_the_cure():
            texts = [str(list(blocks_of(await sql.run(it)))) for it in (f"EXPLAIN {id};", "DESCRIBE totals EXTENDED;")]
            return all(f"{CURE} then drop the query's result with DELETE TOPIC" in text for text in texts)

        await until(names_the_cure)
        await sql.run(CURE + "DROP TABLE totals DELETE TOPIC;" + TOTALS)
        await sql.until_rows("SELECT total FROM totals WHERE product = 'tea';", [(11,)])
        assert (await sql.rows(push))[-1] == (11,)
        await sql.run(ORDERS.replace("STREAM orders", "SOURCE TABLE newest").replace(" KEY", " PRIMARY KEY"))
        await sql.until_rows("SELECT * FROM newest;", [("tea", 7)])
        assert await sql.start("UNSET 'barnabas.sql.input.keys';" + TOTALS.replace("CREATE", "CREATE OR REPLACE"))
