"""Captured times in files and in the names of folders."""

from datetime import UTC, date, datetime
from decimal import Decimal
from io import BytesIO

import pytest

from barnabas.connect import Schema, SinkRecord
from barnabas.connect.changes.headers import COLUMNS, SourceColumn
from tests.support.connect.captured import DAY, MICROS, MILLIS, PRICE, captured, polled, refusals, unscaled, warned_of
from tests.support.connect.s3_sinks import World, format_class, partitioner
from tests.support.logs import capture_logs


def write(world, config, *records):
    return refusals(world.driver({"flush.size": 1} | config, tolerant=True), *records)


def rows(world, format):
    import fastavro
    from pyarrow import parquet

    if format == "Json":
        return [row for lines in world.lines().values() for row in lines]
    read = fastavro.reader if format == "Avro" else lambda file: parquet.ParquetFile(file).read().to_pylist()
    return [row for data in world.files().values() if data for row in read(BytesIO(data))]


def test_polled_microseconds_stop_no_older_folder():
    at = Schema.timestamp(), datetime(1970, 1, 1, 0, 0, 1, tzinfo=UTC)
    record = captured(0, notes={"texts": {"at": "1970-01-01T00:00:01.000002Z"}}, at=at)
    world, config = World(), {"format.class": format_class("Json")}
    world.bucket.put("orders/older", b"")
    assert (write(world, config, record), rows(world, "Json")) == ({}, [{"at": 1000}])
    assert "timestamp.granularity" in write(World(), config, record)[0]


def test_a_new_folder_gets_parquets_types():
    world, config = World(), {"format.class": format_class("Parquet")}
    write(world, config, captured(0, day=(DAY, 19753), at=(MILLIS, 1)))
    write(world, config, captured(1, at=(MICROS, 1)))
    first = {"day": date(2024, 1, 31), "at": datetime(1970, 1, 1, 0, 0, 0, 1000)}
    assert rows(world, "Parquet") == [first, {"at": datetime(1970, 1, 1, 0, 0, 0, 1)}]


@pytest.mark.parametrize(("format", "plain"), [("Json", True), ("Json", False), ("Avro", False), ("Parquet", False)])
def test_an_older_folder_keeps_its_numbers_in_one_unit(format, plain):
    world, config = World(), {"format.class": format_class(format)}
    world.bucket.put("orders/older", b"")
    write(world, config, captured(0, plain=plain, at=(MILLIS, 1)))
    refused = write(world, config, *(captured(at, plain=plain, at=(MICROS, 1999 + at)) for at in (1, 2)))
    assert "column at: the value is finer than whole milliseconds" in refused[2]
    write(world, config | {"round.fields": "at"}, captured(3, plain=plain, at=(MICROS, 3001)))
    assert rows(world, format) == [{"at": 1}, {"at": 2}, {"at": 3}]


@pytest.mark.parametrize("plain", [False, True])
@pytest.mark.parametrize("at", [(DAY, 19753), (MICROS, 1706695200123456)])
def test_the_folder_is_the_fields_day(at, plain):
    config = {"timestamp.extractor": "RecordField", "timestamp.field": "at", "timezone": "America/New_York"}
    write(world := World(), partitioner("Daily") | config, captured(0, plain=plain, at=at))
    assert list(world.files()) == ["orders/year=2024/month=01/day=31/orders+0+0000000000.json"]


@pytest.mark.parametrize(("beside", "name"), [("orders", "19753"), ("orders2", "2024-01-31")])
def test_a_date_names_its_folder_as_the_older_ones_did(beside, name):
    world = World()
    world.bucket.put(f"{beside}/older", b"")
    write(world, partitioner("Field") | {"partition.field.name": "at"}, captured(0, at=(DAY, 19753)))
    assert f"orders/at={name}/orders+0+0000000000.json" in world.files()


def test_a_value_that_only_a_header_holds_is_refused_unless_headers_are_stored():
    record = captured(0, notes={"texts": {"v": "NaN"}}, v=(PRICE, None))
    assert "column v" in write(World(), {}, record)[0]
    assert write(World(), {"store.kafka.headers": True}, record) == {}


def test_parquet_cuts_no_microseconds():
    record = captured(0, at=(Schema.timestamp(), datetime(2024, 1, 31, microsecond=1)))
    assert "column at" in write(World(), {"format.class": format_class("Parquet")}, record)[0]


