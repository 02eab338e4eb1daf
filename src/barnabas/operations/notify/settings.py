"""The `notify.` settings in the file of `barnabas notify`. Pure. No error quotes a URL, because it is a secret."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final
from urllib.parse import urlsplit

from barnabas.client.errors import ConfigurationError
from barnabas.service.settings import read_section, setting

TOPIC: Final = "_barnabas-notify"
"""In this topic the hosts tell each other what they have posted."""
URL: Final = "notify.url"
HEARTBEAT_URL: Final = "notify.heartbeat.url"
HOST: Final = "notify.host"
HOSTS: Final = "notify.hosts"
METRICS: Final = "notify.metrics"
_FORMATS: Final = ("slack", "ntfy", "json")


@dataclass(frozen=True, slots=True)
class NotifySettings:
    """Times are in seconds."""

    url: str = setting("The webhook.", default="", name=URL, secret=True)
    heartbeat_url: str | None = setting("The heartbeat's URL.", default=None, name=HEARTBEAT_URL, secret=True)
    format: str = setting("The form of the request.", default="", name="notify.format")
    host: str = setting("Which of the hosts this one is.", default="", name=HOST)
    hosts: tuple[str, ...] = setting("The hosts that notify. The first that works posts.", default=(), name=HOSTS)
    delay: float = setting("How long a problem, or its end, must last.", default=300.0, name="notify.delay.ms")
    takeover: float = setting(
        "For how long a host's report shows that it works.", default=180.0, name="notify.takeover.ms"
    )
    ignored: tuple[str, ...] = setting("The checks that are not posted.", default=(), name="notify.ignore")
    applications: tuple[str, ...] = setting("Streams applications to check.", default=(), name="notify.applications")
    metrics: tuple[str, ...] = setting("The processes whose metrics it reads.", default=(), name=METRICS, secret=True)

    @property
    def earlier_hosts(self) -> tuple[str, ...]:
        return self.hosts[: self.hosts.index(self.host)] if self.hosts else ()

    @property
    def other_hosts(self) -> tuple[str, ...]:
        return tuple(each for each in self.hosts if each != self.host)


def parse_settings(values: Mapping[str, str]) -> NotifySettings:
    """Raises ConfigurationError."""
    try:
        settings = NotifySettings(**read_section(NotifySettings, "notify.", values))
    except ValueError as error:
        raise ConfigurationError(str(error)) from None
    check_url(URL, settings.url)
    if settings.heartbeat_url is not None:
        check_url(HEARTBEAT_URL, settings.heartbeat_url)
    if settings.format not in ("", *_FORMATS):
        raise ConfigurationError(f"notify.format must be one of {', '.join(_FORMATS)}")
    if settings.hosts and settings.host not in settings.hosts:
        raise ConfigurationError(f"{HOST} must be one of {HOSTS}")
    return replace(settings, format=settings.format or _format_of(settings.url))


def check_url(name: str, url: str) -> None:
    """Raises ConfigurationError. `name` is the setting or the option."""
    try:
        parts = urlsplit(url)
        is_valid = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        is_valid = False
    if not (is_valid and url.isascii() and url.isprintable() and " " not in url):
        raise ConfigurationError(
            f"{name} must be a URL such as https://ntfy.example/TOPIC, in ASCII and without spaces"
        )


def _format_of(url: str) -> str:
    host = urlsplit(url).hostname or ""
    if host in ("hooks.slack.com", "hooks.slack-gov.com"):
        return "slack"
    return "ntfy" if host.partition(".")[0] == "ntfy" else "json"
