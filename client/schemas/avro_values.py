"""Checks a Python value against its Avro type, and chooses the branch of each union.

fastavro converts whatever it gets: 1.5 becomes the `int` 1, "false" becomes true, and "abc" becomes an array of three
letters. In a union it takes the first branch that it can convert to, so a `datetime` may end up as a `date`.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Mapping
from datetime import date, datetime, time
from decimal import Decimal
from numbers import Integral, Real
from typing import Any, Final, TypeAlias
from uuid import UUID

from barnabas.client.schemas.avro_tables import logical_type
from barnabas.protocol.schema_languages.avro_types import AvroType, simple_name

Check: TypeAlias = Callable[[Any], Any]
"""Returns the value for fastavro, with `(name, value)` for each union. Raises Misfit."""
_LARGEST_FLOAT: Final = 2.0**128 - 2.0**103
"""Numbers from here on become infinity in 32 bits."""
_BYTES: Final = (bytes, bytearray, memoryview)
_LOGICAL: Final[Mapping[str, type]] = {
    "date": date,
    "time": time,
    "timestamp": datetime,
    "local": datetime,
    "decimal": Decimal,
    "uuid": UUID,
}
"""The class of a logical type's values, by the first word of its name."""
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
_ALWAYS_FIT: Final = {"null": type(None), "boolean": bool, "double": float, "string": str, "bytes": bytes}
_BRANCH_KEY: Final = "-type"
"""In fastavro, this key of a dict names its record."""


class Misfit(ValueError):
    """A value that does not fit its type."""

    def __init__(self, reason: str) -> None:
        self.reason: Final = reason
        self.path: Final[list[str]] = []
        """The fields around the value, innermost first."""

    def __str__(self) -> str:
        return f"{'.'.join(reversed(self.path))}: {self.reason}" if self.path else self.reason


def check_of(type: AvroType) -> Check:
    """The check for values of this type."""
    return _Checks().of(type)


class _Checks:
    def __init__(self) -> None:
        self._records: Final[dict[AvroType, Check]] = {}

    def of(self, type: AvroType) -> Check:
        if type.kind == "record":
            return self._records.get(type) or self._record(type)
        if type.kind == "union":
            return _Union([(branch, self.of(branch)) for branch in type.branches]).check
        if type.inner is not None:
            return (_array if type.kind == "array" else _map)(self.of(type.inner))
        return _leaf(type)

    def _record(self, type: AvroType) -> Check:
        fields: list[tuple[str, Check, bool]] = []

        def check(value: Any) -> Any:
            if value.__class__ is not dict and not isinstance(value, Mapping):
                raise _misfit(value, type.name)
            found = {}
            for name, of_field, has_default in fields:
                try:
                    if name in value or not has_default:
                        found[name] = of_field(value.get(name))
                except Misfit as error:
                    told = error if name in value else Misfit("it is missing, and has no default")
                    told.path.append(name)
                    raise told from None
            return found

        self._records[type] = check  # before its fields, which may refer back to it
        fields += [(each.name, self.of(each.type), each.has_default) for each in type.fields]
        return check


class _Union:
    """Prefers the branches that give the value back unchanged."""

    def __init__(self, branches: list[tuple[AvroType, Check]]) -> None:
        self._branches: Final = branches
        self._by_class: Final[dict[type, list[tuple[AvroType, Check]]]] = {}
        self._takes_several: Final = sum(each.kind in ("record", "map") for each, _ in branches) > 1

    def check(self, value: Any) -> Any:
        if isinstance(value, tuple) and len(value) == 2 and (named := self._named(value[0])):
            candidates, value = named, value[1]
        elif self._takes_several and isinstance(value, Mapping):
            candidates = self._named(value.get(_BRANCH_KEY)) or sorted(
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
        raise first or _misfit(value, " or ".join(each.name or each.kind for each, _ in self._branches))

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
        is_coarse = logical_type(branch).get("logicalType", "").endswith("millis")
        return 2 if logical is date and issubclass(kind, datetime) else int(is_coarse)
    if issubclass(kind, _NATURAL[branch.kind]):
        return int(logical is not None or branch.kind == "float")
    if branch.kind in ("float", "double") and issubclass(kind, Real):
        return 2 + (branch.kind == "float")
    is_list = branch.kind == "array" and issubclass(kind, Collection)
    return 2 if is_list or (logical is date and issubclass(kind, str)) else None


def _distance(value: Mapping[str, Any], branch: AvroType) -> tuple[int, int]:
    """How many keys of a dict this branch would drop, and how many fields it would add."""
    if branch.kind != "record":
        return 0, 1
    names = {each.name for each in branch.fields}
    return len(value.keys() - names), 2 * bool(names - value.keys())


def _array(of_item: Check) -> Check:
    def check(value: Any) -> Any:
        if type(value) is not list and (isinstance(value, str | Mapping) or not isinstance(value, Collection)):
            raise _misfit(value, "array")
        return [of_item(each) for each in value]

    return check


def _map(of_value: Check) -> Check:
    def check(value: Any) -> Any:
        if value.__class__ is not dict and not isinstance(value, Mapping):
            raise _misfit(value, "map")
        return {name: of_value(each) for name, each in value.items()}

    return check


def _leaf(type: AvroType) -> Check:
    logical, convert = _class_of(type), _plain(type)
    name = logical_type(type).get("logicalType") or type.name or type.kind
    fitting = logical or _ALWAYS_FIT.get(type.kind)

    def check(value: Any) -> Any:
        if value.__class__ is fitting:
            return value
        try:
            if logical is not None and isinstance(value, logical):
                return value
            if logical is date and isinstance(value, str):
                return date.fromisoformat(value)
            if logical is UUID:
                UUID(value)  # readers would fail on any other text
            return convert(value)
        except (TypeError, ValueError, ArithmeticError, AttributeError):
            raise _misfit(value, name) from None

    return check


def _plain(type: AvroType) -> Check:
    """Converts a value of a type without parts. Raises an error if that would change its meaning."""
    symbols, most = frozenset(type.symbols), 1 << (31 if type.kind == "int" else 63)
    checks: dict[str, Check] = {
        "null": lambda value: _if(value is None, value),
        "boolean": lambda value: _if(value in (0, 1), bool(value)),
        "int": lambda value: _if(-most <= value < most and int(value) == value, int(value)),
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


def _class_of(type: AvroType) -> type | None:
    return _LOGICAL.get(logical_type(type).get("logicalType", "").partition("-")[0])


def _misfit(value: Any, name: str) -> Misfit:
    return Misfit(f"{value!r:.100} is not a valid {name}")
