"""Where the REST API listens, and who may call it. This module needs no extra."""

from __future__ import annotations

import socket
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Final
from urllib.parse import urlsplit

from barnabas.net.addresses import host_port_text
from barnabas.service.access.policy import takes_kafka_users
from barnabas.service.access.users_file import User, users_of_setting
from barnabas.service.web import settings as web

METHOD: Final = "authentication.method"
USERS: Final = "barnabas.http.users.file"
ORIGINS: Final = "access.control.allow.origin"
DEFAULTS: Final[Mapping[str, str]] = {
    "listeners": "http://127.0.0.1:8083",
    "rest.advertised.host.name": "",
    "rest.advertised.port": "",
    ORIGINS: "",
    "access.control.allow.methods": "",
    METHOD: "NONE",
    USERS: "",
    **web.DEFAULTS,
}


@dataclass(frozen=True, slots=True)
class RestSettings:
    listener: web.WebSettings = field(default_factory=web.WebSettings)
    users: Mapping[str, User] = field(default_factory=dict, repr=False)
    """If there are any, they must log in."""
    origins: tuple[str, ...] = ()
    """The web pages that may call the API from a browser, with these methods."""
    methods: tuple[str, ...] = ()
    advertised_host: str = ""
    advertised_port: int = 0
    has_kafka_login: bool = False

    def worker_id(self, url: str) -> str:
        """The worker's name in statuses, from the URL on which it listens."""
        host = socket.gethostname() if self.listener.host in ("0.0.0.0", "::") else self.listener.host
        return host_port_text(self.advertised_host or host, self.advertised_port or urlsplit(url).port or 0)


def read_rest_settings(given: Mapping[str, str], mistakes: list[str]) -> RestSettings:
    """Adds to `mistakes`."""
    reader = web.Reader({**DEFAULTS, **given})
    listener, host = web.read_web_settings(reader), reader.text("rest.advertised.host.name")
    has_file, has_kafka_login = bool(reader.text(USERS)), False
    try:
        has_kafka_login = takes_kafka_users(reader.text(METHOD), given.get("security.protocol", ""), has_file=has_file)
    except ValueError as error:
        reader.mistakes.append(str(error))
    users = users_of_setting(reader.text(USERS), reader.mistakes, may_be_empty=has_kafka_login)
    has_login = has_file or has_kafka_login
    try:
        listener.check_exposure(has_login=has_login, how_to_log_in=f"set {METHOD}=BASIC, set {USERS}")
    except ValueError as error:
        reader.mistakes.append(f"listeners: {error}")
    # A page that points its own name at our address has no password for that name. So with a login, any name will do.
    names = (*listener.allowed_hosts, host) if listener.allowed_hosts or not has_login else ("*",)
    settings = RestSettings(
        replace(listener, allowed_hosts=names),
        users,
        reader.texts(ORIGINS),
        reader.texts("access.control.allow.methods") or ("GET", "POST", "HEAD"),
        host,
        reader.number("rest.advertised.port") if reader.text("rest.advertised.port") else 0,
        has_kafka_login,
    )
    mistakes += reader.mistakes
    return settings
