"""Aggregates that give one number or one extreme value."""

from __future__ import annotations

import abc
from collections.abc import Sequence
from decimal import Decimal
from functools import reduce
from typing import Any

import xxhash

from barnabas.sql.functions.aggregate.base import Aggregator, Undoable
from barnabas.sql.functions.aggregate.totals import totals_of
from barnabas.sql.functions.limits import check_distinct
from barnabas.sql.functions.model import Category
from barnabas.sql.functions.scalar.numbers import refuse_booleans
from barnabas.sql.functions.values import canonical, packer
from barnabas.sql.types import BIGINT, INTEGER, ArrayType, DecimalType, SqlType
from barnabas.sql.types.casts import exact_decimal, unchanged
from barnabas.sql.types.decimals import EXACT
from barnabas.sql.types.model import MAX_PRECISION

define = Category("Aggregates of numbers", "aggregate")


@define("COUNT", "[value ANY] -> BIGINT")
class Count(Undoable):
    """The number of rows in which the value is not NULL. `COUNT(*)` counts all rows."""

    def __init__(self, types: Sequence[SqlType]) -> None:
        pass

    def initial(self) -> int:
        return 0

    def add(self, state: int, *_: Any) -> int:
        return state + 1

    def undo(self, state: int, *_: Any) -> int:
        return state - 1

    def merge(self, earlier: int, later: int) -> int:
        return earlier + later


def _sum_type(types: Sequence[SqlType]) -> SqlType:
    type = types[0].item if isinstance(types[0], ArrayType) else types[0]
    if isinstance(type, DecimalType):
        return DecimalType(min(max(type.precision + 10, 38), MAX_PRECISION), type.scale)
    return BIGINT if type == INTEGER else type


@define("SUM", "value NUMBER -> NUMBER", result_type=_sum_type)
class Sum(Undoable):
    """The sum of the values, or NULL if there are none. A sum of integers is a BIGINT, and one of decimals has at least
    38 digits. It fails if it outgrows that."""

    # The state is the count of the values, and their total.

    def __init__(self, types: Sequence[SqlType]) -> None:
        self._totals = totals_of(_sum_type(types))
        self._plus, self._fit = self._totals.plus, self._totals.fit

    def initial(self) -> list[Any]:
        return [0, self._totals.zero]

    def add(self, state: list[Any], *values: Any) -> list[Any]:
        total = self._plus(state[1], values[0])
        self._fit(total)  # a row that makes the sum too large must fail before its state is stored
        return [state[0] + 1, total]

    def undo(self, state: list[Any], *values: Any) -> list[Any]:
        return [state[0] - 1, self._totals.minus(state[1], values[0])]

    def merge(self, earlier: list[Any], later: list[Any]) -> list[Any]:
        total = self._totals.merge(earlier[1], later[1])
        self._fit(total)
        return [earlier[0] + later[0], total]

    def result(self, state: list[Any]) -> Any:
        return self._totals.value(state[1]) if state[0] else None


@define("SUM_LIST", "values ARRAY<NUMBER> -> NUMBER", result_type=_sum_type)
class SumList(Sum):
    """Like SUM, for all items of an array in each row."""

    def add(self, state: list[Any], *values: Any) -> list[Any]:
        return reduce(super().add, (it for it in values[0] if it is not None), state)

    def undo(self, state: list[Any], *values: Any) -> list[Any]:
        return reduce(super().undo, (it for it in values[0] if it is not None), state)


@define("AVG", "value NUMBER -> DOUBLE")
class Average(Sum):
    """The mean of the values, or NULL if there are none."""

    def __init__(self, types: Sequence[SqlType]) -> None:
        super().__init__(types)
        self._fit = unchanged

    def result(self, state: list[Any]) -> float | None:
        return self._totals.mean(state[1], state[0]) if state[0] else None


@define("MAX", "value SIMPLE -> SIMPLE")
class Maximum(Aggregator):
    """The largest value."""

    def __init__(self, types: Sequence[SqlType]) -> None:
        refuse_booleans(types)

    def initial(self) -> None:
        return None

    def add(self, state: Any, *values: Any) -> Any:
        value = values[0]
        return value if state is None or value > state or value != value else state

    def merge(self, earlier: Any, later: Any) -> Any:
        return earlier if later is None else self.add(earlier, later)


