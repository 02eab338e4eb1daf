"""The visible columns that may have the values of a hidden one. Pure.

A table with such a column sends nothing until the settings hide or approve it. Meanwhile the stream goes on, so a
suspect counts as hidden itself: its new names and its copies are suspects too.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from barnabas.connect.api import FatalError
from barnabas.connect.connectors.capture.definitions import Definition
from barnabas.connect.connectors.capture.hidden.records import Records, Suspect
from barnabas.connect.connectors.capture.settings import CaptureSettings

RENAMED: Final = "the hidden column {}; hide it too, under both names, or exclude its table"
"""No review clears this one."""


class Suspected(FatalError):
    def __init__(self, text: str, setting: str) -> None:
        super().__init__(text)
        self.setting: Final = setting
        """The NAME=VALUE that lets the table go on. Empty if no one value does."""


class Exposed(Suspected):
    """The table's definition alone shows that its events would reveal a hidden column."""


class Suspects:
    def __init__(self, settings: CaptureSettings, records: Records) -> None:
        self._settings: Final = settings
        self._records: Final = records

    def start(self) -> None:
        """Forgets those that the settings have dealt with since."""
        for table, record in list(self._records.all.items()):
            self._keep(table, record.suspects)

    def named(self, column: str) -> list[Suspect]:
        """Takes a schema.table.column, each of whose parts may have dots. MySQL's DDL may spell it in any case."""
        halves = ((column[:at], column[at + 1 :].lower()) for at, each in enumerate(column) if each == ".")
        return [it for table, name in halves for it in self._records.of(table).suspects if it.column.lower() == name]

    def add(self, old: str, table: str, columns: Iterable[str], advice: str = RENAMED) -> None:
        """These columns may have the values of the `old` one."""
        sources = [(old, advice), *((each.hidden, each.advice) for each in self.named(old))]
        new = (Suspect(column, *source) for column in columns for source in sources)
        self._keep(table, [*self._records.of(table).suspects, *new])

    def has(self, table: str) -> bool:
        return bool(self._records.of(table).suspects)

    def check(self, table: str) -> None:
        """Raises Suspected."""
        if not (suspects := self._records.of(table).suspects):
            return
        first, settings = suspects[0], self._settings
        alike = [each for each in suspects if (each.advice == RENAMED) == (first.advice == RENAMED)]
        names = list(dict.fromkeys(f"{table}.{each.column}" for each in alike))
        text = f"{' or '.join(names)} may have the values of {first.advice.format(first.hidden)}. "
        if first.advice != RENAMED:
            text += "If a column may be seen, as when the hidden one was dropped, add its name to column.reviewed.list"
            raise Suspected(text, self._approval(names))
        text += "To reveal the values, stop hiding the old name"
        if settings.column_include_list:
            raise Suspected(f"{text}: add it to column.include.list", "")
        name, given = settings.setting_that_hides(first.hidden)
        raise Suspected(text, f"{name}={','.join((*given, *_patterns(names)))}")

    def check_definition(self, table: Definition, key: Iterable[str]) -> None:
        """Raises Exposed."""
        settings = self._settings
        if not settings.hides_columns or str(table) == settings.signal_table:  # its key only names a signal
            return
        sent = {each.name for each in table.columns if not settings.is_hidden(f"{table}.{each.name}")}
        ways = {
            f"{table}.{made}": f"is computed from the hidden column {table}.{of}; hide it too"
            for made, of in table.inputs
            if made in sent and settings.is_hidden(f"{table}.{of}")
        }
        in_key = "is hidden, but the records' keys would show it; choose another key with message.key.columns"
        ways |= {f"{table}.{name}": in_key for name in key if name not in sent}
        if names := [name for name in ways if not settings.is_reviewed(name)]:
            text = ". ".join(f"{name} {ways[name]}" for name in names)
            raise Exposed(f"{text}. If it may be seen, add its name to column.reviewed.list", self._approval(names))

    def _approval(self, columns: Iterable[str]) -> str:
        return f"column.reviewed.list={','.join((*self._settings.column_reviewed_list, *_patterns(columns)))}"

    def _is_open(self, column: str, suspect: Suspect) -> bool:
        is_approved = suspect.advice != RENAMED and self._settings.is_reviewed(column)
        return self._settings.reveals(suspect.hidden, column) and not is_approved

    def _keep(self, table: str, suspects: Iterable[Suspect]) -> None:
        kept = tuple(each for each in dict.fromkeys(suspects) if self._is_open(f"{table}.{each.column}", each))
        if kept != self._records.of(table).suspects:
            self._records.change(table, suspects=kept)


def _patterns(columns: Iterable[str]) -> list[str]:
    return [re.sub(r"[^\w.]", ".", name) for name in columns]  # a list's items cannot have commas
