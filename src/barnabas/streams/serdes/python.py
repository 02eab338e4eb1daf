"""The format of stores and internal topics whose type nobody has declared. It gives back the same Python types.

A value is MessagePack. Types that MessagePack lacks are extensions, each with a number from `_EXTENSIONS` that must
never change. An object is the name of its class, its module, and its fields by name. A Pydantic model then names the
fields that were not set.

A key that is text is plain UTF-8, so that it lands on the same partition as in Java. Other keys begin with a byte that
UTF-8 never uses. Equal keys must have equal bytes in every process: they name no module, and their dicts are sorted.
"""

from __future__ import annotations

from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from fractions import Fraction
from typing import Any, Final, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

from msgspec import UNSET, UnsetType, msgpack

from barnabas.net.real_time import real_class, unfrozen
from barnabas.streams.serdes import classes
from barnabas.streams.serdes.serde import Serde

_pack: Final = msgpack.Encoder().encode
_NATIVE: Final = frozenset({type(None), bool, float, str, bytes})
_SIGN: Final = 1 << 63
_INTEGER_KEY: Final = b"\xfe"
_OTHER_KEY: Final = b"\xff"


class _Extension(NamedTuple):
    code: int
    take_apart: Callable[[Any], Any]
    put_together: Callable[[Any], Any]


def _pairs(mapping: dict[Any, Any]) -> list[list[Any]]:
    return [[key, value] for key, value in mapping.items()]


def _datetime(parts: list[Any]) -> datetime:
    text, zone, fold = parts
    moment = datetime.fromisoformat(text)
    return moment.replace(fold=fold) if zone is None else moment.astimezone(ZoneInfo(zone))


_FACTORIES: Final = {kind.__name__: kind for kind in (int, float, str, list, set, dict, Decimal, Counter, deque)}


def _factory_and_pairs(mapping: defaultdict[Any, Any]) -> list[Any]:
    if mapping.default_factory not in _FACTORIES.values():
        raise TypeError(f"a defaultdict can be stored only if its factory is one of {', '.join(_FACTORIES)}")
    return [mapping.default_factory.__name__, _pairs(mapping)]  # type: ignore[union-attr]  # it is not None


_OBJECT: Final = 0
_EXTENSIONS: Final[dict[type, _Extension]] = {
    tuple: _Extension(1, list, tuple),
    set: _Extension(2, list, set),
    frozenset: _Extension(3, list, frozenset),
    dict: _Extension(4, _pairs, dict),
    int: _Extension(5, hex, lambda text: int(text, 16)),
    Decimal: _Extension(6, str, Decimal),
    real_class(datetime): _Extension(
        7, lambda at: [at.isoformat(), getattr(at.tzinfo, "key", None), at.fold], _datetime
    ),
    real_class(date): _Extension(8, date.isoformat, real_class(date).fromisoformat),
    time: _Extension(9, time.isoformat, time.fromisoformat),
    timedelta: _Extension(10, lambda span: [span.days, span.seconds, span.microseconds], lambda it: timedelta(*it)),
    UUID: _Extension(11, lambda id: id.bytes, lambda data: UUID(bytes=data)),
    bytearray: _Extension(12, bytes, bytearray),
    deque: _Extension(13, lambda queue: [list(queue), queue.maxlen], lambda parts: deque(*parts)),
    Counter: _Extension(14, _pairs, lambda pairs: Counter(dict(pairs))),
    OrderedDict: _Extension(15, _pairs, OrderedDict),
    defaultdict: _Extension(16, _factory_and_pairs, lambda parts: defaultdict(_FACTORIES[parts[0]], parts[1])),
    Fraction: _Extension(17, lambda ratio: [ratio.numerator, ratio.denominator], lambda parts: Fraction(*parts)),
    complex: _Extension(18, lambda number: [number.real, number.imag], lambda parts: complex(*parts)),
    UnsetType: _Extension(19, lambda _: None, lambda _: UNSET),
}
_PUT_TOGETHER: Final = {extension.code: extension.put_together for extension in _EXTENSIONS.values()}


def _packable(value: Any, is_key: bool) -> Any:
    """The value, with an extension in the place of everything that MessagePack would not give back as it was."""
    kind: type = type(value)
    if kind in _NATIVE or (kind is int and -_SIGN <= value < _SIGN):
        return value
    if kind is list:
        return [item if type(item) in _NATIVE else _packable(item, is_key) for item in value]
    if kind is dict and not is_key and all(type(name) is str for name in value):
        return _packable_fields(value, is_key)
    if extension := _EXTENSIONS.get(kind):
        parts = _packable(extension.take_apart(value), is_key)
        if is_key and kind in (set, frozenset, dict, Counter):
            parts.sort(key=_pack)
        return msgpack.Ext(extension.code, _pack(parts))
    if shape := classes.shape_of(kind):
        module = "" if is_key else kind.__module__
        fields = _packable_fields(shape.take_apart(value), is_key)
        classes.remember(kind, module, fields)
        unset = () if is_key or shape.given is None else sorted(fields.keys() - shape.given(value))
        return msgpack.Ext(_OBJECT, _pack((kind.__qualname__, module, fields, *unset)))
    if real_class(kind) is not kind:
        return _packable(unfrozen(value), is_key)
    raise TypeError(f"a {kind.__qualname__} cannot be stored as it is: make it a dataclass, or give a Serde for it")


def _packable_fields(fields: dict[str, Any], is_key: bool) -> dict[str, Any]:
    return {name: item if type(item) in _NATIVE else _packable(item, is_key) for name, item in fields.items()}


def _from_extension(code: int, data: memoryview) -> Any:
    if code == _OBJECT:
        name, module, fields, *unset = _unpack(data)
        shape = classes.shape_of(classes.find(name, module, fields))
        assert shape is not None
        value = shape.put_together(fields)
        if unset and shape.given is not None:
            shape.given(value).difference_update(unset)
        return value
    if code not in _PUT_TOGETHER:
        raise ValueError(f"the data holds a type with the unknown number {code}")
    return _PUT_TOGETHER[code](_unpack(data))


_unpack: Final[Callable[[bytes | memoryview], Any]] = msgpack.Decoder(ext_hook=_from_extension).decode


def _encode_value(value: Any) -> bytes:
    if type(value) is int and -_SIGN <= value < _SIGN:  # counts and sums save a call
        return _pack(value)
    return _pack(_packable(value, False))


def _encode_key(key: Any) -> bytes:
    if type(key) is str:
        return key.encode()
    if type(key) is int and -_SIGN <= key < _SIGN:
        return _INTEGER_KEY + (key + _SIGN).to_bytes(8)  # these bytes sort like the numbers
    return _OTHER_KEY + _pack(_packable(key, True))


def _decode_key(data: bytes) -> Any:
    if data < _INTEGER_KEY:
        return data.decode()
    return int.from_bytes(data[1:]) - _SIGN if data < _OTHER_KEY else _unpack(data[1:])


PYTHON: Final[Serde[Any]] = Serde("python", _encode_value, _unpack)
PYTHON_KEY: Final[Serde[Any]] = Serde("python key", _encode_key, _decode_key)
