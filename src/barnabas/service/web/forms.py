"""Reads the form that a browser has posted.

Starlette's parser limits each field but not their sum. It also decodes a field in one go, which stops the event loop
for seconds and takes many times the field's size.
"""

from __future__ import annotations

from contextlib import aclosing
from typing import Final
from urllib.parse import unquote_to_bytes

import trio
from starlette.exceptions import HTTPException
from starlette.requests import Request

_MAX_FIELDS: Final = 1000
_PIECE_BYTES: Final = 32 * 1024


async def read_form(request: Request, most_bytes: int) -> list[tuple[str, str]]:
    """The names and values. Raises HTTPException, and ClientDisconnect if the browser leaves."""
    if request.headers.get("content-type", "").partition(";")[0].strip().lower() != "application/x-www-form-urlencoded":
        return []
    body = bytearray()
    async with aclosing(request.stream()) as chunks:
        async for chunk in chunks:
            body += chunk
            if len(body) > most_bytes:
                raise HTTPException(413, f"The form is larger than {most_bytes:,} bytes.")
    if body.count(b"&") >= _MAX_FIELDS:
        raise HTTPException(413, f"The form has more than {_MAX_FIELDS:,} fields.")
    items: list[tuple[str, str]] = []
    start = 0
    while start < len(body):
        end = _next(body, b"&", start, len(body))
        if end > start:
            equals = _next(body, b"=", start, end)
            items.append((await _decoded(body, start, equals), await _decoded(body, equals + 1, end)))
        start = end + 1
    return items


def _next(body: bytearray, sign: bytes, start: int, end: int) -> int:
    return end if (found := body.find(sign, start, end)) < 0 else found


async def _decoded(body: bytearray, start: int, end: int) -> str:
    data = bytearray()
    while start < end:
        stop = min(start + _PIECE_BYTES, end)
        if stop < end:
            stop = _next(body, b"%", stop - 2, stop)  # an escape stays whole
            await trio.lowlevel.checkpoint()
        data += unquote_to_bytes(bytes(body[start:stop]).replace(b"+", b" "))
        start = stop
    return data.decode(errors="replace")
