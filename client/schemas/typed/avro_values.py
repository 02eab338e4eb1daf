"""Checks a Python value against its Avro type, and chooses the branch of each union.

fastavro converts whatever it gets: 1.5 becomes the `int` 1, "false" becomes true, and "abc" becomes an array of three
letters. In a union it takes the first branch that it can convert to, so a `datetime` may end up as a `date`.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Collection, Mapping
from datetime import date, datetime
from numbers import Integral, Real
from typing import Any, Final, TypeAlias
from uuid import UUID

from barnabas.client.schemas.typed.avro_pairing import DROPPED
from barnabas.client.schemas.typed.misfit import BAD_VALUE, Misfit, not_valid
from barnabas.client.schemas.typed.scalars import BY_AVRO_NAME, UUID_AS_TEXT, Scalar
from barnabas.schemas.avro.tables import from_object, logical_type
from barnabas.schemas.avro.types import AvroType, simple_name

Check: TypeAlias = Callable[[Any], Any]
"""Returns the value for fastavro, with `(name, value)` for each union. Raises Misfit."""
_LARGEST_FLOAT: Final = 2.0**128 - 2.0**103
"""Numbers from here on become infinity in 32 bits."""
_BYTES: Final = (bytes, bytearray, memoryview)
_NATURAL: Final[Mapping[str, Any]] = {
    "null": type(None),
    "boolean": bool,
    "int": Integral,
    "long": Integral,
    "float": float,
    "double": float,
    "string": str,
    "enum": str,
    "bytes": _BYTES,
    "fixed": _BYTES,
    "array": list,
    "map": Mapping,
    "record": Mapping,
}
_ARRIVING: Final = {"int": int, "float": float, "enum": str, "fixed": bytes}
"""For the types that the table of scalars lacks."""
_DATE: Final = BY_AVRO_NAME["date"]
_BRANCH_KEY: Final = "-type"
"""In fastavro, this key of a dict names its record."""


class Checks:
    """The checks of one schema's types. `is_exact` also refuses all that a reader would not get back equal.

    `is_padded` is for the rows of a data frame, which have None under the keys that only other rows have.
    """

    def __init__(self, *, is_exact: bool, is_padded: bool = False) -> None:
        self._is_padded: Final = is_padded
        self.conversions = 0
        """How many values the exact checks have passed that arrive as another class, such as 2.0 for an `int`."""
        self.is_coarse = False
        """Whether the schema has times in milliseconds or floats of 32 bits."""
        self._is_exact: Final = is_exact
        self._untold: Final[set[AvroType]] = set()
        """The types in milliseconds that have not cut a time yet."""
        self._records: Final[dict[AvroType, Check]] = {}

    def of(self, type: AvroType, field: str = "the value") -> Check:
        if type.kind == "record":
            return self._records.get(type) or self._record(type)
        if type.kind == "union":
            return _Union([(branch, self.of(branch, field)) for branch in type.branches], self._is_exact).check
        if type.inner is not None:
            inner = self.of(type.inner, field)
            if type.kind == "map":
                return _map(inner)
            return _array(inner, _always_fitting(type.inner), list if self._is_exact else Collection)
        self.is_coarse |= _is_coarse(type)
        check = _exact_leaf(type, self) if self._is_exact else _leaf(type)
        if type.kind in ("int", "long") and not logical_type(type):
            least, highest = -_limit(type), _limit(type)
            return lambda value: value if value.__class__ is int and least <= value < highest else check(value)
        return self._telling_of_cuts(check, type, field) if _is_in_millis(type) and not self._is_exact else check

    def _telling_of_cuts(self, check: Check, type: AvroType, field: str) -> Check:
        self._untold.add(type)

        def telling(value: Any) -> Any:
            found = check(value)
            if type in self._untold and _has_micros(found):
                self._untold.discard(type)
                logging.getLogger("barnabas.client").warning("the schema cuts %s to milliseconds", field)
            return found

        return telling

    def flawless(self, type: AvroType) -> Check | None:
        """For the strict writer. It converts the values of a logical type that pass every check, and refuses others."""
        row, convert = _row_of(type), from_object(type)
        if row is None or not (convert or row.flaw):
            return None
        kind, flaw, untold = row.kind, row.flaw, self._untold

        def check(value: Any) -> Any:
            if value.__class__ is not kind or (flaw and flaw(value)) or (type in untold and _has_micros(value)):
                raise ValueError
            return convert(value) if convert else value

        return check

    def _refuse_unknown(self, value: Mapping[Any, Any], names: frozenset[str]) -> None:
        if unknown := [key for key in value.keys() - names if not self._is_padded or value[key] is not None]:
            raise Misfit("the schema has no such field").inside(min(map(str, unknown)))

    def _record(self, type: AvroType) -> Check:
        fields: list[tuple[str, Check, bool, Any]] = []
        names = frozenset(each.name for each in type.fields) | (set() if self._is_exact else {_BRANCH_KEY})

        def check(value: Any) -> Any:
            if value.__class__ is not dict and not isinstance(value, Mapping):
                raise not_valid(value, type.name)
            if not names.issuperset(value):
                self._refuse_unknown(value, names)
            found = {}
            for name, of_field, has_default, fitting in fields:
                try:
                    if name in value:
                        item = value[name]
                        found[name] = item if item.__class__ is fitting else of_field(item)
                    elif not has_default:
                        found[name] = of_field(None)
                except Misfit as error:
                    raise (error if name in value else Misfit("it is missing, and has no default")).inside(
                        name
                    ) from None
            return found

        self._records[type] = check  # before its fields, which may refer back to it
        fields += [
            (each.name, self.of(each.type, f"{type.name}.{each.name}"), each.has_default, _always_fitting(each.type))
            for each in type.fields
        ]
        return check


class _Union:
    """Prefers the branches that give the value back unchanged."""

    def __init__(self, branches: list[tuple[AvroType, Check]], is_exact: bool) -> None:
        self._is_exact: Final = is_exact
        is_optional = sum(each.kind != "null" for each, _ in branches) == 1
        self._fitting: Final = {
            _always_fitting(each): each.kind for each, _ in branches if is_optional and not each.name
        }
        """In an optional type, the branch of each class that needs no check."""
        names = [each.name or each.kind for each, _ in branches]
        # Of two branches with one name, such as those of `UUID | str`, fastavro can write only the first.
        self._branches: Final = [
            each for at, each in enumerate(branches) if not is_exact or names[at] not in names[:at]
        ]
        self._by_class: Final[dict[type, list[tuple[AvroType, Check]]]] = {}
        self._takes_several: Final = sum(each.kind in ("record", "map") for each, _ in branches) > 1

    def check(self, value: Any) -> Any:
        if name := self._fitting.get(value.__class__):
            return name, value
        if isinstance(value, tuple) and len(value) == 2 and (named := self._named(value[0])):
            candidates, value = named, value[1]
        elif self._takes_several and isinstance(value, Mapping):
            candidates = self._named(None if self._is_exact else value.get(_BRANCH_KEY)) or sorted(
                self._candidates(type(value)), key=lambda each: _distance(value, each[0])
            )
        else:
            candidates = self._candidates(type(value))
        first: Misfit | None = None
        for branch, check in candidates:
            try:
                return branch.name or branch.kind, check(value)
            except Misfit as error:
                first = first or error
        raise first or not_valid(value, " or ".join(each.name or each.kind for each, _ in self._branches))

    def _named(self, name: Any) -> list[tuple[AvroType, Check]]:
        exact = [each for each in self._branches if name == (each[0].name or each[0].kind)]
        return exact or [each for each in self._branches if each[0].name and name == simple_name(each[0].name)]

    def _candidates(self, kind: type) -> list[tuple[AvroType, Check]]:
        if kind not in self._by_class:
            ranks = {branch: rank for branch, _ in self._branches if (rank := _rank(kind, branch)) is not None}
            fitting = [each for each in self._branches if each[0] in ranks]
            self._by_class[kind] = sorted(fitting, key=lambda each: ranks[each[0]])
        return self._by_class[kind]


def _rank(kind: type, branch: AvroType) -> int | None:
    """How much a branch changes values of this class. None if it cannot take them."""
    logical = _class_of(branch)
    if issubclass(kind, bool):
        return 0 if branch.kind == "boolean" else None
    if logical is not None and issubclass(kind, logical):
        return 2 if logical is _DATE.kind and issubclass(kind, datetime) else int(_is_coarse(branch))
    if issubclass(kind, _NATURAL[branch.kind]):
        return int(logical is not None or branch.kind == "float")
    if branch.kind in ("float", "double") and issubclass(kind, Real):
        return 2 + (branch.kind == "float")
    is_list = branch.kind == "array" and issubclass(kind, Collection)
    return 2 if is_list or (logical is _DATE.kind and issubclass(kind, str)) else None


def _is_coarse(type: AvroType) -> bool:
    return type.kind == "float" or _is_in_millis(type)


def _is_in_millis(type: AvroType) -> bool:
    return bool(logical_type(type).get("logicalType", "").endswith("millis"))


def _has_micros(value: Any) -> bool:
    return bool(getattr(value, "microsecond", 0) % 1000)


def _distance(value: Mapping[str, Any], branch: AvroType) -> tuple[int, int]:
    """How many keys of a dict this branch lacks, and how many fields it would add."""
    if branch.kind != "record":
        return 0, 1
    names = {each.name for each in branch.fields}
    return len(value.keys() - names), 2 * bool(names - value.keys())


def _array(of_item: Check, fitting: type | None, allowed: Any) -> Check:
    def check(value: Any) -> Any:
        if type(value) is not list and (isinstance(value, str | Mapping) or not isinstance(value, allowed)):
            raise not_valid(value, "array")
        found: list[Any] = []
        try:
            for each in value:
                found.append(each if each.__class__ is fitting else of_item(each))
        except Misfit as error:
            raise error.inside(str(len(found))) from None
        return found

    return check


def _map(of_value: Check) -> Check:
    def check(value: Any) -> Any:
        if value.__class__ is not dict and not isinstance(value, Mapping):
            raise not_valid(value, "map")
        found = {}
        for name, each in value.items():
            try:
                found[name] = of_value(each)
            except Misfit as error:
                raise error.inside(str(name)) from None
        return found

    return check


def _leaf(type: AvroType) -> Check:
    logical, convert = _class_of(type), _plain(type)
    name = logical_type(type).get("logicalType") or type.name or type.kind
    fitting = logical or _always_fitting(type)

    def check(value: Any) -> Any:
        if value.__class__ is fitting:
            return value
        try:
            if logical is not None and isinstance(value, logical):
                return value
            if logical is _DATE.kind and isinstance(value, str):
                return date.fromisoformat(value)
            if logical is UUID:
                UUID(value)  # readers would fail on any other text
            return convert(value)
        except (TypeError, ValueError, ArithmeticError, AttributeError):
            raise not_valid(value, name) from None

    return check


def _exact_leaf(type: AvroType, checks: Checks) -> Check:
    logical, convert, fitting = _class_of(type), _plain(type), _always_fitting(type)
    name = logical_type(type).get("logicalType") or type.name or type.kind
    row = _row_of(type)
    flaw, arriving = (row.flaw, row.kind) if row else (None, _ARRIVING.get(type.kind))

    def check(value: Any) -> Any:
        if value.__class__ is fitting:
            return value
        try:
            found = value if logical else convert(value)
            fits = isinstance(value, logical) if logical else found == value or value != value
        except BAD_VALUE:
            raise not_valid(value, name) from None
        if not fits:
            raise not_valid(value, name)
        if flaw and (reason := flaw(found)):
            raise Misfit(f"{value} {reason}")
        if value.__class__ is not arriving:
            checks.conversions += 1
        return found

    return check


def _limit(type: AvroType) -> int:
    return 1 << (31 if type.kind == "int" else 63)


def _plain(type: AvroType) -> Check:
    """Converts a value of a type without parts. Raises an error if that would change its meaning."""
    symbols, highest = frozenset(type.symbols), _limit(type)
    checks: dict[str, Check] = {
        "null": lambda value: _if(value is None, value),
        "boolean": lambda value: _if(value in (0, 1), bool(value)),
        "int": lambda value: _if(-highest <= value < highest and int(value) == value, int(value)),
        "float": lambda value: _if(not _LARGEST_FLOAT <= abs(float(value)) < math.inf, float(value)),
        "double": float,
        "string": lambda value: _if(isinstance(value, str), value),
        "enum": lambda value: _if(value in symbols, value),
        "bytes": lambda value: bytes(_if(isinstance(value, _BYTES), value)),
        "fixed": lambda value: bytes(_if(isinstance(value, _BYTES) and len(value) == type.size, value)),
    }
    return checks["int" if type.kind == "long" else type.kind]


def _if(fits: bool, value: Any) -> Any:
    if not fits:
        raise ValueError
    return value


def _row_of(type: AvroType) -> Scalar | None:
    if type.kind == "string" and type.properties.get(DROPPED) == "uuid":
        return UUID_AS_TEXT
    return BY_AVRO_NAME.get(logical_type(type).get("logicalType", type.kind))


def _class_of(type: AvroType) -> type | None:
    """The class of a logical type's values."""
    return row.kind if logical_type(type) and (row := _row_of(type)) else None


def _always_fitting(type: AvroType) -> type | None:
    """The class whose instances need no check here. fastavro checks the digits of decimals."""
    row = _row_of(type)
    return None if row is None or row.flaw or row.kind is int else row.kind
