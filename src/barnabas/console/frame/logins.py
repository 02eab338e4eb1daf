"""Users log in with their own Kafka credentials, which the cluster checks, or as the users of a file."""

from __future__ import annotations

from collections.abc import Hashable
from typing import Final

import trio
from starlette.responses import Response

from barnabas.client.errors import AuthenticationFailed, ClientError, ConfigurationError
from barnabas.console.frame.links import Credentials, Link, try_login
from barnabas.console.frame.problems import Problem, explain
from barnabas.console.frame.rendering import seconds_text
from barnabas.console.frame.state import Session
from barnabas.console.frame.visit import Visit
from barnabas.runtime.logging import get_logger
from barnabas.service.web.sessions import new_token

log = get_logger("barnabas.console")

_LONGEST: Final = 4096


async def enter(visit: Visit) -> bool:
    """Give the visit its link. False if the user must log in first."""
    links = visit.console.links
    if not visit.console.settings.login:
        visit.entered = await links.open(visit.cluster, None)
        return True
    link = _login_of(visit)
    if visit.session is None or link is None or link.is_revoked:
        return False
    visit.entered = visit.session.logins[visit.cluster.name] = await links.open(visit.cluster, link.credentials)
    return True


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
        await _log_in(visit, Credentials(visit.form.text("user"), visit.form.raw("password")))
    except (Problem, ClientError) as error:
        problem = explain(error)
        return visit.render("frame/login.html", status_code=problem.status, problem=problem)
    return visit.redirect(then)


async def _log_in(visit: Visit, credentials: Credentials) -> None:
    console, user = visit.console, credentials.user
    if not user or not credentials.password or len(user + credentials.password) > _LONGEST:
        raise Problem("Give your user name and its password.")
    peer = visit.request.client.host if visit.request.client else ""
    # The limit of a user alone is the highest, so that strangers cannot easily lock a user out.
    limits: dict[Hashable, int] = {("both", peer, hash(user)): 5, ("peer", peer): 50, ("user", hash(user)): 100}
    if wait := console.guesses.attempt(limits, trio.current_time()):
        raise Problem("There were too many wrong passwords.", 429, f"Try again in {seconds_text(max(wait, 1))}.")
    try:
        await try_login(visit.cluster, credentials)
    except (AuthenticationFailed, ConfigurationError) as error:
        log.warning("login refused", user=user, peer=peer, cluster=visit.cluster.name, reason=str(error))
        judge = "console" if visit.cluster.users else "cluster"
        raise Problem(f"The {judge} refused this name and password.", 403) from None
    except ClientError:
        console.guesses.take_back(limits)
        raise
    console.guesses.take_back(limits)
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
