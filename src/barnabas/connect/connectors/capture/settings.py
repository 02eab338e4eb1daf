"""The settings that all sources of change events have. They have Debezium's names and defaults."""

from __future__ import annotations

import hashlib
import math
import re
from abc import abstractmethod
from collections.abc import Iterator, Sequence
from typing import ClassVar, Final, Literal

from barnabas.connect.api import SettingError, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.api.settings import Definition
from barnabas.connect.api.signals import SIGNALS, SignalSettings
from barnabas.java import regexes

SERVER, SELECTION, SNAPSHOT = "Server", "Tables and columns", "Snapshot"
EVENTS, TYPES, FLOW = "Events", "Types", "Flow"
_LENGTH: Final = re.compile(r"(\d{1,6})\.chars")
_HASH: Final = re.compile(r"v2\.([^.]+)\.with\.salt\.(.+)")
_TOPIC: Final = (r"[A-Za-z0-9._-]+", "use only letters, digits, dots, hyphens and underscores")


class ChangeSettings(SignalSettings):
    _filters: ClassVar[tuple[str, ...]]
    """The subjects that have an include.list and an exclude.list. The first is what holds tables."""

    snapshot_mode: Literal["initial", "initial_only", "always", "when_needed", "no_data", "never"] = setting(
        "When to read the rows that the tables already have.", default="initial", group=SNAPSHOT
    )
    snapshot_include_collection_list: list[str] = setting(
        "Patterns of schema.table that limit the snapshot.", default=[], group=SNAPSHOT
    )
    snapshot_fetch_size: int = setting("The most rows of one poll.", default=2048, minimum=1, group=SNAPSHOT)
    table_repair_mode: Literal["auto", "repair", "report", "off"] = setting(
        "What to do if rows may have changed without events: copy the table again, or only show it as out of sync. "
        "auto repairs, unless the connector goes on from an offset of Debezium or of Barnabas 0.4.",
        default="auto",
        group=SNAPSHOT,
    )
    table_repair_max_rows: int = setting(
        "A larger table waits for `barnabas connector snapshot`.", default=10_000_000, minimum=0, group=SNAPSHOT
    )
    table_check_interval_ms: int = setting(
        "How often to look for changed tables, and how long a repair waits for the rest of a migration.",
        default=3000,
        minimum=1,
        group=SNAPSHOT,
    )

    signal_data_collection: str = setting("The table of signals, as schema.table.", default="", group=SIGNALS)
    incremental_snapshot_chunk_size: int = setting(
        "The rows that an incremental snapshot reads at a time.", default=1024, minimum=1, group=SIGNALS
    )

    topic_prefix: str = setting(
        "Begins each topic's name, and names the connector's offset.", aliases=("database.server.name",), group=EVENTS
    )
    topic_delimiter: str = setting("Joins the parts of a topic's name.", default=".", group=EVENTS)
    tombstones_on_delete: bool = setting("Whether a tombstone follows each delete.", default=True, group=EVENTS)
    skipped_operations: list[Literal["c", "u", "d", "t", "none"]] = setting(
        "The operations to leave out: create, update, delete, truncate.", default=["t"], group=EVENTS
    )
    extended_headers_enabled: bool = setting(
        "Whether headers name the connector, and tell what the envelope cannot hold.", default=True, group=EVENTS
    )
    schema_name_adjustment_mode: Literal["none", "avro", "avro_unicode"] = setting(
        "How to make the names of schemas fit for Avro.", default="none", group=EVENTS
    )
    heartbeat_interval_ms: int = setting("How often to send a heartbeat; 0: never.", default=0, minimum=0, group=EVENTS)
    topic_heartbeat_prefix: str = setting(
        "Begins the name of the heartbeats' topic.",
        default="__debezium-heartbeat",
        aliases=("heartbeat.topics.prefix",),
        group=EVENTS,
    )

    max_batch_size: int = setting("The most changes of one poll.", default=2048, minimum=1, group=FLOW)
    max_queue_size_in_bytes: int = setting("The same in bytes; 0: 2 MiB.", default=0, minimum=0, group=FLOW)
    poll_interval_ms: int = setting("How long a poll waits for a change.", default=500, minimum=1, group=FLOW)
    status_update_interval_ms: int = setting(
        "How often a quiet connector reports to the server, and moves its offset.",
        default=10_000,
        minimum=1,
        group=FLOW,
    )
    retriable_restart_connector_wait_ms: int | None = setting(
        "How long to wait before reconnecting. By default the wait grows.", default=None, minimum=0, group=FLOW
    )

    @classmethod
    def definitions(cls) -> tuple[Definition, ...]:
        """By group. Those that only this database has come first."""
        indexes = {group: index for index, group in enumerate((SELECTION, SNAPSHOT, SIGNALS, EVENTS, TYPES, FLOW))}
        return tuple(sorted(super().definitions(), key=lambda each: indexes.get(each.group or "", -1)))

    def check(self) -> None:
        expect("topic.prefix", self.topic_prefix, *_TOPIC)
        expect("topic.delimiter", self.topic_delimiter, *_TOPIC)
        expect("topic.heartbeat.prefix", self.topic_heartbeat_prefix, *_TOPIC)
        expect("signal.data.collection", self.signal_data_collection, r"([^,]+\.[^,]+)?", "name one schema.table")
        if self.signal_kafka_topic and "kafka" not in self.signal_enabled_channels:
            raise SettingError("signal.kafka.topic", "it is read only if signal.enabled.channels has kafka")
        for subject in self._filters:
            if all(self._filter(subject)):
                raise SettingError(f"{subject}.exclude.list", f"it cannot be combined with {subject}.include.list")
        for name, patterns in self._patterns():
            for pattern in patterns:
                with as_setting_error(name, ValueError):
                    matches([pattern], "")

    def rest_after(self, rows: int) -> int:
        """The milliseconds for which a cause that recurs waits after a snapshot."""
        return 0

    @property
    def takes_snapshots(self) -> bool:
        return self.snapshot_mode not in ("no_data", "never")

    @property
    @abstractmethod
    def address(self) -> str:
        """The database's, without a login."""

    @property
    def signal_key(self) -> str:
        return self.topic_prefix

    @property
    def signal_table(self) -> str:
        return re.sub('["`]', "", self.signal_data_collection) if "source" in self.signal_enabled_channels else ""

    def includes(self, subject: str, name: str) -> bool:
        """Whether the name passes SUBJECT.include.list and SUBJECT.exclude.list."""
        included, excluded = self._filter(subject)
        return matches(included, name) if included else not matches(excluded, name)

    def _filter(self, subject: str) -> tuple[list[str], list[str]]:
        attribute = subject.replace(".", "_")
        return getattr(self, f"{attribute}_include_list"), getattr(self, f"{attribute}_exclude_list")

    def _patterns(self) -> Iterator[tuple[str, Sequence[str]]]:
        for subject in self._filters:
            yield from zip((f"{subject}.include.list", f"{subject}.exclude.list"), self._filter(subject), strict=True)
        yield "snapshot.include.collection.list", self.snapshot_include_collection_list


