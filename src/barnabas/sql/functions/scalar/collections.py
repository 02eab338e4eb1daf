"""Functions on arrays and maps. Positions count from 1, and two NULL items are equal."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from barnabas.sql.errors import EvaluationError
from barnabas.sql.functions.limits import ITEM_SIZE, check_size
from barnabas.sql.functions.model import Category
from barnabas.sql.functions.scalar.numbers import greatest, least
from barnabas.sql.functions.scalar.strings import joined
from barnabas.sql.functions.values import Order, hashable, sort_key
from barnabas.sql.types import NULL, ArrayType, Field, MapType, SqlType, StructType
from barnabas.sql.types.text import in_hash_order, writer

define = Category("Arrays and maps")
_TWO_ARRAYS = "first ARRAY<T>, second ARRAY<T> -> ARRAY<T>"

define("ARRAY_LENGTH", "items ARRAY<T> -> INTEGER", doc="The number of items.\nARRAY_LENGTH(ARRAY[7, NULL]) => 2")(len)


@define("ARRAY_CONCAT", _TWO_ARRAYS, takes_nulls=True)
def array_concat(first: list[Any] | None, second: list[Any] | None) -> list[Any] | None:
    """The items of both arrays. If one is NULL, the result is the other.

    ARRAY_CONCAT(ARRAY[5, 6], ARRAY[6]) => ARRAY[5, 6, 6]
    """
    if first is None or second is None:
        return second if first is None else first
    check_size((len(first) + len(second)) * ITEM_SIZE)
    return first + second


@define("ARRAY_CONTAINS", "items ARRAY<T>, wanted T -> BOOLEAN")
def array_contains(items: list[Any], wanted: Any) -> bool:
    """Whether the array has this item.

    ARRAY_CONTAINS(ARRAY['hot', 'iced'], 'iced') => TRUE
    """
    return wanted in items


@define("ARRAY_DISTINCT", "items ARRAY<T> -> ARRAY<T>")
def array_distinct(items: list[Any]) -> list[Any]:
    """The first of each set of equal items.

    ARRAY_DISTINCT(ARRAY[6, NULL, 5, 6, NULL]) => ARRAY[6, NULL, 5]
    """
    return list({hashable(item): item for item in items}.values())


@define("ARRAY_EXCEPT", _TWO_ARRAYS)
def array_except(first: list[Any], second: list[Any]) -> list[Any]:
    """The distinct items of the first array that the second lacks.

    ARRAY_EXCEPT(ARRAY[7, 5, 7, 6], ARRAY[5]) => ARRAY[7, 6]
    """
    others = set(map(hashable, second))
    return [item for item in array_distinct(first) if hashable(item) not in others]


@define("ARRAY_INTERSECT", _TWO_ARRAYS)
def array_intersect(first: list[Any], second: list[Any]) -> list[Any]:
    """The distinct items of the first array that the second has too.

    ARRAY_INTERSECT(ARRAY[7, 5, 7, 6], ARRAY[6, 7]) => ARRAY[7, 6]
    """
    others = set(map(hashable, second))
    return [item for item in array_distinct(first) if hashable(item) in others]


@define("ARRAY_UNION", _TWO_ARRAYS)
def array_union(first: list[Any], second: list[Any]) -> list[Any]:
    """The distinct items of both arrays.

    ARRAY_UNION(ARRAY[7, 5, 7], ARRAY[6, 5]) => ARRAY[7, 5, 6]
    """
    return array_distinct(first + second)


@define("ARRAY_JOIN", "items ARRAY<SIMPLE>, [separator STRING] -> STRING", typed=True)
def array_join(types: Sequence[SqlType]) -> Callable[..., str]:
    """The items that are not NULL as one string, with commas or another separator between them.

    ARRAY_JOIN(ARRAY[5, NULL, 6]) => '5,6'
    ARRAY_JOIN(ARRAY['x', 'y'], ' & ') => 'x & y'
    """
    write = writer(types[0].item if isinstance(types[0], ArrayType) else NULL, exact_times=True)
    return lambda items, separator=",": joined(separator, [write(it) for it in items if it is not None])


@define("ARRAY_MAX", "items ARRAY<SIMPLE> -> SIMPLE")
def array_max(items: list[Any], *, order: Order = sort_key) -> Any:
    """The largest item that is not NULL.

    ARRAY_MAX(ARRAY[5, NULL, 6]) => 6
    """
    return greatest(*items, order=order)


@define("ARRAY_MIN", "items ARRAY<SIMPLE> -> SIMPLE")
def array_min(items: list[Any], *, order: Order = sort_key) -> Any:
    """The smallest item that is not NULL.

    ARRAY_MIN(ARRAY['fig', NULL, 'Pear']) => 'Pear'
    """
    return least(*items, order=order)


@define("ARRAY_REMOVE", "items ARRAY<T>, unwanted T -> ARRAY<T>", takes_nulls=(False, True))
def array_remove(items: list[Any], unwanted: Any) -> list[Any]:
    """The array without the items that equal this one.

    ARRAY_REMOVE(ARRAY[5, NULL, 6], NULL) => ARRAY[5, 6]
    """
    return [item for item in items if item != unwanted]


@define("ARRAY_SORT", "items ARRAY<SIMPLE>, [direction STRING] -> ARRAY<SIMPLE>")
def array_sort(items: list[Any], direction: str = "ASC", *, order: Order = sort_key) -> list[Any]:
    """Sorts the items in the direction `ASC` or `DESC`. NULL comes last in both.

    ARRAY_SORT(ARRAY[5, NULL, 6], 'DESC') => ARRAY[6, 5, NULL]
    """
    if direction.upper() not in ("ASC", "ASCENDING", "DESC", "DESCENDING"):
        raise EvaluationError("the direction must be ASC or DESC")
    present = sorted((item for item in items if item is not None), key=order, reverse=direction[0] in "dD")
    return present + [None] * (len(items) - len(present))


@define("SLICE", "items ARRAY<T>, first INTEGER, last INTEGER -> ARRAY<T>", takes_nulls=(False, True, True))
def slice_of(items: list[Any], first: int | None, last: int | None) -> list[Any]:
    """The items from one position to another, both included. A NULL position is the array's end on that side.

    SLICE(ARRAY[5, 6, 7, 8], 2, 3) => ARRAY[6, 7]
    SLICE(ARRAY[5, 6, 7, 8], 3, 10) => ARRAY[7, 8]
    """
    return items[max((first or 1) - 1, 0) : None if last is None else max(last, 0)]


@define(
    "GENERATE_SERIES",
    "first INTEGER, last INTEGER, [step INTEGER] -> ARRAY<INTEGER>",
    "first BIGINT, last BIGINT, [step INTEGER] -> ARRAY<BIGINT>",
)
def generate_series(first: int, last: int, step: int = 1) -> list[int]:
    """The numbers from `first` to `last`. The step is 1 unless you give another.

    GENERATE_SERIES(10, 20, 5) => ARRAY[10, 15, 20]
    GENERATE_SERIES(3, 1, -1) => ARRAY[3, 2, 1]
    """
    if not step:
        raise EvaluationError("the step must not be 0")
    check_size(((last - first) // step + 1) * ITEM_SIZE)
    return list(range(first, last + (1 if step > 0 else -1), step))


@define("AS_MAP", "keys ARRAY<STRING>, values ARRAY<T> -> MAP<STRING, T>")
def as_map(keys: list[str], values: list[Any]) -> dict[str, Any]:
    """Pairs each key with the value at the same position, or with NULL if there is none.

    AS_MAP(ARRAY['x', 'y'], ARRAY[5]) => MAP('x' := 5, 'y' := NULL)
    """
    return {key: values[at] if at < len(values) else None for at, key in enumerate(keys)}


def _entries_type(types: Sequence[SqlType]) -> SqlType:
    type = types[0]
    assert isinstance(type, MapType)
    return ArrayType(StructType((Field("K", type.key), Field("V", type.value))))


@define("ENTRIES", "entries MAP<K, V>, sorted BOOLEAN -> ARRAY<STRUCT<K, V>>", result_type=_entries_type)
def entries_of(entries: dict[Any, Any], in_order: bool, *, order: Order = sort_key) -> list[dict[str, Any]]:
    """A map's entries as structs with the fields `K` and `V`, sorted by key if you ask for that.

    ENTRIES(MAP('y' := 6, 'x' := 5), TRUE) => ARRAY[STRUCT(K := 'x', V := 5), STRUCT(K := 'y', V := 6)]
    """
    keys = array_sort(list(entries), order=order) if in_order else map_keys(entries)
    return [{"K": key, "V": entries[key]} for key in keys]


@define("MAP_KEYS", "entries MAP<K, V> -> ARRAY<K>")
def map_keys(entries: dict[Any, Any]) -> list[Any]:
    """A map's keys.

    MAP_KEYS(MAP('x' := 5)) => ARRAY['x']
    """
    return [key for key, _ in in_hash_order(entries)]


@define("MAP_VALUES", "entries MAP<K, V> -> ARRAY<V>")
def map_values(entries: dict[Any, Any]) -> list[Any]:
    """A map's values, in the order of MAP_KEYS.

    MAP_VALUES(MAP('x' := 5, 'y' := 6)) => ARRAY[5, 6]
    """
    return [value for _, value in in_hash_order(entries)]


@define("MAP_UNION", "first MAP<K, V>, second MAP<K, V> -> MAP<K, V>", takes_nulls=True)
def map_union(first: dict[Any, Any] | None, second: dict[Any, Any] | None) -> dict[Any, Any] | None:
    """The entries of both maps. Where both have a key, the second wins. If one is NULL, the result is the other.

    MAP_UNION(MAP('x' := 5, 'y' := 6), MAP('y' := 7)) => MAP('x' := 5, 'y' := 7)
    """
    if first is None or second is None:
        return second if first is None else first
    return first | second
