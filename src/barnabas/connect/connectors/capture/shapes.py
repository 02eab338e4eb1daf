"""Keeps columns hidden when a connector begins anew, and so has missed the renames. Pure.

The database may have been restored meanwhile. So only the names of each table's columns count, and their order.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, TypeAlias

import msgspec

from barnabas.connect.api import FatalError
from barnabas.connect.api.context import LASTING, PRIVATE, Json
from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.history import ColumnHistory
from barnabas.connect.connectors.capture.settings import CaptureSettings, matches

Shape: TypeAlias = Sequence[str]
_KIND: Final = "shape"


class Shapes:
    def __init__(self, settings: CaptureSettings, history: ColumnHistory) -> None:
        self._settings: Final = settings
        self._history: Final = history
        self._patterns: Final = settings.hiding_patterns()

    def follow(self, table: Definition) -> None:
        """For a definition that has passed the checks of renames. It may lack unpublished columns."""
        shape, known = [each.name for each in table.columns], self._recall(str(table))
        for place, name in enumerate(known):
            if name in table.present and name not in shape:
                shape.insert(place, name)
        if known or self._patterns:
            self._keep(str(table), shape)

    def look(self, catalog: Mapping[tuple[str, str], Shape], *, begins_anew: bool) -> None:
        """Takes all tables, captured or not. Raises FatalError if a hidden column may have a visible name now."""
        now = {".".join(name): shape for name, shape in catalog.items()}
        captured = {".".join(name): shape for name, shape in catalog.items() if self._settings.includes_table(*name)}
        noted = (partition[LASTING] for partition, _ in self._history.stored if partition.get(PRIVATE) == _KIND)
        old = {table: shape for table in noted if (shape := self._recall(table))}
        changed = {table: shape for table, shape in captured.items() if old.get(table) != list(shape)}
        if not begins_anew:  # the stream has yet to check the changes
            for table, shape in changed.items():
                if table not in old and self._hidden(table, shape):
                    self._keep(table, shape)
            return
        for table, shape in old.items():
            if hidden := self._hidden(table, shape):
                is_gone = table not in now
                heirs = {
                    other: each
                    for other, each in (captured if is_gone else changed).items()
                    if other == table or _resembles(shape, each) or (is_gone and other in changed)
                }
                self._check(table, shape, hidden, heirs)
        for table, shape in changed.items():
            self._keep(table, shape)
        for table in old.keys() - now.keys():
            self._history.note(_partition(table), None)

    def _check(self, table: str, shape: Shape, hidden: Shape, heirs: Mapping[str, Shape]) -> None:
        settings = self._settings
        for column in hidden:
            old = f"{table}.{column}"
            for new in (f"{heir}.{name}" for heir, now in heirs.items() for name in _successors(column, shape, now)):
                if settings.reveals(old, new) and not matches(settings.column_reviewed_list, new):
                    raise FatalError(
                        f"The connector begins anew, and {new} may have the values of the hidden column {old}; "
                        "hide it too. If it may be seen, add it to column.reviewed.list, or stop hiding the old name"
                    )

    def _hidden(self, table: str, shape: Shape) -> Shape:
        return [name for name in shape if matches(self._patterns, f"{table}.{name}")]

    def _recall(self, table: str) -> list[str]:
        stored = self._history.stored.get(_partition(table))
        return [] if stored is None else msgspec.json.decode(stored["columns"], type=list[str])

    def _keep(self, table: str, shape: Shape) -> None:
        if list(shape) != self._recall(table):
            self._history.note(_partition(table), {"columns": msgspec.json.encode(shape).decode()})


def _partition(table: str) -> Json:
    """Without the topics' prefix, which may change along with a reset."""
    return {PRIVATE: _KIND, LASTING: table}


def _resembles(old: Shape, now: Shape) -> bool:
    return len(set(old) & set(now)) * 2 > len(old)


def _successors(column: str, old: Shape, now: Shape) -> list[str]:
    """The names that the column may have now."""
    new = [name for name in now if name not in old]
    if column in now:
        was_before, is_before = old[: old.index(column)], now[: now.index(column)]
        passed = [name for name in now if name in old and (name in was_before) != (name in is_before)]
        may_be_another = passed or set(new) & set(is_before)
        return [column, *new, *passed] if may_be_another else [column]
    # It may also have taken the name of a column that was dropped or renamed.
    moved = [name for place, name in enumerate(now) if name in old and old.index(name) != place]
    return [*new, *moved] if new else list(now)
