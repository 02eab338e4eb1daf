"""Rows as JSON.

A column in upper case matches a field in any case, but msgspec is fast only with names that it knows. So a decoder has
two ways. The general way reads any record, and collects the names that it sees. The quick way is a Struct of exactly
those names, which skips what no column needs. It refuses a record with any other name or type, so both give the same
row.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from decimal import Decimal, InvalidOperation
from operator import attrgetter
from typing import Annotated, Any, Final

import msgspec

from barnabas.schemas.json import reading
from barnabas.schemas.json.inference import EXACT_IN_FLOAT
from barnabas.sql.dialect import Dialect
from barnabas.sql.formats import guessed
from barnabas.sql.formats.conversions import LAST_MILLIS, RANGES, Convert, converter, fields_converter, finite, matching
from barnabas.sql.types import ArrayType, Field, MapType, SqlType, StructType, contains
from barnabas.sql.types.decimals import decimal_text
from barnabas.sql.types.inexact import without_null_key

_MAX_NAMES: Final = 500
_NO_NAME_FOR_A_STRUCT: Final = re.compile(r'["\\\x00-\x1f]')
_PLAIN: Final[dict[str, Any]] = {"BOOLEAN": bool, "DOUBLE": float, "STRING": str} | {
    kind: Annotated[int, msgspec.Meta(ge=allowed.start, le=LAST_MILLIS if kind == "TIMESTAMP" else allowed.stop - 1)]
    for kind, allowed in RANGES.items()
}
_EXACT: Final = _PLAIN | {"DOUBLE": Annotated[float, msgspec.Meta(gt=-EXACT_IN_FLOAT, lt=EXACT_IN_FLOAT)]}
_UNROUNDED: Final = {kind: hint for kind, hint in _PLAIN.items() if kind != "DOUBLE"}
"""msgspec would round a fraction with many digits, and not say so."""
write_json: Final = msgspec.json.Encoder().encode
_decode_fields: Final = msgspec.json.Decoder(dict[str, msgspec.Raw]).decode


def read_json(data: bytes, *, allows_nan: bool = False) -> Any:
    """As in ksqlDB, NaN is no JSON for a declared column. Raises ValueError."""
    if data[:1] == b"\0":
        raise ValueError("this is not JSON: it starts like AVRO, PROTOBUF or JSON_SR")
    return reading.read_json(data, allows_nan=allows_nan)


def read_leniently(data: bytes) -> Any:
    """For a record that a decoder has accepted. A field that cannot be read was skipped, and stays raw."""

    def read(raw: msgspec.Raw) -> Any:
        try:
            return reading.read_json(bytes(raw))
        except ValueError:
            return raw

    try:
        return reading.read_json(data)
    except ValueError:
        return {name: read(raw) for name, raw in _decode_fields(data).items()}


def decoder(
    columns: Sequence[Field],
    is_bare: bool,
    wanted: Sequence[bool],
    dialect: Dialect,
    *,
    is_guessed: bool = False,
    is_used: guessed.IsUsed | None = None,
) -> Callable[[bytes], Any]:
    if not is_bare:
        return _Decoder(columns, wanted, is_guessed, is_used, dialect).decode
    convert = _converter(columns[0], is_guessed, is_used, dialect)
    return lambda data: None if (value := read_json(data, allows_nan=is_guessed)) is None else (convert(value),)


def _converter(column: Field, is_guessed: bool, is_used: guessed.IsUsed | None, dialect: Dialect) -> Convert:
    if is_guessed:
        return guessed.converter(column.type, dialect, (column.name,), is_used)
    return converter(column.type, column.name, dialect=dialect)


class _Decoder:
    def __init__(
        self,
        columns: Sequence[Field],
        wanted: Sequence[bool],
        is_guessed: bool,
        is_used: guessed.IsUsed | None,
        dialect: Dialect,
    ) -> None:
        self._is_guessed: Final = is_guessed
        self._plain: Final = _PLAIN if not is_guessed else _UNROUNDED if dialect.guesses_safely else _EXACT
        self._all_names: Final = [column.name for column in columns]
        self._columns: Final = {index: column for index, column in enumerate(columns) if wanted[index]}
        self._converters: Final = [
            _converter(each, is_guessed, is_used, dialect) if wanted[index] else None
            for index, each in enumerate(columns)
        ]
        of_fields = guessed.fields_converter if is_guessed else fields_converter
        self._of_raw: Final = of_fields(self._all_names, [it and _reading_first(it) for it in self._converters])
        self._of_values: Final = of_fields(self._all_names, self._converters)
        self._names: dict[str, None] = {}
        self._misses = 0
        self._spellings: dict[int, str] = {}
        self._shape: object = None
        self._quick: tuple[Callable[[bytes], Any], Callable[[Any], Any]] = (_refuse, tuple)

    def decode(self, data: bytes) -> Any:
        read, to_row = self._quick
        try:
            return to_row(read(data))
        except (msgspec.MsgspecError, ValueError, RecursionError, InvalidOperation):
            pass
        try:
            found, general = _decode_fields(data), self._of_raw
        except (msgspec.MsgspecError, UnicodeError, RecursionError):
            found, general = read_json(data, allows_nan=self._is_guessed), self._of_values
        if found is None:
            return None
        row = general(found)
        if len(self._names) + len(found) <= _MAX_NAMES:
            self._names |= dict.fromkeys(found)
        self._misses += 1
        if self._misses.bit_count() == 1:  # ever more rarely, because some topics never suit the quick way
            self._learn(found)
        return row

    def _learn(self, found: dict[str, Any]) -> None:
        own = guessed.spellings(self._all_names, list(found))
        for index, column in self._columns.items():
            seen = matching(column.name, found) if column.name == column.name.upper() else None
            seen = own[index] if self._is_guessed else seen
            self._spellings[index] = seen or self._spellings.get(index, column.name)
        folded = {column.name.upper() for column in self._columns.values()}
        others = [name for name in self._names if name.upper() not in folded and not _NO_NAME_FOR_A_STRUCT.search(name)]
        shape = (tuple(self._spellings.values()), others)
        is_possible = len(folded) == len(self._columns) and not any(map(_NO_NAME_FOR_A_STRUCT.search, shape[0]))
        if is_possible and shape != self._shape:
            self._shape, self._quick = shape, self._quick_way(others)

    def _quick_way(self, others: list[str]) -> tuple[Callable[[bytes], Any], Callable[[Any], Any]]:
        hints = {index: _hint(column.type, self._plain) for index, column in self._columns.items()}
        record = msgspec.defstruct(
            "Record",
            [(f"column{index}", hint or Any, None) for index, hint in hints.items()]
            + [(f"other{index}", msgspec.Raw, None) for index in range(len(others))],
            rename={f"column{index}": name for index, name in self._spellings.items()}
            | {f"other{index}": name for index, name in enumerate(others)},
            namespace={"nothing": None},
            forbid_unknown_fields=True,
            gc=False,
        )
        attributes = [f"column{index}" if index in hints else "nothing" for index in range(len(self._converters))]
        to_row = _tuple_getter(attributes)
        changes = {index: self._converters[index] for index, hint in hints.items() if hint is None}
        read = msgspec.json.Decoder(record, float_hook=Decimal).decode
        if not changes:
            return read, to_row
        change = _changer(changes)
        return read, lambda found: tuple(change(to_row(found)))


def _reading_first(convert: Convert) -> Convert:
    return lambda raw: None if raw is None else convert(read_json(bytes(raw)))


def _refuse(data: bytes) -> Any:
    raise ValueError


def _tuple_getter(attributes: Sequence[str]) -> Callable[[Any], Any]:
    if len(attributes) > 1:
        return attrgetter(*attributes)
    return lambda found: tuple([getattr(found, name) for name in attributes])


def _hint(type: SqlType, plain: dict[str, Any]) -> Any:
    """The Python type whose JSON is already the SQL value, if there is one."""
    generic: Any
    match type:
        case ArrayType(item):
            generic, inner = list, _hint(item, plain)
            return inner and generic[inner] | None
        case MapType(_, value):
            generic, inner = dict, _hint(value, plain)
            return inner and generic[str, inner] | None
        case _:
            return plain[type.kind] | None if type.kind in plain else None


def _changer(changes: dict[int, Any]) -> Callable[[Sequence[Any]], list[Any]]:
    pairs = tuple(changes.items())

    def change(row: Sequence[Any]) -> list[Any]:
        values = list(row)
        for index, convert in pairs:
            if values[index] is not None:
                values[index] = convert(values[index])
        return values

    return change


def writer(type: SqlType, prefix: str = "") -> Convert | None:
    """What makes a value of this type fit for msgspec's JSON, if it needs anything. The value is not null."""
    match type:
        case ArrayType(item) if of_item := writer(item, prefix):
            return _or_null_each(of_item)
        case MapType(_, value) if of_value := writer(value, prefix):
            of_values = _or_null_each(of_value)
            return lambda entries: without_null_key(
                dict(zip(entries, of_values(entries.values()), strict=True)), prefix
            )
        case MapType():
            return lambda entries: without_null_key(entries, prefix) if None in entries else entries
        case StructType(fields) if inners := {
            field.name: found for field in fields if (found := writer(field.type, prefix))
        }:
            return lambda row: row | {name: write(row[name]) for name, write in inners.items() if row[name] is not None}
        case _ if type.kind == "DECIMAL":
            return lambda number: msgspec.Raw(decimal_text(number))
        case _:
            return finite if type.kind == "DOUBLE" else None


