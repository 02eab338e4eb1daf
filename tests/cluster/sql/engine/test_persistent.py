"""Persistent queries, from CREATE to the clean-up, and the pull queries on their state."""

import re

import pytest
import trio

from barnabas.client import NewTopic
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.sql.engine.refusals import Refused
from barnabas.sql.engine.transient import routing
from barnabas.sql.errors import SqlError
from tests.support.sql.engines import KSQLDB, ORDERS, TOTALS, take, until

pytestmark = pytest.mark.barnabas(settings={"group.initial.rebalance.delay.ms": 0, "log.retention.ms": -1})
WAITING = "SET 'barnabas.sql.pull.wait.for.input'='true';"
ALL = "SELECT * FROM totals;"


async def states(sql):
    return {query["id"]: query["state"] for query in (await sql.run("SHOW QUERIES;"))["queries"]}


async def test_a_table_outlives_its_server_and_leaves_nothing_when_it_is_dropped(server, tmp_path):
    async with server() as sql:
        await sql.run(ORDERS)
        await sql.order(tea=100)
        id = await sql.start("SET 'auto.offset.reset'='latest';" + TOTALS)
        await sql.order(tea=1, jam=2)
        await sql.until_rows(ALL, [("tea", 1), ("jam", 2)])
    async with server() as sql:
        await sql.order(tea=3)
        await sql.until_rows("SELECT total FROM totals WHERE product = 'tea';", [(4,)])
        assert await sql.rows("SELECT total FROM totals WHERE product = 'jam';") == [(2,)]
        assert await sql.rows("SELECT total FROM totals WHERE product = 'it''s';") == []
        assert len(await sql.rows("SELECT * FROM totals WHERE product IN ('jam', 'tea', 'gin');")) == 2
        failing = "SELECT CAST(product AS INT) FROM totals WHERE product = 'tea';"
        with pytest.raises(SqlError, match="tea"):
            await sql.rows(failing)
        await sql.run("SET 'barnabas.sql.dialect'='ksqldb';")
        async with sql.query(failing) as rows:
            assert (await take(rows), rows.skipped, "tea" in rows.first_trouble) == ([(None,)], 1, True)
        assert await states(sql) == {id: "RUNNING"}
        described = (await sql.run("DESCRIBE totals EXTENDED;"))["sourceDescription"]
        assert (described["partitions"], [query["id"] for query in described["writeQueries"]]) == (3, [id])
        assert (await sql.run(f"EXPLAIN {id};"))["queryDescription"]["sinks"] == ["TOTALS"]
        await sql.run("DROP TABLE totals DELETE TOPIC;")
        await until(
            sql.topics,
            {"orders", "_barnabas-sql-default__command_topic", "_barnabas-sql-default__command_topic_witness"},
        )
        assert await sql.engine.context.own.admin.list_groups() == []
        assert (await sql.engine.statuses(sql.session))["table/`TOTALS`/create"]["status"] == "TERMINATED"
    assert [*tmp_path.iterdir()] == []


async def test_a_paused_query_answers_pull_queries_and_reads_on_after_resume(server):
    async with server() as sql:
        id = await sql.start(ORDERS + TOTALS)
        await sql.order(tea=1)
        await sql.until_rows(ALL, [("tea", 1)])
        await sql.run(f"PAUSE {id};")
    async with server() as sql:
        await sql.order(tea=2)
        await sql.start("SET 'auto.offset.reset'='earliest';" + TOTALS.replace("totals", "witness"))
        await sql.until_rows("SELECT * FROM witness;", [("tea", 3)])
        assert (await sql.rows(ALL), (await states(sql))[id]) == ([("tea", 1)], "PAUSED")
        await sql.run("RESUME ALL;")
        await sql.until_rows(ALL, [("tea", 3)])


async def test_a_table_that_gains_a_column_warns_of_its_old_rows(server):
    create = "CREATE OR REPLACE TABLE totals AS SELECT product, SUM(qty) AS total {} FROM orders GROUP BY product;"
    async with server() as sql:
        await sql.run(ORDERS)
        answers = [await sql.run(create.format(more)) for more in ("", ", 1 AS one", ", 1 AS one")]
    assert ["NULL for what is new in ONE," in str(answer) for answer in answers] == [False, True, False]


