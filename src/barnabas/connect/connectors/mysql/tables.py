"""Joins what the binlog, the catalog and the DDL tell of a table.

The binlog is right about names, types and keys. The catalog may be ahead of it, and only adds defaults and MariaDB's
own types. A private offset keeps those types, and what ALTER TABLE gave the older rows of a new column.
"""

from __future__ import annotations

import re
from functools import partial
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from barnabas.connect.api import PRIVATE, Json
from barnabas.connect.connectors.capture.definitions import Column, Definition
from barnabas.connect.connectors.capture.settings import matches
from barnabas.connect.connectors.capture.tables import Table
from barnabas.connect.connectors.mysql.binlog.cells import Cell
from barnabas.connect.connectors.mysql.binlog.rows import TableMap
from barnabas.connect.connectors.mysql.catalog import Catalog
from barnabas.connect.connectors.mysql.columns import DISGUISED, Layout, Stored
from barnabas.connect.connectors.mysql.dialect import column_type, constant_text
from barnabas.connect.connectors.mysql.envelopes import MysqlEnvelopes
from barnabas.connect.connectors.mysql.statements import Effect, Name
from barnabas.runtime.logging import get_logger

_INTERNAL: Final = re.compile(r"DB_ROW_HASH_\d+|!hidden!.*")
"""The columns that the servers add at the end for some indexes."""

_SEQUENCE: Final = ("next_not_cached_value", "minimum_value", "maximum_value", "start_value", "increment")
"""MariaDB logs a sequence as a table whose columns begin with these."""
_SHADOW: Final = re.compile(r"_(.+)_(?:gho|del|new|old)")
"""The copies that gh-ost and pt-online-schema-change make."""
_log: Final = get_logger(__name__)


class _ColumnHistory(Struct, frozen=True):
    types: dict[str, str] = {}
    """Of the columns that MariaDB's binlog calls binary."""
    added: dict[str, str | None] = {}
    """As in `Effect`, since the table's last row."""
    births: dict[str, int] = {}
    """The position in the binlog at which a column was added."""
    filled: int = 0
    """The last of those for a column that got values."""


class Mapped(Struct, frozen=True):
    layout: Layout
    table: Table | None
    """None if it sends no events."""
    cells: list[Cell]


