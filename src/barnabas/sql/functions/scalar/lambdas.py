"""Functions that apply lambdas to arrays and maps."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from barnabas.sql.errors import EvaluationError
from barnabas.sql.functions.limits import check_size, size_of
from barnabas.sql.functions.model import Category
from barnabas.sql.types import BYTES, STRING, SqlType, is_compound
from barnabas.sql.types.text import in_hash_order

define = Category("Lambdas")
_SIZED = (str, bytes, list, dict)


@define("FILTER", "items ARRAY<T>, keep (T) => BOOLEAN -> ARRAY<T>")
def filter_array(items: list[Any], keep: Callable[[Any], bool | None]) -> list[Any]:
    """The items or entries for which the lambda is true.

    FILTER(ARRAY[4, 7, 10], n => n % 2 = 0) => ARRAY[4, 10]
    FILTER(MAP('x' := 5, 'y' := 0), (k, v) => v > 0) => MAP('x' := 5)
    """
    return [item for item in items if keep(item)]


@define("FILTER", "entries MAP<K, V>, keep (K, V) => BOOLEAN -> MAP<K, V>")
def filter_map(entries: dict[Any, Any], keep: Callable[[Any, Any], bool | None]) -> dict[Any, Any]:
    return {key: value for key, value in entries.items() if keep(key, value)}


@define("TRANSFORM", "items ARRAY<T>, change (T) => U -> ARRAY<U>", typed=True)
def transform_array(types: Sequence[SqlType]) -> Callable[[list[Any], Callable[[Any], Any]], list[Any]]:
    """Replaces each item with the lambda's result. A map takes a lambda for the keys, which must stay distinct, and
    one for the values.

    TRANSFORM(ARRAY['tea', 'milk'], word => LEN(word)) => ARRAY[3, 4]
    TRANSFORM(MAP('x' := 5), (k, v) => UCASE(k), (k, v) => v * 2) => MAP('X' := 10)
    """
    collect = _all if is_compound(types[1]) or types[1] in (STRING, BYTES) else list
    return lambda items, change: collect(map(change, items))


def _all(results: Iterable[Any]) -> list[Any]:
    kept, size = [], 0
    for result in results:
        kept.append(result)
        if isinstance(result, _SIZED):
            check_size(size := size + size_of(result))
    return kept


@define("TRANSFORM", "entries MAP<K, V>, key (K, V) => SIMPLE, value (K, V) => U -> MAP<SIMPLE, U>")
def transform_map(
    entries: dict[Any, Any], key: Callable[[Any, Any], Any], value: Callable[[Any, Any], Any]
) -> dict[Any, Any]:
    keys, values = (_all(map(change, entries, entries.values())) for change in (key, value))
    changed = dict(zip(keys, values, strict=True))
    if len(changed) < len(entries):
        raise EvaluationError("two entries got the same key")
    return changed


@define("REDUCE", "items ARRAY<T>, state U, step (U, T) => U -> U", takes_nulls=(True, False, False))
def reduce_array(items: list[Any] | None, state: Any, step: Callable[[Any, Any], Any]) -> Any:
    """Gives the lambda the state and each item or entry in turn, and takes its result as the next state.

    The result is the last state. For an array or map that is NULL, that is the first state.

    REDUCE(ARRAY[2, 3, 4], 1, (product, n) => product * n) => 24
    REDUCE(MAP('x' := 5, 'yy' := 6), 0, (sum, k, v) => sum + LEN(k) * v) => 17
    """
    for item in items or ():
        state = step(state, item)
        if isinstance(state, _SIZED):
            check_size(size_of(state))
    return state


@define("REDUCE", "entries MAP<K, V>, state U, step (U, K, V) => U -> U", takes_nulls=(True, False, False))
def reduce_map(entries: dict[Any, Any] | None, state: Any, step: Callable[[Any, Any, Any], Any]) -> Any:
    for key, value in in_hash_order(entries or {}):
        state = step(state, key, value)
        if isinstance(state, _SIZED):
            check_size(size_of(state))
    return state