class CaptureSettings(ChangeSettings):
    """For a database whose tables have columns."""

    table_include_list: list[str] = setting("Patterns of schema.table to read.", default=[], group=SELECTION)
    table_exclude_list: list[str] = setting("Patterns of schema.table to leave out.", default=[], group=SELECTION)
    column_include_list: list[str] = setting("Patterns of schema.table.column to keep.", default=[], group=SELECTION)
    column_exclude_list: list[str] = setting("Patterns of schema.table.column to drop.", default=[], group=SELECTION)
    column_truncate_to: dict[str, str] = setting("N.chars: the columns to shorten.", default={}, group=SELECTION)
    column_mask_with: dict[str, str] = setting("N.chars: the columns to star out.", default={}, group=SELECTION)
    column_mask_hash: dict[str, str] = setting(
        "v2.ALGORITHM.with.salt.SALT: the columns to hash.", default={}, group=SELECTION
    )
    column_reviewed_list: list[str] = setting(
        "Patterns of schema.table.column that may be seen, although they can reveal a hidden column.",
        default=[],
        group=SELECTION,
    )
    message_key_columns: str = setting("Other keys, as schema.table:a,b;...", default="", group=SELECTION)
    snapshot_lock_timeout_ms: int = setting(
        "How long to wait for a table that is being altered.", default=10_000, minimum=0, group=SNAPSHOT
    )

    table_repair_cascade_rows_per_second: int = setting(
        "How many rows of a table are sent again on average, while cascades keep changing it.",
        default=100,
        minimum=1,
        group=SNAPSHOT,
    )
    signal_filters_trusted: bool = setting(
        "Whether a signal's filter may be any SQL, which can reveal all that the login may read.",
        default=False,
        group=SIGNALS,
    )
    skip_messages_without_change: bool = setting(
        "Whether to leave out updates that change no included column.", default=False, group=EVENTS
    )
    provide_transaction_metadata: bool = setting(
        "Whether to report where transactions begin and end.", default=False, group=EVENTS
    )
    topic_transaction: str = setting("Ends the name of those reports' topic.", default="transaction", group=EVENTS)
    field_name_adjustment_mode: Literal["none", "avro", "avro_unicode"] = setting(
        "How to make the names of fields fit for Avro.", default="none", group=EVENTS
    )
    heartbeat_action_query: str = setting("SQL to run with each heartbeat.", default="", group=EVENTS)
    decimal_handling_mode: Literal["precise", "double", "string"] = setting(
        "The form of decimal numbers.", default="precise", group=TYPES
    )
    time_precision_mode: Literal[
        "adaptive", "adaptive_time_microseconds", "connect", "isostring", "microseconds", "nanoseconds"
    ] = setting("The form of date, time and timestamp.", default="adaptive", group=TYPES)
    binary_handling_mode: Literal["bytes", "base64", "base64-url-safe", "hex"] = setting(
        "The form of binary values.", default="bytes", group=TYPES
    )
    include_unknown_datatypes: bool | None = setting(
        "Columns of other types come as text. With true they come as its bytes, and with false they are left out.",
        default=None,
        group=TYPES,
    )
    key_change_handling_mode: Literal["fail", "warn"] | None = setting(
        "What to do if DDL moves a table's keys to other partitions. By default, warn if the connector repairs tables.",
        default=None,
        group=EVENTS,
    )
    event_converting_failure_handling_mode: Literal["warn", "skip", "fail"] = setting(
        "A value that its form cannot hold becomes null, with or without a warning, or stops the task.",
        default="warn",
        group=TYPES,
    )

    max_queue_size: int = setting("The most rows or changes that are read ahead.", default=8192, minimum=1, group=FLOW)

    def check(self) -> None:
        expect("topic.transaction", self.topic_transaction, *_TOPIC)
        expect("message.key.columns", self.message_key_columns, r"([^:;]+:[^:;]+(;|$))*", "write schema.table:a,b;...")
        if self.heartbeat_action_query and not self.heartbeat_interval_ms:
            raise SettingError("heartbeat.action.query", "it runs only if heartbeat.interval.ms is set")
        self._check_masks()
        super().check()

    def rest_after(self, rows: int) -> int:
        return rows * 1000 // self.table_repair_cascade_rows_per_second

    def includes_table(self, schema: str, table: str) -> bool:
        return self.includes(self._filters[0], schema) and self.includes("table", f"{schema}.{table}")

    def key_patterns(self) -> list[str]:
        """A pattern of schema.table.column for each column of `message.key.columns`."""
        entries = (entry.split(":") for entry in self.message_key_columns.split(";") if entry)
        return [rf"(?:{table.strip()})\.(?:{column})" for table, columns in entries for column in _split(columns)]

    def key_of(self, table: str, names: Sequence[str], own: tuple[str, ...]) -> tuple[str, ...]:
        """The columns of the records' keys."""
        chosen = (name for each in self.key_patterns() for name in names if matches([each], f"{table}.{name}"))
        return tuple(dict.fromkeys(chosen)) or own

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

    def is_hidden(self, column: str) -> bool:
        return self.is_masked(column) or not self.includes("column", column)

    def is_reviewed(self, column: str) -> bool:
        return matches(self.column_reviewed_list, column)

    @property
    def hides_columns(self) -> bool:
        return bool(self.hiding_patterns() or self.column_include_list)

    def reveals(self, old: str, new: str) -> bool:
        """Whether a column's new name shows more of it."""
        return self.clear_length(new) > self.clear_length(old)

    def setting_that_hides(self, column: str) -> tuple[str, list[str]]:
        """Its name and its patterns. A hash's name has its salt, so column.exclude.list stands for that."""
        for prefix, rule, patterns in self._masks():
            if prefix != "column.mask.hash" and matches(_split(patterns), column):
                return f"{prefix}.{rule}", _split(patterns)
        return "column.exclude.list", self.column_exclude_list

    def clear_length(self, column: str) -> float:
        if not self.includes("column", column) or self.masked_length(column) is not None or self.hashing(column):
            return 0
        return math.inf if (length := self.truncated_length(column)) is None else length

    def hiding_patterns(self) -> list[str]:
        """Those of the columns to leave out, mask or cut."""
        return [*self.column_exclude_list, *(each for _, _, patterns in self._masks() for each in _split(patterns))]

    def _masks(self) -> Iterator[tuple[str, str, str]]:
        """The two halves of each mask's name, and its patterns."""
        for prefix in ("column.truncate.to", "column.mask.with", "column.mask.hash"):
            for rule, patterns in getattr(self, prefix.replace(".", "_")).items():
                yield prefix, rule, patterns

    def _check_masks(self) -> None:
        for prefix, rule, _ in self._masks():
            if prefix != "column.mask.hash":
                expect(f"{prefix}.{rule}", rule, _LENGTH.pattern, f"write {prefix}.N.chars")
            elif not (found := _HASH.fullmatch(rule)) or _hashlib_name(found[1]) not in hashlib.algorithms_guaranteed:
                raise SettingError(f"{prefix}.{rule}", f"write {prefix}.v2.SHA-256.with.salt.SALT")

    def _patterns(self) -> Iterator[tuple[str, Sequence[str]]]:
        yield from super()._patterns()
        yield "column.reviewed.list", self.column_reviewed_list
        yield "message.key.columns", self.key_patterns()
        for prefix, rule, patterns in self._masks():
            yield f"{prefix}.{rule}", _split(patterns)


def matches(patterns: Sequence[str], name: str) -> bool:
    """As in Debezium, a pattern must match the whole name, in any case."""
    return any(regexes.compiled(f"(?id){pattern}", wide=True).fullmatch(name) for pattern in patterns)


def expect(name: str, value: str, pattern: str, advice: str) -> None:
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
