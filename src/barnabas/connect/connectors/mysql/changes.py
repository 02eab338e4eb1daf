"""Turns one committed transaction into records.

The server can only start a stream between transactions. After a stop within one it sends the whole again, and the
changes that were read are dropped here. They are counted for each table, because another server may cut them into
other events, and other settings may include other tables.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from functools import lru_cache, partial
from typing import Final, TypeAlias

from barnabas.connect.connectors.capture.marks import number
from barnabas.connect.connectors.capture.repair.causes import TRUNCATED
from barnabas.connect.connectors.capture.tables import Values
from barnabas.connect.connectors.mysql.binlog import events
from barnabas.connect.connectors.mysql.binlog.events import Begin, Event
from barnabas.connect.connectors.mysql.binlog.rows import images
from barnabas.connect.connectors.mysql.columns import Layout, Row
from barnabas.connect.connectors.mysql.envelopes import MysqlEnvelopes
from barnabas.connect.connectors.mysql.errors import Unreadable
from barnabas.connect.connectors.mysql.schema_watcher import SchemaWatcher
from barnabas.connect.connectors.mysql.server import Server
from barnabas.connect.connectors.mysql.settings import SYSTEM_DATABASES
from barnabas.connect.connectors.mysql.statements import Name, effects, in_default_mode
from barnabas.connect.connectors.mysql.tables import Tables
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

WillRead: TypeAlias = Callable[[Layout, Row], bool]

_STATEMENTS: Final = ""
"""They are counted like the rows of a table with this name."""

_log: Final = get_logger(__name__)


class Changes:
    def __init__(
        self,
        server: Server,
        envelopes: MysqlEnvelopes,
        watcher: SchemaWatcher,
        will_read: WillRead | None,
        before_change: Callable[[str | None], None],
        on_signal: Callable[[Row], None],
    ) -> None:
        self._before_change, self._on_signal = before_change, on_signal
        self._signal_table: Final = envelopes.settings.signal_table
        self._server: Final = server
        self._envelopes: Final = envelopes
        self._settings: Final = envelopes.settings
        self._watcher: Final = watcher
        self._will_read: Final = will_read
        self._tables: Final = Tables(server.catalog, envelopes)
        self.is_captured: Final = lru_cache(16384)(
            lambda *name: self._settings.includes_table(*name) or ".".join(name) == self._signal_table
        )
        self._warned: Final[set[Name]] = set()
        self._numbered: Final = Counter[str]()
        """The events of each table in this transaction, for `provide.transaction.metadata`."""
        self.size = 0
        """The bytes of all rows so far."""
        self.begin(Begin(None), "", {})

    def begin(self, begin: Begin, transaction_id: str, already_read: Mapping[str, int]) -> None:
        self._begin, self._id, self._already_read = begin, transaction_id, already_read
        self._counts: dict[str, int] = {}
        """The changes of each table that this run has seen in the transaction, also those that it drops."""
        self._maps: dict[bytes, bytes] = {}
        """The transaction's TABLE_MAP events by table id. Its rows cannot be read without them."""
        self._query: str | None = None
        self._numbered.clear()

    @property
    def read(self) -> dict[str, int]:
        """How many changes of each table this run or an earlier one has given."""
        return dict(Counter(self._already_read) | Counter(self._counts))

    def commit(self, event: Event) -> list[SourceRecord]:
        return [self._envelopes.boundary(self._id, self._time(event), self._numbered)] if self._numbered else []

    def handle(self, event: Event) -> Iterator[list[SourceRecord]]:
        """The records of each change. They belong together, like a delete and its tombstone."""
        if event.kind == events.TABLE_MAP:
            self._maps[event.body[:6]] = event.body
        elif event.kind in events.ROWS:
            yield from self._rows(event)
        elif event.kind in events.QUERIES:
            self._before_change(None)
            count = self._counts.get(_STATEMENTS, 0) + 1
            records = list(self._statement(event)) if count > self._already_read.get(_STATEMENTS, 0) else []
            self._counts[_STATEMENTS] = count
            yield records
        elif self._settings.include_query:
            self._query = event.body[event.kind == events.ROWS_QUERY :].decode(errors="replace")

    def _rows(self, event: Event) -> Iterator[list[SourceRecord]]:
        if (table_map := self._maps.get(event.body[:6])) is None:
            raise Unreadable("rows come without their table's description")
        code, envelopes = events.ROWS[event.kind], self._envelopes
        if code != "c":
            for child, cause in self._watcher.cascades.of(table_map, event):
                self._before_change(child)
                envelopes.ledger.add_cause(child, cause)
        if not self.is_captured(*events.table_of(table_map)):
            return
        mapped = self._tables.mapped(table_map)
        if (table := mapped.table) is None:
            return
        name = str(mapped.layout)
        self._before_change(name)
        rows, size = images(event, name, mapped.cells)
        self.size += size
        count, already_read = self._counts.get(name, 0), self._already_read.get(name, 0)
        is_skipped, is_numbered = code in self._settings.skipped_operations, self._settings.provide_transaction_metadata
        shared, pending = self._source(event, (mapped.layout.database, mapped.layout.name)), iter(rows)
        if has_signals := name == self._signal_table:
            is_skipped |= not self._includes((mapped.layout.database, mapped.layout.name))
        for index, row in enumerate(pending):
            new = row if code == "c" else next(pending) if code == "u" else None
            count = self._counts[name] = count + 1
            if has_signals and code == "c" and count > already_read:
                self._on_signal(row)
            if is_skipped or (count <= already_read and not is_numbered):
                continue
            source = shared.copy()
            source["row"] = index
            records = (
                [envelopes.written(table, code, row, source)]
                if code == "c"
                else envelopes.replaced(table, row, new, source)
            )
            if self._will_read and new and self._will_read(mapped.layout, new):
                records = records[:-1]
            if is_numbered and records:
                opening = [] if self._numbered else [envelopes.boundary(self._id, self._time(event), None)]
                number(records, self._id, self._numbered)
                records = opening + records
            if count > already_read:
                yield records

    def _time(self, event: Event) -> int:
        return self._begin.committed or event.time * 1_000_000

    def _source(self, event: Event, table: Name) -> Values:
        source = self._envelopes.source(self._time(event), table, event.file, event.start)
        source.update(server_id=event.server_id, gtid=self._begin.gtid, thread=self._begin.thread, query=self._query)
        return source

    def _statement(self, event: Event) -> Iterator[SourceRecord]:
        query, catalog = events.query_of(event), self._server.catalog
        charset = catalog.collation(query.collation)[0].partition("_")[0] if query.collation else "utf8"
        text = (
            query.text.decode(errors="replace") if charset.startswith("utf8") else catalog.decoder(charset)(query.text)
        )
        text = in_default_mode(text, has_escapes=query.has_escapes, has_ansi_quotes=query.has_ansi_quotes)
        for effect in effects(text, query.database, folds_case=self._server.variables["lower_case_table_names"] == "1"):
            name = effect.table
            for child, cause in self._watcher.cascades.follow(name, effect) if name else ():
                self._envelopes.ledger.add_cause(child, cause)
            if name is None or effect.verb == "WRITE":
                self._check_write(name)
            elif not any(map(self._includes, filter(None, (name, effect.former)))):
                continue
            elif effect.verb == "TRUNCATE":
                if self._is_admitted(".".join(name)):
                    yield from self._truncate(name, self._source(event, name))
            else:
                self._tables.changed(name, effect, event.end)
                self._watcher.meet(name, effect)
                if self._is_admitted(".".join(name)) and self._settings.include_schema_changes:
                    yield self._envelopes.schema_change(effect.verb, text, self._source(event, name))

    def _includes(self, name: Name) -> bool:
        return self._settings.includes_table(*name) if name[1] else self._settings.includes("database", name[0])

    def _check_write(self, name: Name | None) -> None:
        if name is None or self._includes(name):
            table = "some table" if name is None else ".".join(name)
            raise Unreadable(
                f"a change of {table} was logged as a statement; set binlog_format=ROW, also in each session"
            )
        if name[0] not in SYSTEM_DATABASES and name not in self._warned:
            self._warned.add(name)
            self._envelopes.ledger.doubt_all()
            _log.warning(
                "a change was logged as a statement; no event tells what it did through views, triggers or functions",
                table=".".join(name),
            )

    def _truncate(self, name: Name, source: Values) -> Iterator[SourceRecord]:
        table, truncations = ".".join(name), self._envelopes.truncations
        if truncations is None:
            self._envelopes.ledger.add_cause(table, TRUNCATED)
            return
        # A count keeps its order on another server, which a position in a file does not.
        self._envelopes.truncations = truncations.after(table, (truncations.last.get(table, (0, 0))[0] + 1, 0))
        yield self._envelopes.event(self._tables.named(name), "t", None, None, None, source)

    def _is_admitted(self, table: str) -> bool:
        suspects = self._envelopes.suspects
        if suspects.has(table):
            self._envelopes.ledger.admitted(table, partial(suspects.check, table))
        return not suspects.has(table)
