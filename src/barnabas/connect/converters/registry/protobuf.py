"""Confluent's ProtobufConverter, and Connect's values in any message type.

A bridge here writes the keyword arguments of a message's class, and reads a message.
"""

from __future__ import annotations

from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from functools import cache, partial
from typing import Any, Final, Literal, NamedTuple

from barnabas.client.schemas.protobuf import ProtobufFormat
from barnabas.client.schemas.schema import WithReferences
from barnabas.connect.api import setting
from barnabas.connect.converters.registry.bridges import (
    Bridge,
    annotations_of,
    array,
    entries,
    map_of,
    optional,
    simple_schema,
    single,
    struct,
)
from barnabas.connect.converters.registry.converter import RegistryConverter, RegistrySettings
from barnabas.connect.converters.registry.protobuf_schemas import UNNAMED, Nulls, describe
from barnabas.connect.data import DataError, Schema
from barnabas.connect.data.checks import checker
from barnabas.connect.data.logical import EPOCH, decimal_from_bytes, decimal_to_bytes
from barnabas.runtime.logging import FieldWarning, get_logger
from barnabas.schemas.protobuf.resolving import getter, is_wrapper, null_fields, resolve, without_nulls, without_parts
from barnabas.schemas.tree import PRECISION, Node

_log: Final = get_logger(__name__)
_Precision = Literal["exact", "microseconds", "milliseconds"]
_Unsigned = Literal["int64", "decimal", "negative"]
_MARK_NULLS: Final = "use Avro, or connect.meta.data=true if only Barnabas' Connect and SQL read the topic"


def _timestamp_fields(value: datetime) -> dict[str, int]:
    since = (value if value.tzinfo else value.replace(tzinfo=UTC)) - EPOCH
    return {"seconds": since.days * 86_400 + since.seconds, "nanos": since.microseconds * 1000}


def _time_fields(value: time) -> dict[str, int]:
    return {"hours": value.hour, "minutes": value.minute, "seconds": value.second, "nanos": value.microsecond * 1000}


class ProtobufCodec:
    """Writes the file's first message type, and reads any."""

    def __init__(self, written: WithReferences, *, unwraps: bool, precision: _Precision, unsigned: _Unsigned) -> None:
        self._format = ProtobufFormat(written)
        self._bridge = cache(_Bridges(unwraps, precision, unsigned).whole)
        self._class = type(self._format.decode(b"\0"))
        self._checker = cache(checker)

    def encode(self, value: Any) -> bytes:
        bridge = self._bridge(self._class.DESCRIPTOR)
        try:
            self._checker(bridge.schema)(value)
        except DataError as error:
            if "null" in str(error):  # every field is optional, so it is an item
                raise DataError(f"{error}; for nulls in arrays and maps, {_MARK_NULLS}") from None
            raise
        try:
            return self._format.encode(self._class(**bridge.write(value)))
        except (TypeError, ValueError) as error:
            raise DataError(f"the value cannot be written as Protobuf: {error}") from None

    def decode(self, data: bytes) -> tuple[Schema, Any]:
        try:
            message = self._format.decode(data)
            bridge = self._bridge(message.DESCRIPTOR)
            return bridge.schema, bridge.read(message)
        except (ValueError, OverflowError) as error:
            raise DataError(f"the data does not fit its Protobuf schema: {error}") from None


class _Bridges(NamedTuple):
    unwraps: bool
    precision: _Precision
    unsigned: _Unsigned

    def whole(self, type: Any) -> Bridge:
        """A key or a value that is only a wrapper, such as StringValue, is its content."""
        if is_wrapper(type):
            return _unwrapped(_scalar(simple_schema(without_parts(type.fields[0], {})), type.fields[0], self.unsigned))
        return self._message(resolve(type), type)

    def _message(self, node: Node, type: Any) -> Bridge:
        """A `oneof` becomes a struct of its own, after the other fields."""
        nulls = {name: mark for name, mark in null_fields(type).items() if name in node.fields}
        groups = {name: each.source for name, each in node.fields.items() if each.type == "union"}
        getters = {name: getter(it.source, nulls.get(name)) for name, it in node.fields.items() if name not in groups}
        getters |= {name: partial(_chosen, group) for name, group in groups.items()}
        whole = struct({name: self._of(node.fields[name]) for name in getters})
        unmarked = [name for name, each in node.fields.items() if each.values and name not in nulls]
        warn = FieldWarning(_log, f"in Protobuf, a null array or map is empty; {_MARK_NULLS}")

        def write(value: dict[str, Any]) -> dict[str, Any]:
            fields: dict[str, Any] = whole.write(value)
            for name in unmarked:
                if value.get(name, ()) is None:
                    warn(name)
            for name in groups:
                fields |= fields.pop(name) or {}
            for name, mark in nulls.items():
                fields[name], fields[mark] = without_nulls(fields[name], type.fields_by_name[name])
            return fields

        return Bridge(
            whole.schema if type.name.startswith(UNNAMED) else whole.schema.replace(**annotations_of(node)),
            write,
            lambda found: whole.read({name: get(found) for name, get in getters.items()}),
        )

    def _of(self, node: Node) -> Bridge:
        bridge = self._present(node)
        return optional(bridge) if node.optional else bridge

    def _present(self, node: Node) -> Bridge:
        if node.type == "union":
            return struct({name: self._of(each) for name, each in node.fields.items()})
        if node.type == "struct":
            return self._message(node, node.source.message_type)
        if node.values is None:
            return self._simple(node)
        if node.keys is None:
            return array(self._of(node.values))
        if node.entry and node.keys.source.message_type:  # a struct cannot be a key
            node.keys.optional = True
            return array(self._of(node.entry))
        pairs, value_of = map_of(self._of(node.keys), self._of(node.values)), getter(node.values.source)
        return entries(pairs, lambda entry: (entry.key, value_of(entry))) if node.entry else pairs

    def _simple(self, node: Node) -> Bridge:
        schema, type = simple_schema(node), node.source.message_type
        if type is None:
            return _scalar(schema, node.source, self.unsigned)
        if is_wrapper(type):
            return (
                _unwrapped(_scalar(schema, type.fields[0], self.unsigned))
                if self.unwraps
                else self._message(resolve(type), type)
            )
        match node.logical and node.logical.kind:
            case "instant":
                return Bridge(schema, _timestamp_fields, lambda it: EPOCH + timedelta(0, it.seconds, self._micros(it)))
            case "time":
                return Bridge(schema, _time_fields, lambda it: time(it.hours, it.minutes, it.seconds, self._micros(it)))
            case "date":
                return Bridge(
                    schema,
                    lambda value: {"year": value.year, "month": value.month, "day": value.day},
                    lambda found: date(found.year, found.month, found.day),
                )
        return Bridge(
            schema,
            lambda value: {"value": decimal_to_bytes(value, schema.scale), "scale": schema.scale},
            lambda found: decimal_from_bytes(found.value or b"\0", found.scale),
        )

    def _micros(self, found: Any) -> int:
        micros, rest = divmod(int(found.nanos), 1000)
        if rest and self.precision == "exact":
            raise DataError("a time has nanoseconds; to cut them off, give the converter time.precision=microseconds")
        return micros - micros % 1000 if self.precision == "milliseconds" else micros


