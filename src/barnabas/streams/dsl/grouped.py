"""Records in groups, and the aggregates that make a table of them.

An aggregate's `name` is that of its store. Without one, the store is named after the topic and the kind of aggregate.
"""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction
from functools import partial
from typing import Any, Final, Generic, TypeVar

import msgspec

from barnabas.streams.dsl import table
from barnabas.streams.dsl.flow import Flow, WindowedKeys, plain
from barnabas.streams.errors import TopologyError
from barnabas.streams.serdes import Declared, Serde, serde_of
from barnabas.streams.steps.aggregates.fold import Combine, Fold, counting, reducing, summing
from barnabas.streams.steps.aggregates.held import step_in
from barnabas.streams.steps.aggregates.sessions import SessionAggregate
from barnabas.streams.steps.aggregates.sliding import SlidingAggregate
from barnabas.streams.steps.aggregates.unwindowed import Aggregate, AggregateTable, Totals
from barnabas.streams.steps.aggregates.windowed import Windowing
from barnabas.streams.steps.stateless import Function, Map
from barnabas.streams.steps.step import Context, Step
from barnabas.streams.steps.tables import View
from barnabas.streams.topology.nodes import StoreSpec
from barnabas.streams.windows import (
    Duration,
    SessionWindows,
    SlidingWindows,
    TimeWindows,
    Windows,
    millis,
)

K = TypeVar("K")
V = TypeVar("V")
V2 = TypeVar("V2")
A = TypeVar("A")
N = TypeVar("N", bound=float | Decimal | Fraction)


class Grouped(Generic[K, V]):
    """A stream whose records are grouped by key."""

    def __init__(self, flow: Flow) -> None:
        self._flow: Final = flow.grouped()

    def window(
        self, windows: Windows, *, retention: Duration | None = None, close_after_silence: Duration | None = None
    ) -> GroupedInWindows[K, V]:
        """Aggregate in windows of time.

        Args:
            windows: from `tumbling`, `hopping`, `sliding` or `session`.
            retention: how long the store keeps a window for queries. By default it keeps it while it is open.
            close_after_silence: when no record has come for this long, the clock closes the windows.
        """
        return GroupedInWindows(self._flow, InWindows.checked(windows, retention, close_after_silence))

    def count(self, *, name: str | None = None) -> table.Table[K, int]:
        """The number of records."""
        return _aggregate(self._flow, Totals, counting(), name)

    def sum(self, amount: Callable[[V], N], *, name: str | None = None) -> table.Table[K, N]:
        """The sum of a number in each value."""
        return _aggregate(self._flow, Totals, summing(plain(amount, "sum")), name)

    def reduce(self, combine: Callable[[V, V], V], *, name: str | None = None) -> table.Table[K, V]:
        """Combine the result so far with each value. The first value is the first result."""
        return _aggregate(self._flow, Aggregate, reducing(plain(combine, "reduce")), name, self._flow.value)

    def aggregate(
        self,
        initial: Callable[[], A],
        add: Callable[[A, V], A],
        *,
        name: str | None = None,
        value: Declared[A] | None = None,
    ) -> table.Table[K, A]:
        """Start with `initial()`, and `add` each value. `add` returns the new result, or None to delete the key.

        `value` is the results' format in the store and in topics.
        """
        return _aggregate(self._flow, Aggregate, _fold(initial, add), name, _declared(value))

    def cogroup(self, initial: Callable[[], A], add: Callable[[A, V], A]) -> Cogrouped[K, A]:
        """Begin an aggregate that several streams add to, each with its own function."""
        return Cogrouped(initial, [(self._flow, plain(add, "cogroup"))])