def test_texts_of_the_source_complete_a_row():
    record = captured(
        0, notes={"texts": {"v": "{1.50}", "box": "(1,1),(0,0)"}}, v=(Schema.array(PRICE), [Decimal("1.5")])
    )
    record.headers = [COLUMNS.header({"box": SourceColumn("box")}), record.headers[1]]
    write(world := World(), {"format.class": format_class("Parquet")}, record)
    assert rows(world, "Parquet") == [{"v": [1.5], "box": "(1,1),(0,0)"}]


@pytest.mark.parametrize("format", ["Json", "Avro", "Parquet"])
def test_older_files_decide_the_unit(format):
    world, config = World(), {"format.class": format_class(format)}
    world.bucket.put("orders/older", b"")
    write(world, config, captured(0, at=(Schema("int64"), 10**12)))
    write(world, config, captured(1, at=(MICROS, 10**15)))
    assert rows(world, format) == [{"at": 10**12}] * 2


@pytest.mark.parametrize("plain", [False, True])
def test_base64_in_json_keeps_its_first_scale(plain):
    def price(offset, scale, number, encoded):
        return captured(offset, plain=plain, v=(Schema.decimal(scale), encoded if plain else Decimal(number)))

    write(world := World(), {}, price(0, 2, "6", "Alg="))
    assert "column v" in write(world, {}, price(1, 4, "6", "AOpg"), price(2, 4, "6.0001", "AOph"))[2]
    write(world, {"round.fields": "v"}, price(3, 4, "6.0001", "AOph"))
    assert rows(world, "Json") == [{"v": "Alg="}] * 3


def test_numbers_in_json_may_change_their_scale():
    records = captured(0, v=(PRICE, Decimal(6))), captured(1, v=(Schema.decimal(4), Decimal("6.0001")))
    assert write(World(), {"json.decimal.format": "NUMERIC"}, *records) == {}


@pytest.mark.parametrize("warning", ["do not show the unit", "microseconds are cut"])
def test_an_older_folder_names_what_it_assumes_and_cuts(warning):
    world = World()
    world.bucket.put("orders/older", b"")
    with warned_of(warning) as fields:
        write(world, {}, polled(0), polled(1))
    assert fields == ["v"]


def test_a_placeholder_that_is_written_is_named():
    with warned_of("placeholder") as fields:
        write(World(), {}, captured(0, notes={"missing": ("v",)}, v=(Schema("string"), "__debezium_unavailable_value")))
    assert fields == ["v"]


def test_a_numeric_without_a_scale_keeps_its_digits():
    write(world := World(), {"format.class": format_class("Parquet")}, unscaled("0.0000000110", 9))
    assert rows(world, "Parquet") == [{"v": "0.0000000110"}]


def test_only_an_older_folder_names_the_scale_that_it_assumes():
    older = World()
    older.bucket.put("orders/older", b"")
    with warned_of("do not show the scale") as fields:
        for offset, world in enumerate([World(), older, older]):
            write(world, {}, captured(offset, v=(PRICE, Decimal(6))))
    assert fields == ["v"]


@pytest.mark.parametrize("plain", [False, True])
def test_keys_in_json_keep_their_first_unit_and_scale(plain):
    records = (
        captured(0, plain=plain, at=(MILLIS, 1), v=(PRICE, "Alg=" if plain else Decimal(6))),
        captured(1, plain=plain, at=(MICROS, 1000), v=(Schema.decimal(4), "AOpg" if plain else Decimal(6))),
    )
    for record in records:
        record.key, record.key_schema = record.value, record.value_schema
    write(world := World(), {"store.kafka.keys": True, "keys.format.class": format_class("Json")}, *records)
    assert rows(world, "Json") == [{"at": 1, "v": "Alg="}] * 4


def test_a_polled_time_without_a_zone_is_named_when_it_becomes_an_instant():
    record = captured(0, at=(Schema.timestamp(), datetime(1970, 1, 1, tzinfo=UTC)))
    record.headers = [COLUMNS.header({"at": SourceColumn("timestamptz", zone="UTC")})]
    with capture_logs(every_thread=True) as logs:
        write(World(), {"format.class": format_class("Parquet")}, record)
    assert [each["field"] for each in logs if "db.timezone" in each["event"]] == ["at"]


def test_a_placeholder_is_named_without_the_headers_of_our_sources():
    large = "__debezium_unavailable_value"
    event = {"op": "u", "before": None, "after": {"n": 1, "b": [large]}, "source": {"connector": "postgresql"}}
    values = ({"n": 1, "a": large}, event, event, {"allowed": large})
    records = [SinkRecord("orders", value, partition=0, offset=at) for at, value in enumerate(values)]
    with warned_of("placeholder") as fields:
        assert not write(World(), {"round.fields": "allowed"}, *records, captured(4, c=(Schema("string"), large)))
    assert fields == ["a", "b"]
