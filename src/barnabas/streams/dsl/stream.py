"""A stream: records that are events, each of which counts by itself."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from typing import Any, Final, Generic, TypeVar, overload

from barnabas.streams.dsl import grouped, joins, processors, table
from barnabas.streams.dsl.flow import Flow, of_key_and_value, of_value, plain
from barnabas.streams.errors import TopologyError
from barnabas.streams.processors.processor import Processor
from barnabas.streams.serdes import Declared, serde_of
from barnabas.streams.steps.async_map import AsyncMap
from barnabas.streams.steps.joins.joiner import Joiner
from barnabas.streams.steps.stateless import Branch, Filter, FlatMap, Function, Map, Peek, Rekey, Unpair
from barnabas.streams.windows import Duration

K = TypeVar("K")
V = TypeVar("V")
K2 = TypeVar("K2")
V2 = TypeVar("V2")
R = TypeVar("R")


class Stream(Generic[K, V]):
    """Records with keys of type K and values of type V. `App.stream` makes the first one.

    Each method adds a step and returns what comes out of it, so you can use one stream several times. Functions get the
    value; those under `with_key` also get the key. `name` is the step's name in errors and metrics.
    """

    def __init__(self, flow: Flow) -> None:
        self._flow: Final = flow

    @property
    def with_key(self) -> StreamWithKey[K, V]:
        """The same steps for functions of a key and a value: `orders.with_key.filter(lambda user, order: ...)`."""
        return StreamWithKey(self._flow)

    def filter(self, condition: Callable[[V], object], *, name: str | None = None) -> Stream[K, V]:
        """Keep the records for which the condition is true."""
        return Stream(_filter(self._flow, of_value(condition, "filter"), name))

    def map(self, function: Callable[[V], V2], *, name: str | None = None) -> Stream[K, V2]:
        """Replace each value. The key stays."""
        return Stream(_map(self._flow, of_value(function, "map"), name))

    def flat_map(self, function: Callable[[V], Iterable[V2]], *, name: str | None = None) -> Stream[K, V2]:
        """Replace each record by one for each value that the function returns or yields."""
        return Stream(_flat_map(self._flow, of_value(function, "flat_map"), name))

    def map_async(
        self, function: Callable[[V], Awaitable[V2]], *, concurrency: int = 16, name: str | None = None
    ) -> Stream[K, V2]:
        """Replace each value by the result of an async function.

        Each partition has up to `concurrency` calls running, but only one for each key. Records keep their order.
        """
        return Stream(_map_async(self._flow, Function(function), concurrency, name))

    def peek(self, action: Callable[[V], object], *, name: str | None = None) -> Stream[K, V]:
        """Call a function for each record, for example to log it. After a crash it may see a record again."""
        return Stream(_peek(self._flow, of_value(action, "peek"), name))

    def rekey(self, function: Callable[[V], K2], *, name: str | None = None) -> Stream[K2, V]:
        """Replace each key. A later step that keeps state by key repartitions the stream first."""
        return Stream(_rekey(self._flow, of_value(function, "rekey"), name))

    def branch(self, *conditions: Callable[[V], object], name: str | None = None) -> tuple[Stream[K, V], ...]:
        """Split the stream. Returns a stream for each condition, and one more for the records that meet none.

        A record goes to the first condition that is true.
        """
        return _branch(self._flow, [of_value(condition, "branch") for condition in conditions], name)

    def merge(self, *others: Stream[K, V], name: str | None = None) -> Stream[K, V]:
        """The records of this stream and of the others."""
        if not all(isinstance(other, Stream) for other in others):
            raise TopologyError("merge takes streams: call to_stream() on a table first")
        return Stream(self._flow.merged([other._flow for other in others], name))

    def repartition(
        self, *, partitions: int | None = None, key: Declared[K] | None = None, name: str | None = None
    ) -> Stream[K, V]:
        """Pass the records through an internal topic, to spread work or to match another topic's partitions."""
        if partitions is not None and (not isinstance(partitions, int) or partitions < 1):
            raise TopologyError(f"partitions must be a whole number from 1 up, not {partitions!r}")
        flow = self._flow
        of_keys = None if key is None else serde_of(key, is_key=True)
        return Stream(flow.repartitioned(flow.named(name, "stream"), key=of_keys, partitions=partitions))

    def group_by(self, function: Callable[[V], K2], *, name: str | None = None) -> grouped.Grouped[K2, V]:
        """Group the records by a new key, to aggregate them.

        Each aggregate repartitions them through a topic of its own. With a `name`, all share one.
        """
        return _group_by(self._flow, of_value(function, "group_by"), name)

    def group_by_key(self) -> grouped.Grouped[K, V]:
        """Group the records by the key that they have."""
        return grouped.Grouped(self._flow)

    @overload
    def join(
        self,
        other: table.Table[K, V2],
        joiner: Callable[[V, V2], R],
        *,
        grace: Duration | None = None,
        name: str | None = None,
    ) -> Stream[K, R]: ...
    @overload
    def join(
        self,
        other: table.GlobalTable[K2, V2],
        joiner: Callable[[V, V2], R],
        *,
        on: Callable[[V], K2 | None] | None = None,
        name: str | None = None,
    ) -> Stream[K, R]: ...
    @overload
    def join(
        self,
        other: Stream[K, V2],
        joiner: Callable[[V, V2], R],
        *,
        within: joins.Within,
        grace: Duration | None = None,
        name: str | None = None,
    ) -> Stream[K, R]: ...
    def join(
        self,
        other: object,
        joiner: Callable[[V, Any], R],
        *,
        on: Callable[[V], object] | None = None,
        within: joins.Within | None = None,
        grace: Duration | None = None,
        name: str | None = None,
    ) -> Stream[K, R]:
        """Pair each record with its partners in a table, a global table or another stream.

        `joiner` gets this value and the partner's, and returns the new value. A record without a partner gives nothing.

        Args:
            on: for a global table, finds its key in a value. The default is the record's key.
            within: for a stream, how far apart two timestamps may be. A pair says how much older, and how much newer,
                the other stream's record may be.
            grace: for a stream, how long records may be out of order, by default a minute.
                For a table with a `history`, how long each record waits for the table's updates.
        """
        return Stream(_join(self._flow, other, Joiner(plain(joiner, "join"), "inner"), on, within, grace, None, name))

    @overload
    def left_join(
        self,
        other: table.Table[K, V2],
        joiner: Callable[[V, V2 | None], R],
        *,
        grace: Duration | None = None,
        name: str | None = None,
    ) -> Stream[K, R]: ...
    @overload
    def left_join(
        self,
        other: table.GlobalTable[K2, V2],
        joiner: Callable[[V, V2 | None], R],
        *,
        on: Callable[[V], K2 | None] | None = None,
        name: str | None = None,
    ) -> Stream[K, R]: ...
    @overload
    def left_join(
        self,
        other: Stream[K, V2],
        joiner: Callable[[V, V2 | None], R],
        *,
        within: joins.Within,
        grace: Duration | None = None,
        close_after_silence: Duration | None = None,
        name: str | None = None,
    ) -> Stream[K, R]: ...
    def left_join(
        self,
        other: object,
        joiner: Callable[[V, Any], R],
        *,
        on: Callable[[V], object] | None = None,
        within: joins.Within | None = None,
        grace: Duration | None = None,
        close_after_silence: Duration | None = None,
        name: str | None = None,
    ) -> Stream[K, R]:
        """Like `join`, but a record without a partner is joined with None.

        With a stream, that happens when newer records close its window. With `close_after_silence`, the clock also
        closes windows once no record has come for so long.
        """
        left = Joiner(plain(joiner, "left_join"), "left")
        return Stream(_join(self._flow, other, left, on, within, grace, close_after_silence, name))

    def outer_join(
        self,
        other: Stream[K, V2],
        joiner: Callable[[V | None, V2 | None], R],
        *,
        within: joins.Within,
        grace: Duration | None = None,
        close_after_silence: Duration | None = None,
        name: str | None = None,
    ) -> Stream[K, R]:
        """Like `left_join` with a stream, but the other stream's records without a partner also give a result."""
        outer = Joiner(plain(joiner, "outer_join"), "outer")
        return Stream(_join(self._flow, other, outer, None, within, grace, close_after_silence, name))

    def process(
        self, processor: Callable[[], Processor[K, V, K2, V2]], *, keeps_keys: bool = False, name: str | None = None
    ) -> Stream[K2, V2]:
        """Run a `Processor` of your own: pass its class, or a function that makes one.

        If it has stores, a rekeyed stream is repartitioned first. With `keeps_keys` you promise that it forwards each
        record under its key, which saves a repartition topic before later steps.
        """
        return Stream(processors.processed(self._flow, processor, keeps_keys, name))

    def to_table(
        self, *, name: str | None = None, value: Declared[V] | None = None, history: Duration | None = None
    ) -> table.Table[K, V]:
        """Keep each key's latest value. None deletes the key. `history` is as in `App.table`."""
        store = self._flow.named(name, "table")
        flow = self._flow if value is None else self._flow.but(value=serde_of(value))
        return table.materialized(flow.by_key(store), store, "table", history)

    def to(
        self, topic: str | Callable[[V], str], *, key: Declared[Any] | None = None, value: Declared[Any] | None = None
    ) -> None:
        """Write the records to a topic, or each to the one that a function returns for its value.

        Keys and values that no step has replaced keep their format. Others are JSON, but keys of text stay plain text.
        """
        self._flow.write(of_value(topic, "to") if callable(topic) else topic, key, value)


