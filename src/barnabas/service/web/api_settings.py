"""Where the REST API of Connect, SQL or the bridge listens, and who may call it. This module needs no extra."""

from __future__ import annotations

import socket
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Final, Self

from barnabas.service.access.policy import takes_kafka_users
from barnabas.service.access.users_file import User, users_of_setting
from barnabas.service.settings import Reader, defaults_of, setting
from barnabas.service.web.settings import WebSettings, read_web_settings

METHOD: Final = "authentication.method"
USERS: Final = "barnabas.http.users.file"


@dataclass(frozen=True, kw_only=True)
class ApiSettings:
    listeners: str
    """Each service declares its own default."""
    listener: WebSettings
    has_kafka_login: bool
    users: Mapping[str, User] = field(repr=False)
    authentication_method: str = setting(
        "With `BASIC` or `AUTO`, [Kafka's users log in](../operate/services.md#authentication).", default="NONE"
    )
    users_file: str = setting(
        "A file with lines `name: password`. These users have the server's permissions.", name=USERS, default=""
    )
    origins: tuple[str, ...] = setting(
        "The web pages that may call the API from a browser, or `*`.", name="access.control.allow.origin", default=()
    )
    access_control_allow_methods: tuple[str, ...] = setting(
        "The methods that those pages may use.", default=("GET", "POST", "HEAD")
    )

    @property
    def methods(self) -> tuple[str, ...]:
        return tuple(map(str.upper, self.access_control_allow_methods))

    @property
    def host(self) -> str:
        """The name by which other servers know this one."""
        return socket.gethostname() if self.listener.host in ("0.0.0.0", "::") else self.listener.host

    @classmethod
    def read(cls, given: Mapping[str, str], mistakes: list[str]) -> Self:
        """Adds to `mistakes`."""
        reader = Reader({**defaults_of(cls, WebSettings), **given})
        listener, has_file, has_kafka_login = read_web_settings(reader), bool(reader.text(USERS)), False
        try:
            protocol = given.get("security.protocol", "")
            has_kafka_login = takes_kafka_users(reader.text(METHOD), protocol, has_file=has_file)
        except ValueError as error:
            reader.mistakes.append(str(error))
        users = users_of_setting(reader.text(USERS), reader.mistakes, may_be_empty=has_kafka_login)
        has_login = has_file or has_kafka_login
        try:
            listener.check_exposure(has_login=has_login, how_to_log_in=f"set {METHOD}=BASIC, set {USERS}")
        except ValueError as error:
            reader.mistakes.append(f"listeners: {error}")
        if has_login and not listener.allowed_hosts:  # a foreign page has no password for its own name
            listener = replace(listener, allowed_hosts=("*",))
        settings = cls(listener=listener, has_kafka_login=has_kafka_login, users=users, **reader.declared(cls))
        mistakes += reader.mistakes
        return settings