async def test_a_replaced_query_keeps_its_state(server):
    async with server() as sql:
        where = TOTALS.replace("GROUP", "WHERE qty > {} GROUP").replace("CREATE", "CREATE OR REPLACE")
        id = await sql.start(ORDERS + where.format(0))
        await sql.order(tea=1)
        await sql.until_rows(ALL, [("tea", 1)])
        run = next(iter(sql.engine.context.supervisor.runs.values()))
        old = run.instance
        assert await sql.start(where.format(-10)) == id
        assert run.instance is not old
        await sql.order(tea=-5)
        await sql.until_rows(ALL, [("tea", -4)])


async def test_a_scan_reads_windows_page_by_page(server, monkeypatch):
    monkeypatch.setattr(routing, "_PAGE_ROWS", 3)
    rows = [(f"p{key}", start, 1) for key in range(0, 140, 7) for start in (0, 1000)]
    async with server() as sql:
        await sql.run(
            ORDERS + TOTALS + TOTALS.replace("totals", "each").replace("GROUP", "WINDOW TUMBLING (SIZE 1 SECOND) GROUP")
        )
        async with sql.engine.inserts(sql.session, "orders") as target:
            objects = [{"product": key, "rowtime": start, "qty": qty} for key, start, qty in rows]
            assert not any(await target.insert(objects))
        await sql.until_rows("SELECT product, windowstart, total FROM each;", rows)
        await sql.until_rows(ALL, {(key, 2) for key, _, _ in rows})
        assert await sql.rows("SELECT rowtime FROM each WHERE product = 'p7' AND windowstart > 0;") == [(1000,)]
        assert len(await sql.rows("SELECT * FROM totals LIMIT 4;")) == 4


@pytest.mark.costly
async def test_a_bad_record_goes_to_the_processing_log_or_stops_only_its_own_query(server, barnabas):
    metrics = Metrics()
    logged = {"ksql.logging.processing.topic.auto.create": True, "ksql.logging.processing.rows.include": True}
    async with server(KSQLDB | logged, metrics=metrics) as sql:
        id = await sql.start(ORDERS + TOTALS)
        strict = await sql.start(
            "SET 'ksql.fail.on.deserialization.error'='true';" + TOTALS.replace("totals", "strict")
        )
        await sql.run("CREATE STREAM raw (v STRING) WITH (kafka_topic='orders', value_format='KAFKA');")
        await sql.run("UNSET 'ksql.fail.on.deserialization.error'; INSERT INTO raw VALUES ('{oops');")
        await sql.order(tea=1)
        await sql.until_rows(ALL, [("tea", 1)])
        (bad,) = [record for record in barnabas.records("orders") if record.value == b"{oops"]
        fields = ", ".join(f"message->deserializationError->{it}" for it in ("`partition`", "`offset`", "recordB64"))

        async def entries():
            """A commit that fails repeats an entry."""
            return set(await sql.rows(f"SELECT message->type, {fields} FROM ksql_processing_log;"))

        async def has_failed_again():
            return len((await sql.run(f"EXPLAIN {strict};"))["queryDescription"]["queryErrors"]) >= 2

        await until(entries, {(0, bad.partition, 0, "e29vcHM="), (4, None, None, None)})
        await until(has_failed_again)
        await sql.run(f"TERMINATE {strict};")
        assert await states(sql) == {id: "RUNNING"}
        described = (await sql.run("DESCRIBE orders EXTENDED;"))["sourceDescription"]
        assert re.match("consumer-failed-messages: [1-9]", described["errorStats"])
        counted = [line for line in metrics.render().decode().splitlines() if '"undecodable"' in line and id in line]
        assert sum(float(line.split()[-1]) for line in counted) >= 1