class StreamWithKey(Generic[K, V]):
    """A stream's steps for functions that take the key and the value. Each returns an ordinary stream."""

    def __init__(self, flow: Flow) -> None:
        self._flow: Final = flow

    def filter(self, condition: Callable[[K, V], object], *, name: str | None = None) -> Stream[K, V]:
        """Like `Stream.filter`."""
        return Stream(_filter(self._flow, of_key_and_value(condition, "filter"), name))

    def map(self, function: Callable[[K, V], V2], *, name: str | None = None) -> Stream[K, V2]:
        """Like `Stream.map`."""
        return Stream(_map(self._flow, of_key_and_value(function, "map"), name))

    def flat_map(self, function: Callable[[K, V], Iterable[V2]], *, name: str | None = None) -> Stream[K, V2]:
        """Like `Stream.flat_map`."""
        return Stream(_flat_map(self._flow, of_key_and_value(function, "flat_map"), name))

    def map_items(self, function: Callable[[K, V], tuple[K2, V2]], *, name: str | None = None) -> Stream[K2, V2]:
        """Replace each key and value by the pair that the function returns."""
        return Stream(_unpair(_map(self._flow, of_key_and_value(function, "map_items"), name)))

    def flat_map_items(
        self, function: Callable[[K, V], Iterable[tuple[K2, V2]]], *, name: str | None = None
    ) -> Stream[K2, V2]:
        """Replace each record by one for each pair of a key and a value that the function returns or yields."""
        return Stream(_unpair(_flat_map(self._flow, of_key_and_value(function, "flat_map_items"), name)))

    def map_async(
        self, function: Callable[[K, V], Awaitable[V2]], *, concurrency: int = 16, name: str | None = None
    ) -> Stream[K, V2]:
        """Like `Stream.map_async`."""
        return Stream(_map_async(self._flow, Function(function, takes_key=True), concurrency, name))

    def peek(self, action: Callable[[K, V], object], *, name: str | None = None) -> Stream[K, V]:
        """Like `Stream.peek`."""
        return Stream(_peek(self._flow, of_key_and_value(action, "peek"), name))

    def rekey(self, function: Callable[[K, V], K2], *, name: str | None = None) -> Stream[K2, V]:
        """Like `Stream.rekey`."""
        return Stream(_rekey(self._flow, of_key_and_value(function, "rekey"), name))

    def branch(self, *conditions: Callable[[K, V], object], name: str | None = None) -> tuple[Stream[K, V], ...]:
        """Like `Stream.branch`."""
        return _branch(self._flow, [of_key_and_value(condition, "branch") for condition in conditions], name)

    def group_by(self, function: Callable[[K, V], K2], *, name: str | None = None) -> grouped.Grouped[K2, V]:
        """Like `Stream.group_by`."""
        return _group_by(self._flow, of_key_and_value(function, "group_by"), name)

    def to(
        self, topic: Callable[[K, V], str], *, key: Declared[Any] | None = None, value: Declared[Any] | None = None
    ) -> None:
        """Like `Stream.to` with a function."""
        self._flow.write(of_key_and_value(topic, "to"), key, value)


