"""Confluent's ProtobufConverter, and Connect's values in any message type.

A bridge here writes the keyword arguments of a message's class, and reads a message.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, time, timedelta
from functools import cache, partial
from typing import Any, Final

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message_factory import GetMessageClass

from barnabas.client.schemas.protobuf import ProtobufFormat
from barnabas.client.schemas.schema import WithReferences
from barnabas.connect.api import setting
from barnabas.connect.converters.registry.bridges import Bridge, array, map_of, optional, single, struct
from barnabas.connect.converters.registry.converter import RegistryConverter, RegistrySettings
from barnabas.connect.converters.registry.protobuf_schemas import UNNAMED, Nulls, describe
from barnabas.connect.data import DataError, Schema, Type
from barnabas.connect.data.checks import checker
from barnabas.connect.data.logical import EPOCH, PRECISION, decimal_from_bytes, decimal_to_bytes

_TYPES: Final[Mapping[int, Type]] = {
    FieldDescriptor.CPPTYPE_INT32: "int32",
    FieldDescriptor.CPPTYPE_INT64: "int64",
    FieldDescriptor.CPPTYPE_UINT32: "int64",
    FieldDescriptor.CPPTYPE_FLOAT: "float32",
    FieldDescriptor.CPPTYPE_DOUBLE: "float64",
    FieldDescriptor.CPPTYPE_BOOL: "boolean",
    FieldDescriptor.CPPTYPE_STRING: "string",
}


def _timestamp_fields(value: datetime) -> dict[str, int]:
    since = (value if value.tzinfo else value.replace(tzinfo=UTC)) - EPOCH
    return {"seconds": since.days * 86_400 + since.seconds, "nanos": since.microseconds * 1000}


_WELL_KNOWN: Final = {
    "google.protobuf.Timestamp": Bridge(
        Schema.timestamp(),
        _timestamp_fields,
        lambda found: EPOCH + timedelta(seconds=found.seconds, microseconds=found.nanos // 1000),
    ),
    "google.type.Date": Bridge(
        Schema.date(),
        lambda value: {"year": value.year, "month": value.month, "day": value.day},
        lambda found: date(found.year, found.month, found.day),
    ),
    "google.type.TimeOfDay": Bridge(
        Schema.time(),
        lambda value: {
            "hours": value.hour,
            "minutes": value.minute,
            "seconds": value.second,
            "nanos": value.microsecond * 1000,
        },
        lambda found: time(found.hours, found.minutes, found.seconds, found.nanos // 1000),
    ),
}
_WRAPPERS: Final = {
    f"google.protobuf.{name}Value"
    for name in ("Double", "Float", "Int64", "UInt64", "Int32", "UInt32", "Bool", "String", "Bytes")
}
_UNSIGNED_64: Final = Bridge(  # Connect has no larger integer, so the upper half is negative, as in Java
    Schema("int64"), lambda value: value % 2**64, lambda found: (found + 2**63) % 2**64 - 2**63
)


class ProtobufCodec:
    """Writes the file's first message type, and reads any."""

    def __init__(self, written: WithReferences, *, unwraps: bool) -> None:
        self._format = ProtobufFormat(written)
        self._bridges = _Bridges(unwraps)
        self._class = type(self._format.decode(b"\0"))
        self._checker = cache(checker)

    def encode(self, value: Any) -> bytes:
        bridge = self._bridges.whole(self._class.DESCRIPTOR)
        self._checker(bridge.schema)(value)
        try:
            return self._format.encode(self._class(**bridge.write(value)))
        except (TypeError, ValueError) as error:
            raise DataError(f"the value cannot be written as Protobuf: {error}") from None

    def decode(self, data: bytes) -> tuple[Schema, Any]:
        try:
            message = self._format.decode(data)
            bridge = self._bridges.whole(message.DESCRIPTOR)
            return bridge.schema, bridge.read(message)
        except (ValueError, OverflowError) as error:
            raise DataError(f"the data does not fit its Protobuf schema: {error}") from None


class _Bridges:
    def __init__(self, unwraps: bool) -> None:
        self._unwraps = unwraps
        self._messages: dict[str, Bridge] = {}

    def whole(self, type: Any) -> Bridge:
        """A key or a value that is only a wrapper, such as StringValue, is its content."""
        return _wrapper(type, {}) if type.full_name in _WRAPPERS else self.message(type)

    def message(self, type: Any, outer: tuple[str, ...] = ()) -> Bridge:
        if type.full_name in outer:
            raise DataError(f"{type.full_name} contains itself, and a Connect schema cannot")
        if type.full_name not in self._messages:
            self._messages[type.full_name] = self._message(type, (*outer, type.full_name))
        return self._messages[type.full_name]

    def _message(self, type: Any, outer: tuple[str, ...]) -> Bridge:
        """A `oneof` becomes a struct of its own, with its index after its name."""
        groups = {f"{each.name}_{each.index}": each for each in type.oneofs if not _is_synthetic(each)}
        grouped = {field.name for group in groups.values() for field in group.fields}
        plain = [field for field in type.fields if field.name not in grouped]
        bridges = {field.name: self._field(field, outer) for field in plain}
        getters: dict[str, Callable[[Any], Any]] = {field.name: _getter(field) for field in plain}
        for name, group in groups.items():
            bridges[name] = optional(struct({field.name: self._field(field, outer) for field in group.fields}))
            getters[name] = partial(_chosen, group)
        whole = struct(bridges)

        def write(value: dict[str, Any]) -> dict[str, Any]:
            fields: dict[str, Any] = whole.write(value)
            for name in groups:
                fields |= fields.pop(name) or {}
            return fields

        return Bridge(
            whole.schema.replace(name=None if type.name.startswith(UNNAMED) else type.full_name),
            write,
            lambda found: whole.read({name: get(found) for name, get in getters.items()}),
        )

    def _field(self, field: Any, outer: tuple[str, ...]) -> Bridge:
        """Any field may be left out, so all are optional."""
        entry, parameters = field.message_type, _parameters(field)
        if entry is not None and entry.GetOptions().map_entry:
            key, value = entry.fields
            return optional(map_of(self._type(key, {}, outer), self._type(value, parameters, outer)))
        if entry is not None and _is_repeated(field) and _is_entry(entry):
            keys, values = (self._type(each, _parameters(each), (*outer, entry.full_name)) for each in entry.fields)
            return optional(_entries(map_of(keys, optional(values)), _getter(entry.fields[1])))
        bridge = self._type(field, parameters, outer)
        return optional(array(bridge) if _is_repeated(field) else bridge)

    def _type(self, field: Any, parameters: Mapping[str, str], outer: tuple[str, ...]) -> Bridge:
        if field.enum_type is not None:
            names = {each.number: each.name for each in reversed(field.enum_type.values)}
            schema = Schema("string", name=field.enum_type.full_name)
            return Bridge(schema, read=lambda number: names.get(number, str(number)))
        if field.message_type is None:
            return _scalar(field, parameters)
        type = field.message_type
        if type.full_name == "confluent.type.Decimal":
            return _decimal(parameters)
        if self._unwraps and type.full_name in _WRAPPERS:
            return _wrapper(type, parameters)
        return _WELL_KNOWN.get(type.full_name) or self.message(type, outer)


