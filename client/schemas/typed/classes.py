"""The fields of dataclasses, TypedDicts, msgspec's Structs and pydantic's models. It never imports pydantic."""

from __future__ import annotations

import dataclasses
import inspect
import sys
from collections.abc import Callable
from functools import partial
from typing import Annotated, Any, Final, NamedTuple, NotRequired, Required, get_args, get_origin, get_type_hints

import msgspec

from barnabas.client.errors import ConfigurationError

MISSING: Final[Any] = object()


class Field(NamedTuple):
    """A field that is sent. `name` is for the schema, and `attribute` for Python."""

    name: str
    attribute: str
    hint: Any
    is_required: bool
    default: Any = MISSING
    factory: Callable[[], Any] | None = None

    def sample(self) -> Any:
        """The default, a result of the factory, or `MISSING`."""
        return self.default if self.factory is None else self.factory()


class Layout(NamedTuple):
    """How to take the objects of a class apart, and how to make them."""

    fields: list[Field]
    make: Callable[..., Any] | None
    """It takes attributes as keywords. None for a TypedDict."""
    is_plain: bool
    """Whether `make` only stores its arguments, and the object holds nothing else."""


def layout_of(kind: Any) -> Layout | None:
    """None if this is not a class with fields."""
    if not isinstance(kind, type):
        return None
    try:
        if issubclass(kind, dict) and hasattr(kind, "__required_keys__"):  # also that of typing_extensions
            return _of_typed_dict(kind)
        if dataclasses.is_dataclass(kind):
            return _of_dataclass(kind)
        if issubclass(kind, msgspec.Struct):
            return _of_struct(kind)
        return _of_model(kind) if _is_model(kind) else None
    except NameError as error:
        raise ConfigurationError(f"{kind.__name__}: {error}; the types of its fields must be global names") from None


def state_of(value: Any) -> dict[str, Any] | None:
    """The attributes that make two objects equal, whether or not they are sent. None if it has no fields."""
    if dataclasses.is_dataclass(value):
        return {each.name: getattr(value, each.name, MISSING) for each in dataclasses.fields(value) if each.compare}
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.asdict(value)
    if _is_model(type(value)):
        declared = {name: getattr(value, name, MISSING) for name in type(value).model_fields}
        return {**declared, **(value.model_extra or {}), **(getattr(value, "__pydantic_private__", None) or {})}
    return None


def _is_model(kind: type) -> bool:
    return issubclass(kind, getattr(sys.modules.get("pydantic.main"), "BaseModel", ()))


def _of_typed_dict(kind: Any) -> Layout:
    fields = []
    for name, hint in get_type_hints(kind, include_extras=True).items():
        told = get_origin(hint)  # __required_keys__ misses this when annotations are strings
        is_required = told is Required or (told is not NotRequired and name in kind.__required_keys__)
        fields.append(Field(name, name, get_args(hint)[0] if told in (NotRequired, Required) else hint, is_required))
    return Layout(fields, None, is_plain=True)


def _field(name: str, declared: Any, hint: Any, absent: object) -> Field:
    default = MISSING if declared.default is absent else declared.default
    factory = None if declared.default_factory is absent else declared.default_factory
    return Field(name, declared.name, hint, default is MISSING and factory is None, default, factory)


def _of_dataclass(kind: Any) -> Layout:
    hints, declared = get_type_hints(kind, include_extras=True), dataclasses.fields(kind)
    names = {each.name for each in declared}
    code = getattr(kind.__init__, "__code__", None)
    attributes = [inspect.getattr_static(kind, name, None) for name in names]
    is_plain = (
        code is not None
        and code.co_qualname.startswith("__create_fn__")  # dataclasses wrote it
        and inspect.signature(kind).parameters.keys() == names
        and not hasattr(kind, "__post_init__")
        and (kind.__dataclass_params__.frozen or kind.__setattr__ is object.__setattr__)
        and not any(inspect.isdatadescriptor(each) and not inspect.ismemberdescriptor(each) for each in attributes)
    )
    fields = [_field(each.name, each, hints[each.name], dataclasses.MISSING) for each in declared if each.init]
    return Layout(fields, _constructor(kind), is_plain)


def _of_struct(kind: Any) -> Layout:
    fields = [_field(each.encode_name, each, each.type, msgspec.NODEFAULT) for each in msgspec.structs.fields(kind)]
    return Layout(fields, kind, is_plain=not hasattr(kind, "__post_init__"))


def _of_model(kind: Any) -> Layout:
    validate = getattr(sys.modules["pydantic.main"].BaseModel, "model_validate", None)
    if validate is None or "by_name" not in inspect.signature(validate).parameters:
        raise ConfigurationError(f"{kind.__name__}: models need pydantic 2.11 or later")
    if kind.__pydantic_root_model__:
        raise ConfigurationError(f"{kind.__name__} is a RootModel: use the type of its root")
    kind.model_rebuild()
    fields = [
        Field(
            each.serialization_alias or name,
            name,
            Annotated[each.annotation, each],
            each.is_required(),
            MISSING if each.is_required() or each.default_factory else each.default,
            None if each.default_factory_takes_validated_data else each.default_factory,
        )
        for name, each in kind.model_fields.items()
        if not each.exclude
    ]
    if len({each.name for each in fields}) < len(fields):
        raise ConfigurationError(f"{kind.__name__}: an alias gives two fields the same name")
    make = _constructor(kind) if kind.__pydantic_custom_init__ else partial(_validated, kind)
    return Layout(fields, make, is_plain=False)


def _constructor(kind: Any) -> Any:
    """The `__init__` of pydantic's classes takes aliases, and silently ignores the names behind them."""
    config = getattr(kind, "model_config", None) or getattr(kind, "__pydantic_config__", {})
    aliases = {
        name: alias
        for name, each in getattr(kind, "__pydantic_fields__", {}).items()
        for alias in getattr(each.validation_alias, "choices", [each.validation_alias])
        if isinstance(alias, str)
    }
    if not aliases or not config.get("validate_by_alias", True):
        return kind
    return lambda **fields: kind(**{aliases.get(name, name): value for name, value in fields.items()})


def _validated(kind: Any, /, **fields: Any) -> Any:
    return kind.model_validate(fields, by_alias=False, by_name=True)
