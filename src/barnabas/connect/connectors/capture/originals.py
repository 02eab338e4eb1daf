"""Reads source tables for a comparison, in chunks and with the connector's own masks."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator
from contextlib import ExitStack
from typing import ClassVar, Final

from msgspec.structs import replace

from barnabas.connect.api import Json, Offsets
from barnabas.connect.api.comparison import Incomparable
from barnabas.connect.connectors.capture.envelopes import Envelopes
from barnabas.connect.connectors.capture.history import ColumnHistory
from barnabas.connect.connectors.capture.incremental.merge import Chunk, View
from barnabas.connect.connectors.capture.incremental.snapshots import Reader
from barnabas.connect.connectors.capture.incremental.state import Job, Refused, State
from barnabas.connect.connectors.capture.repair.ledger import Ledger
from barnabas.connect.connectors.capture.settings import CaptureSettings, matches
from barnabas.connect.connectors.capture.tables import Table, Values
from barnabas.connect.data import Schema, SourceRecord

_OF_THE_TABLE: Final = ("version", "connector", "name", "db", "schema", "table")
"""The fields of `source` that all of a table's events share."""
_STEPS: Final = {"int32": 1, "int64": 10**12}
_PLAIN_TYPES: Final = ("int2", "int4", "int8", "text", "varchar", "bpchar", "uuid")
"""An event has their values as a filter would spell them."""


class CapturedTables:
    """It has a copy of the connector's private offsets, so nothing that it learns reaches the connector."""

    _quote: ClassVar[str] = '"'
    _reader: Reader
    _last_view: View | None = None

    def __init__(self, envelopes: Envelopes[CaptureSettings], offsets: Offsets) -> None:
        self._shared: Final = envelopes
        self._connections: Final = ExitStack()
        envelopes.recall(offsets)
        envelopes.set_clock(time.time_ns() // 1000)
        self._plain: Collection[str] = ()
        """The columns of the last chunk that a filter can name."""
        history = ColumnHistory(envelopes.settings.topic_prefix)
        history.stored.update(offsets)
        self._ledger: Final = Ledger(envelopes.settings, history)
        """Apart from that of the envelopes, which must add no header."""
        self._ledger.start("", is_new=_offset_in(offsets, envelopes.settings) is None, keeps_rows=True)

    @staticmethod
    def signals_heard(settings: CaptureSettings, offsets: Offsets) -> dict[str, bool]:
        """The ids of the latest signals, and whether each one's snapshots have ended."""
        state = State.from_offset(_offset_in(offsets, settings) or {})
        return {signal: all(job.signal != signal for job in state.jobs) for signal in state.reports}

    def _table(self, name: str) -> tuple[Table, Values]:
        """With the `source` of its events."""
        raise NotImplementedError

    def _position(self, offset: Json) -> object | None:
        """None during the first snapshot."""
        raise NotImplementedError

    def _view_after(self, chunk: Chunk) -> View:
        return chunk.view

    def close(self) -> None:
        self._connections.close()

    def tables(self) -> Collection[str]:
        return self._reader.tables()

    def size(self, table: str) -> int:
        return self._reader.size(table)

    def blank(self, table: str) -> SourceRecord:
        defined, source = self._table(table)
        key, row = defined.fillers()
        return self._shared.event(defined, "r", key, None, row, source)

    def twin(self, record: SourceRecord) -> SourceRecord:
        def other(values: Values, schema: Schema) -> Values:
            kinds = {name: field.type for name, field in schema.fields.items() if name not in _OF_THE_TABLE}
            numbers = {name: (values[name] or 0) + _STEPS[kind] for name, kind in kinds.items() if kind in _STEPS}
            return values | numbers | {name: "false" for name, kind in kinds.items() if kind == "string"}

        twin, schema = record.copy(), record.value_schema
        assert schema is not None
        source = other(record.value["source"], schema.fields["source"])
        twin.value = other(record.value, schema) | {"op": "u", "source": source}
        return twin

    def chunks(self, table: str) -> Iterator[list[SourceRecord]]:
        job, first = Job("", table), None
        while True:
            try:
                chunk = self._reader.read(job)
            except Refused as refusal:
                raise Incomparable(str(refusal).removesuffix(", or name a surrogate-key")) from None
            if chunk is None:  # the table is locked
                time.sleep(0.2)
                yield []
                continue
            columns = [(each.name, each.type) for each in chunk.definition.columns]
            if columns != (first := first or columns) or (job.cursor and chunk.begins):
                raise Incomparable("the source's table was altered meanwhile; try again")
            self._reader.adopt(chunk)
            self._plain = {name for name, kind in columns if kind.name in _PLAIN_TYPES and not {*name} & {*'"`'}}
            yield self._reader.records(chunk, tells_empty=False)
            if chunk.cursor is None:
                self._last_view = self._view_after(chunk)
                return
            job = replace(job, cursor=chunk.cursor)

    def condition(self, record: SourceRecord) -> str | None:
        key, quote = record.key or {}, self._quote
        if not key or any(name not in self._plain or not _is_plain(value) for name, value in key.items()):
            return None
        return f"({' AND '.join(f'{quote}{name}{quote} = {_literal(value)}' for name, value in key.items())})"

    def repair_limit(self, table: str) -> int | None:
        repairs = self._ledger.mode == "repair" and self._ledger.tracks(table)
        return self._shared.settings.table_repair_max_rows if repairs else None

    def why_partial(self, table: str) -> str:
        settings = self._shared.settings
        if settings.snapshot_mode == "initial_only" or not settings.takes_snapshots:
            return f"its source has snapshot.mode={settings.snapshot_mode}"
        if (only := settings.snapshot_include_collection_list) and not matches(only, table):
            return "its source's snapshot.include.collection.list leaves it out"
        return "its source skips inserts or updates" if {"c", "u"} & {*settings.skipped_operations} else ""

    def has_sent_all(self, offsets: Offsets) -> bool:
        settings = self._shared.settings
        if self._last_view is None:
            return True
        offset = _offset_in(offsets, settings)
        if offset is None or (position := self._position(offset)) is None:
            return False
        return settings.snapshot_mode == "initial_only" or self._last_view.ends_by(position)


def _offset_in(offsets: Offsets, settings: CaptureSettings) -> Json | None:
    return offsets.get({"server": settings.topic_prefix})


def _is_plain(value: object) -> bool:
    return isinstance(value, int) or (isinstance(value, str) and value.isprintable() and "\\" not in value)


def _literal(value: object) -> str:
    return "'{}'".format(value.replace("'", "''")) if isinstance(value, str) else str(value)
