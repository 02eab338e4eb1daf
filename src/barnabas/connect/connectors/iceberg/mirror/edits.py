"""What a record means for a table: a change event, a plain row or a tombstone. Pure."""

from __future__ import annotations

from typing import Any, Final, Literal, NamedTuple

from barnabas.connect.changes.copies import is_empty_snapshot
from barnabas.connect.changes.documents import with_rows
from barnabas.connect.changes.events import is_change_event
from barnabas.connect.changes.headers import COLUMNS, ROW, RowNotes
from barnabas.connect.connectors.exact import inner_schema, known_schema
from barnabas.connect.connectors.iceberg.settings import IcebergSettings
from barnabas.connect.connectors.placeholders import check_complete, forms_of
from barnabas.connect.data import DataError, Schema, SinkRecord

Action = Literal["write", "delete", "truncate", "skip", "tell"]
"""A record that tells has only news in its headers."""

_NO_NOTES: Final = RowNotes()
_OPERATIONS: Final[dict[str, Action]] = {
    **dict.fromkeys(("i", "c", "r", "u", "insert", "update", "false"), "write"),
    **dict.fromkeys(("d", "delete", "true"), "delete"),
}


class Edit(NamedTuple):
    action: Action
    row: SinkRecord
    """Its value is the bare row: the old one for a delete, and None for a tombstone."""
    missing: tuple[str, ...] = ()
    """The fields that keep their values."""
    before: dict[str, Any] | None = None
    is_event: bool = False


class Edits:
    def __init__(self, settings: IcebergSettings) -> None:
        self._field: Final = settings.cdc_field
        self._placeholders: Final = forms_of(settings.unavailable_value_placeholder)

    def of(self, record: SinkRecord) -> Edit:
        """Raises DataError."""
        notes = ROW.read(record) or _NO_NOTES
        if notes.superseded:
            return Edit("skip", record)
        record = with_rows(record)
        schema, row, before = record.value_schema, record.value, None
        if row is None:
            return Edit("skip" if record.key is None else "delete", record)
        if is_event := is_change_event(schema, row):
            if is_empty_snapshot(record):
                return Edit("tell", record)
            if row["op"] == "t":
                return Edit("truncate", with_value(record, inner_schema(known_schema(record), "after"), {}))
            if row["op"] == "d":
                old = with_value(record, inner_schema(schema, "before"), row.get("before"))
                return Edit("delete", old, is_event=True)
            schema, before, row = inner_schema(schema, "after"), row.get("before"), row.get("after")
            if not isinstance(row, dict):
                raise DataError("the change event has no row in its field after")
        elif self._field and self._action(row) == "delete":
            return Edit("delete", record)
        said = COLUMNS.read(record) or {}
        missing = (*notes.missing, *(name for name in row if name not in said and row[name] in self._placeholders))
        if missing:
            check_complete(record, missing)
            row = row | {name: None for name in missing if name in row}
        return Edit("write", with_value(record, schema, row), missing, before, is_event)

    def _action(self, row: dict[str, Any]) -> Action:
        if (action := _OPERATIONS.get(str(field_at(row, self._field)).lower())) is None:
            raise DataError(f"the field {self._field} must name the operation, such as I, U or D")
        return action


def field_at(value: Any, path: str) -> Any:
    for step in path.split("."):
        value = value.get(step) if isinstance(value, dict) else None
    return value


def with_value(record: SinkRecord, schema: Schema | None, value: Any) -> SinkRecord:
    record = record.copy()
    record.value_schema, record.value = schema, value
    return record
