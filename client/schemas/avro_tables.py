"""Converts a parsed Avro schema to the tables that fastavro works with.

fastavro's own parser refuses schemas that registries accept, such as a decimal whose scale is above its precision.
"""

from __future__ import annotations

import math
from contextlib import suppress
from typing import Any, Final

from fastavro.read import LOGICAL_READERS

from barnabas.protocol.schema_languages.avro_defaults import Defaults, is_integer
from barnabas.protocol.schema_languages.avro_types import AvroField, AvroType

FIELD: Final = "_"
_LOGICAL: Final = {
    "int": ("date", "time-millis"),
    "long": ("time-micros", "timestamp-millis", "timestamp-micros", "local-timestamp-millis", "local-timestamp-micros"),
    "string": ("uuid",),
}


def tables(type: AvroType, *, inside: bool, is_reader: bool = False) -> dict[str, Any]:
    """`inside`: make the type the only field of a record, which encodes to the same bytes.

    `is_reader`: defaults become dates, decimals and so on, as values that were written do.
    """
    maker = _Maker(is_reader)
    found = maker.of(type)
    if inside:
        found = {"type": "record", "name": FIELD, "fields": [{"name": FIELD, "type": found}]}
    return {**found, "__fastavro_parsed": True, "__named_schemas": maker.named}


class _Maker:
    def __init__(self, is_reader: bool) -> None:
        self._is_reader: Final = is_reader
        self.named: Final[dict[str, Any]] = {}
        self._defaults: Final = Defaults()
        self._values: Final[dict[tuple[int, AvroType], Any]] = {}

    def of(self, type: AvroType) -> Any:
        if type.name in self.named:
            return type.name
        if type.kind == "union":
            return [self.of(branch) for branch in type.branches]
        found: dict[str, Any] = {"type": type.kind, **logical_type(type)}
        if type.name:
            self.named[type.name] = found
            found |= {"name": type.name, "aliases": list(type.aliases)}
        if type.inner is not None:
            found[type.inner_key] = self.of(type.inner)
        elif type.kind == "record":
            found["fields"] = [self._field(field) for field in type.fields]
        elif type.kind == "enum":
            found |= {"symbols": type.symbols, **({} if type.default is None else {"default": type.default})}
        elif type.kind == "fixed":
            found["size"] = type.size
        return found if len(found) > 1 else type.kind

    def _field(self, field: AvroField) -> dict[str, Any]:
        found = {"name": field.name, "type": self.of(field.type), "aliases": list(field.aliases)}
        return {**found, "default": self._value(field.default, field.type)} if field.has_default else found

    def _value(self, value: Any, type: AvroType) -> Any:
        """A default as a Python value. In a schema, bytes are text and a record may leave out fields."""
        key = (id(value), type)
        if key not in self._values:  # a record's default may use those of its fields many times
            self._values[key] = self._converted(value, type)
        return self._values[key]

    def _converted(self, value: Any, type: AvroType) -> Any:
        if not self._defaults.fits(value, type):
            return value
        if type.kind == "union":
            return self._value(value, next(each for each in type.branches if self._defaults.fits(value, each)))
        if type.inner is not None and isinstance(value, list):
            return [self._value(each, type.inner) for each in value]
        if type.inner is not None:
            return {name: self._value(each, type.inner) for name, each in value.items()}
        if type.kind == "record":
            return {each.name: self._value(value.get(each.name, each.default), each.type) for each in type.fields}
        value = value.encode("latin-1", "replace") if type.kind in ("bytes", "fixed") else value
        if self._is_reader and (logical := logical_type(type)):
            with suppress(ValueError, OverflowError):  # Python has no value for a mark such as Long.MAX_VALUE
                return LOGICAL_READERS[f"{type.kind}-{logical['logicalType']}"](value, logical, None)
        return value


def logical_type(type: AvroType) -> dict[str, Any]:
    """The attributes of its logical type. Avro's specification says to ignore an invalid one."""
    name = type.properties.get("logicalType")
    if name != "decimal" or type.kind not in ("bytes", "fixed"):
        return {"logicalType": name} if name in _LOGICAL.get(type.kind, ()) else {}
    precision, scale = type.properties.get("precision"), type.properties.get("scale", 0)
    most = math.inf if type.kind == "bytes" else (8 * type.size - 1) * math.log10(2)
    if precision and is_integer(precision, "int") and is_integer(scale, "int") and 0 <= scale <= precision <= most:
        return {"logicalType": name, "precision": precision, "scale": scale}
    return {}
