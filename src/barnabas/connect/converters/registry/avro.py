"""Confluent's AvroConverter, and Connect's values in any Avro schema."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from io import BytesIO
from typing import Any, Final, NamedTuple

from fastavro import schemaless_reader, schemaless_writer

from barnabas.client.schemas.avro_bounds import checked_size, is_unbounded
from barnabas.client.schemas.avro_tables import FIELD, logical_type, tables
from barnabas.client.schemas.schema import WithReferences
from barnabas.connect.api import setting
from barnabas.connect.converters.registry.avro_schemas import (
    ENUM,
    LOGICAL_TYPES,
    MAP_ENTRY,
    UNION,
    UNNAMED,
    Style,
    describe,
)
from barnabas.connect.converters.registry.bridges import Bridge, array, map_of, optional, single, struct
from barnabas.connect.converters.registry.converter import RegistryConverter, RegistrySettings
from barnabas.connect.data import DECIMAL, DataError, Schema, Type
from barnabas.connect.data.checks import checker
from barnabas.connect.data.logical import PRECISION, unscaled
from barnabas.protocol.schema_languages.avro_defaults import Defaults
from barnabas.protocol.schema_languages.avro_parser import parse_avro
from barnabas.protocol.schema_languages.avro_types import AvroField, AvroType, simple_name

_TYPES: Final[dict[str, Type]] = {
    "boolean": "boolean",
    "int": "int32",
    "long": "int64",
    "float": "float32",
    "double": "float64",
    "string": "string",
    "enum": "string",
    "bytes": "bytes",
    "fixed": "bytes",
}
_KINDS_BY_CLASS: Final[dict[type, tuple[str, ...]]] = {
    bool: ("boolean",),
    int: ("long", "int"),
    float: ("double", "float"),
    str: ("string",),
    bytes: ("bytes",),
    list: ("array",),
    dict: ("map",),
}
_LOGICAL_NAMES: Final = {avro: connect for connect, avro in LOGICAL_TYPES.items()}
_MOST_VALUES: Final = 1_000_000
_OF_FASTAVRO: Final = (ValueError, TypeError, LookupError, EOFError, OverflowError, MemoryError, StopIteration)


class AvroCodec:
    def __init__(
        self, text: str, references: Iterable[str] = (), *, replaces_nulls: bool = True, full_names: bool = False
    ) -> None:
        type = parse_avro(text, list(references)).type
        self._bridge = _Bridges(replaces_nulls, str if full_names else simple_name).of(type)
        self._check = checker(self._bridge.schema)
        self._is_bytes = type.kind == "bytes"
        self._unbounded = type if is_unbounded(type) else None
        self._tables = tables(type, inside=True)
        _drop_logical_types(self._tables)

    def encode(self, value: Any) -> bytes:
        return bytes(self._bridge.write(self._checked(value))) if self._is_bytes else self.encode_row(value)

    def encode_row(self, value: Any) -> bytes:
        """As in a file. Only in a topic do bytes go without their length."""
        data = BytesIO()
        try:
            schemaless_writer(data, self._tables, {FIELD: self._bridge.write(self._checked(value))})
        except _OF_FASTAVRO as error:
            raise DataError(f"the value cannot be written as Avro: {error}") from None
        return data.getvalue()

    def _checked(self, value: Any) -> Any:
        self._check(value)
        return value

    def decode(self, data: bytes) -> tuple[Schema, Any]:
        if self._is_bytes:
            return self._bridge.schema, self._bridge.read(data)
        try:
            if self._unbounded is not None:
                checked_size(self._unbounded, data, most_values=_MOST_VALUES + 16 * len(data), deepest=1000)
            found: Any = schemaless_reader(BytesIO(data), self._tables, return_named_type=True)
            return self._bridge.schema, self._bridge.read(found[FIELD])
        except _OF_FASTAVRO as error:
            raise DataError(f"the data does not fit its Avro schema: {error}") from None


def _drop_logical_types(table: Any) -> None:
    """fastavro would turn them into objects, also those for which Connect has only a number."""
    if isinstance(table, dict):
        table.pop("logicalType", None)
        table = [table.get(key) for key in ("type", "fields", "items", "values")]
    for inner in table if isinstance(table, list) else ():
        _drop_logical_types(inner)


class _Bridges:
    def __init__(self, replaces_nulls: bool, field_of: Callable[[str], str]) -> None:
        self._field_of = field_of
        self._replaces_nulls = replaces_nulls
        self._records: dict[AvroType, Bridge | None] = {}

    def of(self, type: AvroType) -> Bridge:
        match type.kind, type.inner:
            case "union", _:
                return self._union([branch for branch in type.branches if branch.kind != "null"], len(type.branches))
            case "null", _:
                return single(Schema("string", optional=True))
            case "record", _:
                return self._record(type)
            case _, None:
                bridge = single(_single(type))
                return _padded(bridge, type.size) if type.kind == "fixed" and bridge.schema.logical else bridge
            case "map", AvroType() as inner:
                bridge = map_of(single(Schema("string")), self.of(inner))
            case _, AvroType() as inner:
                bridge = self._entries(inner) if _is_entry(inner) else array(self.of(inner))
        return bridge.replace(**_options(type))

    def _record(self, type: AvroType) -> Bridge:
        if type not in self._records:
            self._records[type] = None
            name = None if type.name.startswith(UNNAMED) else type.name
            fields = {field.name: self._field(field) for field in type.fields}
            self._records[type] = struct(fields, replaces_nulls=self._replaces_nulls).replace(
                **{"name": name} | _options(type)
            )
        bridge = self._records[type]
        if bridge is None:
            raise DataError(f"{type.name} contains itself, and a Connect schema cannot")
        return bridge

    def _field(self, field: AvroField) -> Bridge:
        bridge = self.of(field.type)
        if field.default is None or not Defaults().fits(field.default, field.type):
            return bridge
        return bridge.replace(default=bridge.read(_default(field.default, field.type)))

    def _entries(self, entry: AvroType) -> Bridge:
        pairs = map_of(*(self.of(field.type) for field in entry.fields))
        return Bridge(
            pairs.schema,
            lambda value: [{"key": key, "value": item} for key, item in pairs.write(value).items()],
            lambda found: pairs.read({each["key"]: each["value"] for each in found}),
        )

    def _union(self, branches: list[AvroType], with_null: int) -> Bridge:
        """Several branches become a struct with a field for each, of which one is set."""
        named = {branch.name or branch.kind: self.of(branch) for branch in branches}
        if len(named) == 1:
            bridge = _only_branch(branches[0], *named.values())
        else:
            fields = {self._field_of(name): each.schema.replace(optional=True) for name, each in named.items()}
            if len(fields) < len(named):
                raise DataError(f"the branches {', '.join(named)} of a union need different names")
            union = _Union(named, dict.fromkeys(fields), self._field_of)
            bridge = Bridge(Schema.struct(fields, name=UNION), union.write, union.read)
        return optional(bridge) if with_null > len(branches) else bridge


def _padded(decimal: Bridge, size: int) -> Bridge:
    return decimal._replace(write=lambda value: unscaled(value, decimal.schema.scale).to_bytes(size, signed=True))


def _only_branch(type: AvroType, bridge: Bridge) -> Bridge:
    """fastavro has a pair of the name and the value for a named type in a union."""
    if not type.name:
        return bridge
    return Bridge(bridge.schema, lambda value: (type.name, bridge.write(value)), lambda found: bridge.read(found[1]))


class _Union(NamedTuple):
    branches: dict[str, Bridge]
    empty: dict[str, None]
    field_of: Callable[[str], str]

    def write(self, value: dict[str, Any]) -> tuple[str, Any]:
        for name, bridge in self.branches.items():
            if (chosen := value.get(self.field_of(name))) is not None:
                return name, bridge.write(chosen)
        raise DataError("no branch of a union is set")

    def read(self, found: Any) -> dict[str, Any]:
        if not isinstance(found, tuple):
            found = next(kind for kind in _KINDS_BY_CLASS[type(found)] if kind in self.branches), found
        return self.empty | {self.field_of(found[0]): self.branches[found[0]].read(found[1])}


def _is_entry(type: AvroType) -> bool:
    is_marked = type.name == MAP_ENTRY or type.properties.get("connect.internal.type") == "MapEntry"
    return is_marked and [field.name for field in type.fields] == ["key", "value"]


def _single(type: AvroType) -> Schema:
    narrow = type.properties.get("connect.type")
    base = narrow if type.kind == "int" and narrow in ("int8", "int16") else _TYPES[type.kind]
    options: dict[str, Any] = {"name": type.name or None}
    logical = logical_type(type)
    if type.kind == "enum":
        symbols = {f"{ENUM}.{symbol}": symbol for symbol in type.symbols}
        options["parameters"] = {ENUM: type.name, **symbols}
    elif "connect.name" not in type.properties and (name := _LOGICAL_NAMES.get(logical.get("logicalType", ""))):
        options = {"name": name, "version": 1}
        if name == DECIMAL:
            options["parameters"] = {"scale": str(logical["scale"]), PRECISION: str(logical["precision"])}
    return Schema(base, **options | _options(type))


def _options(type: AvroType) -> dict[str, Any]:
    kinds = {"name": str, "version": int, "doc": str, "parameters": dict}
    found = {name: type.properties.get(f"connect.{name}") for name in kinds}
    return {name: value for name, value in found.items() if isinstance(value, kinds[name])}


def _default(value: Any, type: AvroType) -> Any:
    """A default in the form in which fastavro reads a value."""
    if value is None:
        return None
    if type.kind == "union":
        branch = next(branch for branch in type.branches if Defaults().fits(value, branch))
        return (branch.name, _default(value, branch)) if branch.name else _default(value, branch)
    if type.kind == "record":
        return {field.name: _default(value.get(field.name, field.default), field.type) for field in type.fields}
    if type.inner is None:
        return value.encode("latin-1", "replace") if type.kind in ("bytes", "fixed") else value
    if type.kind == "array":
        return [_default(item, type.inner) for item in value]
    return {key: _default(item, type.inner) for key, item in value.items()}


class AvroSettings(RegistrySettings):
    ignore_default_for_nullables: bool = setting("Whether a null field stays null if it has a default.", default=False)
    enhanced_avro_schema_support: bool = setting(
        "Whether enums are written as enums, and the fields for a union's branches have full names.", default=False
    )
    connect_meta_data: bool = setting("Whether written schemas have properties such as connect.name.", default=True)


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
        )
