"""Where the REST API listens, and who may call it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

from barnabas.service.settings import defaults_of, setting
from barnabas.service.web import settings as web
from barnabas.service.web.api_settings import ApiSettings

INSERTS: Final = "/inserts-stream"


@dataclass(frozen=True, kw_only=True)
class RestSettings(ApiSettings):
    listeners: str = setting(
        "One address, for HTTP/1.1 and HTTP/2. With `https://` it has TLS.", default="http://127.0.0.1:8088"
    )
    headers: tuple[str, ...] = setting(
        "The headers that they may send.",
        name="access.control.allow.headers",
        default=("content-type", "authorization"),
    )
    realm: str = setting(
        "What a browser shows when it asks for a password.", name="authentication.realm", default="SQL"
    )
    ksql_idle_connection_timeout_seconds: int = setting(
        "How long a connection stays open without a request.", default=86400, minimum=1
    )


DEFAULTS: Final = defaults_of(RestSettings, web.WebSettings)


def read_rest_settings(given: Mapping[str, str], mistakes: list[str]) -> RestSettings:
    """Adds to `mistakes`."""
    found = RestSettings.read(given, mistakes)
    if not (found.realm.isascii() and found.realm.isprintable()) or {'"', "\\"} & set(found.realm):
        mistakes.append("authentication.realm: it may have only plain characters, and no quotes")
    idle = found.ksql_idle_connection_timeout_seconds
    listener = replace(found.listener, http2=True, idle_seconds=idle, endless_paths=(INSERTS,), refuses_in_json=True)
    return replace(found, listener=listener)
