"""Takes the user's objects apart into fields, and puts them together again from the name of their class.

A name in the data can only choose among the data classes that the program has already defined. Nothing is imported.
A dataclass is rebuilt without its `__init__`, so that its fields come back exactly as they were stored.
"""

from __future__ import annotations

import dataclasses
import enum
import logging
from collections.abc import Callable, Iterator
from functools import cache, cached_property
from typing import Any, Final, NamedTuple

import msgspec

log: Final = logging.getLogger("barnabas.streams")

Fields = dict[str, Any]

_MADE_FROM_TEXT: Final = frozenset(
    {
        "ipaddress._IPAddressBase",
        "pathlib.PurePath",
        "pathlib._local.PurePath",
        "pydantic.networks._BaseUrl",
        "pydantic.networks._BaseMultiHostUrl",
    }
)


class Shape(NamedTuple):
    """How to convert the objects of one class."""

    take_apart: Callable[[Any], Fields]
    put_together: Callable[[Fields], Any]
    given: Callable[[Any], set[str]] | None = None
    """The object's own set of the fields that were given and are no defaults, if it keeps one."""


_known: Final[dict[tuple[str, str | tuple[str, ...]], type]] = {}
"""The classes that have been written or found, by name and module. Keys name no module, so their fields stand in."""


def remember(kind: type, module: str, fields: Fields) -> None:
    """Let `find` prefer the class that was written last, if the program defines one name several times."""
    _known[kind.__qualname__, module or tuple(fields)] = kind


def find(name: str, module: str, fields: Fields) -> type:
    """The class of this name. `module` and `fields` only decide between several, since a script may become a module."""
    label = name, module or tuple(fields)
    if label not in _known:
        found = {kind for kind in _subclasses(object) if kind.__qualname__ == name and shape_of(kind)}
        found = {kind for kind in found if kind.__module__ == module} or found
        found = {kind for kind in found if fields.keys() <= _annotated(kind)} or found
        found = {kind for kind in found if not module and fields.keys() == _annotated(kind)} or found
        if not found:
            raise ValueError(f"the data holds a {name}, and the program has defined no such class")
        if len(modules := sorted({kind.__module__ for kind in found})) > 1:
            raise ValueError(f"the data holds a {name}, which {' and '.join(modules)} define: declare the type")
        # `dataclass(slots=True)` replaces the class that it decorates, which lingers until it is collected.
        _known[label] = max(found, key=lambda kind: "__slots__" in vars(kind))
    return _known[label]


def _subclasses(base: type) -> Iterator[type]:
    below: list[type] = type.__subclasses__(base)
    for kind in below:
        yield kind
        yield from _subclasses(kind)


def _annotated(kind: type) -> set[str]:
    return {name for base in kind.__mro__ for name in getattr(base, "__annotations__", ())}


@cache
def shape_of(kind: Any) -> Shape | None:
    """None if this is not a class of plain data."""
    if issubclass(kind, enum.Enum):
        return Shape(lambda member: {"value": member.value}, lambda fields: kind(fields["value"]))
    if dataclasses.is_dataclass(kind):
        return _of_dataclass(kind)
    if issubclass(kind, msgspec.Struct):
        return _of_struct(kind)
    return _by_name_of_base(kind)


def _by_name_of_base(kind: Any) -> Shape | None:
    """Names spare us the import of libraries that the program may not have."""
    bases = {f"{base.__module__}.{base.__name__}" for base in kind.__mro__}
    if "builtins.tuple" in bases and hasattr(kind, "_fields"):
        return _by_keywords(kind._fields, kind)
    if "pydantic.main.BaseModel" in bases:
        return _of_model(kind)
    if "pydantic.types._SecretBase" in bases:
        return Shape(lambda secret: {"value": secret.get_secret_value()}, lambda fields: kind(fields["value"]))
    if bases & _MADE_FROM_TEXT:
        return Shape(lambda value: {"text": str(value)}, lambda fields: kind(fields["text"]))
    if "google.protobuf.message.Message" in bases:
        return Shape(
            lambda message: {"bytes": message.SerializeToString(deterministic=True)},
            lambda fields: kind.FromString(fields["bytes"]),
        )
    return None


def _reader(names: tuple[str, ...], attributes: str = "__dict__") -> Callable[[Any], Fields]:
    known = {*names, "__orig_class__"}

    def read(value: Any) -> Fields:
        if (others := getattr(value, attributes, None)) and not known.issuperset(others):
            for name in sorted(others.keys() - known):
                if not isinstance(getattr(type(value), name, None), cached_property):
                    log.warning("%s.%s is not stored. To keep it, declare it as a field", type(value).__name__, name)
            known.update(others)
        return {name: getattr(value, name) for name in names}

    return read


def _by_keywords(names: tuple[str, ...], make: Callable[..., Any]) -> Shape:
    return Shape(_reader(names), lambda fields: make(**{name: fields[name] for name in names if name in fields}))


def _of_struct(kind: Any) -> Shape:
    shape = _by_keywords(kind.__struct_fields__, kind)

    def put_together(fields: Fields) -> Any:
        """msgspec makes no Struct without its `__post_init__`, which may convert a field a second time."""
        value = shape.put_together(fields)
        for name in fields.keys() & kind.__struct_fields__:
            msgspec.structs.force_setattr(value, name, fields[name])
        return value

    return Shape(shape.take_apart, put_together) if hasattr(kind, "__post_init__") else shape


def _lacks(kind: type, field: str) -> ValueError:
    return ValueError(f"the stored {kind.__qualname__} has no field {field!r}: give the field a default")


def _of_model(kind: Any) -> Shape:
    declared = _reader(tuple(kind.model_fields), "__pydantic_private__")
    required = {name for name, field in kind.model_fields.items() if field.is_required()}

    def put_together(fields: Fields) -> Any:
        if missing := required - fields.keys():
            raise _lacks(kind, min(missing))
        return kind.model_construct(**fields)  # it drops unknown fields, unless the model allows extra ones

    return Shape(
        lambda model: declared(model) | (model.model_extra or {}), put_together, lambda model: model.model_fields_set
    )


def _of_dataclass(kind: Any) -> Shape:
    declared = {field.name: field for field in dataclasses.fields(kind)}

    def default(field: dataclasses.Field[Any]) -> Any:
        if field.default is not dataclasses.MISSING:
            return field.default
        if field.default_factory is not dataclasses.MISSING:
            return field.default_factory()
        raise _lacks(kind, field.name)

    def put_together(fields: Fields) -> Any:
        value = object.__new__(kind)
        for name, field in declared.items():
            object.__setattr__(value, name, fields[name] if name in fields else default(field))
        return value

    return Shape(_reader(tuple(declared)), put_together)
