"""The ASGI application: checks who calls, finds the route, and turns an error into JSON."""

from __future__ import annotations

from typing import Final

from starlette.middleware.cors import CORSMiddleware
from starlette.requests import ClientDisconnect, Request
from starlette.types import ASGIApp, Receive, Scope, Send

from barnabas.sql.engine.engine import Engine
from barnabas.sql.engine.refusals import Refused, forbidden
from barnabas.sql.engine.session import Session
from barnabas.sql.rest import inserts, queries, statements
from barnabas.sql.rest.calls import Call, Handler, Reply, failure_of
from barnabas.sql.rest.logins import Logins
from barnabas.sql.rest.settings import ORIGINS, RestSettings

_ROUTES: Final = {**statements.ROUTES, **queries.ROUTES, **inserts.ROUTES}
"""The method and the handler for each path. A star stands for the rest of a path."""
_WITHOUT_LOGIN: Final = ("/healthcheck",)


class Api:
    """It answers 503 while it has no engine."""

    def __init__(self, settings: RestSettings) -> None:
        self.engine: Engine | None = None
        self._settings: Final = settings
        self._logins: Final = Logins(settings)

    def application(self) -> ASGIApp:
        settings = self._settings
        if not settings.origins:
            return self._serve
        return CORSMiddleware(self._serve, settings.origins, settings.methods, settings.headers)

    async def _serve(self, scope: Scope, receive: Receive, send: Send) -> None:
        request, session = Request(scope, receive), Session()
        reply = Reply(request, send)
        try:
            await self._answer(request, session, reply)
        except ClientDisconnect:
            return
        except Exception as error:
            if reply.has_begun:
                raise  # the server breaks the response off, so that it cannot pass for a whole one
            status, failure = failure_of(error, session.statement)
            challenge = {"www-authenticate": f'Basic realm="{self._settings.realm}"'} if status == 401 else None
            await reply.json(failure, status, challenge)

    async def _answer(self, request: Request, session: Session, reply: Reply) -> None:
        path, engine = request.scope["path"].rstrip("/") or "/", self.engine
        self._check_origin(request)
        if engine is None:
            raise Refused(503, 50302, "The server is not ready.")
        if path not in _WITHOUT_LOGIN:
            session.user = await self._logins.user_of(request, engine)
        method, handler = _route(path, request)
        if method != ("GET" if request.method == "HEAD" else request.method):
            _, failure = failure_of(Refused(405, 40500, f"This path takes only {method}."))
            await reply.json(failure, 405, {"allow": method})
        else:
            await handler(Call(engine, session, request, reply, self._settings.listener.max_request_bytes))

    def _check_origin(self, request: Request) -> None:
        """Any page may make a browser send a POST to 127.0.0.1. Browsers name the page, and programs do not."""
        origin, allowed = request.headers.get("origin"), self._settings.origins
        if origin is None or request.method in ("GET", "HEAD"):
            return
        if not ("*" in allowed or origin in allowed) or request.method not in self._settings.methods:
            raise forbidden(f"A web page may send statements only if {ORIGINS} allows it.")


def _route(path: str, request: Request) -> tuple[str, Handler]:
    first, _, rest = path[1:].partition("/")
    request.scope["path_params"] = {"rest": rest}
    if found := _ROUTES.get(path) or (rest and _ROUTES.get(f"/{first}/*")):
        return found
    raise Refused(404, 40400, "There is no such path.")
