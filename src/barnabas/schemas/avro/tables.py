"""Converts a parsed Avro schema to the tables that fastavro works with.

fastavro's own parser refuses schemas that registries accept, such as a decimal whose scale is above its precision.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from fastavro.read import LOGICAL_READERS
from fastavro.write import LOGICAL_WRITERS

from barnabas.schemas import decimals
from barnabas.schemas.avro.defaults import Defaults
from barnabas.schemas.avro.resolving import logical_of
from barnabas.schemas.avro.types import AvroField, AvroType
from barnabas.schemas.logical import TEMPORAL
from barnabas.schemas.times import MICRO

FIELD: Final = "_"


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
        if self._is_reader and (convert := to_object(type)):
            with suppress(ValueError, OverflowError):  # Python has no value for a mark such as Long.MAX_VALUE
                return convert(value)
        return value


def logical_type(type: AvroType) -> dict[str, Any]:
    """The attributes of its logical type, if Python has a class that holds it exactly."""
    found = logical_of(type)
    if found is None or found.kind == "interval" or (found.kind in TEMPORAL and found.unit < MICRO):
        return {}
    digits = ("precision", "scale") if found.kind == "decimal" else ()
    return {"logicalType": found.name, **{name: type.properties.get(name, 0) for name in digits}}


def to_object(type: AvroType) -> Callable[[Any], Any] | None:
    """What makes a date, a decimal or the like of a plain value."""
    if not (logical := logical_type(type)):
        return None
    if "scale" in logical:  # fastavro would round to the precision
        return lambda data: decimals.from_bytes(data or b"\0", logical["scale"])
    convert = LOGICAL_READERS[f"{type.kind}-{logical['logicalType']}"]
    return lambda value: convert(value, logical, None)


def from_object(type: AvroType) -> Callable[[Any], Any] | None:
    if not (logical := logical_type(type)):
        return None
    convert, attributes = LOGICAL_WRITERS[f"{type.kind}-{logical['logicalType']}"], logical | {"size": type.size}
    return lambda value: convert(value, attributes)
