"""The settings of the Splunk sink."""

from __future__ import annotations

from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from barnabas.connect.api import SettingError, Settings, setting
from barnabas.connect.connectors.exact import round_fields_setting
from barnabas.connect.connectors.splunk import java_settings
from barnabas.connect.connectors.splunk.times import TimeInText
from barnabas.connect.connectors.text_values import readable_values_setting

_EVENTS, _HEADERS, _ACKS, _REQUESTS, _TLS = "Events", "Headers", "Acknowledgements", "Requests", "TLS"
_BY_TOPIC: Final = {"index": "splunk.indexes", "source": "splunk.sources", "sourcetype": "splunk.sourcetypes"}
_NOT_FOR_RAW: Final = (
    "splunk.hec.json.event.formatted",
    "splunk.hec.json.event.enrichment",
    "splunk.hec.track.data",
    "splunk.hec.auto.extract.timestamp",
    "splunk.header.custom",
    "enable.timestamp.extraction",
)


class SplunkSettings(Settings):
    _lacks = java_settings.SPLUNK

    splunk_hec_uri: list[str] = setting("The indexers or a load balancer, such as https://splunk:8088.")
    splunk_hec_token: str = setting("The HEC token.", secret=True)
    topics: list[str] = setting("The topics to read.", default=[], importance="high", group="Common")
    splunk_indexes: str = setting("One index, or one for each of `topics`. By default the token's.", default="")
    splunk_sources: str = setting("The same for the source.", default="")
    splunk_sourcetypes: str = setting("The same for the source type.", default="")
    splunk_validation_disable: bool = setting("Whether to store the connector without trying its token.", default=False)

    splunk_hec_raw: bool = setting("Whether to send text that Splunk breaks into events.", default=False, group=_EVENTS)
    splunk_hec_raw_line_breaker: str = setting(
        "What follows each raw record. By default a newline.", default="", group=_EVENTS
    )
    splunk_hec_json_event_formatted: bool = setting(
        "Whether values are already HEC events.", default=False, group=_EVENTS
    )
    splunk_hec_json_event_enrichment: list[str] = setting(
        "Indexed fields for every event, as name=value.", default=[], group=_EVENTS
    )
    splunk_hec_track_data: bool = setting(
        "Whether to index each record's topic, partition, offset, timestamp and key.", default=False, group=_EVENTS
    )
    splunk_hec_use_record_timestamp: bool = setting(
        "Whether an event gets its record's timestamp.", default=True, group=_EVENTS
    )
    splunk_hec_auto_extract_timestamp: bool = setting(
        "Whether Splunk looks for the time in the event's text.", default=False, group=_EVENTS
    )
    enable_timestamp_extraction: bool = setting("Whether the sink looks for it there.", default=False, group=_EVENTS)
    timestamp_regex: str = setting("Finds the time, in a group (?<time>...).", default="", group=_EVENTS)
    timestamp_format: str = setting("A pattern of SimpleDateFormat, or `epoch`.", default="", group=_EVENTS)
    timestamp_timezone: str = setting("The zone of a time that has none. By default UTC.", default="", group=_EVENTS)
    readable_values: bool = readable_values_setting()
    round_fields: list[str] = round_fields_setting()

    splunk_header_support: bool = setting("Whether headers may choose the metadata.", default=False, group=_HEADERS)
    splunk_header_index: str = setting("The header with the index.", default="splunk.header.index", group=_HEADERS)
    splunk_header_source: str = setting("The header with the source.", default="splunk.header.source", group=_HEADERS)
    splunk_header_sourcetype: str = setting(
        "The header with the source type.", default="splunk.header.sourcetype", group=_HEADERS
    )
    splunk_header_host: str = setting("The header with the host.", default="splunk.header.host", group=_HEADERS)
    splunk_header_custom: list[str] = setting("Headers that become indexed fields.", default=[], group=_HEADERS)

    splunk_hec_ack_enabled: bool = setting(
        "Whether to commit only what Splunk has confirmed as indexed.", default=False, group=_ACKS
    )
    splunk_hec_ack_poll_interval: int = setting("Seconds between two polls.", default=10, minimum=1, group=_ACKS)
    splunk_hec_event_timeout: int = setting(
        "Seconds after which unconfirmed events are sent again.", default=300, minimum=1, group=_ACKS
    )
    splunk_hec_max_outstanding_events: int = setting(
        "The unconfirmed events at which a task waits.", default=1_000_000, minimum=1, group=_ACKS
    )
    buffer_memory: int = setting("The bytes at which it waits.", default=128 << 20, minimum=1, group=_ACKS)

    splunk_hec_max_batch_size: int = setting("The most events in a request.", default=500, minimum=1, group=_REQUESTS)
    splunk_hec_max_batch_bytes: int = setting(
        "The most bytes in a request of several events.", default=1_000_000, minimum=1, group=_REQUESTS
    )
    splunk_hec_total_channels: int = setting(
        "A task's channels. Each URI gets at least one.", default=2, minimum=1, maximum=1000, group=_REQUESTS
    )
    splunk_hec_enable_compression: bool = setting("Whether to use gzip.", default=False, group=_REQUESTS)
    splunk_hec_socket_timeout: int = setting("Seconds that a request may take.", default=60, minimum=1, group=_REQUESTS)
    splunk_hec_backoff_threshhold_seconds: int = setting(
        "How long a URI that has failed is left out, while others work.", default=60, minimum=0, group=_REQUESTS
    )

    splunk_hec_ssl_validate_certs: bool = setting("Whether to verify Splunk's certificate.", default=True, group=_TLS)
    splunk_hec_ssl_trust_store_path: Path | None = setting(
        "The CAs to trust, as PEM, PKCS12 or JKS. By default the system's.", default=None, group=_TLS
    )
    splunk_hec_ssl_trust_store_password: str = setting("Its password.", default="", secret=True, group=_TLS)

    def check(self) -> None:
        if not self.splunk_hec_uri or not all(map(_is_address, self.splunk_hec_uri)):
            raise SettingError("splunk.hec.uri", "give addresses such as https://splunk:8088, without a user or query")
        token = self.splunk_hec_token.strip()
        if not (token and token.isascii() and token.isprintable()):
            raise SettingError("splunk.hec.token", "give one line of ASCII")
        for name in _BY_TOPIC.values():
            if (count := len(self._listed(name))) not in (1, len(self.topics)):
                raise SettingError(
                    name, f"give one value, or one for each of the {len(self.topics)} topics, not {count}"
                )
        if not all(each.find("=") > 0 for each in self.splunk_hec_json_event_enrichment):
            raise SettingError("splunk.hec.json.event.enrichment", "write each field as name=value")
        self.time_in_text()

    def metadata_of(self, topic: str) -> dict[str, str]:
        lists = {key: self._listed(name) for key, name in _BY_TOPIC.items()}
        found = {key: values[self.topics.index(topic) if len(values) > 1 else 0] for key, values in lists.items()}
        return {key: value for key, value in found.items() if value}

    def own_indexes(self) -> set[str]:
        """The empty name stands for the token's default."""
        return {"", *self._listed("splunk.indexes")}

    def time_in_text(self) -> TimeInText | None:
        if not self.enable_timestamp_extraction:
            return None
        return TimeInText(self.timestamp_regex, self.timestamp_format, self.timestamp_timezone)

    def unused(self) -> list[str]:
        """The settings that are given, but belong to the other endpoint or need another setting."""
        names = [*_NOT_FOR_RAW] if self.splunk_hec_raw else ["splunk.hec.raw.line.breaker"]
        if not (self.splunk_header_support or self.splunk_hec_raw):
            names.append("splunk.header.custom")
        return [name for name in names if getattr(self, name.replace(".", "_"))]

    def _listed(self, name: str) -> list[str]:
        return [each.strip() for each in getattr(self, name.replace(".", "_")).split(",")]


def _is_address(uri: str) -> bool:
    try:
        parts = urlsplit(uri)
        is_whole = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False
    return is_whole and uri.isprintable() and not any(mark in uri for mark in "@?# ")
