"""The Iceberg sink creates tables, adds columns, fits values to them, and routes records."""

import uuid
from datetime import UTC, date, datetime, time
from decimal import Decimal

import pytest

from barnabas.connect import ConnectError, DataError, Schema
from tests.support.connect.s3_sinks import PLACE
from tests.support.connect.samples import ADDRESS, EVERY_TYPE, INT32, INT64, ORDER, STRING

TABLE = "shop.orders"
EVOLVE = {"iceberg.tables.evolve-schema-enabled": True}


def send(lake, config, *groups):
    """Send groups of a schema and its values. Returns the offsets of the rejected records."""
    with lake.driver(config, tolerant=True) as driver:
        for schema, *values in groups:
            driver.send("orders", values, value_schema=schema)
        driver.flush()
        assert all(isinstance(error, DataError) for _, error in driver.reported)
        return sorted(record.offset for record, _ in driver.reported)


@pytest.mark.long
def test_a_created_table_holds_every_type_in_its_partitions(lake):
    config = {"iceberg.tables.default-partition-by": "days(at), bucket(number, 4),name"}
    order = ORDER | {"name": "../a/b"}
    assert send(lake, config, (EVERY_TYPE, order, None)) == []
    assert lake.rows() == [order | {"ratio": pytest.approx(0.1)}]
    (file,) = lake.folder.glob("**/*.parquet")
    assert file.parts[-5:-1] == ("data", "at_day=2026-01-31", "number_bucket=3", "name=..%2Fa%2Fb")
    columns = lake.catalog.load_table(TABLE).schema()
    assert [columns.find_field(name).required for name in ("name", "note")] == [True, False]


def test_columns_are_added_widened_and_made_optional(lake):
    home = Schema.struct({"city": STRING})
    before = Schema.struct({"n": INT32, "gone": STRING, "homes": Schema.array(home)})
    after = Schema.struct({"n": INT64, "homes": Schema.array(ADDRESS), "a.b": STRING})
    old, new = {"n": 1, "gone": "x", "homes": [{"city": "Rome"}]}, {"n": 2**40, "homes": [ORDER["home"]], "a.b": "y"}
    config = EVOLVE | {"iceberg.control.commit.interval-ms": 1, "buffer.memory": 10**6}
    with lake.driver(config) as driver:
        for schema, value in ((before, old), (after, new), (before, old | {"n": 3})):
            driver.send("orders", [value], value_schema=schema)
        lake.now += 1
        assert driver.flush() == {PLACE: 3}
    widened = old | {"homes": [{"city": "Rome", "zip": None}], "a.b": None}
    assert sorted(lake.rows(), key=lambda row: row["n"]) == [widened, widened | {"n": 3}, new | {"gone": None}]


def test_records_without_schemas_get_columns_once_their_types_are_known(lake):
    values = [
        {"later": None},
        {"n": 1, "later": None, "l": []},
        {"n": 2, "later": {"x": [1, 2.5]}, "l": [{"a": 1}, {"b": "c"}]},
    ]
    assert send(lake, EVOLVE, (None, *values, "text", {"n": 1.5})) == [0, 3, 4]
    assert lake.rows() == [
        {"n": 1, "later": None, "l": []},
        {"n": 2, "later": {"x": [1.0, 2.5]}, "l": [{"a": 1, "b": None}, {"a": None, "b": "c"}]},
    ]


