"""Aggregates that keep some of the values they have seen."""

from __future__ import annotations

from collections.abc import Sequence
from operator import itemgetter
from typing import Any

from barnabas.sql.errors import SqlError
from barnabas.sql.functions.aggregate.base import Aggregator, Undoable
from barnabas.sql.functions.limits import LIMITS, check_count, check_distinct
from barnabas.sql.functions.model import Category
from barnabas.sql.functions.scalar.collections import array_distinct
from barnabas.sql.functions.scalar.numbers import refuse_booleans
from barnabas.sql.functions.values import Order, canonical, packer, sort_key, unpack
from barnabas.sql.types import ArrayType, Field, MapType, SqlType, StructType

define = Category("Aggregates that keep values", "aggregate")
_MAX_KEPT = 100_000


def _checked(count: int) -> int:
    if not 1 <= count <= _MAX_KEPT:
        raise SqlError(f"The number of values to keep must be between 1 and {_MAX_KEPT:,}, not {count}.")
    return count


def _position(items: list[Any], value: Any) -> int | None:
    if value != value:  # NaN, which Python finds equal to nothing
        return next((at for at, item in enumerate(items) if item != item), None)
    return items.index(value) if value in items else None


@define("COLLECT_LIST", "value T -> ARRAY<T>")
class CollectList(Undoable):
    """The values in the order of their arrival, NULL too. It fails beyond 10,000 for a group, or beyond the server's
    `ksql.functions.collect_list.limit`."""

    takes_nulls = True

    def __init__(self, types: Sequence[SqlType]) -> None:
        pass

    def initial(self) -> list[Any]:
        return []

    def add(self, state: list[Any], *values: Any) -> list[Any]:
        return self.merge(state, [values[0]])

    def undo(self, state: list[Any], *values: Any) -> list[Any]:
        after = _position(state[::-1], values[0])
        return state if after is None else state[: -after - 1] + state[len(state) - after :]

    def merge(self, earlier: list[Any], later: list[Any]) -> list[Any]:
        check_count(len(earlier) + len(later), LIMITS.collect_list, "ksql.functions.collect_list.limit")
        return earlier + later


@define("COLLECT_SET", "value T -> ARRAY<T>")
class CollectSet(Aggregator):
    """The different values in the order of their arrival, NULL too. It fails beyond 10,000 for a group, or beyond the
    server's `ksql.functions.collect_set.limit`."""

    takes_nulls = True

    def __init__(self, types: Sequence[SqlType]) -> None:
        pass

    def initial(self) -> list[Any]:
        return []

    def add(self, state: list[Any], *values: Any) -> list[Any]:
        return self._checked([*state, values[0]]) if _position(state, values[0]) is None else state

    def merge(self, earlier: list[Any], later: list[Any]) -> list[Any]:
        return self._checked(array_distinct(earlier + later)) if earlier and later else earlier or later

    def _checked(self, state: list[Any]) -> list[Any]:
        check_count(len(state), LIMITS.collect_set, "ksql.functions.collect_set.limit")
        return state


@define("HISTOGRAM", "value STRING -> MAP<STRING, BIGINT>")
class Histogram(Undoable):
    """How often each value came. It fails beyond 10,000 different values for a group, or beyond the server's
    `barnabas.sql.distinct.values.limit`."""

    def __init__(self, types: Sequence[SqlType]) -> None:
        pass

    def initial(self) -> dict[Any, int]:
        return {}

    def add(self, state: dict[Any, int], *values: Any) -> dict[Any, int]:
        return self.merge(state, {values[0]: 1})

    def undo(self, state: dict[Any, int], *values: Any) -> dict[Any, int]:
        counts = dict(state)
        if counts.get(values[0], 0) > 1:
            counts[values[0]] -= 1
        else:
            counts.pop(values[0], None)
        return counts

    def merge(self, earlier: dict[Any, int], later: dict[Any, int]) -> dict[Any, int]:
        counts = earlier | later
        for value in earlier.keys() & later.keys():
            counts[value] += earlier[value]
        check_distinct(len(counts))
        return counts


@define("ATTR", "value T -> T")
class Attribute(Histogram):
    """The value that all rows of the group share, or NULL if they differ. It has the limit of HISTOGRAM."""

    # It counts packed values. A map or a struct comes back from its pairs.
    takes_nulls = True

    def __init__(self, types: Sequence[SqlType]) -> None:
        self._type, self._pack = types[0], packer()

    def add(self, state: dict[Any, int], *values: Any) -> dict[Any, int]:
        return super().add(state, self._pack(canonical(values[0])))

    def undo(self, state: dict[Any, int], *values: Any) -> dict[Any, int]:
        return super().undo(state, self._pack(canonical(values[0])))

    def result(self, state: dict[Any, int]) -> Any:
        return _restored(unpack(next(iter(state))), self._type) if len(state) == 1 else None


