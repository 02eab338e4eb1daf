"""Users log in with their Kafka password or an OpenID provider's token, which the cluster checks, or from a file."""

from __future__ import annotations

from typing import Final
from urllib.parse import urljoin

import trio
from starlette.responses import Response

from barnabas.client.errors import ClientError
from barnabas.console.frame.links import Link
from barnabas.console.frame.problems import Problem, explain
from barnabas.console.frame.state import Session
from barnabas.console.frame.visit import Visit
from barnabas.console.oidc.grant import Grant, GrantRefused, ProviderError
from barnabas.runtime.logging import get_logger
from barnabas.service.access.credentials import Credentials
from barnabas.service.access.permissions import AccessError
from barnabas.service.web.guards import peer_of
from barnabas.service.web.sessions import new_token

log = get_logger(__name__)

_LONGEST: Final = 4096
_NO_PROVIDER: Final = ("This console has no single sign-on.", 404)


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
    visit.entered = visit.session.logins[visit.cluster.name] = await links.open(visit.cluster, link.login)
    visit.entered.user = link.user
    return True


def _has_other_token(link: Link, sent: Credentials) -> bool:
    return isinstance(link.login, Credentials) and link.login.is_token and link.login != sent


def _login_of(visit: Visit) -> Link | None:
    return None if visit.session is None else visit.session.logins.get(visit.cluster.name)


def to_login(visit: Visit) -> Response:
    """Send the browser to the login, and from there back to this page."""
    if visit.is_refresh:
        return Response(status_code=204)
    return visit.redirect(visit.url("login", next=visit.here() if visit.request.method == "GET" else None))


async def login_page(visit: Visit) -> Response:
    """The form, and its response."""
    then = visit.own_url(visit.query.raw("next"))
    if not visit.console.settings.login:
        return visit.redirect(then)
    if visit.request.method != "POST":
        link = _login_of(visit)
        why = "Your login has ended." if link and link.grant else "The cluster no longer accepts your password."
        ended = Problem(why) if link and link.is_revoked else None
        return visit.render("frame/login.html", problem=ended)
    try:
        await sign_in(visit, Credentials(visit.form.text("user"), visit.form.raw("password")))
    except (Problem, ClientError) as error:
        return _failed(visit, error)
    return visit.redirect(then)


async def oidc_login(visit: Visit) -> Response:
    """Send the browser to the provider."""
    if (provider := visit.console.provider) is None:
        raise Problem(*_NO_PROVIDER)
    wanted = visit.query.raw("next")
    then = visit.own_url(wanted if len(wanted.encode()) <= _LONGEST else "")
    try:
        url = await provider.begin(visit.token + visit.base, _absolute(visit, "login", "callback"), then)
    except ProviderError as error:
        return _failed(visit, error)
    return visit.redirect(url)


async def oidc_callback(visit: Visit) -> Response:
    """The browser comes back from the provider."""
    if (provider := visit.console.provider) is None:
        raise Problem(*_NO_PROVIDER)
    try:
        if (attempt := provider.take_attempt(visit.token + visit.base, visit.query.raw("state"))) is None:
            raise Problem("This login is too old, or began in another browser.", 403, "Log in again.")
        if not (code := visit.query.raw("code")):
            raise GrantRefused(f"{visit.query.raw('error')}: {visit.query.raw('error_description')}")
        grant = await provider.redeem(attempt, code)
        await sign_in(visit, grant.tokens.access, grant)
    except (Problem, ClientError, ProviderError) as error:
        return _failed(visit, error)
    return visit.redirect(attempt.then)


def _absolute(visit: Visit, *parts: str) -> str:
    """The provider accepts only addresses that are registered, so a false Host header leads nowhere."""
    web = visit.console.settings.web
    root = web.public_url or f"{'https' if web.is_https else 'http'}://{visit.request.headers.get('host', '')}"
    return urljoin(root, visit.url(*parts))


def _failed(visit: Visit, error: Exception) -> Response:
    if isinstance(error, ProviderError):
        log.warning("single sign-on failed", reason=str(error)[:500], peer=peer_of(visit.request))
        status = 403 if isinstance(error, GrantRefused) else 502
        error = Problem("The login at your identity provider failed.", status, "The console's log says why.")
    problem = explain(error)
    return visit.render("frame/login.html", status_code=problem.status, problem=problem)


async def sign_in(visit: Visit, credentials: Credentials, grant: Grant | None = None) -> None:
    """Begin a session, wherever the password or token came from. Raises Problem."""
    console, user, peer = visit.console, credentials.name, peer_of(visit.request)
    if not credentials.is_token and not (user and credentials.secret and len(user + credentials.secret) <= _LONGEST):
        raise Problem("Give your user name and its password.")
    try:
        caller = await console.gates[visit.cluster.name].log_in(credentials, peer)
    except AccessError as error:
        if error.status != 401:
            raise Problem(str(error), error.status) from None
        judge, what = (
            "console" if visit.cluster.users else "cluster",
            "token" if credentials.is_token else "name and password",
        )
        raise Problem(f"The {judge} refused this {what}.", 403) from None
    try:
        user = (await caller.named_by_brokers()).name or user
    except AccessError as error:
        log.warning("the brokers have not named a token's user", subject=user, reason=str(error))
    link = await console.links.open(visit.cluster, grant or credentials)
    link.user = user
    # Somebody else may have chosen the cookie that the browser had before.
    others = visit.session.logins if visit.session else {}
    console.sessions.end(visit.token)
    visit.token, visit.session = new_token(), Session({**others, visit.cluster.name: link})
    console.sessions.keep(visit.token, visit.session, trio.current_time())
    log.info("login", user=user, peer=peer, cluster=visit.cluster.name)


async def logout(visit: Visit) -> Response:
    """End the session, on all clusters and at the provider."""
    grants = {link.grant: link for link in visit.session.logins.values() if link.grant} if visit.session else {}
    visit.console.sessions.end(visit.token)
    visit.token, visit.session = new_token(), None
    visit.console.tidy()
    if (provider := visit.console.provider) is None or not grants:
        return visit.redirect(visit.url("login"))
    for grant, link in grants.items():
        try:
            if not link.is_busy:  # a change goes on without its user, and needs tokens
                await provider.revoke(grant.tokens)
        except ProviderError as error:
            log.warning("a refresh token was not revoked", user=grant.tokens.access.name, reason=str(error))
    url = await provider.logout_url(next(iter(grants)).tokens, _absolute(visit, "login"))
    response = visit.render("frame/logout.html", url=url)
    if url is not None:  # under `form-action 'self'`, browsers follow no redirect from a form to another site
        response.headers["refresh"] = f"0; url={url}"
    return response
