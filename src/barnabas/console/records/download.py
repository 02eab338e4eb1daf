"""Downloads: a selection of records as JSON Lines or CSV, and the bytes of one key or value."""

from __future__ import annotations

import csv
import io
import json
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import aclosing
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import partial
from typing import Final

import msgspec
import trio
from starlette.responses import PlainTextResponse, Response
from starlette.types import Receive, Scope, Send

from barnabas.client.errors import ClientError
from barnabas.console.frame import Problem, Visit
from barnabas.console.frame.trust import Age
from barnabas.console.records.columns import cell_text, fields_of
from barnabas.console.records.turns import DOWNLOADS, PAGES
from barnabas.console.records.view import View, open_view, read_position, within
from barnabas.operations.errors import InvalidInput
from barnabas.operations.records.contents import Content, plain
from barnabas.operations.records.json_text import Number, laid_out, strict_line
from barnabas.operations.records.lines import long_line, record_fields, record_line
from barnabas.operations.records.pages import read_all, read_page
from barnabas.operations.records.slices import Entry
from barnabas.operations.records.spreadsheets import as_text_cell, fits_a_spreadsheet
from barnabas.operations.wording import counted
from barnabas.protocol.acls import AclOperation
from barnabas.runtime.logging import get_logger
from barnabas.service.access.permissions import on_topic

log = get_logger(__name__)

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_PIECE_BYTES: Final = 256 * 1024
_LARGEST_ROW: Final = 2 * 1024 * 1024
_TOO_LARGE: Final = "This record is too large for a spreadsheet. Download it as JSON Lines."
_MASKED: Final = "This record is masked, so it is not an exact copy."

_Line = Callable[[Entry], Iterable[bytes]]


async def download(visit: Visit, topic: str) -> Response:
    view = await open_view(visit, topic, visit.query)
    kind = visit.query.choice("as", ("jsonl", "decoded", "csv"), "jsonl")
    # The page's form sends two selections, each as the positions at its ends, and says which one is wanted.
    first, _, last = visit.query.text(visit.query.choice("which", ("page", "all"), "all")).partition("_")
    after, before = read_position(first), read_position(last)
    bounds = await view.reader.bounds([number for number in view.partitions if not before or number in before])
    view.raise_trouble()
    spans = {
        number: range(within(span, after.get(number, 0)), within(span, before.get(number, span.stop)))
        for number, span in bounds.items()
    }
    if first_span := next(((number, span) for number, span in spans.items() if span), None):
        async with PAGES.take():  # once the download has begun, no page can say that the user may not read
            await read_page(view.reader, {first_span[0]: first_span[1][:1]}, 1)
        view.raise_trouble()
    line = partial({"jsonl": _exact_line, "decoded": _decoded_line, "csv": _csv_line}[kind], view)
    if kind == "csv":
        return _Download(visit, view, spans, line, _csv_head(view), "text/csv; charset=utf-8", f"{topic}.csv")
    return _Download(visit, view, spans, line, b"", "application/jsonl", f"{topic}.jsonl")


async def download_part(visit: Visit, topic: str, partition: int, offset: int, part: str) -> Response:
    view = await open_view(visit, topic, visit.query)
    async with PAGES.take():
        entry = await view.record(partition, offset)
    if entry.masked and part in entry.masked:
        raise Problem(f"The {part} is masked, so its bytes cannot be downloaded.", status=403)
    data = _part(entry, part)
    if data is None:
        raise Problem(f"This record has no {part}.", status=404)
    name = f"{topic}-{partition}-{offset}.{part}"
    if len(data) <= _PIECE_BYTES:
        return Response(data, headers=_attachment(name), media_type="application/octet-stream")

    def pieces(again: Entry) -> Iterator[bytes]:
        if again.masked and part in again.masked:
            raise ClientError("the record could not be checked for masked fields again")
        whole = _part(again, part) or b""
        return (whole[at : at + _PIECE_BYTES] for at in range(0, len(whole), _PIECE_BYTES))

    # It is read again within the turn of a download, so that slow browsers cannot hold any number of them.
    spans = {partition: range(offset, offset + 1)}
    return _Download(visit, replace(view, search=None), spans, pieces, b"", "application/octet-stream", name)


def _part(entry: Entry, part: str) -> bytes | None:
    return {"key": entry.key, "value": entry.value}.get(part)


def _attachment(name: str) -> dict[str, str]:
    return {"Content-Disposition": f'attachment; filename="{re.sub(r"[^A-Za-z0-9._-]", "_", name)}"'}


class _Download(Response):
    """Sends records as they are read. After a failure the response has no end, so a browser discards the file."""

    def __init__(
        self, visit: Visit, view: View, spans: Mapping[int, range], line: _Line, head: bytes, type: str, name: str
    ) -> None:
        super().__init__(headers=_attachment(name), media_type=type)
        del self.headers["content-length"]
        self._visit, self._view, self._spans, self._line, self._head = visit, view, spans, line, head

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def watch() -> None:
            while (await receive())["type"] != "http.disconnect":
                pass
            nursery.cancel_scope.cancel()

        async with trio.open_nursery() as nursery:
            nursery.start_soon(watch)
            try:
                async with DOWNLOADS.take():
                    await self._send_all(send)
            except Problem as busy:
                await PlainTextResponse(f"{busy.text} {busy.advice}", busy.status)(scope, receive, send)
            except (ClientError, InvalidInput) as error:
                log.warning("a download was broken off", topic=self._view.reader.topic, reason=repr(error))
            nursery.cancel_scope.cancel()

    async def _send_all(self, send: Send) -> None:
        link, confirmed = self._visit.link, Age()

        async def write(data: bytes) -> None:
            nonlocal confirmed
            if confirmed.seconds >= link.trust / 2:  # a slow browser takes long over what one fetch has brought
                confirmed = Age()
                if await link.lacks([on_topic(AclOperation.READ, view.reader.topic)]):
                    raise ClientError("the user may no longer read the topic")
            if not self._visit.is_still_in():
                raise ClientError("the session has ended")
            await send({"type": "http.response.body", "body": data, "more_body": True})

        async def write_first(entries: list[Entry]) -> int:
            lines = await view.decoder.turn(entries, self._line)
            for data in _packed(piece for line in lines for piece in line):
                await write(data)
            return len(lines)

        view = self._view
        await send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})
        await write(self._head)
        async with aclosing(read_all(view.reader, self._spans, view.search)) as found:
            async for entries in found:
                while entries:
                    del entries[: await write_first(entries)]
        await write(_doubts(view, as_csv=bool(self._head)))
        await send({"type": "http.response.body", "body": b""})