def _filter(flow: Flow, condition: Function, name: str | None) -> Flow:
    return flow.then("filter", partial(Filter, function=condition), name)


def _map(flow: Flow, function: Function, name: str | None) -> Flow:
    return flow.then("map", partial(Map, function=function), name).but(value=None)


def _flat_map(flow: Flow, function: Function, name: str | None) -> Flow:
    return flow.then("flat_map", partial(FlatMap, function=function.then(list)), name).but(value=None)


def _map_async(flow: Flow, function: Function, concurrency: int, name: str | None) -> Flow:
    if not callable(function.call):
        raise TopologyError(f"map_async takes an async function, not {function.call!r}")
    if not isinstance(concurrency, int) or concurrency < 1:
        raise TopologyError(f"concurrency must be a whole number from 1 up, not {concurrency!r}")
    make = partial(AsyncMap, function=function, concurrency=concurrency, identify=flow.stored_key.encode)
    return flow.then("map_async", make, name).but(value=None)


def _peek(flow: Flow, action: Function, name: str | None) -> Flow:
    return flow.then("peek", partial(Peek, function=action), name)


def _rekey(flow: Flow, function: Function, name: str | None) -> Flow:
    flow = flow.then("rekey", partial(Rekey, function=function), name)
    flow.node.keying = function.call
    return flow.but(key=None, is_rekeyed=True)


