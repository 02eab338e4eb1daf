"""A key's or value's format with its options, how a WITH clause sets it, and which columns it can hold."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, Literal, TypeAlias

import msgspec

from barnabas.sql.errors import SqlError, did_you_mean
from barnabas.sql.types import STRING, ArrayType, Field, MapType, SqlType, StructType, is_compound

Row: TypeAlias = Sequence[Any]
Functions: TypeAlias = tuple[Callable[[Row], bytes | None], Callable[[bytes], Row | None]]

FORMATS: Final = ("AVRO", "DELIMITED", "JSON", "JSON_SR", "KAFKA", "NONE", "PROTOBUF", "PROTOBUF_NOSR")
SCHEMA_TYPES: Final = {"AVRO": "AVRO", "JSON_SR": "JSON", "PROTOBUF": "PROTOBUF"}
"""The formats that use a registry, with the registry's name for each."""

_PROTOBUF: Final = ("PROTOBUF", "PROTOBUF_NOSR")
_NEVER_WRAPPED: Final = ("DELIMITED", "KAFKA", "NONE")
_OPTIONS: Final = {
    "DELIMITER": ("DELIMITED",),
    "SCHEMA_ID": tuple(SCHEMA_TYPES),
    "SCHEMA_FULL_NAME": ("AVRO", "JSON_SR", *_PROTOBUF),
    "PROTOBUF_NULLABLE_REPRESENTATION": _PROTOBUF,
    "AVRO_BARE_BYTES": ("AVRO",),
}
"""What may follow `KEY_` or `VALUE_`, and for which formats."""
_OLD_FULL_NAME: Final = "VALUE_AVRO_SCHEMA_FULL_NAME"
FORMAT_PROPERTIES: Final = frozenset(
    {"FORMAT", "WRAP_SINGLE_VALUE", _OLD_FULL_NAME}
    | {f"{side}_{option}" for side in ("KEY", "VALUE") for option in ("FORMAT", *_OPTIONS)}
)

_NAMED_DELIMITERS: Final = {"SPACE": " ", "TAB": "\t"}
_KAFKA_KINDS: Final = ("INTEGER", "BIGINT", "DOUBLE", "STRING", "BYTES")
_IDENTIFIER: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


class Format(msgspec.Struct, frozen=True, omit_defaults=True):
    """Stored in plans. An option that is None was not given."""

    name: str
    wrap: bool | None = None
    delimiter: str | None = None
    schema_id: int | None = None
    schema_name: str | None = None
    nullable: Literal["OPTIONAL", "WRAPPER"] | None = None
    bare_bytes: Literal["plain", "with_length", "unknown"] | None = None
    """It is unknown if the statement did not choose, and another program had registered the schema."""

    @property
    def needs_registry(self) -> bool:
        return self.name in SCHEMA_TYPES

    @property
    def infers_columns(self) -> bool:
        return self.needs_registry

    def can_wrap(self, wrap: bool) -> bool:
        """Says whether WRAP_SINGLE_VALUE may have this value."""
        return self.name not in (_NEVER_WRAPPED if wrap else _PROTOBUF)

    def is_bare(self, columns: int, *, is_key: bool) -> bool:
        """Says whether the bytes hold one column's value, with no record around it."""
        return columns == 1 and self.can_wrap(False) and (is_key or self.wrap is False)

    def __str__(self) -> str:
        return self.name


def formats_of(
    properties: Mapping[str, object], key: Format | None = None, value: Format | None = None
) -> tuple[Format, Format]:
    """The key's and the value's format. `key` and `value` hold where the properties name no format.

    Of their options, only the delimiter and Protobuf's form of nulls are passed on.
    """
    if "FORMAT" in properties and (other := sorted(properties.keys() & {"KEY_FORMAT", "VALUE_FORMAT"})):
        raise SqlError(f"FORMAT sets both formats, so it cannot stand beside {other[0]}.")
    of_key, of_value = _format_of(properties, "KEY", key), _format_of(properties, "VALUE", value)
    if of_value.name == "NONE":
        raise SqlError("NONE is a format only for keys.")
    if _OLD_FULL_NAME in properties:
        if of_value.name != "AVRO" or of_value.schema_name is not None:
            raise SqlError(f"{_OLD_FULL_NAME} is only for AVRO values that have no VALUE_SCHEMA_FULL_NAME.")
        of_value = msgspec.structs.replace(of_value, schema_name=_full_name(_OLD_FULL_NAME, properties[_OLD_FULL_NAME]))
    if "WRAP_SINGLE_VALUE" in properties:
        wrap = str(properties["WRAP_SINGLE_VALUE"]).lower()
        if wrap not in ("true", "false"):
            raise SqlError("WRAP_SINGLE_VALUE must be true or false.")
        of_value = msgspec.structs.replace(of_value, wrap=wrap == "true")
    return of_key, of_value


def _format_of(properties: Mapping[str, object], side: str, inherited: Format | None) -> Format:
    given = properties.get(f"{side}_FORMAT", properties.get("FORMAT", inherited and inherited.name))
    if given is None:
        raise SqlError(f"The statement needs {side}_FORMAT or FORMAT in its WITH clause, such as FORMAT='JSON'.")
    name = str(given).upper()
    if name not in FORMATS:
        raise SqlError(f"There is no format {name[:60]}.{did_you_mean(name, FORMATS) or ' ' + _all_formats()}")
    for option, formats in _OPTIONS.items():
        if f"{side}_{option}" in properties and name not in formats:
            raise SqlError(
                f"{side}_{option} is only for {', '.join(formats)}, and the {side.lower()} format is {name}."
            )
    found = Format(name)
    if inherited and inherited.name == name:
        found = Format(name, delimiter=inherited.delimiter, nullable=inherited.nullable)
    changes = {
        field: read(f"{side}_{option}", properties[f"{side}_{option}"])
        for option, (field, read) in _READERS.items()
        if f"{side}_{option}" in properties
    }
    return msgspec.structs.replace(found, **changes)


