"""What a query on an undeclared topic says of its guess. `frames/test_guesses.py` has the proof for all readers."""

import json

import pytest
from msgspec.structs import replace

from barnabas.client import Producer
from barnabas.sql.engine import facts
from barnabas.sql.engine.transient import push
from barnabas.sql.errors import Remark, SqlError
from barnabas.sql.rest.layouts import Lines
from barnabas.sql.rest.values import trouble_text
from barnabas.streams.errors import RecordError
from tests.support.sql.engines import KSQLDB, take, until

EARLIEST = "SET 'auto.offset.reset'='earliest';"


async def send(barnabas, *records):
    async with Producer(barnabas.bootstrap) as producer:
        for record in records:
            await producer.send("sales", json.dumps(record).encode(), partition=0)


async def answer(sql, text):
    """The rows, the warnings, and the error that would end the response of /query-stream."""
    async with sql.query(text) as rows:
        return await take(rows), f"{rows.caution} {trouble_text(rows)}".strip(), Lines(rows).untold()


async def test_records_outside_the_sample_are_named_only_to_a_query_that_they_concern(server, barnabas, monkeypatch):
    monkeypatch.setattr(facts, "SAMPLE", 2)
    usual = {"id": 1, "price": 20, "to": {"city": "Oslo"}}
    rare = [usual | {"price": 19.99}, usual | {"host": "a"}, usual | {"host": "b", "to": {"zip": 1}}]
    await send(barnabas, usual, *rare, usual)
    async with server(KSQLDB, is_server=False) as sql:
        assert await answer(sql, "SELECT id, `TO`->city FROM sales WHERE ROWOFFSET = 0;") == ([(1, "Oslo")], "", "")
        rows, said, error = await answer(sql, "SELECT price FROM sales;")
        assert (rows, "offset 1: cannot read the value: PRICE: a fraction" in error) == ([(20,)] * 4, True)
        assert said.startswith("1 record could not be read")
        assert "records: host (2), TO->zip (1)." in (await answer(sql, "SELECT * FROM sales;"))[1]
        assert "records: TO->zip (1)." in (await answer(sql, "SELECT `TO` FROM sales;"))[1]
        with pytest.raises(SqlError, match="come from a sample"):
            await sql.rows("SELECT host FROM sales;")
        await sql.run("CREATE STREAM cut (price BIGINT) WITH (kafka_topic='sales', value_format='JSON');")
        assert await answer(sql, "SELECT price FROM cut WHERE price < 20;") == ([(19,)], "", "")


async def test_each_statement_tells_of_a_column_that_became_text(server, barnabas):
    await send(barnabas, {"amount": 999}, {"amount": 1000}, {"amount": "n/a"})
    doubt = "AMOUNT has numbers, but also a string (sales-0, offset 2)"
    async with server(is_server=False) as sql:
        assert (await answer(sql, "SELECT amount FROM sales;"))[1].count("AMOUNT has") == 1
        assert doubt in str((await sql.run("DESCRIBE sales;"))["warnings"])
        assert doubt in str((await sql.run("CREATE STREAM copied AS SELECT * FROM sales;"))["warnings"])
        with pytest.raises(SqlError, match=r"use CAST\(AMOUNT AS DOUBLE\)"):
            await sql.rows("SELECT SUM(amount) FROM sales EMIT CHANGES;")


async def test_a_stored_query_cuts_no_fraction_and_keeps_its_columns_when_it_is_replaced(server, barnabas):
    await send(barnabas, {"price": 20})
    async with server(KSQLDB) as sql:
        created = await sql.run(EARLIEST + "CREATE STREAM copied AS SELECT * FROM sales;")
        assert "DESCRIBE COPIED EXTENDED counts" in str(created["warnings"])
        await send(barnabas, {"price": 19.99}, {"note": "new", "price": 21})
        await sql.until_rows("SELECT price FROM copied;", [(20,), (21,)])

        async def unreadable():
            steps = (await sql.run("DESCRIBE copied EXTENDED;"))["sourceDescription"]["skippedRows"]
            return sum(each["unreadable"] for each in steps)

        await until(unreadable, 1)
        await sql.run("CREATE OR REPLACE STREAM copied AS SELECT * FROM sales;")
        fields = (await sql.run("DESCRIBE copied;"))["sourceDescription"]["fields"]
        assert [(it["name"], it["schema"]["type"]) for it in fields[1:]] == [("PRICE", "BIGINT"), ("NOTE", "STRING")]


