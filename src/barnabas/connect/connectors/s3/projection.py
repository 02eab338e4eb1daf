"""`schema.compatibility=BACKWARD`: a record with an older schema is written in the newest one."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

from barnabas.connect.data import Schema, SinkRecord
from barnabas.connect.data.checks import may_be_null

_Projection = Callable[[Any], Any]
_WIDER: Final = {
    "int8": ("int16", "int32", "int64"),
    "int16": ("int32", "int64"),
    "int32": ("int64",),
    "float32": ("float64",),
}


class NewestSchemas:
    """Those of one partition. A schema is older if the newest can hold all its values, and its version is no higher."""

    def __init__(self) -> None:
        self._by_topic: Final[dict[str, Schema]] = {}

    def projected(self, record: SinkRecord) -> SinkRecord:
        schema = record.value_schema
        if schema is None:
            return record
        newest = self._by_topic.setdefault(record.topic, schema)
        project = None if schema == newest else _onto_newest(schema, newest)
        if project is None:
            self._by_topic[record.topic] = schema
            return record
        copy = record.copy()
        copy.value_schema, copy.value = newest, project(record.value)
        return copy


class _WouldLose(Exception):
    pass


@lru_cache(1000)
def _onto_newest(schema: Schema, newest: Schema) -> _Projection | None:
    if schema.version is not None and newest.version is not None and schema.version > newest.version:
        return None
    try:
        return _projection(schema, newest)
    except _WouldLose:
        return None


def _projection(old: Schema, new: Schema) -> _Projection:
    """A value that does not fit its own schema passes unchanged, so that the format refuses it."""
    is_wide_enough = old.type == new.type or (old.name is None and new.type in _WIDER.get(old.type, ()))
    if not is_wide_enough or (old.name, old.parameters, old.keys) != (new.name, new.parameters, new.keys):
        raise _WouldLose
    if (old.optional and not new.optional) or old.fields.keys() - new.fields.keys():
        raise _WouldLose
    if old.default != new.default and may_be_null(old):  # a null would stand for another value
        raise _WouldLose
    if old.type == "struct":
        return _of_struct(old, new)
    if old.values is None or new.values is None:
        return lambda value: value
    item = _projection(old.values, new.values)
    if old.keys is None:
        return lambda value: list(map(item, value)) if isinstance(value, list) else value
    return lambda value: {key: item(each) for key, each in value.items()} if isinstance(value, dict) else value


def _of_struct(old: Schema, new: Schema) -> _Projection:
    if not all(name in old.fields or may_be_null(field) for name, field in new.fields.items()):
        raise _WouldLose
    defaults = {name: field.default for name, field in new.fields.items()}
    kept = {name: _projection(field, new.fields[name]) for name, field in old.fields.items()}

    def project(value: Any) -> Any:
        if not isinstance(value, dict):
            return value
        return defaults | value | {name: convert(value.get(name)) for name, convert in kept.items()}

    return project