def _wrapper(type: Any, parameters: Mapping[str, str]) -> Bridge:
    if [field.name for field in type.fields if field.cpp_type in (*_TYPES, field.CPPTYPE_UINT64)] != ["value"]:
        raise DataError(f"{type.full_name} is not the type that Protobuf defines")
    inner = _scalar(type.fields_by_name["value"], parameters)
    return Bridge(inner.schema, lambda value: {"value": inner.write(value)}, lambda found: inner.read(found.value))


def _is_entry(type: Any) -> bool:
    """Confluent's converter writes a map as repeated messages of this form."""
    is_pair = [field.name for field in type.fields] == ["key", "value"] and not any(map(_is_repeated, type.fields))
    return bool(is_pair and type.name.endswith("Entry") and type.fields[0].message_type is None)


def _entries(pairs: Bridge, value_of: Callable[[Any], Any]) -> Bridge:
    return Bridge(
        pairs.schema,
        lambda value: [{"key": key, "value": item} for key, item in pairs.write(value).items()],
        lambda found: pairs.read({entry.key: value_of(entry) for entry in found}),
    )


def _scalar(field: Any, parameters: Mapping[str, str]) -> Bridge:
    if field.cpp_type == FieldDescriptor.CPPTYPE_UINT64:
        return _UNSIGNED_64
    narrow: Mapping[str, Type] = {"int8": "int8", "int16": "int16"}
    type = "bytes" if field.type == FieldDescriptor.TYPE_BYTES else _TYPES[field.cpp_type]
    return single(Schema(narrow.get(parameters.get("connect.type", ""), type) if type == "int32" else type))


def _decimal(parameters: Mapping[str, str]) -> Bridge:
    precision = {PRECISION: parameters["precision"]} if "precision" in parameters else {}
    schema = Schema.decimal(int(parameters.get("scale", 0)), parameters=precision)
    return Bridge(
        schema,
        lambda value: {"value": decimal_to_bytes(value, schema.scale), "scale": schema.scale},
        lambda found: decimal_from_bytes(found.value or b"\0", found.scale),
    )


def _parameters(field: Any) -> Mapping[str, str]:
    """Those of the option `confluent.field_meta`. Only the file's own pool knows that option."""
    pool, options = field.file.pool, field.GetOptions().SerializeToString()
    try:
        extension = pool.FindExtensionByName("confluent.field_meta")
    except KeyError:
        return {}
    parsed: Any = GetMessageClass(extension.containing_type).FromString(options)
    return dict(parsed.Extensions[extension].params)


def _is_repeated(field: Any) -> bool:
    return bool(field.is_repeated if hasattr(field, "is_repeated") else field.label == field.LABEL_REPEATED)


def _is_synthetic(group: Any) -> bool:
    """The compiler makes a `oneof` for each field that is marked `optional`."""
    return len(group.fields) == 1 and group.name.lstrip("X") in (f"_{group.fields[0].name}", group.fields[0].name)


def _getter(field: Any) -> Callable[[Any], Any]:
    name = field.name
    if field.has_presence:
        return lambda message: getattr(message, name) if message.HasField(name) else None
    return lambda message: getattr(message, name)


def _chosen(group: Any, message: Any) -> dict[str, Any] | None:
    chosen = message.WhichOneof(group.name)
    return chosen and {field.name: getattr(message, chosen) if field.name == chosen else None for field in group.fields}


class ProtobufSettings(RegistrySettings):
    optional_for_nullables: bool = setting(
        "Whether to mark optional fields as optional. Without that, a null is read back as 0 or as empty.", default=True
    )
    wrapper_for_nullables: bool = setting("Whether optional fields are wrappers such as Int32Value.", default=False)

    def nulls(self) -> Nulls:
        return "wrapper" if self.wrapper_for_nullables else "optional" if self.optional_for_nullables else "zero"


class ProtobufConverter(RegistryConverter[ProtobufSettings]):
    """Writes and reads Protobuf, with the schemas in a registry."""

    format = "PROTOBUF"

    def describe(self, schema: Schema) -> str:
        return describe(schema, self.settings.nulls())

    def codec(self, written: WithReferences) -> ProtobufCodec:
        return ProtobufCodec(written, unwraps=self.settings.wrapper_for_nullables)
