"""A value arrives exactly, or its record is refused. ClickHouse itself prints what it has stored."""

from datetime import UTC, date, datetime, time
from decimal import Decimal

import pytest

from barnabas.connect import ConnectError, Schema, SinkRecord
from tests.support.connect.captured import BITS, DAY, MICROS, PRICE, ZONED, captured, polled, unscaled

CREATE = {"auto.create": True, "auto.evolve": True}
NO = object()
ID = "0a1b2c3d-0000-4000-8000-0123456789ab"
OF_BOTH = {
    "Int8": [(-128, "-128"), (128, NO), (1.5, NO), (2.0, "2"), ("7", "7"), ("x", NO), (None, NO), ([], NO)],
    "UInt64": [(2**64 - 1, str(2**64 - 1)), (-1, NO), (True, "1"), ("1e999999999", NO), (float("nan"), NO)],
    "Nullable(Int32)": [(None, None), (0, "0")],
    "Float64": [(0.1 + 0.2, "0.30000000000000004"), (2**53 + 1, NO), (3, "3"), ("NaN", "nan"), ("1e999", NO)],
    "Float32": [(0.1, "0.1"), (0.123456789012, NO), (1e39, NO)],
    "Decimal(9, 2)": [(Decimal("-1.25"), "-1.25"), (0.07, "0.07"), ("1.255", NO), (10**7, NO)],
    "String": [("é\0'\\\n" * 60, "é\0'\\\n" * 60), (5, "5"), ({"a": [1]}, '{"a":[1]}'), (None, NO), ("\ud800", NO)],
    "FixedString(2)": [("ab", "ab"), ("abc", NO)],
    "Date": [("2024-02-29", "2024-02-29"), ("1969-12-31", NO), ("2023-02-29", NO), ("2024-01-01 10:00:00", NO)],
    "DateTime('Europe/Berlin')": [
        ("2024-07-01 12:00:00", "2024-07-01 12:00:00"),
        ("2024-07-01T12:00:00Z", "2024-07-01 14:00:00"),
        ("2024-07-01T12:00:00-0100", "2024-07-01 15:00:00"),
        (datetime(2024, 7, 1, tzinfo=UTC), "2024-07-01 02:00:00"),
        (1719792000, "2024-07-01 02:00:00"),
        (1719792000000, NO),
        ("2024-03-31 02:30:00", NO),
        ("2024-07-01T12:00:00.5Z", NO),
    ],
    "UUID": [(ID, ID), ("x", NO)],
    "Enum8('a, \\'b' = -1, 'c' = 2)": [("a, 'b", "a, 'b"), (2, "c"), ("d", NO), (3, NO)],
    "Array(Nullable(Int8))": [([1, None], "[1,NULL]"), ([300], NO), (None, NO), ("1", NO)],
}
OF_THE_CURRENT = {
    "Decimal(38, 1)": [(Decimal("9" * 37 + ".5"), "9" * 37 + ".5")],
    "Bool": [(False, "false"), (2, NO)],
    "Int256": [(-(2**255), str(-(2**255)))],
    "Date32": [(date(1900, 1, 1), "1900-01-01"), (date(1899, 12, 31), NO), (date(2300, 1, 1), NO)],
    "DateTime64(3, 'UTC')": [
        ("1969-12-31T23:59:58.5Z", "1969-12-31 23:59:58.500"),
        (1719792000123, "2024-07-01 00:00:00.123"),
        ("2024-07-01T00:00:00.1234Z", NO),
        ("9999-12-31T00:00:00Z", NO),
    ],
    "DateTime64(6, 'UTC')": [(1_767_312_000_000_000, "2026-01-02 00:00:00.000000"), (1_767_312_000_000, NO)],
    "DateTime64(9, 'UTC')": [("2270-01-01T00:00:00Z", NO)],
    "LowCardinality(Nullable(String))": [("a", "a"), (None, None)],
    "IPv4": [("10.0.0.1", "10.0.0.1"), ("10.0.0", NO)],
    "IPv6": [("2001:db8::1", "2001:db8::1"), ("10.0.0.1", "::ffff:10.0.0.1")],
    "Map(UInt8, Array(String))": [({"1": ["a"]}, "{1:['a']}"), ({"300": []}, NO)],
    "Tuple(a Int8, `b c` Tuple(d Nullable(String)))": [({"a": 1, "b c": {}}, "(1,(NULL))"), ({"a": 1, "z": 2}, NO)],
    "Tuple(Decimal(9, 2), String)": [([1.25, "a"], "(1.25,'a')")],
    "JSON": [({"a": {"b": 1}}, '{"a":{"b":1}}'), ("{", NO), (5, NO)],
}


