"""Where the REST API listens, and who may call it."""

from __future__ import annotations

import socket
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from barnabas.service.access.policy import takes_kafka_users
from barnabas.service.access.users_file import User, users_of_setting
from barnabas.service.web import settings as web

METHOD: Final = "authentication.method"
USERS: Final = "barnabas.http.users.file"
ORIGINS: Final = "access.control.allow.origin"
_IDLE: Final = "ksql.idle.connection.timeout.seconds"
INSERTS: Final = "/inserts-stream"
SETTINGS: Final[Mapping[str, tuple[str, str]]] = {
    "listeners": ("http://127.0.0.1:8088", "One address, for HTTP/1.1 and HTTP/2. With `https://` it has TLS."),
    METHOD: ("NONE", "With `BASIC` or `AUTO`, [Kafka's users log in](../operate/services.md#logins)."),
    "authentication.realm": ("SQL", "What a browser shows when it asks for a password."),
    USERS: ("", "A file with lines `name: password`. These users log in instead, and have the server's permissions."),
    ORIGINS: ("", "The web pages that may call the API from a browser, or `*`."),
    "access.control.allow.methods": ("GET,POST,HEAD", "The methods that those pages may use."),
    "access.control.allow.headers": ("content-type,authorization", "The headers that those pages may send."),
    _IDLE: ("86400", "How long a connection stays open without a request."),
    web.OPEN: (web.DEFAULTS[web.OPEN], "Lets other machines connect although nobody has to log in."),
    web.HOSTS: ("", "More names by which clients may call the server, or `*`. With a login, the default is `*`."),
    web.PUBLIC_URL: ("", "The address under which a reverse proxy offers the API."),
    **{
        name: (web.DEFAULTS[name], meaning)
        for name, meaning in (
            ("barnabas.http.max.connections", "Further connections are closed at once."),
            ("barnabas.http.max.request.bytes", f"The largest request, or the longest line for `{INSERTS}`."),
        )
    },
}
"""The default and the meaning of each."""


@dataclass(frozen=True, slots=True)
class RestSettings:
    listener: web.WebSettings
    has_kafka_login: bool
    users: Mapping[str, User] = field(repr=False)
    """If there are any, they must log in."""
    realm: str
    origins: tuple[str, ...]
    methods: tuple[str, ...]
    headers: tuple[str, ...]

    @property
    def host(self) -> str:
        """The name by which other servers know this one."""
        return socket.gethostname() if self.listener.host in ("0.0.0.0", "::") else self.listener.host


def read_rest_settings(given: Mapping[str, str], mistakes: list[str]) -> RestSettings:
    """Adds to `mistakes`."""
    reader = web.Reader({name: given.get(name, default) for name, (default, _) in SETTINGS.items()})
    listener, realm = web.read_web_settings(reader), reader.text("authentication.realm")
    if not (realm.isascii() and realm.isprintable()) or {'"', "\\"} & set(realm):
        reader.mistakes.append("authentication.realm: it may have only plain characters, and no quotes")
    has_file, has_kafka_login = bool(reader.text(USERS)), False
    try:
        has_kafka_login = takes_kafka_users(reader.text(METHOD), given.get("security.protocol", ""), has_file=has_file)
    except ValueError as error:
        reader.mistakes.append(str(error))
    has_login = has_file or has_kafka_login
    try:
        listener.check_exposure(has_login=has_login, how_to_log_in=f"set {METHOD}=BASIC")
    except ValueError as error:
        reader.mistakes.append(f"listeners: {error}")
    # A page that points its own name at our address has no password for that name. So with a login, any name will do.
    names = listener.allowed_hosts or (("*",) if has_login else ())
    settings = RestSettings(
        replace(
            listener,
            allowed_hosts=names,
            http2=True,
            idle_seconds=reader.number(_IDLE),
            endless_paths=(INSERTS,),
            refuses_in_json=True,
        ),
        has_kafka_login,
        users_of_setting(reader.text(USERS), reader.mistakes, may_be_empty=has_kafka_login),
        realm,
        reader.texts(ORIGINS),
        tuple(each.upper() for each in reader.texts("access.control.allow.methods")),
        reader.texts("access.control.allow.headers"),
    )
    mistakes += reader.mistakes
    return settings
