"""What the connector remembers of each table's past, because the server does not: its columns and its truncations."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from barnabas.connect.api import PRIVATE, Json, Offsets
from barnabas.connect.connectors.postgres.events.definitions import Definition
from barnabas.runtime.logging import get_logger

_log: Final = get_logger("barnabas.connect.postgres")


class Truncations(Struct, frozen=True):
    """It is part of the offset, so an event that comes again after a crash has the same epoch as before."""

    era: int
    last: Mapping[str, tuple[int, int]] = {}

    def after(self, table: str, place: tuple[int, int]) -> Truncations:
        return Truncations(self.era, {**self.last, table: max(place, self.last.get(table, place))})

    def to_offset(self) -> Json:
        return {"truncations": msgspec.json.encode(self).decode()}

    @staticmethod
    def from_offset(offset: Json) -> Truncations | None:
        """Raises ValueError."""
        found: Truncations | None = msgspec.json.decode(str(offset.get("truncations", "null")), type=Truncations | None)
        return found


class _Names(Struct, frozen=True):
    first: tuple[str, ...]
    added: tuple[str, ...] = ()
    dropped: tuple[str, ...] = ()
    earlier: dict[str, tuple[str, str]] = {}
    """The type and the `earlier` of added columns."""
    types: dict[str, tuple[str, int]] = {}


class ColumnHistory:
    """Each table has a private offset, which changes only with its columns."""

    def __init__(self, server: str) -> None:
        self._server: Final = server
        self.stored: Final = Offsets()
        self._news = Offsets()

    def take_news(self) -> Offsets:
        news, self._news = self._news, Offsets()
        return news

    def recalled(self, table: Definition, is_hidden: Callable[[str], bool] = lambda _: False) -> Definition:
        """With the columns that it has lost. Only those that it has gained keep their `earlier`."""
        partition = {"server": self._server, PRIVATE: f"columns of {table}"}
        names = tuple(column.name for column in table.columns)
        stored = self.stored.get(partition)
        old = _Names(names) if stored is None else msgspec.json.decode(stored["names"], type=_Names)
        seen = (*old.first, *old.added)
        dropped = tuple(name for name in seen if name not in names and name not in table.present)
        added = (*old.added, *(name for name in names if name not in seen))
        earlier = {name: each for name, each in old.earlier.items() if name not in dropped}
        for each in table.columns:
            if each.name in added and each.earlier is not None:
                earlier[each.name] = each.type.label, each.earlier
        public = {name: each for name, each in earlier.items() if not is_hidden(f"{table}.{name}")}
        types = {each.name: (each.type.label, (each.type.item or each.type).modifier) for each in table.columns}
        new = _Names(old.first, added, dropped, public, types)
        if stored is None or new != old:
            for offsets in (self.stored, self._news):
                offsets.set(partition, {"names": msgspec.json.encode(new).decode()})
            _warn_of_older_rows(table, old, new)
        texts = {(name, label): text for name, (label, text) in earlier.items()}
        columns = tuple(replace(each, earlier=texts.get((each.name, each.type.label))) for each in table.columns)
        return replace(table, columns=columns, dropped=dropped)


def _warn_of_older_rows(table: Definition, old: _Names, new: _Names) -> None:
    may_be_renamed = bool(set(new.dropped) - set(old.dropped))
    for column in table.columns:
        is_unexplained = column.name in new.added and column.name not in old.added and column.earlier is None
        if column.name in old.dropped or (is_unexplained and (may_be_renamed or column.default or column.is_required)):
            _log.warning(
                "no event tells what older rows have in a new or renamed column; update them to complete a copy",
                column=f"{table}.{column.name}",
            )
        elif old.types.get(column.name) not in (None, new.types[column.name]):
            _log.warning(
                "a column has a new type, and no event tells the older rows' new values; update them in the source",
                column=f"{table}.{column.name}",
            )