def _unwrapped(inner: Bridge) -> Bridge:
    return Bridge(inner.schema, lambda value: {"value": inner.write(value)}, lambda found: inner.read(found.value))


def _scalar(schema: Schema, field: Any, unsigned: _Unsigned) -> Bridge:
    if field.enum_type is not None:
        names = {each.number: each.name for each in reversed(field.enum_type.values)}
        return Bridge(schema, read=lambda number: names.get(number, str(number)))
    if field.cpp_type == field.CPPTYPE_UINT64:
        return _unsigned(schema, unsigned)
    return single(schema)


def _unsigned(schema: Schema, mode: _Unsigned) -> Bridge:
    if mode == "decimal":
        return Bridge(Schema.decimal(0, parameters={PRECISION: "20"}), _whole, Decimal)
    if mode == "negative":
        return Bridge(schema, lambda number: number % 2**64, lambda number: (number + 2**63) % 2**64 - 2**63)
    return Bridge(schema, _in_both_ranges, _in_both_ranges)


def _whole(number: Decimal) -> int:
    return int.from_bytes(decimal_to_bytes(number, 0), signed=True)


def _in_both_ranges(number: int) -> int:
    if number >> 63:
        raise DataError("the number does not fit both uint64 and int64; set uint64.format to decimal or negative")
    return number


def _chosen(group: Any, message: Any) -> dict[str, Any] | None:
    chosen = message.WhichOneof(group.name)
    return chosen and {field.name: getattr(message, chosen) if field.name == chosen else None for field in group.fields}


class ProtobufSettings(RegistrySettings):
    optional_for_nullables: bool = setting(
        "Whether to mark optional fields as optional. Without that, a null is read back as 0 or as empty.", default=True
    )
    wrapper_for_nullables: bool = setting("Whether optional fields are wrappers such as Int32Value.", default=False)
    connect_meta_data: bool | None = setting(
        "Whether schemas name Debezium's types, and have fields that mark the nulls of arrays and maps. By default "
        "they only name the types, unless the subject has the same schema without that.",
        default=None,
    )
    time_precision: _Precision = setting("To what the times that are read are cut.", default="exact")
    uint64_format: _Unsigned = setting(
        "What an unsigned number is. With int64, those from 2^63 on are refused. Java makes them negative.",
        default="int64",
    )

    def nulls(self) -> Nulls:
        return "wrapper" if self.wrapper_for_nullables else "optional" if self.optional_for_nullables else "zero"


class ProtobufConverter(RegistryConverter[ProtobufSettings]):
    """Writes and reads Protobuf, with the schemas in a registry."""

    format = "PROTOBUF"
    older_effect = "Debezium's types lose their names until the fields change"

    def describe(self, schema: Schema) -> str:
        return describe(schema, self.settings.nulls(), annotates=self.settings.connect_meta_data)

    def older_form(self, schema: Schema) -> str | None:
        is_chosen = self.settings.connect_meta_data is not None
        return None if is_chosen else describe(schema, self.settings.nulls(), annotates=False)

    def successor(self, schema: Schema, latest: WithReferences) -> str:
        before = ProtobufFormat(latest).decode(b"\0").DESCRIPTOR
        return describe(schema, self.settings.nulls(), before, annotates=self.settings.connect_meta_data)

    def codec(self, written: WithReferences) -> ProtobufCodec:
        return ProtobufCodec(
            written,
            unwraps=self.settings.wrapper_for_nullables,
            precision=self.settings.time_precision,
            unsigned=self.settings.uint64_format,
        )
