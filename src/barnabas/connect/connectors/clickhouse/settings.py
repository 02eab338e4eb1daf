"""The settings of the ClickHouse sink."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cached_property
from pathlib import Path
from typing import Final, Literal

from barnabas.client.tls.properties import NAMES, files_of
from barnabas.connect.api import SettingError, Settings, setting
from barnabas.connect.changes.target_table_state import Policy
from barnabas.connect.connectors.clickhouse.java_settings import HARMLESS_PROPERTY, LACKS
from barnabas.connect.connectors.clickhouse.statements import TableName
from barnabas.connect.connectors.database_tls import Level, Tls, tls_for
from barnabas.connect.connectors.exact import placeholder_setting, round_fields_setting
from barnabas.connect.connectors.target_tables import confirmed_setting, stale_rows_setting

_HOST: Final = re.compile(r"[\w.-]+|\[?[0-9a-fA-F:]*:[0-9a-fA-F]*:[0-9a-fA-F:.]*\]?", re.ASCII)
_OURS: Final = ("insert_deduplication_token", "query", "query_id", "database", "user", "password")
_NEEDED: Final = {
    "insert_deduplicate": "1",
    "deduplicate_insert": "enable",
    "wait_for_async_insert": "1",
    "wait_end_of_query": "1",
}
_SKIPS: Final = "input_format_skip_unknown_fields"
_NULLS: Final = "input_format_null_as_default"
_IDLE: Final = ("async_insert", "input_format_", "date_time_")
_NEEDED_OFF: Final = ("input_format_allow_errors_num", "input_format_allow_errors_ratio")


class ClickHouseSettings(Settings):
    _lacks = LACKS

    hostname: str = setting("The server's name or address.", group="Server")
    port: int = setting("Its port for HTTP or HTTPS.", default=8443, minimum=1, maximum=65535, group="Server")
    wants_tls: bool | None = setting(
        "Whether to use HTTPS. By default yes, except on loopback without ssl. settings.",
        name="ssl",
        default=None,
        group="Server",
    )
    ssl: dict[str, str] = setting("Kafka's ssl. settings, for HTTPS.", default={}, group="Server")
    username: str = setting("The user.", default="default", group="Server")
    password: str = setting("That user's password.", default="", secret=True, group="Server")
    timeout_seconds: int = setting(
        "The wait for a response. 0 stands for 30.", name="timeoutSeconds", default=30, minimum=0, group="Server"
    )
    insert_timeout_ms: int = setting(
        "The wait for an insert.", name="clickhouseClientInsertTimeoutMs", default=240_000, minimum=100, group="Server"
    )
    proxy_type: Literal["NONE", "IGNORE", "DIRECT", "HTTP"] = setting(
        "HTTP uses a proxy.", name="proxyType", default="NONE", group="Server"
    )
    proxy_host: str = setting("The proxy's name or address.", name="proxyHost", default="", group="Server")
    proxy_port: int = setting("Its port.", name="proxyPort", default=-1, maximum=65535, group="Server")
    clickhouse_settings: list[str] = setting(
        "Pairs of NAME=VALUE for each insert.", name="clickhouseSettings", default=[], group="Server"
    )
    driver_properties: str = setting(
        "For Java's driver. Its timeouts and retries have no effect, and the rest is refused.",
        name="jdbcConnectionProperties",
        default="",
        secret=True,
        importance="low",
        group="Server",
    )
    database: str = setting("The database of the tables.", default="default", group="Tables")
    topic_table_map: list[str] = setting(
        "Pairs of TOPIC=TABLE. By default a table has its topic's name.",
        name="topic2TableMap",
        default=[],
        group="Tables",
    )
    splits_topic: bool = setting(
        "Whether a topic's name may begin with a database.", name="enableDbTopicSplit", default=False, group="Tables"
    )
    split_char: str = setting("What follows that database.", name="dbTopicSplitChar", default="", group="Tables")
    auto_create: bool = setting("Whether to create missing tables.", default=False, group="Tables")
    auto_evolve: bool | None = setting(
        "Whether to add a column for each new field. By default, with auto.create and for a mirror.",
        default=None,
        group="Tables",
    )
    round_fields: list[str] = round_fields_setting()
    unavailable_value_placeholder: str = placeholder_setting()
    mirrors: bool = setting(
        "Whether to apply change events to a ReplacingMergeTree.",
        name="debeziumCDCEnabled",
        default=False,
        group="Tables",
    )
    stale_rows: Policy = stale_rows_setting("Tables")
    stale_rows_confirmed: dict[str, str] = confirmed_setting("Tables")
    exactly_once: bool = setting(
        "Whether to store each batch in state.table first, so that a crash repeats no row.",
        name="exactlyOnce",
        default=True,
        group="Inserts",
    )
    state_table: str = setting("The sink's own table.", default="barnabas_connect_state", group="Inserts")
    buffer_count: int = setting(
        "So many rows start an insert. 0 stands for 50,000.", name="bufferCount", default=0, minimum=0, group="Inserts"
    )
    buffer_bytes: int = setting(
        "So many bytes start an insert.", default=16 << 20, minimum=1, maximum=128 << 20, group="Inserts"
    )
    buffer_flush_time: int = setting(
        "The ms for which rows wait. The sink looks once a second.",
        name="bufferFlushTime",
        default=0,
        minimum=0,
        group="Inserts",
    )

    @cached_property
    def insert_settings(self) -> dict[str, str]:
        return _pairs("clickhouseSettings", self.clickhouse_settings)

    @cached_property
    def _tables(self) -> dict[str, str]:
        return _pairs("topic2TableMap", self.topic_table_map)

    @cached_property
    def tls_properties(self) -> dict[str, str]:
        return {f"ssl.{name}": value for name, value in self.ssl.items()}

    @property
    def skips_unknown_fields(self) -> bool:
        return self.insert_settings.get(_SKIPS, "0").lower() in ("1", "true")

    @property
    def evolves(self) -> bool:
        is_usual = (self.auto_create or self.mirrors) and not self.skips_unknown_fields
        return is_usual if self.auto_evolve is None else self.auto_evolve

    @property
    def takes_null_as_default(self) -> bool:
        return self.insert_settings.get(_NULLS, "0").lower() in ("1", "true")

    def idle(self) -> list[str]:
        """The sink gathers and parses rows itself."""
        names = [it for it in self.insert_settings if it.startswith(_IDLE) and it not in (_SKIPS, _NULLS)]
        return [*names, "jdbcConnectionProperties"] if self.driver_properties else names

    def table_of(self, topic: str) -> TableName:
        database, parts = self.database, topic.split(self.split_char) if self.splits_topic else []
        if len(parts) == 2:
            database, topic = parts
        return TableName(database, self._tables.get(topic, topic))

    @property
    def tls(self) -> Tls:
        chosen: Level | None = None if self.wants_tls is None else "host" if self.wants_tls else "off"
        return tls_for([self.hostname], chosen, has_ca=bool(self.ssl), on_loopback="off", way_out="ssl=false")

    @property
    def uses_tls(self) -> bool:
        return self.tls.level != "off"

    def check(self) -> None:
        if not _HOST.fullmatch(self.hostname):
            raise SettingError("hostname", "give a name or an address, without a scheme or a port")
        if self.proxy_type == "HTTP" and not (_HOST.fullmatch(self.proxy_host) and self.proxy_port > 0):
            raise SettingError("proxyHost", "proxyType=HTTP needs proxyHost and proxyPort")
        if unknown := [name for name in self.tls_properties if name not in NAMES]:
            raise SettingError(unknown[0], "there is no such setting")
        if self.ssl and self.wants_tls is False:
            raise SettingError("ssl", "the settings for TLS need ssl=true")
        for pair in self.driver_properties.strip().removeprefix("?").split("&"):
            if not (HARMLESS_PROPERTY.fullmatch(pair) or (pair.lower() == "ssl=true" and self.uses_tls)):
                problem = f"remove {pair.partition('=')[0]}; use ssl, ssl.truststore.location or clickhouseSettings"
                raise SettingError("jdbcConnectionProperties", problem)
        if self.splits_topic and not self.split_char:
            raise SettingError("dbTopicSplitChar", "enableDbTopicSplit=true needs it")
        if not self.state_table or not self.database:
            raise SettingError("database" if self.state_table else "state.table", "give a name")
        _pairs("topic2TableMap", self.topic_table_map)
        for name, value in self.insert_settings.items():
            needed = "0" if name in _NEEDED_OFF else _NEEDED.get(name)
            if name in _OURS or needed not in (None, {"true": "1", "false": "0"}.get(value.lower(), value)):
                raise SettingError("clickhouseSettings", f"remove {name}, with which rows could be lost or repeated")

    def paths(self) -> Iterator[tuple[str, Path]]:
        return files_of(self.tls_properties)


def _pairs(name: str, texts: list[str]) -> dict[str, str]:
    pairs = {left.strip(): right.strip() for left, _, right in (text.partition("=") for text in texts)}
    if not all(pairs) or not all(pairs.values()):
        raise SettingError(name, "give pairs such as a=b,c=d")
    return pairs
