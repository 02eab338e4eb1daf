"""Finds the serde for what the user wrote after `key=` or `value=`."""

from __future__ import annotations

from collections.abc import Hashable
from inspect import isroutine
from typing import Any, Final, TypeAlias, TypeVar
from uuid import UUID

from barnabas.streams.serdes.defaults import keep_as_read
from barnabas.streams.serdes.json_models import described
from barnabas.streams.serdes.plain import BYTES, DOUBLE, JSON, LONG, TEXT, UUID_TEXT, json_of
from barnabas.streams.serdes.python import PYTHON, PYTHON_KEY
from barnabas.streams.serdes.serde import Serde

T = TypeVar("T")
Declared: TypeAlias = type[T] | Serde[T]

_OF_VALUES: Final[dict[object, Serde[Any]]] = {str: TEXT, bytes: BYTES}
_OF_KEYS: Final[dict[object, Serde[Any]]] = {str: TEXT, bytes: BYTES, int: LONG, float: DOUBLE, UUID: UUID_TEXT}


def serde_of(declared: Declared[T] | None, *, is_key: bool = False) -> Serde[T]:
    """`str` is UTF-8, `bytes` stay as they are, `int`, `float` and `UUID` keys are Java's, and the rest is JSON.

    None is the format for stores and internal topics whose type nobody has declared.
    """
    if declared is None:
        return PYTHON_KEY if is_key else PYTHON
    if isinstance(declared, Serde):
        if is_key and declared.name == JSON.name:
            keep_as_read(described(declared._type))
        return declared
    if not _is_type(declared):
        raise TypeError(f"{'key' if is_key else 'value'}={declared!r}: give a type, such as str or a class, or a Serde")
    return (_OF_KEYS if is_key else _OF_VALUES).get(declared) or json_of(declared, is_key=is_key)


def _is_type(declared: object) -> bool:
    if isroutine(declared) or not isinstance(declared, Hashable):
        return False
    return callable(declared) or hasattr(declared, "__args__")
