"""A value arrives in its column exactly, or not at all."""

from datetime import UTC, datetime
from decimal import Decimal
from zoneinfo import ZoneInfo

import pytest

from barnabas.connect.changes.headers import Form, SourceColumn
from barnabas.connect.connectors.sql.values.fields import Field
from barnabas.connect.connectors.sql.values.types import column_type, created_type, wider_type
from barnabas.connect.connectors.sql.values.writers import Writer
from barnabas.connect.data import Schema

PG, MARIA, LITE = "postgresql", "mariadb", "sqlite"
NANOS = Field(Schema("int64", name="io.debezium.time.NanoTimestamp"), 1)
MOMENT = Field(Schema.timestamp(), datetime(2026, 3, 1, 10, 0, 0, 123000, UTC))
MONTH = Field(Schema("int64", name="io.debezium.time.MicroDuration"), 1, SourceColumn("interval", Form("int64")), "P1M")
AGENT = Field(Schema("string"), "007", SourceColumn("text", Form("string")))


def written(dialect, declared, value, *, may_round=False, **options):
    writer = Writer(column_type(declared, dialect), dialect, ZoneInfo("Europe/Berlin"), may_round=may_round, **options)
    return writer(value if isinstance(value, Field) else Field(None, value))


@pytest.mark.parametrize(
    ("dialect", "declared", "value", "problem"),
    [
        (PG, "date", "2024-01-01 13:45", "round"),
        (PG, "date", "01/02/2024", "ISO 8601"),
        (PG, "timestamp without time zone", NANOS, "round"),
        (PG, "timestamp without time zone", "2025-10-26T02:30:00+02", "twice"),
        (PG, "timestamp without time zone", "2026-03-01T10:00:00+02:00", "offset"),
        (MARIA, "bigint(20)", MONTH, "months"),
        (PG, "numeric(10,2)", 0.301, "round"),
        (PG, "numeric(10,2)", Field(Schema("float64"), 0.1 + 0.2, SourceColumn("float8")), "round"),
        (PG, "timestamp with time zone", "2025-03-30 02:30", "skip"),
        (PG, "time without time zone", "01:00+05", "zone"),
        (PG, "interval day", "PT1H", "round"),
        (PG, "real", Field(Schema("float64"), 59.91386881), "round"),
        (PG, "double precision", 2**53 + 1, "round"),
        (PG, "numeric(5,1)[]", "{{1.25}}", "round"),
        (PG, "numeric(5,-1)", 12, "round"),
        (PG, "integer", "1e999999999", "range"),
        (PG, "integer", AGENT, "change"),
        (PG, "character varying(2)", " a ", "too short"),
        (PG, "name", "é" * 32, "too short"),
        (PG, "text", "\0", "NUL"),
        (PG, "bytea", "AP8=", "base64"),
        (MARIA, "timestamp", "9999-12-31T23:59:59Z", "range"),
        (MARIA, "date", 20101, "unit"),
        (MARIA, "datetime", "2024-01-01 00:00:00.5", "round"),
        (MARIA, "float(5,1)", 0.25, "round"),
        (MARIA, "tinyint(3) unsigned", -1, "range"),
        (MARIA, "char(2)", "a ", "blanks"),
        (MARIA, "binary(2)", b"a", "zeros"),
        (MARIA, "enum('a','b')", "A", "label"),
        (MARIA, "year(4)", 24, "range"),
        (LITE, "NUMERIC", Decimal("12345678901234567890.5"), "round"),
        (LITE, "REAL", 2**53 + 1, "round"),
        (LITE, "REAL", float("nan"), "NaN"),
        (LITE, "INT", AGENT, "change"),
    ],
)
def test_a_value_that_would_change_is_refused(dialect, declared, value, problem):
    with pytest.raises(ValueError, match=problem):
        written(dialect, declared, value)


@pytest.mark.parametrize(
    ("dialect", "declared", "value", "sent"),
    [
        (PG, "timestamp without time zone", "2025-07-01T12:00:00+0200", "2025-07-01T12:00:00"),
        (PG, "timestamp with time zone", "2026-03-01 9:00:00 UTC", "2026-03-01T09:00:00Z"),
        (PG, "date", "2026/03/01", "2026-03-01"),
        (PG, "date", "20260301", "2026-03-01"),
        (PG, "text", MOMENT, "2026-03-01 11:00:00.123+01"),
        (MARIA, "text", MOMENT, "2026-03-01 11:00:00.123000"),
        (PG, "text", 3.0, "3"),
        (PG, "text", Field(Schema("array", values=Schema("string")), ["a", "b c"]), '{a,"b c"}'),
        (PG, "double precision", Field(Schema("float32"), 0.1, SourceColumn("float4")), "0.1"),
        (PG, "real", Field(Schema("float64"), 19.99), "19.989999771118164"),
        (PG, "numeric(10,2)", 0.1 + 0.2, "0.30000000000000004"),
        (PG, "integer[]", [[1], [None]], '{{"1"},{NULL}}'),
        (MARIA, "longtext", [float("nan")], '["NaN"]'),
        (MARIA, "enum('it''s')", "it's", "it's"),
        (LITE, "DATE", Field(Schema("string", name="io.debezium.time.IsoDate"), "+5877611-06-21Z"), "infinity"),
        (LITE, "TEXT", 0.1 + 0.2, "0.30000000000000004"),
        (LITE, "DATETIME", NANOS, "1970-01-01T00:00:00.000000001"),
    ],
)
def test_the_database_has_nothing_left_to_guess(dialect, declared, value, sent):
    assert written(dialect, declared, value) == sent


def test_a_setting_may_ask_for_rounding():
    assert written(PG, "date", MOMENT, may_round=True) == "2026-03-01"
    for dialect, text in (PG, "2026-03-01T01:00+09"), (MARIA, "26/3/1"):
        assert written(dialect, "date", text, may_round=True) == text


@pytest.mark.parametrize(
    ("schema", "value", "source", "text", "sent"),
    [
        (Schema("string", name="io.debezium.time.ZonedTime"), "08:00:00Z", "timetz", "10:00:00+02", "08:00:00Z"),
        (Schema("bytes", name="io.debezium.data.Bits"), b"\5", "varbit", "101", "BQ=="),
        (Schema("array", values=NANOS.schema), [1], "timestamp[]", None, "[1]"),
        (Schema.decimal(2), Decimal("6.00"), "numeric", None, "Alg="),
    ],
)
def test_a_key_finds_the_row_that_was_written_without_headers(schema, value, source, text, sent):
    field = Field(schema, value, SourceColumn(source), text, is_plain=True)
    assert written(MARIA, "varchar(255)", field, is_key=True) == sent


def test_no_wider_type_gives_older_rows_another_spelling():
    as_text = MONTH._replace(schema=Schema("string", name="io.debezium.time.Interval"))
    for declared, field in ("bigint", MONTH), ("bigint", as_text), ("float", Field(Schema("float64"), 0.1)):
        assert wider_type(column_type(declared, MARIA), field, MARIA) is None


def test_a_wider_type_keeps_all_digits_of_the_old_one():
    old = column_type("decimal(9,4)", MARIA)
    assert wider_type(old, Field(Schema.decimal(2), None), MARIA) is None
    assert wider_type(old, Field(Schema.decimal(6), None), MARIA).declared == "decimal(65,6)"


def test_a_header_cannot_write_sql():
    assert created_type(Field(None, None, SourceColumn("int); --")), PG) == "text"
