"""Ties the headers that describe a row to the bytes of its record.

Stream processors keep a record's headers when they change its value. These notes would then undo the change in a sink,
and give away the values that it has removed. So the seal has a checksum of the record, and holds all values of the
notes, encrypted with a hash of the record. Only a reader who has the whole record, or guesses it, can open them.
"""

from __future__ import annotations

import re
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Iterable
from hashlib import sha512, shake_256
from hmac import digest
from typing import Any, Final, TypeAlias, TypeVar

import msgspec

T = TypeVar("T")
Header: TypeAlias = tuple[str, bytes | None]
Earlier: TypeAlias = dict[str, tuple[Any, str | None]]

COLUMNS: Final = "__barnabas.columns"
ROW: Final = "__barnabas.row"
NOTES: Final = frozenset({COLUMNS, ROW})
SEAL: Final = "__barnabas.seal"
_BROKEN: Final = (SEAL, None)
"""The checksum itself goes too, or a reader could test guesses of a removed value."""
_PARTS: Final = re.compile(rb"v1 ([0-9a-f]{8})\.([\w-]*)")
"""A header converter may have wrapped the seal's text."""
_TAG: Final = 12


class Values(msgspec.Struct, omit_defaults=True):
    """By column: the exact texts of this row, and what older rows got when a column was added."""

    texts: dict[str, str | None] = {}
    earlier: Earlier = {}


def seal_of(key: bytes | None, value: bytes | None, values: Values) -> str:
    if value is None:  # a tombstone passes every mask unchanged
        values = Values(values.texts)
    checksum, secret = _hashes(key, value)
    if not (values.texts or values.earlier):
        return f"v1 {checksum}."
    plain = msgspec.json.encode(values)
    tag = digest(secret, plain, "sha256")[:_TAG]
    return f"v1 {checksum}.{urlsafe_b64encode(tag + _ciphered(secret + tag, plain)).decode().rstrip('=')}"


def opened(headers: Iterable[Header], key: bytes | None, value: bytes | None) -> Values | None:
    """None if the seal is damaged, or is that of other bytes."""
    if SEAL not in (named := dict(headers)):
        return Values()
    checksum, secret = _hashes(key, value)
    if not (parts := _PARTS.search(named[SEAL] or b"")) or parts[1].decode() != checksum:
        return None
    if not parts[2]:
        return Values()
    try:
        data = urlsafe_b64decode(parts[2] + b"=" * (-len(parts[2]) % 4))
        plain = _ciphered(secret + data[:_TAG], data[_TAG:])
        is_whole = digest(secret, plain, "sha256")[:_TAG] == data[:_TAG]
        return msgspec.json.decode(plain, type=Values) if is_whole else None
    except (ValueError, RecursionError):
        return None


def _hashes(key: bytes | None, value: bytes | None) -> tuple[str, bytes]:
    both = sha512(b"%b%b%b" % (SEAL.encode(), key or b"", value or b"")).digest()
    return both[:4].hex(), both[32:]


def _ciphered(secret: bytes, data: bytes) -> bytes:
    """Its own inverse. The standard library has no AES, so SHAKE gives the key stream."""
    return (int.from_bytes(data) ^ int.from_bytes(shake_256(secret).digest(len(data)))).to_bytes(len(data))


def is_stale(headers: Iterable[Header], key: bytes | None, value: bytes | None) -> bool:
    return opened(headers, key, value) is None


def without_notes(headers: Iterable[Header]) -> tuple[Header, ...]:
    return tuple(_BROKEN if each[0] == SEAL else each for each in headers if each[0] not in NOTES)


class Form(msgspec.Struct, array_like=True):
    type: str
    name: str | None = None
    parameters: Any = None
    values: Form | None = None


class Column(msgspec.Struct, array_like=True):
    """The first items of Connect's `SourceColumn`, for readers outside Connect."""

    type: str
    form: Form | None = None
    role: str = ""


class _Row(msgspec.Struct):
    missing: tuple[str, ...] = ()


def columns_in(header: bytes | None) -> dict[str, Column]:
    return _content(header, dict[str, Column])


def missing_in(header: bytes | None) -> tuple[str, ...]:
    return _content(header, _Row).missing


def _content(header: bytes | None, kind: type[T]) -> T:
    """Any producer can write such a header, so one that no source has written says nothing."""
    try:
        if header and not header.startswith(b"v1 "):
            wrapped = msgspec.json.decode(header)
            header = str(wrapped.get("payload") if isinstance(wrapped, dict) else wrapped).encode()
        return msgspec.json.decode((header or b"{}").removeprefix(b"v1 "), type=kind)
    except (ValueError, RecursionError):
        return kind()
