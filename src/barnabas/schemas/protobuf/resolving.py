"""A Protobuf message as the shared tree. A node's source is the descriptor of its field, or of its `oneof`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import cache
from typing import Any, Final

from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass

from barnabas.schemas.logical import named
from barnabas.schemas.tree import PRECISION, PROTOBUF_TAG, Budget, Node

PARAMETER: Final = "connect.parameters."
NULLS_OF: Final = "connect.nulls.of"
"""Marks the field that says what is null in a repeated one: `WHOLE`, an array's positions, or a map's sorted keys'."""
WHOLE: Final = -1
_F: Final = FieldDescriptorProto
_TYPES: Final[dict[int, str]] = {
    _F.TYPE_BOOL: "boolean",
    _F.TYPE_BYTES: "bytes",
    _F.TYPE_FLOAT: "float32",
    _F.TYPE_DOUBLE: "float64",
    **dict.fromkeys((_F.TYPE_STRING, _F.TYPE_ENUM), "string"),
    **dict.fromkeys((_F.TYPE_INT32, _F.TYPE_SINT32, _F.TYPE_SFIXED32), "int32"),
    **dict.fromkeys((_F.TYPE_UINT32, _F.TYPE_FIXED32, _F.TYPE_INT64, _F.TYPE_SINT64), "int64"),
    **dict.fromkeys((_F.TYPE_SFIXED64, _F.TYPE_UINT64, _F.TYPE_FIXED64), "int64"),
}
_WITHOUT_PARTS: Final = {"decimal": "bytes", "date": "int32", "time": "int64", "instant": "int64"}
_FIELD_META: Final = 1088
"""The number of Confluent's option, whose parameters hold a decimal's precision and scale."""


@cache
def options_class() -> Any:
    """A message with the bytes of a field's options, so that no pool needs the extension."""
    file = FileDescriptorProto(name="options.proto", syntax="proto3")
    parameter = file.message_type.add(name="Parameter")
    parameter.field.add(name="key", number=1, type=_F.TYPE_STRING)
    parameter.field.add(name="value", number=2, type=_F.TYPE_STRING)
    file.message_type.add(name="Meta").field.add(
        name="params", number=2, type_name=".Parameter", label=_F.LABEL_REPEATED
    )
    file.message_type.add(name="Options").field.add(name="meta", number=_FIELD_META, type_name=".Meta")
    pool = DescriptorPool()
    pool.Add(file)
    return GetMessageClass(pool.FindMessageTypeByName("Options"))


def parameters_of(field: Any) -> dict[str, str]:
    meta = options_class().FromString(field.GetOptions().SerializeToString()).meta
    return {each.key: each.value for each in meta.params}


def is_repeated(field: Any) -> bool:
    """Older releases of the library have only the label, and newer ones have none."""
    return bool(field.is_repeated if hasattr(field, "is_repeated") else field.label == _F.LABEL_REPEATED)


def is_map(field: Any) -> bool:
    return field.message_type is not None and bool(field.message_type.GetOptions().map_entry)


def has_entries(field: Any) -> bool:
    """Also true for the maps of Connect and ksqlDB, which are repeated messages without the option of a map."""
    entry = field.message_type
    if entry is None or not (is_repeated(field) and entry.name.endswith("Entry")):
        return False
    return [(each.name, is_repeated(each)) for each in entry.fields] == [("key", False), ("value", False)]


def oneofs(message: Any) -> dict[str, Any]:
    """By the names that ksqlDB gives them. Those that protoc makes for optional fields are left out."""
    return {
        f"{each.name}_{index}": each
        for index, each in enumerate(message.oneofs)
        if len(each.fields) > 1 or not each.name.lstrip("X").startswith("_")
    }


def is_wrapper(message: Any) -> bool:
    return bool(
        message.file.package == "google.protobuf"
        and message.name.endswith("Value")
        and [*message.fields_by_name] == ["value"]
        and message.fields[0].message_type is None
    )


def null_fields(message: Any) -> dict[str, str]:
    """The names of the fields with `NULLS_OF`, by the names of those that they speak of."""
    lists = (each for each in message.fields if each.type == _F.TYPE_SINT32 and is_repeated(each))
    return {of: each.name for each in lists if (of := parameters_of(each).get(NULLS_OF))}


