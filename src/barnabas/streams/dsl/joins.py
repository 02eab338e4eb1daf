"""Adds the nodes, stores and topics of each kind of join. `Stream` and `Table` have the typed methods."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, TypeAlias

from msgspec.structs import replace

from barnabas.streams.dsl.flow import Flow, plain
from barnabas.streams.errors import TopologyError
from barnabas.streams.serdes import BYTES, INTEGER
from barnabas.streams.steps.joins import foreign_key
from barnabas.streams.steps.joins.backlog import with_headers
from barnabas.streams.steps.joins.joiner import Joiner, Side
from barnabas.streams.steps.joins.lookup import Delay, LookupJoin
from barnabas.streams.steps.joins.tables import LatestUpdates, TableJoin, joined_view
from barnabas.streams.steps.joins.windowed import JoinWindow, MarkSide, WindowJoin
from barnabas.streams.steps.tables import Materialize, View
from barnabas.streams.topology.nodes import Sink, Source, StoreSpec
from barnabas.streams.windows import Duration, grace_ms, millis

Within: TypeAlias = Duration | tuple[Duration, Duration]
"""How far apart partners may be. A pair says how much older, and how much newer, the right one may be."""
Rows: TypeAlias = tuple[Flow, View]
"""A table: its updates, and how to read it."""


def stream_with_table(stream: Flow, table: Rows, joiner: Joiner, grace: Duration | None, name: str | None) -> Flow:
    """The stream moves to the table's partitions, if it is not there yet."""
    updates, view = table
    name = _name(stream, updates, name)
    stream = stream.beside(updates, name)
    if grace is not None:
        stream = _delayed(stream, view, millis(grace, "grace"), name)
    make = partial(LookupJoin, joiner=joiner, table=view, table_key=None, is_timed=True)
    joined = stream.then(_kind(joiner), make, name, reads=view.stores)
    joined.node.needs_order = "time"
    return joined.but(value=None)


def stream_with_global_table(
    stream: Flow, table: Rows, joiner: Joiner, on: Callable[[Any], Any] | None, name: str | None
) -> Flow:
    """Every task has the whole table, so the stream stays where it is."""
    updates, view = table
    make = partial(LookupJoin, joiner=joiner, table=view, table_key=None if on is None else plain(on, "on"))
    return stream.then(_kind(joiner), make, _name(stream, updates, name), reads=view.stores).but(value=None)


def streams(left: Flow, right: Flow, joiner: Joiner, window: JoinWindow, name: str | None) -> Flow:
    """Each side has a store for its window, and a backlog if the join keeps its records without a partner."""
    name = _name(left, right, name)
    if _right_stays(left, right):
        left = left.beside(right, f"{name}-left")
    else:
        left = left.by_key(f"{name}-left")
    right = right.beside(left, f"{name}-right")

    marked, stores, backlogs = [], dict[Side, str](), dict[Side, str]()
    for side, flow in zip(Side, (left, right), strict=True):
        its_name = f"{name}-{side.name.lower()}"
        marked.append(flow.then(f"{side.name.lower()} side", partial(MarkSide, side=side), its_name).node)
        stores[side] = flow.graph.add_store(
            StoreSpec(
                its_name,
                "window",
                flow.stored_key,
                flow.stored_value,
                holds="one side of a join",
                retention=window.retention,
                duplicates=True,
            )
        )
        if joiner.keeps(side) and not window.is_eager:
            backlogs[side] = _add_backlog(flow, f"{its_name}-unmatched", "records without a partner")
    make = partial(WindowJoin, joiner=joiner, window=window, stores=stores, backlogs=backlogs)
    node = left.graph.add(_kind(joiner), marked, make, name=name, writes=[*stores.values(), *backlogs.values()])
    node.has_windows, node.holds_back = True, bool(backlogs)
    node.silence = None if window.silence is None else window.silence / 1000
    node.needs_order = "time" if window.is_eager and joiner.kind != "inner" else ""
    return left.but(node=node, key=left.key or right.key, value=None)


def tables(left: Rows, right: Rows, joiner: Joiner, name: str | None) -> Rows:
    """The result has no store of its own."""
    name = _name(left[0], right[0], name)
    if _right_stays(left[0], right[0]):
        left = _table_beside(left, right[0], f"{name}-left")
    else:
        right = _table_beside(right, left[0], f"{name}-right")
    if is_grouped := left[0].is_grouped or right[0].is_grouped:
        left, right = ((flow, view if flow.is_grouped else view.without_none()) for flow, view in (left, right))
    sides = [
        flow.then(
            _kind(joiner),
            partial(TableJoin, joiner=joiner, side=side, other=other),
            f"{name}-{side.name.lower()}",
            reads=other.stores,
        )
        for side, flow, other in ((Side.LEFT, left[0], right[1]), (Side.RIGHT, right[0], left[1]))
    ]
    node = left[0].graph.add("merge", [side.node for side in sides], name=name)
    node.repeated = joiner.function
    joined = left[0].but(node=node, key=left[0].key or right[0].key, value=None, is_grouped=is_grouped)
    return joined, joined_view(joiner, left[1], right[1])