async def test_a_field_with_a_built_in_name_has_a_column_in_backticks(server, barnabas):
    await send(barnabas, {"rowkey": "r", "rowoffset": 5, "ROWPARTITION": 6})
    async with server() as sql:
        rows, said, _ = await answer(sql, "SELECT rowkey, rowoffset, rowpartition FROM sales;")
        assert rows == [(None, 0, 0)]
        assert all(each in said for each in ("write `rowkey`", "write `rowoffset`", "field ROWPARTITION"))
        assert await answer(sql, "SELECT `rowkey`, `rowoffset` FROM sales;") == ([("r", 5)], "", "")
        await sql.run(EARLIEST + "CREATE STREAM copied AS SELECT * FROM sales;")
        await sql.until_rows("SELECT `rowkey`, `rowoffset` FROM copied;", [("r", 5)])


@pytest.mark.parametrize(
    ("late", "values", "words"),
    [
        ({"userid": 2}, [1, 2, 1], "the spelling userId, and also userid (sales-0, offset 1)"),
        ({"userId": 2, "USERID": 3}, [1, 1], "offset 1: cannot read the value: USERID: "),
        ({"userId": 2, "userid": 3}, [1, 1], "`userId` and `userid`"),
        ({"userId": 2, "rowtime": 3}, [1, 2, 1], "`rowtime` (1)"),
    ],
)
async def test_a_late_field_with_a_name_that_the_query_uses_is_named(
    server, barnabas, monkeypatch, late, values, words
):
    monkeypatch.setattr(facts, "SAMPLE", 2)
    await send(barnabas, {"userId": 1}, late, {"userId": 1})
    async with server(KSQLDB, is_server=False) as sql:
        rows, said, error = await answer(sql, "SELECT userId, rowtime FROM sales;")
        assert ([row[0] for row in rows], words in said, bool(error)) == (values, True, "the spelling" not in words)


async def test_a_name_that_would_read_the_field_in_upper_case_instead_of_its_own_is_refused(server, barnabas):
    await send(barnabas, {"name": "a", "Name": "b"}, {"name": "c"}, {"NAME": "d"})
    async with server(is_server=False) as sql:
        with pytest.raises(SqlError, match="Write `name` or NAME"):
            await sql.rows("SELECT name FROM sales;")
        assert await sql.rows("SELECT `name`, NAME FROM sales;") == [("a", None), ("c", None), (None, "d")]


async def test_a_query_of_built_in_columns_outlasts_values_that_are_no_objects(server, barnabas):
    await send(barnabas, {"n": 1}, {"n": 2}, {"n": 3}, 7)
    async with Producer(barnabas.bootstrap) as producer:
        await producer.send("sales", b"{", partition=0)
    async with server(KSQLDB, is_server=False) as sql:
        assert (await sql.rows("SELECT rowoffset FROM sales;"))[:3] == [(0,), (1,), (2,)]


