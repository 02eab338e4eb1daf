"""The formats that other programs read and write too: text, bytes, JSON, and Java's numbers."""

from __future__ import annotations

import re
import struct
from collections import deque
from collections.abc import Callable
from fractions import Fraction
from functools import cached_property, partial
from typing import Any, Final, TypeVar
from uuid import UUID

import msgspec
import msgspec.inspect

from barnabas.client.schemas.typed.misfit import BAD_VALUE, Misfit
from barnabas.net.real_time import real_class, unfrozen
from barnabas.streams.serdes.defaults import keep_as_read, parts_of, reads_alike, with_defaults
from barnabas.streams.serdes.fields import fields_of
from barnabas.streams.serdes.json_losses import check_finite, check_kept, is_equal, is_one_way
from barnabas.streams.serdes.json_shortcut import Encode, with_shortcut
from barnabas.streams.serdes.python import PYTHON
from barnabas.streams.serdes.serde import Serde

T = TypeVar("T")

_STARS: Final = b'"**********"'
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
_to_msgpack: Final = msgspec.msgpack.Encoder(enc_hook=_as_json).encode
_find_nan_or_infinity: Final = re.compile(rb"\xcb[\x7f\xff][\xf0-\xff]").search


def _is_model(kind: object) -> bool:
    return hasattr(kind, "model_validate_json")


def _from_json(kind: Any, plain: Any) -> Any:
    if _is_model(kind):
        return kind.model_validate_json(_to_json(plain))  # a strict model takes dates and the like only from JSON
    if real_class(kind) is not kind:
        return msgspec.convert(plain, real_class(kind))
    return Fraction(str(plain)) if kind is Fraction else plain


def _foreign_classes(declared: msgspec.inspect.Type) -> set[type]:
    """The classes that msgspec does not know, in its description of a type."""
    found = {part.cls for part in parts_of(declared) if isinstance(part, msgspec.inspect.CustomType)}
    return {kind for kind in found if real_class(kind) is kind}


def _finite(write: Encode) -> Encode:
    """JSON has null for NaN and infinity. MessagePack keeps them, and is searched much faster than the value."""

    def encode(value: Any) -> bytes:
        data = write(value)
        if data.find(_STARS) >= 0:
            is_one_way(value)  # refuses a secret without a serializer
        try:
            if data.find(b"null") < 0 or not _find_nan_or_infinity(_to_msgpack(value)):
                return data
        except OverflowError:  # an integer beyond 64 bits
            pass
        check_finite(_to_builtins(value))
        return data

    return encode


_to_finite_json: Final = _finite(_to_json)
_to_finite_key: Final = _finite(_to_sorted_json)


class _CheckedJson(Serde[T]):
    """Writes only what the declared type reads back."""

    def __init__(self, declared: msgspec.inspect.Type, write: Encode, decode: Callable[[bytes], T]) -> None:
        super().__init__("json", with_shortcut(declared, write, self._read_back), decode)
        self._declared: Final = declared
        self._write: Final = write

    def for_store(self, *, is_key: bool) -> Serde[Any]:
        return self._for_look_ups if is_key else self

    def encode_test_input(self, value: Any) -> bytes:
        """It may be bad on purpose, but an object of the declared class must not turn into another."""
        is_declared = type(value) is getattr(self._declared, "cls", None)
        return self._for_look_ups.encode(value) if is_declared else self._write(value)

    @cached_property
    def _for_look_ups(self) -> Serde[T]:
        """A look-up may ask for a key that no record could have."""
        careful = partial(self._read_back, must_fit=False)
        serde = Serde("json", with_shortcut(self._declared, self._write, careful), self.decode)
        serde._fields, serde._type = self._fields, self._type
        return serde

    def _read_back(self, value: Any, *, must_fit: bool = True) -> bytes:
        data = self._write(value)
        try:
            arrived = self.decode(data)
        except (msgspec.ValidationError, *BAD_VALUE) as error:
            _to_finite_json(value)
            if is_one_way(value) or not must_fit:
                return data
            raise Misfit(f"the declared type could not read it back: {error}") from error
        if not is_equal(value, arrived):
            _to_finite_json(value)
            check_kept(value, arrived, [self._declared])
        return data


class _ModelsAsJson(_CheckedJson[T]):
    """A model's JSON may not lead back to it: it hides secrets and excluded fields, and validators would run twice."""

    def for_store(self, *, is_key: bool) -> Serde[Any]:
        return self._for_look_ups if is_key else PYTHON


def json_of(kind: type[T], *, is_key: bool = False) -> Serde[T]:
    """JSON that is checked against a type: a dataclass, a Struct, a Pydantic model, `list[int]` and so on.

    In keys, dicts and sets are sorted, so that equal keys have equal bytes.
    """
    declared = msgspec.inspect.type_info(kind)
    foreign = _foreign_classes(declared) - {object, Fraction}
    if unknown := sorted(one.__qualname__ for one in foreign if not _is_model(one)):
        raise TypeError(f"JSON cannot be read as the class {unknown[0]}: make it a dataclass, or give a Serde")
    decode = getattr(kind, "model_validate_json", None) or msgspec.json.Decoder(kind, dec_hook=_from_json).decode
    if is_key:
        keep_as_read(declared)
    else:
        decode = with_defaults(declared, decode)
    serde: Serde[T]
    if declared in _UNTYPED:
        serde = Serde("json", _to_finite_key if is_key else _to_finite_json, decode)
    else:
        serde = (_ModelsAsJson if foreign else _CheckedJson)(declared, _to_sorted_json if is_key else _to_json, decode)
    serde._fields, serde._type = fields_of(kind), kind
    serde._reads_alike = not foreign and reads_alike(declared)
    return serde


def unchecked(serde: Serde[T]) -> Serde[T]:
    """The same format, but it also writes values that do not fit the declared type."""
    return Serde(serde.name, serde.encode_test_input, serde.decode) if isinstance(serde, _CheckedJson) else serde


def _uuid_as_text(value: UUID) -> bytes:
    if not isinstance(value, UUID):
        raise TypeError(f"expected a UUID, got {type(value).__name__}")
    return str(value).encode()


def _to_text_or_json(value: Any) -> bytes:
    if isinstance(value, str):
        return value.encode()
    if isinstance(value, UUID):
        return _uuid_as_text(value)
    return value if isinstance(value, bytes) else _to_finite_key(value)


TEXT: Final[Serde[str]] = Serde("text", str.encode, bytes.decode)
BYTES: Final[Serde[bytes]] = Serde("bytes", _as_bytes, bytes)
INTEGER: Final[Serde[int]] = _number("integer", ">i")
LONG: Final[Serde[int]] = _number("long", ">q")
DOUBLE: Final[Serde[float]] = _number("double", ">d")
UUID_TEXT: Final[Serde[UUID]] = Serde("uuid", _uuid_as_text, lambda data: UUID(data.decode()))
JSON: Final[Serde[Any]] = Serde("json", _to_finite_json, msgspec.json.decode)
"""Writes whatever JSON can hold, and reads it as dicts and lists."""
TEXT_OR_JSON: Final[Serde[Any]] = Serde("text or json", _to_text_or_json, bytes.decode)
"""For output keys of no declared type. Text, UUIDs and bytes are written bare, and the rest as JSON. It reads text."""
