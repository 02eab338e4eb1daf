"""Puts rows and other news into Debezium's records."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from barnabas.connect.changes.headers import EPOCH, ROW, Epoch, RowNotes
from barnabas.connect.connectors.postgres.events import schemas
from barnabas.connect.connectors.postgres.events.definitions import Definition
from barnabas.connect.connectors.postgres.events.history import ColumnHistory, Truncations
from barnabas.connect.connectors.postgres.events.names import topic_name
from barnabas.connect.connectors.postgres.events.tables import Table, Texts, Values
from barnabas.connect.connectors.postgres.pgoutput import Note, Origin
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.connect.connectors.postgres.types.mapping import binary_codec
from barnabas.connect.data import Header, Schema, SourceRecord

DEBEZIUM_VERSION: Final = "3.7.1.Final"
"""The release whose events these are. Consumers read it to tell formats apart."""


class Envelopes:
    """Times are microseconds since 1970. Records may share parts, because nobody changes a record."""

    def __init__(self, settings: PostgresSettings, run_id: str) -> None:
        self.settings: Final = settings
        context = {"connectorLogicalName": settings.topic_prefix, "taskId": "0", "connectorName": "postgresql"}
        headers = (
            Header(f"__debezium.context.{name}", value, Schema("string"))
            for name, value in (context | {"runId": run_id}).items()
        )
        self._headers: Final = tuple(headers) if settings.extended_headers_enabled else ()
        self._content: Final = binary_codec(settings, bytes)
        self._note_schema: Final = schemas.note_schema(self._content.schema)
        self.history: Final = ColumnHistory(settings.topic_prefix)
        self.truncations: Truncations | None = None
        """None if no event tells of truncations."""
        self._shared: Final[dict[str, tuple[Header, Truncations | None, tuple[Header, ...]]]] = {}
        self.set_clock(0)

    def table(self, definition: Definition, shared_value: Callable[[str], str | None] = lambda _: None) -> Table:
        def is_hidden(column: str) -> bool:
            return self.settings.is_masked(column) or not self.settings.includes("column", column)

        return Table(self.history.recalled(definition, is_hidden, shared_value), self.settings)

    def set_clock(self, now: int) -> None:
        """The following records say that they were made at this time."""
        self.now, self._millis = now, now // 1000
        self._blank: Values = dict.fromkeys(("before", "after", "source", "transaction", "op"))
        self._blank |= {"ts_ms": self._millis, "ts_us": now, "ts_ns": now * 1000}

    def source(self, time: int, xid: int | None, origin: Origin | None = None) -> Values:
        """The part of `source` that all events of a transaction share. `located` completes it."""
        return {
            "version": DEBEZIUM_VERSION,
            "connector": "postgresql",
            "name": self.settings.topic_prefix,
            "ts_ms": time // 1000,
            "snapshot": "false",
            "db": self.settings.database_dbname,
            "sequence": None,
            "ts_us": time,
            "ts_ns": time * 1000,
            "schema": "",
            "table": "",
            "txId": xid,
            "lsn": None,
            "xmin": None,
            "origin": origin and origin.name,
            "origin_lsn": origin and origin.lsn,
        }

    def read(self, table: Table, row: Texts, source: Values) -> SourceRecord:
        """A row of the snapshot."""
        key, after = table.key_and_value(row)
        return self.event(table, "r", key, None, after, source, table.notes(row, key, after))

    def event(
        self,
        table: Table,
        operation: str,
        key: Values | None,
        before: Values | None,
        after: Values | None,
        source: Values,
        notes: RowNotes | None = None,
        header: Header | None = None,
    ) -> SourceRecord:
        value = self._blank.copy()
        value["before"], value["after"] = before, after
        value["source"], value["op"] = source, operation
        headers = self._headers and self._headers_of(table)
        if notes is not None and headers:
            headers = (*headers, ROW.header(notes))
        if header is not None:
            headers = (header, *headers)
        return SourceRecord(table.topic, value, key, table.envelope_schema, table.key_schema if key else None, headers)

    def _headers_of(self, table: Table) -> tuple[Header, ...]:
        """The worker converts a tuple only once while it stays the same."""
        shared, truncations = self._shared.get(table.topic), self.truncations
        if shared is None or shared[0] is not table.columns_header or shared[1] is not truncations:
            headers = [*self._headers, table.columns_header]
            if truncations is not None:
                last = truncations.last.get(str(table.definition), (0, 0))
                name = f"{self.settings.topic_prefix}.{table.definition}"
                headers.append(EPOCH.header(Epoch(name, truncations.era, last)))
            shared = self._shared[table.topic] = table.columns_header, truncations, tuple(headers)
        return shared[2]

    def tombstone(self, delete: SourceRecord) -> SourceRecord:
        return SourceRecord(delete.topic, None, delete.key, None, delete.key_schema, delete.headers)

    def note(self, note: Note, source: Values) -> SourceRecord:
        content: Any = note.content
        message = {"prefix": note.prefix, "content": self._content.parse(content)}
        value = {"op": "m", "ts_ms": self._millis, "source": source, "transaction": None, "message": message}
        topic = f"{self.settings.topic_prefix}.message"
        return SourceRecord(topic, value, {"prefix": note.prefix}, self._note_schema, schemas.NOTE_KEY)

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

    def heartbeat(self) -> SourceRecord:
        topic = self._topic(self.settings.topic_heartbeat_prefix, self.settings.topic_prefix)
        key = {"serverName": self.settings.topic_prefix}
        return SourceRecord(topic, {"ts_ms": self._millis}, key, schemas.HEARTBEAT, schemas.HEARTBEAT_KEY, partition=0)

    def _topic(self, *parts: str) -> str:
        return topic_name(self.settings.topic_delimiter, *parts)


def located(source: Values, table: Table | None, last_commit: int | None, lsn: int) -> Values:
    """The `source` of one event."""
    source = source.copy()
    source["lsn"] = lsn
    source["sequence"] = f'{sequence_opening(last_commit)}"{lsn}"]'
    if table is not None:
        source["schema"], source["table"] = table.definition.schema, table.definition.name
    return source


def sequence_opening(last_commit: int | None) -> str:
    """`source.sequence` up to the event's own LSN."""
    return f'["{last_commit}",' if last_commit else "[null,"
