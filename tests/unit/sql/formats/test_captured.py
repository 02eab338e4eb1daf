"""Queries over a captured table, whose records do not always mean what they seem to."""

import json
import sys
from base64 import b64encode
from contextlib import nullcontext

import pytest

from barnabas.client.schemas import Schema
from barnabas.client.schemas.framing import prefix
from barnabas.connect.changes.headers import COLUMNS, ROW, Form, RowHeader, SourceColumn
from barnabas.protocol.types import encode_varint
from barnabas.schemas.change_headers import NO_SECRET, SEAL, SECRETS, Seals, Values
from barnabas.sql.dialect import DIALECT, STANDARD
from barnabas.sql.engine.cautions import about_formats, about_units
from barnabas.sql.errors import SqlError
from barnabas.sql.execution import build, pull_rows
from barnabas.sql.language.parser import parse
from barnabas.sql.language.scripts import split
from barnabas.sql.planning import Facts, plan
from barnabas.sql.runner.script import Script
from barnabas.streams import App
from barnabas.streams.task.checkpoint import Checkpoint
from tests.support.logs import capture_logs
from tests.unit.sql.formats.topics import record

MILLIS, MICROS = "io.debezium.time.Timestamp", "io.debezium.time.MicroTimestamp"
LARGE = "__debezium_unavailable_value"


class Query:
    def __init__(self, columns, select, format="JSON", script=None, seals=NO_SECRET, more=""):
        self.script = script or Script([])
        for piece in split(
            f"CREATE STREAM s {columns} WITH (kafka_topic='t', value_format='{format}', partitions=1{more});"
            f"CREATE {'TABLE' if 'GROUP' in select else 'STREAM'} o WITH (format='JSON') AS SELECT {select};"
        ):
            self.script.execute(piece)
        app = App("test", on_undecodable="skip", on_error="skip")
        build(*self.script.catalog.queries.values(), app, self.script.registry, seals)
        self.driver = app.test()

    def send(self, data, headers=(), key=None):
        self.driver.send("t", data, key=key, headers=headers)
        return [list(json.loads(it.value).values()) for it in self.driver.read("O", key=bytes, value=bytes)]

    def change(self, row, columns, missing=(), texts=None, seals=NO_SECRET):
        data = json.dumps({"after": row}).encode()
        headers = [COLUMNS.header(columns), *([ROW.header(RowHeader(missing))] if missing or texts else [])]
        seal = SEAL, seals.make(None, data, Values(texts or {}))
        return self.send(data, [(it[0], it[1].encode()) for it in (*headers, seal)])

    @property
    def log(self):
        return "\n".join(map(str, self.driver.warnings))


def version(script, name, type):
    schema = record("R", after=record("V", **{name: {"type": "long", "connect.name": type}}))
    return prefix(script.registry.add("t-value", Schema(json.dumps(schema))))


@pytest.mark.parametrize("columns", ["", "(after STRUCT<t BIGINT>)"])
def test_a_number_keeps_the_unit_that_it_had_when_it_was_declared(columns):
    script = Script([])
    old, new = version(script, "t", MILLIS), version(script, "t", MICROS)
    query = Query(columns, "after->t FROM s", "AVRO", script)
    assert query.send(old + encode_varint(7)) == query.send(new + encode_varint(7000)) == [[7000]]
    assert not query.log


def test_a_finer_unit_and_a_new_name_are_reported():
    script = Script([])
    before, _ = version(script, "x", MILLIS), version(script, "t", MILLIS)
    query = Query("", "after->t FROM s", "AVRO", script)
    assert (query.send(before + b"\2"), query.log) == ([[None]], "")
    assert query.send(version(script, "t", MICROS) + encode_varint(7001)) == [[7]]
    assert "AFTER->T is cut to milliseconds" in query.log
    assert query.send(version(script, "u", MILLIS) + b"\2") == [[None]]
    assert "AFTER->T is NULL, because" in query.log


def test_a_stream_that_is_older_than_its_schemas_reports_another_unit():
    query = Query("(after STRUCT<t BIGINT>)", "after->t FROM s", "AVRO")
    for type in MILLIS, MICROS:
        query.send(version(query.script, "t", type) + b"\2")
    assert "AFTER->T now counts microseconds" in query.log


@pytest.mark.parametrize(("type", "second", "said"), [("TIMESTAMP", 7, "is cut"), ("BIGINT", 7000, "now counts")])
def test_plain_json_has_its_units_in_the_headers(type, second, said):
    query = Query(f"(after STRUCT<t {type}>)", "after->t FROM s")
    for name, count, expected in (MILLIS, 7, 7), (MICROS, 7000, second):
        assert query.change({"t": count}, {"t": SourceColumn("timestamp", Form("int64", name))}) == [[expected]]
    assert f"AFTER->T {said}" in query.log


