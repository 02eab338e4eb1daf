"""Gives each table a topic of its own. Pure.

A topic's name has only a few kinds of characters, so two tables can come to the same one. The first keeps it, and the
second gets a checksum of its name at the end. A private offset that outlives a reset remembers who has which.
"""

from __future__ import annotations

import re
from collections import defaultdict
from typing import Final
from zlib import crc32

from barnabas.connect.api.context import LASTING, PRIVATE, Json
from barnabas.connect.changes.names import topic_name
from barnabas.connect.connectors.capture.history import ColumnHistory
from barnabas.connect.connectors.capture.settings import ChangeSettings

_SUBJECT: Final = "topic"
_OF_A_TABLE: Final = re.compile(r"(?:columns|copies) of (.+)", re.DOTALL)
_LONGEST_STEM: Final = 240


class Topics:
    def __init__(self, settings: ChangeSettings, history: ColumnHistory) -> None:
        self._settings: Final = settings
        self._history: Final = history
        self._owners: Final[dict[str, str]] = {}
        self._earlier: Final = defaultdict[str, set[str]](set)
        """By plain topic, the tables of earlier runs. They come before a new one."""

    def start(self) -> None:
        for partition, offset in self._history.stored:
            if offset and partition.get("server") == self._settings.topic_prefix:
                if partition.get(PRIVATE) == _SUBJECT and not offset["is_second"]:
                    self._owners[self.known(partition[LASTING])] = partition[LASTING]
                elif found := _OF_A_TABLE.fullmatch(partition.get(PRIVATE, "")):
                    self._earlier[self.known(found[1])].add(found[1])

    def known(self, table: str) -> str:
        """The topic of a schema.table, as far as the offsets tell."""
        return self._name(table, self._plain(*table.split(".", 1)))

    def assign(self, schema: str, name: str) -> tuple[str, bool]:
        """The table's topic, and whether it has just lost the plain one to another table."""
        settings, table, plain = self._settings, f"{schema}.{name}", self._plain(schema, name)
        is_second = False
        if self._history.stored.get(self._partition(table)) is None:
            earlier = self._earlier.get(plain) or {table}
            is_second = table not in earlier or self._owners.setdefault(plain, table) != table
            if is_second or plain != settings.topic_delimiter.join((settings.topic_prefix, schema, name)):
                self._history.store(self._partition(table), {"is_second": is_second})
        return self._name(table, plain), is_second

    def _name(self, table: str, plain: str) -> str:
        is_second = (self._history.stored.get(self._partition(table)) or {}).get("is_second")
        return f"{plain[:_LONGEST_STEM]}_{crc32(table.encode()):08x}" if is_second else plain

    def _plain(self, *parts: str) -> str:
        return topic_name(self._settings.topic_delimiter, self._settings.topic_prefix, *parts)

    def _partition(self, table: str) -> Json:
        return {"server": self._settings.topic_prefix, PRIVATE: _SUBJECT, LASTING: table}