@pytest.mark.parametrize(
    ("kind", "query"),
    [
        ("STREAM", "SELECT * FROM sales"),
        ("TABLE", "SELECT price, COUNT(*) AS n FROM (SELECT price FROM sales) GROUP BY price"),
    ],
)
@pytest.mark.parametrize(("is_guessed", "effect"), [(True, "skips"), (False, "cuts fractions")], ids=["0.6", "0.5"])
async def test_a_replaced_query_warns_of_a_type_that_it_keeps(
    server, barnabas, monkeypatch, kind, query, is_guessed, effect
):
    sample = facts.Sample
    await send(barnabas, {"price": 20, "id": 1})
    async with server(KSQLDB) as sql:
        with monkeypatch.context() as patch:
            patch.setattr(facts, "Sample", lambda *parts: replace(sample(*parts), is_guessed=is_guessed))
            await sql.run(f"CREATE {kind} copied AS {query};")
        await send(barnabas, {"price": 19.99, "id": 2})
        for _ in range(2):
            said = str((await sql.run(f"CREATE OR REPLACE {kind} copied AS {query};"))["warnings"])
            assert said.count(f"PRICE stays BIGINT, though a new sample gives DOUBLE, so the query {effect}") == 1
            assert "create it again" in said


async def test_a_replaced_query_shows_the_doubts_about_new_fields(server, barnabas):
    await send(barnabas, {"o": {"n": 1}})
    async with server() as sql:
        await sql.run("CREATE STREAM copied AS SELECT * FROM sales;")
        await send(barnabas, {"amount": 999}, {"amount": 1000}, {"amount": "n/a", "o": {"n": "x"}})
        said = str((await sql.run("CREATE OR REPLACE STREAM copied AS SELECT * FROM sales;"))["warnings"])
        assert "AMOUNT has numbers, but also a string" in said
        assert ("O->N stays BIGINT" in said, "O->N has" in said) == (True, False)


async def test_the_processing_log_does_not_call_a_remark_a_skipped_record(server, barnabas, caplog):
    await send(barnabas, {"price": 20})
    async with server(KSQLDB | {"ksql.logging.processing.topic.auto.create": True}) as sql:
        await sql.run(EARLIEST + "CREATE STREAM copied AS SELECT * FROM sales;")
        await send(barnabas, {"price": 21, "note": "new"})

        async def entries():
            return await sql.rows("SELECT message->recordProcessingError->errorMessage FROM ksql_processing_log;")

        async def has_entries():
            return bool(await entries())

        await until(has_entries)
        assert "offset 1: The result leaves out fields" in (await entries())[0][0]
        assert ("has skipped" in caplog.text, "has a warning" in caplog.text) == (False, True)
        await send(barnabas, {"price": 19.99}, {"price": 22})
        await sql.until_rows("SELECT price FROM copied;", [(20,), (21,), (22,)])
        assert "has skipped" in caplog.text


@pytest.mark.parametrize("unreadable", [b'"caf\xe9"', b"1e99999999999999999999", b"9" * 5000], ids=lambda it: it[:4])
async def test_an_unreadable_field_that_the_query_does_not_use_costs_nothing(server, barnabas, unreadable):
    await send(barnabas, *[{"name": "a", "note": "x"}] * 3)
    async with Producer(barnabas.bootstrap) as producer:
        for name in (b'"b"', b"5"):
            await producer.send("sales", b'{"name":%b,"note":%b}' % (name, unreadable), partition=0)
    async with server(KSQLDB, is_server=False) as sql:
        rows, said, _ = await answer(sql, "SELECT name FROM sales;")
        assert rows == [("a",)] * 3 + [("b",), ("5",)]
        assert said == "The field NAME has a number (sales-0, offset 4), which its column shows as text."


async def test_a_misfit_in_a_struct_costs_the_row_only_if_the_query_uses_it(server, barnabas, monkeypatch):
    monkeypatch.setattr(facts, "SAMPLE", 2)
    usual = {"shop": "a", "tip": 1}
    await send(barnabas, *({"o": it} for it in (usual, usual | {"tip": 1.5}, usual | {"TIP": 2}, usual)))
    async with server(KSQLDB, is_server=False) as sql:
        await sql.run(EARLIEST)
        inner = "p->shop FROM (SELECT o AS p FROM sales) WHERE p IS NOT NULL EMIT CHANGES LIMIT 4"
        for query in ("o->shop FROM sales", inner):
            assert await answer(sql, f"SELECT {query};") == ([("a",)] * 4, "", "")
        for query in ("* FROM sales", "o FROM sales", "o->* FROM sales", "o->shop FROM sales WHERE o->tip > 0"):
            rows, said, _ = await answer(sql, f"SELECT {query};")
            assert (len(rows), "O: TIP: a fraction" in said) == (2, True)
        await sql.run("CREATE STREAM places AS SELECT rowkey, rowoffset AS n FROM sales;")
        join = "FROM places JOIN sales WITHIN 1 HOUR ON n = sales.rowoffset EMIT CHANGES"
        assert (await answer(sql, f"SELECT o->shop {join} LIMIT 4;"))[0] == [("a",)] * 4
        assert (await answer(sql, f"SELECT o->tip {join} LIMIT 2;"))[0] == [(1,)] * 2
        await sql.run("CREATE TABLE shops AS SELECT o->shop, COUNT(*) AS n FROM sales GROUP BY o->shop;")
        await sql.until_rows("SELECT n FROM shops;", [(4,)])


