"""Decodes a change event, a bare row or a tombstone into what a sink must do with its table. Pure.

Neighbouring records mostly differ only in their values, above all in a snapshot. A sink takes the first through all its
checks of schemas and headers. A `Pattern` then recognises the others, of which it need only check the values.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import takewhile
from typing import Any, Final, Literal

from msgspec import Struct

from barnabas.connect.changes.documents import is_document_event, with_rows
from barnabas.connect.changes.events import is_change_event
from barnabas.connect.changes.headers import COLUMNS, ROW, RowHeader, SourceColumn
from barnabas.connect.changes.placeholders import DEFAULT_PLACEHOLDER, forms_of
from barnabas.connect.changes.target_table_state import is_empty_snapshot
from barnabas.connect.data import DataError, Schema, SinkRecord

Action = Literal["write", "delete", "truncate", "skip", "tell"]
"""A record that tells has only news in its headers."""

_NO_ROW_HEADER: Final = RowHeader()
_OPERATIONS: Final[dict[str, Action]] = {
    **dict.fromkeys(("i", "c", "r", "u", "insert", "update", "false"), "write"),
    **dict.fromkeys(("d", "delete", "true"), "delete"),
}


class ChangeEvent(Struct, gc=False):
    action: Action
    record: SinkRecord
    columns: Mapping[str, SourceColumn]
    """What the source's header says of the table. Empty without that header."""
    row_header: RowHeader
    row: Any = None
    """The new row, or the old one for a delete. A tombstone has none, and the old one may have only its key."""
    schema: Schema | None = None
    """That of `row`."""
    is_wrapped: bool = False
    """Whether the row came in Debezium's envelope."""
    before: dict[str, Any] | None = None
    missing: tuple[str, ...] = ()
    """The fields whose large values did not change, and are not in the event. A transform may have removed some."""


class Pattern:
    """A write that has schemas, a key that is part of its row, and no row header or missing values."""

    def __init__(self, event: ChangeEvent, is_plain_write: Callable[[dict[str, Any]], bool] | None) -> None:
        """`is_plain_write` looks at a row's values. None if they cannot change what it means."""
        record = event.record
        self._kind: Final = record.topic, record.value_schema, record.key_schema, record.headers
        self._operation: Final = record.value["op"] if event.is_wrapped else None
        self._names: Final = event.row.keys()
        self._key_names: Final = record.key.keys()
        self._is_plain_write: Final = is_plain_write

    def row_of(self, record: SinkRecord) -> dict[str, Any] | None:
        """The record's row, if all else is as in the first event."""
        row, key = record.value, record.key
        kind = record.topic, record.value_schema, record.key_schema, record.headers
        if kind != self._kind or type(row) is not dict or type(key) is not dict:
            return None
        if self._operation is not None and not (row.get("op") == self._operation and (row := row.get("after"))):
            return None
        if type(row) is not dict or row.keys() != self._names or key.keys() != self._key_names:
            return None
        for name, value in key.items():
            if value is None or value != row[name] or type(value) is not type(row[name]):
                return None
        return row if self._is_plain_write is None or self._is_plain_write(row) else None

    def rows_from(self, records: Sequence[SinkRecord], start: int) -> list[dict[str, Any]]:
        """The rows of the records from `start` on, up to the first that is unlike."""
        return list(takewhile(bool, (self.row_of(records[at]) or {} for at in range(start, len(records)))))


def runs_alike(
    records: Sequence[SinkRecord], pattern_of: Callable[[SinkRecord], Pattern | None]
) -> Iterator[tuple[Sequence[SinkRecord], list[dict[str, Any]]]]:
    """Neighbours that differ only in their values, with their rows. A record that is like no other has no rows."""
    at = 0
    while at < len(records):
        pattern = pattern_of(records[at]) if at + 1 < len(records) else None
        rows = pattern.rows_from(records, at) if pattern else []
        yield records[at : (at := at + (len(rows) or 1))], rows if len(rows) > 1 else []


class EventDecoder:
    def __init__(
        self,
        placeholder: str = DEFAULT_PLACEHOLDER,
        *,
        deletes: bool = True,
        operation_field: str = "",
        follows_deleted: bool = False,
    ) -> None:
        """A sink that `deletes` may skip a row which a later event removes.

        A bare row is a write, unless its `operation_field` says otherwise, or `__deleted` does with `follows_deleted`.
        Users of the other sinks keep that field as a column.
        """
        self._placeholders: Final = forms_of(placeholder)
        self._deletes: Final = deletes
        self._operation_field: Final = operation_field
        self._follows_deleted: Final = follows_deleted

    def decode(self, record: SinkRecord) -> ChangeEvent:
        """Raises DataError."""
        columns, row_header = COLUMNS.read(record) or {}, ROW.read(record) or _NO_ROW_HEADER
        if row_header.superseded and (self._deletes or is_document_event(record.value)):
            return ChangeEvent("skip", record, columns, row_header)
        record = with_rows(record)
        schema, row, before = record.value_schema, record.value, None
        if row is None:
            return ChangeEvent("delete", record, columns, row_header)
        if not isinstance(row, dict):
            raise DataError(f"the value must be a struct or a JSON object, not a {type(row).__name__}")
        if is_wrapped := is_change_event(schema, row):
            if row["op"] == "t":
                return ChangeEvent("tell" if is_empty_snapshot(record) else "truncate", record, columns, row_header)
            if row["op"] == "d":
                old = row.get("before"), schema and schema.fields.get("before")
                return ChangeEvent("delete", record, columns, row_header, *old, is_wrapped=True)
            schema, before, row = schema and schema.fields.get("after"), row.get("before"), row.get("after")
            if not isinstance(row, dict):
                raise DataError("the change event has no row in its field after")
        elif (action := self._action_of(row)) is None:
            raise DataError(f"the field {self._operation_field} must name the operation, such as I, U or D")
        elif action == "delete":
            return ChangeEvent("delete", record, columns, row_header, row, schema)
        missing = row_header.missing
        if marked := [name for name in row if name not in columns and row[name] in self._placeholders]:
            missing = tuple(dict.fromkeys((*missing, *marked)))
        return ChangeEvent("write", record, columns, row_header, row, schema, is_wrapped, before, missing)

    def pattern(self, event: ChangeEvent) -> Pattern | None:
        """None if the records after this one need a check of their own."""
        record, row, schema = event.record, event.row, event.schema
        if (
            event.action != "write"
            or event.row_header is not _NO_ROW_HEADER
            or schema is None
            or record.key_schema is None
        ):
            return None
        if not isinstance(record.key, dict) or not record.key.keys() <= row.keys() == schema.fields.keys():
            return None
        if is_document_event(record.value) or (not event.is_wrapped and {"op", "after"} <= row.keys()):
            return None
        undescribed = [name for name in row if name not in event.columns]

        def is_plain_write(row: dict[str, Any]) -> bool:
            if any(row[name] in self._placeholders for name in undescribed):
                return False
            return event.is_wrapped or self._action_of(row) == "write"

        pattern = Pattern(event, is_plain_write if undescribed or not event.is_wrapped else None)
        return pattern if pattern.row_of(record) else None

    def _action_of(self, row: dict[str, Any]) -> Action | None:
        if not self._operation_field:
            return "delete" if self._follows_deleted and row.get("__deleted") in ("true", True) else "write"
        return _OPERATIONS.get(str(field_at(row, self._operation_field)).lower())


def field_at(value: Any, path: str) -> Any:
    for step in path.split("."):
        value = value.get(step) if isinstance(value, dict) else None
    return value
