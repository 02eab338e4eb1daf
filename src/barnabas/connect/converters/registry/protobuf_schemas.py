"""A Connect schema as the text of a `.proto` file. Fields are numbered in their order."""

from __future__ import annotations

from typing import Final, Literal, TypeAlias

from barnabas.connect.converters.registry.avro_schemas import checked_field_name, identifier
from barnabas.connect.data import DATE, DECIMAL, TIME, TIMESTAMP, DataError, Schema
from barnabas.connect.data.logical import PRECISION

Nulls: TypeAlias = Literal["optional", "wrapper", "zero"]
"""What becomes of an optional number, text or boolean."""

UNNAMED: Final = "ConnectDefault"
_SCALARS: Final = {
    "int8": ("int32", "Int32Value"),
    "int16": ("int32", "Int32Value"),
    "int32": ("int32", "Int32Value"),
    "int64": ("int64", "Int64Value"),
    "float32": ("float", "FloatValue"),
    "float64": ("double", "DoubleValue"),
    "boolean": ("bool", "BoolValue"),
    "string": ("string", "StringValue"),
    "bytes": ("bytes", "BytesValue"),
}
"""Each type's name, and that of its wrapper."""
_LOGICAL: Final = {
    DECIMAL: ("confluent.type.Decimal", "confluent/type/decimal.proto"),
    DATE: ("google.type.Date", "google/type/date.proto"),
    TIME: ("google.type.TimeOfDay", "google/type/timeofday.proto"),
    TIMESTAMP: ("google.protobuf.Timestamp", "google/protobuf/timestamp.proto"),
}


def describe(schema: Schema, nulls: Nulls) -> str:
    if schema.type in _SCALARS and schema.logical is None:  # readers know a wrapper by its full name
        type, wrapper = _SCALARS[schema.type]
        return f'syntax = "proto3";\npackage google.protobuf;\nmessage {wrapper} {{\n  {type} value = 1;\n}}\n'
    if schema.type != "struct":
        kind = (schema.logical or schema.type).rpartition(".")[2]
        raise DataError(f"Protobuf cannot have the type {kind} by itself; wrap it with the transform HoistField")
    *package, name = map(identifier, (schema.name or f"{UNNAMED}1").split("."))
    describer = _Describer(nulls)
    message = describer.message(name, schema)
    lines = ['syntax = "proto3";', *([f"package {'.'.join(package)};"] if package else [])]
    return "\n".join([*lines, *(f'import "{file}";' for file in sorted(describer.imports)), *message, ""])


class _Describer:
    def __init__(self, nulls: Nulls) -> None:
        self.imports: set[str] = set()
        self._nulls = nulls

    def message(self, name: str, schema: Schema) -> list[str]:
        nested: dict[Schema, str] = {}
        taken = set(schema.fields)
        lines = [
            f"{self._declared(field, nested, taken)} {checked_field_name(field_name)} = {number}{self._options(field)};"
            for number, (field_name, field) in enumerate(schema.fields.items(), 1)
        ]
        for inner, inner_name in nested.items():
            lines += self.message(inner_name, inner)
        return [f"message {name} {{", *(f"  {line}" for line in lines), "}"]

    def _declared(self, schema: Schema, nested: dict[Schema, str], taken: set[str]) -> str:
        """All that stands before a field's name."""
        if schema.values is not None:
            item = self._type(schema.values, nested, taken)
            return (
                f"repeated {item}" if schema.keys is None else f"map<{self._type(schema.keys, nested, taken)}, {item}>"
            )
        if not schema.optional or schema.type == "struct" or schema.logical or self._nulls == "zero":
            return self._type(schema, nested, taken)
        if self._nulls == "optional":
            return f"optional {_SCALARS[schema.type][0]}"
        self.imports.add("google/protobuf/wrappers.proto")
        return f".google.protobuf.{_SCALARS[schema.type][1]}"

    def _type(self, schema: Schema, nested: dict[Schema, str], taken: set[str]) -> str:
        if schema.logical is not None:
            name, file = _LOGICAL[schema.logical]
            self.imports.add(file)
            return f".{name}"
        if schema.values is not None:
            raise DataError("Protobuf cannot have an array or a map directly inside another")
        if schema.type != "struct":
            return _SCALARS[schema.type][0]
        schema = schema.replace(optional=False, default=None)
        if schema not in nested:
            name = identifier((schema.name or f"{UNNAMED}{len(nested) + 2}").rpartition(".")[2])
            while name in taken:
                name += "_"
            taken.add(name)
            nested[schema] = name
        return nested[schema]

    def _options(self, field: Schema) -> str:
        schema = field.values or field
        parameters: dict[str, str] = {"connect.type": schema.type} if schema.type in ("int8", "int16") else {}
        if schema.logical == DECIMAL:
            precision = schema.parameters.get(PRECISION, "")
            parameters = ({"precision": precision} if precision.isdigit() else {}) | {"scale": str(schema.scale)}
        if not parameters:
            return ""
        self.imports.add("confluent/meta.proto")
        entries = ", ".join(f'{{key: "{key}", value: "{value}"}}' for key, value in parameters.items())
        return f" [(.confluent.field_meta) = {{params: [{entries}]}}]"
