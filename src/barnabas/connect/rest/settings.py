"""Where the REST API listens, and who may call it. This module needs no extra."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final
from urllib.parse import urlsplit

from barnabas.net.addresses import host_port_text
from barnabas.service.settings import defaults_of, setting
from barnabas.service.web import settings as web
from barnabas.service.web.api_settings import ApiSettings


@dataclass(frozen=True, kw_only=True)
class RestSettings(ApiSettings):
    listeners: str = setting("One address.", default="http://127.0.0.1:8083")
    rest_advertised_host_name: str = setting("The host in the worker's id.", default="")
    rest_advertised_port: int | None = setting("The port in the worker's id.", default=None, minimum=1)

    @property
    def methods(self) -> tuple[str, ...]:
        """As in Kafka Connect, an empty list means the default."""
        return super().methods or ApiSettings.access_control_allow_methods

    def worker_id(self, url: str) -> str:
        """The worker's name in statuses, from the URL on which it listens."""
        port = self.rest_advertised_port or urlsplit(url).port or 0
        return host_port_text(self.rest_advertised_host_name or self.host, port)


DEFAULTS: Final = defaults_of(RestSettings, web.WebSettings)


def read_rest_settings(given: Mapping[str, str], mistakes: list[str]) -> RestSettings:
    """Adds to `mistakes`."""
    found = RestSettings.read(given, mistakes)
    names = (*found.listener.allowed_hosts, found.rest_advertised_host_name)
    return replace(found, listener=replace(found.listener, allowed_hosts=names))
