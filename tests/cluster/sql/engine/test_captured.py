"""What a query tells its user about a captured table."""

import pytest

from barnabas.client import Producer
from barnabas.connect.changes.headers import COLUMNS, Form, SourceColumn
from barnabas.schemas.notes import NO_SECRET, SEAL, Values
from barnabas.sql.rest.values import trouble_text
from tests.support.sql.engines import take


@pytest.mark.barnabas(topics={"t": 1})
async def test_a_truncation_is_told_also_after_a_restart(server, barnabas):
    async def check(sql):
        await sql.until_rows("SELECT k FROM t;", [("a",), ("b",)])
        async with sql.query("SELECT k FROM t;") as rows:
            await take(rows)
            assert "was truncated" in trouble_text(rows)

    async with Producer(barnabas.bootstrap) as producer:
        for key, operation in (b"a", b"c"), (None, b"t"), (b"b", b"c"):
            await producer.send("t", b'{"op": "%b"}' % operation, key=key)
    async with server() as sql:
        await sql.run(
            "CREATE SOURCE TABLE t (k STRING PRIMARY KEY, op STRING) WITH (kafka_topic='t', value_format='JSON');"
        )
        await check(sql)
    async with server() as sql:
        await check(sql)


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
