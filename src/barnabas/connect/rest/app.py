"""The ASGI application: checks who calls, finds the route, and turns its response or its error into JSON."""

from __future__ import annotations

from collections.abc import Mapping
from http import HTTPStatus
from typing import Final

import msgspec
import trio
from starlette.exceptions import HTTPException
from starlette.middleware.cors import CORSMiddleware
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.routing import compile_path
from starlette.types import ASGIApp, Receive, Scope, Send

from barnabas.client.errors import ClientError
from barnabas.connect.api import ConnectError, SettingError
from barnabas.connect.herder.herder import Herder
from barnabas.connect.herder.refusals import Refusal
from barnabas.connect.rest import connectors, verify, worker
from barnabas.connect.rest.calls import Call, Handler, RestResponse
from barnabas.connect.rest.requirements import REQUIREMENTS
from barnabas.connect.rest.settings import RestSettings
from barnabas.connect.runtime.plugins import PluginError
from barnabas.runtime.logging import get_logger
from barnabas.service.access.audit import audit
from barnabas.service.access.callers import Authority
from barnabas.service.access.gate import Gate
from barnabas.service.access.permissions import NOT_IN_FILE, AccessError
from barnabas.service.access.policy import Access, check_origin
from barnabas.service.web.guards import peer_of

log = get_logger(__name__)

_ROUTES: Final = [
    (compile_path(path)[0], path, methods)
    for path, methods in {**worker.ROUTES, **connectors.ROUTES, **verify.ROUTES}.items()
]
_VALIDATE: Final = "PUT /connector-plugins/{name}/config/validate"
_REQUEST_SECONDS: Final = 90.0
_STARTING: Final = "Worker is still starting up."


class Api:
    """It responds with 503 until it has a herder."""

    def __init__(self, settings: RestSettings, brokers: Authority | None = None) -> None:
        self.gate: Final = Gate("Connect", settings.users, brokers)
        self.herder: Herder | None = None
        self._settings: Final = settings

    def application(self) -> ASGIApp:
        if not self._settings.origins:
            return self._serve
        allowed = ("content-type", "authorization")
        return CORSMiddleware(self._serve, self._settings.origins, self._settings.methods, allowed)

    async def _serve(self, scope: Scope, receive: Receive, send: Send) -> None:
        result = await self._respond_or_fail(Request(scope, receive))
        if isinstance(result.body, Response):
            response = result.body
        elif result.body is None:
            response = Response(None, result.status, result.headers)
        else:
            response = Response(msgspec.json.encode(result.body), result.status, result.headers, "application/json")
        await response(scope, receive, send)

    async def _respond_or_fail(self, request: Request) -> RestResponse:
        try:
            with trio.move_on_after(_REQUEST_SECONDS):
                return await self._respond(request)
            return _error(500, "Request timed out")
        except AccessError as error:
            is_plain = error.status == 401 and str(error) != NOT_IN_FILE
            body = (_plain_error(401) if is_plain else _error(error.status, str(error))).body
            return RestResponse(error.status, body, error.headers)
        except Refusal as refusal:
            return _error(refusal.status, str(refusal))
        except (PluginError, SettingError) as error:
            return _error(400, str(error))
        except HTTPException as error:
            return _error(error.status_code, error.detail)
        except ClientDisconnect:
            return _plain_error(400)
        except (ClientError, ConnectError) as error:
            log.warning("a request failed", method=request.method, path=request.scope["path"], reason=str(error))
            return _error(500, str(error))
        except Exception:
            log.exception("a request failed", method=request.method, path=request.scope["path"])
            return _error(500, "The request failed, and the worker's log says why")

    async def _respond(self, request: Request) -> RestResponse:
        path = self._path_of(request)
        check_origin(request.method, request.headers.get("origin"), self._settings.origins, self._settings.methods)
        method = "GET" if request.method == "HEAD" else request.method
        pattern, methods = _match(path, request)
        route, handler = f"{method} {pattern}", methods.get(method)
        requirement = Access.LOGIN if handler is None else REQUIREMENTS.get(route)
        caller = await self.gate.admit(request.headers.get("authorization", ""), peer_of(request), requirement)
        if not methods:
            return _plain_error(404)
        if handler is None:
            return RestResponse(405, _plain_error(405).body, {"Allow": ", ".join(methods)})
        if self.herder is None:
            return (
                RestResponse(503, {"status": "starting", "message": _STARTING})
                if path == "/health"
                else _error(503, _STARTING)
            )
        call = Call(self.herder, request, await caller.named_by_brokers())
        if method == "GET" or route == _VALIDATE:
            return await handler(call)
        named = {"name": str((await call.body()).get("name"))[:1000]} if route == "POST /connectors" else {}
        with audit("connect", call.caller.name, f"{method} {path}", **named):
            return await handler(call)

    def _path_of(self, request: Request) -> str:
        """Still quoted, because a connector's name may have a slash."""
        path: str = request.scope["raw_path"].decode("latin-1")
        if f"{path}/".startswith(f"{self._settings.listener.prefix}/"):
            path = path.removeprefix(self._settings.listener.prefix)
        return path.rstrip("/") or "/"


def _match(path: str, request: Request) -> tuple[str, Mapping[str, Handler]]:
    """The route of a path, and its handlers by method. The request gets the path's parameters."""
    for pattern, route, methods in _ROUTES:
        if found := pattern.match(path):
            request.scope["path_params"] = found.groupdict()
            return route, methods
    return "", {}


def _error(status: int, message: str) -> RestResponse:
    return RestResponse(status, {"error_code": status, "message": message})


def _plain_error(status: int) -> RestResponse:
    return _error(status, f"HTTP {status} {HTTPStatus(status).phrase}")
