"""Debezium's transforms for change events: one unwraps them, and one merges the topics of several tables."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Any, Final, Literal, NamedTuple

from barnabas.connect.api import SettingError, Settings, Transform, setting
from barnabas.connect.api.transform import R
from barnabas.connect.changes.events import is_envelope
from barnabas.connect.changes.target_table_state import is_empty_snapshot
from barnabas.connect.data import DataError, Header, Schema
from barnabas.connect.transforms.patterns import TopicPattern
from barnabas.connect.transforms.reshape import CACHED_SCHEMAS, DefaultsSettings, fields_of, schemas_of, with_fields
from barnabas.runtime.logging import get_logger

_Mode = Literal["drop", "tombstone", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"]
_log: Final = get_logger(__name__)
DELETED: Final = "__deleted"
_PARENTS: Final = {
    **dict.fromkeys(("op", "ts_ms", "ts_us", "ts_ns"), ""),
    **dict.fromkeys(("id", "total_order", "data_collection_order"), "transaction"),
}
"""Where a field lies if its name does not say. All others are in `source`."""


class UnwrapSettings(DefaultsSettings):
    delete_tombstone_handling_mode: _Mode = setting("What becomes of deletes and tombstones.", default="tombstone")
    delete_handling_mode: Literal["drop", "none", "rewrite"] | None = setting(
        "What becomes of deletes, as in Debezium 2.", default=None, importance="low"
    )
    drop_tombstones: bool | None = setting(
        "Whether to drop tombstones, as in Debezium 2.", default=None, importance="low"
    )
    route_by_field: str = setting("The column whose value becomes the topic.", default="")
    add_fields: list[str] = setting("Fields of the event to add to the row, such as op,source.ts_ms:at.", default=[])
    add_fields_prefix: str = setting("The text before the names of added fields.", default="__")
    add_headers: list[str] = setting("Fields of the event to add as headers.", default=[])
    add_headers_prefix: str = setting("The text before the keys of added headers.", default="__")

    def handling(self) -> tuple[str, bool]:
        """The mode for deletes, and whether tombstones stay."""
        if self.delete_handling_mode is None and self.drop_tombstones is None:
            mode = self.delete_tombstone_handling_mode
            return mode.removesuffix("-with-tombstone"), mode == "rewrite-with-tombstone"
        return (self.delete_handling_mode or "drop").replace("none", "tombstone"), self.drop_tombstones is False

    def check(self) -> None:
        is_old = self.delete_handling_mode is not None or self.drop_tombstones is not None
        if is_old and self.delete_tombstone_handling_mode != "tombstone":
            raise SettingError("delete.tombstone.handling.mode", "it replaces delete.handling.mode and drop.tombstones")


class _Addition(NamedTuple):
    """A field of the envelope that goes into the row or into a header."""

    name: str
    parent: str
    field: str
    schema: Schema

    def value_in(self, event: dict[str, Any]) -> Any:
        return ((event.get(self.parent) or {}) if self.parent else event).get(self.field)


def _addition(entry: str, prefix: str, envelope: Schema | None) -> _Addition | None:
    """For an entry such as `table`, `source.lsn` or `op:kind`. None if the envelope has no such field."""
    path, _, alias = entry.partition(":")
    parent, _, field = path.rpartition(".")
    name = prefix + (alias or path.replace(".", "_"))
    if envelope is None:
        return _Addition(name, "", field, Schema("string", optional=True)) if field == "op" else None
    for holder in (parent or _PARENTS.get(field, "source"), ""):
        holder_schema = envelope.fields.get(holder) if holder else envelope
        if holder_schema is not None and field in holder_schema.fields:
            return _Addition(name, holder, field, holder_schema.fields[field].replace(optional=True, default=None))
    return None


class _Plan(NamedTuple):
    row: Schema
    fields: list[_Addition]
    headers: list[_Addition]


class ExtractNewRecordState(Transform[UnwrapSettings]):
    """Replaces a change event with the row as it is after the change."""

    def __init__(self, settings: UnwrapSettings) -> None:
        super().__init__(settings)
        self._on_delete, self._keeps_tombstones = settings.handling()
        self._tombstone_headers = additions_of(settings.add_headers, settings.add_headers_prefix, None)
        self._plan = lru_cache(CACHED_SCHEMAS)(self._make_plan)

    def _make_plan(self, envelope: Schema) -> _Plan | None:
        if not is_envelope(envelope):
            return None
        row, settings = envelope.fields["after"], self.settings
        fields = additions_of(settings.add_fields, settings.add_fields_prefix, envelope)
        marker = [(DELETED, Schema("string", optional=True))] if self._on_delete == "rewrite" else []
        schema = with_fields(row, [*schemas_of(row).items(), *marker, *((each.name, each.schema) for each in fields)])
        return _Plan(schema, fields, additions_of(settings.add_headers, settings.add_headers_prefix, envelope))

    def apply(self, record: R) -> R | None:
        event, envelope = record.value, record.value_schema
        if event is None:
            return with_headers(record, self._tombstone_headers, {"op": "d"}) if self._keeps_tombstones else None
        if envelope is None or (plan := self._plan(envelope)) is None:
            return record
        if event.get("op") == "t" and not is_empty_snapshot(record):
            _log.warning("ExtractNewRecordState drops a TRUNCATE, so copies still have the rows", topic=record.topic)
        is_delete = event.get("after") is None
        row = event.get("before" if is_delete else "after")
        if row is None or (is_delete and self._on_delete == "drop"):  # a truncate has neither row
            return None
        record = with_headers(record, plan.headers, event)
        record.topic = self._route(row) or record.topic
        if is_delete and self._on_delete != "rewrite":
            record.value_schema = envelope.fields["after"] if self._on_delete == "tombstone" else None
            record.value = None
            return record
        rewrites = self._on_delete == "rewrite"
        row = fields_of(row, plan.row, with_defaults=rewrites and self.settings.replace_null_with_default)
        if rewrites:
            row[DELETED] = "true" if is_delete else "false"
        for addition in plan.fields:
            row[addition.name] = addition.value_in(event)
        record.value_schema, record.value = plan.row, row
        return record

    def _route(self, row: dict[str, Any]) -> str | None:
        name = self.settings.route_by_field
        if name and (name not in row or not isinstance(row[name], str | None)):
            raise DataError(f"route.by.field needs a text column {name}")
        return (row[name] or "").strip() if name else None


def additions_of(entries: list[str], prefix: str, envelope: Schema | None) -> list[_Addition]:
    return [addition for entry in entries if (addition := _addition(entry, prefix, envelope))]


def with_headers(record: R, additions: list[_Addition], event: dict[str, Any]) -> R:
    record = record.copy()
    if additions:
        added = (Header(each.name, each.value_in(event), each.schema) for each in additions)
        record.headers = (*record.headers, *added)
    return record


class OldUnwrapSettings(UnwrapSettings):
    drop_tombstones: bool | None = setting("Whether to drop tombstones.", default=True)


class UnwrapFromEnvelope(ExtractNewRecordState):
    """The first name of ExtractNewRecordState. By default it drops deletes."""

    settings_class = OldUnwrapSettings


class TopicRouterSettings(Settings):
    topic_regex: str = setting("A regular expression that must match the whole topic.")
    topic_replacement: str = setting("The new topic. $1 stands for the first group.")
    key_enforce_uniqueness: bool = setting("Whether to add a field to the key that tells tables apart.", default=True)
    key_field_name: str = setting("The name of that field.", default="__dbz__sourceIdentifier")
    key_field_regex: str = setting("Makes that field's value from the old topic.", default="")
    key_field_replacement: str = setting("The replacement for key.field.regex.", default="")
    schema_name_adjustment_mode: Literal["none", "avro"] = setting(
        "With avro, characters that Avro does not allow in a schema's name become underscores.", default="none"
    )

    def check(self) -> None:
        if self.key_field_regex and not self.key_field_replacement:
            raise SettingError("key.field.replacement", "key.field.regex needs key.field.replacement")
        self.patterns()

    def patterns(self) -> tuple[TopicPattern, TopicPattern]:
        return (
            TopicPattern("topic.regex", self.topic_regex, self.topic_replacement),
            TopicPattern("key.field.regex", self.key_field_regex, self.key_field_replacement),
        )


class ToLogicalTopicRouter(Transform[TopicRouterSettings]):
    """Sends the events of several tables, such as shards, to one topic, with one set of schema names."""

    def __init__(self, settings: TopicRouterSettings) -> None:
        super().__init__(settings)
        self._topics, self._tables = settings.patterns()
        self._key_schema = lru_cache(CACHED_SCHEMAS)(self._make_key_schema)
        self._value_schema = lru_cache(CACHED_SCHEMAS)(self._make_value_schema)

    def apply(self, record: R) -> R:
        old, topic = record.topic, self._topics.rewrite(record.topic)
        if not topic:
            return record
        record = record.copy()
        record.topic = topic
        record.key_schema = (
            None if record.key is None else record.key_schema and self._key_schema(record.key_schema, topic)
        )
        if record.key is not None and self.settings.key_enforce_uniqueness:
            record.key = fields_of(record.key, None, with_defaults=False)
            record.key[self.settings.key_field_name] = self._tables.rewrite(old) or old
        if record.value is not None and record.value_schema is not None:
            record.value_schema = self._value_schema(record.value_schema, topic)
        return record

    def _make_key_schema(self, schema: Schema, topic: str) -> Schema:
        added = [(self.settings.key_field_name, Schema("string"))] if self.settings.key_enforce_uniqueness else []
        schema = with_fields(schema, [*schemas_of(schema).items(), *added], optional=schema.optional)
        return schema.replace(name=self._name(topic, "Key"))

    def _make_value_schema(self, schema: Schema, topic: str) -> Schema:
        if not is_envelope(schema):
            return schema
        row = schema.fields["before"].replace(name=self._name(topic, "Value"))
        return schema.replace(name=self._name(topic, "Envelope"), fields={**schema.fields, "before": row, "after": row})

    def _name(self, topic: str, suffix: str) -> str:
        if self.settings.schema_name_adjustment_mode == "avro":
            topic = re.sub(r"^(?=\d)|[^A-Za-z0-9_.]", "_", topic)
        return f"{topic}.{suffix}"


class TableRouterSettings(TopicRouterSettings):
    key_field_name: str = setting("The name of that field.", default="__dbz__physicalTableIdentifier")


class ByLogicalTableRouter(ToLogicalTopicRouter):
    """The older name of ToLogicalTopicRouter, with another default for `key.field.name`."""

    settings_class = TableRouterSettings
