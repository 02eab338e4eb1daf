"""Wraps rows, heartbeats and transaction boundaries in Debezium's records."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, Generic, TypeVar

from msgspec.structs import replace

from barnabas.connect.api import Offsets
from barnabas.connect.changes.headers import COPY, EPOCH, ROW, Epoch, RowHeader
from barnabas.connect.changes.names import topic_name
from barnabas.connect.connectors.capture import schemas
from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.dialect import Dialect
from barnabas.connect.connectors.capture.hidden.records import Records
from barnabas.connect.connectors.capture.hidden.shapes import Shapes
from barnabas.connect.connectors.capture.hidden.suspects import Exposed, Suspected, Suspects
from barnabas.connect.connectors.capture.history import ColumnHistory, Truncations
from barnabas.connect.connectors.capture.repair.causes import SHARED_TOPIC, causes
from barnabas.connect.connectors.capture.repair.ledger import Ledger
from barnabas.connect.connectors.capture.settings import CaptureSettings, ChangeSettings
from barnabas.connect.connectors.capture.tables import Table, Texts, Values
from barnabas.connect.connectors.capture.topics import Topics
from barnabas.connect.data import Header, Schema, SourceRecord

DEBEZIUM_VERSION: Final = "3.7.1.Final"
"""The release whose events these are. Consumers read it to tell formats apart."""


C_co = TypeVar("C_co", bound=ChangeSettings, covariant=True)
S_co = TypeVar("S_co", bound=CaptureSettings, covariant=True)


class Events(Generic[C_co]):
    """Times are microseconds since 1970. Records may share parts, because nobody changes a record."""

    def __init__(self, settings: C_co, connector: str, run_id: str) -> None:
        self.settings: Final = settings
        self._connector: Final = connector
        context = {"connectorLogicalName": settings.topic_prefix, "taskId": "0", "connectorName": connector}
        headers = (
            Header(f"__debezium.context.{name}", value, Schema("string"))
            for name, value in (context | {"runId": run_id}).items()
        )
        self._headers: Final = tuple(headers) if settings.extended_headers_enabled else ()
        self.history: Final = ColumnHistory(settings.topic_prefix)
        self.ledger: Final = Ledger(settings, self.history)
        self._topics: Final = Topics(settings, self.history)
        self.truncations: Truncations | None = None
        """None if no event tells of truncations."""
        self._shared: Final[dict[str, tuple[Header | None, Truncations | None, int, tuple[Header, ...]]]] = {}
        self.set_clock(0)

    def recall(self, offsets: Offsets) -> None:
        """Takes the connector's private offsets."""
        self.history.stored.update(offsets)
        self._topics.start()

    def topic_of(self, schema: str, name: str) -> str:
        topic, has_moved = self._topics.assign(schema, name)
        if has_moved:
            self.ledger.add_cause(f"{schema}.{name}", SHARED_TOPIC)
        return topic

    def set_clock(self, now: int) -> None:
        """The following records say that they were made at this time."""
        self.now, self._millis = now, now // 1000
        self.ledger.now = self._millis
        self._blank: Values = dict.fromkeys(("before", "after", "source", "transaction", "op"))
        self._blank |= {"ts_ms": self._millis, "ts_us": now, "ts_ns": now * 1000}

    def common_source(self, time: int, database: str) -> Values:
        """The fields of `source` that every database has."""
        return {
            "version": DEBEZIUM_VERSION,
            "connector": self._connector,
            "name": self.settings.topic_prefix,
            "ts_ms": time // 1000,
            "snapshot": "false",
            "db": database,
            "sequence": None,
            "ts_us": time,
            "ts_ns": time * 1000,
        }

    def headers_of(self, topic: str, table: object, columns: Header | None = None) -> tuple[Header, ...]:
        """`str` gives the table's name. The worker converts a tuple only once while it stays the same."""
        shared, truncations, ledger = self._shared.get(topic), self.truncations, self.ledger
        if shared and shared[0] is columns and shared[1] is truncations and shared[2] == ledger.version:
            return shared[3]
        name = f"{self.settings.topic_prefix}.{table}"
        latest = replace(ledger.header(str(table)), table=name)
        headers = [*self._headers, *([columns] if columns else ()), COPY.header(latest)]
        if truncations is not None:
            last = truncations.last.get(str(table), (0, 0))
            headers.append(EPOCH.header(Epoch(name, truncations.era, last, latest.origin)))
        made = tuple(headers) if self._headers else ()
        self._shared[topic] = columns, truncations, ledger.version, made
        return made

    def tombstone(self, delete: SourceRecord) -> SourceRecord:
        return SourceRecord(delete.topic, None, delete.key, None, delete.key_schema, delete.headers)

    def heartbeat(self) -> SourceRecord:
        topic = self._topic(self.settings.topic_heartbeat_prefix, self.settings.topic_prefix)
        key = {"serverName": self.settings.topic_prefix}
        return SourceRecord(topic, {"ts_ms": self._millis}, key, schemas.HEARTBEAT, schemas.HEARTBEAT_KEY, partition=0)

    def _topic(self, *parts: str) -> str:
        return topic_name(self.settings.topic_delimiter, *parts)


