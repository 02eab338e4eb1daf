"""A value is written exactly, or refused with its column."""

from datetime import UTC, date, datetime
from decimal import Decimal

import pytest

from barnabas.connect import ConnectError, Schema, SinkRecord
from barnabas.connect.changes.headers import COLUMNS, Form, SourceColumn
from tests.support.connect.captured import (
    BITS,
    DAY,
    MICROS,
    MILLIS,
    PRICE,
    ZONED,
    captured,
    polled,
    refusals,
    unscaled,
    warned_of,
)
from tests.support.connect.samples import INT64, STRING


def write(lake, *records, config=()):
    return refusals(
        lake.driver({"iceberg.tables.evolve-schema-enabled": True, **dict(config)}, tolerant=True), *records
    )


def column(lake):
    return sorted(row["v"] for row in lake.rows())


@pytest.mark.parametrize("plain", [False, True])
def test_captured_types_get_icebergs_own(lake, plain):
    price = PRICE, "Alg=" if plain else Decimal(6)
    row = captured(0, plain=plain, day=(DAY, 19753), at=(ZONED, "2024-01-31T10:00:00Z"), v=(MICROS, 1), price=price)
    assert write(lake, row, config={"iceberg.tables.default-partition-by": "day(at)"}) == {}
    at, local = datetime(2024, 1, 31, 10, tzinfo=UTC), datetime(1970, 1, 1, 0, 0, 0, 1)
    assert lake.rows() == [{"day": date(2024, 1, 31), "at": at, "v": local, "price": 6}]


def test_a_column_of_numbers_keeps_its_unit_across_restarts(lake):
    write(lake, captured(0, v=(INT64, 1)), captured(1, v=(MILLIS, 2)))
    refused = write(lake, captured(2, v=(MICROS, 3000)), captured(3, v=(MICROS, 4001)))
    assert "column v (long): the value is finer than whole milliseconds" in refused[3]
    assert column(lake) == [1, 2, 3]


def test_a_decimal_is_widened(lake):
    short, long = (Schema.decimal(2, parameters={"connect.decimal.precision": digits}) for digits in "38")
    write(lake, captured(0, v=(short, Decimal(1))), captured(1, v=(long, Decimal("123456.78"))))
    assert column(lake) == [1, Decimal("123456.78")]


@pytest.mark.parametrize(
    ("schema", "given", "rounded"),
    [
        (Schema("float64"), (INT64, 2**53 + 1), 2**53),
        (PRICE, (STRING, "0.125"), Decimal("0.13")),
        (DAY, (MILLIS, 1), date(1970, 1, 1)),
        (MICROS, (STRING, "2024-01-31T00:00:00.0000001"), datetime(2024, 1, 31)),
        (MICROS, (ZONED, "infinity"), datetime.max),
    ],
)
def test_only_the_setting_rounds(schema, given, rounded):
    from barnabas.connect.connectors.iceberg.columns import Types
    from barnabas.connect.connectors.iceberg.rows import RowMaker

    def made(*fields):
        columns = Types(all_optional=True).of(Schema.struct({"v": schema}))
        return RowMaker(columns, {}, None, fields, pytest.fail, Schema.struct({"v": given[0]})).make({"v": given[1]})

    with pytest.raises(ValueError, match=r"column v .*round\.fields"):
        made("other")
    assert made("v") == {"v": rounded}


def test_the_sources_notes_are_heeded(lake):
    notes = [{"texts": {"v": None}}, {"texts": {"v": "NaN"}}, {"missing": ("v",)}]
    refused = write(lake, *(captured(at, notes=each, v=(PRICE, Decimal(1))) for at, each in enumerate(notes)))
    assert (sorted(refused), lake.rows()) == ([1, 2], [{"v": None}])


