"""Turns dataclasses into the plain dicts and lists that formats can write, and back.

A TypedDict is a dict already. If nothing in a type needs a conversion, there is none, and it costs nothing.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from functools import partial
from types import NoneType, UnionType
from typing import (
    Annotated,
    Any,
    Final,
    Literal,
    NamedTuple,
    NewType,
    NotRequired,
    Required,
    TypeAlias,
    Union,
    get_args,
    get_origin,
    get_type_hints,
    is_typeddict,
)
from uuid import UUID

from barnabas.client.errors import ConfigurationError

Convert: TypeAlias = Callable[[Any], Any]
MISSING: Final = dataclasses.MISSING
LISTS: Final = (list, Sequence)
DICTS: Final = (dict, Mapping)
_PLAIN: Final = (str, int, float, bool, bytes, datetime, date, time, Decimal, UUID, NoneType, Literal, Any)


@dataclasses.dataclass(frozen=True, slots=True)
class Digits:
    """How many digits a Decimal has, and how many of them after the point: `Annotated[Decimal, Digits(12, 2)]`."""

    precision: int
    scale: int = 0


class Field(NamedTuple):
    """A field of a dataclass or TypedDict. `default` is `MISSING` if it has none."""

    name: str
    hint: Any
    is_required: bool
    default: Any


def is_record(hint: Any) -> bool:
    """Whether it is a dataclass or a TypedDict."""
    return is_typeddict(hint) or (isinstance(hint, type) and dataclasses.is_dataclass(hint))


def is_enum(hint: Any) -> bool:
    return isinstance(hint, type) and issubclass(hint, Enum)


def fields_of(record: Any) -> Iterator[Field]:
    """The fields of a dataclass or TypedDict."""
    try:
        hints = get_type_hints(record, include_extras=True)
    except NameError as error:
        raise ConfigurationError(f"{record.__name__}: {error}; the types of its fields must be global names") from None
    if is_typeddict(record):
        for name, hint in hints.items():
            told = get_origin(hint)  # __required_keys__ misses this when annotations are strings
            is_required = told is Required or (told is not NotRequired and name in record.__required_keys__)
            yield Field(name, get_args(hint)[0] if told in (NotRequired, Required) else hint, is_required, MISSING)
        return
    for each in dataclasses.fields(record):
        default = each.default if each.default_factory is MISSING else each.default_factory()
        if each.init:
            yield Field(each.name, hints[each.name], default is MISSING, default)


def parts_of(hint: Any) -> tuple[Any, tuple[Any, ...]]:
    """The kind of a type, and its parts: `list[str]` is `list` of `str`, and `str | None` a `Union` of both."""
    if isinstance(hint, NewType):
        return parts_of(hint.__supertype__)
    origin = get_origin(hint)
    if origin is Annotated:
        return parts_of(get_args(hint)[0])
    if origin is None:
        return (NoneType if hint is None else hint), ()
    return (Union if origin is UnionType else origin), get_args(hint)


def no_place(hint: Any) -> ConfigurationError:
    """For a type that no schema can describe."""
    name = getattr(hint, "__name__", None) or str(hint)
    return ConfigurationError(f"{name} cannot be used in a schema; dataclasses, list[...] and dict[str, ...] can")


def symbols_of(enum: type[Enum]) -> dict[Enum, str]:
    """The text of each member: its value, or its name if the values are not all text."""
    are_text = all(isinstance(member.value, str) for member in enum)
    return {member: str(member.value) if are_text else member.name for member in enum}


def plain_default(default: Any) -> Any:
    """A field's default as schemas name it. `MISSING` if it has none, or one that is not simple."""
    if isinstance(default, Enum):
        return symbols_of(type(default))[default]
    is_simple = default is None or isinstance(default, str | int | float) or default in ([], {})
    return default if is_simple else MISSING


class Shape(NamedTuple):
    """How to convert a value to plain data and back. None means no conversion."""

    out: Convert | None = None
    back: Convert | None = None