def write(db, records, config=None):
    """The errors, by offset."""
    with db.driver(config, tolerant=True) as driver:
        driver.put(records)
        driver.flush()
        while driver.commit_requested:
            driver.flush()
        return {record.offset: str(error) for record, error in driver.reported}


def plain(*values, topic="t"):
    return [SinkRecord(topic, value, offset=offset) for offset, value in enumerate(values)]


def check(db, types):
    columns = {f"c{number}": type for number, type in enumerate(types)}
    listed = ", ".join(f"{name} {type}" for name, type in columns.items())
    db.sql(f"CREATE TABLE $.t (n Int32, {listed}) ENGINE = MergeTree ORDER BY n")
    cases = [(name, *case) for name, type in columns.items() for case in types[type]]
    refused = write(db, plain(*({"n": n, name: value} for n, (name, value, _) in enumerate(cases))))
    stored = {n: row for n, *row in db.rows(f"SELECT n, {', '.join(f'toString({it})' for it in columns)} FROM $.t")}
    for n, (name, value, expected) in enumerate(cases):
        found = stored[n][int(name[1:])] if n in stored else NO
        assert (found, n in refused) == (expected, expected is NO), (columns[name], value, refused.get(n))


def test_the_types_of_both_servers(either):
    check(either, OF_BOTH)


def test_the_types_of_the_current_server(db):
    check(db, OF_THE_CURRENT)


def test_round_fields_lets_a_value_lose_something(db):
    db.sql("CREATE TABLE $.t (a Decimal(9, 1), b DateTime('UTC'), c Date32, d Array(Int8)) ENGINE = Memory")
    row = {"a": "1.25", "b": "2024-07-01T00:00:00.9Z", "c": "9999-12-31", "d": None}
    assert write(db, plain(row), {"round.fields": "*"}) == {}
    assert db.rows("SELECT * FROM $.t") == [(1.3, "2024-07-01 00:00:00", "2299-12-31", [])]


def test_only_a_missing_field_gets_the_default(either):
    either.sql("CREATE TABLE $.t (n Int8, v Int8 DEFAULT n + 1, m Int8 MATERIALIZED n) ENGINE = MergeTree ORDER BY n")
    refused = write(
        either, plain({"n": 1}, {"n": 2, "v": 9}, {"n": 3, "v": None}, {"n": 4, "m": 1}, '{"n": 5}', "{", 7)
    )
    assert list(refused) == [2, 3, 5, 6]
    assert either.rows("SELECT n, v FROM $.t ORDER BY n") == [(1, 2), (2, 9), (5, 6)]


def test_null_gets_the_default_on_request(db):
    db.sql("CREATE TABLE $.t (a Int8 DEFAULT 7, b Nullable(Int8) DEFAULT 7) ENGINE = Memory")
    assert write(db, plain({"a": None, "b": None}), {"clickhouseSettings": "input_format_null_as_default=1"}) == {}
    assert db.rows("SELECT * FROM $.t") == [(7, None)]


@pytest.mark.parametrize(("skips", "refused"), [(0, [0]), (1, [])])
def test_an_unknown_field_is_skipped_only_on_request(db, skips, refused):
    db.sql("CREATE TABLE $.t (n Int8) ENGINE = Memory")
    config = {"clickhouseSettings": f"input_format_skip_unknown_fields={skips}"}
    assert list(write(db, plain({"n": 1, "x": 1}, {"n": 2, "x": None}), config)) == refused


@pytest.mark.parametrize("skips", [0, 1])
def test_a_column_that_the_user_adds_is_noticed(db, skips):
    db.sql("CREATE TABLE $.t (n Int8) ENGINE = MergeTree ORDER BY n")
    with db.driver({"clickhouseSettings": f"input_format_skip_unknown_fields={skips}"}) as driver:
        driver.send("t", [{"n": 1}])
        db.sql("ALTER TABLE $.t ADD COLUMN x Int8")
        if skips:
            driver.flush()
        driver.send("t", [{"n": 2, "x": 5}])
        driver.flush()
    assert db.rows("SELECT * FROM $.t ORDER BY n") == [(1, 0), (2, 5)]