@pytest.mark.parametrize(
    ("select", "rows", "is_reported"),
    [
        ("MASK(after->bio) FROM s", [], True),
        ("after->bio, COUNT(*) FROM s GROUP BY after->bio", [], True),
        ("after->n, MAX(after->bio) FROM s GROUP BY after->n", [], True),
        ("after->bio FROM s", [[LARGE]], True),
        ("after->n + 1 FROM s WHERE after IS NOT NULL", [[2]], False),
        ("after->n, SUM(after->n) FROM s GROUP BY after->n", [[1]], False),
    ],
)
def test_no_query_computes_on_a_placeholder(select, rows, is_reported):
    query = Query("(after STRUCT<n INT, bio STRING>)", select)
    assert query.send(json.dumps({"after": {"n": 1, "bio": LARGE}}).encode()) == rows
    assert ("AFTER->BIO" in query.log) == is_reported


def test_a_placeholder_that_only_the_headers_reveal_is_not_passed_on():
    query = Query("(after STRUCT<a ARRAY<INT>>)", "* FROM s")
    assert query.change({"a": [95, 95]}, {"a": SourceColumn("int4[]")}, missing=("a",)) == []
    assert "REPLICA IDENTITY FULL" in query.log


@pytest.mark.parametrize(("type", "value"), [("DECIMAL(4, 2)", None), ("DOUBLE", "NaN"), ("STRING", "NaN")])
@pytest.mark.parametrize("dialect", ["standard", "ksqldb"])
def test_nan_is_kept_or_reported(type, value, dialect):
    query = Query(f"(after STRUCT<n {type}>)", "after->n FROM s", script=Script([], dialect=dialect))
    rows = query.change({"n": None}, {"n": SourceColumn("numeric")}, texts={"n": "NaN"})
    assert rows == ([] if (value, dialect) == (None, "standard") else [[value]])
    assert ("AFTER->N is NULL" in query.log) == (value is None)


def test_a_dropped_column_is_reported_without_a_schema():
    query = Query("(after STRUCT<n INT>)", "after->n FROM s")
    assert query.change({}, {"n": SourceColumn("", role="dropped")}) == [[None]]
    assert "AFTER->N is NULL" in query.log


@pytest.mark.parametrize(
    ("format", "said"),
    [
        ("PROTOBUF", ["NULL in N, T ", "NULL in A "]),
        ("PROTOBUF', value_protobuf_nullable_representation='OPTIONAL", ["NULL in A "]),
        ("AVRO", []),
    ],
)
def test_a_statement_says_which_nulls_its_format_loses(format, said):
    query = Query("(n INT, t STRING, d DATE, a ARRAY<INT>)", "* FROM s", format)
    found = about_formats(query.script.catalog.sources["S"], STANDARD)
    assert all(part in text for part, text in zip(said, found, strict=True))


def test_a_seal_is_opened_or_reported(monkeypatch):
    secret, columns = Seals(["s" * 32]), {"n": SourceColumn("numeric")}
    for own, value in (NO_SECRET, None), (secret, "NaN"):
        query = Query("(after STRUCT<n DOUBLE>)", "after->n FROM s", seals=own)
        assert query.change({"n": None}, columns, texts={"n": "NaN"}, seals=secret) == ([[value]] if value else [])
        assert (SECRETS in query.log) == (value is None)
    seal = secret.make(None, b"{}", Values({"n": "NaN"}))
    monkeypatch.setitem(sys.modules, "cryptography.hazmat.primitives.ciphers.aead", None)
    assert query.send(b"{}", [(ROW.key, b"v1 {}"), (SEAL, seal.encode())]) == []
    assert "pip install cryptography" in query.log


def test_a_placeholder_is_found_in_base64():
    query = Query("(b BYTES)", "LEN(b) FROM s")
    assert query.send(b'{"b": "%b"}' % b64encode(LARGE.encode())) == []


@pytest.mark.parametrize(
    ("select", "rows", "failed"),
    [
        ("LEN(after->bio) FROM t", [(1,)], [0]),
        ("id FROM t WHERE after->bio LIKE '%a%'", [(2,)], [0]),
        ("after->bio FROM t WHERE after IS NOT NULL", [(LARGE,), ("a",)], []),
        (f"NULLIF(after->bio, '{LARGE}') FROM t", [(None,), ("a",)], []),
    ],
)
def test_no_pull_query_computes_on_a_placeholder(select, rows, failed):
    create, pull = split(
        "CREATE SOURCE TABLE t (id INT PRIMARY KEY, after STRUCT<bio STRING>) WITH (kafka_topic='t', format='JSON');"
        f"SELECT {select};"
    )
    script, failures = Script([]), []
    script.execute(create)
    entries = [(1,), (2,)], [({"BIO": LARGE},), ({"BIO": "a"},)], [0, 0]
    with pytest.raises(SqlError, match="AFTER->BIO") if failed else nullcontext():
        assert pull_rows(plan(parse(pull), script.catalog, Facts()))(*entries) == rows
    read = pull_rows(plan(parse(pull), script.catalog, Facts(properties={DIALECT: "ksqldb"})))
    assert read(*entries, failures) == rows
    assert [index for index, error in failures if "AFTER->BIO" in str(error)] == failed


