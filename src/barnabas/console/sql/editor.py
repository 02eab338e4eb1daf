"""The editor. A query or a question runs at once. Every other statement is a change, so it gets a preview first."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Final

import trio
from starlette.responses import Response

from barnabas.console.frame import AS_USER, Action, Field, Form, Plan, Problem, Visit
from barnabas.console.frame.names import visible
from barnabas.console.sql.export import FORMATS, send_file
from barnabas.console.sql.history import draft_of, is_sensitive, keep_draft, remember
from barnabas.console.sql.server import check_records, server_of
from barnabas.console.sql.zones import zone_notes, zoned_row
from barnabas.service.web.events import SendEvent
from barnabas.sql.client import Rows, SqlClient, SqlRefused, value_text
from barnabas.sql.completion import WORDS
from barnabas.sql.language.masking import masked_statement
from barnabas.sql.language.scripts import Piece, split
from barnabas.sql.language.tokens import lines_of, scan
from barnabas.sql.reports import blocks_of

_QUERIES: Final = ("SELECT", "WITH", "PRINT")
_QUESTIONS: Final = ("SHOW", "LIST", "DESCRIBE", "EXPLAIN")
_SET: Final = ("SET", "STRING", "=", "STRING")
_OFFSET_RESET: Final = "auto.offset.reset"
MAX_CHARACTERS: Final = 100_000
MAX_ROWS: Final = 1000
"""The page keeps no more. A query that ends by itself is stopped there."""
_CELL_CHARACTERS: Final = 2000
_PAUSE_SECONDS: Final = 0.1


class _Script:
    def __init__(self, form: Form) -> None:
        text = "\n".join(lines_of(form.raw("statements")))
        if len(text) > MAX_CHARACTERS:
            raise Problem(f"The editor takes {MAX_CHARACTERS:,} characters. `barnabas sql -f` takes more.", 413)
        self.pieces: Final = split(text)
        self.words: Final = [
            [word.text.upper() for word in scan(piece.text) if word.kind != "SPACE"] for piece in self.pieces
        ]
        if not self.pieces:
            raise Problem("Write a statement first.", field="statements")
        # Comments become spaces, so that no server can find a statement where we saw a comment.
        parts = (_blank(word.text) if word.kind == "SPACE" else word.text for word in scan(text))
        self.text = "".join(parts).rstrip() + ("" if self.words[-1][-1] == ";" else ";")
        self.is_query: Final = any(words[0] in _QUERIES for words in self.words)
        settings = [_setting(piece) for piece in self.pieces[:-1]] if self.is_query else []
        self.is_change: Final = not self.is_query and any(words[0] not in _QUESTIONS for words in self.words)
        self.properties: Final = {_OFFSET_RESET: "earliest"} if form.raw("from") == "earliest" else {}
        self.properties.update(settings)
        if settings:
            last = self.pieces[-1]
            start = sum(len(line) + 1 for line in text.split("\n")[: last.line - 1]) + last.column - 1
            self.text = _blank(self.text[:start]) + self.text[start:]

    def has(self, *sequence: str) -> bool:
        size = len(sequence)
        return any(tuple(words[at : at + size]) == sequence for words in self.words for at in range(len(words)))


def _setting(piece: Piece) -> tuple[str, str]:
    """The name and the value of a SET, which is all that may come before a query."""
    match [word for word in scan(piece.text) if word.kind != "SPACE"]:
        case [verb, name, sign, value, _] if (verb.text.upper(), name.kind, sign.text, value.kind) == _SET:
            return name.text[1:-1].removeprefix("ksql.streams."), value.text[1:-1].replace("''", "'")
    raise Problem("A SELECT or PRINT runs alone, or after SET. Select its text, and run that.", field="statements")


def _blank(text: str) -> str:
    return "\n".join(" " * len(line) for line in text.split("\n"))


async def editor_page(visit: Visit) -> Response:
    if visit.cluster.sql is None:
        return visit.render("sql/none.html")
    return visit.render(
        "sql/editor.html",
        is_off=visit.console.settings.withholds,
        most_rows=MAX_ROWS,
        keywords=WORDS,
        draft=draft_of(visit),
    )


async def results(visit: Visit) -> Response:
    """The events `note`, `columns`, `rows`, `report` and `end`; those of an export; or `change`, for a preview."""

    async def work(send: SendEvent) -> None:
        check_records(visit)
        script = _Script(visit.form)
        remember(visit, visit.form.raw("statements"))
        if len(draft := visit.form.raw("draft")) <= MAX_CHARACTERS:
            keep_draft(visit, draft)
        for note in zone_notes(script.text):
            await send(note, "note")
        if script.is_change and visit.read_only:
            raise Problem("This console is read-only. It runs SELECT, PRINT, SHOW, DESCRIBE and EXPLAIN.", 403)
        if kind := visit.form.choice("export", FORMATS, ""):
            await _export(visit, script, send, kind)
        elif script.is_change:
            await send("", "change")
        elif script.is_query:
            async with (await server_of(visit)).query(script.text, script.properties) as rows:
                await _send_rows(rows, send, is_live=script.has("EMIT") or not rows.columns)
        else:
            entities = await (await server_of(visit)).execute(script.text)
            blocks = [block for entity in entities for block in blocks_of(entity)]
            await send(visit.fragment("sql/report.html", blocks=blocks), "report")
            await send("", "end")

    if visit.request.method != "POST":
        return visit.redirect(visit.url("sql"))
    return visit.events(work)


async def _export(visit: Visit, script: _Script, send: SendEvent, kind: str) -> None:
    if script.words[-1][0] not in ("SELECT", "WITH"):
        raise Problem("Only the rows of a SELECT can be exported.")
    if script.has("EMIT") and not script.has("LIMIT"):
        raise Problem("This query never ends. To export its rows, add a LIMIT or remove the EMIT.")
    async with (await server_of(visit)).query(script.text, script.properties) as rows:
        await send_file(rows, send, kind, has_changes=script.has("EMIT"))


async def _send_rows(rows: Rows, send: SendEvent, *, is_live: bool) -> None:
    await send(json.dumps({"columns": rows.columns or [("Record", "")], "live": is_live}), "columns")
    told, count = rows.caution, 0
    if told:
        await send(visible(told), "note")
    while batch := await rows.read():
        if is_live and rows.warning != told and not rows.ending:
            await send(visible(told := rows.warning), "note")
        shown = batch[-MAX_ROWS:] if is_live else batch[: MAX_ROWS - count]
        count += len(batch)
        cells = [
            {"cells": list(map(_cell, zoned_row(row.columns, rows.columns))), "deleted": bool(row.tombstone)}
            for row in shown
        ]
        await send(json.dumps({"rows": cells, "count": count if is_live else min(count, MAX_ROWS)}), "rows")
        if not is_live and count > MAX_ROWS:
            await send("There are more. An export has them all.", "end")
            return
        await trio.sleep(_PAUSE_SECONDS if is_live else 0)
    trouble = "" if rows.warning == rows.caution else visible(rows.warning)
    await send(". ".join(filter(None, (rows.ending, trouble))), "end")


def _cell(value: object) -> str | None:
    if value is None:
        return None
    text = value_text(value)
    return visible(text[:_CELL_CHARACTERS]) + "…" * (len(text) > _CELL_CHARACTERS) if text else ""


async def _plan(visit: Visit, form: Form) -> Plan:
    check_records(visit)
    script, server = _Script(form), await server_of(visit)
    if not script.is_change:
        raise Problem("The editor shows results, and needs JavaScript for it. `barnabas sql` shows them too.")
    deletes = script.has("DELETE", "TOPIC")
    setting = [f"--set={name}={value}" for name, value in script.properties.items()]
    return Plan(
        "Run this statement" if len(script.pieces) == 1 else f"Run these {len(script.pieces)} statements",
        [] if is_sensitive(script.text) else ["sql", *setting, "-e", script.text.strip()],
        lambda: run_changes(server, script.text, script.properties),
        then=visit.url("sql"),
        warnings=["`DELETE TOPIC` deletes the topic with all its records."] * deletes + zone_notes(script.text),
        confirm="delete" if deletes else None,
        template="sql/preview.html",
        context={"statements": [masked_statement(piece.text) for piece in script.pieces]},
        is_editable=not script.has("CONNECTOR"),
    )


async def run_changes(server: SqlClient, text: str, properties: dict[str, str] | None = None) -> str:
    """Returns what the server says about them."""
    try:
        return _summary(await server.execute(text, properties)) or "Done."
    except SqlRefused as refusal:
        before = _summary(refusal.entities)
        advice = f"The statements before it have run: {before}" if before else ""
        raise Problem(str(refusal), refusal.status if refusal.status < 500 else 503, advice) from None


def _summary(entities: Sequence[dict[str, object]]) -> str:
    texts = [block for entity in entities for block in blocks_of(entity) if isinstance(block, str)]
    return " ".join(f"{text.removesuffix('.')}." for text in texts)


RUN: Final = Action(
    "sql-run",
    "Run",
    AS_USER,
    _plan,
    [
        Field("statements", "Statements", kind="textarea", required=True),
        Field(
            "from",
            "New queries begin with",
            kind="select",
            choices=[("earliest", "the oldest record"), ("default", "the server's default")],
        ),
    ],
)
