"""Rows as change capture gives them to a sink."""

import re
from contextlib import contextmanager
from datetime import UTC, datetime

from barnabas.connect import Schema, SinkRecord
from barnabas.connect.changes.headers import COLUMNS, ROW, Form, RowHeader, SourceColumn
from tests.support.logs import capture_logs

BITS = Schema("bytes", name="io.debezium.data.Bits", parameters={"length": "4"}, optional=True)
DAY = Schema("int32", name="io.debezium.time.Date", optional=True)
MILLIS = Schema("int64", name="io.debezium.time.Timestamp", optional=True)
MICROS = Schema("int64", name="io.debezium.time.MicroTimestamp", optional=True)
ZONED = Schema("string", name="io.debezium.time.ZonedTimestamp", optional=True)
PRICE = Schema.decimal(2, optional=True)


def captured(offset, *, plain=False, notes=None, topic="orders", **fields):
    """Each field is a schema and a value. A `plain` record has its types only in the header."""
    schemas = {name: schema for name, (schema, _) in fields.items()}
    headers = [COLUMNS.header({name: SourceColumn("", Form.of(schema)) for name, schema in schemas.items()})]
    headers += [ROW.header(RowHeader(**notes))] if notes else []
    row, schema = {name: value for name, (_, value) in fields.items()}, None if plain else Schema.struct(schemas)
    return SinkRecord(topic, row, offset, schema, headers=headers, partition=0, offset=offset)


def refusals(driver, *records):
    """Runs a tolerant driver from its start to its stop."""
    with driver:
        driver.put(records)
        driver.flush()
        return {record.offset: str(error) for record, error in driver.reported}


def unscaled(text, scale, *, plain=False):
    """The digits 11 of a numeric without a scale. Its trailing zeros are only in the header."""
    parts = {"scale": Schema("int32"), "value": Schema("bytes")}
    schema = Schema.struct(parts, name="io.debezium.data.VariableScaleDecimal")
    value = {"scale": scale, "value": "Cw==" if plain else b"\x0b"}
    return captured(0, plain=plain, notes={"texts": {"v": text}}, v=(schema, value))


def polled(offset):
    """Its microseconds are only in the header."""
    second = Schema.timestamp(), datetime(1970, 1, 1, 0, 0, 1, tzinfo=UTC)
    return captured(offset, notes={"texts": {"v": "1970-01-01T00:00:01.000002Z"}}, v=second)


@contextmanager
def warned_of(pattern):
    """After the block, the list has the field, column, index or file of each matching warning."""
    names = []
    with capture_logs(every_thread=True) as logs:
        yield names
    for each in logs:
        if re.search(pattern, each["event"]):
            names.append(next(each[key] for key in ("field", "column", "index", "file") if key in each))
