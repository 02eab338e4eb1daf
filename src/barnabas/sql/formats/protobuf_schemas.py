"""SQL types as a compiled Protobuf file, and the types of a message's fields. Fields are numbered in their order."""

from __future__ import annotations

import base64
from collections.abc import Iterable
from functools import cache
from typing import Any, Final

from google.protobuf.descriptor_pb2 import DescriptorProto, FieldDescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass

from barnabas.client.schemas.schema import Schema
from barnabas.sql import types
from barnabas.sql.formats.format import Format, identifier
from barnabas.sql.formats.schemas import Budget, decimal_type
from barnabas.sql.types import ArrayType, DecimalType, Field, MapType, SqlType, StructType

DEFAULT_NAME: Final = "ConnectDefault1"
DECIMAL: Final = "confluent.type.Decimal"
_F: Final = FieldDescriptorProto
_SCALARS: Final = {
    "BOOLEAN": (_F.TYPE_BOOL, "BoolValue"),
    "INTEGER": (_F.TYPE_INT32, "Int32Value"),
    "BIGINT": (_F.TYPE_INT64, "Int64Value"),
    "DOUBLE": (_F.TYPE_DOUBLE, "DoubleValue"),
    "STRING": (_F.TYPE_STRING, "StringValue"),
    "BYTES": (_F.TYPE_BYTES, "BytesValue"),
}
"""Each type's own kind of field, and its wrapper."""
_MESSAGES: Final = {
    "DECIMAL": (DECIMAL, "confluent/type/decimal.proto"),
    "DATE": ("google.type.Date", "google/type/date.proto"),
    "TIME": ("google.type.TimeOfDay", "google/type/timeofday.proto"),
    "TIMESTAMP": ("google.protobuf.Timestamp", "google/protobuf/timestamp.proto"),
}
TIMES: Final = {_MESSAGES[each.kind][0]: each for each in (types.DATE, types.TIME, types.TIMESTAMP)}
_TYPES: Final[dict[int, SqlType]] = {
    _F.TYPE_BOOL: types.BOOLEAN,
    _F.TYPE_BYTES: types.BYTES,
    **dict.fromkeys((_F.TYPE_STRING, _F.TYPE_ENUM), types.STRING),
    **dict.fromkeys((_F.TYPE_FLOAT, _F.TYPE_DOUBLE), types.DOUBLE),
    **dict.fromkeys((_F.TYPE_INT32, _F.TYPE_SINT32, _F.TYPE_SFIXED32), types.INTEGER),
    **dict.fromkeys((_F.TYPE_UINT32, _F.TYPE_FIXED32, _F.TYPE_INT64, _F.TYPE_SINT64), types.BIGINT),
    **dict.fromkeys((_F.TYPE_SFIXED64, _F.TYPE_UINT64, _F.TYPE_FIXED64), types.BIGINT),
}
_FIELD_META: Final = 1088
"""The number of Confluent's option, whose parameters hold a decimal's precision and scale."""


@cache
def _options_class() -> Any:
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


def schema_of(type: SqlType, format: Format) -> Schema:
    assert isinstance(type, StructType), "Protobuf has no bare values"
    full_name = format.schema_name or DEFAULT_NAME
    package, _, name = full_name.rpartition(".")
    file = FileDescriptorProto(name="default", syntax="proto3", package=package or None)
    _Describer(file, format.nullable).fill(file.message_type.add(name=name), f".{full_name}", type)
    return Schema(base64.b64encode(file.SerializeToString(deterministic=True)).decode(), "PROTOBUF")