async def test_two_servers_agree_share_the_work_and_forward_pull_queries(server):
    async with server() as one, server() as other:
        await one.run(ORDERS)
        outcomes = []

        async def create(sql):
            try:
                outcomes.append(await sql.start(TOTALS))
            except SqlError as error:
                outcomes.append(error.message)

        async with trio.open_nursery() as nursery:
            nursery.start_soon(create, one)
            nursery.start_soon(create, other)
        assert sorted(outcomes) == ["CTAS_TOTALS_1", "The table TOTALS already exists."]
        keys = [f"p{number}" for number in range(12)]
        await other.order(**dict.fromkeys(keys, 1))

        async def servers_with_work():
            servers = (await one.engine.cluster_status(one.session))["clusterStatus"].values()
            return sum(any(it["activePartitions"] for it in each["activeStandbyPerQuery"].values()) for each in servers)

        await until(servers_with_work, 2)
        for sql in (one, other):
            await sql.until_rows(ALL, [(key, 1) for key in keys])
            assert [await sql.rows(f"SELECT total FROM totals WHERE product = '{key}';") for key in keys] == [
                [(1,)]
            ] * 12
        assert one.engine._routing.forwarded > 0

        async def counts():
            return (await one.run("SHOW QUERIES;"))["queries"][0]["statusCount"]

        await until(counts, {"RUNNING": 2})


async def test_limits_and_internal_topics_are_guarded(server):
    async with server({"ksql.query.persistent.active.limit": 0}) as sql:
        await sql.run(ORDERS)
        with pytest.raises(Refused, match=r"raise ksql\.query\.persistent\.active\.limit"):
            await sql.run(TOTALS)
        assert "TOTALS" not in await sql.topics()
        topic = sql.engine.context.commands.topic
        with pytest.raises(Refused, match="belongs to a service"):
            await sql.run(f"CREATE STREAM commands (v STRING) WITH (kafka_topic='{topic}', value_format='KAFKA');")
        await sql.engine.context.own.admin.create_topics([NewTopic("_confluent-metrics", 1, 1)])
        await sql.run("CREATE STREAM figures (v STRING) WITH (kafka_topic='_confluent-metrics', value_format='KAFKA');")
        for statement in ("INSERT INTO figures VALUES ('x');", "DROP STREAM figures DELETE TOPIC;"):
            with pytest.raises(SqlError, match="read-only"):
                await sql.run(statement)


async def test_terminating_the_cluster_empties_the_catalog_and_deletes_only_derived_topics(server):
    async with server() as sql:
        await sql.run(ORDERS + TOTALS)
        await sql.engine.terminate_cluster(sql.session, [".*"])
        assert (await sql.run("SHOW STREAMS;"))["streams"] == []
        await until(
            sql.topics,
            {"orders", "_barnabas-sql-default__command_topic", "_barnabas-sql-default__command_topic_witness"},
        )


async def test_without_a_server_only_the_users_own_topics_stay(server):
    async with server(is_server=False) as sql:
        assert "until the shell ends" in (await sql.run(ORDERS + TOTALS))["warnings"][-1]["message"]
        await sql.order(tea=1)
        await sql.until_rows(ALL, [("tea", 1)])
    async with server(is_server=False) as sql:
        await until(sql.topics, {"orders", "TOTALS"})
        assert await sql.engine.context.own.admin.list_groups() == []


async def test_a_row_from_the_future_stops_no_query(server):
    async with server() as sql:
        await sql.run(
            WAITING
            + """CREATE STREAM plans (what STRING, due BIGINT)
                 WITH (kafka_topic='plans', value_format='JSON', partitions=1, timestamp='due');
            CREATE TABLE counts AS SELECT what, COUNT(*) FROM plans GROUP BY what;
            INSERT INTO plans VALUES ('tea', 9000000000000); INSERT INTO plans VALUES ('tea', 1);"""
        )
        assert await sql.rows("SELECT * FROM counts;") == [("tea", 2)]


async def test_a_pull_query_can_wait_for_all_queries_before_it(server):
    async with server() as sql:
        await sql.run(ORDERS + WAITING + "SET 'auto.offset.reset'='latest';")
        await sql.order(skipped=1)
        id = await sql.start("CREATE STREAM copied AS SELECT * FROM orders;")
        await sql.run("CREATE TABLE sizes AS SELECT qty, COUNT(*) FROM copied GROUP BY qty;")
        assert await sql.rows("SELECT * FROM sizes;") == []
        for count in (1, 2, 3):
            await sql.order(tea=7)
            assert await sql.rows("SELECT * FROM sizes WHERE qty = 7;") == [(7, count)]
        await sql.order(jam=1)
        assert len(await sql.rows("SELECT * FROM copied;")) == 4
        await sql.run(f"PAUSE {id};")
        await sql.order(gin=2)
        assert await sql.rows("SELECT * FROM sizes WHERE qty = 1;") == [(1, 1)]


