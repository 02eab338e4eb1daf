"""Finds what a value has lost on its way through JSON. The checks raise Misfit, with the field's path."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from math import isfinite
from typing import Any, Final

from msgspec import inspect, json

from barnabas.client.schemas.typed.classes import MISSING, state_of
from barnabas.client.schemas.typed.misfit import Misfit
from barnabas.streams.serdes.json_models import field_types, one_way_fields, renamed_fields

_COLLECTIONS: Final = frozenset({dict, list, tuple})
_ANY: Final = inspect.multi_type_info([Any, object])
_CHANGED: Final = (
    "it would be read back changed: declare its exact type, give a secret a serializer, and convert nothing in"
    " __post_init__ or a validator. If a topic's readers have other classes, write it with serdes.JSON"
)


def check_finite(plain: Any) -> None:
    """`plain` is made of builtin types."""
    if type(plain) in _COLLECTIONS:
        for name, part in plain.items() if type(plain) is dict else enumerate(plain):
            if type(part) in _COLLECTIONS or (type(part) is float and not isfinite(part)):
                try:
                    check_finite(part)
                except Misfit as error:
                    raise error.inside(str(name)) from None
    elif type(plain) is float and not isfinite(plain):
        raise Misfit(f"JSON cannot hold {plain}: use None, or another format")


def is_equal(sent: Any, arrived: Any) -> bool:
    try:
        return bool(sent == arrived)
    except (ValueError, AttributeError):  # a field holds a NumPy array, or was never set
        return False


def check_kept(sent: Any, arrived: Any, declared: list[inspect.Type]) -> None:
    """A part may take a class that was declared for it, as when a tuple becomes a list or a dict an object."""
    if is_equal(sent, arrived):
        return
    if arrived is MISSING or (type(sent) is not type(arrived) and all(each in _ANY for each in _members(declared))):
        raise Misfit(_CHANGED)
    before, after = _parts(sent), _parts(arrived)
    if before is None or after is None:
        is_alike = type(sent) is type(arrived) or {type(sent), type(arrived)} == {int, float}
        if _is_secret(sent) or (is_alike and _text(sent) != _text(arrived)):
            raise Misfit(_CHANGED)
    elif _form(sent) == _form(arrived):
        if any(isinstance(each, inspect.DictType) and each.key_type not in _ANY for each in _members(declared)):
            before, after = ({_text(name): part for name, part in each.items()} for each in (before, after))
        for name, part in before.items():
            try:
                if name in renamed_fields(sent.__class__):
                    is_one_way(part)
                else:
                    check_kept(part, after.get(name, MISSING), [*_types_at(name, declared)])
            except Misfit as error:
                raise error.inside(str(name)) from None
        if type(sent) is type(arrived) and len(after) > len(before) + len(renamed_fields(sent.__class__)):
            raise Misfit("it would be read back with more items: convert nothing in __post_init__")


def is_one_way(value: Any) -> bool:
    """Whether it holds a model that is not meant to read its own JSON. Even that must not write stars for a secret."""
    if _is_secret(value):
        raise Misfit("a secret would be written as stars: give it a serializer, or exclude it")
    found = bool(one_way_fields(value.__class__) or renamed_fields(value.__class__))
    for name, part in (_parts(value) or {}).items():
        try:
            found |= is_one_way(part)
        except Misfit as error:
            raise error.inside(str(name)) from None
    return found


def _is_secret(value: Any) -> bool:
    if isinstance(value, set | frozenset | deque):
        return any(map(_is_secret, value))
    return hasattr(value, "get_secret_value")


def _text(value: Any) -> str:
    return json.encode(value, enc_hook=str).decode().removeprefix('"').removesuffix('"')


def _members(declared: Iterable[inspect.Type]) -> Iterator[inspect.Type]:
    for each in declared:
        if isinstance(each, inspect.Metadata | inspect.UnionType):
            yield from _members([each.type] if isinstance(each, inspect.Metadata) else each.types)
        elif not isinstance(each, inspect.NoneType):
            yield each


def _types_at(name: Any, declared: list[inspect.Type]) -> Iterator[inspect.Type]:
    """What is declared for the part with this name or index."""
    for each in _members(declared):
        match each:
            case inspect.CollectionType(item_type=inner) | inspect.DictType(value_type=inner):
                yield inner
            case inspect.TupleType():
                yield from (inner for at, inner in enumerate(each.item_types) if at == name)
            case inspect.CustomType():
                yield field_types(each.cls).get(name, inspect.AnyType())
            case _:
                yield from (one.type for at, one in enumerate(getattr(each, "fields", ())) if name in (at, one.name))


def _form(value: Any) -> tuple[bool, bool]:
    return isinstance(value, Mapping), isinstance(value, list | tuple)


def _parts(value: Any) -> Mapping[Any, Any] | None:
    if isinstance(value, list | tuple):
        return dict(enumerate(value))
    if isinstance(value, Mapping):
        return value
    state = state_of(value)
    skipped = one_way_fields(value.__class__).union(getattr(value, "__private_attributes__", ()))
    return state and {name: part for name, part in state.items() if name not in skipped}
