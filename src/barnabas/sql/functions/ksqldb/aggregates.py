"""ksqlDB's aggregates: a sum keeps its type, no values give 0, and a limit cuts."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from decimal import Decimal
from functools import partial
from typing import Any

import xxhash

from barnabas.sql.functions.aggregate import collecting, numeric
from barnabas.sql.functions.aggregate.base import Aggregator, Undoable
from barnabas.sql.functions.ksqldb.scalars import given, java_order
from barnabas.sql.functions.limits import LIMITS, MAX_COUNTED
from barnabas.sql.functions.model import Category
from barnabas.sql.functions.scalar.collections import array_distinct
from barnabas.sql.functions.values import packer, signed
from barnabas.sql.types import BYTES, DOUBLE, INTEGER, ArrayType, DecimalType, SqlType
from barnabas.sql.types.casts import fit_bigint, fit_integer, unchanged
from barnabas.sql.types.decimals import EXACT, fitter

define = Category("ksqlDB's aggregates", "aggregate")

for _name in ("TOPK", "TOPKDISTINCT"):
    define.vary(collecting.define, _name, given(order=java_order))


class _OfSignedBytes(numeric.Maximum):
    def __init__(self, choose: Callable[..., bytes]) -> None:
        self._choose = choose

    def add(self, state: Any, *values: Any) -> Any:
        return values[0] if state is None else self._choose(state, values[0], key=signed)


def _extreme(choose: Callable[..., bytes], standard: type[numeric.Maximum]) -> Callable[..., Aggregator]:
    return lambda types: _OfSignedBytes(choose) if types[0] == BYTES else standard(types)


define.vary(numeric.define, "MAX", partial(_extreme, max))
define.vary(numeric.define, "MIN", partial(_extreme, min))


@define("SUM", "value NUMBER -> NUMBER")
class Sum(Undoable):
    """The sum of the values, or 0. It has their type, and is NULL while it does not fit.

    Cast the value to a wider type if the sum may be large.
    """

    def __init__(self, types: Sequence[SqlType]) -> None:
        self.type = type = types[0]
        self.fit: Callable[[Any], Any] = {INTEGER: fit_integer, DOUBLE: unchanged}.get(type, fit_bigint)  # type: ignore[arg-type]
        self.exact = isinstance(type, DecimalType)
        self.is_plain_total = not self.exact
        if isinstance(type, DecimalType):
            self.fit = fitter(type)

    def initial(self) -> Any:
        return Decimal(0) if self.exact else 0.0 if self.type == DOUBLE else 0

    def add(self, state: Any, *values: Any) -> Any:
        return self.merge(state, values[0])

    def undo(self, state: Any, *values: Any) -> Any:
        return EXACT.subtract(state, values[0]) if self.exact else state - values[0]

    def merge(self, earlier: Any, later: Any) -> Any:
        return EXACT.add(earlier, later) if self.exact else earlier + later

    def result(self, state: Any) -> Any:
        return self.fit(state)


@define("SUM_LIST", "values ARRAY<NUMBER> -> NUMBER")
class SumList(Sum):
    """Like SUM, for all items of an array in each row."""

    def __init__(self, types: Sequence[SqlType]) -> None:
        assert isinstance(types[0], ArrayType)
        super().__init__([types[0].item])
        self.is_plain_total = False

    def add(self, state: Any, *values: Any) -> Any:
        for item in filter(None, values[0]):
            state = super().add(state, item)
        return state

    def undo(self, state: Any, *values: Any) -> Any:
        for item in filter(None, values[0]):
            state = super().undo(state, item)
        return state


@define("AVG", "value BIGINT -> DOUBLE", "value DOUBLE -> DOUBLE")
class Average(Undoable):
    """The mean of the values, or 0 if there are none."""

    def __init__(self, types: Sequence[SqlType]) -> None:
        pass

    def initial(self) -> list[Any]:
        return [0, 0]

    def add(self, state: list[Any], *values: Any) -> list[Any]:
        return [state[0] + 1, state[1] + values[0]]

    def undo(self, state: list[Any], *values: Any) -> list[Any]:
        return [state[0] - 1, state[1] - values[0]] if state[0] > 1 else self.initial()

    def merge(self, earlier: list[Any], later: list[Any]) -> list[Any]:
        return [earlier[0] + later[0], earlier[1] + later[1]]

    def result(self, state: list[Any]) -> float:
        return float(state[1] / state[0]) if state[0] else 0.0


@define("STDDEV_SAMP", "value DOUBLE -> DOUBLE")
class Variance(Undoable):
    """The sample variance, which is the square of STDDEV_SAMPLE, or 0 for fewer than two values."""

    # The state is Welford's: the count, the mean, and the sum of the squared distances from the mean.

    def __init__(self, types: Sequence[SqlType]) -> None:
        pass

    def initial(self) -> list[float]:
        return [0, 0.0, 0.0]

    def add(self, state: list[float], *values: Any) -> list[float]:
        return self.merge(state, [1, values[0], 0.0])

    def undo(self, state: list[float], *values: Any) -> list[float]:
        return self.merge(state, [-1, values[0], 0.0])

    def merge(self, earlier: list[float], later: list[float]) -> list[float]:
        count, distance = earlier[0] + later[0], later[1] - earlier[1]
        if count <= 0:
            return self.initial()
        squares = earlier[2] + later[2] + distance * distance * earlier[0] * later[0] / count
        return [count, earlier[1] + distance * later[0] / count, max(squares, 0.0) if count > 1 else 0.0]

    def result(self, state: list[float]) -> float:
        return state[2] / (state[0] - 1) if state[0] > 1 else 0.0


@define("STDDEV_SAMPLE", "value DOUBLE -> DOUBLE")
class StandardDeviation(Variance):
    """The sample standard deviation, or 0 for fewer than two values."""

    def result(self, state: list[float]) -> float:
        return math.sqrt(super().result(state))


@define("CORRELATION", "x DOUBLE, y DOUBLE -> DOUBLE")
class Correlation(numeric.Correlation):
    """Pearson's coefficient, over the rows that have both values. It is NaN until both x and y have varied."""

    def result(self, state: list[Decimal]) -> float:
        return math.nan if (found := super().result(state)) is None else found