@pytest.mark.parametrize("odd", [{"new": 1}, {"price": 19.99}, {"note": 5}], ids=str)
@pytest.mark.parametrize("source", ["sales", "(SELECT * FROM sales)"])
async def test_query_stream_ends_only_for_a_row_that_it_asks_for(server, barnabas, monkeypatch, odd, source):
    monkeypatch.setattr(facts, "SAMPLE", 2)
    usual = {"shop": "a", "price": 20, "note": "x"}
    await send(barnabas, usual, usual | odd | {"shop": "b"}, usual | odd | {"shop": "c"}, usual)
    async with server(KSQLDB, is_server=False) as sql:
        await sql.run(EARLIEST)
        rows, _, error = await answer(sql, f"SELECT * FROM {source} WHERE shop = 'a' EMIT CHANGES LIMIT 2;")
        assert (len(rows), error) == (2, "")
        _, _, error = await answer(sql, f"SELECT * FROM {source} WHERE shop <> 'b' EMIT CHANGES LIMIT 2;")
        assert next(iter(odd)) in error.lower()


async def test_query_stream_names_a_field_of_nulls_in_its_header_and_goes_on(server, barnabas, monkeypatch):
    monkeypatch.setattr(facts, "SAMPLE", 2)
    await send(barnabas, {"coupon": None}, {"coupon": 5}, {"coupon": None})
    async with server(KSQLDB, is_server=False) as sql:
        async with sql.query("SELECT coupon FROM sales EMIT CHANGES;") as rows:
            assert b"COUPON has only nulls in the sample" in Lines(rows).first()[0]
        said = "The field COUPON has a number (sales-0, offset 1), which its column shows as text."
        assert await answer(sql, "SELECT coupon FROM sales;") == ([(None,), ("5",), (None,)], said, "")


def test_a_remark_without_its_data_is_still_a_remark():
    error = RecordError("the field SECRET", "guess", "sales", 0, 1)
    error.__cause__ = Remark("the field SECRET")
    logged = push._without_data(error)
    assert isinstance(logged.__cause__, Remark)
    assert "SECRET" not in f"{logged} {logged.__cause__}"


async def test_frequent_fields_keep_their_columns_among_very_many_names(server, barnabas):
    await send(barnabas, *({"id": n, f"k{n}": 1, "attrs": {"host": "a", f"k{n}": 1}} for n in range(600)))
    async with server(KSQLDB, is_server=False) as sql:
        assert await answer(sql, "SELECT id, attrs->host, k599 FROM sales LIMIT 1;") == ([(0, "a", None)], "", "")
        assert "leaves out fields" in (await answer(sql, "SELECT attrs FROM sales;"))[1]


async def test_a_value_that_became_a_map_says_how_to_read_a_field(server, barnabas):
    await send(barnabas, {"id": 7} | {f"k{n}": 1 for n in range(600)})
    async with server(is_server=False) as sql:
        with pytest.raises(SqlError, match=r"ROWVAL\['name'\]"):
            await sql.rows("SELECT id FROM sales;")
        assert await sql.rows("SELECT ROWVAL['id'] FROM sales;") == [(7,)]
