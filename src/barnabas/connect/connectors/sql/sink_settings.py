"""The settings of the SQL sink."""

from __future__ import annotations

from typing import Final, Literal

from barnabas.connect.api import SettingError, setting
from barnabas.connect.connectors import java_settings
from barnabas.connect.connectors.exact import placeholder_setting
from barnabas.connect.connectors.sql.database import ConnectionSettings
from barnabas.connect.connectors.target_tables import confirmed_setting, stale_rows_setting

COORDINATES: Final = ("__connect_topic", "__connect_partition", "__connect_offset")


class SinkSettings(ConnectionSettings):
    _lacks = java_settings.SQL_SINK

    table_name_format: str = setting(
        "The table of a record, perhaps after its schema and a dot.", default="${topic}", group="Tables"
    )
    auto_create: bool = setting("Whether to create a missing table.", default=False, group="Tables")
    auto_evolve: bool | None = setting(
        "Whether to add missing columns, and widen narrow ones. By default, with auto.create and for a copy.",
        default=None,
        group="Tables",
    )
    insert_mode: Literal["insert", "upsert", "update"] = setting(
        "How a row is written.", default="insert", importance="high", group="Writes"
    )
    pk_mode: Literal["none", "kafka", "record_key", "record_value"] = setting(
        "Where the primary key comes from.", default="none", importance="high", group="Writes"
    )
    pk_fields: list[str] = setting("The columns of the primary key.", default=[], group="Writes")
    pk_check_forms: bool = setting(
        "Whether to refuse a key that the table has in a coarser form or another spelling.",
        default=True,
        importance="low",
        group="Writes",
    )
    fields_whitelist: list[str] = setting("The fields to write. By default all.", default=[], group="Writes")
    replace_null_with_default: bool = setting(
        "Whether a null field takes its schema's default.", default=False, importance="low", group="Writes"
    )
    delete_enabled: bool = setting("Whether tombstones and delete events delete rows.", default=False, group="Writes")
    truncate_enabled: bool | None = setting(
        "Whether truncate events remove the sink's rows. By default, for a copy that is no archive.",
        default=None,
        group="Writes",
    )
    truncations_table: str = setting(
        "The table in which the sink notes each table's last truncation.",
        default="barnabas_truncations",
        importance="low",
        group="Writes",
    )
    stale_rows: Literal["auto", "remove", "keep"] = stale_rows_setting("Writes")
    stale_rows_confirmed: dict[str, str] = confirmed_setting("Writes")
    copies_table: str = setting(
        "The table in which the sink notes how far each captured table is copied.",
        default="barnabas_copies",
        importance="low",
        group="Writes",
    )
    round_fields: list[str] = setting(
        "The fields whose numbers and times may lose digits in their columns, or * for all.", default=[], group="Writes"
    )
    unavailable_value_placeholder: str = placeholder_setting(group="Writes")
    offsets_table: str | None = setting(
        "A table in which the sink keeps its offsets, so that it writes no record twice.", default=None, group="Writes"
    )
    batch_size: int = setting("The most rows of one statement.", default=3000, minimum=0, group="Writes")
    max_retries: int = setting(
        "How often a write is repeated before the task fails and is restarted.", default=10, minimum=0, group="Retries"
    )
    retry_backoff_ms: int = setting("The wait between these tries.", default=3000, minimum=0, group="Retries")

    @property
    def mirrors(self) -> bool:
        return self.delete_enabled and self.insert_mode == "upsert"

    @property
    def evolves(self) -> bool:
        return (self.auto_create or self.mirrors) if self.auto_evolve is None else self.auto_evolve

    def check(self) -> None:
        super().check()
        if not self.table_name_format.strip(". ") or self.table_name_format.count(".") > 2:
            raise SettingError("table.name.format", "give a table, or a schema, a dot and a table")
        if "${" in self.table_name_format.replace("${topic}", ""):
            raise SettingError("table.name.format", "the only placeholder is ${topic}")
        *qualifiers, _ = self.table_name_format.split(".")
        if len(qualifiers) == 2 and qualifiers[0] != self.address.database:
            raise SettingError("table.name.format", f"{qualifiers[0]} is not the database of connection.url")
        if self.insert_mode != "insert" and self.pk_mode == "none":
            raise SettingError("pk.mode", f"insert.mode={self.insert_mode} needs a primary key")
        if self.delete_enabled and self.pk_mode != "record_key":
            raise SettingError("delete.enabled", "deletes need pk.mode=record_key")
        if self.stale_rows == "remove" and not self.mirrors:
            raise SettingError("stale.rows", "to remove rows, set insert.mode=upsert and delete.enabled=true")
        if self.pk_mode == "none" and self.pk_fields and self.pk_fields != ["none"]:
            raise SettingError("pk.fields", "set pk.mode too, to say where these fields come from")
        if self.pk_mode == "kafka" and len(self.pk_fields) not in (0, len(COORDINATES)):
            raise SettingError("pk.fields", "with pk.mode=kafka, name three columns: topic, partition and offset")
