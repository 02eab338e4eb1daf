"""The SQL sink under the class name and settings of Debezium's JDBC sink."""

from __future__ import annotations

from dataclasses import replace
from typing import Literal

from barnabas.connect.api import SettingError, setting
from barnabas.connect.connectors import java_settings
from barnabas.connect.connectors.sql.sink import SqlSink
from barnabas.connect.connectors.sql.sink_settings import SinkSettings


class DebeziumSinkSettings(SinkSettings):
    _lacks = java_settings.DEBEZIUM_SINK

    connection_user: str | None = setting(
        "The database's user.",
        default=None,
        name="connection.username",
        aliases=("connection.user",),
        importance="high",
        group="Database",
    )
    db_timezone: str = setting(
        "The time zone of columns that have none.",
        default="UTC",
        name="use.time.zone",
        aliases=("database.time_zone", "db.timezone"),
        group="Database",
    )
    quote_sql_identifiers: Literal["always", "never"] = setting(
        "Confluent's way to say quote.identifiers.", default="never", importance="low", group="Database"
    )
    quote_identifiers: bool = setting("Whether names keep their case in PostgreSQL.", default=False, group="Database")
    table_name_format: str = setting(
        "The table of a record, perhaps after its schema and a dot.",
        default="${topic}",
        name="collection.name.format",
        aliases=("table.name.format",),
        group="Tables",
    )
    schema_evolution: Literal["none", "basic"] | None = setting(
        "With basic, the sink creates tables and adds columns. With none, not even a copy gets columns.",
        default=None,
        group="Tables",
    )
    pk_mode: Literal["none", "kafka", "record_key", "record_value"] = setting(
        "Where the primary key comes from.",
        default="none",
        name="primary.key.mode",
        aliases=("pk.mode",),
        importance="high",
        group="Writes",
    )
    pk_fields: list[str] = setting(
        "The columns of the primary key.", default=[], name="primary.key.fields", aliases=("pk.fields",), group="Writes"
    )

    def check(self) -> None:
        try:
            super().check()
        except SettingError as error:
            name, problem = error.name, error.problem
            for definition in self.definitions():
                for confluents in definition.aliases:
                    name = definition.name if name == confluents else name
                    problem = problem.replace(confluents, definition.name)
            raise SettingError(name, problem) from None


class DebeziumSqlSink(SqlSink):
    """Writes records to tables of PostgreSQL, MariaDB or SQLite, and takes Debezium's settings."""

    settings_class = DebeziumSinkSettings

    def __init__(self, settings: DebeziumSinkSettings) -> None:
        if settings.schema_evolution == "basic":
            settings = replace(settings, auto_create=True, auto_evolve=True)
        elif settings.schema_evolution == "none" and settings.auto_evolve is None:
            settings = replace(settings, auto_evolve=False)
        if settings.quote_identifiers:
            settings = replace(settings, quote_sql_identifiers="always")
        super().__init__(settings)