def _all_formats() -> str:
    return f"The formats are {', '.join(FORMATS)}."


def _delimiter(name: str, given: object) -> str:
    if isinstance(given, str) and given.upper() in _NAMED_DELIMITERS:
        return _NAMED_DELIMITERS[given.upper()]
    if not isinstance(given, str) or len(given) != 1 or given.isspace() or given == '"':
        raise SqlError(f"{name} must be 'SPACE', 'TAB', or one character that is neither blank nor a double quote.")
    return given


def _schema_id(name: str, given: object) -> int:
    if not re.fullmatch(r"[0-9]{1,10}", str(given)) or int(str(given)) >= 2**31:
        raise SqlError(f"{name} must be the id of a schema in the registry.")
    return int(str(given))


def _full_name(name: str, given: object) -> str:
    if not isinstance(given, str) or not all(map(_IDENTIFIER.fullmatch, given.strip().split("."))):
        raise SqlError(f"{name} must be a name such as 'com.example.Order'.")
    return given.strip()


def _nullable(name: str, given: object) -> str:
    if str(given).upper() not in ("OPTIONAL", "WRAPPER"):
        raise SqlError(f"{name} must be 'OPTIONAL' or 'WRAPPER'.")
    return str(given).upper()


def _bare_bytes(name: str, given: object) -> str:
    if str(given).lower() not in ("plain", "with_length"):
        raise SqlError(f"{name} must be 'plain' or 'with_length'.")
    return str(given).lower()


_READERS: Final[dict[str, tuple[str, Callable[[str, object], object]]]] = {
    "DELIMITER": ("delimiter", _delimiter),
    "SCHEMA_ID": ("schema_id", _schema_id),
    "SCHEMA_FULL_NAME": ("schema_name", _full_name),
    "PROTOBUF_NULLABLE_REPRESENTATION": ("nullable", _nullable),
    "AVRO_BARE_BYTES": ("bare_bytes", _bare_bytes),
}


def check_columns(format: Format, columns: Sequence[Field], *, is_key: bool) -> None:
    """Raises SqlError if the format cannot hold these key or value columns."""
    side = "key" if is_key else "value"
    if format.wrap is not None and not is_key:
        if not format.can_wrap(format.wrap):
            raise SqlError(f"{format} does not allow WRAP_SINGLE_VALUE={str(format.wrap).lower()}.")
        if len(columns) != 1:
            raise SqlError(f"WRAP_SINGLE_VALUE is for one value column, but there are {len(columns)}.")
    if format.name == "NONE" and columns:
        raise SqlError(f"The format NONE holds no columns, but {columns[0].name} is a {side} column.")
    if format.name == "KAFKA" and len(columns) > 1:
        raise SqlError(
            f"The format KAFKA holds one column, but there are {len(columns)} {side} columns. JSON holds more."
        )
    for column in columns:
        for type in _types_in(column.type):
            if flaw := _flaw(format, type, is_key):
                raise SqlError(f"The {side} column {column.name} is {column.type}, but {flaw}.")
    if format.name in ("AVRO", *_PROTOBUF):
        whole = columns[0].type if format.is_bare(len(columns), is_key=is_key) else StructType(tuple(columns))
        for type in _types_in(whole):
            if isinstance(type, StructType):
                _check_names(format, type.fields)


def _types_in(type: SqlType) -> Iterator[SqlType]:
    yield type
    match type:
        case ArrayType(inner) | MapType(_, inner):
            yield from _types_in(inner)
        case StructType(fields):
            for field in fields:
                yield from _types_in(field.type)


def _flaw(format: Format, type: SqlType, is_key: bool) -> str | None:
    if isinstance(type, MapType) and is_key:
        return "a key cannot hold a map: equal maps can have different bytes"
    if format.name == "KAFKA" and type.kind not in _KAFKA_KINDS:
        return f"the format KAFKA holds only {', '.join(_KAFKA_KINDS)}"
    if format.name == "DELIMITED" and is_compound(type):
        return "the format DELIMITED holds no arrays, maps or structs"
    if isinstance(type, MapType) and type.key != STRING:
        return f"in the format {format} the keys of a map are strings"
    match type:
        case ArrayType(ArrayType() | MapType()) | MapType(_, ArrayType() | MapType()) if format.name in _PROTOBUF:
            return "Protobuf needs a struct between two arrays or maps"
    return None


def identifier(name: str) -> str:
    """The name that a column or field has in Avro and Protobuf."""
    return name.replace(".", "_").replace("-", "_")


def _check_names(format: Format, fields: Sequence[Field]) -> None:
    seen: dict[str, str] = {}
    for field in fields:
        written = identifier(field.name)
        if not _IDENTIFIER.fullmatch(written):
            raise SqlError(f"{format} cannot have a field named `{field.name}`. Use letters, digits and underscores.")
        if seen.setdefault(written, field.name) != field.name:
            raise SqlError(f"In {format}, both `{seen[written]}` and `{field.name}` would be named {written}.")
