"""A table: the latest value of each key, and the updates that lead to it."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, Final, Generic, TypeVar, overload

from barnabas.streams.dsl import grouped, joins, stream
from barnabas.streams.dsl.flow import Flow, of_key_and_value, of_value, plain
from barnabas.streams.errors import TopologyError
from barnabas.streams.serdes import Declared, Windowed
from barnabas.streams.steps.aggregates.windowed import FINAL, PER_COMMIT
from barnabas.streams.steps.joins.joiner import Joiner
from barnabas.streams.steps.stateless import Function, truth
from barnabas.streams.steps.tables import (
    MapTable,
    Materialize,
    MaterializeRecords,
    PerCommit,
    Regroup,
    ToStream,
    View,
    pairs_of,
)
from barnabas.streams.topology.nodes import StoreSpec
from barnabas.streams.windows import Duration, millis

K = TypeVar("K")
V = TypeVar("V")
K2 = TypeVar("K2")
V2 = TypeVar("V2")
R = TypeVar("R")


class Table(Generic[K, V]):
    """A value of type V for each key of type K. `App.table`, `Stream.to_table` and the aggregates make one.

    Functions never see a deleted key. They are also called for the value that an update replaces, and for look-ups by a
    join, so they must give the same response each time.
    """

    def __init__(self, flow: Flow, view: View) -> None:
        self._flow: Final = flow
        self._view: Final = view

    @property
    def with_key(self) -> TableWithKey[K, V]:
        """The same steps for functions of a key and a value."""
        return TableWithKey(self._flow, self._view)

    def filter(self, condition: Callable[[V], object], *, name: str | None = None) -> Table[K, V]:
        """Keep the rows for which the condition is true. A row that stops meeting it is deleted."""
        return _filter(self._flow, self._view, of_value(condition, "filter"), name)

    def map(self, function: Callable[[V], V2], *, name: str | None = None) -> Table[K, V2]:
        """Replace each value."""
        return _map(self._flow, self._view, of_value(function, "map"), name)

    def group_by(self, function: Callable[[V], K2], *, name: str | None = None) -> grouped.GroupedTable[K2, V]:
        """Group the rows by a new key. When a row changes, aggregates take its old value out and put the new one in.

        Each aggregate repartitions the rows through a topic of its own. With a `name`, all share one.
        """
        return _group_by(self._flow, of_value(function, "group_by"), name)

    @overload
    def join(self, other: Table[K, V2], joiner: Callable[[V, V2], R], *, name: str | None = None) -> Table[K, R]: ...
    @overload
    def join(
        self,
        other: Table[K2, V2],
        joiner: Callable[[V, V2], R],
        *,
        on: Callable[[V], K2 | None],
        name: str | None = None,
    ) -> Table[K, R]: ...
    def join(
        self,
        other: Table[Any, V2],
        joiner: Callable[[V, V2], R],
        *,
        on: Callable[[V], object] | None = None,
        name: str | None = None,
    ) -> Table[K, R]:
        """A row for each row that has a partner in the other table. An update of either changes the result.

        The partner has the same key, or the foreign key that `on` finds in this table's value.
        """
        return _join(self, other, Joiner(plain(joiner, "join"), "inner"), on, name)

    @overload
    def left_join(
        self, other: Table[K, V2], joiner: Callable[[V, V2 | None], R], *, name: str | None = None
    ) -> Table[K, R]: ...
    @overload
    def left_join(
        self,
        other: Table[K2, V2],
        joiner: Callable[[V, V2 | None], R],
        *,
        on: Callable[[V], K2 | None],
        name: str | None = None,
    ) -> Table[K, R]: ...
    def left_join(
        self,
        other: Table[Any, V2],
        joiner: Callable[[V, V2 | None], R],
        *,
        on: Callable[[V], object] | None = None,
        name: str | None = None,
    ) -> Table[K, R]:
        """Like `join`, but a row without a partner is joined with None."""
        return _join(self, other, Joiner(plain(joiner, "left_join"), "left"), on, name)

    def outer_join(
        self, other: Table[K, V2], joiner: Callable[[V | None, V2 | None], R], *, name: str | None = None
    ) -> Table[K, R]:
        """A row for each key that is in either table. The value of the table that lacks it is None."""
        return _join(self, other, Joiner(plain(joiner, "outer_join"), "outer"), None, name)

    def to_stream(self) -> stream.Stream[K, V | None]:
        """Every update. A deletion has the value None."""
        return stream.Stream(self._flow.then("to_stream", ToStream))

    def per_commit(self) -> stream.Stream[K, V | None]:
        """Only the latest update of each key in each commit."""
        return stream.Stream(self._flow.then("per_commit", partial(PerCommit, identify=self._flow.stored_key.encode)))

    def to(self, topic: str, *, key: Declared[Any] | None = None, value: Declared[Any] | None = None) -> None:
        """Write every update to a topic, like `Stream.to`. A deletion is a tombstone."""
        self._flow.write(topic, key, value)


class WindowedTable(Table[Windowed[K], V]):
    """A result for each key and window."""

    def per_commit(self) -> stream.Stream[Windowed[K], V | None]:
        """Only the latest update of each window in each commit."""
        return stream.Stream(self._flow.then("per_commit", None, outlet=PER_COMMIT))

    def final(self) -> stream.Stream[Windowed[K], V]:
        """One result for each window, when it closes."""
        return stream.Stream(self._flow.then("final", None, outlet=FINAL))


class TableWithKey(Generic[K, V]):
    """A table's steps for functions that take the key and the value."""

    def __init__(self, flow: Flow, view: View) -> None:
        self._flow: Final = flow
        self._view: Final = view

    def filter(self, condition: Callable[[K, V], object], *, name: str | None = None) -> Table[K, V]:
        """Like `Table.filter`."""
        return _filter(self._flow, self._view, of_key_and_value(condition, "filter"), name)

    def map(self, function: Callable[[K, V], V2], *, name: str | None = None) -> Table[K, V2]:
        """Like `Table.map`."""
        return _map(self._flow, self._view, of_key_and_value(function, "map"), name)

    def group_by(self, function: Callable[[K, V], K2], *, name: str | None = None) -> grouped.GroupedTable[K2, V]:
        """Like `Table.group_by`."""
        return _group_by(self._flow, of_key_and_value(function, "group_by"), name)


