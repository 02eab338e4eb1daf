"""Debezium's outbox router: each new row of an outbox table becomes the message that it describes."""

from __future__ import annotations

from functools import lru_cache
from typing import Any, Final, Literal, NamedTuple

import msgspec

from barnabas.connect.api import SettingError, Settings, Transform, setting
from barnabas.connect.api.transform import R
from barnabas.connect.changes.events import is_envelope
from barnabas.connect.data import DataError, Header, Schema
from barnabas.connect.data.logical import logical_type
from barnabas.connect.transforms.patterns import TopicPattern
from barnabas.connect.transforms.reshape import CACHED_SCHEMAS
from barnabas.runtime.logging import get_logger
from barnabas.schemas.times import MILLI

_PLACEMENT: Final = "table.fields.additional.placement"

_log: Final = get_logger(__name__)


class _Placed(NamedTuple):
    column: str
    place: str
    name: str


class OutboxSettings(Settings):
    table_field_event_id: str = setting("The column for the header `id`.", default="id")
    table_field_event_key: str = setting("The column for the key.", default="aggregateid")
    table_field_event_payload: str = setting("The column for the value.", default="payload")
    table_field_event_timestamp: str = setting("The column for the timestamp. By default the event's.", default="")
    table_fields_additional_placement: list[str] = setting(
        "More columns, as COLUMN:PLACE or COLUMN:PLACE:NAME. A place is header, envelope or partition.", default=[]
    )
    table_expand_json_payload: bool = setting("Whether to read the payload's text as JSON.", default=False)
    table_json_payload_null_behavior: Literal["ignore", "optional_bytes"] = setting(
        "With ignore, that JSON loses its null fields.", default="ignore", importance="low"
    )
    table_op_invalid_behavior: Literal["warn", "error", "fatal"] = setting(
        "An update is skipped with a warning or an error in the log, or is a bad record.", default="warn"
    )
    route_by_field: str = setting("The column that chooses the topic.", default="aggregatetype")
    route_topic_regex: str = setting("A regular expression for that column.", default="(?<routedByValue>.*)")
    route_topic_replacement: str = setting("The topic.", default="outbox.event.${routedByValue}")
    route_tombstone_on_empty_payload: bool = setting("Whether an empty payload makes a tombstone.", default=False)

    def check(self) -> None:
        self.topics()
        self.placed()

    def topics(self) -> TopicPattern:
        return TopicPattern("route.topic.regex", self.route_topic_regex, self.route_topic_replacement)

    def placed(self) -> list[_Placed]:
        found = []
        for entry in self.table_fields_additional_placement:
            parts = [part.strip() for part in entry.split(":")]
            if (
                len(parts) not in (2, 3)
                or not all(parts)
                or parts[1].lower() not in ("header", "envelope", "partition")
            ):
                raise SettingError(_PLACEMENT, f"{entry} needs a column, a colon, and header, envelope or partition")
            found.append(_Placed(parts[0], parts[1].lower(), parts[2] if len(parts) == 3 else parts[0]))
        return found


class EventRouter(Transform[OutboxSettings]):
    """Turns the change events of an outbox table into the messages in its rows."""

    def __init__(self, settings: OutboxSettings) -> None:
        super().__init__(settings)
        self._topics = settings.topics()
        self._placed = settings.placed()
        self._enclosed = [each for each in self._placed if each.place == "envelope"]
        self._value_schema = lru_cache(CACHED_SCHEMAS)(self._make_value_schema)

    def apply(self, record: R) -> R | None:
        event, envelope, settings = record.value, record.value_schema, self.settings
        if event is None:
            return None
        if envelope is None or not is_envelope(envelope):
            return record
        if event["op"] == "u":
            self._refuse_update(record.topic)
            return None
        if (row := event["after"]) is None:
            return None
        table = envelope.fields["after"]

        def cell(column: str) -> tuple[Schema, Any]:
            if column not in table.fields:
                raise DataError(f"the outbox table has no column {column}, but only {', '.join(table.fields)}")
            return table.fields[column], row.get(column)

        if not isinstance(route := cell(settings.route_by_field)[1], str):
            raise DataError(f"the column {settings.route_by_field} chooses the topic, so it must hold text")
        message = record.copy()
        message.topic, message.partition = self._topics.rewrite(route) or route, None
        message.key_schema, message.key = cell(settings.table_field_event_key)
        message.timestamp = event.get("ts_ms")
        if settings.table_field_event_timestamp and (time := cell(settings.table_field_event_timestamp))[1] is not None:
            message.timestamp = _milliseconds(*time)
        for column, place, name in (_Placed(settings.table_field_event_id, "header", "id"), *self._placed):
            schema, value = cell(column)
            if place == "header":
                message.headers = (*message.headers, Header(name, value, schema))
            elif place == "partition":
                if not isinstance(value, int | None):
                    raise DataError(f"the column {column} chooses the partition, so it must hold a whole number")
                message.partition = value
        cell(settings.table_field_event_payload)
        message.value_schema, message.value = self._value(table, row, route)
        return message

    def _refuse_update(self, topic: str) -> None:
        behavior, text = self.settings.table_op_invalid_behavior, "a row of an outbox table was updated"
        if behavior == "fatal":
            raise DataError(text)
        (_log.warning if behavior == "warn" else _log.error)(f"{text}, which makes no message", topic=topic)

    def _value(self, table: Schema, row: dict[str, Any], route: str) -> tuple[Schema | None, Any]:
        settings, payload = self.settings, row.get(self.settings.table_field_event_payload)
        schema: Schema | None = self._value_schema(table, route)
        is_empty = payload is None or (isinstance(payload, str) and not payload.strip())
        if is_empty and settings.route_tombstone_on_empty_payload:
            return None, None
        if settings.table_expand_json_payload and isinstance(payload, str) and payload.startswith(("{", "[")):
            try:
                parsed = msgspec.json.decode(payload)
                keeps_nulls = settings.table_json_payload_null_behavior != "ignore"
                schema, payload = None, parsed if keeps_nulls else _without_nulls(parsed)
            except (ValueError, RecursionError) as error:
                _log.warning("an outbox's payload is not JSON, and stays text", error=str(error))
        if not self._enclosed:
            return schema, payload
        return schema, {"payload": payload, **{each.name: row.get(each.column) for each in self._enclosed}}

    def _make_value_schema(self, table: Schema, route: str) -> Schema:
        payload = table.fields[self.settings.table_field_event_payload]
        if not self._enclosed:
            return payload
        start, _, end = (table.name or "").rpartition(".")
        others = {each.name: table.fields[each.column] for each in self._enclosed}
        return Schema.struct({"payload": payload, **others}, name=".".join(filter(None, (start, route, end))))


def _milliseconds(schema: Schema, ticks: int) -> int:
    logical = logical_type(schema)
    if logical is None or (logical.kind, logical.base) != ("timestamp", "int64"):
        raise DataError("table.field.event.timestamp needs a timestamp without a zone, in one of Debezium's types")
    return ticks * logical.unit // MILLI


def _without_nulls(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _without_nulls(each) for name, each in value.items() if each is not None}
    return [_without_nulls(each) for each in value] if isinstance(value, list) else value
