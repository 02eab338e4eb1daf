"""Rows as change capture gives them to a sink."""

from barnabas.connect import Schema, SinkRecord
from barnabas.connect.changes.headers import COLUMNS, ROW, Form, RowNotes, SourceColumn

DAY = Schema("int32", name="io.debezium.time.Date", optional=True)
MILLIS = Schema("int64", name="io.debezium.time.Timestamp", optional=True)
MICROS = Schema("int64", name="io.debezium.time.MicroTimestamp", optional=True)
ZONED = Schema("string", name="io.debezium.time.ZonedTimestamp", optional=True)
PRICE = Schema.decimal(2, optional=True)


def captured(offset, *, plain=False, notes=None, topic="orders", **fields):
    """Each field is a schema and a value. A `plain` record has its types only in the header."""
    schemas = {name: schema for name, (schema, _) in fields.items()}
    headers = [COLUMNS.header({name: SourceColumn("", Form.of(schema)) for name, schema in schemas.items()})]
    headers += [ROW.header(RowNotes(**notes))] if notes else []
    row, schema = {name: value for name, (_, value) in fields.items()}, None if plain else Schema.struct(schemas)
    return SinkRecord(topic, row, offset, schema, headers=headers, partition=0, offset=offset)


def refusals(driver, *records):
    """Runs a tolerant driver from its start to its stop."""
    with driver:
        driver.put(records)
        driver.flush()
        return {record.offset: str(error) for record, error in driver.reported}
