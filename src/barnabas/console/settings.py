"""The settings of a console, and of each cluster that it shows. This module needs no extra."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any

from barnabas.net.addresses import host_of, is_loopback
from barnabas.service.web.settings import WebSettings

if TYPE_CHECKING:
    from barnabas.console.oidc.settings import OidcSettings
    from barnabas.service.access.users_file import User


@dataclass(frozen=True, slots=True)
class ClusterSettings:
    """How to reach one cluster."""

    name: str
    """The first part of its pages' paths."""
    bootstrap: str
    security: Mapping[str, Any] = field(default_factory=dict, repr=False)
    """The clients' `SecuritySettings`. With logins, the user's name and password replace those in here."""
    registry: Mapping[str, Any] | None = field(default=None, repr=False)
    """The arguments of `SchemaRegistry`. With logins, the user's credentials replace `basic_auth_user_info`."""
    timeout: float = 15.0
    client_id: str = "barnabas-console"
    options: tuple[str, ...] | None = None
    """The options with which a `barnabas` command reaches the cluster. By default, `--bootstrap`."""
    connect: Mapping[str, Any] | None = field(default=None, repr=False)
    """The `url` and `tls` of `ConnectClient`. With logins, the user's credentials replace those in the URL."""
    sql: Mapping[str, Any] | None = field(default=None, repr=False)
    """The same for `SqlClient`."""
    users: Mapping[str, User] = field(default_factory=dict, repr=False)
    """If there are any, these log in instead of Kafka's users, and `security` stays as it is."""


@dataclass(frozen=True, slots=True)
class ConsoleSettings:
    """Times are in seconds."""

    clusters: tuple[ClusterSettings, ...]
    web: WebSettings = field(default_factory=WebSettings)
    login: bool = False
    """Whether users log in: with their own Kafka credentials, or as one of a cluster's `users`."""
    read_only: bool = False
    hidden_records: tuple[str, ...] = ()
    """The topics whose records nobody sees. `*` stands for any text."""
    session_idle: float = 3600.0
    session_lifetime: float = 12 * 3600.0
    login_check: float = 5.0
    """How often a user's password is tried again, to notice that it was revoked."""
    max_users: int = 50
    """The most pairs of a user and a cluster at a time. Each has its own connections and its own sweep."""
    max_jobs: int = 8
    """The most running jobs of a user."""
    max_streams: int = 32
    """The most live tails of a user."""
    max_batch_bytes: int = 16 * 1024 * 1024
    """A compressed batch of records that expands to more is not shown."""
    max_decoded_bytes: int = 2 * 1024 * 1024
    """A larger key or value is shown as text or hex, and is not decoded."""
    oidc: OidcSettings | None = None


def name_for(bootstrap: str) -> str:
    """The name of a cluster that has no profile."""
    return "local" if is_loopback(host_of(bootstrap.partition(",")[0].strip())) else "kafka"


def missing_extra() -> str | None:
    """The line that says what to install, if the console cannot run."""
    if all(map(find_spec, ("starlette", "hypercorn", "jinja2"))):
        return None
    return "the console needs an extra: pip install 'barnabas[console]'"