def _or_null_each(write: Convert) -> Convert:
    return lambda items: [None if each is None else write(each) for each in items]


def encoder(columns: Sequence[Field], is_bare: bool) -> Callable[[Sequence[Any]], bytes | None]:
    change = _changer(
        {index: write for index, column in enumerate(columns) if (write := writer(column.type, f"{column.name}: "))}
    )
    names = [column.name for column in columns]
    if is_bare:
        return lambda row: None if row[0] is None else write_json(change(row)[0])
    if any(map(_NO_NAME_FOR_A_STRUCT.search, names)):
        return lambda row: write_json(dict(zip(names, change(row), strict=True)))
    rename = {f"column{index}": name for index, name in enumerate(names)}
    record = msgspec.defstruct("Record", list(rename), rename=rename, gc=False)

    def has(*kinds: str) -> bool:
        return any(contains(column.type, lambda type: type.kind in kinds) for column in columns)

    if has("DECIMAL", "MAP"):
        return lambda row: write_json(record(*change(row)))
    if not has("DOUBLE"):
        return lambda row: write_json(record(*row))

    def encode(row: Sequence[Any]) -> bytes:
        data = write_json(record(*row))
        return data if data.find(b"null") < 0 else write_json(record(*change(row)))  # msgspec writes NaN as null

    return encode
