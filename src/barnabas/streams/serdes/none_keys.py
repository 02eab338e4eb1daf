"""Bytes for the key None, which a store and its compacted changelog need."""

from __future__ import annotations

from typing import Any, Final

from barnabas.streams.serdes.python import PYTHON_KEY
from barnabas.streams.serdes.serde import Envelope, Serde

NONE_KEY: Final = bytes.fromhex("ffc0 9d41e7b2 5c08f36a d1974e20 bb6385fc")
"""No text, JSON, number or UUID looks like this, and other formats will not meet 128 random bits. Never change it."""


def or_none(keys: Serde[Any]) -> Serde[Any]:
    """The same format, but it also takes None. All other keys keep their bytes."""
    return keys if keys is PYTHON_KEY else Envelope(keys, _or_none)


def _or_none(inner: Serde[Any]) -> Serde[Any]:
    encode, decode = inner.encode, inner.decode
    return Serde(
        inner.name,
        lambda key: NONE_KEY if key is None else encode(key),
        lambda data: None if data == NONE_KEY else decode(data),
    )
