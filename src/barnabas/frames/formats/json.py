"""JSON as Arrow. The values decide the types, beginning with those that a schema or a change source has declared."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from decimal import Decimal
from functools import partial
from typing import Any, Final

import msgspec
import pyarrow as pa
from pyarrow import compute, types
from pyarrow import json as arrow_json

from barnabas.frames.arrays import JSON
from barnabas.frames.formats.fitting import fitter, holds
from barnabas.frames.formats.meanings import SCALARS, decimal_type, meant, stored_type
from barnabas.schemas.json.inference import (
    DECIMAL_DIGITS,
    EXACT_IN_FLOAT,
    Dialect,
    Doubt,
    Inference,
    Kind,
    Shape,
    fits_float,
)
from barnabas.schemas.json.reading import read_json
from barnabas.schemas.tree import Node

_FEW: Final = 100
_LONG: Final = 17
"""A shorter fraction has at most 15 digits, which a float holds."""
_ONLY_NUMBERS: Final = bytes(each if each in b"0123456789.eE+-" else 32 for each in range(256))
_AS_ZEROS: Final = bytes.maketrans(b"123456789.", b"0" * 10)
_DIALECT: Final = Dialect(max_columns=2000, max_fields=200, deepest=20)
_TYPES: Final = {"null": pa.null(), "boolean": pa.bool_(), "integer": pa.int64(), "fraction": pa.float64()}
_KINDS: Final[dict[Callable[[pa.DataType], bool], Kind]] = {
    types.is_null: "null",
    types.is_boolean: "boolean",
    types.is_integer: "integer",
    types.is_floating: "fraction",
    types.is_list: "array",
    types.is_struct: "object",
    types.is_map: "object",
}


class JsonReader:
    def __init__(self, declared: Node | None, wanted: Collection[str] | None) -> None:
        """`wanted` names the fields of the outermost object that matter."""
        self._declared: Final = declared
        self._wanted: Final = wanted
        self._declared_type: Final = pa.null() if declared is None else stored_type(declared, _declared_scalar)
        self.type = self._declared_type
        self._inference: Final = Inference[bytes](_DIALECT, _shape_of(self.type))

    @property
    def doubts(self) -> Sequence[Doubt[bytes]]:
        return self._inference.doubts

    def learn(self, records: Sequence[bytes]) -> None:
        if types.is_null(self.type) and len(records) > _FEW:
            self.learn(records[:: len(records) // _FEW + 1])  # then Arrow can usually confirm the others
        if self._parsed_by_arrow(records) is not None:
            return
        found = []
        for data in records:
            with suppress(ValueError):  # `read` reports it
                found.append((read_json(data), data))
        objects = [each for each in found if isinstance(each[0], dict)]
        if types.is_struct(self.type) or (types.is_null(self.type) and 2 * len(objects) > len(found)):
            found = objects
        self._inference.add([value for value, _ in found], [data for _, data in found])
        self.type = _type_of(self._inference.shape, self._declared_type)

    def read(self, records: Sequence[bytes]) -> pa.Array:
        array = self._parsed_by_arrow(records)
        if array is None:
            values = list(map(self._object if types.is_struct(self.type) else read_json, records))
            array = pa.array(list(map(fitter(self.type, self._declared is not None), values)), self.type)
            self._inference.confirm(values, records)
        return meant(array, self._declared)

    def _object(self, data: bytes) -> dict[str, Any] | None:
        value = read_json(data)
        if not isinstance(value, dict | None):
            raise ValueError("it is not a JSON object, as the others are")
        if value is None or self._wanted is None:
            return value
        return {name: each for name, each in value.items() if name in self._wanted}

    def _parsed_by_arrow(self, records: Sequence[bytes]) -> pa.Array | None:
        """Arrow's parser is ten times as fast. None unless each record has just the known types."""
        if not records or not _is_native(self.type):
            return None
        # In an object of its own, a record cannot be empty or hold two values without an error.
        lines = b'{"v":%b}' % b'}\n{"v":'.join(records)
        reading = arrow_json.ReadOptions(use_threads=False, block_size=len(lines) + 1)
        parsing = arrow_json.ParseOptions(pa.schema({"v": self.type}), True, unexpected_field_behavior="error")
        try:
            column = arrow_json.read_json(pa.BufferReader(lines), reading, parsing).column(0)
            column.validate(full=True)
        except pa.ArrowInvalid:
            return None
        array = column.combine_chunks()
        return array if len(array) == len(records) and not _may_be_rounded(array, lines) else None


def _may_be_rounded(array: pa.Array, text: bytes) -> bool:
    """Arrow's parser rounds a large integer or a long fraction in a column of floats."""
    bounds = [compute.call_function("min_max", [each]).as_py() for each in _floats_in(array)]
    if any(abs(each or 0) >= EXACT_IN_FLOAT for pair in bounds for each in pair.values()):
        return True
    if not bounds or b"0" * _LONG not in text.translate(_AS_ZEROS):
        return False
    written = [each for each in text.translate(_ONLY_NUMBERS).split() if len(each) >= _LONG and b"." in each]
    try:
        floats = msgspec.json.decode(b"[%b]" % b",".join(written), type=list[float])
    except msgspec.DecodeError:  # one is a part of a string, so the exact reader decides
        return True
    shortest = JSON.encode_lines(floats).split()
    return not all(it == same or fits_float(Decimal(it.decode())) for it, same in zip(written, shortest, strict=True))


def _floats_in(array: pa.Array) -> list[pa.Array]:
    if types.is_struct(array.type):
        return [each for index in range(array.type.num_fields) for each in _floats_in(array.field(index))]
    if types.is_list(array.type):
        return _floats_in(array.values)
    return [array] if types.is_floating(array.type) else []


def _shape_of(declared: pa.DataType) -> Shape:
    shape, kind = Shape(), _kind_of(declared)
    if kind == "null":
        return shape
    shape.counts[kind] = 0
    if types.is_struct(declared):
        shape.fields = {each.name: _shape_of(each.type) for each in declared}
    elif types.is_map(declared):
        shape.is_map, shape.items = True, _shape_of(declared.item_type)
    elif types.is_list(declared):
        shape.items = _shape_of(declared.value_type)
    else:
        shape.declared = partial(holds, declared)
    return shape


def _kind_of(type: pa.DataType) -> Kind:
    for is_kind, kind in _KINDS.items():
        if is_kind(type):
            return kind
    return "string"


def _type_of(shape: Shape, declared: pa.DataType) -> pa.DataType:
    if shape.declared is not None:
        return declared
    if shape.kind == "object":
        known = {each.name: each.type for each in declared} if types.is_struct(declared) else {}
        return pa.struct({name: _type_of(each, known.get(name, pa.null())) for name, each in shape.fields.items()})
    if shape.kind == "map" and shape.items:
        return pa.map_(pa.string(), _type_of(shape.items, declared.item_type))
    if shape.kind == "array" and shape.items:
        return pa.list_(_type_of(shape.items, declared.value_type if types.is_list(declared) else pa.null()))
    return (
        pa.decimal128(DECIMAL_DIGITS, shape.scale) if shape.kind == "decimal" else _TYPES.get(shape.kind, pa.string())
    )


def _declared_scalar(node: Node) -> pa.DataType:
    return pa.null() if node.type == "cycle" else decimal_type(node) or SCALARS[node.type]


def _is_native(type: pa.DataType) -> bool:
    """Arrow's parser knows no maps, and would take base64 for the bytes or the digits themselves."""
    if types.is_map(type) or types.is_binary(type) or types.is_decimal(type):
        return False
    return all(_is_native(type.field(index).type) for index in range(type.num_fields))
