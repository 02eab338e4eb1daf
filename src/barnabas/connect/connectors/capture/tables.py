"""A table's topic and schemas, and how its rows become keys and values."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final, TypeAlias

from msgspec.structs import replace

from barnabas.connect.api import FatalError
from barnabas.connect.changes.headers import COLUMNS, RowHeader, SourceColumn
from barnabas.connect.changes.names import field_name, schema_name
from barnabas.connect.connectors.capture.definitions import Column, Definition, Toast
from barnabas.connect.connectors.capture.dialect import Dialect
from barnabas.connect.connectors.capture.fields import Field
from barnabas.connect.connectors.capture.schemas import envelope_schema
from barnabas.connect.connectors.capture.settings import CaptureSettings
from barnabas.connect.data import Header, Schema
from barnabas.runtime.logging import get_logger

Texts: TypeAlias = Sequence[Any]
"""A row. Each cell is None, `Toast.UNCHANGED`, or what its codec parses. `str` gives its text."""
Values: TypeAlias = dict[str, Any]

_UNCHANGED: Final = Toast.UNCHANGED

_log: Final = get_logger(__name__)


class Table:
    """Reading a row may widen the schemas, so take them after the row."""

    key_schema: Schema | None
    envelope_schema: Schema
    columns_header: Header

    def __init__(self, definition: Definition, topic: str, settings: CaptureSettings, dialect: Dialect) -> None:
        self.definition: Final = definition
        self.topic: Final = topic
        self._settings: Final = settings
        self._dialect: Final = dialect
        names = [column.name for column in definition.columns]
        included = [name for name in names if settings.includes("column", f"{definition}.{name}")]
        self._formless: Final[dict[str, int]] = {}
        """The positions of the columns that have no field, and travel in the headers alone."""
        key = settings.key_of(str(definition), names, definition.key)
        self._key: Final = self._fields(key, is_key=True)
        self._value: Final = self._fields(included, is_key=False)
        self.old_rows_have_key: Final = all(field.in_identity for field in self._key)
        self.has_own_key: Final = bool(definition.key) and set(key) == set(definition.key)
        self._make_schemas()

    def uses(self, index: int) -> bool:
        """Whether the column in this position is part of the key or the value."""
        return index in self._formless.values() or any(field.index == index for field in (*self._key, *self._value))

    def row_header(self, row: Texts, key: Values | None, value: Values | None) -> RowHeader | None:
        """What the key and the value do not tell of this row."""
        texts: dict[str, str | None] = {}
        missing: tuple[str, ...] = ()
        for fields, values in ((self._doubtful_key, key), (self._doubtful, value)):
            for field in fields:
                text = row[field.index]
                if values is not None and text is not _UNCHANGED and field.differs(text, values[field.name]):
                    texts[field.name] = None if text is None else str(text)
        if value is not None and self._formless:
            texts |= {name: text for name, at in self._formless.items() if isinstance(text := row[at], str)}
        if value is not None and _UNCHANGED in row:
            indexes = {field.name: field.index for field in self._value if not field.is_constant} | self._formless
            missing = tuple(name for name, at in indexes.items() if row[at] is _UNCHANGED)
        return RowHeader(missing, texts) if texts or missing else None

    def key(self, row: Texts) -> Values | None:
        return self._read(self._key, row) or None

    def value(self, row: Texts) -> Values:
        return self._read(self._value, row)

    def key_and_value(self, row: Texts) -> tuple[Values | None, Values]:
        return self._read(self._key, row) or None, self._read(self._value, row)

    def fillers(self) -> tuple[Values | None, Values]:
        """The key and the value of a made-up row."""
        return {it.name: it.filler for it in self._key} or None, {it.name: it.filler for it in self._value}

    def old_value(self, row: Texts) -> Values:
        """An old row has only the columns of the replica identity. A partition's may be wider than its root's."""
        known = self._read([field for field in self._value if field.in_identity or row[field.index] is not None], row)
        return {field.name: known.get(field.name, field.filler) for field in self._value}

    def _read(self, fields: list[Field], row: Texts) -> Values:
        values: Values = {}
        try:
            for field in fields:
                text, parse = row[field.index], field.parse
                values[field.name] = field.read(text) if text is None or text is _UNCHANGED else parse(text)
        except ValueError:
            for field in fields:
                field.widen_for(row[field.index])
            self._make_schemas()
            return self._read(fields, row)
        return values

    def _fields(self, names: Sequence[str], *, is_key: bool) -> list[Field]:
        table, fields = str(self.definition), dict[str, Field]()
        indexes = {column.name: index for index, column in enumerate(self.definition.columns)}
        for name in names:
            column = self.definition.columns[indexes[name]]
            if self._dialect.codec(column.type) is not None:
                field = Field(table, column, indexes[name], self._settings, self._dialect, is_key=is_key)
                if fields.setdefault(field.name, field) is not field:
                    raise FatalError(f"two columns of {table} become the field {field.name}; try avro_unicode")
            elif is_key:
                raise FatalError(f"the key column {table}.{name} has an unknown type; remove include.unknown.datatypes")
            elif self._fits_headers(column):
                self._formless[self._field_name(name)] = indexes[name]
                _log.warning("a column of an unknown type is only in the headers", column=f"{table}.{name}")
            else:
                _log.warning("a column of an unknown type is left out", column=f"{table}.{name}")
        return list(fields.values())

    def _fits_headers(self, column: Column) -> bool:
        """An extension's values, such as maps and vectors, would multiply the size of events."""
        is_masked = self._settings.is_masked(f"{self.definition}.{column.name}")
        is_extension = (column.type.item or column.type).is_extension
        return self._settings.extended_headers_enabled and not is_masked and not is_extension

    def _field_name(self, column: str) -> str:
        return field_name(column, self._settings.field_name_adjustment_mode)

    def _described(self) -> dict[str, SourceColumn]:
        table = self.definition

        def included(names: Sequence[str]) -> list[str]:
            return [self._field_name(name) for name in names if self._settings.includes("column", f"{table}.{name}")]

        columns = {field.name: field.described() for field in (*self._value, *self._key)}
        for name, index in self._formless.items():
            kind, text = table.columns[index].type, table.columns[index].earlier
            columns[name] = SourceColumn(kind.label, earlier=None if text is None else (None, text))
        for name in included(table.generated):
            columns[name] = replace(columns.get(name, SourceColumn("")), role="generated")
        return {name: SourceColumn("", role="dropped") for name in included(table.dropped)} | columns

    def _make_schemas(self) -> None:
        def name(suffix: str) -> str:
            return schema_name(f"{self.topic}.{suffix}", self._settings.schema_name_adjustment_mode)

        self._doubtful_key: list[Field] = [field for field in self._key if field.may_differ]
        self._doubtful: list[Field] = [field for field in self._value if field.may_differ]
        self.columns_header = COLUMNS.header(self._described())
        key, value = ({field.name: field.schema for field in fields} for fields in (self._key, self._value))
        self.key_schema = Schema.struct(key, name=name("Key")) if key else None
        self.envelope_schema = envelope_schema(
            name("Envelope"), Schema.struct(value, name=name("Value"), optional=True), self._dialect.source_schema
        )


def is_secret_order(table: Definition, order: Sequence[str], settings: CaptureSettings) -> bool:
    """A snapshot's position shows in the offsets, so it may hold only what the events' values or keys show."""
    key = settings.key_of(str(table), [each.name for each in table.columns], table.key)
    return any(settings.is_hidden(f"{table}.{name}") for name in order if name not in key)
