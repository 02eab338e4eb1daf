"""The connector's settings. They have Debezium's names and defaults."""

from __future__ import annotations

from pathlib import Path
from typing import Final, Literal

from barnabas.connect.api import SettingError, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.connectors import java_settings
from barnabas.connect.connectors.capture.settings import EVENTS, SELECTION, SERVER, TYPES, CaptureSettings, expect
from barnabas.connect.connectors.database_tls import Tls
from barnabas.connect.connectors.libpq import libpq_tls

_SLOT: Final = "Slot and publication"


class PostgresSettings(CaptureSettings):
    _lacks = java_settings.POSTGRES
    _filters = ("schema", "table", "column", "message.prefix")

    database_hostname: str = setting("The server's name or address.", group=SERVER)
    database_port: int = setting("The server's port.", default=5432, minimum=1, maximum=65535, group=SERVER)
    database_user: str = setting("A role that has REPLICATION, and may read the tables.", group=SERVER)
    database_password: str = setting("The role's password.", default="", secret=True, importance="high", group=SERVER)
    database_dbname: str = setting("The database whose changes to read.", group=SERVER)
    database_sslmode: Literal["disable", "allow", "prefer", "require", "verify-ca", "verify-full"] | None = setting(
        "Whether to use TLS, and how to check the server. By default verify-full, but prefer on loopback without a CA.",
        default=None,
        group=SERVER,
    )
    database_sslrootcert: Path | None = setting("The CAs to trust, as PEM.", default=None, group=SERVER)
    database_sslcert: Path | None = setting("The client's certificate, as PEM.", default=None, group=SERVER)
    database_sslkey: Path | None = setting("The client's private key.", default=None, group=SERVER)
    database_sslpassword: str = setting("The password of that key.", default="", secret=True, group=SERVER)
    database_tcp_keepalive: bool = setting(
        "Whether to probe a silent server.", name="database.tcpKeepAlive", default=True, group=SERVER
    )
    key_change_handling_mode: Literal["fail", "warn"] = setting(
        "What to do if DDL moves a table's keys to other partitions.", default="warn", group=EVENTS
    )

    plugin_name: Literal["pgoutput"] = setting("The server's output plugin.", default="pgoutput", group=_SLOT)
    slot_name: str = setting("The replication slot. Each connector needs its own.", default="debezium", group=_SLOT)
    slot_drop_on_stop: bool = setting("Whether to drop the slot when the task stops.", default=False, group=_SLOT)
    slot_drop_on_reset: bool = setting(
        "Whether a reset of the offsets drops the slot, and the publication if that has the slot's name.",
        default=False,
        group=_SLOT,
    )
    slot_failover: bool = setting(
        "Whether standbys keep a copy of a new slot. It needs PostgreSQL 17.", default=False, group=_SLOT
    )
    offset_mismatch_strategy: Literal["repair", "trust_offset", "trust_greater_lsn", "no_validation"] = setting(
        "If the slot is ahead of the offset, repair copies the tables again where table.repair.mode allows that. "
        "Otherwise it stops the task, as trust_offset does. The others accept the gap.",
        default="repair",
        group=_SLOT,
    )
    publication_name: str = setting("The publication to read.", default="dbz_publication", group=_SLOT)
    publication_autocreate_mode: Literal["all_tables", "filtered", "no_tables", "disabled"] = setting(
        "Which tables a new publication gets. filtered also updates an existing one.", default="all_tables", group=_SLOT
    )
    publish_via_partition_root: bool = setting(
        "Whether a new publication reports a partition's changes as those of its table.", default=False, group=_SLOT
    )

    schema_include_list: list[str] = setting("Patterns of the schemas to read.", default=[], group=SELECTION)
    schema_exclude_list: list[str] = setting("Patterns of the schemas to leave out.", default=[], group=SELECTION)
    message_prefix_include_list: list[str] = setting(
        "Patterns of the prefixes of logical messages to read.", default=[], group=SELECTION
    )
    message_prefix_exclude_list: list[str] = setting(
        "Patterns of the prefixes of logical messages to leave out.", default=[], group=SELECTION
    )

    include_schema_changes: Literal["false"] = setting(
        "PostgreSQL does not report changes of schemas.", default="false", group=EVENTS
    )
    reselect_enabled: bool = setting(
        "Whether to read a row from its table when the log alone would leave a copy wrong.",
        default=True,
        group=EVENTS,
    )
    money_fraction_digits: int = setting("The scale of money.", default=2, minimum=0, maximum=18, group=TYPES)
    interval_handling_mode: Literal["numeric", "string"] = setting(
        "The form of interval.", default="numeric", group=TYPES
    )
    hstore_handling_mode: Literal["json", "map"] = setting("The form of hstore.", default="json", group=TYPES)
    unavailable_value_placeholder: str = setting(
        "Stands for a large value that an update did not touch. It may be hex:DIGITS.",
        default="__debezium_unavailable_value",
        group=TYPES,
    )

    @property
    def address(self) -> str:
        return f"{self.database_hostname}:{self.database_port}/{self.database_dbname}"

    def check(self) -> None:
        # Through a Unix socket, the server would take the worker's own account for a login.
        expect("database.hostname", self.database_hostname, r"[^/@,\s]+", "name one host")
        expect("slot.name", self.slot_name, r"[a-z0-9_]{1,63}", "use up to 63 small letters, digits and underscores")
        expect("publication.name", self.publication_name, r"[^\0]{1,63}", "use 1 to 63 characters")
        placeholders = r"hex:([0-9a-fA-F]{2})+|(?!hex:).+"
        expect("unavailable.value.placeholder", self.unavailable_value_placeholder, placeholders, "give text or hex")
        if self.database_sslmode == "verify-ca" and self.database_sslrootcert is None:
            raise SettingError("database.sslrootcert", "verify-ca needs the CA's certificate")
        with as_setting_error("database.sslmode", ValueError):
            self.tls()
        super().check()

    def tls(self) -> tuple[Tls, dict[str, str]]:
        return libpq_tls(self.database_hostname, self.database_sslmode, self.database_sslrootcert, "database.sslmode")

    @property
    def placeholder(self) -> bytes:
        text = self.unavailable_value_placeholder
        return bytes.fromhex(text.removeprefix("hex:")) if text.startswith("hex:") else text.encode()
