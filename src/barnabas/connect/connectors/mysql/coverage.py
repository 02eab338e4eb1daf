"""Names the tables that new filters have let in, at each start until a snapshot has read them."""

from __future__ import annotations

import dataclasses
import json
from typing import Final

from barnabas.connect.api import PRIVATE
from barnabas.connect.connectors.capture.settings import matches
from barnabas.connect.connectors.mysql.catalog import Catalog
from barnabas.connect.connectors.mysql.envelopes import MysqlEnvelopes
from barnabas.runtime.logging import get_logger

_FILTERS: Final = ("database_include_list", "database_exclude_list", "table_include_list", "table_exclude_list")

_log: Final = get_logger("barnabas.connect.mysql")


class Coverage:
    def __init__(self, envelopes: MysqlEnvelopes) -> None:
        self._settings, self._history = envelopes.settings, envelopes.history
        self._partition: Final = {"server": self._settings.topic_prefix, PRIVATE: "covered tables"}
        self._lacking: set[str] = set()

    def look(self, catalog: Catalog, *, begins_snapshot: bool) -> None:
        if stored := self._history.stored.get(self._partition):
            earlier, known = (
                dataclasses.replace(self._settings, **json.loads(stored["filters"])),
                json.loads(stored["lacking"]),
            )
            names = {".".join(name): name for name in catalog.tables()}
            self._lacking = {each for each, name in names.items() if each in known or not earlier.includes_table(*name)}
        if begins_snapshot:
            only = self._settings.snapshot_include_collection_list
            self._lacking = {each for each in self._lacking if only and not matches(only, each)}
        if self._lacking and self._settings.takes_snapshots:
            _log.warning(
                "tables have joined the capture, and their topics may lack their older rows. "
                "To send these, run `barnabas connector snapshot NAME TABLE...`",
                tables=sorted(self._lacking),
            )
        self._store()

    def cover(self, table: str) -> None:
        self._lacking.discard(table)
        self._store()

    def _store(self) -> None:
        filters = {name: getattr(self._settings, name) for name in _FILTERS}
        offset = {"filters": json.dumps(filters), "lacking": json.dumps(sorted(self._lacking))}
        if offset != self._history.stored.get(self._partition):
            self._history.note(self._partition, offset)
