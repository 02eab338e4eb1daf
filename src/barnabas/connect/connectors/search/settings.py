"""The settings of the search sink."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property
from pathlib import Path
from typing import Final, Literal

import httpx2

from barnabas.client.tls.properties import NAMES, files_of
from barnabas.connect.api import SettingError, Settings, setting
from barnabas.connect.changes.decoder import EventDecoder
from barnabas.connect.connectors import java_settings
from barnabas.connect.connectors.exact import placeholder_setting, round_fields_setting

TLS_PREFIX: Final = "elastic.https."


class SearchSettings(Settings):
    _lacks = java_settings.SEARCH

    connection_url: list[str] = setting("The servers, such as http://search:9200.", group="Server")
    connection_username: str | None = setting("The user.", default=None, group="Server")
    connection_password: str | None = setting("That user's password.", default=None, secret=True, group="Server")
    connection_timeout_ms: int = setting("The wait for a connection.", default=10_000, minimum=1, group="Server")
    read_timeout_ms: int = setting("The wait for an answer.", default=60_000, minimum=1, group="Server")
    connection_compression: bool = setting("Whether to compress requests with gzip.", default=False, group="Server")
    elastic_security_protocol: Literal["PLAINTEXT", "SSL"] = setting(
        "SSL insists on https. An https URL uses TLS in any case.", default="PLAINTEXT", group="Server"
    )
    elastic_https: dict[str, str] = setting("Kafka's ssl. settings, for https.", default={}, group="Server")
    max_connection_idle_time_ms: int = setting(
        "How long an unused connection is kept.", default=60_000, minimum=0, importance="low", group="Server"
    )
    topic_index_map: list[str] = setting("Pairs of TOPIC:INDEX.", default=[], group="Documents")
    key_ignore: bool = setting(
        "Whether a document's id is the record's topic, partition and offset, and not its key.",
        default=False,
        importance="high",
        group="Documents",
    )
    topic_key_ignore: list[str] = setting("The topics whose keys are ignored.", default=[], group="Documents")
    schema_ignore: bool = setting("Whether the server alone chooses the mapping.", default=False, group="Documents")
    topic_schema_ignore: list[str] = setting("The topics whose schemas are ignored.", default=[], group="Documents")
    compact_map_entries: bool = setting("Whether maps with text keys are objects.", default=True, group="Documents")
    write_method: Literal["insert", "upsert"] = setting(
        "Whether a record replaces its document, or only the fields that it has.", default="insert", group="Documents"
    )
    upsert_objects: Literal["merge", "replace"] | None = setting(
        "What an upsert does to inner objects. By default it replaces only maps.", default=None, group="Documents"
    )
    external_version_header: str = setting(
        "The header with a document's version. By default the offset is the version.", default="", group="Documents"
    )
    round_fields: list[str] = round_fields_setting()
    unavailable_value_placeholder: str = placeholder_setting()
    behavior_on_recreated_topic: Literal["fail", "ignore"] = setting(
        "What to do if an index was filled from an earlier topic of the same name.", default="fail", group="Documents"
    )
    behavior_on_truncate: Literal["fail", "ignore"] = setting(
        "For the rows of a captured table that was truncated. With ignore, its older documents stay.", default="fail"
    )
    behavior_on_null_values: Literal["fail", "ignore", "delete"] = setting(
        "What a tombstone does.", default="fail", group="Documents"
    )
    behavior_on_malformed_documents: Literal["fail", "warn", "ignore"] = setting(
        "What happens to a rejected document without errors.tolerance=all.", default="fail", group="Documents"
    )
    drop_invalid_message: bool = setting(
        "Whether to skip a record that makes no document, without errors.tolerance=all.",
        default=False,
        group="Documents",
    )
    batch_size: int = setting("The most documents of one request.", default=2000, minimum=1, group="Requests")
    bulk_size_bytes: int = setting("The size of a request; -1 for any.", default=5 << 20, minimum=-1, group="Requests")
    max_buffered_records: int = setting("Another bound on a request.", default=20_000, minimum=1, group="Requests")
    max_in_flight_requests: int = setting(
        "A bound that always holds: a task sends one request at a time.", default=5, minimum=1, group="Requests"
    )
    linger_ms: int = setting("A bound that always holds: a task sends at once.", default=1, minimum=0, group="Requests")
    flush_synchronously: Literal["true"] = setting(
        "Offsets are always committed after their documents.", default="true", importance="low", group="Requests"
    )
    flush_timeout_ms: int = setting("The time for one whole request.", default=180_000, minimum=1, group="Requests")
    max_retries: int = setting(
        "How often a request is repeated before the task fails and is restarted.",
        default=5,
        minimum=0,
        group="Requests",
    )
    retry_backoff_ms: int = setting("The first wait. It doubles each time.", default=100, minimum=0, group="Requests")

    @cached_property
    def decoder(self) -> EventDecoder:
        return EventDecoder(self.unavailable_value_placeholder, deletes=False)

    @cached_property
    def indexes(self) -> dict[str, str]:
        """By topic."""
        pairs = (pair.partition(":") for pair in self.topic_index_map)
        return {topic.strip(): index.strip() for topic, _, index in pairs}

    def checks_origin(self, topic: str) -> bool:
        """Whether offsets decide which document stays. They are versions, or else a part of the ids."""
        ignores_key = self.key_ignore or topic in self.topic_key_ignore
        has_versions = self.write_method == "insert" and not self.external_version_header
        return self.behavior_on_recreated_topic == "fail" and (ignores_key or has_versions)

    def check(self) -> None:
        if not all(self.indexes) or not all(self.indexes.values()):
            raise SettingError("topic.index.map", "give pairs such as orders:sales,users:people")
        if not self.connection_url:
            raise SettingError("connection.url", "give at least one server")
        for text in self.connection_url:
            try:
                url = httpx2.URL(text)
            except httpx2.InvalidURL:
                url = httpx2.URL()
            if url.scheme not in ("http", "https") or not url.host or url.query or not 0 <= (url.port or 0) < 65536:
                raise SettingError("connection.url", "give URLs such as http://search:9200")
            if url.scheme == "http" and (self.elastic_security_protocol == "SSL" or self.elastic_https):
                raise SettingError("connection.url", "the settings for TLS need https URLs")
        if bool(self.connection_username) != bool(self.connection_password):
            raise SettingError("connection.username", "give it together with connection.password")
        if unknown := [name for name in self.elastic_https if name not in NAMES]:
            raise SettingError(TLS_PREFIX + unknown[0], "there is no such setting")
        if self.key_ignore and self.behavior_on_null_values == "delete":
            raise SettingError("behavior.on.null.values", "a delete needs the key, so key.ignore must be false")
        if self.external_version_header and (self.key_ignore or self.write_method == "upsert"):
            raise SettingError("external.version.header", "versions need key.ignore=false and write.method=insert")

    def paths(self) -> Iterator[tuple[str, Path]]:
        return ((TLS_PREFIX + name, path) for name, path in files_of(self.elastic_https))
