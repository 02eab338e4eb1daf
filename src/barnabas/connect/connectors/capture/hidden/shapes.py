"""Keeps columns hidden where the log shows no rename: after a reset or a gap, and in restored or copied tables.

It compares shapes. For a table that it has not seen yet, a connector uses the shapes that other
connectors have recorded in the same database. So replacing it loses no old name.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from typing import Final

from barnabas.connect.api.context import Offsets
from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.hidden.legacy import DATABASE, Legacy, database_offset, resembles
from barnabas.connect.connectors.capture.hidden.records import Records, Shape
from barnabas.connect.connectors.capture.hidden.suspects import Suspects
from barnabas.connect.connectors.capture.settings import CaptureSettings, matches
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)

_TABLES_IN_A_WARNING: Final = 50
_IF_KNOWN: Final = "the hidden column {}; hide it too, or exclude its table"
_IF_ABSENT: Final = (
    "the hidden column {}, which does not exist. Write SCHEMA.TABLE.COLUMN. "
    "If it was renamed, replace its old name in the settings with the new one"
)
_IF_FOREIGN: Final = "a hidden column that a connector with another login has noted; hide it too, or exclude its table"
_PLAIN_PATTERN: Final = re.compile(r"([\w.-]+)\.(\w+|\([\w|]+\))")
_CHOICE: Final = re.compile(r"(?!.*\\Q)([^()|]*[^()|\\])\((?:\?:)?([\w|]+)\)((?:\.\*)?\$?)")


class Shapes:
    """Its methods record a suspect if a hidden column may have a visible name."""

    def __init__(self, settings: CaptureSettings, records: Records, suspects: Suspects) -> None:
        self._suspects: Final = suspects
        self._settings: Final = settings
        self._records: Final = records
        self._patterns: Final = settings.hiding_patterns()
        self._catalog: Mapping[str, Shape] = {}
        """As the connection began."""
        self.offsets_of_others: Sequence[Offsets] = ()
        self._legacies: Sequence[Legacy] = ()

    def reconcile(
        self, catalog: Mapping[tuple[str, str], Shape], database: Sequence[str], *, begins_anew: bool, login: str = ""
    ) -> None:
        """Takes all tables, captured or not, and the database's names. `login` counts if it limits the catalog."""
        self._catalog = {".".join(name): shape for name, shape in catalog.items()}
        captured = {".".join(name): shape for name, shape in catalog.items() if self._settings.includes_table(*name)}
        old = self._recall_all()
        self._report(captured, is_first=not old)
        if begins_anew and not old:
            self._check_absent(captured)
        self._records.store(DATABASE, own := database_offset(database, login))
        self._legacies = [Legacy(each, own, self._settings, self._catalog) for each in self.offsets_of_others]
        for legacy in self._legacies if begins_anew else ():
            for table, each in legacy.suspects:
                if table not in old:
                    advice = _IF_KNOWN if legacy.sees_the_same else _IF_FOREIGN
                    self._suspects.add(each.hidden, table, [each.column], advice)
        for table, shape in captured.items():
            if table not in old:
                self._check_inherited(table, shape, begins_anew=begins_anew)
        for table, shape in self._records.formers() if begins_anew else ():
            if table in captured:
                self._check_heirs(table, shape, {table: captured[table]})
        for table in old.keys() - captured.keys():  # the stream passes over its renames
            self.replace(table)
        if begins_anew or not old:
            self._leap(old, captured)
            return
        for table, shape in captured.items():  # the stream has yet to check the other changes
            if table not in old and self._hidden(table, shape):
                self._keep(table, shape, is_replaced=True)

    def replace(self, table: str) -> None:
        """Another table has taken this name, or may do so unseen."""
        if self._hidden(table, shape := self._recall(table)):
            self._keep(table, shape, is_replaced=True)

    def rename(self, former: str, table: str, renamed: Mapping[str, str]) -> None:
        """DDL has given the table or its columns new names. A table that waits may bring no row to show them."""
        names = {each.column: each.column for each in self._records.of(former).suspects} | {**renamed}
        for old, new in names.items():
            self._suspects.add(f"{former}.{old}", table, [new])
        if self._suspects.has(table) and (shape := self._recall(former)):
            lowered = {old.lower(): new for old, new in renamed.items()}
            is_replaced = former != table or self._records.of(table).is_replaced
            self._keep(table, [lowered.get(name.lower(), name) for name in shape], is_replaced=is_replaced)

    def follow(self, definition: Definition) -> None:
        """For a definition that has passed the checks of renames. It may lack unpublished columns."""
        table, shape = str(definition), [each.name for each in definition.columns]
        known = self._recall(table)
        if not (known or self._patterns):
            return
        for index, name in enumerate(known):
            if name in definition.present and name not in shape:
                shape.insert(index, name)
        if not known or self._records.of(table).is_replaced:
            for other, old in self._recall_all().items():
                if other == table or (other not in self._catalog and resembles(old, shape)):
                    self._check_heirs(other, old, {table: shape})
                elif set(old) <= {*shape, *definition.present}:
                    self._check_heirs(other, old, {table: old})
            if not known:
                self._check_inherited(table, definition.present or shape, begins_anew=False)
        self._keep(table, shape)

    def check_backlog(self, definition: Definition) -> None:
        """The settings may already have followed a rename that the stream has yet to reach."""
        table, shape = str(definition), [each.name for each in definition.columns]
        lost = [name for name in shape if name not in definition.present]
        for column in self._hidden(table, [name for name in definition.present if name not in shape]):
            self._suspects.add(f"{table}.{column}", table, lost, _IF_KNOWN)
        if not definition.present:
            for other, now in self._catalog.items():
                if resembles(shape, now):
                    self._check_heirs(other, now, {table: shape})

    def check_order(self, table: str, shape: Shape, added: Container[str]) -> None:
        """A session may keep a rename out of the log. `added` are in lower case."""
        old = self._recall(table)
        for was, now in zip(old, shape, strict=False):
            if was not in shape and now not in old and now.lower() not in added:
                self._suspects.add(f"{table}.{was}", table, [now], _IF_KNOWN)

    def check_relatives(self, definition: Definition, relatives: Iterable[str]) -> None:
        """For the tables that show the same rows, such as a partition's parent."""
        shape = [each.name for each in definition.columns]
        for other in relatives:
            self._check_heirs(other, shape, {str(definition): shape})

    def _check_inherited(self, table: str, shape: Shape, *, begins_anew: bool) -> None:
        """A likeness to another connector's table is too little to stop a connector that is under way."""
        for legacy in self._legacies:
            advice = _IF_KNOWN if legacy.sees_the_same else _IF_FOREIGN
            for old in legacy.shapes.get(table, ()):
                self._check_heirs(table, old, {table: shape}, advice)
            for other, old, now in legacy.origins(table, shape) if begins_anew else ():
                self._check_heirs(other, old, {table: now}, advice)

    def _report(self, captured: Mapping[str, Shape], *, is_first: bool) -> None:
        columns = (f"{table}.{name}" for table, shape in captured.items() for name in shape)
        hidden = [each for each in columns if matches(self._patterns, each)]
        prefix = self._settings.topic_prefix
        _log.info("patterns hide these columns in values, but not in keys", columns=hidden, topic_prefix=prefix)
        if idle := [each for each in _choices(self._patterns) if not any(matches([each], name) for name in hidden)]:
            _log.warning(
                "patterns hide nothing, because they match no SCHEMA.TABLE.COLUMN as it is named today",
                patterns=idle,
                topic_prefix=prefix,
            )
        tables = list(captured) if is_first else []
        for start in range(0, len(tables), _TABLES_IN_A_WARNING):
            shown = {
                table: [name for name in captured[table] if not self._settings.is_hidden(f"{table}.{name}")]
                for table in tables[start : start + _TABLES_IN_A_WARNING]
            }
            text = "these columns are sent as they are; check that none is a hidden column under a new name"
            _log.warning(text, columns=shown, topic_prefix=prefix)

    def _check_absent(self, captured: Mapping[str, Shape]) -> None:
        """A new connector has no shapes, but its settings may still have a name from before a rename."""
        existing = {f"{table}.{name}".lower() for table, shape in self._catalog.items() for name in shape}
        for table, column in _spelled_out(self._patterns):
            if f"{table}.{column}" not in existing:
                own = [(it, name) for it, shape in captured.items() if it.lower() == table for name in shape]
                alike = ((it, name) for it, shape in captured.items() for name in shape if name.lower() == column)
                for heir, name in own or alike:
                    self._suspects.add(f"{table}.{column}", heir, [name], _IF_ABSENT)

    def _leap(self, old: Mapping[str, Shape], captured: Mapping[str, Shape]) -> None:
        changed = {table: shape for table, shape in captured.items() if old.get(table) != list(shape)}
        for table, shape in old.items():
            if self._hidden(table, shape):
                is_gone = table not in self._catalog
                heirs = {
                    other: now
                    for other, now in (captured if is_gone else changed).items()
                    if other == table or resembles(shape, now) or (is_gone and other in changed)
                }
                self._check_heirs(table, shape, heirs)
        for table, shape in captured.items():
            self._keep(table, shape)
        outside = [shape for table, shape in self._catalog.items() if table not in captured]
        for table in old.keys() - self._catalog.keys():
            if not any(resembles(old[table], shape) for shape in outside):  # a later filter may let that one in
                if any(resembles(old[table], now) and self._hidden(other, now) for other, now in captured.items()):
                    self._records.keep_former(table, old[table])
                self._records.change(table, shape=())

    def _check_heirs(self, table: str, shape: Shape, heirs: Mapping[str, Shape], advice: str = _IF_KNOWN) -> None:
        for column in self._hidden(table, shape):
            for heir, now in heirs.items():
                self._suspects.add(f"{table}.{column}", heir, _successors(column, shape, now), advice)

    def _hidden(self, table: str, shape: Shape) -> Shape:
        columns = {name: f"{table}.{name}" for name in shape}
        return [name for name, it in columns.items() if matches(self._patterns, it) or self._suspects.named(it)]

    def _recall_all(self) -> dict[str, Shape]:
        return {table: list(record.shape) for table, record in self._records.all.items() if record.shape}

    def _recall(self, table: str) -> list[str]:
        return list(self._records.of(table).shape)

    def _keep(self, table: str, shape: Shape, *, is_replaced: bool = False) -> None:
        old = self._recall(table)
        hidden, kept = self._hidden(table, shape), [name for name in old if name in shape]
        is_swapped = kept != [name for name in shape if name in old]
        if hidden and (is_swapped or (kept != old and not set(hidden) <= set(old))):
            self._records.keep_former(table, old)
        self._records.change(table, shape=shape, is_replaced=is_replaced, hides=bool(hidden))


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


def _successors(column: str, old: Shape, now: Shape) -> list[str]:
    """The names that the column may have now."""
    new = [name for name in now if name not in old]
    if column in now:
        was_before, is_before = old[: old.index(column)], now[: now.index(column)]
        passed = [name for name in now if name in old and (name in was_before) != (name in is_before)]
        may_be_another = passed or set(new) & set(is_before)
        return [column, *new, *passed] if may_be_another else [column]
    # It may also have taken the name of a column that was dropped or renamed.
    moved = [name for index, name in enumerate(now) if name in old and old.index(name) != index]
    return [*new, *moved] if new else list(now)
