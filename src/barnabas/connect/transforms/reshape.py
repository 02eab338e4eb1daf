"""The base of the transforms that come in two kinds, `$Key` and `$Value`."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from typing import Any, ClassVar, Final

from barnabas.connect.api import Settings, Transform, setting
from barnabas.connect.api.settings import S
from barnabas.connect.api.transform import R
from barnabas.connect.data import DataError, Record, Schema

CACHED_SCHEMAS: Final = 1000


class DefaultsSettings(Settings):
    replace_null_with_default: bool = setting("Whether a null field takes its schema's default.", default=True)


class Reshape(Transform[S]):
    """Changes a record's value, or its key. A subclass says what becomes of a schema, and what becomes of a value."""

    on_key: ClassVar[bool] = False
    skips_null: ClassVar[bool] = True
    """Whether a record whose value (or key) is null passes unchanged."""

    def __init__(self, settings: S) -> None:
        super().__init__(settings)
        self._new_schema = lru_cache(CACHED_SCHEMAS)(self.new_schema)

    def new_schema(self, schema: Schema) -> Schema:
        """Called once for each schema."""
        return schema

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        """`schema` is the old one. `record` is the copy that `apply` will return."""
        raise NotImplementedError

    def apply(self, record: R) -> R:
        value, schema = (record.key, record.key_schema) if self.on_key else (record.value, record.value_schema)
        if value is None and self.skips_null:
            return record
        record = record.copy()
        changed = schema and self._new_schema(schema), self.new_value(value, schema, record)
        if self.on_key:
            record.key_schema, record.key = changed
        else:
            record.value_schema, record.value = changed
        return record


def fields_of(value: Any, schema: Schema | None, *, with_defaults: bool) -> dict[str, Any]:
    """A copy of a struct, or of a map without a schema, for the caller to change."""
    if not isinstance(value, dict):
        raise DataError(f"this transform needs fields, but found {'null' if value is None else type(value).__name__}")
    fields = value.copy()
    if schema is not None and with_defaults:
        for name, default in _defaults(schema):
            if fields.get(name) is None:
                fields[name] = default
    return fields


@lru_cache(CACHED_SCHEMAS)
def _defaults(schema: Schema) -> list[tuple[str, Any]]:
    return [(name, field.default) for name, field in schemas_of(schema).items() if field.default is not None]


def schemas_of(schema: Schema) -> Mapping[str, Schema]:
    """The fields of a schema that must be a struct."""
    if schema.type != "struct":
        raise DataError(f"this transform needs a struct, but the schema's type is {schema.type}")
    return schema.fields


def with_fields(schema: Schema, fields: list[tuple[str, Schema]], *, optional: bool = False) -> Schema:
    """A struct with the name and version of `schema`, but with these fields."""
    names = [name for name, _ in fields]
    if len(set(names)) < len(names):
        raise DataError(f"the field {max(names, key=names.count)} would exist twice")
    return schema.replace(fields=dict(fields), optional=optional, default=None)