def test_a_type_that_the_sink_lacks_is_no_records_fault(db):
    db.sql("CREATE TABLE $.t (v Dynamic) ENGINE = Memory")
    with pytest.raises(ConnectError, match="cannot write the type Dynamic"):
        write(db, plain({"v": 1}))


def test_names_stay_names(db):
    names = ["a b", "x`) y", "back\\slash", "é'?", "a.b", "select"]
    rows = plain(dict.fromkeys(names[:3], 1), dict.fromkeys(names, 2), {"": 1}, topic="shop.my-orders")
    assert list(write(db, rows, CREATE)) == [2]
    assert [row[0] for row in db.rows("DESCRIBE $.`shop.my-orders`")] == names
    assert db.rows("SELECT * FROM $.`shop.my-orders` ORDER BY 1") == [(1, 1, 1, None, None, None), (2,) * 6]


def test_a_new_table_has_the_types_of_the_schema(db):
    moment = datetime(2024, 7, 1, 0, 0, 0, 123000, UTC)
    fields = {
        "i": (Schema("int16"), 1, "Nullable(Int16)", "1"),
        "f": (Schema("float32"), 0.1, "Nullable(Float32)", "0.1"),
        "p": (PRICE, Decimal("1.25"), "Nullable(Decimal(38, 2))", "1.25"),
        "d": (DAY, -1, "Nullable(Date32)", "1969-12-31"),
        "k": (Schema.timestamp(), moment, "Nullable(DateTime64(6, 'UTC'))", "2024-07-01 00:00:00.123000"),
        "m": (MICROS, -1, "Nullable(DateTime64(6, 'UTC'))", "1969-12-31 23:59:59.999999"),
        "z": (ZONED, "2024-07-01T02:00:00+02:00", "Nullable(DateTime64(6, 'UTC'))", "2024-07-01 00:00:00.000000"),
        "t": (Schema.time(), time(1, 2, 3), "Nullable(String)", "01:02:03"),
        "bits": (BITS, b"\x05", "Nullable(String)", "0101"),
        "a": (Schema.array(PRICE), [None, Decimal("1.5")], "Array(Nullable(Decimal(38, 2)))", "[NULL,1.5]"),
        "o": (Schema.array(Schema("int8"), optional=True), None, "Nullable(String)", None),
        "map": (Schema.map(Schema("int32"), Schema("boolean")), {1: True}, "Map(String, Bool)", "{'1':true}"),
        "s": (Schema.struct({"d": DAY, "p": PRICE}), {"d": 1, "p": Decimal("1.50")}, "Nullable(String)", None),
    }
    schema = Schema.struct({name: it[0] for name, it in fields.items()})
    assert write(db, [SinkRecord("t", {name: it[1] for name, it in fields.items()}, None, schema)], CREATE) == {}
    assert [row[1] for row in db.rows("DESCRIBE $.t")] == [it[2] for it in fields.values()]
    expected = (*(it[3] for it in list(fields.values())[:-1]), '{"d":"1970-01-02","p":1.50}')
    assert db.rows("SELECT * APPLY toString FROM $.t") == [expected]


@pytest.mark.parametrize(
    ("record", "expected"),
    [
        (captured(0, v=(Schema("bytes"), b"\xff\0")), b"\xff\0"),
        (captured(0, plain=True, v=(Schema("bytes"), "/wA=")), b"\xff\0"),
        (captured(0, plain=True, v=(PRICE, "fQ==")), b"1.25"),
        (captured(0, plain=True, v=(MICROS, 1)), b"1970-01-01 00:00:00.000001"),
        (unscaled("1.10", 1, plain=True), b"1.10"),
        (polled(0), b"1970-01-01 00:00:01.000002"),
        (captured(0, notes={"texts": {"v": "NaN"}}, v=(PRICE, None)), None),
        (captured(0, v=(ZONED, "infinity")), None),
    ],
)
def test_a_captured_value_gets_what_its_headers_say(db, record, expected):
    assert bool(write(db, [record], CREATE)) == (expected is None)
    assert db.rows("SELECT hex(toString(v)) FROM $.orders") == ([(expected.hex().upper(),)] if expected else [])
