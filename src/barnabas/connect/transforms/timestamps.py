"""TimestampConverter, which turns times into text, numbers or logical types."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import datetime
from typing import Any, Final, Literal

from barnabas.connect.api import SettingError, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.data import DataError, Record, Schema
from barnabas.connect.data.dates import DatePattern
from barnabas.connect.data.logical import logical_type, meaning, timestamp_from_millis
from barnabas.connect.transforms.reshape import (
    DefaultsSettings,
    Reshape,
    fields_of,
    schemas_of,
    typed_field,
    with_fields,
)
from barnabas.runtime.logging import get_logger
from barnabas.schemas.logical import TEMPORAL
from barnabas.schemas.times import DAY, MILLI, SECOND, UNITS, Infinity, Temporal

_SCHEMAS: Final[Mapping[str, Schema]] = {
    "string": Schema("string"),
    "unix": Schema("int64"),
    "Date": Schema.date(),
    "Time": Schema.time(),
    "Timestamp": Schema.timestamp(),
}
_FINE_FRACTION: Final = re.compile(r"(S{4,})(?=[^']*(?:'[^']*'[^']*)*$)")
"""Outside quotes."""
_UNITS: Final = {name: unit for unit, name in UNITS.items()}

_log: Final = get_logger(__name__)


class TimestampSettings(DefaultsSettings):
    field: str = setting("The field that holds the time. By default the whole value.", default="")
    target_type: Literal["string", "unix", "Date", "Time", "Timestamp"] = setting("The type to convert to.")
    format: str = setting("The pattern of a time as text, such as yyyy-MM-dd HH:mm:ss.", default="")
    unix_precision: Literal["seconds", "milliseconds", "microseconds", "nanoseconds"] = setting(
        "The unit of a time as a number, unless its schema has one.", default="milliseconds"
    )

    def check(self) -> None:
        if self.target_type == "string" and not self.format.strip():
            raise SettingError("format", "target.type=string needs a format")
        with as_setting_error("format", ValueError):
            DatePattern(self.format)


class TimestampConverter(Reshape[TimestampSettings]):
    """Converts a time between text, a number since 1970, and Date, Time or Timestamp. It works in UTC."""

    skips_null = False

    def __init__(self, settings: TimestampSettings) -> None:
        super().__init__(settings)
        self._pattern = DatePattern(settings.format)
        pieces = _FINE_FRACTION.split(settings.format)
        self._parts = [len(piece) if at % 2 else DatePattern(piece) for at, piece in enumerate(pieces)]
        self._unit = _UNITS[settings.unix_precision]
        self._has_warned = False

    def new_schema(self, schema: Schema) -> Schema:
        if not self.settings.field:
            return self._target_schema(schema)
        fields = [
            (name, self._target_schema(field) if name == self.settings.field else field)
            for name, field in schemas_of(schema).items()
        ]
        default = self._convert_field(schema.default, schema, Record("", None))
        return with_fields(schema, fields, optional=schema.optional).replace(default=default)

    def _target_schema(self, schema: Schema) -> Schema:
        logical = logical_type(schema)
        if schema.type not in ("string", "int64") and (logical is None or logical.kind not in TEMPORAL):
            raise DataError(f"a value of the type {schema.name or schema.type} is not a time")
        return _SCHEMAS[self.settings.target_type].replace(optional=schema.optional)

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        return self._convert_field(value, schema, record) if self.settings.field else self._convert(schema, value)

    def _convert_field(self, value: Any, schema: Schema | None, record: Record) -> Any:
        if value is None:
            return None
        fields = fields_of(value, schema, with_defaults=self.settings.replace_null_with_default)
        name = self.settings.field
        if schema is None or name in schema.fields:
            try:
                fields[name] = self._convert(*typed_field(record, schema, name, fields.get(name)))
            except DataError as error:
                raise DataError(f"the field {name}: {error}") from None
        return fields

    def _convert(self, schema: Schema | None, value: Any) -> Any:
        """The target type, its precision or its format says how much of the time is kept."""
        if value is None:
            return None
        nanos, target = self._nanos(meaning(schema, value)), self.settings.target_type
        if target == "unix":
            if abs(count := _divided(nanos, self._unit)) >= 1 << 63:
                raise DataError("the time does not fit an int64; choose a coarser unix.precision")
            return count
        moment = timestamp_from_millis(nanos // MILLI)
        if target == "string":
            return self._text(moment, nanos % SECOND)
        if nanos % MILLI and target != "Date" and not self._has_warned:
            self._has_warned = True
            _log.warning(
                "TimestampConverter cuts times to milliseconds; target.type=string or unix can keep all digits",
                field=self.settings.field or "the whole value",
            )
        return moment.date() if target == "Date" else moment.time() if target == "Time" else moment

    def _text(self, moment: datetime, nanos: int) -> str:
        """Java writes 0.25 seconds as 000250 for SSSSSS, which any reader takes for another time."""
        return "".join(
            f"{nanos:09}".ljust(part, "0")[:part] if isinstance(part, int) else part.format(moment)
            for part in self._parts
        )

    def _nanos(self, value: Any) -> int:
        if isinstance(value, str):
            if not self.settings.format:
                raise DataError("the time is text, so TimestampConverter needs a format")
            nanos = Temporal.of(self._pattern.parse(value)).nanos
            finer = (
                re.search(rf"\d[.,]{nanos % SECOND // MILLI:03}(\d{{1,6}})(?![\d.])", value)
                if len(self._parts) > 1
                else None
            )
            return nanos + int(finer[1].ljust(6, "0")) if finer else nanos
        if isinstance(value, Temporal):
            if value.kind == "time" and self.settings.target_type != "unix" and not 0 <= value.nanos < DAY:
                raise DataError("the value is not a time of day before 24:00; choose target.type=unix")
            return value.nanos - value.offset * SECOND
        if type(value) is int:
            return value * self._unit
        raise DataError(
            "the time is infinite" if isinstance(value, Infinity) else f"a {type(value).__name__} is not a time"
        )


def _divided(number: int, divisor: int) -> int:
    """Rounded towards zero, as in Java."""
    return number // divisor if number >= 0 else -(-number // divisor)
