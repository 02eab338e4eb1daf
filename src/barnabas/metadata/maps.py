"""The persistent map of images: a changed copy shares most of its memory with the original.

The package immutables has no wheel for Python 3.14, and rpds-py lists keys in an order that a simulation cannot repeat.
"""

from __future__ import annotations

from collections.abc import ItemsView, Iterator, Mapping, ValuesView
from functools import partial
from itertools import chain
from typing import Any, Final, TypeVar

K = TypeVar("K")
V = TypeVar("V")

_SMALL: Final = 64
"""A map with n buckets holds up to this times n² keys. So a change copies about the square root of the map."""


class Map(Mapping[K, V]):
    """Dicts that never change, chosen by the key's hash. A small map lists numbers in ascending order."""

    __slots__ = ("_size", "buckets", "get")

    def __init__(self, items: Mapping[K, V] | None = None) -> None:
        items = items or {}
        count = 1
        while len(items) > _SMALL * count * count:
            count *= 8
        buckets: list[dict[K, V]] = [{} for _ in range(count)]
        for key in sorted(items, key=hash):
            buckets[hash(key) % count][key] = items[key]
        self._fill(buckets, len(items))

    def _fill(self, buckets: list[dict[K, V]], size: int) -> None:
        """Requests call `get` often, so a small map hands them its only dict's own method."""
        self.buckets, self._size = buckets, size
        setattr(self, "get", buckets[0].get if len(buckets) == 1 else partial(_get, buckets))  # noqa: B010 - no method

    def __getitem__(self, key: K) -> V:
        return self.buckets[hash(key) % len(self.buckets)][key]

    def __contains__(self, key: object) -> bool:
        return key in self.buckets[hash(key) % len(self.buckets)]

    def __len__(self) -> int:
        return self._size

    def __iter__(self) -> Iterator[K]:
        return chain.from_iterable(self.buckets)

    def values(self) -> ValuesView[V]:
        return _Values(self)

    def items(self) -> ItemsView[K, V]:
        return _Items(self)

    def __eq__(self, other: object) -> bool:
        return self is other or super().__eq__(other)

    def __hash__(self) -> int:
        return hash(frozenset(self.items()))

    def __repr__(self) -> str:
        return f"Map({dict(self.items())})"

    def __reduce__(self) -> tuple[Any, ...]:
        return Map, (dict(self.items()),)  # texts have other hashes in another process

    def set(self, key: K, value: V) -> Map[K, V]:
        return self.update({key: value})

    def update(self, changes: Mapping[K, V]) -> Map[K, V]:
        if not changes:
            return self
        count = len(self.buckets)
        size = self._size + sum(key not in self for key in changes)
        if size > _SMALL * count * count or (count == 1 and size > self._size):
            return Map(dict(chain(self.items(), changes.items())))
        buckets = self.buckets.copy()
        for key, value in changes.items():
            index = hash(key) % count
            if buckets[index] is self.buckets[index]:
                buckets[index] = buckets[index].copy()
            buckets[index][key] = value
        return self._with(buckets, size)

    def delete(self, key: K) -> Map[K, V]:
        """Raises KeyError if the key is missing."""
        buckets, index = self.buckets.copy(), hash(key) % len(self.buckets)
        buckets[index] = buckets[index].copy()
        del buckets[index][key]
        return self._with(buckets, self._size - 1)

    def _with(self, buckets: list[dict[K, V]], size: int) -> Map[K, V]:
        changed: Map[K, V] = object.__new__(Map)
        changed._fill(buckets, size)
        return changed


def _get(buckets: list[dict[K, V]], key: K, default: V | None = None) -> V | None:
    return buckets[hash(key) % len(buckets)].get(key, default)


class _Values(ValuesView[V]):
    _mapping: Map[Any, V]

    def __iter__(self) -> Iterator[V]:
        return chain.from_iterable(bucket.values() for bucket in self._mapping.buckets)


class _Items(ItemsView[K, V]):
    _mapping: Map[K, V]

    def __iter__(self) -> Iterator[tuple[K, V]]:
        return chain.from_iterable(bucket.items() for bucket in self._mapping.buckets)
