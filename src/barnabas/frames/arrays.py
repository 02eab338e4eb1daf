"""Finds a common Arrow type for arrays of different types, and converts them to it without loss.

Types widen by one rule: to the narrowest type of the same kind that holds both, and otherwise to a string.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from decimal import Decimal
from typing import Any, Final

import msgspec
import pyarrow as pa
from pyarrow import types

from barnabas.schemas import decimals
from barnabas.schemas.times import DAY, MICRO, MILLI, NANO, SECOND, Interval, Temporal

MAX_DIGITS: Final = 38
"""Of a decimal. DuckDB and Polars take no more."""
UNITS: Final = {"s": SECOND, "ms": MILLI, "us": MICRO, "ns": NANO}
JSON: Final = msgspec.json.Encoder(decimal_format="number")


class Misfit(Exception):
    """A good value that its column cannot hold. `path` names the field, and is empty for the whole value."""

    def __init__(self, problem: str, path: tuple[str, ...] = ()) -> None:
        self.problem, self.path = problem, path

    def inside(self, name: str) -> Misfit:
        return Misfit(self.problem, (name, *self.path))

    def text(self, whole: str) -> str:
        subject = f"the field {'.'.join(self.path)!r} of the {whole}" if self.path else f"the {whole}"
        return f"{subject} {self.problem}"


NO_COLUMN: Final = "has no column"


def misfit(found: object, column: pa.DataType) -> Misfit:
    return Misfit(f"is {found}, but its column is {'only null' if types.is_null(column) else column}")


def merged(one: pa.DataType, other: pa.DataType) -> pa.DataType:
    def both(is_kind: Callable[[pa.DataType], bool]) -> bool:
        return is_kind(one) and is_kind(other)

    if one == other or types.is_null(other):
        return one
    if types.is_null(one):
        return other
    if both(types.is_struct):
        fields = {field.name: field.type for field in one}
        for field in other:
            fields[field.name] = merged(fields.get(field.name, pa.null()), field.type)
        return pa.struct(fields)
    if both(types.is_list):
        return pa.list_(merged(one.value_type, other.value_type))
    if both(types.is_map):
        return pa.map_(merged(one.key_type, other.key_type), merged(one.item_type, other.item_type))
    if both(types.is_signed_integer):
        return max(one, other, key=lambda each: each.bit_width)
    if both(lambda each: types.is_signed_integer(each) or types.is_floating(each)):
        return pa.float64()
    if both(lambda each: types.is_signed_integer(each) or types.is_decimal(each)):
        one, other = (each if types.is_decimal(each) else pa.decimal128(19, 0) for each in (one, other))
        scale = max(one.scale, other.scale)
        digits = max(one.precision - one.scale, other.precision - other.scale) + scale
        return pa.decimal128(min(digits, MAX_DIGITS), scale)
    if both(types.is_temporal) and time_of(one)[0] == time_of(other)[0]:
        return min(one, other, key=lambda each: time_of(each)[1])
    return pa.binary() if {one, other} == {pa.binary(), pa.string()} else pa.string()


def with_strings_for(is_unwanted: Callable[[pa.DataType], bool], type: pa.DataType) -> pa.DataType:
    """The type with strings in place of the unwanted types, at any depth."""
    if is_unwanted(type):
        return pa.string()
    if types.is_struct(type):
        return pa.struct([(each.name, with_strings_for(is_unwanted, each.type)) for each in type])
    if types.is_map(type):
        return pa.map_(type.key_type, with_strings_for(is_unwanted, type.item_type))
    return pa.list_(with_strings_for(is_unwanted, type.value_type)) if types.is_list(type) else type


def conformed(array: pa.Array, type: pa.DataType) -> pa.Array:
    """The same values in this type. Raises Misfit."""
    if array.type == type:
        return array
    if array.null_count == len(array):
        return pa.nulls(len(array), type)
    if types.is_struct(type) and types.is_struct(array.type):
        own = fields_of(array)
        for name, values in own.items():
            if type.get_field_index(name) < 0 and values.null_count < len(array):
                raise Misfit(NO_COLUMN, (name,))
        absent = pa.nulls(len(array))
        return struct_of({each.name: _field(each, own.get(each.name, absent)) for each in type}, array)
    if types.is_list(type) and types.is_list(array.type):
        return with_parts(array, lambda _, items: conformed(items, type.value_type))
    if types.is_map(type) and types.is_map(array.type):
        return with_parts(array, lambda _, items: conformed(items, type.item_type)).cast(type)
    if merged(type, array.type) != type:
        raise misfit(array.type, type)
    if types.is_string(type):
        return pa.array(map(as_text, json_values(array)), type)
    try:
        return array.cast(type)
    except pa.ArrowInvalid:
        raise misfit(array.type, type) from None


def _field(field: pa.Field, values: pa.Array) -> pa.Array:
    try:
        return conformed(values, field.type)
    except Misfit as error:
        raise error.inside(field.name) from None


def fields_of(array: pa.StructArray) -> dict[str, pa.Array]:
    return dict(zip((field.name for field in array.type), array.flatten(), strict=True))


def struct_of(fields: dict[str, pa.Array], like: pa.Array) -> pa.StructArray:
    """It is null where `like` is."""
    if not fields:
        return pa.array([{}] * len(like), pa.struct([]), mask=like.is_null().to_pylist())
    return pa.StructArray.from_arrays(list(fields.values()), list(fields), mask=like.is_null())


def with_parts(array: pa.Array, change: Callable[[str, pa.Array], pa.Array]) -> pa.Array:
    """The array with each field, or its items, changed. Items have an empty name. Other arrays stay as they are."""
    if types.is_struct(array.type):
        return struct_of({name: change(name, values) for name, values in fields_of(array).items()}, array)
    if not (types.is_list(array.type) or types.is_map(array.type)):
        return array
    array = pa.concat_arrays([array])  # a slice still has the items of its neighbours
    if types.is_map(array.type):
        return pa.MapArray.from_arrays(array.offsets, array.keys, change("", array.items), mask=array.is_null())
    return pa.ListArray.from_arrays(array.offsets, change("", array.values), mask=array.is_null())


def time_of(type: pa.DataType) -> tuple[str, int]:
    """The kind and the unit of a temporal type, as `barnabas.schemas.logical` has them."""
    if types.is_date(type):
        return "date", DAY if types.is_date32(type) else MILLI
    if types.is_timestamp(type):
        return "instant" if type.tz else "timestamp", UNITS[type.unit]
    return "time" if types.is_time(type) else "duration", UNITS[type.unit]


def time_type(kind: str, unit: int) -> pa.DataType:
    """The reverse of `time_of`."""
    if kind == "date":
        return pa.date32()
    name = next(name for name, nanos in UNITS.items() if nanos == unit)
    if kind == "time":
        return pa.time32(name) if unit >= MILLI else pa.time64(name)
    return pa.duration(name) if kind == "duration" else pa.timestamp(name, "UTC" if kind == "instant" else None)


def count_type(type: pa.DataType) -> pa.DataType:
    """The integers that a temporal type is made of."""
    return pa.int32() if type.bit_width == 32 else pa.int64()


def json_values(array: pa.Array, *, keeps_nan: bool = False) -> list[Any]:
    """Values for `JSON`. Times are in ISO 8601, and the encoder writes bytes in base64. By default, NaN is null."""
    ready = _for_json("", array)
    values: list[Any] = ready.to_pylist(maps_as_pydicts="lossy")
    is_odd: Callable[[float], bool] = (lambda each: not math.isfinite(each)) if keeps_nan else math.isinf
    return [_with_text_for(is_odd, each) for each in values] if _has_float(is_odd, ready) else values


def _for_json(_: str, array: pa.Array) -> pa.Array:
    if types.is_interval(array.type):
        return pa.array([each and Interval(*each).text() for each in array.to_pylist()], pa.string())
    if types.is_temporal(array.type):
        (kind, unit), counts = time_of(array.type), array.view(count_type(array.type)).to_pylist()
        return pa.array([None if each is None else Temporal(kind, each * unit).text() for each in counts], pa.string())
    if types.is_float32(array.type):  # 0.1, and not 0.10000000149
        return array.cast(pa.string()).cast(pa.float64())
    return with_parts(array, _for_json)


def _has_float(is_odd: Callable[[float], bool], array: pa.Array) -> bool:
    if types.is_floating(array.type):
        return any(map(is_odd, array.drop_null().to_pylist()))
    if types.is_struct(array.type):
        return any(_has_float(is_odd, each) for each in array.flatten())
    return (types.is_list(array.type) or types.is_map(array.type)) and _has_float(is_odd, array.values)


def _with_text_for(is_odd: Callable[[float], bool], value: Any) -> Any:
    """JSON has no such number, and the encoder would write null."""
    if isinstance(value, dict):
        return {name: _with_text_for(is_odd, each) for name, each in value.items()}
    if isinstance(value, list):
        return [_with_text_for(is_odd, each) for each in value]
    return as_text(value) if isinstance(value, float) and is_odd(value) else value


def as_text(value: Any) -> str | None:
    """A string as it is, and any other value as JSON."""
    if value is None or isinstance(value, str):
        return value
    if isinstance(value, Decimal) or (isinstance(value, float) and not math.isfinite(value)):
        return decimals.to_text(Decimal(value))
    text = JSON.encode(value).decode()
    return text.strip('"') if isinstance(value, bytes) else text


def _as_strings(values: Iterable[object], array: pa.Array) -> pa.Array:
    nulls = array.is_null().to_pylist()
    return pa.array([None if null else str(each) for each, null in zip(values, nulls, strict=True)], pa.string())


EXTENSIONS: Final[Mapping[str, Callable[[pa.Array], pa.Array]]] = {
    "arrow.uuid": lambda array: _as_strings(array.to_pylist(), array),
    "arrow.bool8": lambda array: array.storage.cast(pa.bool_()),
    "pandas.period": lambda array: _as_strings(array.to_pandas(), array),
}
"""The extension types whose stored form is not their value, each with its conversion."""


def simplified(array: pa.Array) -> pa.Array:
    """Without the types that differ only in their layout, such as large strings, views and dictionaries."""
    type = array.type
    if isinstance(type, pa.BaseExtensionType):
        convert = EXTENSIONS.get(type.extension_name)
        return simplified(array.storage) if convert is None else convert(array)
    if types.is_dictionary(type):
        return simplified(array.dictionary).take(array.indices)
    if types.is_large_string(type) or types.is_string_view(type):
        return array.cast(pa.string())
    if types.is_large_binary(type) or types.is_binary_view(type) or types.is_fixed_size_binary(type):
        return array.cast(pa.binary())
    if types.is_large_list(type) or types.is_fixed_size_list(type):
        array = pa.concat_arrays([array]).cast(pa.list_(type.value_type))
    return with_parts(array, lambda _, part: simplified(part))