@define("COLLECT_LIST", "value T -> ARRAY<T>")
class CollectList(Undoable):
    """The values in the order of their arrival, NULL too. It ignores those beyond the first 1,000, or beyond the
    server's `ksql.functions.collect_list.limit`."""

    takes_nulls = True

    def __init__(self, types: Sequence[SqlType]) -> None:
        pass

    def initial(self) -> list[Any]:
        return []

    def add(self, state: list[Any], *values: Any) -> list[Any]:
        return [*state, values[0]] if len(state) < self.max_kept() else state

    def undo(self, state: list[Any], *values: Any) -> list[Any]:
        if values[0] not in state:
            return state
        last = len(state) - 1 - state[::-1].index(values[0])
        return state[:last] + state[last + 1 :]

    def merge(self, earlier: list[Any], later: list[Any]) -> list[Any]:
        return (earlier + later)[: self.max_kept()]

    def max_kept(self) -> int:
        return LIMITS.collect_list or MAX_COUNTED


@define("COLLECT_SET", "value T -> ARRAY<T>")
class CollectSet(Aggregator):
    """The different values in the order of their arrival, NULL too. It ignores those beyond the first 1,000, or beyond
    the server's `ksql.functions.collect_set.limit`."""

    takes_nulls = True

    def __init__(self, types: Sequence[SqlType]) -> None:
        pass

    def initial(self) -> list[Any]:
        return []

    def add(self, state: list[Any], *values: Any) -> list[Any]:
        return [*state, values[0]] if len(state) < self.max_kept() and values[0] not in state else state

    def merge(self, earlier: list[Any], later: list[Any]) -> list[Any]:
        return array_distinct(earlier + later)[: self.max_kept()]

    def max_kept(self) -> int:
        return LIMITS.collect_set or MAX_COUNTED


@define("HISTOGRAM", "value STRING -> MAP<STRING, BIGINT>")
class Histogram(collecting.Histogram):
    """How often each value came. It ignores new values while it has 1,000."""

    def merge(self, earlier: dict[str, int], later: dict[str, int]) -> dict[str, int]:
        counts = dict(earlier)
        for value, count in later.items():
            if value in counts or len(counts) < MAX_COUNTED:
                counts[value] = counts.get(value, 0) + count
        return counts

    def max_kept(self) -> int:
        return MAX_COUNTED


