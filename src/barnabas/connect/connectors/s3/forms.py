"""Keeps all files of a topic's folder readable as one table.

Parquet states each column's unit, so a new folder gets its types for dates and times. Everywhere else a time is a bare
number or text, and each field keeps the logical type in which it first came. An object in the bucket remembers both.
It also has the first scale of each decimal that JSON holds in base64.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from datetime import datetime, time
from decimal import Decimal
from functools import lru_cache, partial
from typing import Any, Final

import msgspec

from barnabas.connect.api import FatalError
from barnabas.connect.connectors.exact import (
    OR_ROUND,
    SCALE_ASSUMED,
    UNIT_ASSUMED,
    below,
    fitted_time,
    known_schema,
    leaves,
    may_round,
    rescaled,
    time_type,
    unit_shown,
    values_at,
)
from barnabas.connect.connectors.s3.layout import escaped
from barnabas.connect.connectors.s3.samples import older_rows
from barnabas.connect.connectors.s3.settings import S3Settings
from barnabas.connect.data import DECIMAL, DataError, Schema, SinkRecord, Type
from barnabas.connect.data.checks import may_be_null
from barnabas.connect.data.logical import logical_type, meaning
from barnabas.runtime.logging import get_logger
from barnabas.schemas import decimals
from barnabas.schemas.logical import TABLE, Logical
from barnabas.schemas.times import DAY, MICRO, MILLI, NANO
from barnabas.storage.bucket.bucket import Bucket
from barnabas.storage.bucket.errors import Conflict, Missing

ANNOTATED: Final = "barnabas.parquet.annotated"
"""A schema with this parameter gets Parquet's own type for its logical one."""
_Convert = Callable[[Any], Any]
_KEY: Final = "$key"
_COUNTS: Final = {DAY: "Date", MILLI: "Timestamp", MICRO: "MicroTimestamp", NANO: "NanoTimestamp"}
_IN_PARQUET: Final = {(row.kind, row.unit): row for row in TABLE if row.family == "Avro" and row.base[:3] == "int"}

_log: Final = get_logger(__name__)


class _Stored(msgspec.Struct, frozen=True):
    typed: bool
    """Whether the folder was empty when this object was first written."""
    times: dict[str, tuple[str, Type]] = {}
    """By a field's path, the name and the base of its logical type."""
    scales: dict[str, int] = {}


