"""SQL types as a compiled Protobuf file. Fields are numbered in their order."""

from __future__ import annotations

import base64
from typing import Final

from google.protobuf.descriptor_pb2 import DescriptorProto, FieldDescriptorProto, FileDescriptorProto

from barnabas.client.schemas.schema import Schema
from barnabas.schemas.protobuf.resolving import options_class
from barnabas.sql import types
from barnabas.sql.formats.format import Format, identifier
from barnabas.sql.types import ArrayType, DecimalType, MapType, SqlType, StructType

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
                field.options.MergeFromString(options_class()(meta={"params": parameters}).SerializeToString())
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
