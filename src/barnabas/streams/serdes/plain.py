"""The formats that other programs read and write too: text, bytes, JSON, and Java's numbers."""

from __future__ import annotations

import struct
from collections import deque
from collections.abc import Callable, Iterator
from fractions import Fraction
from functools import partial
from typing import Any, Final, TypeVar
from uuid import UUID

import msgspec
import msgspec.inspect

from barnabas.client.schemas.typed.misfit import Misfit
from barnabas.net.real_time import real_class, unfrozen
from barnabas.streams.serdes.fields import fields_of
from barnabas.streams.serdes.json_losses import check_finite, check_kept
from barnabas.streams.serdes.json_shortcut import with_shortcut
from barnabas.streams.serdes.python import PYTHON
from barnabas.streams.serdes.serde import Serde

T = TypeVar("T")

_UNTYPED: Final = msgspec.inspect.multi_type_info([Any, object, dict, list, dict[str, Any]])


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
_to_builtins: Final = partial(msgspec.to_builtins, builtin_types=[msgspec.Raw], enc_hook=_as_json)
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


def _to_finite_json(value: Any) -> bytes:
    plain = _as_json(value) if hasattr(value, "model_dump") else _to_builtins(value)
    data = _to_json(plain)
    if data.find(b"null") >= 0:
        check_finite(plain)
    return data


def _to_readable_json(decode: Callable[[bytes], Any], is_stored: bool, value: Any) -> bytes:
    data = _to_json(value)
    try:
        arrived = decode(data)
    except msgspec.ValidationError as error:
        _to_finite_json(value)
        raise Misfit(f"the declared type could not read it back: {error}") from error
    if arrived != value:
        _to_finite_json(value)
        if is_stored:
            check_kept(value, arrived, _to_json)
    return data


class _CheckedJson(Serde[T]):
    """A topic's JSON must hold the whole value and fit the type. Its readers may have other classes.

    A store is read by this type alone, so there the value must also come back.
    """

    def __init__(self, kind: type[T], decode: Callable[[bytes], T], *, is_stored: bool) -> None:
        declared, careful = msgspec.inspect.type_info(kind), partial(_to_readable_json, decode, is_stored)
        super().__init__("json", with_shortcut(declared, _to_json, careful, trusts_hooks=not is_stored), decode)
        self._fields = fields_of(kind)
        self._stored: Final[Serde[T]] = self if is_stored else _CheckedJson(kind, decode, is_stored=True)

    def for_store(self, *, is_key: bool) -> Serde[Any]:
        return unchecked(self) if is_key else self._stored


class _ModelsAsJson(Serde[T]):
    """A model's JSON may not lead back to it: it hides secrets and excluded fields, and validators would run twice."""

    def for_store(self, *, is_key: bool) -> Serde[Any]:
        return self if is_key else PYTHON


def json_of(kind: type[T], *, is_key: bool = False) -> Serde[T]:
    """JSON that is checked against a type: a dataclass, a Struct, a Pydantic model, `list[int]` and so on.

    In keys, dicts and sets are sorted, so that equal keys have equal bytes.
    """
    declared = msgspec.inspect.type_info(kind)
    foreign = set(_foreign_classes(declared, set())) - {object, Fraction}
    if unknown := sorted(one.__qualname__ for one in foreign if not _is_model(one)):
        raise TypeError(f"JSON cannot be read as the class {unknown[0]}: make it a dataclass, or give a Serde")
    decode = getattr(kind, "model_validate_json", None) or msgspec.json.Decoder(kind, dec_hook=_from_json).decode
    serde: Serde[T]
    if foreign:
        serde = _ModelsAsJson("json", _to_sorted_json if is_key else _to_finite_json, decode)
    elif is_key or declared in _UNTYPED:  # a look-up may ask for a key that no record could have
        serde = Serde("json", _to_sorted_json if is_key else _to_json, decode)
    else:
        return _CheckedJson(kind, decode, is_stored=False)
    serde._fields = fields_of(kind)
    return serde


def unchecked(serde: Serde[T]) -> Serde[T]:
    """The same format, but it also writes values that do not fit the declared type."""
    return Serde(serde.name, _to_json, serde.decode) if isinstance(serde, _CheckedJson) else serde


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
