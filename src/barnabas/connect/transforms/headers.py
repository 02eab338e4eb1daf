"""Transforms that add and remove headers."""

from __future__ import annotations

from typing import Any, Literal

from barnabas.connect.api import SettingError, Settings, Transform, setting
from barnabas.connect.api.transform import R
from barnabas.connect.data import DataError, Header, Record, Schema
from barnabas.connect.data.literals import read_literal
from barnabas.connect.transforms.reshape import DefaultsSettings, Reshape, fields_of, schemas_of, with_fields


class InsertHeaderSettings(Settings):
    header: str = setting("The header's key.")
    value_literal: str = setting("The header's value.")


class InsertHeader(Transform[InsertHeaderSettings]):
    """Adds a header with a fixed value."""

    def __init__(self, settings: InsertHeaderSettings) -> None:
        super().__init__(settings)
        schema, value = read_literal(settings.value_literal)
        self._header = Header(settings.header, value, schema)

    def apply(self, record: R) -> R:
        record = record.copy()
        record.headers = (*record.headers, self._header)
        return record


class DropHeadersSettings(Settings):
    headers: list[str] = setting("The keys of the headers to remove.")


class DropHeaders(Transform[DropHeadersSettings]):
    """Removes headers."""

    def apply(self, record: R) -> R:
        record = record.copy()
        record.headers = tuple(header for header in record.headers if header.key not in self.settings.headers)
        return record


class HeaderFromSettings(DefaultsSettings):
    fields: list[str] = setting("The fields that become headers.")
    headers: list[str] = setting("The key of the header for each of those fields.")
    operation: Literal["move", "copy"] = setting("Whether the fields are removed, or stay.")

    def check(self) -> None:
        if len(self.fields) != len(self.headers):
            raise SettingError("headers", "fields and headers must have the same number of names")


class HeaderFrom(Reshape[HeaderFromSettings]):
    """Moves or copies fields into headers."""

    skips_null = False

    def new_schema(self, schema: Schema) -> Schema:
        if unknown := set(self.settings.fields) - schemas_of(schema).keys():
            raise DataError(f"Unknown field: {min(unknown)}")
        if self.settings.operation == "copy":
            return schema
        return with_fields(schema, [field for field in schema.fields.items() if field[0] not in self.settings.fields])

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        fields = fields_of(value, schema, with_defaults=self.settings.replace_null_with_default)
        pairs = zip(self.settings.headers, self.settings.fields, strict=True)
        added = (Header(key, fields.get(name), schema and schema.fields[name]) for key, name in pairs)
        record.headers = (*record.headers, *added)
        if self.settings.operation == "copy":
            return value
        return {name: field for name, field in fields.items() if name not in self.settings.fields}
