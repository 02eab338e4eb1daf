"""The connector's settings. They have Debezium's names and defaults."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, Literal

from barnabas.connect.api import SettingError, Settings, setting
from barnabas.connect.connectors import java_settings
from barnabas.java import regexes

_SERVER, _SLOT, _SELECTION, _SNAPSHOT, _EVENTS, _TYPES, _FLOW = (
    "Server",
    "Slot and publication",
    "Tables and columns",
    "Snapshot",
    "Events",
    "Types",
    "Flow",
)
_FILTERS: Final = ("schema", "table", "column", "message.prefix")
_LENGTH: Final = re.compile(r"(\d{1,6})\.chars")
_HASH: Final = re.compile(r"v2\.([^.]+)\.with\.salt\.(.+)")
_TOPIC: Final = (r"[A-Za-z0-9._-]+", "use only letters, digits, dots, hyphens and underscores")


class PostgresSettings(Settings):
    _lacks = java_settings.POSTGRES

    database_hostname: str = setting("The server's name or address.", group=_SERVER)
    database_port: int = setting("The server's port.", default=5432, minimum=1, maximum=65535, group=_SERVER)
    database_user: str = setting("A role that has REPLICATION, and may read the tables.", group=_SERVER)
    database_password: str = setting("The role's password.", default="", secret=True, importance="high", group=_SERVER)
    database_dbname: str = setting("The database whose changes to read.", group=_SERVER)
    database_sslmode: Literal["disable", "allow", "prefer", "require", "verify-ca", "verify-full"] = setting(
        "Whether to use TLS, and how to check the server.", default="prefer", group=_SERVER
    )
    database_sslrootcert: Path | None = setting("The authorities to trust, as PEM.", default=None, group=_SERVER)
    database_sslcert: Path | None = setting("The client's certificate, as PEM.", default=None, group=_SERVER)
    database_sslkey: Path | None = setting("The client's private key.", default=None, group=_SERVER)
    database_sslpassword: str = setting("The password of that key.", default="", secret=True, group=_SERVER)
    database_tcp_keepalive: bool = setting(
        "Whether to probe a silent server.", name="database.tcpKeepAlive", default=True, group=_SERVER
    )

    plugin_name: Literal["pgoutput"] = setting("The server's output plugin.", default="pgoutput", group=_SLOT)
    slot_name: str = setting("The replication slot. Each connector needs its own.", default="debezium", group=_SLOT)
    slot_drop_on_stop: bool = setting("Whether to drop the slot when the task stops.", default=False, group=_SLOT)
    slot_failover: bool = setting(
        "Whether standbys keep a copy of a new slot. It needs PostgreSQL 17.", default=False, group=_SLOT
    )
    offset_mismatch_strategy: Literal["trust_offset", "trust_greater_lsn", "no_validation"] = setting(
        "If the slot is ahead of the offset, trust_offset stops the task. The others accept the gap.",
        default="trust_offset",
        group=_SLOT,
    )
    publication_name: str = setting("The publication to read.", default="dbz_publication", group=_SLOT)
    publication_autocreate_mode: Literal["all_tables", "filtered", "no_tables", "disabled"] = setting(
        "Which tables a new publication gets. filtered also updates an existing one.", default="all_tables", group=_SLOT
    )
    publish_via_partition_root: bool = setting(
        "Whether a new publication reports a partition's changes as those of its table.", default=False, group=_SLOT
    )

    schema_include_list: list[str] = setting("Patterns of the schemas to read.", default=[], group=_SELECTION)
    schema_exclude_list: list[str] = setting("Patterns of the schemas to leave out.", default=[], group=_SELECTION)
    table_include_list: list[str] = setting("Patterns of schema.table to read.", default=[], group=_SELECTION)
    table_exclude_list: list[str] = setting("Patterns of schema.table to leave out.", default=[], group=_SELECTION)
    column_include_list: list[str] = setting("Patterns of schema.table.column to keep.", default=[], group=_SELECTION)
    column_exclude_list: list[str] = setting("Patterns of schema.table.column to drop.", default=[], group=_SELECTION)
    column_truncate_to: dict[str, str] = setting("N.chars: the columns to shorten.", default={}, group=_SELECTION)
    column_mask_with: dict[str, str] = setting("N.chars: the columns to star out.", default={}, group=_SELECTION)
    column_mask_hash: dict[str, str] = setting(
        "v2.ALGORITHM.with.salt.SALT: the columns to hash.", default={}, group=_SELECTION
    )
    message_key_columns: str = setting("Other keys, as schema.table:a,b;...", default="", group=_SELECTION)
    message_prefix_include_list: list[str] = setting(
        "Patterns of the prefixes of logical messages to read.", default=[], group=_SELECTION
    )
    message_prefix_exclude_list: list[str] = setting(
        "Patterns of the prefixes of logical messages to leave out.", default=[], group=_SELECTION
    )

    snapshot_mode: Literal["initial", "initial_only", "always", "when_needed", "no_data", "never"] = setting(
        "When to read the rows that the tables already have.", default="initial", group=_SNAPSHOT
    )
    snapshot_include_collection_list: list[str] = setting(
        "Patterns of schema.table that limit the snapshot.", default=[], group=_SNAPSHOT
    )
    snapshot_fetch_size: int = setting("The most rows of one poll.", default=2048, minimum=1, group=_SNAPSHOT)
    snapshot_lock_timeout_ms: int = setting(
        "How long to wait for a table that is being altered.", default=10_000, minimum=0, group=_SNAPSHOT
    )

    topic_prefix: str = setting(
        "Begins each topic's name, and names the connector's offset.", aliases=("database.server.name",), group=_EVENTS
    )
    topic_delimiter: str = setting("Joins the parts of a topic's name.", default=".", group=_EVENTS)
    tombstones_on_delete: bool = setting("Whether a tombstone follows each delete.", default=True, group=_EVENTS)
    skipped_operations: list[Literal["c", "u", "d", "t", "none"]] = setting(
        "The operations to leave out: create, update, delete, truncate.", default=["t"], group=_EVENTS
    )
    skip_messages_without_change: bool = setting(
        "Whether to leave out updates that change no included column.", default=False, group=_EVENTS
    )
    provide_transaction_metadata: bool = setting(
        "Whether to report where transactions begin and end.", default=False, group=_EVENTS
    )
    topic_transaction: str = setting("Ends the name of those reports' topic.", default="transaction", group=_EVENTS)
    include_schema_changes: Literal["false"] = setting(
        "PostgreSQL does not report changes of schemas.", default="false", group=_EVENTS
    )
    extended_headers_enabled: bool = setting(
        "Whether headers name the connector, and tell what the envelope cannot hold.", default=True, group=_EVENTS
    )
    reselect_enabled: bool = setting(
        "Whether to read a row from its table when a change of keys would leave a copy wrong.",
        default=True,
        group=_EVENTS,
    )
    schema_name_adjustment_mode: Literal["none", "avro", "avro_unicode"] = setting(
        "How to make the names of schemas fit for Avro.", default="none", group=_EVENTS
    )
    field_name_adjustment_mode: Literal["none", "avro", "avro_unicode"] = setting(
        "How to make the names of fields fit for Avro.", default="none", group=_EVENTS
    )
    heartbeat_interval_ms: int = setting(
        "How often to send a heartbeat; 0: never.", default=0, minimum=0, group=_EVENTS
    )
    heartbeat_action_query: str = setting("SQL to run with each heartbeat.", default="", group=_EVENTS)
    topic_heartbeat_prefix: str = setting(
        "Begins the name of the heartbeats' topic.",
        default="__debezium-heartbeat",
        aliases=("heartbeat.topics.prefix",),
        group=_EVENTS,
    )

    decimal_handling_mode: Literal["precise", "double", "string"] = setting(
        "The form of numeric and money.", default="precise", group=_TYPES
    )
    money_fraction_digits: int = setting("The scale of money.", default=2, minimum=0, maximum=18, group=_TYPES)
    time_precision_mode: Literal[
        "adaptive", "adaptive_time_microseconds", "connect", "isostring", "microseconds", "nanoseconds"
    ] = setting("The form of date, time and timestamp.", default="adaptive", group=_TYPES)
    interval_handling_mode: Literal["numeric", "string"] = setting(
        "The form of interval.", default="numeric", group=_TYPES
    )
    binary_handling_mode: Literal["bytes", "base64", "base64-url-safe", "hex"] = setting(
        "The form of bytea.", default="bytes", group=_TYPES
    )
    hstore_handling_mode: Literal["json", "map"] = setting("The form of hstore.", default="json", group=_TYPES)
    include_unknown_datatypes: bool = setting(
        "Whether columns of other types come as the bytes of their text, or are left out.", default=False, group=_TYPES
    )
    unavailable_value_placeholder: str = setting(
        "Stands for a large value that an update did not touch. It may be hex:DIGITS.",
        default="__debezium_unavailable_value",
        group=_TYPES,
    )
    event_converting_failure_handling_mode: Literal["warn", "skip", "fail"] = setting(
        "A value that its form cannot hold becomes null, with or without a warning, or stops the task.",
        default="warn",
        group=_TYPES,
    )

    max_batch_size: int = setting("The most changes of one poll.", default=2048, minimum=1, group=_FLOW)
    max_queue_size: int = setting("The most rows or changes that are read ahead.", default=8192, minimum=1, group=_FLOW)
    max_queue_size_in_bytes: int = setting("The same in bytes; 0: 2 MiB.", default=0, minimum=0, group=_FLOW)
    poll_interval_ms: int = setting("How long a poll waits for a change.", default=500, minimum=1, group=_FLOW)
    status_update_interval_ms: int = setting(
        "How often a quiet connector reports to the server, and moves its offset.",
        default=10_000,
        minimum=1,
        group=_FLOW,
    )
    retriable_restart_connector_wait_ms: int | None = setting(
        "How long to wait before reconnecting. By default the wait grows.", default=None, minimum=0, group=_FLOW
    )

    def check(self) -> None:
        # Through a Unix socket, the server would take the worker's own account for a login.
        _expect("database.hostname", self.database_hostname, r"[^/@,\s]+", "name one host")
        _expect("slot.name", self.slot_name, r"[a-z0-9_]{1,63}", "use up to 63 small letters, digits and underscores")
        _expect("publication.name", self.publication_name, r"[^\0]{1,63}", "use 1 to 63 characters")
        _expect("topic.prefix", self.topic_prefix, *_TOPIC)
        _expect("topic.delimiter", self.topic_delimiter, *_TOPIC)
        _expect("topic.transaction", self.topic_transaction, *_TOPIC)
        _expect("topic.heartbeat.prefix", self.topic_heartbeat_prefix, *_TOPIC)
        placeholders = r"hex:([0-9a-fA-F]{2})+|(?!hex:).+"
        _expect("unavailable.value.placeholder", self.unavailable_value_placeholder, placeholders, "give text or hex")
        _expect("message.key.columns", self.message_key_columns, r"([^:;]+:[^:;]+(;|$))*", "write schema.table:a,b;...")
        if self.database_sslmode.startswith("verify") and self.database_sslrootcert is None:
            raise SettingError("database.sslrootcert", f"{self.database_sslmode} needs the authority's certificate")
        if self.heartbeat_action_query and not self.heartbeat_interval_ms:
            raise SettingError("heartbeat.action.query", "it runs only if heartbeat.interval.ms is set")
        for subject in _FILTERS:
            if all(self._filter(subject)):
                raise SettingError(f"{subject}.exclude.list", f"it cannot be combined with {subject}.include.list")
        self._check_masks()
        for name, patterns in self._patterns():
            for pattern in patterns:
                try:
                    matches([pattern], "")
                except ValueError as error:
                    raise SettingError(name, str(error)) from None

    @property
    def placeholder(self) -> bytes:
        text = self.unavailable_value_placeholder
        return bytes.fromhex(text.removeprefix("hex:")) if text.startswith("hex:") else text.encode()

    @property
    def takes_snapshots(self) -> bool:
        return self.snapshot_mode not in ("no_data", "never")

    def includes_table(self, schema: str, table: str) -> bool:
        return self.includes("schema", schema) and self.includes("table", f"{schema}.{table}")

    def includes(self, subject: str, name: str) -> bool:
        """Whether the name passes SUBJECT.include.list and SUBJECT.exclude.list."""
        included, excluded = self._filter(subject)
        return matches(included, name) if included else not matches(excluded, name)

    def key_patterns(self) -> list[str]:
        """A pattern of schema.table.column for each column of `message.key.columns`."""
        entries = (entry.split(":") for entry in self.message_key_columns.split(";") if entry)
        return [rf"(?:{table.strip()})\.(?:{column})" for table, columns in entries for column in _split(columns)]

    def truncated_length(self, column: str) -> int | None:
        return _length_for(self.column_truncate_to, column)

    def masked_length(self, column: str) -> int | None:
        return _length_for(self.column_mask_with, column)

    def hashing(self, column: str) -> tuple[str, bytes] | None:
        """The algorithm, as hashlib names it, and the salt."""
        found = _rule_for(self.column_mask_hash, _HASH, column)
        return found and (_hashlib_name(found[1]), found[2].encode())

    def is_masked(self, column: str) -> bool:
        return any(matches(_split(patterns), column) for _, _, patterns in self._masks())

    def hiding_patterns(self) -> list[str]:
        """Those of the columns to leave out, mask or cut."""
        return [*self.column_exclude_list, *(each for _, _, patterns in self._masks() for each in _split(patterns))]

    def _filter(self, subject: str) -> tuple[list[str], list[str]]:
        attribute = subject.replace(".", "_")
        return getattr(self, f"{attribute}_include_list"), getattr(self, f"{attribute}_exclude_list")

    def _masks(self) -> Iterator[tuple[str, str, str]]:
        """The two halves of each mask's name, and its patterns."""
        for prefix in ("column.truncate.to", "column.mask.with", "column.mask.hash"):
            for rule, patterns in getattr(self, prefix.replace(".", "_")).items():
                yield prefix, rule, patterns

    def _check_masks(self) -> None:
        for prefix, rule, _ in self._masks():
            if prefix != "column.mask.hash":
                _expect(f"{prefix}.{rule}", rule, _LENGTH.pattern, f"write {prefix}.N.chars")
            elif not (found := _HASH.fullmatch(rule)) or _hashlib_name(found[1]) not in hashlib.algorithms_guaranteed:
                raise SettingError(f"{prefix}.{rule}", f"write {prefix}.v2.SHA-256.with.salt.SALT")

    def _patterns(self) -> Iterator[tuple[str, Sequence[str]]]:
        for subject in _FILTERS:
            yield from zip((f"{subject}.include.list", f"{subject}.exclude.list"), self._filter(subject), strict=True)
        yield "snapshot.include.collection.list", self.snapshot_include_collection_list
        yield "message.key.columns", self.key_patterns()
        for prefix, rule, patterns in self._masks():
            yield f"{prefix}.{rule}", _split(patterns)


def matches(patterns: Sequence[str], name: str) -> bool:
    """As in Debezium, a pattern must match the whole name, in any case."""
    return any(regexes.compiled(f"(?id){pattern}", wide=True).fullmatch(name) for pattern in patterns)


def _expect(name: str, value: str, pattern: str, advice: str) -> None:
    if not re.fullmatch(pattern, value):
        raise SettingError(name, advice)


def _split(patterns: str) -> list[str]:
    return [pattern.strip() for pattern in patterns.split(",")]


def _rule_for(rules: dict[str, str], form: re.Pattern[str], column: str) -> re.Match[str] | None:
    return next((form.fullmatch(rule) for rule, patterns in rules.items() if matches(_split(patterns), column)), None)


def _length_for(rules: dict[str, str], column: str) -> int | None:
    found = _rule_for(rules, _LENGTH, column)
    return found and int(found[1])


def _hashlib_name(java_name: str) -> str:
    return java_name.lower().replace("sha-", "sha").replace("-", "_")