@pytest.mark.parametrize(("dialect", "said"), [({}, "has stopped"), (KSQLDB, "has failed")])
async def test_a_pull_query_does_not_wait_for_a_query_that_fails(server, dialect, said):
    async with server(
        dialect | {"ksql.fail.on.deserialization.error": True, "ksql.query.retry.backoff.initial.ms": 500}
    ) as sql:
        await sql.run(ORDERS + TOTALS + WAITING)
        await sql.run("CREATE STREAM raw (v STRING) WITH (kafka_topic='orders', value_format='KAFKA');")
        await sql.run("INSERT INTO raw VALUES ('{oops');")
        with pytest.raises(Refused, match=said):
            await sql.rows(ALL)


async def test_a_query_whose_topic_has_grown_names_a_way_out_in_sql(server):
    async with server(KSQLDB) as sql:
        id = await sql.start(ORDERS + TOTALS)
        await sql.rows(ALL)
        await sql.engine.context.own.admin.create_partitions({"orders": 4})
    async with server(KSQLDB) as sql:
        await until(lambda: states(sql), {id: "ERROR"})
        errors = (await sql.run(f"EXPLAIN {id};"))["queryDescription"]["queryErrors"]
        assert errors[0]["errorMessage"].endswith("from 3 to 4. Terminate it, and create it again.")


@pytest.mark.parametrize(("cache", "totals"), [(0, [1, 2, 3]), (1 << 20, [3])])
async def test_only_a_cache_joins_the_updates_of_one_commit(server, barnabas, cache, totals):
    async with server() as sql:
        await sql.run(f"SET 'cache.max.bytes.buffering'='{cache}'; SET 'auto.offset.reset'='earliest';" + ORDERS)
        await sql.run("INSERT INTO orders VALUES ('tea', 1);" * 3 + TOTALS)
        await sql.engine.wait_for_queries()
    assert barnabas.values("TOTALS", committed=True) == [b'{"TOTAL":%d}' % total for total in totals]


@pytest.mark.costly
@pytest.mark.parametrize("guarantee", ["exactly_once_v2", "at_least_once"])
async def test_a_query_can_be_told_to_skip_the_rows_that_its_topic_refuses(server, guarantee):
    create = "CREATE OR REPLACE STREAM wide AS SELECT product, qty, RPAD('', qty, 'x') FROM orders;"
    given = {"ksql.logging.processing.topic.auto.create": "true", "ksql.streams.processing.guarantee": guarantee}
    async with server(given) as sql:
        configs = {"max.message.bytes": "1000", "cleanup.policy": "compact"}
        await sql.engine.context.own.admin.create_topics([NewTopic("WIDE", 3, configs=configs)])
        await sql.run(ORDERS + "SET 'auto.offset.reset'='earliest'; INSERT INTO orders (qty) VALUES (9);")
        for qty in (1, 2000, 2, 3000, 3):
            await sql.order(tea=qty)
        id = await sql.start(create)

        async def has_failed():
            return bool((await sql.run(f"EXPLAIN {id};"))["queryDescription"]["queryErrors"])

        async def reasons():
            found = await sql.rows("SELECT message->productionError->errorMessage FROM ksql_processing_log;")
            return {code for code in ("MESSAGE_TOO_LARGE", "INVALID_RECORD") if code in str(found)}

        async def written():
            found = [qty for (qty,) in await sql.rows("SELECT qty FROM wide;")]
            return sorted(set(found)) if guarantee == "at_least_once" else found

        await until(has_failed)
        await sql.run("SET 'ksql.fail.on.production.error'='false';" + create)
        await until(reasons, {"MESSAGE_TOO_LARGE", "INVALID_RECORD"})
        await sql.order(tea=4)
        await until(written, [1, 2, 3, 4])
