"""Sends the rows of the source through the transforms and converters of both connectors, and compares them."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Generator, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from pkgutil import resolve_name
from typing import Any, Final, Literal, NamedTuple

from msgspec import Struct

from barnabas.client.columns import Columns
from barnabas.connect.api import ConnectError, Offsets
from barnabas.connect.api.comparison import UNFIT, Cells, Incomparable, Originals, TargetTable, TargetTables
from barnabas.connect.data import DataError, SinkRecord, SourceRecord
from barnabas.connect.runtime.keys import KeySchemas
from barnabas.connect.runtime.pipeline import Conversion, Pipeline, runs_of
from barnabas.connect.runtime.plan import Plan
from barnabas.connect.runtime.verify.differences import Differences
from barnabas.connect.runtime.verify.harm import FEW_KEYS, Mismatch, Origin

_READERS: Final = {
    "PostgresSource": "postgres.originals:PostgresTables",
    "MysqlSource": "mysql.originals:MysqlTables",
    "MariadbSource": "mysql.originals:MariadbTables",
    "SqlSink": "sql.stored_rows:SqlTargetTables",
    "DebeziumSqlSink": "sql.stored_rows:SqlTargetTables",
    "ClickHouseSink": "clickhouse.stored_rows:ClickHouseTargetTables",
    "IcebergSink": "iceberg.stored_rows:IcebergTargetTables",
}
"""By the connector's class. Each needs its extra, so it is imported late."""
_KINDS: Final = ("missing", "extra", "different")
_ROWS_A_TURN: Final = 50_000
"""Tables share a turn until they have so many rows, because it takes a while to find each table's copy."""
_MAX_PLACES: Final = 10_000
"""Of rows that differ in one table. Most of them may turn out to be in flight."""
_LATER_MS: Final = 400 * 86_400_000


def can_compare(plan: Plan) -> bool:
    plugin = plan.connector.plugin
    return plugin.__name__ in _READERS and plugin.__module__.startswith("barnabas.")


def signals_heard(source: Plan, offsets: Offsets) -> dict[str, bool]:
    """The ids of the source's latest signals, and whether it has finished each."""
    return dict(_reader_class(source).signals_heard(source.connector.settings, offsets)) if can_compare(source) else {}


def _reader_class(plan: Plan) -> Any:
    return resolve_name(f"barnabas.connect.connectors.{_READERS[plan.connector.plugin.__name__]}")


def _reader(plan: Plan, argument: object) -> Any:
    return _reader_class(plan)(plan.connector.settings, argument)


class Progress(Struct, frozen=True):
    step: str
    rows: int = 0
    total: int = 0
    """An estimate."""


class Verdict(Struct):
    copy: str | None
    """None if it is not known."""
    sources: list[Origin]
    state: Literal["equal", "different", "not compared"] = "equal"
    reason: str = ""
    rows: int = 0
    missing: int = 0
    extra: int = 0
    different: int = 0
    in_flight: int = 0
    keys: list[dict[str, object]] = []
    skipped_columns: list[str] = []

    def give_up(self, reason: str) -> None:
        self.state, self.reason, self.keys = "not compared", reason, []
        self.missing = self.extra = self.different = 0


class _Source(NamedTuple):
    tables: Originals
    pipeline: Pipeline
    keys: KeySchemas


