"""The join of a stream with a table or a global table: each record of the stream looks up its partner."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from barnabas.streams.state import KeyValueStore, StateError
from barnabas.streams.steps.batch import Batch
from barnabas.streams.steps.joins.backlog import Backlog
from barnabas.streams.steps.joins.joiner import Joiner
from barnabas.streams.steps.step import Context, Step
from barnabas.streams.steps.tables import NO_KEY, NO_VALUE, View


class LookupJoin(Step):
    """`table_key` finds the table's key in a value. Without it, the record's key is the table's."""

    def __init__(self, context: Context, joiner: Joiner, table: View, table_key: Callable[[Any], Any] | None) -> None:
        super().__init__(context)
        self._joiner: Final = joiner
        self._table_key: Final = table_key
        self._look_up: Final = table.open(context)
        self._is_versioned: Final = table.is_versioned
        store = context.store(table.stores[0]) if table.is_stored else None
        self._store: Final[KeyValueStore[Any, Any] | None] = store if isinstance(store, KeyValueStore) else None

    def process(self, batch: Batch) -> None:
        is_inner = self._joiner.kind == "inner"
        batch = self.without_nulls(batch, batch.values, NO_VALUE)
        if self._table_key is None:
            batch = self.without_nulls(batch, batch.keys, NO_KEY) if is_inner else batch
            keys = batch.keys
        else:
            batch, keys = self.apply(self._table_key, batch, batch.values)
        batch, partners = self._partners(batch, keys)
        if is_inner:
            batch = batch.where([partner is not None for partner in partners])
            partners = [partner for partner in partners if partner is not None]
        batch, results = self.apply(self._joiner.function, batch, batch.values, partners)
        self.forward(batch.with_values(results))

    def _partners(self, batch: Batch, keys: list[Any]) -> tuple[Batch, list[Any]]:
        if self._store is not None and None not in keys:
            try:
                return batch, self._store.get_all(keys)
            except StateError:
                raise
            except Exception:  # noqa: BLE001 - one by one, the error comes again, and finds its record
                pass
        return self.apply(self._partner, batch, keys, batch.timestamps)

    def _partner(self, key: Any, timestamp: int) -> Any:
        if key is None:
            return None
        entry = self._look_up(key, timestamp) if self._is_versioned else self._look_up(key)
        return None if entry is None else entry[0]


class Delay(Step):
    """Holds each record until the stream is `grace` ms further, so that the table's late updates come first."""

    def __init__(self, context: Context, grace: int, store: str) -> None:
        super().__init__(context)
        self._grace: Final = grace
        self._backlog: Final = Backlog(context.store(store))
        self._mark: Final = f"{store}/time"

    def process(self, batch: Batch) -> None:
        marks = self.context.marks
        for record in batch.singles():
            key, value, timestamp = record.keys[0], record.values[0], record.timestamps[0]
            time = max(timestamp, marks.get(self._mark, timestamp))
            if key is None or value is None or timestamp < time - self._grace:
                self.forward(record)  # waiting would change nothing for it
                continue
            try:
                self._backlog.add(key, value, timestamp, record.headers[0])
            except Exception as error:  # noqa: BLE001 - the policy decides
                self.context.failed(record, 0, error)
                continue
            marks[self._mark] = time
            self.forward(self._backlog.take_until(time - self._grace))