def tables_by_foreign_key(
    left_rows: Rows, right_rows: Rows, joiner: Joiner, on: Callable[[Any], Any], name: str | None
) -> Rows:
    """The steps' module shows how they are connected."""
    (left, left_view), (right, right_view) = left_rows, right_rows
    graph, name = left.graph, _name(left, right, name)
    subscribers = graph.add_store(StoreSpec(f"{name}-subscribers", "key_value", BYTES, INTEGER, holds="subscriptions"))
    left_keys = graph.ledger.keys(subscribers, left.stored_key)
    right_values = graph.ledger.values(f"{name}-responses-repartition", right.stored_value)
    join = foreign_key.ForeignKeyJoin(joiner, plain(on, "on"), left_keys, right.stored_key, right_values, subscribers)

    subscribing = left.then("subscribe", partial(foreign_key.Subscribe, join=join), f"{name}-subscribe")
    registered = (
        subscribing.but(key=None, value=foreign_key.SUBSCRIPTIONS)
        .repartitioned(f"{name}-subscriptions", key=right.key)
        .then(
            "register",
            lambda context: foreign_key.Register(context, join, right_view.open_as_updated(context)),
            f"{name}-register",
            writes=[subscribers],
            reads=right_view.stores,
        )
    )
    notified = right.then("notify", partial(foreign_key.Notify, join=join), f"{name}-notify", reads=[subscribers])

    responses = graph.add_repartition_topic(f"{name}-responses")
    sink = Sink(responses, left.stored_key, foreign_key.RESPONSES, lambda key, response, count: response.partition)
    responding = registered.merged([notified], f"{name}-respond")
    subscribing.node.retracts = responding.node.retracts = True
    subscribing.node.repeated = on
    graph.add_sink(responding.node, sink)
    result = left.but(node=graph.add_source(Source(responses, sink.key, sink.value)), value=None)
    graph.add_store(StoreSpec(name, "key_value", result.stored_key, result.stored_value, holds="a joined table"))
    resolved = result.then(
        _kind(joiner),
        lambda context: foreign_key.Resolve(context, join, left_view.open_as_updated(context), name),
        name,
        writes=[name],
        reads=left_view.stores,
    )
    return resolved.keeping_none(), View.of_store(name)


def _kind(joiner: Joiner) -> str:
    return "join" if joiner.kind == "inner" else f"{joiner.kind} join"


def _name(left: Flow, right: Flow, name: str | None) -> str:
    """Such as `orders-join-users`. It leaves out the kind of join, so that an edit of the kind keeps the state."""
    if left.graph is not right.graph:
        raise TopologyError("a join cannot combine the streams or tables of two applications")
    return left.named(name, f"join-{right.origin}")


def window_of(within: Within | None, grace: Duration | None, silence: Duration | None) -> JoinWindow:
    """The window that the arguments of a join of two streams describe."""
    if within is None:
        raise TopologyError("a join of two streams needs within=: how many seconds their records may be apart")
    if isinstance(within, tuple) and len(within) != 2:
        raise TopologyError(f"within must be one duration, or two (before, after), not {within!r}")
    before, after = within if isinstance(within, tuple) else (within, within)
    window = JoinWindow(
        millis(before, "within"),
        millis(after, "within"),
        grace_ms(grace),
        None if silence is None else millis(silence, "close_after_silence"),
        is_strict=True,
        is_grace_given=grace is not None,
    )
    if not window.retention:
        raise TopologyError("with within=0 and grace=0, a record expires before its partner can come")
    return window


def _add_backlog(flow: Flow, name: str, holds: str) -> str:
    spec = StoreSpec(name, "window", flow.stored_key, with_headers(flow.stored_value), holds=holds, duplicates=True)
    return flow.graph.add_store(spec)


def _delayed(stream: Flow, table: View, grace: int, name: str) -> Flow:
    history = stream.graph.stores[table.stores[0]].retention if table.is_versioned else None
    if history is None or history < grace:
        raise TopologyError(f"{name}: a grace needs a table that remembers as long: give it history={grace / 1000:g}")
    store = _add_backlog(stream, f"{name}-delayed", "records that wait for a table")
    delayed = stream.then("delay", partial(Delay, grace=grace, history=history, store=store), store, writes=[store])
    delayed.node.holds_back = True
    return delayed


def _right_stays(left: Flow, right: Flow) -> bool:
    """Whether the left side must adapt. If one side's keys have a declared format, the other takes that."""
    return not right.is_rekeyed and (left.is_rekeyed or (left.key is None and right.key is not None))


def _table_beside(table: Rows, other: Flow, name: str) -> Rows:
    """The table itself, or a copy of it in the partitions of `other`."""
    if table[0].is_beside(other):
        return table
    moved = table[0].then("to_stream", LatestUpdates, f"{name}-updates").beside(other, name)
    assert moved.node.source is not None
    moved.node.source = replace(moved.node.source, is_table=True)
    moved.graph.add_table(StoreSpec(name, "key_value", moved.stored_key, moved.stored_value, "a table"), moved.value)
    copy = moved.then("to_table", partial(Materialize, store=name), name, writes=[name])
    return copy.keeping_none(), View.of_store(name)
