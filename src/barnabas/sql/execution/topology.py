"""Turns the steps of a plan into those of a streams application.

Each run of stateless steps becomes one fused step. A table is a stream of rows and deletions until a `Keep` or an
aggregate gives it a store, so a filter before that costs no state.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from itertools import dropwhile
from typing import TYPE_CHECKING, Any, Final

from barnabas.client.partitioner import partition_for_key
from barnabas.schemas.change_headers import NO_SECRET, Seals
from barnabas.sql.catalog import KeyWindow, QueryPlan, plans
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import EvaluationError
from barnabas.sql.execution.aggregates import aggregated, latest_per_commit, regrouped
from barnabas.sql.execution.codecs import codecs_of, event_time, stored_keys, stored_rows
from barnabas.sql.execution.fusion import Check, Shape, Stateless, fuse
from barnabas.sql.execution.guesses import Watch, Where, search_for
from barnabas.sql.execution.joins import Side, joined
from barnabas.sql.execution.keys import with_null_key
from barnabas.sql.execution.review import Review
from barnabas.sql.execution.steps import Deliver, DropAbsent, DropEmpty, FillEmpty, Fused, NeverMatchNull, Receiver
from barnabas.sql.execution.uses import Uses
from barnabas.sql.formats import codec
from barnabas.sql.formats.codecs import grown_rows
from barnabas.sql.language.expressions import ColumnReference
from barnabas.sql.planning import PushQuery
from barnabas.sql.planning.pipeline import expressions_of
from barnabas.sql.types import Field
from barnabas.sql.types.inexact import null_key_check
from barnabas.streams import App
from barnabas.streams.dsl.flow import Flow
from barnabas.streams.dsl.table import materialized
from barnabas.streams.serdes import Serde
from barnabas.streams.steps.tables import View
from barnabas.streams.topology import nodes
from barnabas.streams.topology.graph import Graph

if TYPE_CHECKING:
    from barnabas.sql.formats.schemas import Registry


def build(
    plan: QueryPlan, app: App, registry: Registry | None = None, seals: Seals = NO_SECRET, *, per_commit: bool = False
) -> None:
    """Adds a persistent query. An expression that fails is reported to the policy `on_error`.

    With `per_commit`, the last aggregate writes only each key's latest update in a commit. The state is the same.
    """
    after = dropwhile(lambda step: not (isinstance(step, plans.Aggregate) and step.store == plan.store), plan.steps)
    has_having = any(isinstance(step, plans.Filter) for step in after)  # `COUNT(*) = 5` must see every count
    is_thinned = per_commit and not has_having and not plan.keeps_versions
    _Chain(app._graph, plan.steps, plan.dialect, registry, seals, per_commit=plan.store if is_thinned else None)


def build_push(
    query: PushQuery, app: App, deliver: Receiver, registry: Registry | None = None, seals: Seals = NO_SECRET
) -> None:
    """Adds a query whose rows go to `deliver`, with a flag for each that says whether it is a deletion."""
    chain = _Chain(app._graph, query.plan.steps, query.plan.dialect, registry, seals)
    if any(map(null_key_check, query.columns)):
        chain._waiting.append(Check(null_key_check))
    chain.settle(drops_empty=not query.is_table)
    step = partial(Deliver, receiver=deliver, key_positions=query.key_positions, has_row_in_key=query.has_row_in_key)
    chain.flow.then("deliver", step, "deliver")


class _Chain:
    """Follows the records from one source. Stateless steps wait until a step needs their result."""

    def __init__(
        self,
        graph: Graph,
        steps: Sequence[plans.Step],
        dialect: Dialect,
        registry: Registry | None,
        seals: Seals,
        *,
        per_commit: str | None = None,
        query: Sequence[plans.Step] = (),
    ) -> None:
        read = steps[0]
        assert isinstance(read, plans.Read)
        source = read.source
        self._dialect: Final = dialect
        self._registry: Final = registry
        self._seals: Final = seals
        self._per_commit: Final = per_commit
        self._query: Final = query or steps
        self.flow = _read(graph, read, steps, Uses(read.columns, self._query), dialect, registry, seals)
        self._key = source.key_columns
        self._window = source.window
        self._is_table = source.kind == "TABLE"
        self._has_new_keys: Final = any(isinstance(step, plans.Rekey) for step in plans.all_steps(tuple(steps)))
        self._view: View | None = None
        self._each_update: Flow | None = None
        """Of an aggregate whose flow has only the latest of each commit."""
        self._columns: tuple[Field, ...] = ()
        self._waiting: list[Stateless] = [read]
        for step in steps[1:]:
            self._add(step)

    def _add(self, step: plans.Step) -> None:
        match step:
            case plans.Explode() if any(isinstance(it, plans.Explode) for it in self._waiting):
                self.settle(drops_empty=True)  # a fused step has one loop
                self._waiting = [step]
            case plans.Filter() | plans.Select() | plans.Explode() | plans.Expose() | plans.Rekey() | plans.Stamp():
                self._waiting.append(step)
            case plans.Repartition():
                self._repartition(step)
            case plans.Keep():
                self._keep(step)
            case plans.Regroup():
                self.flow = regrouped(self.flow, step, self._columns, self._dialect)
            case plans.Aggregate():
                self._aggregate(step)
            case plans.Join():
                self._join(step)
            case plans.Write():
                self._write(step)
            case plans.Read():
                raise AssertionError("only the first step reads")

    def settle(self, *, drops_empty: bool) -> None:
        """Adds the waiting steps. With `drops_empty`, records without a row end here."""
        if not self._waiting:
            return
        steps, self._waiting = self._waiting, []
        shape = Shape(self._columns, self._key, self._window is not None, self._is_table)
        program = fuse(steps, shape, self._dialect, drops_empty=drops_empty)
        follows_state = self._is_table and (self._view is not None or isinstance(steps[0], plans.Aggregate))
        is_checked = False
        if self._each_update and program.drops_failed and any(map(_computes, steps)):
            # The latest update of a commit no longer knows its record, which the user needs in order to skip it.
            self._each_update.then("select", partial(Fused, program=program), "check")
            is_checked = True
        fused = partial(Fused, program=program, follows_state=follows_state, is_checked=is_checked)
        self._columns, self._key, self._view = program.shape.columns, program.shape.key, None
        self._window = self._window if program.shape.is_windowed else None
        self.flow = self.flow.then("select", fused, "select").but(
            key=stored_keys(self._key, self._window), value=stored_rows(self._columns)
        )
        self.flow.node.is_retiming = any(isinstance(step, plans.Stamp) for step in steps)

    def _repartition(self, step: plans.Repartition) -> None:
        self.settle(drops_empty=not self._is_table)
        if step.gathers and self._is_table:
            self.flow, self._view = self.flow.gathered(step.name), None
            return
        flow, graph = self.flow, self.flow.graph
        topic = graph.add_repartition_topic(step.name)
        key = flow.stored_key
        if step.format is not None:
            key = plain = codec(step.format, self._key, is_key=True, dialect=self._dialect)
            if self._dialect.has_standard_keys:
                key = with_null_key(plain, step.format, is_required=self._is_table)
        graph.add_sink(flow.node, nodes.Sink(topic, key, flow.stored_value))
        source = nodes.Source(topic, key, flow.stored_value, is_table=self._is_table, keeps_keys=step.keeps_keys)
        node = graph.add_source(source)
        self.flow, self._view = flow.but(node=node), None

    def _keep(self, step: plans.Keep) -> None:
        self.settle(drops_empty=False)
        if step.has_grown:
            self.flow = self.flow.but(value=grown_rows(self._columns))
        table = materialized(self.flow, step.store, "rows")
        self.flow, self._view = table._flow, table._view
        if step.drops_absent:
            self.flow = self.flow.then("filter", DropAbsent, f"{step.store}-changes")

    def _aggregate(self, step: plans.Aggregate) -> None:
        self.settle(drops_empty=True)
        self.flow = aggregated(self.flow, step, self._dialect, of_table=self._is_table)
        if self._per_commit == step.store and not step.is_final and not step.is_distinct:
            self._each_update, self.flow = self.flow, latest_per_commit(self.flow, step)
        self._window = step.windows.in_keys if step.windows else None
        self._key, self._is_table = step.key, self._is_table if step.is_distinct else not step.is_final
        self._waiting = [step]

    def _join(self, step: plans.Join) -> None:
        right = _Chain(self.flow.graph, step.right, self._dialect, self._registry, self._seals, query=self._query)
        if step.within is None and not self._is_table:
            self._pass_decoded_rows()
        sides = self._side(keeps=step.kind in ("LEFT", "OUTER")), right._side(keeps=step.kind in ("RIGHT", "OUTER"))
        result = joined(*sides, step, right._placing(step.right), self._dialect)
        self.flow, self._view, self._columns = result.flow, result.view, result.columns

    def _pass_decoded_rows(self) -> None:
        """A look-up stores nothing of the stream, so values that have all needed columns can serve as its rows."""
        if len(self._waiting) != 1 or not isinstance(read := self._waiting[0], plans.Read):
            return
        fields, in_row = read.source.value_columns, {name: in_row for in_row, name in read.columns}
        if in_row.keys() <= {field.name for field in fields}:
            self._columns = tuple(Field(in_row.get(field.name, ""), field.type) for field in fields)
            self._waiting = []
            step = partial(FillEmpty, columns=len(fields)) if self._dialect.reads_null_values else DropEmpty
            self.flow = self.flow.then("filter", step, "rows").but(key=stored_keys(self._key, self._window))

    def _side(self, *, keeps: bool) -> Side:
        self.settle(drops_empty=not self._is_table)
        if self._dialect.has_standard_keys and not self._is_table:
            step = partial(NeverMatchNull, keeps=keeps, is_windowed=self._window is not None)
            self.flow = self.flow.then("filter", step, "keys")
        return Side(self.flow, self._view, self._columns)

    def _placing(self, steps: Sequence[plans.Step]) -> Serde[Any]:
        """The serde whose bytes have chosen the partition of each key of a table."""
        read = steps[0]
        if isinstance(read, plans.Read) and not any(isinstance(step, plans.Repartition) for step in steps):
            return codecs_of(read.source, self._registry, dialect=self._dialect)[0]
        return self.flow.stored_key

    def _write(self, step: plans.Write) -> None:
        target = step.target
        self.settle(drops_empty=False)
        key, rows = codecs_of(target, self._registry, dialect=self._dialect)
        is_bare = target.value_format.name == "KAFKA" or target.value_format.wrap is False
        value = _never_null(rows) if is_bare and target.kind == "TABLE" and self._dialect.stops_at_failures else rows
        partition = _by_inner_key(_window_bytes(target.window)) if target.window else None
        sink = nodes.Sink(
            target.topic,
            key,
            value,
            partition,
            partitions_bytes=True,
            keeps_versions=step.keeps_versions,
            is_rekeyed=self._has_new_keys and target.kind == "STREAM",
        )
        self.flow.graph.add_sink(self.flow.node, sink)


def _computes(step: Stateless) -> bool:
    """Whether it can fail, unlike one that only copies columns."""
    if isinstance(step, plans.Stamp | Check):
        return True
    return not all(isinstance(it, ColumnReference) for it in expressions_of(step))


def _never_null(rows: Serde[Any]) -> Serde[Any]:
    def encode(row: Any) -> bytes:
        if row[0] is None:
            raise EvaluationError("a bare NULL would delete the row: use COALESCE, or a format that wraps the value")
        return rows.encode(row)

    return Serde(rows.name, encode, rows.decode)


def _window_bytes(window: KeyWindow | None) -> int:
    return 0 if window is None else 16 if window.kind == "SESSION" else 8


def _by_inner_key(window_bytes: int) -> Callable[[bytes | None, Any, int], int]:
    """All windows of a key share a partition, as in Kafka Streams."""
    return lambda key, _, count: partition_for_key(key[:-window_bytes] if key else b"", count)


def _read(
    graph: Graph,
    read: plans.Read,
    steps: Sequence[plans.Step],
    uses: Uses,
    dialect: Dialect,
    registry: Registry | None,
    seals: Seals,
) -> Flow:
    source = read.source
    needed = {name for _, name in read.columns} | ({source.timestamp.column} if source.timestamp else set())
    key, value = codecs_of(source, registry, needed, uses.uses, dialect=dialect)
    timestamp, is_in_key = event_time(source)
    node = graph.add_source(
        nodes.Source(
            source.topic,
            key,
            value,
            timestamp,
            source.kind == "TABLE",
            is_timestamp_in_key=is_in_key,
            is_loaded_first=read.is_loaded_first,
            window_bytes=_window_bytes(source.window),
        )
    )
    review = partial(Review, source=source, uses=uses, codec=value, seals=seals, first_units={}, dialect=dialect)
    flow = Flow(graph, node, source.topic, None, None)
    if search := search_for(read, uses):
        where = Where(steps, registry, dialect)
        watch = partial(Watch, search=search, where=where, left_out=Counter(), told=set(), dialect=dialect)
        flow = flow.then("filter", watch, "guess")
    return flow.then("filter", review, "review")