class GlobalTable(Generic[K, V]):
    """A table of which every process has a whole copy, so that a stream can look up any key. It has no steps."""

    def __init__(self, flow: Flow, view: View) -> None:
        self._flow: Final = flow
        self._view: Final = view


def materialized(
    flow: Flow, store: str, holds: str, history: Duration | None = None, *, is_whole: bool = False
) -> Table[Any, Any]:
    """The table that keeps the latest of these records in a new store. Keys must be in their partitions."""
    retention = None if history is None else millis(history, "history")
    kind: Final = "key_value" if history is None else "versioned"
    source = flow.node.source
    if is_whole and not (source and source.value._reads_alike):
        raise TopologyError(
            f"whole_records of {store} needs a declared JSON type without a Pydantic model, a __post_init__ or a "
            'default factory of its own, and does not work with input_keys="repartition"'
        )
    spec = StoreSpec(store, kind, flow.stored_key, flow.stored_value, holds, retention)
    flow.graph.add_table(spec, flow.value, is_whole=is_whole)
    make = partial(MaterializeRecords if is_whole else Materialize, store=store)
    step = store if store not in flow.graph.nodes else f"{store}-table"
    updates = flow.then("table", make, step, writes=[store]).keeping_none()
    updates.node.needs_order = "key" if history is None else "time"
    return Table(updates.but(origin=store), View.of_store(store, is_versioned=history is not None))


def _filter(flow: Flow, view: View, condition: Function, name: str | None) -> Table[Any, Any]:
    kept = Function(lambda key, value: value if truth(condition.of(key, value)) else None, takes_key=True)
    # A versioned table downstream needs every deletion, because each ends a version.
    make = partial(MapTable, function=kept, drops_absent=not view.is_versioned)
    flow = flow.then("filter", make, name)
    flow.node.repeated = condition.call
    return Table(flow, view.through(kept))


def _map(flow: Flow, view: View, function: Function, name: str | None) -> Table[Any, Any]:
    make = partial(MapTable, function=function, drops_absent=False)
    flow = flow.then("map", make, name)
    flow.node.repeated = function.call
    return Table(flow.but(value=None), view.through(function))


def _group_by(flow: Flow, function: Function, name: str | None) -> grouped.GroupedTable[Any, Any]:
    pairs = flow.then("regroup", partial(Regroup, function=function, groups_none=flow.graph.groups_none), name)
    pairs.node.retracts, pairs.node.repeated = True, function.call
    pairs = pairs.but(key=None, value=pairs_of(flow.stored_value), is_rekeyed=True)
    return grouped.GroupedTable(pairs if name is None else pairs.repartitioned(name), flow.value)


def _join(
    left: Table[Any, Any], right: object, joiner: Joiner, on: Callable[[Any], Any] | None, name: str | None
) -> Table[Any, Any]:
    if not isinstance(right, Table):
        raise TopologyError("a table joins only a table: put a stream on the left, or call to_stream() on this table")
    sides = (left._flow, left._view), (right._flow, right._view)
    if on is None:
        return Table(*joins.tables(*sides, joiner, name))
    return Table(*joins.tables_by_foreign_key(*sides, joiner, on, name))