def test_null_collections_of_structs_are_null_in_the_file(lake):
    from pyarrow import parquet

    item = Schema.struct({"n": INT64})
    many, by = Schema.array(item, optional=True), Schema.map(STRING, item, optional=True)
    values = [(None, None), ([], {}), ([{"n": 1}], {"k": {"n": 2}})]
    write(lake, *(captured(at, many=(many, a), by=(by, b)) for at, (a, b) in enumerate(values)))
    rows = parquet.ParquetFile(*lake.folder.glob("**/*.parquet")).read().to_pylist(maps_as_pydicts="strict")
    assert [tuple(row.values()) for row in rows] == values


def test_no_table_is_created_with_partitions_that_cannot_be_written(lake):
    config = {"iceberg.tables.default-partition-by": "truncate(v,2)"}
    with pytest.raises(ConnectError, match="cannot partition the binary column v"):
        write(lake, captured(0, v=(Schema("bytes"), b"abc")), config=config)
    assert not lake.catalog.table_exists("shop.orders")


def test_refused_keys_are_no_outage():
    from barnabas.connect.connectors.iceberg.catalogs import asking_the_catalog

    with pytest.raises(ConnectError, match="the store refuses"), asking_the_catalog():
        raise OSError("AWS Error ACCESS_DENIED during HeadObject operation")


def test_an_untyped_field_without_a_column_is_named_in_the_refusal(lake):
    first, wider = {"v": {"a": 1}}, [{"v": {"a": 1}, "w": 3}, {"v": {"a": 1, "b": 2}}]
    records = [SinkRecord("orders", row, partition=0, offset=at) for at, row in enumerate([first, *wider])]
    write(lake, records[0])
    refusals = write(lake, *records[1:], config={"iceberg.tables.evolve-schema-enabled": False})
    assert "the field w has no column" in refusals[1]
    assert "the field v.b has no column" in refusals[2]


def test_older_rows_decide_the_unit(lake):
    write(lake, captured(0, v=(INT64, 10**12)))
    write(lake, captured(1, v=(MICROS, 10**15)))
    assert column(lake) == [10**12] * 2


def test_the_first_commit_decides_between_two_units(lake):
    write(lake, captured(0, v=(INT64, 1)))
    slow = captured(0, topic="other", v=(MICROS, 3000))
    with pytest.raises(ConnectError, match="another task has set"), lake.driver({}) as driver:  # noqa: PT012
        driver.put([slow])
        write(lake, captured(1, v=(MILLIS, 2)))
        driver.flush()
    write(lake, slow)
    assert column(lake) == [1, 2, 3]


def found(lake, condition):
    return len(lake.catalog.load_table("shop.orders").scan(condition).to_arrow())


def test_the_last_second_of_a_day_before_1970_is_in_that_days_partition(lake):
    write(lake, captured(0, v=(MICROS, -86_400_500_000)), config={"iceberg.tables.default-partition-by": "day(v)"})
    assert found(lake, "v < '1969-12-31T00:00:00'") == 1


def test_a_long_text_hides_no_rows_from_a_filter(lake):
    records = (captured(at, v=(STRING, text)) for at, text in enumerate(["a", "b", "c", "z" * 5000]))
    write(lake, *records, config={"iceberg.tables.auto-create-props.write.parquet.row-group-limit": 2})
    assert found(lake, "v >= 'c'") == 2


@pytest.mark.parametrize("plain", [False, True])
def test_bits_keep_their_length(lake, plain):
    two = BITS, "Ag==" if plain else b"\2"
    assert write(lake, captured(0, plain=plain, v=two, notes={"texts": {"v": "010"}})) == {}
    write(lake, captured(1, plain=plain, v=two))
    assert column(lake) == ["0010", "010"]


@pytest.mark.parametrize(("older", "new", "named"), [("-1.5", "6.00", []), ("AA==", "Alg=", ["v"])])
def test_a_text_column_gets_a_decimals_digits_unless_it_has_base64(lake, older, new, named):
    write(lake, captured(0, v=(STRING, older)))
    with warned_of("base64") as fields:
        write(lake, captured(1, plain=True, v=(PRICE, "Alg=")))
    assert (column(lake), fields) == ([older, new], named)


