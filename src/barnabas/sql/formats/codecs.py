"""The serde for some columns in a format."""

from __future__ import annotations

import struct
from collections.abc import Callable, Collection, Sequence
from decimal import Decimal
from functools import cache
from typing import TYPE_CHECKING, Any, Final, Optional, TypedDict

import msgspec

from barnabas.sql.dialect import STANDARD, Dialect
from barnabas.sql.formats import delimited, json_rows
from barnabas.sql.formats.format import Format, Functions, Row
from barnabas.sql.formats.guessed import IsUsed
from barnabas.sql.formats.layouts import Path, Units
from barnabas.sql.types import STRING, ArrayType, DecimalType, Field, MapType, SqlType, StructType, contains
from barnabas.streams.serdes.serde import Serde

if TYPE_CHECKING:
    from barnabas.sql.formats.schemas import Registry

_NUMBERS: Final = {"INTEGER": struct.Struct(">i"), "BIGINT": struct.Struct(">q"), "DOUBLE": struct.Struct(">d")}
_OPERATION: Final = Field("OP", STRING)
_IN_JSON: Final = _OPERATION, Field("PAYLOAD", StructType((_OPERATION,)))


class Codec(Serde[Any]):
    """`decode` returns a tuple in the order of the columns, or raises ValueError. `encode` takes any sequence.

    A bare NULL is a null key or value, so both may return None. So do both for a key without columns.
    """

    def __init__(self, name: str, columns: Sequence[Field], functions: Functions) -> None:
        encode: Any = functions[0]
        super().__init__(name, encode, functions[1])
        self.columns: Final = tuple(columns)
        self.remarks: dict[bytes, dict[Path, str]] = {}
        """What a query should report of some columns, by the first bytes of the records that it has decoded."""
        self.operation: Callable[[bytes], Row | None] = _operation_in_json

    def is_truncation(self, data: bytes) -> bool:
        """Whether a value that it has decoded is a change event with the `op` "t", whichever columns are declared."""
        try:
            return self.operation(data) == ("t",)
        except ValueError:
            return False  # it is no change event

    def for_store(self, *, is_key: bool) -> Serde[Any]:
        return store_codec(self.columns, is_key=is_key)


class _RegistryCodec(Codec):
    """The topic names the subject."""

    def __init__(self, name: str, columns: Sequence[Field], topic: str, make: Callable[[str], Functions]) -> None:
        super().__init__(name, columns, make(topic))
        self._topic: Final = topic
        self._make: Final = make

    def for_topic(self, topic: str, *, is_key: bool) -> Serde[Any]:
        return self if topic == self._topic else _RegistryCodec(self.name, self.columns, topic, self._make)


def codec(
    format: Format,
    columns: Sequence[Field],
    *,
    is_key: bool,
    topic: str = "",
    registry: Registry | None = None,
    needed: Collection[str] | None = None,
    units: Units = (),
    is_guessed: bool = False,
    is_used: IsUsed | None = None,
    dialect: Dialect,
) -> Codec:
    """`check_columns` must have accepted the columns. Those that are not `needed` may be decoded as None."""
    name = f"sql {format.name.lower()}"
    if is_key and not columns:
        return Codec(name, columns, (lambda row: None, lambda data: None))
    wanted = [needed is None or column.name in needed for column in columns]
    is_bare = format.is_bare(len(columns), is_key=is_key)
    if format.name == "JSON":
        decode = json_rows.decoder(columns, is_bare, wanted, dialect, is_guessed=is_guessed, is_used=is_used)
        return Codec(name, columns, (json_rows.encoder(columns, is_bare), decode))
    if format.name == "DELIMITED":
        delimiter = format.delimiter or ","
        return Codec(
            name,
            columns,
            (delimited.encoder(columns, delimiter, dialect), delimited.decoder(columns, delimiter, wanted, dialect)),
        )
    if format.name == "KAFKA":
        return Codec(name, columns, _kafka(columns[0].type))

    from barnabas.sql.formats import evolution, registered  # noqa: PLC0415 - the registry's client is slow to import

    if format.name == "PROTOBUF_NOSR":
        return Codec(name, columns, registered.protobuf_without_registry(format, columns, wanted, dialect))

    changes = evolution.Evolution(format, columns, is_key, units, {}, {}, dialect)
    made = _RegistryCodec(name, columns, topic, lambda topic: registered.functions(registry, changes, wanted, topic))
    made.remarks = changes.remarks
    made.operation = registered.second_decoder(changes, [_OPERATION])
    return made