@define("MIN", "value SIMPLE -> SIMPLE")
class Minimum(Maximum):
    """The smallest value."""

    def add(self, state: Any, *values: Any) -> Any:
        value = values[0]
        return value if state is None or value < state or state != state else state


class _Moments(Undoable):
    """The state is the count, and sums of values and of their products. They are decimals, because with doubles the
    subtractions would lose every digit for large values that lie close together, such as timestamps."""

    def __init__(self, types: Sequence[SqlType]) -> None:
        self._size = len(self._terms(*[Decimal(0)] * len(types)))

    @abc.abstractmethod
    def _terms(self, *values: Decimal) -> list[Decimal]: ...

    def _of_row(self, values: Sequence[Any]) -> list[Decimal]:
        return self._terms(*(exact_decimal(it) if isinstance(it, float) else Decimal(it) for it in values))

    def initial(self) -> list[Decimal]:
        return [Decimal(0)] * self._size

    def add(self, state: list[Decimal], *values: Any) -> list[Decimal]:
        return self.merge(state, self._of_row(values))

    def undo(self, state: list[Decimal], *values: Any) -> list[Decimal]:
        return list(map(EXACT.subtract, state, self._of_row(values)))

    def merge(self, earlier: list[Decimal], later: list[Decimal]) -> list[Decimal]:
        return list(map(EXACT.add, earlier, later))


def _spread(count: Decimal, products: Decimal, one: Decimal, other: Decimal) -> Decimal:
    return EXACT.subtract(EXACT.multiply(count, products), EXACT.multiply(one, other))


@define("STDDEV_SAMP", "value NUMBER -> DOUBLE")
class StandardDeviation(_Moments):
    """The sample standard deviation, or NULL for fewer than two values."""

    def _terms(self, *values: Decimal) -> list[Decimal]:
        (x,) = values
        return [Decimal(1), x, EXACT.multiply(x, x)]

    def result(self, state: list[Decimal]) -> float | None:
        count, x, xx = state
        return float((_spread(count, xx, x, x) / (count * (count - 1))).sqrt()) if count > 1 else None


define.alias("STDDEV_SAMPLE", define, "STDDEV_SAMP", doc="The same as STDDEV_SAMP.")


@define("CORRELATION", "x DOUBLE, y DOUBLE -> DOUBLE")
class Correlation(_Moments):
    """Pearson's coefficient, over the rows that have both values. It is NULL until both x and y have varied."""

    def _terms(self, *values: Decimal) -> list[Decimal]:
        x, y = values
        return [Decimal(1), x, y, EXACT.multiply(x, x), EXACT.multiply(y, y), EXACT.multiply(x, y)]

    def result(self, state: list[Decimal]) -> float | None:
        count, x, y, xx, yy, xy = state
        of_x, of_y = _spread(count, xx, x, x), _spread(count, yy, y, y)
        return float(_spread(count, xy, x, y) / (of_x * of_y).sqrt()) if of_x > 0 and of_y > 0 else None


_HASH_BYTES = 16


@define("COUNT_DISTINCT", "value ANY -> BIGINT")
class CountDistinct(Aggregator):
    """The number of different values. Where `COUNT(DISTINCT value)` does not work, as in session windows, a group may
    have at most 10,000, or the server's `barnabas.sql.distinct.values.limit`."""

    # The state is the values' hashes in a row. They are too long to collide, also across their borders.

    def __init__(self, types: Sequence[SqlType]) -> None:
        self._pack = packer()

    def initial(self) -> bytes:
        return b""

    def add(self, state: bytes, *values: Any) -> bytes:
        hash = xxhash.xxh3_128_digest(self._pack(canonical(values[0])))
        return state if hash in state else self._checked(state + hash)

    def merge(self, earlier: bytes, later: bytes) -> bytes:
        if not (earlier and later):
            return earlier or later
        both = earlier + later
        hashes = dict.fromkeys(both[at : at + _HASH_BYTES] for at in range(0, len(both), _HASH_BYTES))
        return self._checked(b"".join(hashes))

    def _checked(self, state: bytes) -> bytes:
        check_distinct(self.result(state))
        return state

    def result(self, state: bytes) -> int:
        return len(state) // _HASH_BYTES
