"""Cast, which changes the types of fields by Java's rules."""

from __future__ import annotations

import math
import re
import struct
from datetime import date, time
from decimal import Decimal
from typing import Any, Final

from barnabas.connect.api import SettingError, setting
from barnabas.connect.data import DataError, Record, Schema, Type
from barnabas.connect.data.checks import INTEGER_BITS
from barnabas.connect.data.logical import to_base
from barnabas.connect.data.text import nearest_float32, scalar_text
from barnabas.connect.transforms.reshape import DefaultsSettings, Reshape, fields_of, schemas_of, with_fields

_TARGETS: Final[tuple[Type, ...]] = ("int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string")
_INTEGER: Final = re.compile(r"[+-]?[0-9]{1,100}")


class CastSettings(DefaultsSettings):
    spec: list[str] = setting("Pairs such as price:float64, or one type for the whole value.")

    def check(self) -> None:
        if "" in self.targets() and len(self.spec) > 1:
            raise SettingError("spec", "a type for the whole value must stand alone")

    def targets(self) -> dict[str, Type]:
        """The types by field. The whole value has an empty name."""
        targets = {}
        for entry in self.spec:
            name, _, wanted = entry.rpartition(":")
            if wanted.strip().lower() not in _TARGETS:
                raise SettingError("spec", f"cannot cast to {wanted}; choose from {', '.join(_TARGETS)}")
            targets[name.strip()] = _TARGETS[_TARGETS.index(wanted.strip().lower())]
        return targets


class Cast(Reshape[CastSettings]):
    """Changes the type of fields, or of the whole value."""

    def __init__(self, settings: CastSettings) -> None:
        super().__init__(settings)
        self._targets = settings.targets()
        self._whole: Type | None = self._targets.get("")

    def new_schema(self, schema: Schema) -> Schema:
        if self._whole is not None:
            new = _cast_schema(schema, self._whole)
            named = {"name": schema.name, "version": schema.version, "parameters": schema.parameters}
            return new.replace(doc=schema.doc, **({} if schema.logical else named))
        fields = [
            (name, _cast_schema(field, self._targets[name]) if name in self._targets else field)
            for name, field in schemas_of(schema).items()
        ]
        return with_fields(schema, fields, optional=schema.optional)

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        if self._whole is not None:
            return _cast(value, schema, self._whole)
        fields = fields_of(value, schema, with_defaults=self.settings.replace_null_with_default)
        for name, target in self._targets.items():
            if schema is None or name in schema.fields:
                fields[name] = _cast(fields.get(name), schema and schema.fields[name], target)
        return fields


def _cast_schema(schema: Schema, target: Type) -> Schema:
    return Schema(target, optional=schema.optional, default=_cast(schema.default, schema, target))


def _cast(value: Any, schema: Schema | None, target: Type) -> Any:
    if value is None:
        return None
    if target == "string":
        return scalar_text(value, schema)
    if isinstance(value, str):
        return _parsed(value, target)
    if schema is not None and isinstance(value, date | time) and (as_number := to_base(schema)):
        value = as_number(value)
    if not isinstance(value, int | float | Decimal):
        raise DataError(f"a {type(value).__name__} cannot be cast to {target}")
    if target == "boolean":
        return _whole_number(value, 64) != 0
    if target in INTEGER_BITS:
        return _whole_number(value, INTEGER_BITS[target])
    if schema is not None and schema.type == "float32":
        (value,) = struct.unpack("f", struct.pack("f", nearest_float32(float(value))))
    return _float(float(Decimal(value)), target)


def _parsed(text: str, target: Type) -> Any:
    if target == "boolean":
        return text.lower() == "true"
    try:
        if target not in INTEGER_BITS:
            return _float(float(text), target)
        if _INTEGER.fullmatch(text) and _whole_number(int(text), INTEGER_BITS[target]) == int(text):
            return int(text)
    except ValueError:
        pass
    raise DataError(f"the text {text[:80]!r} is not a number of the type {target}")


def _float(value: float, target: Type) -> float:
    return nearest_float32(value) if target == "float32" else value


def _whole_number(value: float | Decimal, bits: int) -> int:
    """As in Java, a float that is too large stops at the limit of an int32 or int64, and other numbers wrap around."""
    if isinstance(value, float):
        limit = 1 << max(bits, 32) - 1
        value = 0 if math.isnan(value) else max(-limit, min(value, limit - 1))
    elif isinstance(value, Decimal) and not (value.is_finite() and value.adjusted() < 400):
        raise DataError("the decimal is too large for an integer")
    half = 1 << bits - 1
    return (int(value) + half) % (2 * half) - half