def _unpair(flow: Flow) -> Flow:
    return flow.then("rekey", Unpair).but(key=None, is_rekeyed=True)


def _branch(flow: Flow, conditions: list[Function], name: str | None) -> tuple[Stream[Any, Any], ...]:
    fork = flow.then("branch", partial(Branch, conditions=conditions), name)
    outlets = map(str, range(len(conditions) + 1))
    return tuple(Stream(fork.then("case", None, f"{fork.node.name}-{outlet}", outlet=outlet)) for outlet in outlets)


def _group_by(flow: Flow, function: Function, name: str | None) -> grouped.Grouped[Any, Any]:
    rekeyed = _rekey(flow, function, name)
    return grouped.Grouped(rekeyed if name is None else rekeyed.repartitioned(name))


def _join(
    flow: Flow,
    other: object,
    joiner: Joiner,
    on: Callable[[Any], Any] | None,
    within: joins.Within | None,
    grace: Duration | None,
    silence: Duration | None,
    name: str | None,
) -> Flow:
    if on is not None and not isinstance(other, table.GlobalTable):
        raise TopologyError("on= needs a global table: for other joins, rekey() the stream first")
    if isinstance(other, Stream):
        return joins.streams(flow, other._flow, joiner, joins.window_of(within, grace, silence), name)
    if not isinstance(other, table.Table | table.GlobalTable):
        raise TopologyError(f"a stream joins a stream, a table or a global table, not {other!r}")
    if within is not None or silence is not None or joiner.kind == "outer":
        raise TopologyError("outer_join, within= and close_after_silence= need two streams, not a table")
    if isinstance(other, table.Table):
        return joins.stream_with_table(flow, (other._flow, other._view), joiner, grace, name)
    if grace is not None:
        raise TopologyError("a global table has no history, so its join can have no grace")
    return joins.stream_with_global_table(flow, (other._flow, other._view), joiner, on, name)
