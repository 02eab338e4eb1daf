"""Makes Debezium's records of documents and of a change stream's events. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

from bson import Timestamp

from barnabas.connect.changes.headers import ROW, RowHeader
from barnabas.connect.changes.names import schema_name
from barnabas.connect.connectors.capture.codec import named
from barnabas.connect.connectors.capture.envelopes import Events
from barnabas.connect.connectors.capture.schemas import (
    OPTIONAL_INT64,
    OPTIONAL_STRING,
    POSITION_IN_TRANSACTION,
    STRING,
    source_schema,
)
from barnabas.connect.connectors.capture.tables import Values
from barnabas.connect.connectors.mongodb.extended_json import writer
from barnabas.connect.connectors.mongodb.fields import Rule, filtered, filtered_path
from barnabas.connect.connectors.mongodb.settings import MongodbSettings
from barnabas.connect.data import Schema, SourceRecord

Row = tuple[str, str]
"""The JSON of a document's id, and that of the document."""

_INT32: Final = Schema("int32")
_JSON: Final = named("string", "data.Json", optional=True)
_TRUNCATED: Final = named(
    "struct", "connector.mongodb.changestream.truncatedarray", fields={"field": STRING, "size": _INT32}
)
_DESCRIPTION: Final = named(
    "struct",
    "connector.mongodb.changestream.updatedescription",
    optional=True,
    fields={
        "removedFields": Schema.array(STRING, optional=True),
        "updatedFields": _JSON,
        "truncatedArrays": Schema.array(_TRUNCATED, optional=True),
    },
)
_SOURCE: Final = source_schema(
    "mongo",
    {"collection": STRING, "ord": _INT32, "lsid": OPTIONAL_STRING}
    | dict.fromkeys(("txnNumber", "wallTime"), OPTIONAL_INT64),
)
_ENVELOPE: Final = {
    "before": _JSON,
    "after": _JSON,
    "updateDescription": _DESCRIPTION,
    "source": _SOURCE,
    "op": OPTIONAL_STRING,
    "ts_ms": OPTIONAL_INT64,
    "transaction": POSITION_IN_TRANSACTION,
}
_CODES: Final = {"insert": "c", "update": "u", "replace": "u", "delete": "d"}
_SUPERSEDED: Final = ROW.header(RowHeader(superseded=True))


class Collection(NamedTuple):
    name: str
    topic: str
    key_schema: Schema
    envelope_schema: Schema
    rules: Sequence[Rule]

    @staticmethod
    def of(name: str, topic: str, settings: MongodbSettings, rules: Sequence[Rule]) -> Collection:
        prefix = schema_name(topic, settings.schema_name_adjustment_mode)
        key = Schema.struct({"id": STRING}, name=f"{prefix}.Key")
        return Collection(name, topic, key, Schema.struct(_ENVELOPE, name=f"{prefix}.Envelope"), rules)


class MongodbEvents(Events[MongodbSettings]):
    def __init__(self, settings: MongodbSettings, run_id: str) -> None:
        super().__init__(settings, "mongodb", run_id)
        mode = settings.json_serialization_mode
        self._id: Final = writer("relaxed")
        self._document: Final = writer("strict" if mode == "legacy" else mode)
        self._plain: Final = writer("relaxed", ", ")
        self._updated: Final = self._plain if mode == "legacy" else self._document
        self._source_in: Final = lru_cache(1024)(self._make_source)
        self.size = 0
        """The characters of all documents so far."""

    def row(self, collection: Collection, document: Values) -> Row:
        return self._id(document["_id"]), self._document(filtered(document, collection.rules))

    def reads(self, collection: Collection, rows: Sequence[Sequence[str]], mark: str) -> list[SourceRecord]:
        source = self._source_in(collection.name, self.now // 1_000_000) | {"snapshot": mark}
        return [self._record(collection, "r", key, None, after, None, source) for key, after in rows]

    def emptiness(self, collection: Collection) -> SourceRecord:
        """Tells the sinks that a snapshot has found no document."""
        source = self._source_in(collection.name, self.now // 1_000_000) | {"snapshot": "incremental"}
        return self._record(collection, "t", None, None, None, None, source)

    def change(self, collection: Collection, event: Values) -> list[SourceRecord]:
        settings, rules, code = self.settings, collection.rules, _CODES[event["operationType"]]
        if code in settings.skipped_operations:
            return []
        if (before := event.get("fullDocumentBeforeChange")) is not None:
            before = self._document(filtered(before, rules))
            self.size += len(before)
        if (after := event.get("fullDocument")) is not None:
            after = self._document(filtered(after, rules))
            self.size += len(after)
        if (description := event.get("updateDescription")) is not None:
            description = self._description(description, rules)
            self.size += len(description["updatedFields"])
        time: Timestamp = event["clusterTime"]
        source = self._source_in(collection.name, time.time).copy()
        source["ord"], source["wallTime"] = time.inc, int(event["wallTime"])
        if "lsid" in event:
            source["lsid"], source["txnNumber"] = self._plain(event["lsid"]), int(event["txnNumber"])
        key = self._id(event["documentKey"]["_id"])
        record = self._record(collection, code, key, before, after, description, source)
        if code == "u" and after is None and settings.has_whole_updates and record.headers:
            record.headers = (*record.headers, _SUPERSEDED)  # the document was deleted before the lookup
        return [record, self.tombstone(record)] if code == "d" and settings.tombstones_on_delete else [record]

    def _description(self, description: Values, rules: Sequence[Rule]) -> Values:
        removed = (filtered_path(each, rules) for each in description["removedFields"])
        sizes = ((filtered_path(it["field"], rules), it["newSize"]) for it in description.get("truncatedArrays", ()))
        return {
            "removedFields": [path for path in removed if path is not None] or None,
            "updatedFields": self._updated(filtered(description["updatedFields"], rules)),
            "truncatedArrays": [{"field": path, "size": size} for path, size in sizes if path is not None] or None,
        }

    def _make_source(self, name: str, second: int) -> Values:
        database, _, collection = name.partition(".")
        own = {"collection": collection, "ord": -1, "lsid": None, "txnNumber": None, "wallTime": None}
        return self.common_source(second * 1_000_000, database) | own

    def _record(
        self, collection: Collection, code: str, id: str | None, before: Any, after: Any, update: Any, source: Values
    ) -> SourceRecord:
        value = {
            "before": before,
            "after": after,
            "updateDescription": update,
            "source": source,
            "op": code,
            "ts_ms": self._millis,
            "transaction": None,
        }
        key, key_schema = (None, None) if id is None else ({"id": id}, collection.key_schema)
        headers = self.headers_of(collection.topic, collection.name)
        return SourceRecord(collection.topic, value, key, collection.envelope_schema, key_schema, headers)
