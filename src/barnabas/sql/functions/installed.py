"""Users' own functions, which their packages announce as entry points. Annotations give the SQL types."""

from __future__ import annotations

import collections.abc
import functools
import inspect
import typing
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from barnabas.sql.errors import SqlError
from barnabas.sql.functions.aggregate.base import Aggregator, Undoable
from barnabas.sql.functions.annotations import Mapped, mapped
from barnabas.sql.functions.limits import ITEM_SIZE, check_size
from barnabas.sql.functions.model import Function, Kind, Parameter, Signature
from barnabas.sql.functions.values import packer, unpack

if TYPE_CHECKING:
    from importlib.metadata import EntryPoint

GROUP = "barnabas.sql.functions"
CATEGORY = "Installed"
_ROWS = (collections.abc.Iterator, collections.abc.Iterable, collections.abc.Generator)


@functools.cache
def entry_points() -> dict[str, list[EntryPoint]]:
    from importlib import metadata  # noqa: PLC0415 - slow, and only a name that is not built in needs it

    found: dict[str, list[EntryPoint]] = {}
    for point in metadata.entry_points(group=GROUP):
        found.setdefault(point.name.upper(), []).append(point)
    return found


@functools.cache
def load(name: str) -> Function:
    """Raises SqlError if the function cannot be imported, or SQL cannot use it."""
    points = entry_points()[name]
    origins = sorted({point.value for point in points})
    if len(origins) > 1:
        raise SqlError(f"Two packages install a function {name}: {' and '.join(origins)}.")
    try:
        target = points[0].load()
        overloads = list(target) if isinstance(target, list | tuple) else [target]
        kinds, signatures = zip(*map(_signature, overloads), strict=True)
        if len(set(kinds)) > 1:
            raise TypeError("its overloads must all be scalar, aggregate or table functions")
    except Exception as error:
        raise SqlError(f"The function {name} from {origins[0]} cannot be loaded: {error}") from error
    return Function(name, kinds[0], CATEGORY, signatures[0].description, signatures, origin=origins[0])


class _Parameters:
    """The positional parameters of a Python function, after the first `skip`."""

    def __init__(self, function: Callable[..., Any], skip: int = 0) -> None:
        hints = typing.get_type_hints(function, include_extras=True)
        self.declared: list[Parameter] = []
        self.mapped: list[Mapped] = []
        for each in list(inspect.signature(function).parameters.values())[skip:]:
            if each.kind in (each.KEYWORD_ONLY, each.VAR_KEYWORD) or each.name not in hints:
                raise TypeError(f"the parameter {each.name} must be positional and have an annotation")
            variadic = each.kind is each.VAR_POSITIONAL
            self.mapped.append(mapped(hints[each.name]))
            optional = variadic or each.default is not each.empty
            self.declared.append(Parameter(each.name, self.mapped[-1].type, optional, variadic))

    def _of(self, position: int) -> Mapped:
        return self.mapped[min(position, len(self.mapped) - 1)]

    def accept(self, values: Sequence[Any]) -> bool:
        return all(value is not None or self._of(at).nullable for at, value in enumerate(values))

    def to_python(self, values: Sequence[Any]) -> list[Any]:
        return [self._of(at).to_python(value) for at, value in enumerate(values)]


def _returned(function: Callable[..., Any]) -> Any:
    hints = typing.get_type_hints(function, include_extras=True)
    if "return" not in hints:
        raise TypeError(f"{function.__name__} must have an annotation for its result")
    return hints["return"]


def _signature(target: Any) -> tuple[Kind, Signature]:
    description = " ".join((inspect.getdoc(target) or "").split())
    if inspect.isclass(target):
        return "aggregate", _aggregate(target, description)
    if inspect.iscoroutinefunction(target):
        raise TypeError("it must not be async")
    parameters, returned = _Parameters(target), _returned(target)
    many = typing.get_origin(returned) in _ROWS
    result = mapped(typing.get_args(returned)[0] if many else returned)

    def scalar(*values: Any) -> Any:
        return result.from_python(target(*parameters.to_python(values)))

    def table(*values: Any) -> list[Any]:
        rows = []
        for row in target(*parameters.to_python(values)):
            rows.append(result.from_python(row))
            check_size(len(rows) * ITEM_SIZE)
        return rows

    nulls = tuple(each.nullable for each in parameters.mapped)
    signature = Signature(tuple(parameters.declared), result.type, table if many else scalar, description, nulls)
    return "table" if many else "scalar", signature


def _aggregate(target: Any, description: str) -> Signature:
    for method in ("initial", "add", "merge", "result"):
        if not hasattr(target, method):
            raise TypeError(f"an aggregate needs the method {method}")
    columns, result = _Parameters(target.add, skip=2), mapped(_returned(target.result))
    constants = _Parameters(target.__init__, skip=1) if target.__init__ is not object.__init__ else None
    wrapper = _UndoableOwn if hasattr(target, "undo") else _Own

    def make(_: object, *values: Any) -> Aggregator:
        try:
            return wrapper(target(*(constants.to_python(values) if constants else ())), columns, result)
        except Exception as error:
            raise SqlError(f"{target.__name__} refuses its arguments: {error}") from error

    fixed = [Parameter(p.name, p.type, p.optional, p.variadic, True) for p in (constants.declared if constants else ())]
    return Signature((*columns.declared, *fixed), result.type, make, description)


class _Own(Aggregator):
    """Keeps the state packed. So the user's methods may change their copy, and a store can always hold it."""

    takes_nulls = True

    def __init__(self, own: Any, columns: _Parameters, result: Mapped) -> None:
        self._own, self._columns, self._result = own, columns, result
        self._pack = packer()
        self._initial = self._pack(own.initial())

    def initial(self) -> bytes:
        return self._initial

    def add(self, state: bytes, *values: Any) -> bytes:
        return self._changed(self._own.add, state, values)

    def _changed(self, change: Callable[..., Any], state: bytes, values: Sequence[Any]) -> bytes:
        if not self._columns.accept(values):
            return state
        return self._pack(change(unpack(state), *self._columns.to_python(values)))

    def merge(self, earlier: bytes, later: bytes) -> bytes:
        return self._pack(self._own.merge(unpack(earlier), unpack(later)))

    def result(self, state: bytes) -> Any:
        return self._result.from_python(self._own.result(unpack(state)))


class _UndoableOwn(_Own, Undoable):
    def undo(self, state: bytes, *values: Any) -> bytes:
        return self._changed(self._own.undo, state, values)