class _Describer:
    def __init__(self, file: FileDescriptorProto, nullable: str | None) -> None:
        self._file: Final = file
        self._nullable: Final = nullable
        self._structs = 1

    def fill(self, message: DescriptorProto, path: str, struct: StructType) -> None:
        for number, column in enumerate(struct.fields, 1):
            field = message.field.add(name=identifier(column.name), number=number, label=_F.LABEL_REPEATED)
            match column.type:
                case ArrayType(inner):
                    self._set_type(field, inner, message, path)
                case MapType(_, inner):
                    entry = message.nested_type.add(name=_entry_name(field.name), options={"map_entry": True})
                    field.type, field.type_name = _F.TYPE_MESSAGE, f"{path}.{entry.name}"
                    entry.field.add(name="key", number=1, label=_F.LABEL_OPTIONAL, type=_F.TYPE_STRING)
                    self._set_type(
                        entry.field.add(name="value", number=2, label=_F.LABEL_OPTIONAL), inner, message, path
                    )
                case inner:
                    field.label = _F.LABEL_OPTIONAL
                    self._set_type(field, inner, message, path)
                    if inner.kind in _SCALARS:
                        self._allow_null(field, inner, message)
            if isinstance(inner, DecimalType):
                parameters = [{"key": key, "value": str(getattr(inner, key))} for key in ("precision", "scale")]
                field.options.MergeFromString(_options_class()(meta={"params": parameters}).SerializeToString())
                self._import("confluent/meta.proto")

    def _set_type(self, field: FieldDescriptorProto, type: SqlType, message: DescriptorProto, path: str) -> None:
        if isinstance(type, StructType):
            self._structs += 1
            nested = message.nested_type.add(name=f"ConnectDefault{self._structs}")
            field.type, field.type_name = _F.TYPE_MESSAGE, f"{path}.{nested.name}"
            self.fill(nested, field.type_name, type)
        elif type.kind in _MESSAGES:
            field.type, field.type_name = _F.TYPE_MESSAGE, f".{_MESSAGES[type.kind][0]}"
            self._import(_MESSAGES[type.kind][1])
        else:
            field.type = _SCALARS[type.kind][0]

    def _allow_null(self, field: FieldDescriptorProto, type: SqlType, message: DescriptorProto) -> None:
        if self._nullable == "OPTIONAL":
            field.proto3_optional, field.oneof_index = True, len(message.oneof_decl)
            message.oneof_decl.add(name=f"_{field.name}")
        elif self._nullable == "WRAPPER":
            field.type, field.type_name = _F.TYPE_MESSAGE, f".google.protobuf.{_SCALARS[type.kind][1]}"
            self._import("google/protobuf/wrappers.proto")

    def _import(self, name: str) -> None:
        if name not in self._file.dependency:
            self._file.dependency.append(name)


def _entry_name(field: str) -> str:
    """The name that protoc gives the message of a map's entries."""
    return "".join(part[:1].upper() + part[1:] for part in field.split("_")) + "Entry"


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
    )


def message_type(message: Any, around: tuple[str, ...], budget: Budget) -> StructType:
    if message.full_name in around:
        raise ValueError(f"{message.full_name} contains itself")

    def described(fields: Iterable[Any]) -> tuple[Field, ...]:
        found = ((field.name, _field_type(field, (*around, message.full_name), budget)) for field in fields)
        return tuple(Field(name, type) for name, type in found if type)

    choices = oneofs(message)
    grouped = {field.name for each in choices.values() for field in each.fields}
    structs = [Field(name, StructType(described(each.fields))) for name, each in choices.items()]
    return StructType((*structs, *described(field for field in message.fields if field.name not in grouped)))


def _field_type(field: Any, around: tuple[str, ...], budget: Budget) -> SqlType | None:
    budget.spend(len(around))
    single = field.message_type.fields_by_name["value"] if has_entries(field) else field
    message, type = single.message_type, _TYPES.get(single.type)
    if message is None:
        pass
    elif message.full_name == DECIMAL:
        meta = _options_class().FromString(field.GetOptions().SerializeToString()).meta
        parameters = {each.key: each.value for each in meta.params}
        type = decimal_type(parameters.get("precision"), parameters.get("scale"))
    elif is_wrapper(message):
        type = _TYPES.get(message.fields[0].type)
    elif message.file.name != "google/protobuf/struct.proto":  # any JSON, which no SQL type describes
        type = TIMES.get(message.full_name) or message_type(message, around, budget)
    if type is None or not is_repeated(field):
        return type
    return MapType(types.STRING, type) if has_entries(field) else ArrayType(type)
