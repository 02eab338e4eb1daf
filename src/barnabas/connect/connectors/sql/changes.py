"""What a record means for a table. This is pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal, NamedTuple

from barnabas.connect.connectors.placeholders import check_complete, forms_of
from barnabas.connect.connectors.sql.columns import column_value
from barnabas.connect.connectors.sql.sink_settings import COORDINATES, SinkSettings
from barnabas.connect.data import DataError, Schema, SinkRecord

Action = Literal["insert", "upsert", "update", "patch", "delete", "truncate"]
"""A patch is an upsert that lacks some columns."""

_COORDINATE_SCHEMAS: Final = (Schema("string"), Schema("int32"), Schema("int64"))
_ENVELOPE: Final = frozenset(("op", "source", "before", "after"))


class TableName(NamedTuple):
    schema: str | None
    name: str

    def __str__(self) -> str:
        return self.name if self.schema is None else f"{self.schema}.{self.name}"


class Field(NamedTuple):
    schema: Schema | None
    value: Any


class Change(NamedTuple):
    """`fields` has the key's columns too, and its values are ready for their columns."""

    table: TableName
    action: Action
    key: tuple[str, ...]
    fields: dict[str, Field]

    @property
    def shape(self) -> tuple[object, ...]:
        """Changes of one shape can share a statement."""
        return self.table, self.action, self.key, tuple(self.fields)


class Changes:
    """Reads plain rows, tombstones and Debezium's change events."""

    def __init__(self, settings: SinkSettings) -> None:
        self._settings = settings
        self._dialect: Final = settings.address.dialect
        self._placeholders = forms_of(settings.unavailable_value_placeholder)

    def of(self, record: SinkRecord) -> Change | None:
        """None for a record that changes nothing. Raises DataError."""
        settings, table = self._settings, self.table(record.topic)
        schema, row = record.value_schema, record.value
        if isinstance(row, dict) and row.keys() >= _ENVELOPE:
            if row["op"] == "t":
                return Change(table, "truncate", (), {}) if settings.truncate_enabled else None
            schema, row = schema and schema.fields["after"], row["after"]
        if row is None:
            if not settings.delete_enabled:
                raise DataError("the record deletes a row, which needs delete.enabled=true and pk.mode=record_key")
            key = self._key(record, {})
            return Change(table, "delete", tuple(key), self._ready(key))
        if not isinstance(row, dict):
            raise DataError(f"the value must be a struct or a JSON object, not a {type(row).__name__}")
        return self._write(table, record, _fields(schema, row))

    def table(self, topic: str) -> TableName:
        """Only the setting can name a schema, so a dot in a topic's name becomes an underscore."""
        pattern = self._settings.table_name_format.split(".")
        parts = [self._settings.folded(part.replace("${topic}", topic.replace(".", "_"))) for part in pattern]
        return TableName(parts[-2] if len(parts) > 1 else None, parts[-1])

    def _write(self, table: TableName, record: SinkRecord, row: dict[str, Field]) -> Change:
        settings = self._settings
        if settings.replace_null_with_default:
            row = {name: Field(of, of.or_default(value) if of else value) for name, (of, value) in row.items()}
        key = self._key(record, row)
        if settings.fields_whitelist:
            row = {name: field for name, field in row.items() if name in settings.fields_whitelist}
        known = {name: field for name, field in row.items() if field.value not in self._placeholders}
        if len(known) < len(row) and settings.pk_mode == "record_key":
            check_complete(record, row.keys() - known.keys())
        action: Action = "patch" if len(known) < len(row) and settings.insert_mode == "upsert" else settings.insert_mode
        if not key and not known:
            raise DataError("the record has no field to write")
        return Change(table, action, tuple(key), self._ready({**key, **known, **key}))

    def _key(self, record: SinkRecord, row: Mapping[str, Field]) -> dict[str, Field]:
        mode, names = self._settings.pk_mode, self._settings.pk_fields
        if mode == "none":
            return {}
        if mode == "kafka":
            place = record.original_topic, record.original_partition, record.offset
            return dict(zip(names or COORDINATES, map(Field, _COORDINATE_SCHEMAS, place), strict=True))
        if mode == "record_key":
            if record.key is None:
                raise DataError("the record has no key, which pk.mode=record_key needs")
            if not isinstance(record.key, dict):
                if len(names) != 1:
                    raise DataError("the key is a single value, so pk.fields must name one column for it")
                return {names[0]: Field(record.key_schema, record.key)}
            row = _fields(record.key_schema, record.key)
        for name in names or row:
            if name not in row or row[name].value is None:
                raise DataError(f"the record has no value for the primary key's field {name}")
        if not row:
            raise DataError("the record has no field for the primary key")
        return {name: row[name] for name in names or row}

    def _ready(self, fields: Mapping[str, Field]) -> dict[str, Field]:
        dialect = self._dialect
        return {name: Field(schema, column_value(schema, value, dialect)) for name, (schema, value) in fields.items()}


def _fields(schema: Schema | None, row: Mapping[Any, Any]) -> dict[str, Field]:
    if schema is not None and schema.type == "struct":
        return {name: Field(each, row.get(name)) for name, each in schema.fields.items()}
    return {str(name): Field(None, value) for name, value in row.items()}
