"""The ASGI application: checks who calls, finds the route, and turns its answer or its error into JSON."""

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
from barnabas.connect.herder.refusals import Forbidden, Refusal
from barnabas.connect.rest import connectors, worker
from barnabas.connect.rest.calls import Answer, Call, Handler
from barnabas.connect.rest.settings import ORIGINS, RestSettings
from barnabas.connect.runtime.plugins import PluginError
from barnabas.runtime.logging import get_logger
from barnabas.service.access.permissions import AccessError

log = get_logger("barnabas.connect.rest")

_ROUTES: Final = [(compile_path(path)[0], methods) for path, methods in {**worker.ROUTES, **connectors.ROUTES}.items()]
_REQUEST_SECONDS: Final = 90.0
_STARTING: Final = "Worker is still starting up."


class Api:
    """It answers 503 until it has a herder."""

    def __init__(self, settings: RestSettings) -> None:
        self.herder: Herder | None = None
        self._settings: Final = settings

    def application(self) -> ASGIApp:
        if not self._settings.origins:
            return self._serve
        allowed = ("content-type", "authorization")
        return CORSMiddleware(self._serve, self._settings.origins, self._settings.methods, allowed)

    async def _serve(self, scope: Scope, receive: Receive, send: Send) -> None:
        answer = await self._answer_or_error(Request(scope, receive))
        if answer.body is None:
            response = Response(None, answer.status, answer.headers)
        else:
            response = Response(msgspec.json.encode(answer.body), answer.status, answer.headers, "application/json")
        await response(scope, receive, send)

    async def _answer_or_error(self, request: Request) -> Answer:
        try:
            with trio.move_on_after(_REQUEST_SECONDS):
                return await self._answer(request)
            return _error(500, "Request timed out")
        except (Refusal, AccessError) as refusal:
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

    async def _answer(self, request: Request) -> Answer:
        path = self._path_of(request)
        self._check_origin(request)
        if path != "/health" and not self._is_logged_in(request):
            return Answer(401, _plain_error(401).body, {"WWW-Authenticate": 'Basic realm="Connect"'})
        if (methods := _match(path, request)) is None:
            return _plain_error(404)
        if (handler := methods.get("GET" if request.method == "HEAD" else request.method)) is None:
            return Answer(405, _plain_error(405).body, {"Allow": ", ".join(methods)})
        if self.herder is None:
            return (
                Answer(503, {"status": "starting", "message": _STARTING})
                if path == "/health"
                else _error(503, _STARTING)
            )
        return await handler(Call(self.herder, request))

    def _path_of(self, request: Request) -> str:
        """Still quoted, because a connector's name may have a slash."""
        path: str = request.scope["raw_path"].decode("latin-1")
        if f"{path}/".startswith(f"{self._settings.listener.prefix}/"):
            path = path.removeprefix(self._settings.listener.prefix)
        return path.rstrip("/") or "/"

    def _check_origin(self, request: Request) -> None:
        """Any page may make a browser send a POST to 127.0.0.1. Browsers name the page, and programs do not."""
        origin, allowed = request.headers.get("origin"), self._settings.origins
        if origin is None or request.method in ("GET", "HEAD"):
            return
        if not ("*" in allowed or origin in allowed) or request.method not in self._settings.methods:
            raise Forbidden(f"A web page may make changes only if {ORIGINS} and access.control.allow.methods allow it")

    def _is_logged_in(self, request: Request) -> bool:
        if not self._settings.users:
            return True
        from barnabas.registry.rest.login import known_user  # noqa: PLC0415 - only a worker with a login loads it

        return known_user(request.headers.get("authorization", ""), self._settings.users) is not None


def _match(path: str, request: Request) -> Mapping[str, Handler] | None:
    """The handlers of a path, by method. The request gets the path's parameters."""
    for pattern, methods in _ROUTES:
        if found := pattern.match(path):
            request.scope["path_params"] = found.groupdict()
            return methods
    return None


def _error(status: int, message: str) -> Answer:
    return Answer(status, {"error_code": status, "message": message})


def _plain_error(status: int) -> Answer:
    return _error(status, f"HTTP {status} {HTTPStatus(status).phrase}")
