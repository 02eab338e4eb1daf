"""A value gets a column that can hold it, or its record is refused."""

import pytest

from barnabas.connect.changes.headers import COLUMNS, ROW, Form, RowHeader, SourceColumn
from barnabas.connect.data import DataError, Schema, SinkRecord
from tests.support.connect.iceberg_sinks import TABLE

DURATION = "io.debezium.time.MicroDuration"
FIXED = {"iceberg.tables.evolve-schema-enabled": False}


def write(lake, config):
    with lake.driver(config) as driver:
        driver.send("orders", [{"id": 1, "coupon": None}, {"id": 2, "tags": []}, {"id": 3, "coupon": "spring"}])
        driver.flush()
    return sorted(lake.rows(), key=lambda it: it["id"])


def test_a_field_that_was_null_at_first_gets_its_column(lake):
    assert [it["coupon"] for it in write(lake, {})] == [None, None, "spring"]


def test_a_field_without_a_column_refuses_its_record(lake):
    with pytest.raises(DataError, match="the field coupon has no column"):
        write(lake, FIXED)


def test_the_user_can_have_such_fields_left_out(lake):
    assert write(lake, {"iceberg.tables.drop-unknown-fields": True}) == [{"id": 1}, {"id": 2}, {"id": 3}]


def plan(id, micros, text=None):
    schema = Schema.struct({"id": Schema("int32"), "period": Schema("int64", name=DURATION, optional=True)})
    headers = [COLUMNS.header({"period": SourceColumn("interval", Form("int64", DURATION))})]
    headers += [ROW.header(RowHeader(texts={"period": text}))] if text else []
    return SinkRecord("plans", {"id": id, "period": micros}, value_schema=schema, headers=headers, offset=id)


def test_an_interval_of_a_month_arrives_as_text(lake):
    with lake.driver() as driver:
        driver.put([plan(0, 90_000_000), plan(1, 2_629_800_000_000, "P0Y1M0DT0H0M0S")])
        driver.flush()
    assert [it["period"] for it in lake.rows()] == ["PT90S", "P0Y1M0DT0H0M0S"]


def test_a_column_of_microseconds_stays_one(lake):
    older = plan(0, 90_000_000)
    older.headers = ()
    with lake.driver() as driver:
        driver.put([older, plan(1, 5)])
        driver.flush()
        with pytest.raises(DataError, match="months"):
            driver.put([plan(2, 2_629_800_000_000, "P0Y1M0DT0H0M0S")])
    assert sorted(it["period"] for it in lake.rows(TABLE)) == [5, 90_000_000]