class GroupedInWindows(Generic[K, V]):
    """A stream whose records are grouped by key and window. The aggregates are those of `Grouped`."""

    def __init__(self, flow: Flow, windows: InWindows) -> None:
        self._flow: Final = flow
        self._windows: Final = windows

    def count(self, *, name: str | None = None) -> table.WindowedTable[K, int]:
        """The number of records."""
        return self._windows.aggregate(self._flow, counting(), name)

    def sum(self, amount: Callable[[V], N], *, name: str | None = None) -> table.WindowedTable[K, N]:
        """The sum of a number in each value."""
        return self._windows.aggregate(self._flow, summing(plain(amount, "sum")), name)

    def reduce(self, combine: Callable[[V, V], V], *, name: str | None = None) -> table.WindowedTable[K, V]:
        """Combine the result so far with each value."""
        return self._windows.aggregate(self._flow, reducing(plain(combine, "reduce")), name, self._flow.value)

    def aggregate(
        self,
        initial: Callable[[], A],
        add: Callable[[A, V], A],
        *,
        merge: Callable[[A, A], A] | None = None,
        name: str | None = None,
        value: Declared[A] | None = None,
    ) -> table.WindowedTable[K, A]:
        """Start with `initial()`, and `add` each value. Sessions also need `merge`, which unites two results."""
        return self._windows.aggregate(self._flow, _fold(initial, add, merge=merge), name, _declared(value))


class GroupedTable(Generic[K, V]):
    """A table whose rows are grouped by a new key. A group whose last row has left keeps its result, such as 0."""

    def __init__(self, pairs: Flow, value: Serde[V] | None) -> None:
        self._pairs: Final = pairs.grouped()
        self._value: Final = value

    def count(self, *, name: str | None = None) -> table.Table[K, int]:
        """The number of rows."""
        return _aggregate(self._pairs, AggregateTable, counting(), name)

    def sum(self, amount: Callable[[V], N], *, name: str | None = None) -> table.Table[K, N]:
        """The sum of a number in each row."""
        return _aggregate(self._pairs, AggregateTable, summing(plain(amount, "sum")), name)

    def reduce(
        self, add: Callable[[V, V], V], subtract: Callable[[V, V], V], *, name: str | None = None
    ) -> table.Table[K, V]:
        """`add` each row that joins a group to its result, and `subtract` each row that leaves."""
        fold = reducing(plain(add, "reduce"), plain(subtract, "reduce"))
        return _aggregate(self._pairs, AggregateTable, fold, name, self._value)

    def aggregate(
        self,
        initial: Callable[[], A],
        add: Callable[[A, V], A],
        subtract: Callable[[A, V], A],
        *,
        name: str | None = None,
        value: Declared[A] | None = None,
    ) -> table.Table[K, A]:
        """Like `reduce`, but a result starts as `initial()`, and may have another type."""
        fold = _fold(initial, add, subtract=plain(subtract, "aggregate"))
        return _aggregate(self._pairs, AggregateTable, fold, name, _declared(value))


class Cogrouped(Generic[K, A]):
    """Several grouped streams that add to one result for each key."""

    def __init__(self, initial: Callable[[], A], members: list[tuple[Flow, Combine]]) -> None:
        self._initial: Final = initial
        self._members: Final = members

    def cogroup(self, other: Grouped[K, V2], add: Callable[[A, V2], A]) -> Cogrouped[K, A]:
        """One more stream, and how its values change the result."""
        if not isinstance(other, Grouped):
            raise TopologyError("cogroup takes a grouped stream: call group_by or group_by_key first")
        return Cogrouped(self._initial, [*self._members, (other._flow, plain(add, "cogroup"))])

    def aggregate(self, *, name: str, value: Declared[A] | None = None) -> table.Table[K, A]:
        """The results over all time."""
        flow, fold = self._united(name, None, keeps_nulls=False)
        return _aggregate(flow, Aggregate, fold, name, _declared(value))

    def aggregate_in(
        self,
        windows: Windows,
        *,
        name: str,
        merge: Callable[[A, A], A] | None = None,
        value: Declared[A] | None = None,
        retention: Duration | None = None,
        close_after_silence: Duration | None = None,
    ) -> table.WindowedTable[K, A]:
        """The results in windows. See `Grouped.window` and `GroupedInWindows.aggregate`."""
        in_windows = InWindows.checked(windows, retention, close_after_silence)
        flow, fold = self._united(name, merge, keeps_nulls=not isinstance(windows, SlidingWindows))
        return in_windows.aggregate(flow, fold, name, _declared(value))

    def _united(self, name: str, merge: Combine | None, *, keeps_nulls: bool) -> tuple[Flow, Fold]:
        """One stream whose values are pairs: the function that adds the value, and the value."""

        def paired(add: Combine, value: Any) -> tuple[Combine, Any] | None:
            return (add, value) if keeps_nulls or value is not None else None

        members = [flow for flow, _ in self._members]
        staying = min(members, key=lambda flow: (flow.is_rekeyed, flow.key is None))
        flows = []
        for flow, add in self._members:
            flow = flow.beside(staying, f"{name}-{flow.origin}")
            flows.append(flow.then("cogroup", partial(Map, function=Function(partial(paired, add)))))
        fold = _fold(self._initial, lambda result, pair: pair[0](result, pair[1]), merge=merge)
        return flows[0].merged(flows[1:]), fold


