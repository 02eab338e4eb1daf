"""The connector's settings. They have Debezium's names and defaults."""

from __future__ import annotations

from pathlib import Path
from typing import Final, Literal

from barnabas.connect.api import SettingError, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.connectors import java_settings
from barnabas.connect.connectors.capture.settings import (
    EVENTS,
    SELECTION,
    SERVER,
    SNAPSHOT,
    TYPES,
    CaptureSettings,
    expect,
)
from barnabas.connect.connectors.database_tls import Tls, tls_for
from barnabas.connect.connectors.mysql_login import TLS_MODES

SYSTEM_DATABASES: Final = ("mysql", "sys", "information_schema", "performance_schema")


class MysqlSettings(CaptureSettings):
    _lacks = java_settings.MYSQL
    _filters = ("database", "table", "column")

    database_hostname: str = setting("The server's name or address.", group=SERVER)
    database_port: int = setting("The server's port.", default=3306, minimum=1, maximum=65535, group=SERVER)
    database_user: str = setting("A user who may read the tables and the binlog.", group=SERVER)
    database_password: str = setting("The user's password.", default="", secret=True, importance="high", group=SERVER)
    database_server_id: int = setting(
        "A number that no other replica or connector of the server has.", minimum=1, maximum=2**32 - 1, group=SERVER
    )
    database_ssl_mode: (
        Literal[
            "disabled",
            "preferred",
            "required",
            "verify_ca",
            "verify_identity",
            "disable",
            "trust",
            "verify-ca",
            "verify-full",
        ]
        | None
    ) = setting(
        "Whether to use TLS, and how to check the server. "
        "By default verify_identity, but preferred on loopback without a CA.",
        default=None,
        group=SERVER,
    )
    database_ssl_truststore: Path | None = setting("The CAs to trust, as PEM.", default=None, group=SERVER)
    database_ssl_keystore: Path | None = setting(
        "The client's certificate and key, as PEM.", default=None, group=SERVER
    )
    database_ssl_keystore_password: str = setting("The password of that key.", default="", secret=True, group=SERVER)
    connect_timeout_ms: int = setting(
        "How long a login may take, or the binlog may lack heartbeats.",
        default=30_000,
        minimum=1,
        maximum=2**31,
        group=SERVER,
    )

    database_include_list: list[str] = setting("Patterns of the databases to read.", default=[], group=SELECTION)
    database_exclude_list: list[str] = setting("Patterns of the databases to leave out.", default=[], group=SELECTION)

    snapshot_locking_mode: Literal["minimal", "minimal_percona", "none"] = setting(
        "MySQL stops writes for a moment as a snapshot begins. none needs MariaDB or Percona Server, which never do.",
        default="minimal",
        group=SNAPSHOT,
    )

    include_schema_changes: bool = setting(
        "Whether the topic that topic.prefix names gets the DDL of the tables.", default=True, group=EVENTS
    )
    include_query: bool = setting(
        "Whether an event has the statement that caused it, if the server logs that.", default=False, group=EVENTS
    )
    event_processing_failure_handling_mode: Literal["fail", "warn"] = setting(
        "A change that the binlog does not tell in full stops the task, or is lost with a warning.",
        default="fail",
        aliases=("event.deserialization.failure.handling.mode",),
        group=EVENTS,
    )

    time_precision_mode: Literal[  # pyright: ignore[reportIncompatibleVariableOverride]
        "adaptive_time_microseconds", "connect", "isostring", "microseconds", "nanoseconds"
    ] = setting("The form of date, time and datetime.", default="adaptive_time_microseconds", group=TYPES)
    bigint_unsigned_handling_mode: Literal["long", "precise"] = setting(
        "The form of bigint unsigned. With long, a value from 2^63 on stops the task.", default="long", group=TYPES
    )

    @property
    def address(self) -> str:
        return f"{self.database_hostname}:{self.database_port}"

    def check(self) -> None:
        expect("database.hostname", self.database_hostname, r"[^/@,\s]+", "name one host")
        super().check()
        if self.snapshot_mode == "never":
            raise SettingError("snapshot.mode", "use no_data, or give an offset to begin earlier in the binlog")
        if self.include_query and self.hides_columns:
            raise SettingError("include.query", "statements would show the values of hidden columns")
        with as_setting_error("database.ssl.mode", ValueError):
            self.tls()

    def tls(self) -> Tls:
        return tls_for(
            [self.database_hostname],
            TLS_MODES.get(self.database_ssl_mode or ""),
            has_ca=self.database_ssl_truststore is not None,
            on_loopback="if offered",
            way_out="database.ssl.mode=preferred",
        )

    @property
    def batch_bytes(self) -> int:
        return self.max_queue_size_in_bytes or 2 << 20

    def includes_table(self, schema: str, table: str) -> bool:
        return schema.lower() not in SYSTEM_DATABASES and super().includes_table(schema, table)
