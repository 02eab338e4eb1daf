"""Reads PostgreSQL's source tables for a comparison."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.connect.api import Json, Offsets
from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.originals import CapturedTables
from barnabas.connect.connectors.capture.tables import Table, Values
from barnabas.connect.connectors.postgres.catalog import Catalog, Listed
from barnabas.connect.connectors.postgres.chunks import Chunks
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes
from barnabas.connect.connectors.postgres.position import Position
from barnabas.connect.connectors.postgres.renames import Renames
from barnabas.connect.connectors.postgres.settings import PostgresSettings


class PostgresTables(CapturedTables):
    def __init__(self, settings: PostgresSettings, offsets: Offsets) -> None:
        self._envelopes: Final = Envelopes(settings, run_id="")
        super().__init__(self._envelopes, offsets)
        connection = self._connections.enter_context(Connection(settings, lambda: False))
        self._catalog: Final = Catalog(connection)
        self._reader = chunks = Chunks(connection, self._envelopes, self._adopt, lambda _: None)
        self._listed: Final = chunks.tables()

    def _adopt(self, entry: Listed, definition: Definition) -> Table:
        Renames(self._envelopes).check(self._catalog, entry.oid, definition)
        return self._envelopes.table(definition, partial(self._catalog.shared_value, entry))

    def _table(self, name: str) -> tuple[Table, Values]:
        entry, source = self._listed[name], self._envelopes.source(self._envelopes.now, None)
        return self._adopt(entry, self._catalog.define(entry)), source | {"schema": entry.schema, "table": entry.name}

    def _position(self, offset: Json) -> int | None:
        position = Position.from_offset(offset)
        return position.lsn if position.snapshot is None else None
