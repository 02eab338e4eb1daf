"""Keeps the bytes of a captured row's key, and so its partition, while DDL changes the key's schema. Pure.

Converters write the schema, or its id, into the key. So each key takes the oldest of its topic's schemas that can hold
it. A key that needs a newer one has never been written with an older one.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from barnabas.connect.api import PRIVATE, Json, Offsets
from barnabas.connect.converters.json.schemas import read_schema, write_schema
from barnabas.connect.converters.json.writing import Style
from barnabas.connect.data import Schema, SourceRecord

_LIMITS: Final = {f"int{bits}": 1 << (bits - 1) for bits in (8, 16, 32, 64)}
_PRECISION: Final = "connect.decimal.precision"
_STYLE: Final = Style(numeric_decimals=False, replaces_nulls=False)


class KeySchemas:
    def __init__(self, stored: Offsets) -> None:
        self._stored: Final = stored
        self._kept: Final[dict[str, list[Schema]]] = {}
        self._checked: Final[dict[str, Schema]] = {}
        self.unknown: Final[set[str]] = set()
        """The topics for which no earlier task has stored a schema."""

    def keep(self, records: Iterable[SourceRecord], offsets: Offsets) -> set[str]:
        """Changes the records, and adds to their offsets. Returns the topics whose keys cannot keep their bytes."""
        changed = set[str]()
        for record in records:
            topic, schema = record.topic, record.key_schema
            if schema is None:
                continue
            if (kept := self._kept.get(topic)) is None:
                kept = self._kept[topic] = self._recalled(topic)
                if not kept:
                    self.unknown.add(topic)
            if kept and kept[0] == schema:
                continue
            if self._checked.get(topic) is not schema:
                self._checked[topic] = schema
                if not all(_means_the_same(each, schema) for each in kept):
                    changed.add(topic)
                    kept.clear()
            if older := next((each for each in kept if each == schema or _holds(each, record.key)), None):
                record.key_schema = older
            else:
                kept.append(schema)
                texts = {str(age): write_schema(each, _STYLE).decode() for age, each in enumerate(kept)}
                offsets.set(_partition(topic), texts)
        return changed

    def _recalled(self, topic: str) -> list[Schema]:
        texts = self._stored.get(_partition(topic)) or {}
        return [schema for age in sorted(texts, key=int) if (schema := read_schema(texts[age].encode()))]


def _partition(topic: str) -> Json:
    return {PRIVATE: f"keys of {topic}"}


def _means_the_same(old: Schema, new: Schema) -> bool:
    """The default of an optional field counts, because JSON writes it in place of a null."""
    return (
        (old.type == new.type or (old.type in _LIMITS and new.type in _LIMITS))
        and (old.name, list(old.fields), old.keys, old.values) == (new.name, list(new.fields), new.keys, new.values)
        and all(old.parameters.get(name) == new.parameters.get(name) for name in ("scale", "length"))
        and (old.default == new.default or not (old.optional and new.optional))
        and all(map(_means_the_same, old.fields.values(), new.fields.values()))
    )


def _holds(schema: Schema, value: Any) -> bool:
    if value is None:
        return schema.optional
    if not schema.logical and (limit := _LIMITS.get(schema.type)):
        return bool(-limit <= value < limit)
    if schema.logical and _PRECISION in schema.parameters:
        return not value or bool(value.adjusted() < int(schema.parameters[_PRECISION]) - schema.scale)
    return all(_holds(field, value.get(name)) for name, field in schema.fields.items())