class Tables:
    def __init__(self, catalog: Catalog, envelopes: MysqlEnvelopes) -> None:
        self.catalog: Final = catalog
        self._envelopes: Final = envelopes
        self._settings: Final = envelopes.settings
        self._mapped: Final[dict[bytes, Mapped]] = {}

    def mapped(self, table_map: bytes) -> Mapped:
        description = table_map[8:]
        if (found := self._mapped.get(description)) is None:
            parsed = TableMap(table_map, self.catalog, is_mariadb=self.catalog.connection.is_mariadb)
            if tuple(each.name for each in parsed.layout.columns[: len(_SEQUENCE)]) != _SEQUENCE:
                found = self._envelopes.ledger.admitted(str(parsed.layout), partial(self._map, parsed))
            found = self._mapped[description] = found or Mapped(parsed.layout, None, [])
        return found

    def _map(self, parsed: TableMap) -> Mapped:
        layout = self._completed(parsed.layout)
        self._envelopes.shapes.check_backlog(self._definition(layout, _ColumnHistory()))
        table, has_signals = self.define(layout), str(layout) == self._settings.signal_table
        cells = [
            parsed.cell(at, each.type, is_used=has_signals or table.uses(at)) for at, each in enumerate(layout.columns)
        ]
        return Mapped(layout, table, cells)

    def named(self, name: Name) -> Table:
        """For an event without a row. The catalog may be ahead, so the history must not learn from it."""
        for each in self._mapped.values():
            if each.table is not None and (each.layout.database, each.layout.name) == name:
                return each.table
        layout = self.catalog.layout(name) or Layout(*name, (), ())
        return self._envelopes.unchecked(self._definition(layout, _ColumnHistory()))

    def define(self, layout: Layout) -> Table:
        name = layout.database, layout.name
        history, suspects, records = self._history_of(name), self._envelopes.suspects, self._envelopes.hidden
        types = {each.name: each.type for each in layout.columns if each.type in ("binary", "vector", *DISGUISED)}
        shadowed = _SHADOW.fullmatch(layout.name)
        for origin in (*records.of(str(layout)).origins, *([f"{layout.database}.{shadowed[1]}"] if shadowed else ())):
            for each in layout.columns:
                # An old name that column.include.list lacks does not count: the list may have followed the rename.
                if matches(self._settings.hiding_patterns(), old := f"{origin}.{each.name}") or suspects.named(old):
                    suspects.add(old, str(layout), [each.name])
        self._envelopes.shapes.check_order(str(layout), [each.name for each in layout.columns], history.births)
        if self._settings.column_include_list:
            names = dict.fromkeys((*records.of(str(layout)).unlisted, *(each.name for each in layout.columns)))
            unlisted = tuple(each for each in names if self._settings.is_hidden(f"{layout}.{each}"))
            records.change(str(layout), unlisted=unlisted)
        self._keep(name, replace(history, types=types, added={}))
        return self._envelopes.table(self._definition(layout, history))

    def changed(self, name: Name, effect: Effect, position: int) -> None:
        for description, each in list(self._mapped.items()):
            if (each.layout.database, name[1] and each.layout.name) in (name, effect.former):
                del self._mapped[description]
        if effect.verb == "CREATE" or effect.former:
            self._envelopes.shapes.replace(".".join(name))
        history = _ColumnHistory() if effect.verb == "DROP" else self._history_of(effect.former or name)
        births = history.births | dict.fromkeys(effect.added, position)
        filled = position if any(effect.added.values()) else history.filled
        self._keep(name, _ColumnHistory(history.types, history.added | effect.added, births, filled))
        records, table, former = self._envelopes.hidden, ".".join(name), ".".join(effect.former or name)
        if effect.former and self._settings.column_include_list and not _SHADOW.fullmatch(effect.former[1]):
            for column in records.of(former).unlisted:
                self._envelopes.suspects.add(f"{former}.{column}", table, [column])
        if effect.former or effect.verb == "DROP":
            records.change(table, origins=tuple(sorted({*records.of(former).origins, former})) if effect.former else ())
        self._envelopes.shapes.rename(former, table, effect.renamed)

    def _definition(self, layout: Layout, history: _ColumnHistory) -> Definition:
        def column(stored: Stored) -> Column:
            name, default = stored.name.lower(), stored.default
            if default and default[0] == "'":
                default = "()" if (text := constant_text(stored, default)) is None else f"'{text}"
            # The constant of a timestamp was in the time zone of another session.
            earlier = None if stored.type == "timestamp" else constant_text(stored, history.added.get(name))
            kind, number = column_type(stored, str(layout), self._settings), history.births.get(name, 1)
            # The server fills nulls, cuts trailing blanks, and pads with zeros.
            traits = {"NOT NULL": stored.is_required, "char": stored.type == "char"}
            traits[f"binary({stored.length})"] = stored.type == "binary"
            plain = Column(stored.name, kind, stored.is_required, default, in_identity=True, earlier=earlier)
            return replace(plain, number=number, traits=tuple(filter(traits.get, traits)))

        columns = list(layout.columns)
        while columns and _INTERNAL.fullmatch(columns[-1].name):
            columns.pop()
        generated = tuple(each.name for each in columns if each.is_generated)
        return Definition(
            layout.database,
            layout.name,
            tuple(map(column, columns)),
            layout.key,
            generated=generated,
            inputs=tuple(
                (made.name, of.name)
                for made in columns
                if made.inputs
                for of in columns
                if of.name.lower() in made.inputs
            ),
            present=layout.present,
            file=history.filled,
        )

    def _completed(self, logged: Layout) -> Layout:
        name = logged.database, logged.name
        if (layout := self.catalog.layout(name)) is None:
            _log.warning("a table is gone, or the user lacks SELECT and no snapshot has read it", table=str(logged))
        present, known = {each.name: each for each in layout.columns} if layout else {}, self._history_of(name).types
        columns = []
        for each in logged.columns:
            now, kind = present.get(each.name), each.type
            if kind == "binary" and each.length in (4, 16) and self.catalog.connection.is_mariadb:
                possible = ["binary", *(kind for kind, (size, _) in DISGUISED.items() if size == each.length)]
                found = [kind for kind in (now.type if now else "", known.get(each.name, "")) if kind in possible]
                if not found:
                    _log.warning(
                        "a column that is gone comes as bytes, even if it was a UUID or an address",
                        column=f"{logged}.{each.name}",
                    )
                kind = found[0] if found else kind
            elif kind == "varbinary" and (now.type if now else known.get(each.name)) == "vector":
                kind = "vector" if self.catalog.connection.is_mariadb else kind
            extras = {"default": now.default, "is_generated": now.is_generated} if now and now.type == kind else {}
            columns.append(replace(each, type=kind, inputs=now.inputs if now else (), **extras))
        return replace(logged, columns=tuple(columns), present=tuple(present))

    def _partition(self, table: Name) -> Json:
        return {"server": self._settings.topic_prefix, PRIVATE: f"notes on {'.'.join(table)}"}

    def _history_of(self, table: Name) -> _ColumnHistory:
        stored = self._envelopes.history.stored.get(self._partition(table))
        return _ColumnHistory() if stored is None else msgspec.json.decode(stored["notes"], type=_ColumnHistory)

    def _keep(self, table: Name, history: _ColumnHistory) -> None:
        if history != self._history_of(table):
            self._envelopes.history.store(self._partition(table), {"notes": msgspec.json.encode(history).decode()})
