"""Keeps columns hidden where the log shows no rename: after a reset or a gap, and in restored or copied tables.

It compares shapes. A table's shape is the names of its columns, in order.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, TypeAlias

import msgspec

from barnabas.connect.api import FatalError
from barnabas.connect.api.context import LASTING, PRIVATE, Json
from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.history import ColumnHistory
from barnabas.connect.connectors.capture.settings import CaptureSettings, matches
from barnabas.runtime.logging import get_logger

_log: Final = get_logger("barnabas.connect.capture")

Shape: TypeAlias = Sequence[str]
_KIND: Final = "shape"
_IF_KNOWN: Final = "; hide it too, or exclude its table"
_IF_ABSENT: Final = ", which does not exist. If it was renamed, replace its old name in the settings with the new one"
_PLAIN_PATTERN: Final = re.compile(r"([\w.-]+)\.(\w+|\([\w|]+\))")
_CHOICE: Final = re.compile(r"(?!.*\\Q)([^()|]*[^()|\\])\((?:\?:)?([\w|]+)\)((?:\.\*)?\$?)")


class Shapes:
    """Its methods raise FatalError if a hidden column may have a visible name."""

    def __init__(self, settings: CaptureSettings, history: ColumnHistory) -> None:
        self._settings: Final = settings
        self._history: Final = history
        self._patterns: Final = settings.hiding_patterns()
        self._catalog: Mapping[str, Shape] = {}
        """As the connection began."""

    def look(self, catalog: Mapping[tuple[str, str], Shape], *, begins_anew: bool) -> None:
        """Takes all tables, captured or not."""
        self._catalog = {".".join(name): shape for name, shape in catalog.items()}
        captured = {".".join(name): shape for name, shape in catalog.items() if self._settings.includes_table(*name)}
        self._report(captured)
        old = self._recall_all()
        if begins_anew and not old:
            self._check_absent(captured)
        if begins_anew or not old:
            self._leap(old, captured)
            return
        for table, shape in captured.items():  # the stream has yet to check the other changes
            if table not in old and self._hidden(table, shape):
                self._keep(table, shape, is_replaced=True)

    def replace(self, table: str) -> None:
        """Another table has taken this name."""
        if self._hidden(table, shape := self._recall(table)):
            self._keep(table, shape, is_replaced=True)

    def follow(self, definition: Definition) -> None:
        """For a definition that has passed the checks of renames. It may lack unpublished columns."""
        table, shape = str(definition), [each.name for each in definition.columns]
        known = self._recall(table)
        if not (known or self._patterns):
            return
        for place, name in enumerate(known):
            if name in definition.present and name not in shape:
                shape.insert(place, name)
        if (stored := self._history.stored.get(_partition(table))) is None or stored["is_replaced"]:
            for other, old in self._recall_all().items():
                is_copy = set(old) <= {*shape, *definition.present}
                if other == table or (other not in self._catalog and _resembles(old, shape)):
                    self._check_heirs(other, old, {table: shape})
                elif is_copy:
                    self._check_heirs(other, old, {table: old})
        self._keep(table, shape)

    def check_backlog(self, definition: Definition) -> None:
        """The settings may already have followed a rename that the stream has yet to reach."""
        table, shape = str(definition), [each.name for each in definition.columns]
        lost = [f"{table}.{name}" for name in shape if name not in definition.present]
        for column in self._hidden(table, [name for name in definition.present if name not in shape]):
            self._check(f"{table}.{column}", lost)
        if not definition.present:
            for other, now in self._catalog.items():
                if _resembles(shape, now):
                    self._check_heirs(other, now, {table: shape})

    def _report(self, captured: Mapping[str, Shape]) -> None:
        hidden = [f"{table}.{name}" for table, shape in captured.items() for name in self._hidden(table, shape)]
        prefix = self._settings.topic_prefix
        _log.info("patterns hide these columns in values, but not in keys", columns=hidden, topic_prefix=prefix)
        if idle := [each for each in _choices(self._patterns) if not any(matches([each], name) for name in hidden)]:
            _log.warning(
                "patterns hide nothing, because they match no SCHEMA.TABLE.COLUMN as it is named today",
                patterns=idle,
                topic_prefix=prefix,
            )

    def _check_absent(self, captured: Mapping[str, Shape]) -> None:
        """A new connector has no shapes, but its settings may still have a name from before a rename."""
        existing = {f"{table}.{name}".lower() for table, shape in self._catalog.items() for name in shape}
        for table, column in _spelled_out(self._patterns):
            if f"{table}.{column}" not in existing:
                own = [f"{it}.{name}" for it, shape in captured.items() if it.lower() == table for name in shape]
                alike = (f"{it}.{name}" for it, shape in captured.items() for name in shape if name.lower() == column)
                self._check(f"{table}.{column}", own or alike, _IF_ABSENT)

    def _leap(self, old: Mapping[str, Shape], captured: Mapping[str, Shape]) -> None:
        changed = {table: shape for table, shape in captured.items() if old.get(table) != list(shape)}
        for table, shape in old.items():
            if self._hidden(table, shape):
                is_gone = table not in self._catalog
                heirs = {
                    other: now
                    for other, now in (captured if is_gone else changed).items()
                    if other == table or _resembles(shape, now) or (is_gone and other in changed)
                }
                self._check_heirs(table, shape, heirs)
        for table, shape in captured.items():
            self._keep(table, shape)
        outside = [shape for table, shape in self._catalog.items() if table not in captured]
        for table in old.keys() - self._catalog.keys():
            if not any(_resembles(old[table], shape) for shape in outside):  # a later filter may let that one in
                self._history.note(_partition(table), None)

    def _check_heirs(self, table: str, shape: Shape, heirs: Mapping[str, Shape]) -> None:
        for column in self._hidden(table, shape):
            names = (f"{heir}.{name}" for heir, now in heirs.items() for name in _successors(column, shape, now))
            self._check(f"{table}.{column}", names)

    def _check(self, hidden: str, names: Iterable[str], advice: str = _IF_KNOWN) -> None:
        settings, reviewed = self._settings, self._settings.column_reviewed_list
        if shown := [name for name in names if settings.reveals(hidden, name) and not matches(reviewed, name)]:
            raise FatalError(
                f"{' or '.join(shown)} may have the values of the hidden column {hidden}{advice}. "
                "If a column may be seen, add it to column.reviewed.list. "
                "If the hidden column was dropped, stop hiding it"
            )

    def _hidden(self, table: str, shape: Shape) -> Shape:
        return [name for name in shape if matches(self._patterns, f"{table}.{name}")]

    def _recall_all(self) -> dict[str, Shape]:
        noted = (partition[LASTING] for partition, _ in self._history.stored if partition.get(PRIVATE) == _KIND)
        return {table: shape for table in noted if (shape := self._recall(table))}

    def _recall(self, table: str) -> list[str]:
        stored = self._history.stored.get(_partition(table))
        return [] if stored is None else msgspec.json.decode(stored["columns"], type=list[str])

    def _keep(self, table: str, shape: Shape, *, is_replaced: bool = False) -> None:
        note = {"columns": msgspec.json.encode(shape).decode(), "is_replaced": is_replaced}
        if note != self._history.stored.get(_partition(table)):
            self._history.note(_partition(table), note)


def _partition(table: str) -> Json:
    """Without the topics' prefix, which may change along with a reset."""
    return {PRIVATE: _KIND, LASTING: table}


def _spelled_out(patterns: Iterable[str]) -> Iterator[tuple[str, str]]:
    """The tables and columns in patterns such as s.t.a and s.t.(a|b), in lower case."""
    for pattern in patterns:
        if found := _PLAIN_PATTERN.fullmatch(pattern.replace("\\.", ".").strip("^$").lower()):
            yield from ((found[1], column) for column in found[2].strip("()").split("|"))


def _choices(patterns: Iterable[str]) -> Iterator[str]:
    """Splits .*(a|b) into .*a and .*b, because one of them may be outdated."""
    for pattern in patterns:
        found = _CHOICE.fullmatch(pattern)
        yield from (found[1] + name + found[3] for name in found[2].split("|")) if found else [pattern]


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
