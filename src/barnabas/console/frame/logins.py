"""Users log in with their own Kafka credentials, which the cluster checks, or as the users of a file."""

from __future__ import annotations

from typing import Final

import trio
from starlette.responses import Response

from barnabas.client.errors import ClientError
from barnabas.console.frame.links import Link
from barnabas.console.frame.problems import Problem, explain
from barnabas.console.frame.state import Session
from barnabas.console.frame.visit import Visit
from barnabas.runtime.logging import get_logger
from barnabas.service.access.credentials import Credentials
from barnabas.service.access.permissions import AccessError
from barnabas.service.web.guards import peer_of
from barnabas.service.web.sessions import new_token

log = get_logger("barnabas.console")

_LONGEST: Final = 4096


async def enter(visit: Visit) -> bool:
    """Give the visit its link. False if the user must log in first."""
    links = visit.console.links
    if not visit.console.settings.login:
        visit.entered = await links.open(visit.cluster, None)
        return True
    link, sent = _login_of(visit), Credentials.of_header(visit.request.headers.get("authorization", ""))
    if sent is not None and sent.is_token and (link is None or link.is_revoked or _has_other_token(link, sent)):
        try:
            await sign_in(visit, sent)
        except Problem:  # a proxy may add a token that is not for the cluster, and the form still works then
            return False
        link = _login_of(visit)
    if visit.session is None or link is None or link.is_revoked:
        return False
    visit.entered = visit.session.logins[visit.cluster.name] = await links.open(visit.cluster, link.credentials)
    return True


def _has_other_token(link: Link, sent: Credentials) -> bool:
    return link.credentials is not None and link.credentials.is_token and link.credentials != sent


def _login_of(visit: Visit) -> Link | None:
    return None if visit.session is None else visit.session.logins.get(visit.cluster.name)


def to_login(visit: Visit) -> Response:
    """Send the browser to the login, and from there back to this page."""
    if visit.is_refresh:
        return Response(status_code=204)
    return visit.redirect(visit.url("login", next=visit.here() if visit.request.method == "GET" else None))


async def login_page(visit: Visit) -> Response:
    """The form, and its answer."""
    then = visit.own_url(visit.query.raw("next"))
    if not visit.console.settings.login:
        return visit.redirect(then)
    if visit.request.method != "POST":
        link = _login_of(visit)
        ended = Problem("The cluster no longer accepts your password.") if link and link.is_revoked else None
        return visit.render("frame/login.html", problem=ended)
    try:
        await sign_in(visit, Credentials(visit.form.text("user"), visit.form.raw("password")))
    except (Problem, ClientError) as error:
        problem = explain(error)
        return visit.render("frame/login.html", status_code=problem.status, problem=problem)
    return visit.redirect(then)


async def sign_in(visit: Visit, credentials: Credentials) -> None:
    """Begin a session, wherever the password or token came from. Raises Problem."""
    console, user, peer = visit.console, credentials.name, peer_of(visit.request)
    if not credentials.is_token and not (user and credentials.secret and len(user + credentials.secret) <= _LONGEST):
        raise Problem("Give your user name and its password.")
    try:
        await console.gates[visit.cluster.name].log_in(credentials, peer)
    except AccessError as error:
        if error.status != 401:
            raise Problem(str(error), error.status) from None
        judge, what = (
            "console" if visit.cluster.users else "cluster",
            "token" if credentials.is_token else "name and password",
        )
        raise Problem(f"The {judge} refused this {what}.", 403) from None
    link = await console.links.open(visit.cluster, credentials)
    # Somebody else may have chosen the cookie that the browser had before.
    others = visit.session.logins if visit.session else {}
    console.sessions.end(visit.token)
    visit.token, visit.session = new_token(), Session({**others, visit.cluster.name: link})
    console.sessions.keep(visit.token, visit.session, trio.current_time())
    log.info("login", user=user, peer=peer, cluster=visit.cluster.name)


async def logout(visit: Visit) -> Response:
    """End the session, on all clusters."""
    visit.console.sessions.end(visit.token)
    visit.token, visit.session = new_token(), None
    visit.console.tidy()
    return visit.redirect(visit.url("login"))
