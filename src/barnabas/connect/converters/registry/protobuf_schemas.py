"""A Connect schema as the text of a `.proto` file. Fields are numbered in their order."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import count
from typing import Any, Final, Literal, TypeAlias

from google.protobuf.text_encoding import CEscape

from barnabas.connect.converters.registry.avro_schemas import checked_field_name, identifier
from barnabas.connect.data import DATE, DECIMAL, TIME, TIMESTAMP, DataError, Schema
from barnabas.connect.data.logical import PRECISION, logical_type
from barnabas.schemas.protobuf.resolving import NULLS_OF, PARAMETER

Nulls: TypeAlias = Literal["optional", "wrapper", "zero"]
"""What becomes of an optional number, text or boolean."""

UNNAMED: Final = "ConnectDefault"
_FIRST_FOR_NULLS: Final = 100_000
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


def describe(schema: Schema, nulls: Nulls, before: Any = None, *, annotates: bool | None) -> str:
    """Fields keep the numbers that they have in the message type `before`.

    With `annotates` None, it names types but adds no fields for nulls, which other readers would take for columns.
    """
    if schema.type in _SCALARS and schema.logical is None:  # readers know a wrapper by its full name
        type, wrapper = _SCALARS[schema.type]
        return f'syntax = "proto3";\npackage google.protobuf;\nmessage {wrapper} {{\n  {type} value = 1;\n}}\n'
    if schema.type != "struct":
        kind = (schema.logical or schema.type).rpartition(".")[2]
        raise DataError(f"Protobuf cannot have the type {kind} by itself; wrap it with the transform HoistField")
    *package, name = map(identifier, (schema.name or f"{UNNAMED}1").split("."))
    describer = _Describer(nulls, annotates)
    message = describer.message(name, schema, before)
    lines = ['syntax = "proto3";', *([f"package {'.'.join(package)};"] if package else [])]
    return "\n".join([*lines, *(f'import "{file}";' for file in sorted(describer.imports)), *message, ""])


def _quoted(text: str) -> str:
    return f'"{CEscape(text.encode(), False)}"'


def _emptied(messages: Iterable[Any]) -> list[str]:
    """A registry lets no message go, even if no field has it any more."""
    kept = (each for each in messages if not each.GetOptions().map_entry)
    return [f"message {each.name} {{ {' '.join(_emptied(each.nested_types))} }}" for each in kept]


class _Describer:
    def __init__(self, nulls: Nulls, annotates: bool | None) -> None:
        self.imports: set[str] = set()
        self._nulls = nulls
        self._annotates = annotates

    def message(self, name: str, schema: Schema, before: Any) -> list[str]:
        nested: dict[Schema, str] = {}
        taken, lines = set(schema.fields), []
        numbers = {field.name: field.number for field in before.fields} if before else {}
        free = count(1 + max((each for each in numbers.values() if each < _FIRST_FOR_NULLS), default=0))
        for own, field in schema.fields.items():
            number, options = numbers.get(own) or next(free), self._options(self._parameters(field.values or field))
            lines.append(f"{self._declared(field, nested, taken)} {checked_field_name(own)} = {number}{options};")
            if self._annotates and field.values and (field.optional or field.values.optional):
                number += _FIRST_FOR_NULLS
                lines.append(f"repeated sint32 nulls_{number} = {number}{self._options({NULLS_OF: own})};")
        earlier = {each.name: each for each in before.nested_types} if before else {}
        for inner, inner_name in nested.items():
            lines += self.message(inner_name, inner, earlier.pop(inner_name, None))
        lines += _emptied(earlier.values())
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

    def _parameters(self, schema: Schema) -> dict[str, str]:
        parameters: dict[str, str] = {"connect.type": schema.type} if schema.type in ("int8", "int16") else {}
        if schema.logical == DECIMAL:
            precision = schema.parameters.get(PRECISION, "")
            parameters = ({"precision": precision} if precision.isdigit() else {}) | {"scale": str(schema.scale)}
        elif self._annotates is not False and not schema.logical and (logical := logical_type(schema)):
            parameters = {"connect.name": logical.name} | {PARAMETER + key: it for key, it in schema.parameters.items()}
        return parameters

    def _options(self, parameters: dict[str, str]) -> str:
        if not parameters:
            return ""
        self.imports.add("confluent/meta.proto")
        entries = ", ".join(f"{{key: {_quoted(key)}, value: {_quoted(value)}}}" for key, value in parameters.items())
        return f" [(.confluent.field_meta) = {{params: [{entries}]}}]"
