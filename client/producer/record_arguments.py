"""Checks the parts of a record that is to be sent. Producers call these only for what is not in plain form yet."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime
from numbers import Integral
from typing import Any, Final, TypeAlias

from barnabas.client.arguments import nouns
from barnabas.client.arguments.rules import is_collection, optional, text, wrong
from barnabas.client.errors import ConfigurationError
from barnabas.client.producer.producer_batch import copied, record_size
from barnabas.client.serializer import Serializers
from barnabas.protocol.types import Buffer

Headers: TypeAlias = Iterable[tuple[str, Buffer | str | None]] | Mapping[str, Buffer | str | None] | None
"""Pairs of a name and a value, or a dict. Text is sent as UTF-8."""

_INT64: Final = 1 << 63
_HEADERS: Final = 'a dict or a list of pairs, such as {"source": b"shop"}'


def destination(topic: object, partition: object) -> tuple[str, int | None]:
    """The topic and the partition of a record."""
    return text(topic, "topic"), optional(nouns.int32)(partition, "partition")


def as_bytes(given: object, what: str, serializers: Serializers | None) -> bytes:
    """A copy of a key or a value, which the caller can no longer change. A serializer's text is sent as UTF-8."""
    if type(given) is bytes:
        return given
    if serializers is None or not serializers.converts(what):
        return copied(given, what)
    if isinstance(given, str):
        return given.encode()
    try:
        return copied(given, what)
    except TypeError:
        raise TypeError(f"the {what}_serializer returned a {type(given).__name__}, not bytes") from None


def plain_record(
    key: object, value: object, headers: object, serializers: Serializers | None
) -> tuple[bytes | None, bytes | None, list[tuple[str, bytes | None]], int]:
    """A copy of a record's key, value and headers, and its `record_size`."""
    key_bytes = None if key is None else as_bytes(key, "key", serializers)
    value_bytes = None if value is None else as_bytes(value, "value", serializers)
    pairs = header_list(headers)
    return key_bytes, value_bytes, pairs, record_size(key_bytes, value_bytes, pairs)


def header_list(headers: Any) -> list[tuple[str, bytes | None]]:
    """A copy of the headers, as pairs."""
    if headers.__class__ is not list:
        if headers is None:
            return []
        if not is_collection(headers):
            raise wrong(headers, "headers", _HEADERS)
        if isinstance(headers, Mapping):
            headers = headers.items()
    pairs: list[tuple[str, bytes | None]] = []
    for pair in headers:
        if not isinstance(pair, (tuple, list)) or len(pair) != 2:
            raise wrong(headers, "headers", _HEADERS)
        name, content = pair
        if name.__class__ is not str:
            name = text(name, "a header's name")
        if content is not None and content.__class__ is not bytes:
            content = content.encode() if isinstance(content, str) else copied(content, f"header {name}")
        pairs.append((name, content))
    return pairs


def timestamp_ms(timestamp: object) -> int:
    """A record's timestamp in ms, if the wire can express it."""
    if isinstance(timestamp, datetime):
        return nouns.milliseconds(timestamp, "timestamp")
    if not isinstance(timestamp, (int, Integral)) or not -_INT64 <= int(timestamp) < _INT64:
        raise ConfigurationError(f"timestamp={timestamp!r}; it is a whole number of milliseconds, or a datetime")
    return int(timestamp)
