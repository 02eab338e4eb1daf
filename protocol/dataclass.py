"""A `dataclass` like the standard library's, for classes that many processes import at start-up.

The standard decorator compiles six methods per class at import time. That would take a third of a node's start-up, and
most of these methods are never called. Here each method is compiled on first use. Frozen objects are also created in
half the time, because their slots are filled without `object.__setattr__`.
"""

from __future__ import annotations

import dataclasses
import sys
from collections.abc import Callable, Sequence
from dataclasses import MISSING, Field, FrozenInstanceError
from functools import cache, partial
from reprlib import recursive_repr
from typing import TYPE_CHECKING, Any, Final, Literal

Write = Callable[[Any], Callable[..., Any]]
"""Returns a method for the class that it gets."""
_FILLED: Final = 20
"""The number of objects of a class that are created before its `__init__` is compiled."""
_FIELD: Final = vars(dataclasses)["_FIELD"]
_ORDER: Final = {"__lt__": "<", "__le__": "<=", "__gt__": ">", "__ge__": ">="}


def _dataclass(
    *, slots: Literal[True], frozen: bool = False, kw_only: bool = False, eq: bool = True, order: bool = False
) -> Callable[[Any], Any]:
    """The decorator. All its classes have slots."""
    methods: dict[str, Write] = {"__init__": _init, "__repr__": _repr}
    if eq:
        methods["__eq__"] = _comparison("==")
    if order:
        methods |= {name: _comparison(sign) for name, sign in _ORDER.items()}
    if frozen:
        methods |= {"__setattr__": _setattr, "__delattr__": _delattr}
    if frozen and eq:
        methods["__hash__"] = _hash

    def decorate(cls: Any) -> Any:
        own = vars(cls)
        made = _with_slots(cls, _fields_of(cls, kw_only))
        made.__dataclass_params__ = _standard(frozen).__dataclass_params__
        if hasattr(_standard(frozen), "__replace__"):
            made.__replace__ = _standard(frozen).__replace__
        for name, write in methods.items():
            if own.get(name) is None:
                setattr(made, name, (_Init if name == "__init__" else _Method)(made, name, write))
        if frozen:
            made.__getstate__, made.__setstate__ = _get_state, _set_state
        elif eq and "__hash__" not in own:
            made.__hash__ = None
        return made

    return decorate


@cache
def _standard(frozen: bool) -> Any:
    """An empty standard dataclass. The standard functions expect our classes to have its other attributes too."""
    return dataclasses.dataclass(frozen=frozen)(type("Standard", (), {}))


def _fields_of(cls: Any, kw_only: bool) -> dict[str, Field[Any]]:
    """The inherited and own fields of the class. The standard decorator finds the same, but several times slower."""
    fields: dict[str, Field[Any]] = {}
    for base in cls.__mro__[-1:0:-1]:
        fields |= getattr(base, "__dataclass_fields__", {})
    for name, annotation in cls.__annotations__.items():
        if annotation.startswith("ClassVar"):
            continue
        given = vars(cls).get(name, MISSING)
        if given.__class__.__hash__ is None:
            raise ValueError(f"mutable default {type(given)} for field {name} is not allowed: use default_factory")
        field: Any = given if isinstance(given, Field) else dataclasses.field(default=given)
        field.name, field.type, field._field_type = name, annotation, _FIELD
        if field.kw_only is MISSING:
            field.kw_only = kw_only
        fields[name] = field
    return fields


def _with_slots(cls: Any, fields: dict[str, Field[Any]]) -> Any:
    """Rebuild the class, because slots cannot be added to an existing one."""
    content = {name: value for name, value in vars(cls).items() if name not in fields}
    content.pop("__dict__", None)
    content.pop("__weakref__", None)
    inherited = {name for base in cls.__mro__[1:] for name in getattr(base, "__slots__", ())}
    content["__slots__"] = tuple(name for name in fields if name not in inherited)
    content["__match_args__"] = tuple(field.name for field in fields.values() if field.init and not field.kw_only)
    content["__dataclass_fields__"] = fields
    content["__doc__"] = cls.__doc__ or cls.__name__
    content["__qualname__"] = cls.__qualname__
    return type(cls)(cls.__name__, cls.__bases__, content)


if TYPE_CHECKING:
    from dataclasses import dataclass as dataclass
else:
    dataclass = _dataclass


class _Method:
    """A placeholder for a method that has not been used yet."""

    def __init__(self, owner: type, name: str, write: Write) -> None:
        self._owner, self._name, self._write = owner, name, write

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        return self.compile().__get__(instance, owner)

    def compile(self) -> Callable[..., Any]:
        """Compile the method, and install it in the class."""
        method = self._write(self._owner)
        method.__name__ = self._name
        method.__qualname__ = f"{self._owner.__qualname__}.{self._name}"
        setattr(self._owner, self._name, method)
        return method


