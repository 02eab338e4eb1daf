"""Applies the HTTP policy of all services to a request, and authenticates it, before the API sees it."""

from __future__ import annotations

import socket
from collections.abc import Callable, Container
from functools import partial
from pathlib import Path
from typing import TypeVar

from barnabas.net.addresses import host_of, is_loopback
from barnabas.registry.permissions import EVERYBODY, EVERYTHING, Rights, Rule, TopicRights, read_rule, rights_of
from barnabas.registry.settings import RegistrySettings
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.http.server import Handler, HttpRequest, HttpResponse, json_response
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.properties import read_properties
from barnabas.service.access.callers import Authority, Caller
from barnabas.service.access.gate import Gate
from barnabas.service.access.permissions import NOT_IN_FILE, AccessError
from barnabas.service.access.policy import Access, Hosts, check_origin, is_from_browser
from barnabas.service.access.users_file import read_users

log = get_logger(__name__)

T = TypeVar("T")


def guarded(
    pages: Callable[[Rights, Caller], Handler], settings: RegistrySettings, brokers: Authority | None = None
) -> Handler:
    """With `brokers`, Kafka's users log in. Raises NodeFailure if a file is wrong."""
    read_logins = partial(read_users, may_be_empty=brokers is not None)
    users = _read("barnabas.http.users.file", settings.users_file, read_logins) if settings.users_file else {}
    if settings.roles is None and (cut := sorted(name for name, user in users.items() if user.may_be_cut)):
        advice = "the rest of the line is taken as roles; write \\, for a comma in a password"
        log.warning("passwords end at the first comma", file=settings.users_file, users=cut, advice=advice)
    of_users = dict.fromkeys(users, EVERYTHING)
    if settings.permissions_file:
        read = partial(read_permissions, users=users)
        rules = _read("barnabas.http.permissions.file", settings.permissions_file, read)
        of_users = {user: rights_of(user, rules) for user in users}
    gate, host = Gate("schema registry", users, brokers), host_of(settings.address)
    # A foreign page has no password for its own name. On other addresses, programs use names that we cannot know.
    hosts = Hosts([host, *(settings.allowed_hosts or ["*" if users or brokers else socket.gethostname()])])
    checks_programs = bool(settings.allowed_hosts) or is_loopback(host)

    def rights_for(caller: Caller) -> Rights:
        if caller.name is None:
            return EVERYTHING
        if caller.is_kafka_user:
            return TopicRights()
        if settings.roles is not None and not users[caller.name].has_one_of(settings.roles):
            raise AccessError(403, "Forbidden")
        return of_users[caller.name]

    async def handle(request: HttpRequest) -> HttpResponse:
        try:
            if checks_programs or is_from_browser(request.header):
                hosts.check(request.header("host") or "localhost")
            check_origin(request.method, request.header("origin"), settings.origins, settings.methods)
            caller = await gate.admit(request.header("authorization") or "", request.peer, Access.BY_RESOURCE)
            return await pages(rights_for(caller), caller)(request)
        except AccessError as error:
            message = "Unauthorized" if error.status == 401 else str(error)
            if str(error) == NOT_IN_FILE:
                message += f". {error}"
            response = json_response(error.status, {"error_code": error.status, "message": message})
            return HttpResponse(response.status, response.content_type, response.body, tuple(error.headers.items()))

    return handle


def _read(setting: str, path: str, read: Callable[[str], T]) -> T:
    try:
        return read(path)
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise NodeFailure(f"{setting}: {path}: {reason}") from None


def read_permissions(path: Path | str, users: Container[str]) -> list[Rule]:
    """Read the rules from a file with lines such as `anna: read,write orders-*`.

    Raises ValueError for an invalid line, and OSError if the file cannot be read.
    """
    properties, malformed = read_properties(path)
    if malformed:
        raise ValueError(f"line {malformed[0].line}: {malformed[0].reason}")
    rules = []
    for entry in properties:
        try:
            if entry.name != EVERYBODY and entry.name not in users:
                raise ValueError(f"there is no user {entry.name!r}")
            rules.append(read_rule(entry.name, entry.value))
        except ValueError as error:
            raise ValueError(f"line {entry.line}: {error}") from None
    return rules