@define("ATTR", "value T -> T")
class Attribute(Undoable):
    """The value that all rows of the group share, or NULL if they differ."""

    # The state is a list of pairs: a value, and how many rows have it.
    takes_nulls = True

    def __init__(self, types: Sequence[SqlType]) -> None:
        pass

    def initial(self) -> list[list[Any]]:
        return []

    def add(self, state: list[list[Any]], *values: Any) -> list[list[Any]]:
        return self.merge(state, [[values[0], 1]])

    def undo(self, state: list[list[Any]], *values: Any) -> list[list[Any]]:
        return self.merge(state, [[values[0], -1]])

    def merge(self, earlier: list[list[Any]], later: list[list[Any]]) -> list[list[Any]]:
        for value, count in later:
            count += sum(pair[1] for pair in earlier if pair[0] == value)
            earlier = [pair for pair in earlier if pair[0] != value] + ([[value, count]] if count > 0 else [])
        return earlier[:MAX_COUNTED]

    def max_kept(self) -> int:
        return MAX_COUNTED

    def result(self, state: list[list[Any]]) -> Any:
        return state[0][0] if len(state) == 1 else None


_EXACT_UP_TO = 256
_REGISTER_BITS = 12
_REGISTERS = 1 << _REGISTER_BITS


@define("COUNT_DISTINCT", "value ANY -> BIGINT")
class CountDistinct(Aggregator):
    """The number of different values. Above 256 it is an estimate, typically within 2 %, in 4 kB for each group."""

    # The state is the count, and either a list of the values' hashes or the registers of a HyperLogLog as bytes.

    def __init__(self, types: Sequence[SqlType]) -> None:
        self._pack = packer()

    def initial(self) -> list[Any]:
        return [0, []]

    def add(self, state: list[Any], *values: Any) -> list[Any]:
        return self._with(state, xxhash.xxh3_64_intdigest(self._pack(_canonical(values[0]))))

    def _with(self, state: list[Any], hash: int) -> list[Any]:
        count, seen = state
        if isinstance(seen, bytes):
            register, rank = _place(hash)
            if rank <= seen[register]:
                return state
            return _estimated(seen[:register] + bytes([rank]) + seen[register + 1 :], count)
        if hash in seen:
            return state
        return [count + 1, [*seen, hash]] if count < _EXACT_UP_TO else _estimated(_registers([*seen, hash]), count + 1)

    def merge(self, earlier: list[Any], later: list[Any]) -> list[Any]:
        if isinstance(later[1], bytes):
            return _estimated(bytes(map(max, _registers(earlier[1]), later[1])), max(earlier[0], later[0]))
        for hash in later[1]:
            earlier = self._with(earlier, hash)
        return earlier

    def result(self, state: list[Any]) -> Any:
        return state[0]


def _canonical(value: Any) -> Any:
    """Equal maps become equal bytes, whatever the order of their entries."""
    if isinstance(value, dict):
        return [[key, _canonical(value[key])] for key in sorted(value, key=repr)]
    return list(map(_canonical, value)) if isinstance(value, list) else value


def _place(hash: int) -> tuple[int, int]:
    return hash % _REGISTERS, 65 - _REGISTER_BITS - (hash >> _REGISTER_BITS).bit_length()


def _registers(seen: bytes | list[int]) -> bytes:
    if isinstance(seen, bytes):
        return seen
    registers = bytearray(_REGISTERS)
    for register, rank in map(_place, seen):
        registers[register] = max(registers[register], rank)
    return bytes(registers)


def _estimated(registers: bytes, at_least: int) -> list[Any]:
    harmonic, rank, left = 0.0, 0, _REGISTERS
    while left:
        count = registers.count(rank)
        harmonic, rank, left = harmonic + count / 2**rank, rank + 1, left - count
    estimate = 0.7213 / (1 + 1.079 / _REGISTERS) * _REGISTERS**2 / harmonic
    if estimate <= 2.5 * _REGISTERS and (empty := registers.count(0)):
        estimate = _REGISTERS * math.log(_REGISTERS / empty)
    return [max(round(estimate), at_least), registers]
