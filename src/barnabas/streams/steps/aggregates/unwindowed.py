"""Aggregates over all time. A result's timestamp is the highest of its records'."""

from __future__ import annotations

from itertools import count
from typing import Any, Final

from barnabas.streams.state import KeyValueStore, StateError
from barnabas.streams.steps.aggregates.fold import Fold, spare
from barnabas.streams.steps.batch import Batch, Results
from barnabas.streams.steps.step import Context, Step
from barnabas.streams.steps.tables import NO_VALUE


class Aggregate(Step):
    """Folds a stream."""

    _can_batch = True

    def __init__(self, context: Context, store: str, fold: Fold) -> None:
        super().__init__(context)
        self._store: Final[KeyValueStore[Any, Any]] = context.store(store)
        self._fold: Final = fold

    def process(self, batch: Batch) -> None:
        batch = self.with_keys(batch)
        self.forward(self._updates(self.without_nulls(batch, batch.values, NO_VALUE)))

    def _updates(self, batch: Batch) -> Batch:
        batch, identities = self.apply(self._store.key_serde.encode, batch, batch.keys)
        if self._can_batch and self._store.value_serde._is_frozen:
            return self._frozen_updates(batch, identities)
        self._store.prefetch(batch.keys)
        updates = Results(batch, is_table=True)
        for row, key, value, timestamp in batch.rows():
            try:
                updates.add(row, key, *self._update(key, value, timestamp))
            except Exception as error:  # noqa: BLE001 - the policy decides
                self._failed(batch, row, error, updates)
        return updates.batch()

    def _frozen_updates(self, batch: Batch, identities: list[bytes]) -> Batch:
        """No function can change a result halfway, so each key is read and written once for the batch."""
        keys = dict(zip(identities, batch.keys, strict=True))
        entries = dict(zip(keys, self._store.entries(list(keys.values())), strict=True))
        initial, add = self._fold.initial, self._fold.add
        rows, news, times, olds = [], [], [], []
        for row, identity, value, timestamp in zip(count(), identities, batch.values, batch.timestamps):
            old, newest = entries[identity] or (None, timestamp)
            try:
                new = add(initial() if old is None else old, value)
            except Exception as error:  # noqa: BLE001 - the policy decides
                self.context.failed(batch, row, error)
                continue
            if timestamp >= newest:
                newest = timestamp
            elif self.context.is_reordered:
                self.context.out_of_order(1)
            entries[identity] = None if new is None else (new, newest)
            rows.append(row)
            news.append(new)
            times.append(newest)
            olds.append(old)
        for identity, entry in entries.items():
            self._store.put(keys[identity], *(entry or (None, 0)))
        done = batch if len(rows) == len(batch) else batch.take(rows)
        return Batch(done.keys, news, times, done.headers, done.offsets, done.source, olds)

    def _update(self, key: Any, value: Any, timestamp: int) -> tuple[Any, int, Any]:
        """Fold a value into the store. Returns the new result, its timestamp and the old result."""
        store = self._store
        old, newest = store.entry(key) or (None, timestamp)
        new, newest = self._folded(spare(old, store.value_serde), value), max(newest, timestamp)
        store.put(key, new, newest)
        if timestamp < newest and self.context.is_reordered:
            self.context.out_of_order(1)
        return new, newest, old

    def _failed(self, batch: Batch, row: int, error: Exception, updates: Results) -> None:
        self.context.failed(batch, row, error)

    def _folded(self, result: Any, value: Any) -> Any:
        return self._fold.added(result, value)


class Totals(Aggregate):
    """Counts and sums. No function can change a number halfway, so each key is read and written once for a batch."""

    def _updates(self, batch: Batch) -> Batch:
        batch = self._fold.amounts(self, batch)
        batch, identities = self.apply(self._store.key_serde.encode, batch, batch.keys)
        keys = dict(zip(identities, batch.keys, strict=True))
        entries = dict(zip(keys, self._store.entries(list(keys.values())), strict=True))
        updates = Results(batch, is_table=True)
        for (row, key, amount, timestamp), identity in zip(batch.rows(), identities, strict=True):
            old, newest = entries[identity] or (None, timestamp)
            try:
                new, newest = entries[identity] = (0 if old is None else old) + amount, max(newest, timestamp)
            except (TypeError, ArithmeticError) as error:  # a float meets a Decimal, for example
                self.context.failed(batch, row, error)
            else:
                updates.add(row, key, new, newest, old)
        for identity, entry in entries.items():
            if entry is not None:
                self._store.put(keys[identity], *entry)
        return updates.batch()


class AggregateTable(Aggregate):
    """Folds a regrouped table. Each value is a pair: the row that joins the group, and the row that leaves it."""

    _can_batch = False  # a failure needs the store to be up to date

    def _folded(self, result: Any, value: Any) -> Any:
        joins, leaves = value
        if leaves is not None and result is not None:
            assert self._fold.subtract is not None
            result = self._fold.subtract(result, leaves)
        return result if joins is None else self._fold.added(result, joins)

    def _failed(self, batch: Batch, row: int, error: Exception, updates: Results) -> None:
        """The half that works still counts, or the key's next update would take out a row that never came in."""
        super()._failed(batch, row, error, updates)
        key, (joins, leaves) = batch.keys[row], batch.values[row]
        if joins is None or leaves is None:
            return
        for half in (None, leaves), (joins, None):
            try:
                updates.add(row, key, *self._update(key, half, batch.timestamps[row]))
            except StateError:
                raise
            except Exception:  # noqa: BLE001 - reported above
                continue
