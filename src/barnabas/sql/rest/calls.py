"""A request as a route sees it, and the ways to respond to it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, Final, TypeAlias, TypeVar

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.types import Send

from barnabas.runtime.logging import get_logger
from barnabas.service.access.permissions import AccessError
from barnabas.sql.engine.engine import Engine
from barnabas.sql.engine.refusals import Refused, of_access
from barnabas.sql.engine.session import Session
from barnabas.sql.errors import SqlError
from barnabas.sql.language.masking import masked_message, masked_statement
from barnabas.sql.rest.values import encode

log = get_logger(__name__)

T = TypeVar("T")
JSON: Final = "application/json"
KSQL: Final = "application/vnd.ksql.v1+json"
DELIMITED: Final = "application/vnd.ksqlapi.delimited.v1"
BAD_STATEMENT: Final = 40001


class Asked(msgspec.Struct, rename="camel"):
    """The body of a statement or a query. Clients mix the names of the older routes with those of the newer ones."""

    ksql: str | None = None
    sql: str | None = None
    streams_properties: dict[str, Any] | None = None
    properties: dict[str, Any] | None = None
    session_variables: dict[str, Any] | None = None
    command_sequence_number: int | None = None


class Reply:
    """The response. It is sent whole, or begun and then written piece by piece."""

    def __init__(self, request: Request, send: Send) -> None:
        self._request, self._send = request, send
        self.has_begun = False

    def choose(self, *offered: str) -> str:
        """The content type that the client likes best. The first is the default."""
        accept = self._request.headers.get("accept", "").lower()
        if accept in ("", "*/*"):
            return offered[0]
        for wanted in _by_preference(accept):
            if wanted in offered or wanted in ("*/*", "application/*"):
                return wanted if wanted in offered else offered[0]
        raise Refused(406, 40600, f"This answer can be had only as {' or '.join(offered)}.")

    async def json(self, body: object, status: int = 200, headers: Mapping[str, str] | None = None) -> None:
        kind = KSQL if KSQL in self._request.headers.get("accept", "") else JSON
        await self.whole(kind, encode(body), status, headers)

    async def whole(self, kind: str, body: bytes, status: int = 200, headers: Mapping[str, str] | None = None) -> None:
        await self._start(status, {"content-type": kind, "content-length": str(len(body)), **(headers or {})})
        await self.end(body)

    async def begin(self, kind: str) -> None:
        await self._start(200, {"content-type": kind, "x-accel-buffering": "no"})

    async def write(self, pieces: Iterable[bytes]) -> None:
        """It waits while the client does not read."""
        for piece in pieces:
            await self._send({"type": "http.response.body", "body": piece, "more_body": True})

    async def end(self, last: bytes = b"") -> None:
        await self._send({"type": "http.response.body", "body": last})

    async def _start(self, status: int, headers: Mapping[str, str]) -> None:
        self.has_begun = True
        raw = [(name.lower().encode(), value.encode()) for name, value in headers.items()]
        await self._send({"type": "http.response.start", "status": status, "headers": raw})


def _by_preference(accept: str) -> Sequence[str]:
    weights = {}
    for entry in accept.split(","):
        kind, *parameters = (part.strip() for part in entry.split(";"))
        weight = next((each[2:] for each in parameters if each.startswith("q=")), "1")
        if weight.strip("0."):
            weights[kind] = weight.rstrip("0").rstrip(".")  # texts such as 0.25 and 1 sort as their numbers do
    return sorted(weights, key=weights.__getitem__, reverse=True)


class Call:
    def __init__(self, engine: Engine, session: Session, request: Request, reply: Reply, most_bytes: int) -> None:
        self.engine: Final = engine
        self.session: Final = session
        self.request: Final = request
        self.reply: Final = reply
        self.most_bytes: Final = most_bytes

    async def body(self, shape: type[T]) -> T:
        """The content type does not count, because examples with curl name none."""
        return decoded(await self.request.body(), shape)

    async def statement(self, field: str) -> str:
        """The request's text. The session gets its properties and variables, and the engine catches up if asked to."""
        asked = await self.body(Asked)
        self.session.properties |= texts({**(asked.streams_properties or {}), **(asked.properties or {})})
        self.session.variables |= texts(asked.session_variables or {})
        text = asked.ksql if asked.sql is None else asked.sql
        if text is None:
            raise bad_request(f"The request's body needs the field `{field}`.")
        if asked.command_sequence_number is not None and asked.command_sequence_number >= 0:
            await self.engine.wait_for(asked.command_sequence_number)
        return text


Handler: TypeAlias = Callable[[Call], Awaitable[None]]


def decoded(data: bytes, shape: type[T]) -> T:
    try:
        return msgspec.json.decode(data, type=shape)
    except (ValueError, RecursionError) as error:
        raise bad_request(f"The request's body is not valid: {error}") from None


def texts(values: Mapping[str, object]) -> dict[str, str]:
    for name, value in values.items():
        if isinstance(value, dict | list) or value is None:
            raise bad_request(f"The value of {name:.200} must be a string, a number, true or false.")
    return {name: value if isinstance(value, str) else encode(value).decode() for name, value in values.items()}


def bad_request(message: str) -> Refused:
    return Refused(400, 40000, message)


def failure_of(error: Exception, statement: str = "") -> tuple[int, dict[str, Any]]:
    """The status and the JSON of any error. A bug goes to the log, and the client learns nothing about it."""
    match error:
        case SqlError():
            status, code, message = 400, BAD_STATEMENT, masked_message(str(error), statement)
        case AccessError():
            return failure_of(of_access(error), statement)
        case Refused():
            status, code, message = error.status, error.code, error.message
        case HTTPException():
            status, code, message = error.status_code, error.status_code * 100, error.detail
        case _:
            log.error("a request failed", exc_info=error)
            status, code, message = 500, 50000, "The request failed, and the server's log says why."
    if not statement and code != BAD_STATEMENT:
        return status, {"@type": "generic_error", "error_code": code, "message": message}
    fields = {"error_code": code, "message": message, "statementText": masked_statement(statement), "entities": []}
    return status, {"@type": "statement_error", **fields}
