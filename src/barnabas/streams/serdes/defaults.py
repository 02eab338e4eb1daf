"""What the defaults of a declared type mean for its JSON.

When a dataclass's field is missing in the JSON, msgspec leaves its default to the class's attribute. It then does not
write that field either, so equal objects would give different JSON. So defaults are filled in, except in the classes
of declared keys: a key's bytes have chosen its partition and its row, also if it came inside a value.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Final

import msgspec
from msgspec import NODEFAULT, inspect

_STEADY_FACTORIES: Final = (NODEFAULT, list, dict, set, frozenset, tuple, bytearray)
_COLLECTIONS: Final = frozenset({list, tuple, set, frozenset})
_IN_KEYS: Final[set[type]] = set()


def parts_of(declared: inspect.Type) -> Iterator[Any]:
    """Each type and field in msgspec's description of a type, once."""
    waiting: list[object] = [declared]
    seen: set[int] = set()
    while waiting:
        part = waiting.pop()
        if isinstance(part, tuple):
            waiting += part
        elif isinstance(part, inspect.Type | inspect.Field) and id(part) not in seen:
            seen.add(id(part))
            yield part
            waiting += msgspec.structs.astuple(part)


def reads_alike(declared: inspect.Type) -> bool:
    """Whether equal JSON always gives equal values. A factory or a hook might draw an id, or ask the clock."""
    return not any(
        getattr(part, "default_factory", NODEFAULT) not in _STEADY_FACTORIES
        or any(hasattr(getattr(part, "cls", None), hook) for hook in ("__post_init__", "__attrs_post_init__"))
        for part in parts_of(declared)
    )


def keep_as_read(key: inspect.Type) -> None:
    """From now on, no decoder fills the classes of this key."""
    _IN_KEYS.update(_class_of(part) for part in parts_of(key) if _left_to_class(part))


def omissible(declared: inspect.Type) -> list[str]:
    """The fields that an object's JSON lacks if the JSON that it was read from did."""
    return [f"{_class_of(part).__name__}.{name}" for part in parts_of(declared) for name in _left_to_class(part)]


def with_defaults(declared: inspect.Type, decode: Callable[[bytes], Any]) -> Callable[[bytes], Any]:
    """A decoder whose objects have all their fields themselves."""
    if not _needs_filling(declared):
        return decode
    plans: dict[type, tuple[list[str], set[str]]] = {}
    for part in parts_of(declared):
        if hasattr(part, "fields"):
            _, deeper = plans.setdefault(_class_of(part), (_left_to_class(part), set()))
            deeper.update(field.name for field in part.fields if _needs_filling(field.type))
    assign = object.__setattr__

    def filled(value: Any) -> Any:
        kind = type(value)
        if plan := plans.get(kind):
            for name in () if kind in _IN_KEYS else plan[0]:
                assign(value, name, getattr(value, name))
            for name in plan[1]:
                filled(getattr(value, name))
        elif kind is dict or kind in _COLLECTIONS:
            for item in value.values() if kind is dict else value:
                filled(item)
        return value

    if not isinstance(declared, inspect.DataclassType) or plans[_class_of(declared)][1] or not reads_alike(declared):
        return lambda data: filled(decode(data))
    size = len(declared.fields)
    return lambda data: value if len((value := decode(data)).__dict__) == size else filled(value)


def _needs_filling(declared: inspect.Type) -> bool:
    return any(map(_left_to_class, parts_of(declared)))


def _left_to_class(part: object) -> list[str]:
    if not isinstance(part, inspect.DataclassType):
        return []
    defaults = [field for field in part.fields if field.default is not NODEFAULT]
    return [field.name for field in defaults if getattr(_class_of(part), field.name, NODEFAULT) is field.default]


def _class_of(part: Any) -> Any:
    return getattr(part.cls, "__origin__", part.cls)
