"""JSON as Arrow. The values decide the types, beginning with those that a schema or a change source has declared."""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence
from contextlib import suppress
from decimal import Decimal
from typing import Any, Final

import msgspec
import pyarrow as pa
from pyarrow import json as arrow_json
from pyarrow import types

from barnabas.frames.formats.fitting import fitter, widened
from barnabas.frames.formats.meanings import SCALARS, decimal_type, meant, stored_type
from barnabas.schemas.tree import Node

_DECODER: Final = msgspec.json.Decoder(float_hook=Decimal)
_FEW: Final = 100


def parsed(data: bytes) -> Any:
    """Raises ValueError."""
    try:
        try:
            return _DECODER.decode(data)
        except msgspec.DecodeError:
            return json.loads(data.decode("utf-8-sig"), parse_float=Decimal)  # Python writes NaN, which is not JSON
    except (ValueError, ArithmeticError, RecursionError) as error:
        raise ValueError(f"it is not JSON ({error})") from None


class JsonReader:
    def __init__(self, declared: Node | None, wanted: Collection[str] | None) -> None:
        """`wanted` names the fields of the outermost object that matter."""
        self._declared: Final = declared
        self._wanted: Final = wanted
        self._type = pa.null() if declared is None else stored_type(declared, _declared_scalar)

    def learn(self, records: Sequence[bytes]) -> None:
        if types.is_null(self._type) and len(records) > _FEW:
            self.learn(records[:: len(records) // _FEW + 1])  # then Arrow can usually confirm the others
        if self._parsed_by_arrow(records) is not None:
            return
        values = []
        for data in records:
            with suppress(ValueError):  # `read` reports it
                values.append(parsed(data))
        objects = [each for each in values if isinstance(each, dict)]
        has_objects = types.is_struct(self._type) or (types.is_null(self._type) and 2 * len(objects) > len(values))
        self._type = widened(self._type, objects if has_objects else values)

    def read(self, records: Sequence[bytes]) -> pa.Array:
        array = self._parsed_by_arrow(records)
        if array is None:
            values = map(self._object if types.is_struct(self._type) else parsed, records)
            array = pa.array(list(map(fitter(self._type), values)), self._type)
        return meant(array, self._declared)

    def _object(self, data: bytes) -> dict[str, Any] | None:
        value = parsed(data)
        if not isinstance(value, dict | None):
            raise ValueError("it is not a JSON object, as the others are")
        if value is None or self._wanted is None:
            return value
        return {name: each for name, each in value.items() if name in self._wanted}

    def _parsed_by_arrow(self, records: Sequence[bytes]) -> pa.Array | None:
        """Arrow's parser is ten times as fast. None unless each record has just the known types."""
        if not records or not _is_native(self._type):
            return None
        # In an object of its own, a record cannot be empty or hold two values without an error.
        lines = b'{"v":%b}' % b'}\n{"v":'.join(records)
        reading = arrow_json.ReadOptions(use_threads=False, block_size=len(lines) + 1)
        parsing = arrow_json.ParseOptions(pa.schema({"v": self._type}), True, unexpected_field_behavior="error")
        try:
            column = arrow_json.read_json(pa.BufferReader(lines), reading, parsing).column(0)
            column.validate(full=True)
        except pa.ArrowInvalid:
            return None
        return column.combine_chunks() if len(column) == len(records) else None


def _declared_scalar(node: Node) -> pa.DataType:
    return pa.null() if node.type == "cycle" else decimal_type(node) or SCALARS[node.type]


def _is_native(type: pa.DataType) -> bool:
    """Arrow's parser knows no maps, and would take base64 for the bytes or the digits themselves."""
    if types.is_map(type) or types.is_binary(type) or types.is_decimal(type):
        return False
    return all(_is_native(type.field(index).type) for index in range(type.num_fields))
