"""Avro as Arrow, and the Avro schema of an Arrow type."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import count
from typing import Any, Final

import pyarrow as pa
from pyarrow import types

from barnabas.client.schemas.schema import WithReferences
from barnabas.frames.arrays import time_of
from barnabas.frames.formats.fitting import fitter
from barnabas.frames.formats.meanings import meant, stored_type
from barnabas.schemas.avro import reading
from barnabas.schemas.avro.bare import BareBytes
from barnabas.schemas.avro.parser import parse_avro
from barnabas.schemas.avro.resolving import resolve
from barnabas.schemas.avro.types import AvroType
from barnabas.schemas.logical import TABLE
from barnabas.schemas.times import DAY
from barnabas.schemas.tree import Node

_NAME: Final = re.compile(r"[A-Za-z_]\w*", re.ASCII)
_SCALARS: Final[dict[pa.DataType, Any]] = {
    pa.bool_(): "boolean",
    pa.int8(): {"type": "int", "connect.type": "int8"},
    pa.int16(): {"type": "int", "connect.type": "int16"},
    **dict.fromkeys((pa.int32(), pa.uint8(), pa.uint16()), "int"),
    **dict.fromkeys((pa.int64(), pa.uint32(), pa.uint64()), "long"),
    pa.float32(): "float",
    pa.float64(): "double",
    **dict.fromkeys((pa.string(), pa.null()), "string"),
    pa.binary(): "bytes",
}
_COUNTS: Final = {"int32": "int", "int64": "long"}


def parsed_schema(written: WithReferences) -> AvroType:
    return parse_avro(written.schema.text, [each.text for each in written.references.values()]).type


class AvroReader:
    def __init__(self, written: WithReferences) -> None:
        type = parsed_schema(written)
        self._node: Final = resolve(type)
        self._type: Final = stored_type(self._node)
        read = BareBytes(type, "plain").content if type.kind == "bytes" else reading.reader(type)
        fit = fitter(self._type, True)
        self._read: Final = (lambda data: fit(read(data))) if _has_cycle(self._node) else read

    def learn(self, records: Sequence[bytes]) -> None:
        """The schema says all."""

    def read(self, records: Sequence[bytes]) -> pa.Array:
        return meant(pa.array(list(map(self._read, records)), self._type), self._node)


def _has_cycle(node: Node) -> bool:
    return node.type == "cycle" or any(_has_cycle(each) for each in (*node.fields.values(), node.values) if each)


def schema_of(row: pa.StructType) -> dict[str, Any]:
    """Every field may be null. Raises ValueError, which names the column."""
    numbers = count()

    def optional(type: pa.DataType, path: str) -> list[Any]:
        return ["null", present(type, path)]

    def present(type: pa.DataType, path: str) -> Any:
        if types.is_struct(type):
            name = f"Row{next(numbers) or ''}"
            fields = [(_checked(each.name), optional(each.type, f"{path}.{each.name}")) for each in type]
            return {
                "type": "record",
                "name": name,
                "fields": [{"name": n, "type": t, "default": None} for n, t in fields],
            }
        if types.is_list(type):
            return {"type": "array", "items": optional(type.value_type, path)}
        if types.is_map(type) and types.is_string(type.key_type):
            return {"type": "map", "values": optional(type.item_type, path)}
        if types.is_decimal(type):
            return {"type": "bytes", "logicalType": "decimal", "precision": type.precision, "scale": type.scale}
        if types.is_temporal(type) and not types.is_interval(type):
            return _temporal(*time_of(type))
        if type not in _SCALARS:
            raise ValueError(f"the column {path[1:]!r} is of the type {type}, which Avro lacks; cast it")
        return _SCALARS[type]

    return dict(present(row, ""))


def _checked(name: str) -> str:
    if not _NAME.fullmatch(name):
        raise ValueError(f"Avro allows only letters, digits and underscores in a name; rename the column {name!r}")
    return name


def _temporal(kind: str, unit: int) -> dict[str, str]:
    """The coarsest type that is fine enough. Debezium's names serve where Avro has none."""
    fitting = [it for it in TABLE if it.kind == kind and it.base in _COUNTS and (it.unit <= unit or it.unit == DAY)]
    logical = max(fitting, key=lambda it: (it.unit, it.family == "Avro"))
    return {"type": _COUNTS[logical.base], "logicalType" if logical.family == "Avro" else "connect.name": logical.name}
