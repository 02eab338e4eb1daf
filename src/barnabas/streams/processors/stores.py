"""The stores of a processor.

A store object begins as a declaration, in the processor's class or its `__init__`. Each task gives its processor a
copy that is bound to the task's partition of the state.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterator
from typing import Any, Final, Generic, Literal, Self, TypeVar

from barnabas.streams import state
from barnabas.streams.errors import StreamsError
from barnabas.streams.serdes import Declared, serde_of
from barnabas.streams.state.timed import EARLIEST, FOREVER
from barnabas.streams.topology.nodes import StoreSpec
from barnabas.streams.windows import Duration, millis

K = TypeVar("K")
V = TypeVar("V")
S = TypeVar("S")


class DeclaredStore(Generic[S]):
    """What the three kinds of stores share."""

    def __init__(
        self,
        name: str,
        kind: Literal["key_value", "window", "session"],
        key: Declared[Any] | None,
        value: Declared[Any] | None,
        retention: int | None,
        shared: bool,
        in_memory: bool | None,
    ) -> None:
        keys, values = serde_of(key, is_key=True), serde_of(value)
        self.spec: Final = StoreSpec(name, kind, keys, values, "a processor's state", retention, in_memory=in_memory)
        self.is_shared: Final = shared
        self._bound: S | None = None
        self._time: Callable[[], int] = int

    def _bound_to(self, store: S, time: Callable[[], int]) -> Self:
        """A copy that uses this store. `time` gives the timestamp for what is put."""
        bound = copy.copy(self)
        bound._bound, bound._time = store, time
        return bound

    @property
    def _store(self) -> S:
        if self._bound is None:
            raise StreamsError(
                f"the store {self.spec.name} is not open: make it an attribute of the processor, "
                "and use it through self in start(), process() or a timer"
            )
        return self._bound


def _needed(key: K) -> K:
    if key is None:
        raise ValueError("a store's key cannot be None")
    return key


class KeyValueStore(DeclaredStore[state.KeyValueStore[K, V]], Generic[K, V]):
    """A value for each key. Each read makes a new object, so `put` a value again after you change it.

    Args:
        key: the type or serde of the keys. Without it, the store keeps Python's types as they are.
        value: the same for the values.
        shared: whether several processors may use this declaration, and so the same state.
        in_memory: overrides the application's option.
    """

    def __init__(
        self,
        name: str,
        *,
        key: Declared[K] | None = None,
        value: Declared[V] | None = None,
        shared: bool = False,
        in_memory: bool | None = None,
    ) -> None:
        super().__init__(name, "key_value", key, value, None, shared, in_memory)

    def get(self, key: K) -> V | None:
        """The key's value, or None."""
        return self._store.get(_needed(key))

    def put(self, key: K, value: V | None) -> None:
        """Set the key's value. None deletes it."""
        self._store.put(_needed(key), value, self._time())

    def delete(self, key: K) -> None:
        """Delete the key, if it is there."""
        self._store.delete(_needed(key))

    def range(self, low: K | None = None, high: K | None = None, *, reverse: bool = False) -> Iterator[tuple[K, V]]:
        """The keys from `low` to `high`, both included, with their values. You may write while you iterate."""
        return ((key, value) for key, value, _ in self._store.range(low, high, reverse=reverse))

    def items(self) -> Iterator[tuple[K, V]]:
        """All keys of this partition, in the order of their bytes, with their values."""
        return self.range()

    def __contains__(self, key: K) -> bool:
        return self.get(key) is not None


class WindowStore(DeclaredStore[state.WindowStore[K, V]], Generic[K, V]):
    """A value for each key and time, such as the start of a window. Times are in ms since 1970.

    A value expires when one that is `retention` newer is put, for any key. The other arguments are `KeyValueStore`'s.
    """

    def __init__(
        self,
        name: str,
        *,
        retention: Duration,
        key: Declared[K] | None = None,
        value: Declared[V] | None = None,
        shared: bool = False,
        in_memory: bool | None = None,
    ) -> None:
        super().__init__(name, "window", key, value, millis(retention, "retention", least=1), shared, in_memory)

    def get(self, key: K, start: int) -> V | None:
        """The key's value for this time, or None."""
        return self._store.get(_needed(key), start)

    def put(self, key: K, start: int, value: V | None) -> None:
        """Set the key's value for this time. None deletes it. A time that has already expired is not kept."""
        self._store.put(_needed(key), start, value, self._time())

    def delete(self, key: K, start: int) -> None:
        """Delete the key's value for this time."""
        self._store.delete(_needed(key), start)

    def fetch(self, key: K, earliest: int = EARLIEST, latest: int = FOREVER) -> Iterator[tuple[int, V]]:
        """The key's times in this range, both ends included, with their values. The oldest comes first."""
        return ((start, value) for start, value, _ in self._store.fetch(_needed(key), earliest, latest))

    def between(self, earliest: int = EARLIEST, latest: int = FOREVER) -> Iterator[tuple[K, int, V]]:
        """Key, time and value of everything in this range of time. The oldest comes first."""
        found = self._store.between(max(earliest, self._store.oldest_start), latest)
        return ((key, start, value) for key, start, value, _ in found)


class SessionStore(DeclaredStore[state.SessionStore[K, V]], Generic[K, V]):
    """A value for each key, start and end. Times are in ms since 1970.

    A session expires when one is put that ends more than `retention` later. The other arguments are `KeyValueStore`'s.
    """

    def __init__(
        self,
        name: str,
        *,
        retention: Duration,
        key: Declared[K] | None = None,
        value: Declared[V] | None = None,
        shared: bool = False,
        in_memory: bool | None = None,
    ) -> None:
        super().__init__(name, "session", key, value, millis(retention, "retention", least=1), shared, in_memory)

    def get(self, key: K, start: int, end: int) -> V | None:
        """The session's value, or None."""
        return self._store.get(_needed(key), start, end)

    def put(self, key: K, start: int, end: int, value: V | None) -> None:
        """Set the session's value. None deletes it."""
        if end < start:
            raise ValueError(f"a session cannot end at {end}, before its start at {start}")
        self._store.put(_needed(key), start, end, value)

    def delete(self, key: K, start: int, end: int) -> None:
        """Delete the session."""
        self._store.delete(_needed(key), start, end)

    def find(self, key: K, earliest: int = EARLIEST, latest: int = FOREVER) -> list[tuple[int, int, V]]:
        """Start, end and value of the key's sessions that touch this range of time, in the order of their ends."""
        return list(self._store.find(_needed(key), earliest, latest))

    def between(self, earliest: int = EARLIEST, latest: int = FOREVER) -> Iterator[tuple[K, int, int, V]]:
        """Key, start, end and value of all sessions that end in this range of time, in the order of their ends."""
        return self._store.between(max(earliest, self._store.oldest_end), latest)
