"""The routes for SELECT and PRINT. A query reads its next rows only when the client has taken those before."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

import msgspec
import trio

from barnabas.client.background import Background
from barnabas.service.access.gate import while_allowed
from barnabas.service.access.permissions import AccessError
from barnabas.sql.engine.refusals import Refused
from barnabas.sql.engine.results import Rows
from barnabas.sql.errors import SqlError
from barnabas.sql.rest.calls import DELIMITED, JSON, KSQL, Call, Handler, failure_of
from barnabas.sql.rest.layouts import Array, Layout, Lines, Messages, Printed

_PIECE_BYTES: Final = 64 * 1024


class _Closing(msgspec.Struct, rename="camel"):
    query_id: str


async def _query(call: Call) -> None:
    kind = call.reply.choose(JSON, KSQL, DELIMITED)

    def layout_of(rows: Rows) -> Layout:
        return Printed(rows) if rows.kind == "print" else Lines(rows) if kind == DELIMITED else Messages(rows)

    await _run(call, await call.statement("ksql"), kind, layout_of)


async def _query_stream(call: Call) -> None:
    kind = call.reply.choose(DELIMITED, JSON, KSQL)

    def layout_of(rows: Rows) -> Layout:
        if rows.kind == "print":
            if kind != DELIMITED:
                raise Refused(406, 40600, f"The records of PRINT can be had only as {DELIMITED}.")
            return Printed(rows)
        return Lines(rows) if kind == DELIMITED else Array(rows) if kind == JSON else Messages(rows)

    await _run(call, await call.statement("sql"), kind, layout_of)


async def _run(call: Call, text: str, kind: str, layout_of: Callable[[Rows], Layout]) -> None:
    """A pull query with one batch of rows needs no second task, and an error in it still gets its HTTP status."""
    call.session.statement = text
    async with call.engine.query(call.session, text) as rows:
        layout = layout_of(rows)
        pieces, is_whole = list[bytes](), False
        for _ in range(2 if rows.kind == "pull" else 0):
            if is_whole := (batch := await anext(rows, None)) is None:
                break
            pieces += layout.batch(batch)
        pieces = layout.first() + pieces  # now the header can warn of these rows
        if is_whole:
            pieces += layout.last(None)
        else:
            await call.reply.begin(kind)
            pieces = layout.last(await _stream(call, kind, rows, layout, pieces))
    if not call.reply.has_begun and not _wants_frames(call, kind):
        await call.reply.whole(kind, b"".join(pieces))
        return
    if not call.reply.has_begun:
        await call.reply.begin(kind)
    await call.reply.write(pieces)
    await call.reply.end()


async def _stream(call: Call, kind: str, rows: Rows, layout: Layout, first: list[bytes]) -> dict[str, Any] | None:
    """Write rows until the query ends or the client leaves. Returns the error that ended the query."""

    async def watch() -> None:
        while (await call.request.receive())["type"] != "http.disconnect":
            pass
        rows.close()
        writing.cancel()

    async def write(pieces: list[bytes]) -> None:
        await call.reply.write(pieces if _wants_frames(call, kind) else _joined(pieces))

    rows.check = lambda: _refuse_untold(layout)
    writing = trio.CancelScope()
    async with Background() as nursery:
        nursery.start_soon(watch)
        with writing:
            try:
                async with while_allowed(call.session.caller):
                    await write(first)
                    async for batch in rows:
                        await write(layout.batch(batch))
            except (SqlError, Refused, AccessError) as error:
                return failure_of(error)[1]
    return None


def _refuse_untold(layout: Layout) -> None:
    if why := layout.untold():
        raise Refused(409, 40900, f"{why} To go on with a warning, send Accept: {KSQL}.")


def _wants_frames(call: Call, kind: str) -> bool:
    """The client from npm parses each frame of HTTP/2 as one line."""
    return kind == DELIMITED and call.request.scope["http_version"] == "2"


def _joined(pieces: list[bytes]) -> Iterator[bytes]:
    start = size = 0
    for end, piece in enumerate(pieces, 1):
        size += len(piece)
        if size >= _PIECE_BYTES or end == len(pieces):
            yield b"".join(pieces[start:end])
            start, size = end, 0


async def _close(call: Call) -> None:
    call.engine.close_query(call.session, (await call.body(_Closing)).query_id)
    await call.reply.whole(JSON, b"")


ROUTES: Final[Mapping[str, tuple[str, Handler]]] = {
    "/query": ("POST", _query),
    "/query-stream": ("POST", _query_stream),
    "/close-query": ("POST", _close),
}
