"""Values of any type in order, as members of sets, and as bytes in a store. The bytes are a storage format."""

from __future__ import annotations

import math
from collections.abc import Callable, Hashable
from decimal import Decimal
from typing import Any

import msgpack

Order = Callable[[Any], Any]
"""Gives the key by which a value is sorted."""
_DECIMAL, _LONG_INTEGER = 1, 2
_SIGNED = bytes(byte ^ 0x80 for byte in range(256))


def hashable(value: Any) -> Hashable:
    """Something that is equal for equal values, and can be in a set."""
    if isinstance(value, list):
        return tuple(map(hashable, value))
    if isinstance(value, dict):
        return frozenset((key, hashable(item)) for key, item in value.items())
    return value  # type: ignore[no-any-return]


def signed(data: bytes) -> bytes:
    """Bytes that sort as Java sorts these, where a byte from 0x80 on is negative."""
    return data.translate(_SIGNED)


def sort_key(value: Any) -> tuple[bool, Any]:
    """NaN comes after all numbers."""
    return value != value, value


def canonical(value: Any) -> Any:
    """Equal values pack to equal bytes, whatever the order of a map's entries or the sign of a zero."""
    if isinstance(value, dict):
        return [[key, canonical(value[key])] for key in sorted(value, key=repr)]
    if isinstance(value, float):
        return value + 0.0 if value == value else math.nan
    return list(map(canonical, value)) if isinstance(value, list) else value


def packer() -> Callable[[Any], bytes]:
    """Makes a function that packs values, for use by one thread."""
    pack: Callable[[Any], bytes] = msgpack.Packer(default=_extension, unicode_errors="surrogatepass").pack
    return pack


def unpack(data: bytes) -> Any:
    return msgpack.unpackb(data, ext_hook=_from_extension, strict_map_key=False, unicode_errors="surrogatepass")


def _extension(value: object) -> Any:
    if isinstance(value, Decimal | int):
        return msgpack.ExtType(_DECIMAL if isinstance(value, Decimal) else _LONG_INTEGER, str(value).encode())
    raise TypeError(f"a state cannot hold a {type(value).__name__}")


def _from_extension(code: int, data: bytes) -> Decimal | int:
    return Decimal(data.decode()) if code == _DECIMAL else int(data)