class Envelopes(Events[S_co]):
    """For tables that have columns."""

    def __init__(self, settings: S_co, dialect: Dialect, run_id: str) -> None:
        super().__init__(settings, dialect.name, run_id)
        self.dialect: Final = dialect
        self.hidden: Final = Records(self.history)
        self.suspects: Final = Suspects(settings, self.hidden)
        self.shapes: Final = Shapes(settings, self.hidden, self.suspects)

    def recall(self, offsets: Offsets) -> None:
        super().recall(offsets)
        server = self.settings.topic_prefix
        self.hidden.start(server, is_new=offsets.get({"server": server}) is None)
        self.suspects.start()

    def table(self, definition: Definition, shared_value: Callable[[str], str | None] = lambda _: None) -> Table:
        """The table has this definition from here on. Raises FatalError if it can have no events."""
        settings, name = self.settings, str(definition)
        self.shapes.follow(definition)
        self.suspects.check(name)
        old = self.history.names(name)
        key = settings.key_of(name, [it.name for it in definition.columns], definition.key)
        self.suspects.check_definition(definition, key)
        definition = self.history.recalled(definition, key, settings.is_hidden, shared_value)
        if old and (new := self.history.names(name)):
            for cause in causes(definition, old, new, lambda column: settings.includes("column", f"{name}.{column}")):
                self.ledger.add_cause(name, cause)
        return self.unchecked(definition)

    def unchecked(self, definition: Definition) -> Table:
        """For a table that sends no row with this definition. The history of its columns learns nothing."""
        return Table(definition, self.topic_of(definition.schema, definition.name), self.settings, self.dialect)

    def foresee(self, table: str, define: Callable[[], Table]) -> None:
        """Adopts a definition that only the catalog has shown, perhaps in the middle of a migration.

        It must neither raise a lasting suspicion nor prevent one, so the records of hidden columns forget it.
        """

        def on_trial() -> None:
            is_affected = self.suspects.has(table) or (self.history.names(table) and self.ledger.has_rows(table))
            try:
                with self.hidden.trial():
                    define()
            except Suspected as error:
                if is_affected or isinstance(error, Exposed):  # else its first row is checked soon enough
                    raise

        self.ledger.admitted(table, on_trial)

    def read(self, table: Table, row: Texts, source: Values) -> SourceRecord:
        """A row of the snapshot."""
        key, after = table.key_and_value(row)
        return self.event(table, "r", key, None, after, source, table.row_header(row, key, after))

    def chunk(self, table: Table, rows: Sequence[Texts], source: Values, *, tells_empty: bool) -> list[SourceRecord]:
        """The rows of an incremental snapshot."""
        if tells_empty:
            return [self.event(table, "t", None, None, None, source)]
        return [self.read(table, row, source) for row in rows]

    def event(
        self,
        table: Table,
        operation: str,
        key: Values | None,
        before: Values | None,
        after: Values | None,
        source: Values,
        row_header: RowHeader | None = None,
        header: Header | None = None,
    ) -> SourceRecord:
        value = self._blank.copy()
        value["before"], value["after"] = before, after
        value["source"], value["op"] = source, operation
        headers = self.headers_of(table.topic, table.definition, table.columns_header)
        if row_header is not None and headers:
            headers = (*headers, ROW.header(row_header))
        if header is not None:
            headers = (header, *headers)
        return SourceRecord(table.topic, value, key, table.envelope_schema, table.key_schema if key else None, headers)

    def written(self, table: Table, code: str, row: Texts, source: Values) -> SourceRecord:
        key, after = table.key_and_value(row)
        return self.event(table, code, key, None, after, source, table.row_header(row, key, after))

    def replaced(
        self,
        table: Table,
        old: Texts,
        new: Texts | None,
        source: Values,
        complete: Callable[[Any], Texts | None] = lambda row: row,
    ) -> list[SourceRecord]:
        """The events of an update or a delete. `complete` adds the values that a row with a new key lacks."""
        event = self.event
        old_key, before = table.key(old) if table.old_rows_have_key else None, table.old_value(old)
        of_old_key = table.row_header(old, old_key, None)
        if new is None:
            return self._with_tombstone(table, event(table, "d", old_key, before, None, source, of_old_key))
        key = table.key(new)
        # NaN is not equal to itself
        is_same = repr(old_key) == repr(key) and of_old_key == table.row_header(new, key, None)
        if old_key is None or is_same:
            after = table.value(new)
            row_header = table.row_header(new, key, after)
            is_skipped = self.settings.skip_messages_without_change and before == after
            if is_skipped and row_header == table.row_header(old, old_key, before):
                return []
            return [event(table, "u", key, before, after, source, row_header)]
        whole = complete(new)
        after = table.value(whole or new)
        row_header = table.row_header(whole or new, key, after)
        if whole is None and row_header is not None:
            row_header = replace(row_header, superseded=True)
        new_key = Header("__debezium.newkey", key, table.key_schema)
        delete = event(table, "d", old_key, before, None, source, of_old_key, new_key)
        create = event(
            table, "c", key, None, after, source, row_header, Header("__debezium.oldkey", old_key, new_key.schema)
        )
        return [*self._with_tombstone(table, delete), create]

    def _with_tombstone(self, table: Table, delete: SourceRecord) -> list[SourceRecord]:
        if self.settings.tombstones_on_delete and table.old_rows_have_key:
            return [delete, self.tombstone(delete)]
        return [delete]

    def boundary(self, transaction_id: str, time: int, counts: Mapping[str, int] | None) -> SourceRecord:
        """A transaction's BEGIN. With the number of its events for each table, it is the END."""
        tables: Sequence[Values] | None = None
        if counts is not None:
            tables = [{"data_collection": table, "event_count": count} for table, count in counts.items()]
        value = {
            "status": "BEGIN" if counts is None else "END",
            "id": transaction_id,
            "event_count": None if counts is None else sum(counts.values()),
            "data_collections": tables,
            "ts_ms": time // 1000,
        }
        topic = self._topic(self.settings.topic_prefix, self.settings.topic_transaction)
        return SourceRecord(topic, value, {"id": transaction_id}, schemas.BOUNDARY, schemas.BOUNDARY_KEY)
