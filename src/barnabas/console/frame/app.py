"""Builds the web application from the areas. It checks each request's CSRF token and authentication."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Final

from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import ClientDisconnect, Request
from starlette.responses import FileResponse, RedirectResponse, Response
from starlette.routing import Route

from barnabas.client.errors import AuthenticationFailed
from barnabas.console.frame.actions import act
from barnabas.console.frame.area import Area
from barnabas.console.frame.forms import Form
from barnabas.console.frame.job_pages import JOBS
from barnabas.console.frame.logins import enter, login_page, logout, oidc_callback, oidc_login, to_login
from barnabas.console.frame.names import segment
from barnabas.console.frame.problems import Problem, explain, is_expected
from barnabas.console.frame.rendering import FILES
from barnabas.console.frame.state import Console
from barnabas.console.frame.visit import Visit
from barnabas.console.frame.zone_page import ZONE
from barnabas.runtime.logging import get_logger
from barnabas.service.access.gate import FILE_USERS
from barnabas.service.access.policy import Access, Requirement
from barnabas.service.web.forms import read_form

log = get_logger(__name__)

Show = Callable[..., Awaitable[Response]]
_BOTH: Final = ("GET", "POST")
_TYPES: Final = {".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}
_FORGED: Final = ("This form is too old, or comes from another site.", 403, "Load the page again, and repeat it.")
_LOGIN_BYTES: Final = 64 * 1024


class _Route(Route):
    def __init__(self, path: str, answer: Show, requires: Requirement, methods: Sequence[str] = ("GET",)) -> None:
        super().__init__(path, answer, methods=methods)
        self.requires: Final = requires


def make_app(console: Console, areas: Sequence[Area]) -> Starlette:
    """The routes of the frame and of these areas."""

    def route(path: str, show: Show, methods: Sequence[str], requires: Requirement, area: str = "") -> Route:
        return _Route(f"/{{cluster:name}}{path}", partial(_respond, console, show, area, requires), requires, methods)

    async def first_cluster(request: Request) -> Response:
        name = request.path_params.get("cluster", console.settings.clusters[0].name)
        headers = FILE_USERS if console.settings.clusters[0].users else None
        return RedirectResponse(f"{console.settings.web.prefix}/{segment(name)}/", 303, headers)

    files = {path.name: path for path in (FILES / "static").iterdir() if path.suffix in _TYPES}

    async def static(request: Request) -> Response:
        path = files.get(request.path_params["file"])
        if path is None:
            return Response(status_code=404)
        stat = path.stat()
        headers = {"etag": f'"{stat.st_mtime_ns}-{stat.st_size}"', "cache-control": "no-cache"}
        if request.headers.get("if-none-match") == headers["etag"]:
            return Response(status_code=304, headers=headers)
        return FileResponse(path, media_type=_TYPES[path.suffix], headers=headers, stat_result=stat)

    routes = [
        _Route("/", first_cluster, Access.PUBLIC),
        _Route("/static/{file}", static, Access.PUBLIC),
        _Route("/{cluster:name}", first_cluster, Access.PUBLIC),
        route("/login", login_page, _BOTH, Access.PUBLIC),
        route("/login/oidc", oidc_login, ["GET"], Access.PUBLIC),
        route("/login/callback", oidc_callback, ["GET"], Access.PUBLIC),
        route("/logout", logout, ["POST"], Access.PUBLIC),
    ]
    for area in (JOBS, ZONE, *areas):
        marked = area.under or area.name
        routes += [route(it.path, it.show, _BOTH if it.post else ["GET"], it.requires, marked) for it in area.pages]
        routes += [route(f"/do/{it.name}", partial(act, it), _BOTH, it.requires, marked) for it in area.actions]
    routes.append(route("/{rest:path}", _no_such_page, _BOTH, Access.LOGIN))
    return Starlette(routes=routes)


async def _no_such_page(visit: Visit, rest: str) -> Response:
    raise Problem("There is no such page.", 404, "Check the address, or choose a page from the navigation.")


async def _respond(console: Console, show: Show, area: str, requires: Requirement, request: Request) -> Response:
    parts = dict(request.path_params)
    cluster = console.clusters.get(parts.pop("cluster"))
    visit = Visit(console, request, cluster or console.settings.clusters[0], area)
    try:
        if cluster is None:
            raise Problem("This console has no cluster of that name.", 404, "Check the address.")
        if requires is Access.PUBLIC or await enter(visit):
            if not isinstance(requires, Access):
                await visit.link.require(requires)
            if request.method == "POST":
                visit.form = await _posted(visit)
            response = await show(visit, **parts)
        else:
            response = to_login(visit)
    except Exception as error:  # noqa: BLE001 - the user sees it, and the log has a bug's traceback
        response = await _failure(visit, error)
    if request.cookies.get(visit.cookie_name) != visit.token:
        web = console.settings.web
        lifetime = int(console.settings.session_lifetime)
        response.set_cookie(
            visit.cookie_name, visit.token, lifetime, path=f"{web.prefix}/", secure=web.is_https, httponly=True
        )
    return response


async def _posted(visit: Visit) -> Form:
    """The form, if one of our own pages has sent it."""
    request = visit.request
    limit = visit.console.settings.web.max_request_bytes if visit.entered else _LOGIN_BYTES
    if request.headers.get("sec-fetch-site", "none") not in ("same-origin", "none"):
        raise Problem(*_FORGED)
    try:
        form = Form(await read_form(request, limit))
    except HTTPException as error:
        raise Problem(error.detail, error.status_code) from None
    except ClientDisconnect:
        raise Problem("The form did not arrive whole.") from None
    if not visit.console.sessions.is_form_token(visit.token, form.raw("_token")):
        raise Problem(*_FORGED)
    return form


async def _failure(visit: Visit, error: Exception) -> Response:
    if not is_expected(error):
        log.exception("a page failed", path=visit.path)
    if visit.entered is not None and visit.user is not None:
        if isinstance(error, AuthenticationFailed):
            await visit.entered.check_login()
        if visit.entered.is_revoked:
            return to_login(visit)
    problem = explain(error)
    return visit.render("frame/problem.html", status_code=problem.status, problem=problem)