def test_another_unit_is_noticed_after_a_restart(monkeypatch):
    for name in MILLIS, MILLIS, MICROS:
        query = Query("(after STRUCT<t BIGINT>)", "after->t FROM s")
        query.change({"t": 7}, {"t": SourceColumn("timestamp", Form("int64", name))})
        assert ("AFTER->T now counts" in query.log) == (name == MICROS)
        committed = query.driver._tasks[0]._shared.checkpoint.text()
        monkeypatch.setattr(Checkpoint, "newest", lambda _, text=committed: Checkpoint.of(text))


@pytest.mark.parametrize("type", ["INT", "DECIMAL(8, 2)"])
def test_a_widened_column_is_named(type):
    query = Query(f"(after STRUCT<v {type}>)", "after->v FROM s", "AVRO")
    assert query.send(version(query.script, "v", "number") + encode_varint(2**31)) == []
    assert "declare V with a wider type" in query.log


def counting(name):
    return [(COLUMNS.key, COLUMNS.header({"t": SourceColumn("timestamp", Form("int64", name))})[1].encode())]


@pytest.mark.parametrize("columns", ["t BIGINT", "k STRUCT<t BIGINT> KEY", "id INT KEY, t BIGINT KEY"])
def test_the_first_row_names_the_unit_of_a_number(columns):
    query = Query(f"({columns}, n INT)", "* FROM s", more=", key_format='JSON'")
    for _ in range(2):
        assert query.send(b'{"t": 7}', counting(MICROS), b'{"t": 7}')
    assert query.log.count("T counts microseconds") == 1
    assert query.send(b'{"t": 7}', counting(MILLIS), b'{"t": 7}')
    assert "T now counts milliseconds" in query.log


@pytest.mark.parametrize(
    ("columns", "more"), [("k STRUCT<t TIMESTAMP> KEY", "key_format='JSON'"), ("t TIMESTAMP", "timestamp='t'")]
)
def test_microseconds_are_not_taken_for_the_milliseconds_of_a_key_or_of_rowtime(columns, more):
    query = Query(f"({columns}, n INT)", "* FROM s", more=f", {more}")
    assert query.send(b'{"t": 7}', counting(MILLIS), b'{"t": 7}')
    assert not query.log
    for _ in range(2):
        assert not query.send(b'{"t": 7000}', counting(MICROS), b'{"t": 7000}')
    assert "T counts microseconds" in query.log


def test_a_key_that_is_older_than_its_schemas_names_its_unit():
    query = Query("(t BIGINT KEY, n INT)", "* FROM s", more=", key_format='AVRO'")
    head = prefix(query.script.registry.add("t-key", Schema(json.dumps({"type": "long", "connect.name": MICROS}))))
    with capture_logs(every_thread=True) as logs:
        query.send(b"{}", key=head + b"\2")
    assert [(it["column"], it["unit"]) for it in logs if "unit" in it] == [("T", "microseconds")]


@pytest.mark.parametrize(
    ("columns", "format", "is_said"),
    [
        ("after STRUCT<t BIGINT>, ts_ms BIGINT", "JSON", True),
        ("t TIMESTAMP, __deleted STRING", "JSON", True),
        ("after STRUCT<t BIGINT>", "AVRO", False),
        ("t BIGINT, after INT", "JSON", False),
    ],
)
def test_a_statement_says_that_captured_json_has_no_units(columns, format, is_said):
    found = about_units(Query(f"({columns})", "* FROM s", format).script.catalog.sources["S"])
    assert ["T." in text for text in found] == [True] * is_said


def test_rowtime_has_milliseconds_whatever_its_column_counts():
    script, schema = Script([]), record("R", t={"type": "long", "connect.name": MICROS})
    head = prefix(script.registry.add("t-value", Schema(json.dumps(schema))))
    query = Query("", "t, ROWTIME AS ms FROM s", "AVRO", script, more=", timestamp='t'")
    assert query.send(head + encode_varint(7001)) == [[7001, 7]]


def test_microseconds_without_any_unit_are_no_rowtime():
    query = Query("(t BIGINT)", "* FROM s", more=", timestamp='t'")
    assert not query.send(b'{"t": 1767225600000000}')
    assert "T is after the year 9999" in query.log


def test_microseconds_without_any_unit_are_no_timestamp():
    query = Query("(t TIMESTAMP)", "* FROM s")
    assert query.send(b'{"t": 1767225600000}') == [[1767225600000]]
    assert not query.send(b'{"t": 1767225600000000}')
    assert "T: 1767225600000000 is after the year 9999" in query.log


def test_microseconds_without_any_unit_are_named_in_a_timestamp():
    query = Query("(k TIMESTAMP KEY, t TIMESTAMP)", "* FROM s", more=", key_format='JSON'")
    with capture_logs(every_thread=True) as logs:
        for count in 1767225600000, 1767225600000, 1767225600000000:
            assert not logs
            query.send(b'{"t": %d}' % count, key=b"%d" % count)
    assert sorted(each["field"] for each in logs if "9999" in each["event"]) == ["K", "T"]
