"""What a query tells its user about a captured table."""

import json
from functools import partial

import pytest

from barnabas.client import Producer
from barnabas.connect.changes.headers import COLUMNS, Form, SourceColumn
from barnabas.schemas.change_headers import NO_SECRET, SEAL, Values
from barnabas.sql.rest.layouts import Lines, Messages
from barnabas.sql.rest.values import trouble_text
from tests.support.sql.engines import KSQLDB, take, until

TABLE = "TABLE t (k STRING PRIMARY KEY, {}) WITH (kafka_topic='t', value_format='JSON');"


async def send(barnabas, *events):
    async with Producer(barnabas.bootstrap) as producer:
        for key, operation in events:
            await producer.send("t", b'{"op": "%b"}' % operation, key=key)


async def warns(sql, query="SELECT k FROM t;"):
    async with sql.query(query) as rows:
        await take(rows)
        return "was truncated" in trouble_text(rows)


@pytest.mark.barnabas(topics={"t": 1})
async def test_a_truncation_stops_a_query_in_the_standard_dialect(server, barnabas):
    await send(barnabas, (b"a", b"c"), (None, b"t"), (b"b", b"c"))
    async with server() as sql:
        await sql.run("CREATE SOURCE " + TABLE.format("op STRING"))

        async def names_it():
            return "was truncated" in (await sql.run("SHOW QUERIES;"))["queries"][0].get("stop", {}).get("reason", "")

        await until(names_it)


@pytest.mark.costly
@pytest.mark.barnabas(topics={"t": 1})
@pytest.mark.parametrize("column", ["op STRING", "after STRUCT<v INT>"])
async def test_a_truncation_is_told_also_after_a_restart(server, barnabas, column):
    await send(barnabas, (b"a", b"c"), (None, b"t"), (b"b", b"c"))
    async with server(KSQLDB) as sql:
        await sql.run("CREATE SOURCE " + TABLE.format(column))
        await sql.until_rows("SELECT k FROM t;", [("a",), ("b",)])
        assert await warns(sql)
        async with sql.query("SELECT k FROM t;") as rows:
            assert "was truncated" in json.loads(Lines(rows).first()[0])["warning"]
    async with server(KSQLDB) as sql:
        assert await warns(sql)


@pytest.mark.barnabas(topics={"t": 1})
async def test_each_server_tells_of_a_truncation(server, barnabas, tmp_path):
    await send(barnabas, (None, b"c"), (b"a", b"t"))
    async with server(KSQLDB) as one, server(KSQLDB | {"ksql.streams.state.dir": tmp_path / "two"}) as two:
        await one.run("CREATE SOURCE " + TABLE.format("op STRING"))
        await two.run("SHOW TABLES;")
        for sql in one, two:
            await sql.until_rows("SELECT k FROM t;", [("a",)])
            assert not await warns(sql)
        await send(barnabas, (None, b"t"))
        for sql in one, two:
            await until(partial(warns, sql, "SELECT op FROM t WHERE k = 'a';"))


@pytest.mark.barnabas(topics={"t": 1})
async def test_derived_tables_and_push_queries_tell_of_a_truncation(server, barnabas):
    await send(barnabas, (None, b"c"), (b"a", b"c"), (None, b"t"), (b"b", b"c"))
    async with server(KSQLDB) as sql:
        await sql.run("SET 'auto.offset.reset'='earliest'; CREATE " + TABLE.format("op STRING"))
        await sql.run("CREATE TABLE u AS SELECT * FROM t; CREATE TABLE v AS SELECT * FROM u;")
        assert await warns(sql, "SELECT k FROM t EMIT CHANGES LIMIT 2;")
        await until(partial(warns, sql, "SELECT k FROM v;"))
        await until(partial(warns, sql, "SELECT k FROM v EMIT CHANGES LIMIT 2;"))


@pytest.mark.barnabas(topics={"t": 1})
async def test_a_truncation_during_a_push_query_is_told_with_the_next_rows(server, barnabas):
    await send(barnabas, (b"a", b"c"))
    async with server(KSQLDB) as sql:
        await sql.run("CREATE " + TABLE.format("op STRING"))
        async with sql.query("SELECT k FROM t EMIT CHANGES;") as rows:
            lines, messages = Lines(rows), Messages(rows)
            assert b"warning" not in b"".join(lines.first() + messages.first() + messages.batch(await anext(rows)))
            assert not lines.untold()
            await send(barnabas, (None, b"t"), (b"b", b"c"))
            batch = await anext(rows)
            assert b"was truncated" in messages.batch(batch)[0]
            assert b"warning" not in messages.batch(batch)[0]
            assert "was truncated" in lines.untold()


@pytest.mark.barnabas(topics={"t": 1})
async def test_a_remark_on_a_unit_is_not_a_skipped_record(server, barnabas):
    data = b'{"payload": {"before": {"t": 1}, "after": {"t": 2}}}'
    header = COLUMNS.header({"t": SourceColumn("datetime", Form("int64", "io.debezium.time.MicroTimestamp"))})
    headers = [(header.key, header.value.encode()), (SEAL, NO_SECRET.make(None, data, Values()).encode())]
    async with Producer(barnabas.bootstrap) as producer:
        await producer.send("t", data, headers=headers)
    async with server(is_server=False) as sql, sql.query("SELECT * FROM `t`;") as rows:
        assert (len(await take(rows)), rows.skipped) == (1, 0)
        assert trouble_text(rows).startswith("PAYLOAD->BEFORE->T counts microseconds")