class Forms:
    """Those of one folder."""

    def __init__(self, bucket: Bucket, topic: str, settings: S3Settings) -> None:
        self._bucket: Final = bucket
        self._folder: Final = escaped(topic)
        self._name: Final = f"_connector=+all/{self._folder}/forms.json"
        self._rounded: Final = settings.round_fields
        self._is_parquet: Final = settings.format == "Parquet"
        self._is_json: Final = settings.format == "Json"
        self._has_json_keys: Final = settings.keys_format_class.endswith("JsonFormat")
        self._has_base64: Final = settings.json_decimal_format == "BASE64"
        self._has_keys: Final = settings.store_kafka_keys
        self._stored: _Stored | None = None
        self._settled: Final = lru_cache(1000)(self._settle)
        self._planned: Final = lru_cache(1000)(self._plan)

    @property
    def is_typed(self) -> bool:
        return self._stored is not None and self._stored.typed

    def expect(self, record: SinkRecord) -> None:
        """Store the forms of the record's fields. After a BucketError, the call may be made again."""
        if (schema := known_schema(record)) is not None:
            self._settled(schema, "", record.value_schema is None)
        if self._has_keys and (key_schema := _key_schema(record)) is not None:
            self._settled(key_schema, _KEY, record.key_schema is None)

    def conformed(self, record: SinkRecord) -> tuple[SinkRecord, Schema | None]:
        """The record as the folder has it, and what is known of its value's types. Raises DataError."""
        if (schema := known_schema(record)) is not None:
            is_plain = record.value_schema is None
            schema, convert = self._planned(schema, "", self._is_parquet and self.is_typed, is_plain)
            record = record.copy()
            record.value_schema = None if is_plain else schema
            record.value = record.value if convert is None else convert(record.value)
        if self._has_keys and (key_schema := _key_schema(record)) is not None:
            key_schema, convert = self._planned(key_schema, _KEY, False, record.key_schema is None)
            if convert is not None:
                record = record.copy()
                record.key_schema, record.key = record.key_schema and key_schema, convert(record.key)
        return record, schema

    def _hides_scale(self, schema: Schema, path: str, is_plain: bool) -> bool:
        is_json = self._has_json_keys if path.startswith(_KEY) else self._is_json
        return is_json and (is_plain or self._has_base64) and schema.logical == DECIMAL

    def _settle(self, schema: Schema, path: str, is_plain: bool) -> None:
        own: dict[str, tuple[Logical, Type]]
        own = {name: (logical, it.type) for name, it in leaves(schema, path) if (logical := time_type(it))}
        scales = {name: it.scale for name, it in leaves(schema, path) if self._hides_scale(it, name, is_plain)}
        while self._stored is None or own.keys() - self._stored.times or scales.keys() - self._stored.scales:
            found, version = self._read()
            new: dict[str, tuple[str, Type]]
            new = {name: (it.name, base) for name, (it, base) in own.items() if name not in found.times}
            if new and not found.typed:
                rows = older_rows(self._bucket, self._folder, of_keys=path == _KEY)
                new = {name: self._as_in({path: rows} if path else rows, name, *own[name]) for name in new}
            for name in () if found.typed else sorted(scales.keys() - found.scales):
                _log.warning(SCALE_ASSUMED, folder=self._folder, column=name, scale=scales[name], kept_in=self._name)
            wanted = _Stored(found.typed, new | found.times, scales | found.scales)
            with suppress(Conflict):
                if version is None or wanted != found:
                    self._bucket.swap(self._name, msgspec.json.encode(wanted), version)
                self._stored = wanted

    def _as_in(self, rows: Any, path: str, logical: Logical, base: Type) -> tuple[str, Type]:
        """The type in which the older files have a field."""
        older = list(values_at(rows, path))
        if (unit := unit_shown(older, logical)) is None:
            if not older or any(isinstance(each, int) for each in older):
                _log.warning(UNIT_ASSUMED, folder=self._folder, column=path, type=logical.name, kept_in=self._name)
            return logical.name, base
        if logical.base != "string" and unit == logical.unit:
            return logical.name, base
        return f"io.debezium.time.{_COUNTS[unit]}", "int32" if unit == DAY else "int64"

    def _read(self) -> tuple[_Stored, str | None]:
        try:
            data, version = self._bucket.get(self._name)
            return msgspec.json.decode(data, type=_Stored), version
        except Missing:
            return _Stored(typed=not self._bucket.objects(self._folder, limit=1)), None
        except ValueError as error:
            raise FatalError(f"{self._bucket.url}/{self._name} is corrupt: {error}") from None

    def _plan(self, schema: Schema, path: str, annotates: bool, is_plain: bool) -> tuple[Schema, _Convert | None]:
        """A value that does not fit its own schema passes unchanged, so that the format refuses it."""
        if self._stored is not None and self._hides_scale(schema, path, is_plain):
            if (scale := self._stored.scales.get(path, schema.scale)) == schema.scale:
                return schema, None
            rescale = partial(_rescaled, schema, scale, path, may_round(path, self._rounded), is_plain)
            return Schema.decimal(scale, optional=may_be_null(schema)), rescale
        if logical := logical_type(schema):
            new = _for_parquet(schema, logical) if annotates else self._as_first(schema, path)
            if new is None:
                has_millis = schema.logical and logical.unit == MILLI
                return schema, partial(_in_millis, path, may_round(path, self._rounded)) if has_millis else None
            new = new.replace(optional=may_be_null(schema))
            return new, _converter(schema, new, path, may_round(path, self._rounded), is_plain)
        if schema.values is not None:
            values, item = self._plan(schema.values, path, annotates, is_plain)
            return (schema, None) if item is None else (_changed(schema, values=values), _for_items(item))
        plans = {name: self._plan(it, below(path, name), annotates, is_plain) for name, it in schema.fields.items()}
        changed = {name: convert for name, (_, convert) in plans.items() if convert is not None}
        if not changed:
            return schema, None

        def convert_fields(value: Any) -> Any:
            if not isinstance(value, dict):
                return value
            return value | {name: convert(value[name]) for name, convert in changed.items() if name in value}

        return _changed(schema, fields={name: new for name, (new, _) in plans.items()}), convert_fields

    def _as_first(self, schema: Schema, path: str) -> Schema | None:
        first = self._stored.times.get(path) if self._stored and time_type(schema) else None
        if first is None or first == (schema.name, schema.type):
            return None
        return Schema(first[1], name=first[0], version=1)


