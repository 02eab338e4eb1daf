"""The steps of tables, whose records are updates: each has a key's new value and the one that it replaces.

None as the new value deletes the key. None as the old value means that the key is new.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, Protocol

import msgspec

from barnabas.streams.errors import SchemaNotLookedUp
from barnabas.streams.serdes import Serde, Windowed
from barnabas.streams.serdes.serde import Envelope
from barnabas.streams.state import LATEST, KeyValueStore, SessionStore, VersionedStore, WindowStore
from barnabas.streams.steps.batch import OUT_OF_ORDER, Batch, RawColumns, Results
from barnabas.streams.steps.stateless import Function
from barnabas.streams.steps.step import Context, Step, each

Entry = tuple[Any, int]
"""A value and its timestamp."""
Outcomes = tuple[list[Any], dict[int, Exception]]
"""What `each` returns."""
NO_KEY: Final = "the record has no key"
NO_VALUE: Final = "the record has no value"
_NONE: Final = object()
"""The group None, where None itself means that there is no row."""


class Lookup(Protocol):
    """Reads a table."""

    def __call__(self, key: Any, at: int = ..., /) -> Entry | None:
        """The key's latest entry, or in a versioned table the one that was valid `at` a time."""
        ...


class View(msgspec.Struct, frozen=True):
    """How other steps read a table. A filtered or mapped table has no store: it computes from its parent's."""

    stores: tuple[str, ...]
    open: Callable[[Context], Lookup]
    is_versioned: bool = False
    is_stored: bool = False
    """Whether its one store holds its values as they are."""

    @classmethod
    def of_store(cls, name: str, *, is_versioned: bool = False) -> View:
        """The view of a table that has a store."""
        return cls((name,), lambda context: _lookup_in(context.store(name)), is_versioned, is_stored=True)

    def open_as_updated(self, context: Context) -> Lookup:
        """For a step that also gets the table's updates. As in those, a row is absent if a function fails for it."""
        rows = self.open(context)

        def look_up(key: Any, *at: int) -> Entry | None:
            try:
                return rows(key, *at)
            except Exception as error:
                if isinstance(error, SchemaNotLookedUp) or not context.tolerates(error):
                    raise
                return None  # the row's update has reported the error

        return rows if self.is_stored else look_up

    def without_none(self) -> View:
        """For a table that has no row for None, and whose keys' format may not take it."""

        def open_view(context: Context) -> Lookup:
            rows = self.open(context)
            return lambda key, *at: None if key is None else rows(key, *at)

        return msgspec.structs.replace(self, open=open_view)

    def through(self, function: Function) -> View:
        """The view of the table that `MapTable` makes of this one."""

        def open_view(context: Context) -> Lookup:
            parent = self.open(context)

            def look_up(key: Any, *at: int) -> Entry | None:
                entry = parent(key, *at)
                value = None if entry is None else function.of(key, entry[0])
                return None if entry is None or value is None else (value, entry[1])

            return look_up

        return View(self.stores, open_view, self.is_versioned)


def _lookup_in(store: Any) -> Any:
    def of_window(at: Windowed[Any]) -> Entry | None:
        entry: Entry | None = store.entry(at.key, at.start)
        return entry

    def of_session(at: Windowed[Any]) -> Entry | None:
        value = store.get(at.key, at.start, at.end)
        return None if value is None else (value, at.end)

    if isinstance(store, WindowStore):
        return of_window
    return of_session if isinstance(store, SessionStore) else store.entry


class Materialize(Step):
    """Keeps each key's latest value in a store, and so turns a stream into a table's updates."""

    def __init__(self, context: Context, store: str) -> None:
        super().__init__(context)
        self._store: Final[KeyValueStore[Any, Any] | VersionedStore[Any, Any]] = context.store(store)
        self._has_listeners: Final = context.outlet() is not None
        self._newest = self._began = context.stream_time

    def process(self, batch: Batch) -> None:
        batch = self.with_keys(batch)
        store, updates = self._store, Results(batch, is_table=True)
        kept = self._to_keep(batch)
        newest_wins = self.context.newest_wins
        is_checked = newest_wins or self.context.is_reordered
        for row, key, value, timestamp in batch.rows():
            try:
                if is_checked and self._is_overtaken(key, timestamp):
                    self.context.out_of_order(1)
                    if newest_wins and self._is_overtaken(key, timestamp, for_sure=True):
                        continue
                old = store.get(key) if self._has_listeners else None
                following = self._put(key, kept[row], timestamp)
            except Exception as error:  # noqa: BLE001 - the policy decides
                self.context.failed(batch, row, error)
                continue
            if following is None:
                self.context.late(batch, row, "the record is older than the table's history")
            elif self._has_listeners:
                updates.add(row, key, value, timestamp, old if following == LATEST else OUT_OF_ORDER)
        self.forward(updates.batch())

    def _is_overtaken(self, key: Any, timestamp: int, *, for_sure: bool = False) -> bool:
        """Not by a row from the future, which would block its key."""
        assert isinstance(self._store, KeyValueStore)
        self._store.track_deletions(self._began)
        self._newest = max(self._newest, timestamp)
        return (
            timestamp < self._newest
            and timestamp < self._store.changed_at(key, for_sure=for_sure) <= 1000 * self.context.now
        )

    def _to_keep(self, batch: Batch) -> list[Any]:
        return batch.values

    def _put(self, key: Any, value: Any, timestamp: int) -> int | None:
        if isinstance(self._store, VersionedStore):
            return self._store.put(key, value, timestamp)
        self._store.put(key, value, timestamp)
        return LATEST