def _restored(value: Any, type: SqlType) -> Any:
    match type:
        case ArrayType(item) if value is not None:
            return [_restored(it, item) for it in value]
        case MapType(_, item) if value is not None:
            return {key: _restored(it, item) for key, it in value}
        case StructType(fields) if value is not None:
            values = dict(value)
            return {field.name: _restored(values[field.name], field.type) for field in fields}
        case _:
            return value


_BY_OFFSET = (
    "value T, [ignore_nulls CONSTANT BOOLEAN] -> T",
    "value T, count CONSTANT INTEGER, [ignore_nulls CONSTANT BOOLEAN] -> ARRAY<T>",
)


@define("EARLIEST_BY_OFFSET", *_BY_OFFSET)
class Earliest(Aggregator):
    """The value that arrived first, or an array of the first `count`. It skips NULL unless `ignore_nulls` is false."""

    # The state is a list of pairs: a row's place in the order of arrival, and its value.
    ordered = True

    def __init__(self, types: Sequence[SqlType], *constants: Any) -> None:
        self._single = not constants or isinstance(constants[0], bool)
        self._count = 1 if self._single else _checked(constants[0])
        self.takes_nulls = bool(constants) and constants[-1] is False

    def initial(self) -> list[list[Any]]:
        return []

    def add(self, state: list[list[Any]], *values: Any) -> list[list[Any]]:
        return self._kept([*state, [values[1], values[0]]])

    def merge(self, earlier: list[list[Any]], later: list[list[Any]]) -> list[list[Any]]:
        return self._kept(sorted(earlier + later, key=itemgetter(0)))

    def _kept(self, pairs: list[list[Any]]) -> list[list[Any]]:
        return pairs[: self._count]

    def result(self, state: list[list[Any]]) -> Any:
        if self._single:
            return state[0][1] if state else None
        return [value for _, value in state]


@define("LATEST_BY_OFFSET", *_BY_OFFSET)
class Latest(Earliest):
    """The value that arrived last, or an array of the last `count`. It skips NULL unless `ignore_nulls` is false."""

    def _kept(self, pairs: list[list[Any]]) -> list[list[Any]]:
        return pairs[-self._count :]


@define("TOPK", "value SIMPLE, k CONSTANT INTEGER -> ARRAY<SIMPLE>")
class Top(Aggregator):
    """The k largest values, the largest first. With other columns, each item is a struct: the value is its field
    `sort_col`, and the others are `col0`, `col1` and so on. These names are in lower case, so they need backticks."""

    def __init__(self, types: Sequence[SqlType], count: int, *, order: Order = sort_key) -> None:
        refuse_booleans(types)
        self._count, self._order = _checked(count), order

    def initial(self) -> list[Any]:
        return []

    def add(self, state: list[Any], *values: Any) -> list[Any]:
        return self.merge(state, [values[0]])

    def merge(self, earlier: list[Any], later: list[Any]) -> list[Any]:
        return sorted(earlier + later, key=self._order, reverse=True)[: self._count]


def _field_names(count: int) -> list[str]:
    return ["sort_col", *(f"col{number}" for number in range(count - 1))]


def _rows_type(types: Sequence[SqlType]) -> SqlType:
    return ArrayType(StructType(tuple(map(Field, _field_names(len(types) - 1), types))))


@define("TOPK", "value SIMPLE, others ANY..., k CONSTANT INTEGER -> ARRAY<STRUCT>", result_type=_rows_type)
class TopRows(Top):
    takes_nulls = True

    def __init__(self, types: Sequence[SqlType], count: int, *, order: Order = sort_key) -> None:
        super().__init__(types, count, order=order)
        self._names = _field_names(len(types))

    def add(self, state: list[Any], *values: Any) -> list[Any]:
        return state if values[0] is None else self.merge(state, [dict(zip(self._names, values, strict=True))])

    def merge(self, earlier: list[Any], later: list[Any]) -> list[Any]:
        return sorted(earlier + later, key=lambda row: self._order(row["sort_col"]), reverse=True)[: self._count]


@define("TOPKDISTINCT", "value SIMPLE, k CONSTANT INTEGER -> ARRAY<SIMPLE>")
class TopDistinct(Top):
    """The k largest different values, the largest first."""

    def merge(self, earlier: list[Any], later: list[Any]) -> list[Any]:
        return super().merge(array_distinct(earlier + later), [])
