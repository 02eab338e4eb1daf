"""Tells the ledger what DDL has done to the tables, also to those that get no rows afterwards.

A statement shows whether rows came or went. For the columns, the catalog is read. It is ahead of the binlog, so its
response counts only once the stream has come as far.
"""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.connect.connectors.capture.repair.causes import ALTERED, DROPPED, JOINED, REPLACED, Cause, Need
from barnabas.connect.connectors.mysql.cascades import Cascades
from barnabas.connect.connectors.mysql.columns import Layout
from barnabas.connect.connectors.mysql.envelopes import MysqlEnvelopes
from barnabas.connect.connectors.mysql.server import Server
from barnabas.connect.connectors.mysql.statements import Effect, Name
from barnabas.connect.connectors.mysql.tables import Tables

_RENAMED: Final = Cause("a column was renamed, or is computed anew", Need.SNAPSHOT)
_TABLES_OF_A_POLL: Final = 100


class SchemaWatcher:
    def __init__(self, server: Server, envelopes: MysqlEnvelopes) -> None:
        self._server: Final = server
        self._ledger: Final = envelopes.ledger
        self._foresee: Final = envelopes.foresee
        self._tables: Final = Tables(server.catalog, envelopes)
        self._unread: Final = {name for name in server.catalog.tables() if self._ledger.tracks(".".join(name))}
        self.cascades: Final = Cascades(server, self._unread)
        self._layouts: Final[dict[Name, Layout]] = {}
        self._end: tuple[int, int] | None = None
        """Of the binlog, just after those layouts were read."""
        self._is_due = True

    def meet(self, name: Name, effect: Effect) -> None:
        """The stream has DDL."""
        ledger, table = self._ledger, ".".join(name)
        if effect.former:
            ledger.add_cause(".".join(effect.former), DROPPED)
        if effect.moves_rows:
            cause = JOINED if effect.former else REPLACED if effect.verb == "ALTER" else DROPPED
            for each in [table] if name[1] else [it for it in ledger.known if it.startswith(table)]:
                ledger.add_cause(each, cause)
        if effect.verb == "ALTER":
            ledger.add_cause(table, ALTERED)
        if effect.changes_values:
            ledger.add_cause(table, _RENAMED)
        for outdated in (name, effect.former or name):
            self._layouts.pop(outdated, None)
        if name[1] and ledger.tracks(table) and self._server.connection.settings.includes_table(*name):
            self._unread.add(name)
            self.cascades.read(name)
        self._is_due = True

    def step(self, coordinates: tuple[int, int]) -> bool:
        """Returns whether the stream has caught up with a poll."""
        if self._end is None and (self._is_due or self._unread):
            self._poll()
        if self._end is None or coordinates < self._end:
            return False
        for layout in self._layouts.values():
            self._foresee(str(layout), partial(self._tables.define, layout))
        self._layouts.clear()
        self._end = None
        return True

    def _poll(self) -> None:
        catalog, self._is_due = self._server.catalog, False
        self._ledger.list_tables([".".join(name) for name in catalog.tables()], {})
        for name in sorted(self._unread)[:_TABLES_OF_A_POLL]:
            self._unread.remove(name)
            if layout := self._ledger.admitted(".".join(name), partial(catalog.layout, name)):
                self._layouts[name] = layout
        self._end = self._server.end().coordinates
