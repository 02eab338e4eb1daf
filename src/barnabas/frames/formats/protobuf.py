"""Protobuf as Arrow. The fields of a `oneof` stand beside the others, and an enum is its name."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

import pyarrow as pa

from barnabas.frames.arrays import JSON
from barnabas.frames.formats.meanings import SCALARS, meant
from barnabas.schemas.logical import named
from barnabas.schemas.protobuf.as_json import to_json
from barnabas.schemas.protobuf.messages import Messages
from barnabas.schemas.protobuf.resolving import getter, is_wrapper, null_fields, resolve
from barnabas.schemas.tree import Node


class _Way(NamedTuple):
    type: pa.DataType
    plain: Callable[[Any], Any] = lambda value: value

    def of(self, value: Any) -> Any:
        return None if value is None else self.plain(value)


class ProtobufReader:
    """For one of the messages of a schema."""

    def __init__(self, messages: Messages, name: str) -> None:
        descriptor = messages.class_of(name).DESCRIPTOR
        self._decode: Final = messages.decode
        self._node: Final = _flat(resolve(descriptor))
        self._way: Final = _message(self._node, descriptor)

    def learn(self, records: Sequence[bytes]) -> None:
        """The schema says all."""

    def read(self, records: Sequence[bytes]) -> pa.Array:
        return meant(pa.array(list(map(self._way.plain, map(self._decode, records))), self._way.type), self._node)


def _flat(node: Node) -> Node:
    """With the fields in the order of their numbers, and with the meaning of a Duration."""
    groups = (each.fields if each.type == "union" else {name: each} for name, each in node.fields.items())
    fields = sorted((pair for group in groups for pair in group.items()), key=lambda pair: pair[1].source.number)
    inner = {name: _flat(each) for name, each in fields}
    node = replace(node, logical=node.logical or named(node.name, node.type))
    return replace(
        node, fields=inner, values=node.values and _flat(node.values), entry=node.entry and _flat(node.entry)
    )


def _message(node: Node, descriptor: Any) -> _Way:
    nulls = null_fields(descriptor)
    fields = [(name, getter(each.source, nulls.get(name)), _way(each)) for name, each in node.fields.items()]
    return _Way(
        pa.struct({name: way.type for name, _, way in fields}),
        lambda message: {name: way.of(get(message)) for name, get, way in fields},
    )


def _way(node: Node) -> _Way:
    field, message = node.source, node.source.message_type
    if node.values is not None:
        items = _way(node.entry or node.values)
        if node.entry or node.keys is None:
            return _Way(pa.list_(items.type), lambda found: list(map(items.of, found)))
        return _Way(pa.map_(_way(node.keys).type, items.type), lambda it: [(key, items.of(it[key])) for key in it])
    if node.type in ("any", "cycle"):
        return _Way(pa.string(), lambda found: JSON.encode(to_json(found)).decode())
    if message is None:
        return _scalar(node, field)
    if is_wrapper(message):
        return _Way(_scalar(node, message.fields[0]).type, lambda found: found.value)
    if node.logical is not None and node.logical.kind == "decimal":
        parts = pa.struct({"value": pa.binary(), "scale": pa.int32()})
        return _Way(parts, lambda found: {"value": found.value or b"\0", "scale": found.scale})
    return _message(node if node.type == "struct" else resolve(message), message)


def _scalar(node: Node, field: Any) -> _Way:
    if field.enum_type is not None:
        names = {each.number: each.name for each in reversed(field.enum_type.values)}
        return _Way(pa.string(), lambda number: names.get(number) or str(number))
    return _Way(pa.uint64() if field.cpp_type == field.CPPTYPE_UINT64 else SCALARS[node.type])