class _Init(_Method):
    """`__init__` for a class that may never have many objects, such as a node's settings.

    The first objects are filled field by field, because compiling the method takes as long as filling a hundred.
    """

    def __init__(self, owner: type, name: str, write: Write) -> None:
        super().__init__(owner, name, write)
        self._left = _FILLED
        self._fields: list[tuple[str, Callable[[Any, Any], None], Any, Any]] = []
        """For each field: its name, its setter, its default and its default factory."""
        self._in_order: list[str] = []

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        if instance is None or self._left == 0 or isinstance(instance, type):  # as for inspect.signature
            return super().__get__(instance, owner)
        if self._left == _FILLED:
            fields = [field for field in dataclasses.fields(self._owner) if field.init]
            self._fields = [
                (field.name, getattr(self._owner, field.name).__set__, field.default, field.default_factory)
                for field in fields
            ]
            self._in_order = [field.name for field in fields if not field.kw_only]
        self._left -= 1
        return partial(self._fill, instance)

    def _fill(self, instance: Any, *args: Any, **kwargs: Any) -> None:
        values = dict(zip(self._in_order, args, strict=False)) | kwargs
        left = len(args) + len(kwargs)
        if len(values) == left:
            for name, write, default, make in self._fields:
                if name in values:
                    write(instance, values[name])
                    left -= 1
                elif make is not MISSING:
                    write(instance, make())
                elif default is not MISSING:
                    write(instance, default)
                else:
                    break
            else:
                if left == 0:
                    if hasattr(self._owner, "__post_init__"):
                        instance.__post_init__()
                    return
        self.compile()(instance, *args, **kwargs)  # raises an error that says what is wrong


class _Factory:
    """The default of a parameter whose field has a `default_factory`."""

    def __repr__(self) -> str:
        return "<factory>"


_FACTORY: Final = _Factory()


def _init(cls: Any) -> Callable[..., Any]:
    names: dict[str, Any] = {"_FACTORY": _FACTORY}
    parameters, keywords, body = ["self"], ["*"], []
    fields = [field for field in dataclasses.fields(cls) if field.init]
    for field in fields:
        name = value = parameter = field.name
        if field.default_factory is not MISSING:
            names[f"_new_{name}"] = field.default_factory
            parameter = f"{name}=_FACTORY"
            value = f"_new_{name}() if {name} is _FACTORY else {name}"
        elif field.default is not MISSING:
            names[f"_default_{name}"] = field.default
            parameter = f"{name}=_default_{name}"
        (keywords if field.kw_only else parameters).append(parameter)
        if cls.__dataclass_params__.frozen:
            names[f"_set_{name}"] = getattr(cls, name).__set__
            body.append(f"_set_{name}(self, {value})")
        else:
            body.append(f"self.{name} = {value}")
    if hasattr(cls, "__post_init__"):
        body.append("self.__post_init__()")
    parameters += keywords if len(keywords) > 1 else []
    method = _compile(cls, "__init__", parameters, body or ["pass"], names)
    method.__annotations__ = {field.name: field.type for field in fields} | {"return": None}
    return method


def _repr(cls: Any) -> Callable[..., Any]:
    shown = ", ".join(f"{field.name}={{self.{field.name}!r}}" for field in dataclasses.fields(cls) if field.repr)
    text = f'return f"{{self.__class__.__qualname__}}({shown})"'
    return recursive_repr()(_compile(cls, "__repr__", ["self"], [text]))


def _comparison(sign: str) -> Write:
    def write(cls: Any) -> Callable[..., Any]:
        compared = [field for field in dataclasses.fields(cls) if field.compare]
        values = f"{_values('self', compared)} {sign} {_values('other', compared)}"
        body = ["if other.__class__ is self.__class__:", f" return {values}", "return NotImplemented"]
        return _compile(cls, "compare", ["self", "other"], body)

    return write


def _hash(cls: Any) -> Callable[..., Any]:
    hashed = [field for field in dataclasses.fields(cls) if (field.compare if field.hash is None else field.hash)]
    return _compile(cls, "__hash__", ["self"], [f"return hash({_values('self', hashed)})"])


def _values(owner: str, fields: Sequence[Field[Any]]) -> str:
    return f"({''.join(f'{owner}.{field.name}, ' for field in fields)})"


def _compile(
    cls: type, name: str, parameters: Sequence[str], body: Sequence[str], names: dict[str, Any] | None = None
) -> Callable[..., Any]:
    """Compile a method in the module of `cls`, with `names` in its enclosing scope."""
    names = names or {}
    lines = [f"def create({', '.join(names)}):", f" def {name}({', '.join(parameters)}):"]
    lines += [f"  {line}" for line in body]
    lines.append(f" return {name}")
    made: dict[str, Any] = {}
    exec("\n".join(lines), vars(sys.modules[cls.__module__]), made)
    method: Callable[..., Any] = made["create"](**names)
    return method


def _setattr(cls: Any) -> Callable[..., Any]:
    names = {field.name for field in dataclasses.fields(cls)}

    def __setattr__(self: object, name: str, value: object) -> None:
        if type(self) is cls or name in names:
            raise FrozenInstanceError(f"cannot assign to field {name!r}")
        super(cls, self).__setattr__(name, value)

    return __setattr__


def _delattr(cls: Any) -> Callable[..., Any]:
    names = {field.name for field in dataclasses.fields(cls)}

    def __delattr__(self: object, name: str) -> None:
        if type(self) is cls or name in names:
            raise FrozenInstanceError(f"cannot delete field {name!r}")
        super(cls, self).__delattr__(name)

    return __delattr__


def _get_state(self: Any) -> list[Any]:
    return [getattr(self, field.name) for field in dataclasses.fields(self)]


def _set_state(self: Any, state: Sequence[Any]) -> None:
    for field, value in zip(dataclasses.fields(self), state, strict=True):
        object.__setattr__(self, field.name, value)