@cache
def _envelope_decoder() -> Callable[[bytes], Row | None]:
    return json_rows.decoder(_IN_JSON, False, [True, True], STANDARD)


def _operation_in_json(data: bytes) -> Row | None:
    operation, payload = _envelope_decoder()(data) or (None, None)
    return (payload.get(_OPERATION.name) if payload else operation,)


def _kafka(type: SqlType) -> Functions:
    if type.kind == "STRING":
        return (lambda row: None if row[0] is None else row[0].encode()), (lambda data: (data.decode(),))
    if type.kind == "BYTES":
        return (lambda row: row[0]), (lambda data: (data,))
    number = _NUMBERS[type.kind]
    pack, unpack = number.pack, number.unpack

    def decode(data: bytes) -> Row:
        try:
            return unpack(data)
        except struct.error:
            raise ValueError(f"a KAFKA {type} has {number.size} bytes, but this has {len(data)}") from None

    return (lambda row: None if row[0] is None else pack(row[0])), decode


def store_codec(columns: Sequence[Field], *, is_key: bool = False) -> Codec:
    """For state and internal topics: a MessagePack array, with decimals as text. Equal keys have equal bytes.

    A row that was stored before columns were added gets NULL in them.
    """
    hints: Any = tuple(_hint(column.type) for column in columns)
    whole: Any = tuple
    exact = msgspec.msgpack.Decoder(whole[hints] if hints else whole[()]).decode

    def decode(data: bytes) -> Row:
        try:
            return exact(data)  # type: ignore[no-any-return]
        except msgspec.ValidationError:
            stored = msgspec.msgpack.decode(data, type=list[msgspec.Raw])
            return exact(msgspec.msgpack.encode([*stored, *[None] * (len(hints) - len(stored))]))  # type: ignore[no-any-return]

    return Codec("sql key" if is_key else "sql row", columns, (msgspec.msgpack.Encoder().encode, decode))


def grown_rows(columns: Sequence[Field]) -> Serde[Any]:
    """Like `store_codec`, for rows that may have been stored before their structs gained fields."""
    stored, types = store_codec(columns), [column.type for column in columns]
    return Serde(stored.name, stored.encode, lambda data: tuple(map(_completed, stored.decode(data), types)))


def _completed(value: Any, type: SqlType) -> Any:
    match type:
        case ArrayType(item) if value:
            return [_completed(each, item) for each in value]
        case MapType(_, item) if value:
            return {key: _completed(each, item) for key, each in value.items()}
        case StructType(fields) if value is not None:
            return {field.name: _completed(value.get(field.name), field.type) for field in fields}
        case _:
            return value


def _hint(type: SqlType) -> Any:
    """Only decimals need help to come back as they were."""
    if not contains(type, lambda each: isinstance(each, DecimalType)):
        return Any
    generic: Any
    match type:
        case ArrayType(item):
            generic = list
            found = generic[_hint(item)]
        case MapType(key, value):
            generic = dict
            found = generic[_hint(key), _hint(value)]
        case StructType(fields):
            generic = TypedDict
            found = generic("Fields", {field.name: _hint(field.type) for field in fields}, total=False)
        case _:
            found = Decimal
    return Optional[found]  # noqa: UP045 - a TypedDict has no `|`