def test_values_are_fitted_to_an_existing_table_and_misfits_are_rejected(lake):
    from pyiceberg import types
    from pyiceberg.schema import Schema as Columns

    id = uuid.UUID(int=7)
    cases = {
        "n": (types.IntegerType(), "12", 12, 2**31),
        "price": (types.DecimalType(5, 2), 1.5, Decimal("1.50"), "0.001"),
        "at": (types.TimestamptzType(), "1970-01-01T02:00:01+02:00", datetime(1970, 1, 1, 0, 0, 1, tzinfo=UTC), "soon"),
        "local": (types.TimestampType(), 1000, datetime(1970, 1, 1, 0, 0, 1), 2**62),
        "day": (types.DateType(), 1, date(1970, 1, 2), True),
        "clock": (types.TimeType(), "12:30:00", time(12, 30), -1),
        "id": (types.UUIDType(), str(id), id, "7"),
        "ids": (types.ListType(100, types.UUIDType()), [str(id)], [id], "text"),
        "text": (types.StringType(), {"a": 1}, '{"a":1}', "\ud800"),
        "paid": (types.BooleanType(), "TRUE", True, None),
    }
    fields = [types.NestedField(at, name, cases[name][0], required=True) for at, name in enumerate(cases, 1)]
    lake.catalog.create_namespace("shop")
    lake.catalog.create_table(TABLE, Columns(*fields))
    good = {name: given for name, (_, given, _, _) in cases.items()} | {"unknown": 1}
    bad = [good | {name: misfit} for name, (_, _, _, misfit) in cases.items()]
    assert send(lake, {"iceberg.tables.drop-unknown-fields": True}, (None, *bad, good)) == list(range(len(cases)))
    assert lake.rows() == [{name: stored for name, (_, _, stored, _) in cases.items()}]


def test_a_field_chooses_among_the_tables(lake):
    config = {"iceberg.tables": "shop.a,shop.b", "iceberg.tables.route-field": "to.kind"}
    config |= {"iceberg.table.shop.a.route-regex": "a|both", "iceberg.table.shop.b.route-regex": "b.*"}
    values = [{"n": n, "to": {"kind": kind}} for n, kind in enumerate(["a", "b", "both", "neither", None])]
    assert send(lake, config, (None, *values)) == [4]
    assert (lake.numbers("shop.a"), lake.numbers("shop.b")) == ([0, 2], [1, 2])


def test_a_field_may_name_the_table_but_no_path(lake):
    config = {"iceberg.tables": "", "iceberg.tables.dynamic-enabled": True, "iceberg.tables.route-field": "to"}
    values = [{"n": n, "to": to} for n, to in enumerate(["Shop.A", "shop.../x", "/tmp/x.y", "alone"])]
    assert send(lake, config, (None, *values)) == [1, 2, 3]
    assert (lake.catalog.list_tables("shop"), lake.numbers("shop.a")) == ([("shop", "a")], [0])


@pytest.mark.parametrize(
    ("config", "said"),
    [
        ({"iceberg.tables.auto-create-enabled": False}, "does not exist"),
        ({"iceberg.table.shop.orders.partition-by": "day(n)"}, "cannot be partitioned"),
    ],
)
def test_a_table_that_cannot_be_had_fails_the_task_and_rejects_no_record(lake, config, said):
    with pytest.raises(ConnectError, match=said):
        send(lake, config, (None, {"n": 1}))


def test_rows_wait_for_the_interval_the_budget_or_the_stop(lake):
    with lake.driver({"iceberg.control.commit.interval-ms": 60_000, "buffer.memory": 50_000}) as driver:
        driver.send("orders", [{"n": 0, "text": ""}])
        lake.now += 59
        driver.tick()
        assert (driver.commit_requested, driver.flush(), lake.numbers()) == (False, {}, [])
        lake.now += 1
        driver.tick()
        assert (driver.commit_requested, driver.flush()) == (True, {PLACE: 1})
        driver.send("orders", [{"n": 1, "text": "x" * 50_000}])
        assert (driver.commit_requested, driver.flush()) == (True, {PLACE: 2})
        driver.send("orders", [{"n": 2}])
        driver.task.context.begin_to_stop()
        assert (driver.flush(), lake.numbers()) == ({PLACE: 3}, [0, 1, 2])


def test_the_groups_offsets_keep_up_with_the_table_while_newer_rows_wait(lake):
    """Otherwise a partition's next task would warn that it skips records."""
    with lake.driver({"iceberg.control.commit.interval-ms": 60_000}) as driver:
        driver.send("orders", [{"n": 0}, {"n": 1}])
        lake.now += 60
        driver.send("orders", [{"n": 2}])
        assert (driver.flush(), lake.numbers()) == ({PLACE: 2}, [0, 1])


