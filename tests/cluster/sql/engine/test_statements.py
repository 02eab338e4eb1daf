"""The statements that start no query, and those that need a schema registry or a Connect worker."""

import pytest

from barnabas.client.schemas import SchemaRegistry
from barnabas.sql.engine.refusals import Refused
from barnabas.sql.errors import SqlError
from tests.support.sql.engines import ORDERS, TOTALS


async def test_a_script_stops_at_its_first_mistake_and_keeps_the_results_before_it(server):
    async with server(is_server=False) as sql:
        results = []
        with pytest.raises(SqlError, match=r"line 3, column 1: .*Did you mean ORDERS"):
            await sql.engine.execute(sql.session, f"{ORDERS}\nDROP STREAM oders; DROP STREAM orders;", results)
        assert [each["commandStatus"]["message"] for each in results] == ["Stream created"]
        assert sql.session.statement == "DROP STREAM oders;"
        assert (await sql.run(ORDERS.replace("STREAM", "STREAM IF NOT EXISTS")))["@type"] == "warning_entity"


async def test_variables_and_properties_belong_to_the_session(server):
    async with server(is_server=False) as sql:
        created = await sql.run("DEFINE kind = 'pair'; CREATE TYPE ${kind} AS ARRAY<INT>;")
        assert created["statementText"] == "CREATE TYPE pair AS ARRAY<INT>;"
        assert (await sql.run("SHOW TYPES;"))["types"]["PAIR"]["memberSchema"]["type"] == "INTEGER"
        assert (await sql.run("UNDEFINE KIND; SHOW VARIABLES;"))["variables"] == []
        shown = await sql.run("SET 'auto.offset.reset'='earliest'; SHOW PROPERTIES;")
        assert shown["overwrittenProperties"] == ["ksql.streams.auto.offset.reset"]
        await sql.run("UNSET 'ksql.streams.auto.offset.reset';")
        for name, value, why in (
            ("ksql.service.id", "x", "only in the server's"),
            ("auto.offset.reset", "x", "one of"),
        ):
            with pytest.raises(SqlError, match=why):
                await sql.run(f"SET '{name}'='{value}';")
        assert sql.session.properties == {}


async def test_explain_and_assert_change_nothing(server):
    async with server(is_server=False) as sql:
        described = (await sql.run(f"{ORDERS} EXPLAIN {TOTALS}"))["queryDescription"]
        assert ([field["name"] for field in described["fields"]], described["sources"]) == (
            ["PRODUCT", "TOTAL"],
            ["ORDERS"],
        )
        await sql.run("ASSERT TOPIC orders WITH (partitions=3); ASSERT NOT EXISTS TOPIC TOTALS;")
        with pytest.raises(Refused, match="has 3 partitions, not 2"):
            await sql.run("ASSERT TOPIC orders WITH (partitions=2) TIMEOUT 0 SECONDS;")
        assert (await sql.run("SHOW TOPICS EXTENDED;"))["topics"] == [
            {"name": "orders", "replicaInfo": [1, 1, 1], "consumerCount": 0, "consumerGroupCount": 0}
        ]
        assert (await sql.run("DESCRIBE FUNCTION ucase;"))["functions"][0]["returnType"] == "STRING"
        assert {"name": "SUM", "type": "AGGREGATE"}.items() <= next(
            each.items() for each in (await sql.run("SHOW FUNCTIONS;"))["functions"] if each["name"] == "SUM"
        )


async def test_each_inserted_object_gets_its_own_answer(server):
    async with server(is_server=False) as sql:
        await sql.run(ORDERS)
        async with sql.engine.inserts(sql.session, "orders") as target:
            answers = await target.insert([{"product": "tea", "qty": 1}, {"qyt": 1}, {"qty": [1]}, 7, {"QTY": 2}])
        assert answers == [
            None,
            "The stream ORDERS has no column qyt. Did you mean QTY?",
            "The value of QTY is wrong: an array cannot be read as INTEGER.",
            "A row must be a JSON object.",
            None,
        ]
        assert set(await sql.rows("SELECT * FROM orders;")) == {("tea", 1), (None, 2)}


async def test_schemas_are_registered_read_and_deleted(server, barnabas):
    avro = ORDERS.replace("JSON", "AVRO")
    async with server(is_server=False) as sql:
        with pytest.raises(SqlError, match=r"ksql\.schema\.registry\.url"):
            await sql.run(avro)
    async with server(registry={"url": barnabas.schema_registry}) as sql:
        await sql.run(avro + "CREATE STREAM doubled AS SELECT product, 2 * qty AS qty FROM orders;")
        await sql.run("ASSERT SCHEMA SUBJECT 'DOUBLED-value';")
        await sql.order(tea=2)
        await sql.run("CREATE STREAM again WITH (kafka_topic='DOUBLED', value_format='AVRO');")
        await sql.until_rows("SELECT * FROM again;", [(4,)])
        await sql.run("DROP STREAM again; DROP STREAM doubled DELETE TOPIC; DROP STREAM orders;")
        assert await sql.rows("SELECT qty FROM orders;") == [(2,)]
    assert await SchemaRegistry(barnabas.schema_registry).subjects() == ["orders-value"]


async def test_connectors_are_made_shown_and_dropped(server, barnabas, tmp_path):
    async with server(is_server=False, connect={"url": barnabas.connect_url}) as sql:
        create = f"""CREATE SINK CONNECTOR IF NOT EXISTS `copy`
            WITH ('connector.class'='FileStreamSink', 'topics'='orders', 'file'='{tmp_path}/out', 'tasks.max'=1);"""
        assert (await sql.run(ORDERS + create))["info"]["config"]["tasks.max"] == "1"
        assert (await sql.run(create))["@type"] == "warning_entity"
        assert [each["name"] for each in (await sql.run("SHOW SINK CONNECTORS;"))["connectors"]] == ["copy"]
        assert (await sql.run("SHOW SOURCE CONNECTORS;"))["connectors"] == []
        assert (await sql.run("DESCRIBE CONNECTOR `copy`;"))["connectorClass"] == "FileStreamSink"
        assert (await sql.run("DROP CONNECTOR `copy`;"))["connectorName"] == "copy"
        assert (await sql.run("DROP CONNECTOR IF EXISTS `copy`;"))["@type"] == "warning_entity"


async def test_an_open_insert_outlives_alter_but_not_drop(server):
    async with server(is_server=False) as sql:
        await sql.run(ORDERS)
        async with sql.engine.inserts(sql.session, "orders") as target:
            await sql.run("ALTER STREAM orders ADD COLUMN more INT;")
            assert await target.insert([{"qty": 1}]) == [None]
            await sql.run("DROP STREAM orders DELETE TOPIC;")
            assert await target.insert([{"qty": 2}]) == ["The stream ORDERS was dropped."]


async def test_assert_refuses_to_wait_for_days(server):
    async with server(is_server=False) as sql:
        with pytest.raises(SqlError, match="at most 10 minutes"):
            await sql.run("ASSERT TOPIC x TIMEOUT 1000 DAYS;")


async def test_answers_have_what_the_java_client_insists_on(server):
    table = """CREATE SOURCE TABLE IF NOT EXISTS t (k STRING PRIMARY KEY, qty INT)
               WITH (kafka_topic='orders', value_format='JSON');"""
    async with server() as sql:
        assert (await sql.run(ORDERS + table + table))["message"].startswith("Cannot add")
        (query,) = (await sql.run("SHOW QUERIES;"))["queries"]
        assert (query["sinks"], query["sinkKafkaTopics"]) == (["T"], ["orders"])