def test_hex_is_not_taken_for_base64(lake):
    record = captured(1, v=(STRING, "cafe"))
    record.headers = [COLUMNS.header({"v": SourceColumn("bytea", Form("string"), encoding="hex")})]
    write(lake, captured(0, v=(Schema("bytes"), b"")), record)
    assert column(lake) == [b"", b"\xca\xfe"]


def test_an_assumed_unit_and_cut_microseconds_are_named(lake):
    write(lake, captured(0, v=(INT64, 1)))
    with warned_of("do not show the unit|microseconds are cut") as fields:
        write(lake, polled(1))
    assert (column(lake), fields) == ([1, 1000], ["v", "v"])


def test_records_that_reach_no_table_are_mentioned_once(lake):
    routes = {"iceberg.tables.route-field": "v", "iceberg.table.shop.orders.route-regex": "a"}
    records = [SinkRecord("orders", row, partition=0, offset=at) for at, row in enumerate([None, {"v": "b"}] * 2)]
    with warned_of("are skipped") as fields:
        write(lake, *records, config=routes)
    assert fields == ["value", "v"]


def test_a_column_that_became_text_keeps_its_spelling(lake):
    records = [captured(at, v=(STRING, text)) for at, text in enumerate(["8", "007"], 1)]
    for record in records:
        record.headers = [COLUMNS.header({"v": SourceColumn("text", Form("string"))})]
    assert not write(lake, captured(0, v=(INT64, 1)), *records)
    assert sorted(column(lake)) == ["007", "1", "8"]
    with warned_of("has their offsets") as fields:
        write(lake, records[0])
    assert fields == ["orders-0"]


def test_a_column_of_base64_keeps_its_scale(lake):
    write(lake, captured(0, v=(STRING, "Alg=")))
    with warned_of("do not show the scale") as fields:
        write(lake, captured(1, plain=True, v=(PRICE, "Alg=")))
    assert fields == ["v"]
    finer = (captured(at, plain=True, v=(Schema.decimal(4), it)) for at, it in enumerate(["AOpg", "AOph"], 2))
    assert "column v" in write(lake, *finer)[3]
    assert column(lake) == ["Alg="] * 3


@pytest.mark.parametrize(("text", "scale", "plain"), [("1.10", 1, False), ("0.0000000110", 9, True)])
def test_a_numeric_without_a_scale_keeps_its_digits(lake, text, scale, plain):
    assert (write(lake, unscaled(text, scale, plain=plain)), column(lake)) == ({}, [text])


@pytest.mark.parametrize("is_new", [False, True])
@pytest.mark.parametrize(
    ("kind", "zone", "has_zone"),
    [("timestamptz", "", True), ("timestamptz", "UTC", False), ("timestamptz", "CET", True), ("timestamp", "", False)],
)
def test_a_new_column_has_no_zone_if_the_sources_has_none(lake, is_new, kind, zone, has_zone):
    record = polled(1)
    record.headers[0] = COLUMNS.header({"v": SourceColumn(kind, Form.of(Schema.timestamp()), zone=zone)})
    assert write(lake, *([] if is_new else [polled(0)]), record) == {}
    assert set(column(lake)) == {datetime(1970, 1, 1, 0, 0, 1, 2, UTC if has_zone or not is_new else None)}


@pytest.mark.parametrize(("digits", "column"), [("38", "decimal(38, 2)"), ("39", "string"), ("64", "decimal(38, 2)")])
def test_a_created_column_holds_the_digits_that_a_schema_states(digits, column):
    from barnabas.connect.connectors.iceberg.columns import Types

    assert (
        str(Types(all_optional=True).of(Schema.decimal(2, parameters={"connect.decimal.precision": digits}))) == column
    )