def _key_schema(record: SinkRecord) -> Schema | None:
    """The header of a change source also has the types of a key in plain JSON."""
    return record.key_schema or known_schema(SinkRecord(record.topic, record.key, headers=record.headers))


def _changed(schema: Schema, **parts: Any) -> Schema:
    new = schema.replace(**parts)
    return schema if new == schema else new.replace(optional=may_be_null(schema), default=None)


def _in_millis(path: str, rounds: bool, value: Any) -> Any:
    """Python's value can hold more than Kafka's type says, and Arrow would cut it."""
    if not isinstance(value, datetime | time) or not value.microsecond % 1000:
        return value
    if not rounds:
        raise DataError(
            f"column {path}: the value is finer than its type's milliseconds; "
            f"give a polling source timestamp.granularity=micros_long, {OR_ROUND}"
        )
    return value.replace(microsecond=value.microsecond // 1000 * 1000)


def _rescaled(schema: Schema, scale: int, path: str, rounds: bool, is_plain: bool, value: Any) -> Any:
    if not isinstance(value, str if is_plain else Decimal):
        return value
    try:
        return rescaled(schema, value, scale, rounds=rounds)
    except DataError as error:
        raise DataError(f"column {path}: {error}; choose another topics.dir, {OR_ROUND}") from None


def _for_parquet(schema: Schema, logical: Logical) -> Schema | None:
    if schema.logical:
        return None
    if logical.kind == "decimal" and schema.type == "struct":
        return Schema("string")
    unit = DAY if logical.kind == "date" else NANO if (logical.base, logical.unit) == ("int64", NANO) else MICRO
    row = _IN_PARQUET.get((logical.kind, unit), logical if logical.kind == "time" else None)
    if row is None:
        return None
    return Schema("int32" if unit == DAY else "int64", name=row.name, parameters={ANNOTATED: "true"})


def _for_items(item: _Convert) -> _Convert:
    def convert(value: Any) -> Any:
        if isinstance(value, dict):
            return {key: item(each) for key, each in value.items()}
        return list(map(item, value)) if isinstance(value, list) else value

    return convert


def _converter(old: Schema, new: Schema, path: str, rounds: bool, is_plain: bool) -> _Convert:
    target, is_annotated = time_type(new), ANNOTATED in new.parameters
    cure = "Cast it to a plain type" if is_annotated else f"the folder has it as {new.name}: choose another topics.dir"

    def convert(value: Any) -> Any:
        if value is None:
            return None
        try:
            found = meaning(old, value)
            if target is None:
                return decimals.to_text(found) if isinstance(found, Decimal) else str(found)
            fitted = fitted_time(found, target.kind, target.unit, rounds=rounds)
            if is_annotated and target.kind == "time" and not 0 <= fitted.nanos < DAY:
                raise DataError("the value is not a time of day before 24:00")
            if new.type == "string":
                return fitted.text()
            return fitted.python() if new.logical and not is_plain else fitted.count(target.unit)
        except ValueError as error:
            raise DataError(f"column {path}: {error}; {cure}, {OR_ROUND}") from None

    return convert
