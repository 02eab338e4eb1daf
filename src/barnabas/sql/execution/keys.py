"""Keys in the standard dialect: NULL is a key, and equal values have equal bytes.

A compacted topic refuses a record without a key, so NULL needs bytes of its own. They are a storage format.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Any, Final

from barnabas.schemas.null_keys import ZERO_BYTE
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import EvaluationError
from barnabas.sql.formats import Format, Row
from barnabas.sql.formats.codecs import Codec
from barnabas.sql.types import BYTES, ArrayType, Field, SqlType, StructType

NULL_KEY: Final = (None,)


def with_null_key(plain: Codec, format: Format, *, is_required: bool) -> Codec:
    """Unless a key `is_required`, as in a table or beside a window, NULL is written as no key."""
    encode_plain, decode_plain = plain.encode, plain.decode
    null = _bytes_of_null(format, plain)
    may_lose_nulls = format.name.startswith("PROTOBUF")

    def encode(key: Row) -> bytes | None:
        data: bytes | None = encode_plain(key)
        if data is None and (null or not is_required):
            return null if is_required else None
        if data is None or (may_lose_nulls and None in key and decode_plain(data) != tuple(key)):
            raise EvaluationError(f"a key in the format {format} cannot be NULL: use KEY_FORMAT='JSON', or COALESCE")
        if data == null:
            raise EvaluationError(f"in the format {format}, the key {key[0]!r} stands for NULL: use KEY_FORMAT='JSON'")
        return data

    def decode(data: bytes) -> Row | None:
        return NULL_KEY if data == null else decode_plain(data)

    return Codec(plain.name, plain.columns, (encode, decode)) if plain.columns else plain


def _bytes_of_null(format: Format, codec: Codec) -> bytes | None:
    if format.name == "DELIMITED" or not format.is_bare(len(codec.columns), is_key=True):
        return None
    if format.name == "JSON":
        return b"null"
    return None if format.name == "KAFKA" and codec.columns[0].type == BYTES else ZERO_BYTE


def parts_of(columns: Sequence[Field], positions: Sequence[int], dialect: Dialect) -> Callable[[Row], tuple[Any, ...]]:
    """What makes a key of these columns of a row."""
    changes = [(at, canonical(columns[at].type)) for at in positions]
    if dialect.has_standard_keys and any(change for _, change in changes):
        return lambda row: tuple([change(row[at]) if change else row[at] for at, change in changes])
    return lambda row: tuple([row[at] for at in positions])


def canonical(type: SqlType) -> Callable[[Any], Any] | None:
    """What gives equal values one form, if they can have several: -0.0 is 0.0, and all NaNs are one."""
    match type:
        case ArrayType(item) if of_item := canonical(item):
            return lambda items: items and [of_item(it) for it in items]
        case StructType(fields) if changes := {it.name: change for it in fields if (change := canonical(it.type))}:
            return lambda struct: struct and struct | {name: change(struct[name]) for name, change in changes.items()}
        case _:
            return _canonical_double if type.kind == "DOUBLE" else None


def _canonical_double(value: float | None) -> float | None:
    return None if value is None else value + 0.0 if value == value else math.nan