@pytest.mark.parametrize("config", [{}, EVOLVE])
def test_a_renamed_column_is_found_through_the_name_mapping(lake, config):
    schema = Schema.struct({"n": INT32, "home": Schema.struct({"city": STRING})})
    with lake.driver(config) as driver:
        driver.send("orders", [{"n": 1, "home": {"city": "Rome"}}], value_schema=schema)
        driver.flush()
        table = lake.catalog.load_table(TABLE)
        with table.transaction() as transaction:
            transaction.set_properties({"schema.name-mapping.default": table.schema().name_mapping.model_dump_json()})
        with table.update_schema() as update:
            update.rename_column("n", "number").rename_column("home.city", "town")
        driver.restart()
        driver.send("orders", [{"n": 2, "home": {"city": "Oslo"}}], value_schema=schema)
        driver.flush()
    rows = sorted(lake.rows(), key=lambda row: row["number"])
    assert rows == [{"number": 1, "home": {"town": "Rome"}}, {"number": 2, "home": {"town": "Oslo"}}]


def test_both_zeros_are_written_once_and_a_number_without_a_partition_is_rejected(lake):
    schema = Schema.struct({"n": INT32, "v": Schema("float32")})
    rows = [{"n": n, "v": v} for n, v in enumerate([0.0, -0.0, -1e-60, float("nan"), 1e300, 1.5])]
    assert send(lake, {"iceberg.tables.default-partition-by": "v"}, (schema, *rows)) == [3, 4]
    assert lake.numbers() == [0, 1, 2, 5]


def test_a_null_struct_around_a_required_partition_column_is_rejected(lake):
    schema = Schema.struct({"home": Schema.struct({"city": STRING}, optional=True)})
    rows = [{"home": None}, {"home": {"city": "Rome"}}]
    assert send(lake, {"iceberg.tables.default-partition-by": "home.city"}, (schema, *rows)) == [0]
    assert lake.rows() == rows[1:]


def test_partition_values_may_be_longer_than_a_folders_name(lake):
    names = ["x" * 300 + "a", "x" * 300 + "b", "東" * 40]
    assert send(lake, {"iceberg.tables.default-partition-by": "v"}, (None, *({"v": v} for v in names))) == []
    table = lake.catalog.load_table(TABLE)
    assert [table.scan(f"v = '{v}'").to_arrow().to_pylist() for v in names] == [[{"v": v}] for v in names]
    assert not [name for name in table.properties if name.startswith("write.py")]


@pytest.mark.parametrize("bad", [{"": 1}, {"s": {"": 1}}, {"a.b": 1, "a": {"b": 1}}, {"a-b": 1, "a_x2Db": 1}])
def test_names_that_files_cannot_hold_never_become_columns(lake, bad):
    assert send(lake, EVOLVE, (None, bad, {"n": 1}, bad, {"n": 2})) == [0, 2]
    assert lake.rows() == [{"n": 1}, {"n": 2}]


def test_a_field_in_a_list_of_lists_is_written_or_rejected_but_never_lost(lake):
    good = {"flat": [{"x y": 1}], "deep": [[{"x": 1}]]}
    assert send(lake, EVOLVE, (None, good, {"odd": [[{"x y": 1}]]})) == [1]
    assert lake.rows() == [good | {"odd": None}]


@pytest.mark.parametrize(("unit", "scale"), [("Micro", 1), ("Nano", 1000)])
def test_debeziums_times_are_read_in_their_own_unit(lake, unit, scale):
    def struct(moment, clock, number):
        return Schema.struct({"at": moment, "all": Schema.array(moment), "clock": clock, "n": number})

    moment, clock = (INT64.replace(name=f"io.debezium.time.{unit}{kind}") for kind in ("Timestamp", "Time"))
    early, late = datetime(1969, 12, 31, 23, 59, 59, 999_999, UTC), datetime(2001, 9, 9, 1, 46, 40, 1002, UTC)
    row = {"at": late, "all": [early], "clock": time(0, 0, 1, 2), "n": 7}
    counted = {"at": (10**15 + 1002) * scale, "all": [-scale], "clock": 1_000_002 * scale, "n": 7}
    plain = struct(Schema.timestamp(), Schema.time(), INT64)
    assert send(lake, {}, (plain, row), (struct(moment, clock, moment), counted, counted | {"clock": 2**62})) == [2]
    assert lake.rows() == [row, row]
