"""A Connect schema in Avro's language. Properties such as `connect.name` keep what Avro cannot say."""

from __future__ import annotations

import re
from typing import Any, Final, NamedTuple

from barnabas.connect.data import DATE, DECIMAL, TIME, TIMESTAMP, DataError, Schema
from barnabas.connect.data.logical import PRECISION, logical_type, to_base

NAMESPACE: Final = "io.confluent.connect.avro"
UNNAMED: Final = f"{NAMESPACE}.ConnectDefault"
MAP_ENTRY: Final = f"{NAMESPACE}.MapEntry"
UNION: Final = f"{NAMESPACE}.Union"
ENUM: Final = f"{NAMESPACE}.Enum"
LOGICAL_TYPES: Final = {DECIMAL: "decimal", DATE: "date", TIME: "time-millis", TIMESTAMP: "timestamp-millis"}
_KINDS: Final = {
    "int8": "int",
    "int16": "int",
    "int32": "int",
    "int64": "long",
    "float32": "float",
    "float64": "double",
}
_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


class Style(NamedTuple):
    keeps_enums: bool = False
    has_properties: bool = True
    full_names: bool = False
    """Whether the fields for a union's branches have namespaces in their names."""


_USUAL: Final = Style()


def describe(schema: Schema, style: Style = _USUAL) -> Any:
    """The Avro schema, for `json.dumps`."""
    return _Describer(style).of(schema)


def identifier(name: str) -> str:
    """A name with underscores for the characters that Avro and Protobuf do not allow."""
    return re.sub(r"^(?=[0-9]|$)|[^A-Za-z0-9_]", "_", name)


def checked_field_name(name: str) -> str:
    if not _NAME.fullmatch(name):
        raise DataError(f"this format cannot have a field named {name!r}; rename it with the transform ReplaceField")
    return name


class _Describer:
    def __init__(self, style: Style) -> None:
        self._style: Final = style
        self._names: dict[Schema, str] = {}
        """Avro defines a record once, and then refers to it by name."""

    def of(self, schema: Schema) -> Any:
        if schema.name == UNION and (branches := self._branches(schema)):
            return ["null", *branches] if schema.optional else branches
        described = self._required(schema)
        if not schema.optional:
            return described
        return ["null", described] if schema.default is None else [described, "null"]  # the default's type comes first

    def _branches(self, union: Schema) -> list[Any] | None:
        """None if the branches would not be read back under these fields' names. The struct then stays a record."""
        if len(union.fields) < 2 or union.default is not None:
            return None
        defined, branches = dict(self._names), []
        for name, field in union.fields.items():
            plain = field.replace(optional=False, default=None)
            branches.append(branch := self._required(plain))
            known_as = self._names.get(plain) or (branch if isinstance(branch, str) else branch["type"])
            if name != (known_as if self._style.full_names else known_as.rpartition(".")[2]):
                self._names = defined
                return None
        return branches

    def _required(self, schema: Schema) -> Any:
        if self._style.keeps_enums and schema.type == "string" and ENUM in schema.parameters:
            return self._enum(schema.replace(optional=False, default=None))
        if schema.type == "struct":
            return self._record(schema.replace(optional=False, default=None), schema.name or UNNAMED, own_name=True)
        described: dict[str, Any] = {"type": _KINDS.get(schema.type, schema.type)}
        if schema.values is not None:
            described |= self._collection(schema.keys, schema.values)
        if schema.logical == DECIMAL and schema.scale >= 0:
            precision = max(int(schema.parameters.get(PRECISION, 64)), schema.scale)
            described |= {"scale": schema.scale, "precision": precision}
        described |= self._properties(schema)
        if schema.logical is not None and (schema.logical != DECIMAL or "scale" in described):
            described["logicalType"] = LOGICAL_TYPES[schema.logical]
        elif (own := logical_type(schema)) and own.family == "Avro" and own.is_title:
            described["logicalType"] = own.name
        return described if len(described) > 1 else described["type"]

    def _collection(self, keys: Schema | None, values: Schema) -> dict[str, Any]:
        if keys is None:
            return {"items": self.of(values)}
        if _is_avro_map(keys):
            return {"values": self.of(values)}
        entry = Schema.struct({"key": keys, "value": values}, name=MAP_ENTRY)
        return {"type": "array", "items": self._record(entry, MAP_ENTRY, own_name=False)}

    def _enum(self, schema: Schema) -> Any:
        if schema in self._names:
            return self._names[schema]
        symbols = [symbol for name, symbol in schema.parameters.items() if name.startswith(f"{ENUM}.")]
        named = self._named(schema, schema.parameters[ENUM])
        return {"type": "enum", **named, "symbols": symbols} | self._properties(schema)

    def _properties(self, schema: Schema) -> dict[str, Any]:
        is_needed = schema.logical == DECIMAL and schema.scale < 0  # Avro's own decimal cannot say that
        return _properties(schema) if self._style.has_properties or is_needed else {}

    def _named(self, schema: Schema, wanted: str) -> dict[str, str]:
        wanted = ".".join(map(identifier, wanted.split(".")))
        wanted = wanted if "." in wanted or not self._names else f"{NAMESPACE}.{wanted}"
        names = (f"{wanted}{number if number > 1 else ''}" for number in range(1, len(self._names) + 2))
        full_name = next(name for name in names if name not in self._names.values())
        self._names[schema] = full_name
        namespace, _, name = full_name.rpartition(".")
        return {"name": name, **({"namespace": namespace} if namespace else {})}

    def _record(self, schema: Schema, wanted: str, *, own_name: bool) -> Any:
        if schema in self._names:
            return self._names[schema]
        described = {"type": "record", **self._named(schema, wanted)}
        fields = [self._field(name, field) for name, field in schema.fields.items()]
        return (
            described
            | {"fields": fields}
            | (self._properties(schema) if own_name else {"connect.internal.type": "MapEntry"})
        )

    def _field(self, name: str, schema: Schema) -> dict[str, Any]:
        described = {"name": checked_field_name(name), "type": self.of(schema)}
        if schema.optional or schema.default is not None:
            described["default"] = _default(schema.default, schema)
        return described


def _is_avro_map(keys: Schema) -> bool:
    return keys.type == "string" and not keys.optional


def _properties(schema: Schema) -> dict[str, Any]:
    properties = {
        "connect.doc": schema.doc,
        "connect.version": schema.version,
        "connect.parameters": dict(schema.parameters) or None,
        "connect.default": _default(schema.default, schema),
        "connect.name": schema.name,
        "connect.type": schema.type if schema.type in ("int8", "int16") else None,
    }
    return {name: value for name, value in properties.items() if value is not None}


def _default(value: Any, schema: Schema) -> Any:
    """A value as Avro spells a default."""
    if value is None:
        return None
    if schema.type == "struct":
        return {name: _default(field.or_default(value.get(name)), field) for name, field in schema.fields.items()}
    if schema.values is None:
        value = as_base(value) if (as_base := to_base(schema)) else value
        return value.decode("latin-1") if isinstance(value, bytes) else value
    if schema.keys is None:
        return [_default(item, schema.values) for item in value]
    entries = [(_default(key, schema.keys), _default(item, schema.values)) for key, item in value.items()]
    return dict(entries) if _is_avro_map(schema.keys) else [{"key": key, "value": item} for key, item in entries]
