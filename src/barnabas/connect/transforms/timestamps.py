"""TimestampConverter, which turns times into text, numbers or logical types."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date, datetime, time
from typing import Any, Final, Literal

from barnabas.connect.api import SettingError, setting
from barnabas.connect.data import DataError, Record, Schema
from barnabas.connect.data.dates import DatePattern
from barnabas.connect.data.logical import timestamp_from_millis, timestamp_to_millis, to_millis
from barnabas.connect.transforms.reshape import DefaultsSettings, Reshape, fields_of, schemas_of, with_fields

_SCHEMAS: Final[Mapping[str, Schema]] = {
    "string": Schema("string"),
    "unix": Schema("int64"),
    "Date": Schema.date(),
    "Time": Schema.time(),
    "Timestamp": Schema.timestamp(),
}
_IN_A_SECOND: Final = {"seconds": 1, "milliseconds": 10**3, "microseconds": 10**6, "nanoseconds": 10**9}


class TimestampSettings(DefaultsSettings):
    field: str = setting("The field that holds the time. By default the whole value.", default="")
    target_type: Literal["string", "unix", "Date", "Time", "Timestamp"] = setting("The type to convert to.")
    format: str = setting("The pattern of a time as text, such as yyyy-MM-dd HH:mm:ss.", default="")
    unix_precision: Literal["seconds", "milliseconds", "microseconds", "nanoseconds"] = setting(
        "The unit of a time as a number.", default="milliseconds"
    )

    def check(self) -> None:
        if self.target_type == "string" and not self.format.strip():
            raise SettingError("format", "target.type=string needs a format")
        try:
            DatePattern(self.format)
        except ValueError as error:
            raise SettingError("format", str(error)) from None


class TimestampConverter(Reshape[TimestampSettings]):
    """Converts a time between text, a number since 1970, and Date, Time or Timestamp. It works in UTC."""

    skips_null = False

    def __init__(self, settings: TimestampSettings) -> None:
        super().__init__(settings)
        self._pattern = DatePattern(settings.format)
        self._in_a_second = _IN_A_SECOND[settings.unix_precision]

    def new_schema(self, schema: Schema) -> Schema:
        if not self.settings.field:
            return self._target_schema(schema)
        fields = [
            (name, self._target_schema(field) if name == self.settings.field else field)
            for name, field in schemas_of(schema).items()
        ]
        default = self._convert_field(schema.default, schema)
        return with_fields(schema, fields, optional=schema.optional).replace(default=default)

    def _target_schema(self, schema: Schema) -> Schema:
        if schema.type not in ("string", "int64") and (schema.type != "int32" or schema.logical is None):
            raise DataError(f"a value of the type {schema.name or schema.type} is not a time")
        return _SCHEMAS[self.settings.target_type].replace(optional=schema.optional)

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        return self._convert_field(value, schema) if self.settings.field else self._convert(value)

    def _convert_field(self, value: Any, schema: Schema | None) -> Any:
        if value is None:
            return None
        fields = fields_of(value, schema, with_defaults=self.settings.replace_null_with_default)
        if schema is None or self.settings.field in schema.fields:
            fields[self.settings.field] = self._convert(fields.get(self.settings.field))
        return fields

    def _convert(self, value: Any) -> Any:
        if value is None:
            return None
        moment = self._moment(value)
        match self.settings.target_type:
            case "string":
                return self._pattern.format(moment)
            case "unix":
                return _divided(timestamp_to_millis(moment) * self._in_a_second, 1000)
            case "Date":
                return moment.date()
            case "Time":
                return moment.time()
            case "Timestamp":
                return moment

    def _moment(self, value: Any) -> datetime:
        if isinstance(value, str):
            if not self.settings.format:
                raise DataError("the time is text, so TimestampConverter needs a format")
            return self._pattern.parse(value)
        if isinstance(value, date | time):
            return timestamp_from_millis(to_millis(value))
        if type(value) is int:
            return timestamp_from_millis(_divided(value * 1000, self._in_a_second))
        raise DataError(f"a {type(value).__name__} is not a time")


def _divided(number: int, divisor: int) -> int:
    """Rounded towards zero, as in Java."""
    return number // divisor if number >= 0 else -(-number // divisor)