def with_nulls(items: Any, nulls: Iterable[int]) -> Any:
    """What a repeated field holds, with None for its placeholders."""
    if not (positions := set(nulls)):
        return items
    if WHOLE in positions:
        return None
    if hasattr(items, "keys"):
        return {key: None if at in positions else items[key] for at, key in enumerate(sorted(items))}
    return [None if at in positions else each for at, each in enumerate(items)]


def without_nulls(items: Any, field: Any) -> tuple[Any, list[int]]:
    """The reverse of `with_nulls`, for the arguments of a message's class."""
    if items is None:
        return None, [WHOLE]
    single = field.message_type.fields[1] if is_map(field) else field
    empty: Any = {} if single.message_type else {_F.TYPE_STRING: "", _F.TYPE_BYTES: b""}.get(single.type, 0)
    if isinstance(items, dict):
        nulls = [at for at, key in enumerate(sorted(items)) if items[key] is None]
        return {key: empty if each is None else each for key, each in items.items()}, nulls
    return [empty if each is None else each for each in items], [at for at, each in enumerate(items) if each is None]


def getter(field: Any, nulls: str | None = None) -> Callable[[Any], Any]:
    """What takes the field from a message. `nulls` is its entry in `null_fields`."""
    name = field.name
    if nulls and is_repeated(field):
        return lambda message: with_nulls(getattr(message, name), getattr(message, nulls))
    if field.has_presence:
        return lambda message: getattr(message, name) if message.HasField(name) else None
    return lambda message: getattr(message, name)


def resolve(message: Any, around: tuple[str, ...] = (), budget: Budget | None = None) -> Node:
    """Each `oneof` is a union, before the other fields. Raises ValueError if the tree would be too large."""
    if message.full_name in around:
        return Node("cycle", name=message.full_name)
    budget, around, nulls = budget or Budget(), (*around, message.full_name), null_fields(message)
    fields = {each.name: _field(each, around, budget) for each in message.fields if each.name not in nulls.values()}
    for name in nulls.keys() & fields:
        if items := fields[name].values:
            items.optional = True
    unions = {
        name: Node("union", each, optional=True, fields={field.name: fields.pop(field.name) for field in each.fields})
        for name, each in oneofs(message).items()
    }
    return Node("struct", name=message.full_name, fields=unions | fields)


def _field(field: Any, around: tuple[str, ...], budget: Budget) -> Node:
    """Any field may be left out, so all are optional."""
    budget.spend(len(around))

    def single(own: Any, said: dict[str, str]) -> Node:
        node = without_parts(own, said)
        if node.type == "struct":
            inner = resolve(own.message_type, around, budget)
            node.type, node.fields = inner.type, inner.fields
        return node

    said = parameters_of(field)
    if has_entries(field):
        key, value = field.message_type.fields
        keys, values = single(key, parameters_of(key)), single(value, said | parameters_of(value))
        node = Node("map", field, keys=keys, values=values)
        if not is_map(field):
            values.optional = True
            node.entry = Node("struct", field, name=field.message_type.full_name, fields={"key": keys, "value": values})
    else:
        node = Node("array", field, values=single(field, said)) if is_repeated(field) else single(field, said)
    node.optional = True
    return node


def without_parts(field: Any, said: dict[str, str]) -> Node:
    """One value of a field, whose parameters are `said`. A wrapper is its content."""
    message = field.message_type
    if message is None or is_wrapper(message):
        node = Node(_TYPES[(message.fields[0] if message else field).type], field)
        node.name = field.enum_type and field.enum_type.full_name
        if node.type == "int32" and said.get("connect.type") in ("int8", "int16"):
            node.type = said["connect.type"]
    elif (known := named(message.full_name, "struct")) and known.family == "Protobuf" and known.kind in _WITHOUT_PARTS:
        digits = {"scale": said.get("scale", "0")} | ({PRECISION: said["precision"]} if "precision" in said else {})
        parameters = digits if known.kind == "decimal" else {}
        return Node(_WITHOUT_PARTS[known.kind], field, logical=known, parameters=parameters)
    else:
        node = Node("any" if message.file.name == "google/protobuf/struct.proto" else "struct", field)
        node.name = message.full_name
    if logical := named(said.get("connect.name"), node.type):
        node.logical, node.name, node.version = logical, logical.name, 1
        node.parameters = {key.removeprefix(PARAMETER): said[key] for key in sorted(said) if key.startswith(PARAMETER)}
        if (logical.kind, logical.base) == ("instant", "string"):
            node.parameters = {**node.parameters, PROTOBUF_TAG: str(field.number)}
    return node
