"""The formats that other programs read and write too: text, bytes, JSON, and Java's numbers."""

from __future__ import annotations

import struct
from collections import deque
from collections.abc import Iterator
from fractions import Fraction
from typing import Any, Final, TypeVar
from uuid import UUID

import msgspec
import msgspec.inspect

from barnabas.net.real_time import real_class, unfrozen
from barnabas.streams.serdes.fields import fields_of
from barnabas.streams.serdes.python import PYTHON
from barnabas.streams.serdes.serde import Serde

T = TypeVar("T")


def _as_bytes(value: bytes) -> bytes:
    if not isinstance(value, bytes | bytearray | memoryview):
        raise TypeError(f"expected bytes, got {type(value).__name__}")
    return bytes(value)


def _number(name: str, layout: str) -> Serde[Any]:
    number = struct.Struct(layout)

    def decode(data: bytes) -> Any:
        if len(data) != number.size:
            raise ValueError(f"Java's {name} has {number.size} bytes, and this has {len(data)}")
        return number.unpack(data)[0]

    return Serde(name, number.pack, decode)


def _as_json(value: Any) -> Any:
    if hasattr(value, "model_dump"):
        return value.model_dump(mode="json", by_alias=True)
    if isinstance(value, deque):
        return [*value]
    if isinstance(value, Fraction):
        return str(value)
    if real_class(type(value)) is not type(value):
        return unfrozen(value)
    raise TypeError(f"JSON cannot hold a value of type {type(value).__name__}")


_to_json: Final = msgspec.json.Encoder(enc_hook=_as_json).encode
_to_sorted_json: Final = msgspec.json.Encoder(enc_hook=_as_json, order="deterministic").encode


def _is_model(kind: object) -> bool:
    return hasattr(kind, "model_validate_json")


def _from_json(kind: Any, plain: Any) -> Any:
    if _is_model(kind):
        return kind.model_validate_json(_to_json(plain))  # a strict model takes dates and the like only from JSON
    if real_class(kind) is not kind:
        return msgspec.convert(plain, real_class(kind))
    return Fraction(str(plain)) if kind is Fraction else plain


def _foreign_classes(part: object, seen: set[int]) -> Iterator[type]:
    """The classes that msgspec does not know, in its description of a type."""
    if isinstance(part, msgspec.inspect.CustomType):
        if real_class(part.cls) is part.cls:
            yield part.cls
    elif isinstance(part, tuple):
        for inner in part:
            yield from _foreign_classes(inner, seen)
    elif isinstance(part, msgspec.inspect.Type | msgspec.inspect.Field) and id(part) not in seen:
        seen.add(id(part))
        yield from _foreign_classes(msgspec.structs.astuple(part), seen)


class _ModelsAsJson(Serde[T]):
    """A model's JSON may not lead back to it: it hides secrets and excluded fields, and validators would run twice."""

    def for_store(self, *, is_key: bool) -> Serde[Any]:
        return self if is_key else PYTHON


def json_of(kind: type[T], *, is_key: bool = False) -> Serde[T]:
    """JSON that is checked against a type: a dataclass, a Struct, a Pydantic model, `list[int]` and so on.

    In keys, dicts and sets are sorted, so that equal keys have equal bytes.
    """
    foreign = set(_foreign_classes(msgspec.inspect.type_info(kind), set())) - {object, Fraction}
    if unknown := sorted(one.__qualname__ for one in foreign if not _is_model(one)):
        raise TypeError(f"JSON cannot be read as the class {unknown[0]}: make it a dataclass, or give a Serde")
    decode = getattr(kind, "model_validate_json", None) or msgspec.json.Decoder(kind, dec_hook=_from_json).decode
    serde: Serde[T] = (_ModelsAsJson if foreign else Serde)("json", _to_sorted_json if is_key else _to_json, decode)
    serde._fields = fields_of(kind)
    return serde


def _uuid_as_text(value: UUID) -> bytes:
    if not isinstance(value, UUID):
        raise TypeError(f"expected a UUID, got {type(value).__name__}")
    return str(value).encode()


def _to_text_or_json(value: Any) -> bytes:
    if isinstance(value, str):
        return value.encode()
    if isinstance(value, UUID):
        return _uuid_as_text(value)
    return value if isinstance(value, bytes) else _to_sorted_json(value)


TEXT: Final[Serde[str]] = Serde("text", str.encode, bytes.decode)
BYTES: Final[Serde[bytes]] = Serde("bytes", _as_bytes, bytes)
INTEGER: Final[Serde[int]] = _number("integer", ">i")
LONG: Final[Serde[int]] = _number("long", ">q")
DOUBLE: Final[Serde[float]] = _number("double", ">d")
UUID_TEXT: Final[Serde[UUID]] = Serde("uuid", _uuid_as_text, lambda data: UUID(data.decode()))
JSON: Final[Serde[Any]] = Serde("json", _to_json, msgspec.json.decode)
"""Writes whatever JSON can hold, and reads it as dicts and lists."""
TEXT_OR_JSON: Final[Serde[Any]] = Serde("text or json", _to_text_or_json, bytes.decode)
"""For output keys of no declared type. Text, UUIDs and bytes are written bare, and the rest as JSON. It reads text."""
