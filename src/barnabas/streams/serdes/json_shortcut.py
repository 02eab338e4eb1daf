"""Compiles a function that recognises the values which JSON is sure to keep, without reading them back."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from keyword import iskeyword
from types import NoneType
from typing import Any, Final, TypeAlias
from uuid import UUID

from msgspec import inspect

from barnabas.client.schemas.typed.pydantic_hooks import has_validators
from barnabas.net.real_time import real_class
from barnabas.streams.serdes.json_models import field_types

Encode: TypeAlias = Callable[[Any], bytes]

_KEPT: Final[list[type]] = [str, int, bool, NoneType, bytes, datetime, date, time, timedelta, Decimal, UUID]
_SCALARS: Final = [(inspect.type_info(kind), kind) for kind in map(real_class, _KEPT)]
_COLLECTIONS: Final[dict[type, type]] = {
    inspect.ListType: list,
    inspect.SetType: set,
    inspect.FrozenSetType: frozenset,
    inspect.VarTupleType: tuple,
}
_UNDECLARED: Final = inspect.type_info(str | int | float | bool | None)
_DEEPEST: Final = 8
_MAX_NAMES: Final = 500
"""Classes that refer to each other have endless paths."""
_GIVE_UP: Final = "return careful(v0)"


def with_shortcut(declared: inspect.Type, quick: Encode, careful: Encode) -> Encode:
    """`quick` gets the values whose parts have exactly the declared classes, and `careful` the rest.

    Objects with a `__post_init__` or a validator go to `careful` too.
    """
    writer = _Writer()
    lines = ["def encode(v0):", *writer.check(declared, "v0", 0), " return quick(v0)"]
    names: dict[str, Any] = {**writer.names, "quick": quick, "careful": careful}
    exec("\n".join(lines), names)
    encode: Encode = names["encode"]
    return encode


class _Writer:
    def __init__(self) -> None:
        self.names: Final[dict[str, object]] = {}

    def check(self, declared: inspect.Type, source: str, depth: int) -> list[str]:
        """Indented statements that give up unless the expression `source` has this type."""
        it = f"v{depth}"
        lines, word = [] if source == it else [f"{it} = {source}"], "if"
        if depth < _DEEPEST and len(self.names) < _MAX_NAMES:
            for test, body in self._cases(declared, it, depth + 1):
                lines += [f"{word} {test}:", *(body or [" pass"])]
                word = "elif"
        return _indented([*lines, _GIVE_UP if word == "if" else f"else: {_GIVE_UP}"])

    def _cases(self, declared: inspect.Type, it: str, depth: int) -> Iterator[tuple[str, list[str]]]:
        """Each test that the variable `it` may pass, with the checks of its parts."""
        match declared:
            case inspect.AnyType():
                yield from self._cases(_UNDECLARED, it, depth)
            case inspect.Metadata():
                yield from self._cases(declared.type, it, depth)
            case inspect.UnionType():
                for member in declared.types:
                    yield from self._cases(member, it, depth)
            case inspect.FloatType() if declared == inspect.FloatType():
                yield f"type({it}) is float and {it} - {it} == 0.0 or type({it}) is int and abs({it}) < 2**53", []
            case inspect.EnumType():
                yield self._is(it, declared.cls), []
            case inspect.LiteralType():
                yield f"type({it}) in (str, int) and {it} in {self._name(frozenset(declared.values))}", []
            case inspect.CollectionType(min_length=None, max_length=None) if type(declared) in _COLLECTIONS:
                yield self._is(it, _COLLECTIONS[type(declared)]), self._each(declared.item_type, it, depth)
            case inspect.DictType(min_length=None, max_length=None):
                key = inspect.StrType() if declared.key_type == inspect.AnyType() else declared.key_type
                values = self._each(declared.value_type, f"{it}.values()", depth)
                yield self._is(it, dict), self._each(key, it, depth) + values
            case inspect.StructType() | inspect.DataclassType() | inspect.NamedTupleType() if self._is_plain(declared):
                parts = {f"{it}.{each.name}": each.type for each in declared.fields}
                yield self._is(it, declared.cls), self._all(parts, depth)
            case inspect.CustomType(cls=model) if _is_plain_model(model):
                parts = {f"{it}.__dict__.get({name!r}, ...)": each for name, each in field_types(model).items()}
                yield f"{self._is(it, model)} and not {it}.__pydantic_extra__", self._all(parts, depth)
            case inspect.TypedDictType():
                parts = {f"{it}.get({each.name!r}, ...)": each.type for each in declared.fields}
                yield f"type({it}) is dict and len({it}) == {len(parts)}", self._all(parts, depth)
            case inspect.TupleType():
                parts = {f"{it}[{at}]": each for at, each in enumerate(declared.item_types)}
                yield f"type({it}) is tuple and len({it}) == {len(parts)}", self._all(parts, depth)
            case _:
                yield from ((self._is(it, kind), []) for info, kind in _SCALARS if info == declared)

    def _all(self, parts: dict[str, inspect.Type], depth: int) -> list[str]:
        return [line for source, declared in parts.items() for line in self.check(declared, source, depth)]

    def _each(self, declared: inspect.Type, items: str, depth: int) -> list[str]:
        return _indented([f"for v{depth} in {items}:", *self.check(declared, f"v{depth}", depth)])

    def _is_plain(self, record: Any) -> bool:
        has_hook = hasattr(record.cls, "__post_init__") or hasattr(record.cls, "__attrs_post_init__")
        are_names = all(each.name.isidentifier() and not iskeyword(each.name) for each in record.fields)
        return are_names and not has_hook

    def _is(self, it: str, kind: Any) -> str:
        return f"type({it}) is {self._name(getattr(kind, '__origin__', kind))}"

    def _name(self, constant: object) -> str:
        self.names[name := f"c{len(self.names)}"] = constant
        return name


def _is_plain_model(kind: type) -> bool:
    return getattr(kind, "__pydantic_complete__", False) and not has_validators(kind)


def _indented(lines: list[str]) -> list[str]:
    return [f" {line}" for line in lines]
