"""Reads the source tables of MySQL and MariaDB for a comparison."""

from __future__ import annotations

from typing import ClassVar, Final, cast

from barnabas.connect.api import Json, Offsets
from barnabas.connect.api.comparison import Incomparable
from barnabas.connect.connectors.capture.incremental.merge import Chunk
from barnabas.connect.connectors.capture.originals import CapturedTables
from barnabas.connect.connectors.capture.tables import Table, Values
from barnabas.connect.connectors.mysql.chunks import Chunks, Visible
from barnabas.connect.connectors.mysql.connection import Connection
from barnabas.connect.connectors.mysql.dialect import MariadbDialect, MysqlDialect
from barnabas.connect.connectors.mysql.envelopes import MysqlEnvelopes
from barnabas.connect.connectors.mysql.position import Position
from barnabas.connect.connectors.mysql.server import Server
from barnabas.connect.connectors.mysql.settings import MysqlSettings
from barnabas.connect.connectors.mysql.stream import Stream
from barnabas.connect.connectors.mysql.tables import Tables


class MysqlTables(CapturedTables):
    _dialect: ClassVar[type[MysqlDialect]] = MysqlDialect
    _quote = "`"

    def __init__(self, settings: MysqlSettings, offsets: Offsets) -> None:
        self._envelopes: Final = MysqlEnvelopes(settings, self._dialect(settings), "")
        super().__init__(self._envelopes, offsets)
        self._server: Final = Server(self._connections.enter_context(Connection(settings, lambda: False)))
        self._reader = chunks = Chunks(self._server, self._envelopes, cast("Stream", None))  # only `writers` needs it
        self._names: Final = chunks.tables()

    def _table(self, name: str) -> tuple[Table, Values]:
        catalog, envelopes = self._server.catalog, self._envelopes
        if (layout := catalog.layout(self._names[name])) is None:
            raise Incomparable("it is no longer captured")
        return Tables(catalog, envelopes).define(layout), envelopes.source(envelopes.now, self._names[name], "", 0)

    def _view_after(self, chunk: Chunk) -> Visible:
        """MySQL's chunks may show more than their own view says."""
        return Visible(self._server.end().coordinates)

    def _position(self, offset: Json) -> tuple[int, int] | None:
        position = Position.from_offset(offset)
        return position.coordinates if position.snapshot is None else None


class MariadbTables(MysqlTables):
    _dialect = MariadbDialect
