"""Tracks the captured collections and fields, and asks the ledger for a snapshot when they change. No I/O."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from barnabas.connect.api import PRIVATE, Json
from barnabas.connect.connectors.capture.repair.causes import DROPPED, JOINED, Cause, Need
from barnabas.connect.connectors.capture.tables import Values
from barnabas.connect.connectors.mongodb.events import Collection, MongodbEvents
from barnabas.connect.connectors.mongodb.fields import Rule, rules_of

_FILTERS: Final = (
    *(f"{subject}_{kind}_list" for subject in ("database", "collection") for kind in ("include", "exclude")),
    *("capture_scope", "capture_target", "field_exclude_list", "field_renames"),
)
_NEW_FIELDS: Final = Cause("the settings hide, show or rename other fields now", Need.SNAPSHOT)


class Coverage:
    """Follows the settings and the stream's DDL.

    Private offsets keep the last run's filters, and the former names of a collection that had hidden fields. So a
    change of the settings is noticed at the next start, and a renamed collection keeps its fields hidden after a
    restart.
    """

    def __init__(self, events: MongodbEvents) -> None:
        self._settings: Final = events.settings
        self._ledger: Final = events.ledger
        self._history: Final = events.history
        self._topic_of: Final = events.topic_of
        self._names: set[str] = set()
        """The collections that exist and are captured, as of the start and the DDL that the stream has had since."""
        self.collection: Final = lru_cache(10_000)(self._collection)

    def start(self, names: Sequence[str], *, begins_snapshot: bool) -> None:
        """Compares the settings with those of the last run. `names` are captured now."""
        self._names = set(names)
        self._ledger.list_tables(names, {})
        settings, partition = self._settings, self._partition("covered collections")
        if (stored := self._history.stored.get(partition)) and not begins_snapshot:
            earlier = dataclasses.replace(settings, **json.loads(stored["filters"]))
            for name in names:
                if not earlier.includes_collection(name):
                    self._ledger.add_cause(name, JOINED)
                elif rules_of(earlier, name) != rules_of(settings, name):
                    self._ledger.add_cause(name, _NEW_FIELDS)
        if (offset := {"filters": json.dumps({name: getattr(settings, name) for name in _FILTERS})}) != stored:
            self._history.store(partition, offset)

    def meet(self, event: Values) -> None:
        """The stream has DDL. A dropped database has told of each of its collections first."""
        match event["operationType"]:
            case "create" if event.get("operationDescription", {}).keys().isdisjoint(("viewOn", "timeseries")):
                if self._add(name := name_of(event["ns"])) and self._ledger.has_rows(name):
                    self._ledger.add_cause(name, DROPPED)  # a restore creates it without a drop
            case "drop":
                self._remove(name_of(event["ns"]))
            case "rename":
                self._remove(old := name_of(event["ns"]))
                self._inherit(old, new := name_of(event["to"]))
                if self._add(new):
                    self._ledger.add_cause(new, JOINED)

    def _add(self, name: str) -> bool:
        if is_captured := self._settings.includes_collection(name):
            self._names.add(name)
            self._ledger.list_tables(self._names, {})
        return is_captured

    def _remove(self, name: str) -> None:
        """Its target tables stay as they are until a collection has its name again."""
        if self._settings.includes_collection(name):
            self._names.discard(name)
            self._ledger.list_tables(self._names, {})
            self._ledger.add_cause(name, DROPPED)

    def _inherit(self, old: str, new: str) -> None:
        """A field stays hidden under the collection's new name, for as long as the settings hide it under the old."""
        origins = [name for name in (old, *self._origins(old)) if self._hidden(name)]
        if origins:
            names = sorted({*origins, *self._origins(new)})
            self._history.store(self._partition(f"former names of {new}"), {"names": json.dumps(names)})
            self.collection.cache_clear()

    def _collection(self, name: str) -> Collection | None:
        if not self._settings.includes_collection(name):
            return None
        inherited = [rule for origin in self._origins(name) for rule in self._hidden(origin)]
        topic = self._topic_of(*name.split(".", 1))
        return Collection.of(name, topic, self._settings, [*inherited, *rules_of(self._settings, name)])

    def _hidden(self, name: str) -> list[Rule]:
        return [rule for rule in rules_of(self._settings, name) if rule.name is None]

    def _origins(self, name: str) -> list[str]:
        stored = self._history.stored.get(self._partition(f"former names of {name}"))
        return json.loads(stored["names"]) if stored else []

    def _partition(self, subject: str) -> Json:
        return {"server": self._settings.topic_prefix, PRIVATE: subject}


def name_of(namespace: Values) -> str:
    return f"{namespace['db']}.{namespace['coll']}"