class Comparison:
    """Its calls block, so it runs in a thread."""

    def __init__(self, sink: Plan, reads: Callable[[str], bool]) -> None:
        self._sink, self._reads = sink, cache(reads)
        self._stack: Final = ExitStack()
        self._sources: Final[dict[str, _Source]] = {}
        self._verdicts: list[Verdict] = []
        self._samples: Final[dict[str, SinkRecord]] = {}
        self._open: Final[dict[str, tuple[Verdict, TargetTable]]] = {}
        """The target tables with rows that differ so far."""
        self._absent: Final[dict[str, Verdict]] = {}
        self._places: Final[dict[str, dict[tuple[str, ...], tuple[Origin, str]]]] = {}
        self._sizes: Final[dict[Origin, int]] = {}
        self.put_off: Final[set[str]] = set()
        """The target tables that a turn has left to the next one."""
        self.mismatches: Final[dict[str, Mismatch]] = {}
        """By target table. `verdicts` fills it."""

    def open(self, sources: Sequence[tuple[Plan, Offsets]]) -> None:
        self._stored_rows: TargetTables = _reader(self._sink, self._sink.paths.real)
        self._stack.callback(self._stored_rows.stop)
        self._pipeline, self._differences = Pipeline(self._sink), Differences()
        self._stack.callback(self._differences.close)
        for plan, offsets in sources:
            tables: Originals = _reader(plan, offsets)
            self._stack.callback(tables.close)
            self._sources[plan.name] = _Source(tables, Pipeline(plan), KeySchemas(offsets))

    def close(self) -> None:
        self._stack.close()

    def steps(self, wanted: Collection[str]) -> Generator[Progress, None, None]:
        """`wanted` are names of target tables, or of the sources' tables. Without any, all are compared."""
        yield from self._find_copies()
        names = [{each.copy, *(it.table for it in each.sources)} for each in self._verdicts]
        names = [each | {name.rpartition(".")[2] for name in each if name} for each in names]
        if unknown := set(wanted).difference(*names):
            raise Incomparable(f"{self._sink.name} copies no table {min(unknown)}; give SCHEMA.TABLE, or a copy's name")
        if not names:
            raise Incomparable(f"no table of {' or '.join(self._sources)} reaches {self._sink.name}")
        self._verdicts = [it for it, own in zip(self._verdicts, names, strict=True) if not wanted or own & {*wanted}]
        for verdict in self._verdicts:
            if verdict.copy is not None:
                with self._about(verdict):
                    yield from self._compare(verdict.copy, verdict)

    def turn(self, targets: Sequence[str]) -> Generator[Progress, None, None]:
        """Like `steps`, for the first of these target tables, and for the next ones as long as they are small."""
        yield from self._find_copies()
        found, rows = {each.copy: each for each in self._verdicts}, 0
        self._verdicts = [each for each in self._verdicts if each.copy is None]
        for target in filter(found.__contains__, targets):
            verdict = found[target]
            origins = [(self._sources[each.connector].tables, each.table) for each in verdict.sources]
            if rows and rows + sum(tables.size(table) for tables, table in origins) > _ROWS_A_TURN:
                self.put_off.add(target)
                continue
            self._verdicts.append(verdict)
            with self._about(verdict):
                for why in filter(None, (tables.why_partial(table) for tables, table in origins)):
                    raise Incomparable(why)
                yield from self._compare(target, verdict)
            rows += verdict.rows

    def _find_copies(self) -> Iterator[Progress]:
        for connector, source in self._sources.items():
            tables = sorted(source.tables.tables())
            for done, table in enumerate(tables):
                yield Progress(f"finding the copies of {connector}", done, len(tables))
                self._route(Origin(connector, table))

    @contextmanager
    def _about(self, verdict: Verdict) -> Iterator[None]:
        try:
            yield
        except DataError:  # its text may quote a row
            verdict.give_up("the sink would refuse some of its rows")
        except ConnectError as error:
            verdict.give_up(str(error))

    def _route(self, origin: Origin) -> None:
        """A made-up row shows where a table goes, unless a transform objects to it. Then real ones have to."""
        source, lost = self._sources[origin.connector], Verdict(None, [origin])
        with self._about(lost):
            blank, routes = source.tables.blank(origin.table), None
            with suppress(Incomparable, DataError):
                routes = self._routes(source, [blank])
            if routes is None:
                routes = self._routes(source, next(filter(None, source.tables.chunks(origin.table)), []))
            if routes is None:
                raise Incomparable("none of its first rows passes the transforms and the routes")
            for target, sample in routes.items():
                if target not in self._samples:
                    self._samples[target] = sample
                    self._verdicts.append(Verdict(target, []))
                next(each for each in self._verdicts if each.copy == target).sources.append(origin)
        if lost.reason:
            self._verdicts.append(lost)

    def _routes(self, source: _Source, records: list[SourceRecord]) -> dict[str, SinkRecord] | None:
        """Empty if the sink does not read the table's topic, and None if these records do not tell."""
        sent = self._sent(source, records)
        if sent and not any(self._reads(each.topic) for each in sent):
            return {}
        return {target: it for it in self._received(sent) for target in self._stored_rows.targets(it)} or None

    def _sent(self, source: _Source, records: list[SourceRecord], *, is_twin: bool = False) -> list[Columns[Any, Any]]:
        source.keys.keep(records, Offsets())
        now, sent = time.time_ns() // 1_000_000 + is_twin * _LATER_MS, list[Columns[Any, Any]]()
        for run in runs_of(_results(source.pipeline.encoding(records))):
            count = len(run.keys)
            headers = [tuple(each) for each in run.headers or [()] * count]
            places = int(is_twin), [int(is_twin)] * count, [now] * count
            sent.append(Columns(run.topic, *places, list(run.keys), list(run.values), headers))
        return sent

    def _received(self, sent: list[Columns[Any, Any]]) -> list[SinkRecord]:
        read = (self._pipeline.decoding(each, keep_bytes=False) for each in sent if self._reads(each.topic))
        return [record for each in read for record in _results(each)]

    def _arriving(self, target: str, sent: list[Columns[Any, Any]]) -> list[SinkRecord]:
        return self._routed(target, {it.topic for it in sent}, self._received(sent))

    def _routed(self, target: str, topics: Collection[str], records: list[SinkRecord]) -> list[SinkRecord]:
        if not all(map(self._reads, topics)) or any(target not in self._stored_rows.targets(it) for it in records):
            raise Incomparable("a value or the time chooses the table of each row")
        return records

    def _unconverted(self, target: str, source: _Source, records: list[SourceRecord]) -> list[SinkRecord]:
        """What `_arriving` gives if the converters change no value."""
        source.keys.keep(records, Offsets())
        now = time.time_ns() // 1_000_000
        sent = [
            SinkRecord(it.topic, it.value, it.key, it.value_schema, it.key_schema, it.headers, 0, now, 0, it.topic, 0)
            for it in _results(source.pipeline.transforming(records))
        ]
        return self._routed(target, {it.topic for it in sent}, _results(self._pipeline.transforming(sent)))

    def _compare(self, target: str, verdict: Verdict) -> Iterator[Progress]:
        """The target table comes first, so that the source's last chunk is newer than all else that was read."""
        origins = [(self._sources[each.connector], each.table) for each in verdict.sources]
        try:
            target_table = self._stored_rows.target_table(target, self._samples[target])
        except DataError:
            raise Incomparable("its records lack the key by which the sink finds rows") from None
        total, done = sum(source.tables.size(table) for source, table in origins), 0
        if target_table is not None:
            self._differences.begin(target, target_table)
            for rows in target_table.stored():
                self._differences.store(row for row in rows if row.get("__deleted") not in ("true", True))
                yield Progress(f"reading {target}", done := done + len(rows), total)
        for origin in verdict.sources:
            self._sizes[origin] = 0
            for count in self._match(target, target_table, origin, verdict):
                verdict.rows += count
                yield Progress(f"comparing {target}", verdict.rows, total)
        if target_table is None:
            self._absent.update({target: verdict} if verdict.rows else {})
            return
        self._differences.end()
        if self._differences.counts(target):
            self._open[target] = verdict, target_table

    def _match(self, target: str, table: TargetTable | None, origin: Origin, verdict: Verdict) -> Iterator[int]:
        """Yields how many rows of each chunk reach the sink.

        The converters take half of the time, so a chunk that is equal without them is done. Only a chunk that has
        passed through them can show a difference.
        """
        source, skipped = self._sources[origin.connector], None
        is_direct = not (source.pipeline.runs_user_code or self._pipeline.runs_user_code)  # that may change a chunk
        for chunk in source.tables.chunks(origin.table):
            self._sizes[origin] += len(chunk)
            is_first = skipped is None
            if is_direct and table is not None and skipped is not None:
                with suppress(Incomparable, DataError):  # the converters' way meets it again, or is spared it
                    records = self._unconverted(target, source, chunk)
                    if self._differences.match_if_equal(table.written(records), skipped):
                        yield len(records)
                        continue
            records = self._arriving(target, self._sent(source, chunk))
            if table is None:
                self._arriving(target, self._sent(source, list(map(source.tables.twin, chunk[:1])), is_twin=True))
            elif records:
                if skipped is None:
                    skipped = self._columns_of_events(target, table, source, chunk)
                    verdict.skipped_columns = sorted({*skipped, *verdict.skipped_columns})
                if keys := self._differences.match(table.written(records), skipped):
                    self._note_places(target, origin, chunk, keys)
                elif not is_first:
                    is_direct = False  # the converters do change values
            yield len(records)

    def _note_places(self, target: str, origin: Origin, chunk: list[SourceRecord], keys: list[list[str]]) -> None:
        """A transform may rename a key's fields. If it changes their values too, the row is not found."""
        places, wanted = self._places.setdefault(target, {}), {tuple(sorted(key)) for key in keys}
        for record in chunk if len(places) < _MAX_PLACES else ():
            key = tuple(sorted(map(str, (record.key or {}).values())))
            if key in wanted and (condition := self._sources[origin.connector].tables.condition(record)):
                known = places.get(key)
                places[key] = origin, f"{known[1]} OR {condition}" if known and known[0] == origin else condition

    def _columns_of_events(
        self, target: str, table: TargetTable, source: _Source, chunk: list[SourceRecord]
    ) -> set[str]:
        """Those that differ between two events of one row, such as a timestamp that a transform adds."""
        pairs = ([self._sent(source, [it]), self._sent(source, [source.tables.twin(it)], is_twin=True)] for it in chunk)
        for pair in pairs:
            one, other = (table.written(self._arriving(target, each)) for each in pair)
            if len(one) != len(other):
                raise Incomparable("a transform treats a snapshot's rows unlike updates")
            if one:
                names = {name for name in (*one[0], *other[0]) if repr(one[0].get(name)) != repr(other[0].get(name))}
                if not names.isdisjoint(table.key):
                    raise Incomparable("the copy's key belongs to the record, and not to the row")
                return names
        return set()

    # Rows in flight

    @property
    def has_doubts(self) -> bool:
        return bool(self._open or self._absent)

    def has_sent_all(self, connector: str, offsets: Offsets) -> bool:
        return self._sources[connector].tables.has_sent_all(offsets)

    def excuse(self, columns: Columns[Any, Any]) -> None:
        """These records may have reached the table too late to be compared. One that the sink refuses never will."""
        conversion, routed = self._pipeline.decoding(columns, keep_bytes=False), dict[str, list[SinkRecord]]()
        conversion.run()
        if conversion.failures and not self._sink.tolerant:
            raise Incomparable(f"a bad record in {columns.topic} holds up the sink; see its status")
        for record in conversion.results:
            with suppress(DataError):
                for target in self._stored_rows.targets(record):
                    routed.setdefault(target, []).append(record)
        for target in routed.keys() & self._absent.keys():
            self._absent[target].give_up("the sink has not created the copy yet")
        for target in routed.keys() & self._open.keys():
            verdict, table = self._open[target]
            with self._about(verdict):
                rows = _written(table, routed[target])
                if lacking := {it for row in rows for it in row if row[it] is UNFIT}.difference(table.columns):
                    raise Incomparable(f"the sink has not added the column {min(lacking)} yet")
                self._differences.excuse(target, table, rows)

    def verdicts(self, most_keys: int) -> list[Verdict]:
        for verdict in self._absent.values():
            if not verdict.reason:
                verdict.state, verdict.missing, verdict.reason = "different", verdict.rows, "the copy does not exist"
        for target, (verdict, table) in self._open.items():
            with self._about(verdict):
                if not verdict.reason:
                    self._judge(target, verdict, table, most_keys)
        self.mismatches.update(
            {it.copy: self._mismatch(it.copy, it) for it in self._verdicts if it.copy and it.state == "different"}
        )
        return self._verdicts

    def _mismatch(self, target: str, verdict: Verdict) -> Mismatch:
        keys = {kind: [key for key, _ in self._differences.first(target, kind, FEW_KEYS)] for kind in _KINDS}
        return Mismatch(
            dict(zip(_KINDS, (verdict.missing, verdict.extra, verdict.different), strict=True)),
            {kind: found for kind, found in keys.items() if found},
            self._places.get(target, {}),
            {it: self._sizes[it] for it in verdict.sources},
            {it: self._sources[it.connector].tables.repair_limit(it.table) for it in verdict.sources},
        )

    def _judge(self, target: str, verdict: Verdict, table: TargetTable, most_keys: int) -> None:
        counts = self._differences.counts(target)
        verdict.missing, verdict.extra, verdict.different = (counts[kind] for kind in _KINDS)
        verdict.in_flight = counts["in flight"]
        if table.has_other_columns():
            raise Incomparable("the copy was altered meanwhile; try again")
        if counts["ambiguous"]:
            raise Incomparable(f"several of its rows have the same key ({', '.join(table.key)})")
        if counts.total() > verdict.in_flight:
            verdict.state = "different"
        elif verdict.in_flight >= verdict.rows:
            raise Incomparable("all of its rows are in flight; try again")
        verdict.keys = [
            {"kind": kind, "key": dict(zip(table.key, key, strict=True)), "columns": columns}
            for kind in _KINDS
            for key, columns in self._differences.first(target, kind, most_keys)
        ]


def _results(conversion: Conversion[Any, Any]) -> list[Any]:
    conversion.run()
    for failure in conversion.failures:
        raise Incomparable(f"{failure.stage.by.__name__} refuses some of its rows")
    return conversion.results


def _written(table: TargetTable, records: Sequence[SinkRecord]) -> list[Cells]:
    """Without those that the sink refuses."""
    try:
        return table.written(records)
    except DataError:
        half = len(records) // 2
        return _written(table, records[:half]) + _written(table, records[half:]) if half else []