def _doubts(view: View, *, as_csv: bool) -> bytes:
    """A last line, if the file may lack records on which its condition failed."""
    if view.search is None or "where" not in view.choices:
        return b""
    findings, undecoded = view.search.findings, view.search.undecoded
    unread = f"{counted(undecoded, 'value')} could not be decoded." if undecoded else ""
    if not (text := " ".join(filter(None, (findings.failures, unread, findings.missing(view.search.fields))))):
        return b""
    if not as_csv:
        return json.dumps({"problem": text}).encode() + b"\n"
    line = io.StringIO()
    csv.writer(line).writerow([*[""] * 6, as_text_cell(text), *("" for _ in view.columns or ())])
    return line.getvalue().encode()


def _packed(pieces: Iterable[bytes]) -> Iterator[bytes]:
    packet = bytearray()
    for piece in pieces:
        packet += piece
        if len(packet) >= _PIECE_BYTES:
            yield bytes(packet)
            packet.clear()
    yield bytes(packet)


def _line_of(view: View, entry: Entry, fields: Mapping[str, object]) -> bytes:
    return record_line(view.reader.topic, entry.partition, entry.offset, entry.timestamp, fields)


def _exact_line(view: View, entry: Entry) -> Iterable[bytes]:
    """An unreadable batch leaves a line that `barnabas produce` refuses, so that no copy lacks records unnoticed."""
    if entry.problem:
        return [_line_of(view, entry, {"problem": entry.problem})]
    if entry.masked:
        return _decoded_line(view, entry)
    if entry.weight > _PIECE_BYTES:
        return long_line(_line_of(view, entry, {})[:-2], {"key": entry.key, "value": entry.value}, entry.headers)
    return [_line_of(view, entry, record_fields(entry.key, entry.value, entry.headers))]


def _decoded_line(view: View, entry: Entry) -> Iterable[bytes]:
    """JSON is put in as text, which keeps its numbers exact."""
    if entry.problem:
        return _exact_line(view, entry)
    contents = {"key": view.decoder.key(entry), "value": view.decoder.value(entry)}
    decoded = {name: strict_line(content.text) for name, content in contents.items() if content.kind == "json"}
    ids = {f"{name}_schema_id": id for name in decoded if (id := contents[name].schema_id) is not None}
    start = _line_of(view, entry, {"problem": _MASKED} if entry.masked else ids)[:-2]
    start += "".join(f', "{name}": {text}' for name, text in decoded.items()).encode()
    raw = {name: data for name, data in (("key", entry.key), ("value", entry.value)) if name not in decoded}
    return long_line(start, raw, entry.headers)


def _csv_head(view: View) -> bytes:
    """The byte order mark tells spreadsheets that the file is UTF-8."""
    line = io.StringIO()
    fields = (
        as_text_cell(name if name.startswith(("ROWKEY", "ROWVALUE")) else f"value->{name}")
        for name in view.columns or ()
    )
    csv.writer(line).writerow(["partition", "offset", "time", "key", "value", "headers", "problem", *fields])
    return line.getvalue().encode("utf-8-sig")


def _csv_line(view: View, entry: Entry) -> Iterable[bytes]:
    if entry.weight > _LARGEST_ROW:
        entry = msgspec.structs.replace(entry, key=None, value=None, headers=[], problem=_TOO_LARGE)
    headers = [[name, None if value is None else _text(plain(value))] for name, value in entry.headers]
    content, problem = view.decoder.value(entry), entry.problem
    try:
        fields = fields_of(view.decoder.key(entry), content, view.columns) if view.columns else {}
    except ValueError as error:
        fields, problem = {}, f"The value has no columns: {error}."
    texts = [
        _text(view.decoder.key(entry)),
        _text(content),
        json.dumps(headers, ensure_ascii=False) if headers else "",
        problem or "",
    ]
    line = io.StringIO()
    columns = (_cell(fields[name].value) if name in fields else "" for name in view.columns or ())
    cells = [entry.partition, entry.offset, _time(entry.timestamp), *map(as_text_cell, texts), *columns]
    csv.writer(line, quoting=csv.QUOTE_NONNUMERIC).writerow(cells)
    return [line.getvalue().encode()]


def _cell(value: object) -> str | Decimal:
    is_number = isinstance(value, Number) and fits_a_spreadsheet(value)
    return Decimal(str(value)) if is_number else as_text_cell(cell_text(value, sys.maxsize))


def _text(content: Content) -> str:
    if content.kind == "json":
        return laid_out(content.text, indented=False)
    return f"0x{content.data.hex()}" if content.kind == "hex" else content.data.decode(errors="replace")


def _time(ms: int) -> str:
    try:
        return "" if ms < 0 else (_EPOCH + timedelta(milliseconds=ms)).isoformat(timespec="milliseconds")
    except OverflowError:  # a producer chose the timestamp
        return str(ms)
