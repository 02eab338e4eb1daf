"""Turns records into HEC's events.

It refuses what HEC is known to refuse. That saves a request, and other receivers of HEC, such as OpenTelemetry's, do
not keep the events before a bad one.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from functools import cache
from typing import Any, Final
from urllib.parse import urlencode

import msgspec

from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.splunk.outbox import Event, Target
from barnabas.connect.connectors.splunk.settings import SplunkSettings
from barnabas.connect.connectors.text_values import TextValues
from barnabas.connect.data import DataError, Schema, SinkRecord
from barnabas.connect.data.text import plain_text

_JSON: Final = msgspec.json.Encoder(decimal_format="number")
_PARTS: Final = msgspec.json.Decoder(dict[str, msgspec.Raw])
_METADATA: Final = ("index", "source", "sourcetype", "host")
_NO_ENVELOPE: Final = "a value is no HEC event, so all of it becomes the event's text"
_NO_TIME: Final = "timestamp.regex and timestamp.format find no time in an event"

_Scalar = str | int | float | bool | None


class _Envelope(msgspec.Struct):
    event: msgspec.Raw
    time: float | str | None = None
    index: str | None = None
    source: str | None = None
    sourcetype: str | None = None
    host: str | None = None
    fields: dict[str, _Scalar | list[_Scalar]] | None = None


_ENVELOPE: Final = msgspec.json.Decoder(_Envelope)


class Events:
    def __init__(self, settings: SplunkSettings, connector: str) -> None:
        self._settings: Final = settings
        self._values: Final = TextValues(connector, settings.round_fields, is_readable=settings.readable_values)
        self._warn: Final = once_a_field(connector)
        self._metadata_of: Final[Callable[[str], dict[str, str]]] = cache(settings.metadata_of)
        self._own_indexes: Final = settings.own_indexes()
        self._headers: Final = {key: getattr(settings, f"splunk_header_{key}") for key in _METADATA}
        pairs = (each.partition("=") for each in settings.splunk_hec_json_event_enrichment)
        self._enrichment: Final = {name.strip(): value.strip() for name, _, value in pairs}
        self._has_fields: Final = bool(
            self._enrichment or settings.splunk_hec_track_data or settings.splunk_header_custom
        )
        self._time_in_text: Final = settings.time_in_text()
        self._host: Final = socket.gethostname()
        self._last: tuple[object, Target] = None, Target("", False)

    def of(self, record: SinkRecord) -> Event:
        """For a value that is neither null nor empty. Raises ValueError, TypeError and RecursionError."""
        settings, value, metadata = self._settings, record.value, self._metadata_of(record.original_topic)
        chosen = self._from_headers(record, self._headers) if settings.splunk_header_support else {}
        if not isinstance(value, str | bytes):
            value = self._values.value(record)
        if settings.splunk_hec_raw:
            return Event(record, self._raw_target(metadata | chosen), self._line(value))
        event: dict[str, Any] = {"event": value.decode() if isinstance(value, bytes) else value, **metadata}
        if (time := self._time(record, value)) is not None:
            event["time"] = time
        if settings.splunk_hec_json_event_formatted:
            event |= self._envelope(value)
        event |= chosen
        if self._has_fields:
            event["fields"] = event.get("fields", {}) | self._fields(record)
        return Event(record, self._target(event.get("index", "")), _JSON.encode(event))

    def _target(self, index: str) -> Target:
        if index != self._last[0]:
            query = "?auto_extract_timestamp=true" if self._settings.splunk_hec_auto_extract_timestamp else ""
            self._last = index, Target(f"event{query}", index not in self._own_indexes, index)
        return self._last[1]

    def _raw_target(self, metadata: dict[str, str]) -> Target:
        if metadata != self._last[0]:
            index, path = metadata.get("index", ""), f"raw?{urlencode(metadata)}".removesuffix("?")
            if len(path) > 4096:
                raise DataError("the record's metadata is too long for a URL")
            self._last = metadata, Target(path, index not in self._own_indexes, index)
        return self._last[1]

    def _line(self, value: Any) -> bytes:
        data = _as_bytes(value)
        if breaker := self._settings.splunk_hec_raw_line_breaker:
            return data + breaker.encode()
        return data if data.endswith(b"\n") else data + b"\n"

    def _time(self, record: SinkRecord, value: Any) -> float | None:
        if self._time_in_text is not None:
            if (seconds := self._time_in_text.seconds(_as_bytes(value).decode())) is not None:
                return seconds
            self._warn(_NO_TIME, record.original_topic)
        if record.timestamp is None or not self._settings.splunk_hec_use_record_timestamp:
            return None
        return record.timestamp / 1000

    def _envelope(self, value: Any) -> dict[str, Any]:
        """The event itself stays as it is written, with all its digits."""
        data = _as_bytes(value)
        try:
            is_envelope = "event" in _PARTS.decode(data)
        except msgspec.DecodeError:
            is_envelope = False
        if not is_envelope:
            self._warn(_NO_ENVELOPE, "value")
            return {}
        try:
            envelope = _ENVELOPE.decode(data)
        except msgspec.ValidationError as error:
            raise DataError(f"the value is no valid HEC event: {error}") from None
        if bytes(envelope.event) in (b"null", b'""'):
            raise DataError("the HEC event's field `event` is null or empty")
        return {name: part for name, part in msgspec.structs.asdict(envelope).items() if part not in (None, "")}

    def _fields(self, record: SinkRecord) -> dict[str, str]:
        settings, fields = self._settings, dict(self._enrichment)
        if settings.splunk_header_support:
            fields |= self._from_headers(record, {name: name for name in settings.splunk_header_custom})
        if settings.splunk_hec_track_data:
            fields |= {
                "kafka_topic": record.original_topic,
                "kafka_partition": str(record.original_partition),
                "kafka_offset": str(record.offset),
                "kafka_timestamp": _text(record.timestamp, None),
                "kafka_record_key": _text(record.key, record.key_schema),
                "kafka_connect_host": self._host,
            }
        return fields

    @staticmethod
    def _from_headers(record: SinkRecord, names: dict[str, str]) -> dict[str, str]:
        headers = ((key, record.header(name)) for key, name in names.items())
        return {key: _text(it.value, it.schema) for key, it in headers if it and it.value not in (None, "", b"")}


def _as_bytes(value: Any) -> bytes:
    return value if isinstance(value, bytes) else value.encode() if isinstance(value, str) else _JSON.encode(value)


def _text(value: Any, schema: Schema | None) -> str:
    if isinstance(value, bytes):
        return value.decode(errors="backslashreplace")
    return "null" if value is None else plain_text(value, schema)
