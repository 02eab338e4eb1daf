"""A query's rows as CSV or JSON Lines. The browser collects the `part` events, and makes a file only at `save`."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Final

from barnabas.console.frame import Problem
from barnabas.console.sql.zones import zoned_row
from barnabas.operations.records.spreadsheets import Kind, csv_head, csv_line
from barnabas.service.web.events import SendEvent
from barnabas.sql.client import Row, Rows, value_text

FORMATS: Final = ("csv", "jsonl")
_MAX_CHARACTERS: Final = 200_000_000
_WHOLE: Final = ("", "Query Completed", "Limit Reached")
_KINDS: Final[Mapping[str, Kind]] = {
    "DOUBLE": "float",
    "BOOLEAN": "boolean",
    "TIMESTAMP": "time",
    "DATE": "time",
    "TIME": "time",
}


async def send_file(rows: Rows, send: SendEvent, kind: str, *, has_changes: bool) -> None:
    """Changes get one more column, which tells a table's deleted row from a row of nulls."""
    names, deleted = [name for name, _ in rows.columns], "_deleted"
    while deleted in names:
        deleted = f"_{deleted}"
    columns = [*rows.columns, (deleted, "BOOLEAN")] if has_changes else rows.columns

    def line(row: Row) -> str:
        values = zoned_row([*row.columns, bool(row.tombstone)] if has_changes else row.columns, columns)
        if kind == "csv":
            return csv_line(_cell(value, type) for value, (_, type) in zip(values, columns, strict=True))
        return value_text({name: value for value, (name, _) in zip(values, columns, strict=True)}) + "\n"

    head = csv_head(name for name, _ in columns) if kind == "csv" else ""
    await send(json.dumps({"text": head, "count": 0}), "part")
    count = characters = 0
    while batch := await rows.read():
        text = "".join(map(line, batch))
        count, characters = count + len(batch), characters + len(text)
        if characters > _MAX_CHARACTERS:
            raise Problem("The result is too large for a browser, so nothing is saved. Use `barnabas sql --json`.", 413)
        await send(json.dumps({"text": text, "count": count}), "part")
    if rows.ending not in _WHOLE:
        raise Problem(f"The query has ended early, so nothing is saved: {rows.ending}")
    for note in filter(None, dict.fromkeys((rows.caution, rows.warning))):
        await send(note, "note")
    await send(f"results{'-incomplete' if rows.warning != rows.caution else ''}.{kind}", "save")


def _cell(value: object, type: str) -> tuple[str | None, Kind]:
    kind: Kind = _KINDS.get(type, "exact")
    is_text = kind != "time" and isinstance(value, str | list | dict)
    return None if value is None else value_text(value), "text" if is_text else kind