class InWindows(msgspec.Struct, frozen=True):
    """The arguments of `window`."""

    windows: Windows
    retention: int
    silence: float | None

    @classmethod
    def checked(cls, windows: Windows, retention: Duration | None, silence: Duration | None) -> InWindows:
        match windows:
            case TimeWindows(size=size, grace=grace) | SessionWindows(gap=size, grace=grace):
                needed = size + grace
            case SlidingWindows(size=size, grace=grace):
                needed = 2 * size + grace + 1  # a new window starts from the one before it, which may have closed
            case _:
                raise TopologyError(f"window takes tumbling(), hopping(), sliding() or session(), not {windows!r}")
        least = needed if windows.is_grace_given else needed - grace
        return cls(
            windows,
            needed if retention is None else max(millis(retention, "retention", least=least), needed),
            None if silence is None else millis(silence, "close_after_silence") / 1000,
        )

    def aggregate(
        self, flow: Flow, fold: Fold, name: str | None, value: Serde[Any] | None = None
    ) -> table.WindowedTable[Any, Any]:
        windows, store = self.windows, flow.named(name, fold.kind)
        if isinstance(windows, SessionWindows) and fold.merge is None:
            raise TopologyError(f"{store} is in sessions, so it needs merge=, which unites the results of two")
        spec = StoreSpec(
            store,
            "session" if isinstance(windows, SessionWindows) else "window",
            flow.stored_key,
            flow.but(value=value).stored_value,
            f"{fold.kind} in {windows}",
            self.retention,
            None if isinstance(windows, SessionWindows) else windows.size,
            indexed=not isinstance(windows, TimeWindows),
        )
        results = _stored(flow, fold, spec, partial(self._step, Windowing(store, fold, self.silence)))
        results.node.has_windows, results.node.silence = True, self.silence
        results = results.but(key=WindowedKeys(flow.stored_key), value=value, is_grouped=False)
        return table.WindowedTable(results, View.of_store(store))

    def _step(self, windowing: Windowing, context: Context) -> Step:
        match self.windows:
            case TimeWindows():
                return step_in(self.windows, context, windowing)
            case SlidingWindows():
                return SlidingAggregate(context, windowing, self.windows)
            case SessionWindows():
                return SessionAggregate(context, windowing, self.windows)


def _aggregate(
    flow: Flow, step: type[Aggregate], fold: Fold, name: str | None, value: Serde[Any] | None = None
) -> table.Table[Any, Any]:
    store = flow.named(name, fold.kind)
    holds = f"{fold.kind} of a {'table' if step is AggregateTable else 'stream'}"
    spec = StoreSpec(store, "key_value", flow.stored_key, flow.but(value=value).stored_value, holds)
    results = _stored(flow, fold, spec, partial(step, store=store, fold=fold))
    return table.Table(results.but(value=value), View.of_store(store))


def _stored(flow: Flow, fold: Fold, spec: StoreSpec, make: Callable[[Context], Step]) -> Flow:
    store = flow.graph.add_store(spec)
    results = flow.by_key(store).then(fold.kind, make, store, writes=[store]).keeping_none()
    results.node.needs_order = "key" if fold.amount is None else ""
    return results.but(origin=store)


def _fold(initial: Any, add: Combine, *, subtract: Combine | None = None, merge: Combine | None = None) -> Fold:
    if not callable(initial):
        raise TopologyError(f"initial must be a function that makes the first result, such as `lambda: {initial!r}`")
    return Fold("aggregate", initial, plain(add, "aggregate"), subtract, merge and plain(merge, "merge"))


def _declared(value: Declared[Any] | None) -> Serde[Any] | None:
    return None if value is None else serde_of(value)
