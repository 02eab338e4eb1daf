"""The write-back cache between a store and its backend, and the budget that all caches of a process share.

A row is looked for in four places, newest first:

    changed     written by the task, and not yet in the changelog
    sent        in the changelog, in a transaction that may still abort
    clean       a copy of what the backend has, or does not have
    backend     committed

Only clean rows can be evicted. If the others fill half of the budget, it asks for an early commit.

A step may hold rows as objects of its own. These count too. At a commit, steps forget them until they fill at most half
of the budget. Only a further eighth asks for an early commit, so that one such commit does not follow another.

The cache holds bytes and no objects. Each read therefore makes a new object, which the user's code may change, and
a value that cannot be encoded fails at the record that wrote it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final
from weakref import WeakSet

from barnabas.streams.state.backend import Backend, Checkpoint
from barnabas.streams.state.ordered import OrderedRows, Row, Span

DEFAULT_CACHE_BYTES: Final = 48 << 20
_ROW_OVERHEAD: Final = 140
"""What Python needs for a row besides its bytes: two objects, and a place in a dict."""
_FIRST_PAGE: Final = 8
_LARGEST_PAGE: Final = 512


class CacheBudget:
    """The memory for the caches of all stores in a process."""

    def __init__(self, max_bytes: int = DEFAULT_CACHE_BYTES) -> None:
        self.max_bytes: Final = max_bytes
        self.caches: Final[WeakSet[Cache]] = WeakSet()
        self._room = 0

    @property
    def used_bytes(self) -> int:
        return sum(cache.uncommitted_bytes + cache.clean_bytes + cache.held_bytes for cache in self.caches)

    @property
    def is_too_much_held(self) -> bool:
        return self._held_bytes() > self.max_bytes // 2

    @property
    def wants_commit(self) -> bool:
        """Whether so much is uncommitted or held that the runtime should commit now."""
        uncommitted = sum(cache.uncommitted_bytes for cache in self.caches)
        return uncommitted > self.max_bytes // 2 or self._held_bytes() > self.max_bytes * 5 // 8

    def spend(self, size: int) -> None:
        """Count new clean or held rows. After each sixteenth of the budget, evict what no longer fits."""
        self._room -= size
        if self._room >= 0:
            return
        self._room = self.max_bytes // 16
        while self.used_bytes > self.max_bytes - self._room:
            largest = max(self.caches, key=lambda cache: cache.clean_bytes)
            if not largest.clean_bytes:
                break
            largest.evict()

    def _held_bytes(self) -> int:
        return sum(cache.held_bytes for cache in self.caches)


def _size(rows: dict[bytes, bytes]) -> int:
    return sum(map(len, rows)) + sum(map(len, rows.values())) + _ROW_OVERHEAD * len(rows)


class Cache:
    """The rows of one partition of a store as its task sees them."""

    def __init__(self, backend: Backend, budget: CacheBudget) -> None:
        self._backend: Final = backend
        self.budget: Final = budget
        self.drop()
        budget.caches.add(self)

    def drop(self) -> None:
        """Forget everything that the backend does not have."""
        self._changed = OrderedRows()
        self._sent = OrderedRows()
        self._clean: dict[bytes, bytes] = {}
        self._undo: dict[bytes, bytes | None] | None = None
        self.uncommitted_bytes = 0
        self.clean_bytes = 0
        self.held_bytes = 0

    def hold(self, size: int) -> None:
        growth, self.held_bytes = size - self.held_bytes, size
        self.budget.spend(max(growth, 0))

    def get(self, key: bytes) -> bytes:
        value = self._changed.values.get(key)
        if value is None:
            value = self._sent.values.get(key)
        if value is None:
            value = self._clean.get(key)
        if value is None:
            value = self._backend.get(key)
            self._keep({key: value}, len(key) + len(value) + _ROW_OVERHEAD)
        return value

    def get_all(self, keys: Sequence[bytes]) -> list[bytes]:
        """Like `get` for each key, with one call to the backend."""
        changed, sent, clean = self._changed.values, self._sent.values, self._clean
        known = [changed[key] if key in changed else sent[key] if key in sent else clean.get(key) for key in keys]
        missing = [key for key, value in zip(keys, known, strict=True) if value is None]
        if not missing:
            return known  # type: ignore[return-value]  # none of them is None
        found = dict(zip(missing, self._backend.get_all(missing), strict=True))
        self._keep(found, _size(found))
        return [found[key] if value is None else value for key, value in zip(keys, known, strict=True)]

    def put(self, key: bytes, value: bytes) -> None:
        changed = self._changed.values
        old = changed.get(key)
        changed[key] = value
        self.uncommitted_bytes += len(value) + (len(key) + _ROW_OVERHEAD if old is None else -len(old))
        if self._undo is not None:
            self._undo.setdefault(key, old)

    def put_all(self, rows: dict[bytes, bytes]) -> None:
        """Like `put` for each row. It ends the savepoint."""
        changed, self._undo = self._changed.values, None
        self.uncommitted_bytes += _size(rows) - _size({key: changed[key] for key in changed.keys() & rows.keys()})
        changed.update(rows)

    def forget(self, key: bytes) -> None:
        """Take back what has been written to this key since the last `send`."""
        if (old := self._changed.values.get(key)) is not None:
            self._changed.remove([key])
            self.uncommitted_bytes -= len(key) + len(old) + _ROW_OVERHEAD
            if self._undo is not None:
                self._undo.setdefault(key, old)

    def first(self, span: Span, *, reverse: bool = False) -> Row | None:
        return next(self.scan(span, reverse=reverse, limit=1), None)

    def scan(self, span: Span, *, reverse: bool = False, limit: int = _FIRST_PAGE) -> Iterator[Row]:
        """The rows of a span in order. They are read a page at a time, so the caller may write as it goes.

        `limit` is the size of the first page.
        """
        while True:
            merged = self._backend.scan(span, limit, reverse=reverse)
            for layer in (self._sent, self._changed):
                if layer.values and (newer := layer.scan(span, limit, reverse=reverse)):
                    merged = sorted(dict(merged + newer).items(), reverse=reverse)
            # Beyond the first `limit` keys, a layer may have rows that its page had no room for.
            yield from [row for row in merged[:limit] if row[1]]
            if len(merged) < limit:
                return
            span, limit = span.beyond(merged[limit - 1][0], reverse=reverse), min(limit * 4, _LARGEST_PAGE)

    def savepoint(self) -> None:
        self._undo = {}

    def roll_back(self) -> None:
        undo, self._undo = self._undo, None
        assert undo is not None, "there is no savepoint"
        for key, old in undo.items():
            if old is None:
                self.forget(key)
            else:
                self.put(key, old)

    def send(self) -> dict[bytes, bytes]:
        """The rows that have changed since the last call."""
        changed, self._changed, self._undo = self._changed, OrderedRows(), None
        if self._sent.values:
            self._sent.update(changed.values)
        else:
            self._sent = changed
        return changed.values

    def commit(self, checkpoint: Checkpoint, expired: Sequence[Span]) -> None:
        """Give the backend the rows that were sent."""
        rows = self._sent.values
        self._backend.write(rows.items(), checkpoint, expired)
        self._sent = OrderedRows()
        self.uncommitted_bytes = _size(self._changed.values)
        outdated = {key: self._clean.pop(key) for key in self._clean.keys() & rows.keys()}
        self.clean_bytes -= _size(outdated)
        if not self.held_bytes:  # otherwise the step has these rows, and will not ask for them
            self._keep(rows, _size(rows))

    def evict(self) -> None:
        """Drop the older quarter of the clean rows."""
        self._clean = dict(islice(self._clean.items(), len(self._clean) // 4 + 1, None))
        self.clean_bytes = _size(self._clean)

    def _keep(self, rows: dict[bytes, bytes], growth: int) -> None:
        if self._backend.is_on_disk:
            self._clean.update(rows)
            self.clean_bytes += growth
            self.budget.spend(growth)
