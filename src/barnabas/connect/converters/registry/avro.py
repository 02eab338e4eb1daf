"""Confluent's AvroConverter, and Connect's values in any Avro schema."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from decimal import Decimal
from functools import partial
from operator import itemgetter
from typing import Any, NamedTuple

from barnabas.client.schemas.schema import WithReferences
from barnabas.connect.api import setting
from barnabas.connect.converters.registry.avro_schemas import (
    ENUM,
    UNION,
    UNNAMED,
    Style,
    describe,
)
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
from barnabas.connect.data import DECIMAL, DataError, Schema
from barnabas.connect.data.checks import checker
from barnabas.connect.data.logical import PRECISION, decimal_to_bytes
from barnabas.runtime.logging import get_logger
from barnabas.schemas.avro import reading, writing
from barnabas.schemas.avro.bare import BareBytes, Form, is_in_doubt
from barnabas.schemas.avro.defaults import Defaults
from barnabas.schemas.avro.parser import parse_avro
from barnabas.schemas.avro.resolving import default_as_read, resolve
from barnabas.schemas.avro.types import AvroField, AvroType, simple_name
from barnabas.schemas.tree import Node


class AvroCodec:
    def __init__(
        self,
        text: str,
        references: Iterable[str] = (),
        *,
        replaces_nulls: bool = False,
        full_names: bool = False,
        bare_bytes: Form | None = None,
    ) -> None:
        type = parse_avro(text, list(references)).type
        self._bridge = _Bridges(replaces_nulls, str if full_names else simple_name).of(resolve(type))
        self._check = checker(self._bridge.schema)
        self._write_row = writing.writer(type)
        self._write: Callable[[Any], bytes] = self._write_row
        self._read: Callable[[bytes], Any] = reading.reader(type)
        if type.kind == "bytes":
            bare = BareBytes(type, bare_bytes, "the converter's bare.bytes")
            warn = None if is_in_doubt(type) else get_logger(__name__).warning
            self._write, self._read = bare.stored, partial(bare.content, warn=warn)

    def encode(self, value: Any) -> bytes:
        return self._encode(value, self._write)

    def encode_row(self, value: Any) -> bytes:
        """As in a file. Only in a topic do bytes go without their length."""
        return self._encode(value, self._write_row)

    def _encode(self, value: Any, write: Callable[[Any], bytes]) -> bytes:
        self._check(value)
        try:
            return write(self._bridge.write(value))
        except (ValueError, TypeError, OverflowError) as error:
            raise DataError(f"the value cannot be written as Avro: {error}") from None

    def decode(self, data: bytes) -> tuple[Schema, Any]:
        try:
            return self._bridge.schema, self._bridge.read(self._read(data))
        except (ValueError, TypeError) as error:
            raise DataError(f"the value cannot be read as Avro: {error}") from None


class _Bridges(NamedTuple):
    replaces_nulls: bool
    field_of: Callable[[str], str]

    def of(self, node: Node) -> Bridge:
        bridge = self._present(node)
        return optional(bridge) if node.optional else bridge

    def _present(self, node: Node) -> Bridge:
        options = annotations_of(node)
        if node.type == "union":
            return self._union(node)
        if node.type == "struct":
            fields = {each.name: _with_default(self.of(node.fields[each.name]), each) for each in node.source.fields}
            bridge = struct(fields, replaces_nulls=self.replaces_nulls)
            options["name"] = None if str(node.name).startswith(UNNAMED) else node.name
        elif node.values is None:
            return _simple(node)
        elif node.keys is None or (node.entry and node.entry.optional):
            bridge = array(self.of(node.entry or node.values))
        else:
            bridge = map_of(self.of(node.keys), self.of(node.values))
            bridge = entries(bridge, itemgetter("key", "value")) if node.entry else bridge
        return bridge.replace(**options)

    def _union(self, node: Node) -> Bridge:
        """Several branches become a struct with a field for each, of which one is set."""
        branches = {label: (self.field_of(label), self.of(each)) for label, each in node.fields.items()}
        fields = {name: bridge.schema.replace(optional=True) for name, bridge in branches.values()}
        if len(fields) < len(node.source.present):
            raise DataError(f"the branches {', '.join(branches)} of a union need different names")

        def write(value: dict[str, Any]) -> dict[str, Any]:
            chosen = {
                label: it.write(value[name]) for label, (name, it) in branches.items() if value.get(name) is not None
            }
            if len(chosen) != 1:
                raise DataError(f"{'more than one' if chosen else 'no'} branch of a union is set")
            return chosen

        def read(found: dict[str, Any]) -> dict[str, Any]:
            return {name: it.read(found[label]) if label in found else None for label, (name, it) in branches.items()}

        return Bridge(Schema.struct(fields, name=UNION), write, read)


def _with_default(bridge: Bridge, field: AvroField) -> Bridge:
    if field.default is None or not Defaults().fits(field.default, field.type):
        return bridge
    return bridge.replace(default=bridge.read(default_as_read(field.default, field.type)))


def _simple(node: Node) -> Bridge:
    type: AvroType = node.source
    schema = Schema("string") if node.type == "null" else simple_schema(node)
    if isinstance(stated := type.properties.get("connect.parameters"), dict):
        schema = schema.replace(parameters=stated)  # without the precision that only Avro demands
    elif type.kind == "enum":
        schema = schema.replace(parameters={ENUM: type.name} | {f"{ENUM}.{each}": each for each in type.symbols})
    if "connect.name" in type.properties:
        schema = schema.replace(name=node.name, version=node.version)
    if schema.logical == DECIMAL:
        return single(schema)._replace(write=partial(_decimal_bytes, schema.scale, type))
    return single(schema)


def _decimal_bytes(scale: int, type: AvroType, value: Decimal) -> bytes:
    data, precision = decimal_to_bytes(value, scale), type.properties.get("precision")
    if value and isinstance(precision, int) and value.adjusted() + scale >= precision:  # some readers would round it
        raise DataError(f"a decimal has more than the {precision} digits of its schema; give that a larger {PRECISION}")
    return int.from_bytes(data, signed=True).to_bytes(type.size, signed=True) if type.size else data


class AvroSettings(RegistrySettings):
    ignore_default_for_nullables: bool = setting("Whether a null field stays null if it has a default.", default=True)
    enhanced_avro_schema_support: bool = setting(
        "Whether enums are written as enums, and the fields for a union's branches have full names.", default=False
    )
    connect_meta_data: bool = setting("Whether written schemas have properties such as connect.name.", default=True)
    bare_bytes: Form | None = setting(
        "Whether a decimal that is a whole key or value has its length in front.", default=None
    )


class AvroConverter(RegistryConverter[AvroSettings]):
    """Writes and reads Avro, with the schemas in a registry."""

    format = "AVRO"

    def describe(self, schema: Schema) -> str:
        is_enhanced = self.settings.enhanced_avro_schema_support
        style = Style(is_enhanced, self.settings.connect_meta_data, full_names=is_enhanced)
        return json.dumps(describe(schema, style), separators=(",", ":"))

    def codec(self, written: WithReferences) -> AvroCodec:
        references = (each.text for each in written.references.values())
        return AvroCodec(
            written.schema.text,
            references,
            replaces_nulls=not self.settings.ignore_default_for_nullables,
            full_names=self.settings.enhanced_avro_schema_support,
            bare_bytes=self.settings.bare_bytes,
        )