class Shapes:
    """The shapes of types in one format."""

    def __init__(self, leaves: Mapping[Any, Shape], *, names_records: bool) -> None:
        """`leaves`: types that the format cannot write itself. `names_records`: whether records in a union are written
        and read as `(name, record)`, if there are several.
        """
        self._leaves: Final = leaves
        self._names_records: Final = names_records
        self._records: Final[dict[Any, Shape | None]] = {}
        self.has_names = False
        """Whether a type was found with several records in a union."""

    def of(self, hint: Any) -> Shape:
        """ConfigurationError if no schema can describe the type."""
        kind, parts = parts_of(hint)
        if kind in self._leaves:
            return self._leaves[kind]
        if kind in _PLAIN:
            return Shape()
        if is_record(kind):
            return self._of_record(kind)
        if is_enum(kind):
            symbols = symbols_of(kind)
            return Shape(symbols.__getitem__, {text: member for member, text in symbols.items()}.__getitem__)
        if kind in LISTS and len(parts) == 1:
            return _around(_convert_list, self.of(parts[0]))
        if kind in DICTS and len(parts) == 2 and parts[0] is str:
            return _around(_convert_dict, self.of(parts[1]))
        if kind is Union:
            return self._of_union([each for each in parts if each is not NoneType])
        raise no_place(hint)

    def _of_record(self, record: Any) -> Shape:
        if record in self._records:
            known = self._records[record]
            return (
                known if known is not None else Shape(partial(self._later, record, 0), partial(self._later, record, 1))
            )
        self._records[record] = None  # a placeholder, because its fields may refer back to it
        shapes = {field.name: self.of(field.hint) for field in fields_of(record)}
        outs, backs = ({name: shape[way] for name, shape in shapes.items()} for way in (0, 1))
        if not is_typeddict(record):
            found = Shape(partial(_take_apart, tuple(outs.items())), partial(_put_together, record, backs))
        elif any(outs.values()) or any(backs.values()):
            found = Shape(partial(_convert_fields, outs), partial(_convert_fields, backs))
        else:
            found = Shape()
        self._records[record] = found
        return found

    def _later(self, record: Any, way: int, value: Any) -> Any:
        convert = (self._records[record] or Shape())[way]
        return value if convert is None else convert(value)

    def _of_union(self, members: list[Any]) -> Shape:
        """One member may need a conversion. If records have names, any number of records may."""
        records = {parts_of(each)[0].__name__: self.of(each) for each in members if is_record(parts_of(each)[0])}
        if len(records) > 1 and self._names_records:
            self.has_names = True
            types = {parts_of(each)[0].__name__: parts_of(each)[0] for each in members}
            outs = {types[name]: partial(_with_name, name, shape.out) for name, shape in records.items()}
            backs = {name: shape.back for name, shape in records.items()}
            return Shape(partial(_out_by_type, outs), partial(_back_by_name, backs))
        shapes = [shape for each in members if (shape := self.of(each)) != Shape()]
        if not shapes:
            return Shape()
        if len(members) > 1:
            names = " | ".join(getattr(each, "__name__", str(each)) for each in members)
            raise ConfigurationError(f"{names}: values of these types could not be told apart when they are read")
        return _around(_unless_none, shapes[0])


def _around(convert: Callable[[Convert, Any], Any], shape: Shape) -> Shape:
    """The shape of a container whose items have another shape."""
    out, back = (None if part is None else partial(convert, part) for part in shape)
    return Shape(out, back)


def _convert_list(convert: Convert, values: Any) -> list[Any]:
    return [convert(each) for each in values]


def _convert_dict(convert: Convert, values: Any) -> dict[str, Any]:
    return {name: convert(each) for name, each in values.items()}


def _unless_none(convert: Convert, value: Any) -> Any:
    return None if value is None else convert(value)


def _take_apart(fields: tuple[tuple[str, Convert | None], ...], value: Any) -> dict[str, Any]:
    return {
        name: getattr(value, name) if convert is None else convert(getattr(value, name)) for name, convert in fields
    }


def _put_together(record: Any, fields: Mapping[str, Convert | None], found: Any) -> Any:
    """Fields that the dataclass does not have are left out."""
    return record(**_convert_fields(fields, {name: value for name, value in found.items() if name in fields}))


def _convert_fields(fields: Mapping[str, Convert | None], found: Any) -> dict[str, Any]:
    return {name: value if (convert := fields.get(name)) is None else convert(value) for name, value in found.items()}


def _with_name(name: str, out: Convert | None, value: Any) -> tuple[str, Any]:
    return name, value if out is None else out(value)


def _out_by_type(outs: Mapping[type, Convert], value: Any) -> Any:
    convert = outs.get(type(value))
    return value if convert is None else convert(value)


def _back_by_name(backs: Mapping[str, Convert | None], found: Any) -> Any:
    if not isinstance(found, tuple):
        return found
    name, record = found
    convert = backs[name.rpartition(".")[2]]
    return record if convert is None else convert(record)
