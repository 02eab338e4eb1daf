"""Transforms that pick fields, which may be nested: ExtractField and ValueToKey."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Any, Final, Literal

from barnabas.connect.api import SettingError, Transform, setting
from barnabas.connect.api.transform import R
from barnabas.connect.changes.headers import ROW
from barnabas.connect.data import DataError, Record, Schema
from barnabas.connect.data.checks import replaces_null
from barnabas.connect.transforms.reshape import CACHED_SCHEMAS, DefaultsSettings, Reshape, schemas_of
from barnabas.runtime.logging import FieldWarning, get_logger

_STEP: Final = re.compile(r"`(?P<quoted>.*?)(?<!\\)`(?=\.|\Z)|(?P<plain>(?!`)[^.]*)", re.DOTALL)


class PathSettings(DefaultsSettings):
    field_syntax_version: Literal["V1", "V2"] = setting(
        "With V2, a.b is the field b inside a, and `a.b` in backticks is one name.", default="V1"
    )


class FieldPath:
    """The way to one field."""

    def __init__(self, text: str, settings: PathSettings, setting_name: str) -> None:
        self.text: Final = text
        self._with_default: Final = settings.replace_null_with_default
        self._steps: Final = [text] if settings.field_syntax_version == "V1" else _steps(text, setting_name)

    def schema_in(self, schema: Schema) -> Schema:
        for step in self._steps:
            if step not in schemas_of(schema):
                raise DataError(f"Unknown field: {self.text}")
            schema = schema.fields[step]
        return schema

    def value_in(self, value: Any, schema: Schema | None) -> Any:
        """None if a parent of the field is null."""
        for depth, step in enumerate(self._steps, 1):
            if value is None:
                break
            if not isinstance(value, dict):
                raise DataError(f"a {type(value).__name__} has no field {step}")
            is_missing = step not in value and self._with_default is None
            value, schema = value.get(step), schema and schema.fields[step]
            if schema and (is_missing or replaces_null(schema, self._with_default) or depth < len(self._steps)):
                value = schema.or_default(value)
        return value


def _steps(text: str, setting_name: str) -> list[str]:
    steps, start = [], 0
    while start <= len(text):
        found = _STEP.match(text, start)
        if found is None:
            raise SettingError(setting_name, f"a backtick in {text} is not closed")
        steps.append(found["plain"] if found["quoted"] is None else found["quoted"].replace("\\`.", "`."))
        start = found.end() + 1
    return steps


_PARTIAL_KEY: Final = (
    "the key lacks a part of its value, such as microseconds. Leave it a struct, "
    "or keep the field in the value and name it in the SQL sink's pk.fields"
)


class ExtractFieldSettings(PathSettings):
    field: str = setting("The field to keep.")

    def check(self) -> None:
        FieldPath(self.field, self, "field")


class ExtractField(Reshape[ExtractFieldSettings]):
    """Replaces the whole value with one of its fields."""

    skips_null = False

    def __init__(self, settings: ExtractFieldSettings) -> None:
        super().__init__(settings)
        self._path = FieldPath(settings.field, settings, "field")
        self._warn = FieldWarning(get_logger(__name__), _PARTIAL_KEY)

    def new_schema(self, schema: Schema) -> Schema:
        return self._path.schema_in(schema)

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        if self.on_key and (row_header := ROW.read(record)) and row_header.texts.get(self._path.text):
            self._warn(self._path.text)
        return self._path.value_in(value, schema)


class ValueToKeySettings(PathSettings):
    fields: list[str] = setting("The fields of the value that make up the new key.")

    def check(self) -> None:
        self.field_paths()

    def field_paths(self) -> list[FieldPath]:
        return [FieldPath(field, self, "fields") for field in self.fields]


class ValueToKey(Transform[ValueToKeySettings]):
    """Replaces the key with some fields of the value."""

    def __init__(self, settings: ValueToKeySettings) -> None:
        super().__init__(settings)
        self._paths = settings.field_paths()
        self._key_schema = lru_cache(CACHED_SCHEMAS)(self._make_key_schema)

    def _make_key_schema(self, schema: Schema) -> Schema:
        return Schema.struct({path.text: path.schema_in(schema) for path in self._paths})

    def apply(self, record: R) -> R:
        if record.value is None:
            raise DataError("a tombstone has no fields to make a key of")
        record = record.copy()
        record.key_schema = record.value_schema and self._key_schema(record.value_schema)
        record.key = {path.text: path.value_in(record.value, record.value_schema) for path in self._paths}
        return record