class MaterializeRecords(Materialize):
    """Follows a source, and keeps its records' own bytes. A field that the type gains later is then there."""

    def __init__(self, context: Context, store: str) -> None:
        super().__init__(context, store)
        self._source: RawColumns | None = None
        self._by_offset: dict[int, Any] = {}

    def _to_keep(self, batch: Batch) -> list[Any]:
        assert batch.source is not None
        if batch.source is not self._source:
            self._source = batch.source
            self._by_offset = dict(zip(batch.source.offsets, batch.source.values, strict=True))
        rows = zip(batch.offsets, batch.values, strict=True)
        return [None if value is None else msgspec.Raw(self._by_offset[offset]) for offset, value in rows]


def settled(context: Context, batch: Batch, news: Outcomes, olds: Outcomes) -> tuple[Batch, list[tuple[Any, Any]]]:
    """The updates that go on, each with a function's results for its new and its old value.

    A value for which the function has failed counts as absent, both when it comes and when it is replaced. If the whole
    update were skipped, the key's next one would fail on its old value, and aggregates would be wrong for good.
    """
    (new, errors), (old, old_errors) = news, olds
    pairs = list(zip(new, old, strict=True))
    for row in sorted(errors.keys() | old_errors.keys()):
        if row in errors:
            context.failed(batch, row, errors[row])
        else:
            context.failed_again(batch, row, old_errors[row])
    if not errors:
        return batch, pairs
    batch = batch.with_values([None if row in errors else value for row, value in enumerate(batch.values)], batch.olds)
    rows = [row for row, was in enumerate(old) if row not in errors or not (was is None or was is OUT_OF_ORDER)]
    return batch.take(rows), [pairs[row] for row in rows]


class _BothValues(Step):
    """A step that calls a function for the new and the old value of each update, where they exist."""

    def __init__(self, context: Context, function: Function) -> None:
        super().__init__(context)
        self._function: Final = function

    def results(self, batch: Batch) -> tuple[Batch, list[tuple[Any, Any]]]:
        assert batch.olds is not None
        news, olds = (each(self._of, len(batch), batch.keys, column) for column in (batch.values, batch.olds))
        return settled(self.context, batch, news, olds)

    def _of(self, key: Any, value: Any) -> Any:
        return value if value is None or value is OUT_OF_ORDER else self._function.of(key, value)


class MapTable(_BothValues):
    """Replaces each value. As a filter, it drops the updates of keys that were absent and stay so."""

    def __init__(self, context: Context, function: Function, *, drops_absent: bool) -> None:
        super().__init__(context, function)
        self._drops_absent: Final = drops_absent and not context.is_edited

    def process(self, batch: Batch) -> None:
        batch, pairs = self.results(batch)
        batch = batch.with_values([new for new, _ in pairs], [old for _, old in pairs])
        if self._drops_absent:
            batch = batch.where([new is not None or old is not None for new, old in pairs])
        self.forward(batch)


class Regroup(_BothValues):
    """Turns each update into records for the groups that it leaves and joins. Their values are (joins, leaves).

    An update within one group is one record, so that no result ever shows the row as missing.
    """

    def __init__(self, context: Context, function: Function, *, groups_none: bool = False) -> None:
        super().__init__(context, function.then(lambda key: _NONE if key is None else key) if groups_none else function)

    def process(self, batch: Batch) -> None:
        batch, groups = self.results(batch.where([old is not OUT_OF_ORDER for old in batch.olds or ()]))
        records = Results(batch)
        for (row, _, new, timestamp), old, (joins, leaves) in zip(batch.rows(), batch.olds or (), groups, strict=True):
            if joins is not None and joins == leaves:
                records.add(row, None if joins is _NONE else joins, (new, old), timestamp)
                continue
            if leaves is not None:
                records.add(row, None if leaves is _NONE else leaves, (None, old), timestamp)
            if joins is not None:
                records.add(row, None if joins is _NONE else joins, (new, None), timestamp)
            elif new is not None:
                self.context.null(batch, row, "the row belongs to no group: the function returned None")
        self.forward(records.batch())


def pairs_of(inner: Serde[Any]) -> Serde[tuple[Any, ...]]:
    """The format of `Regroup`'s values."""
    return Envelope(inner, _pairs_of)


def _pairs_of(inner: Serde[Any]) -> Serde[tuple[Any, ...]]:
    decode = msgspec.msgpack.Decoder(list[bytes | None]).decode
    return Serde(
        f"pair of {inner.name}",
        lambda pair: msgspec.msgpack.encode(inner.encode_all(pair)),
        lambda data: tuple(inner.decode_all(decode(data))),
    )


class ToStream(Step):
    """Forgets the old values."""

    def process(self, batch: Batch) -> None:
        self.forward(batch.with_values(batch.values))


class PerCommit(Step):
    """Holds each key's latest update until the commit. `identify` turns a key into bytes."""

    def __init__(self, context: Context, identify: Callable[[Any], bytes], outlet: str = "") -> None:
        super().__init__(context)
        self._identify: Final = identify
        self._outlet: Final = context.outlet(outlet)
        self._latest: dict[bytes, tuple[int, Any, Any, int]] = {}

    def process(self, batch: Batch) -> None:
        batch = batch.where([old is not OUT_OF_ORDER for old in batch.olds or ()])
        batch, identities = self.apply(self._identify, batch, batch.keys)
        self._latest.update(zip(identities, batch.rows(), strict=True))

    def flush(self) -> None:
        latest, self._latest = self._latest, {}
        if latest and self._outlet is not None:
            _, keys, values, timestamps = map(list, zip(*latest.values(), strict=True))
            self._outlet(Batch.without_source(keys, values, timestamps))
