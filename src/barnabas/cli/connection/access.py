"""How commands reach a cluster: options, Kafka's properties files, profiles, the environment, in that order.

A profile is a table of `~/.config/barnabas/config.toml` (or under XDG_CONFIG_HOME):

    profile = "local"                      used when a command names no profile

    [profiles.local]
    bootstrap = "127.0.0.1:9092"
    timeout = 5

    [profiles.production]
    command-config = "production.properties"

The first of these that is set chooses the cluster: --bootstrap, bootstrap.servers of --command-config, --profile,
BARNABAS_BOOTSTRAP, BARNABAS_PROFILE, the file's `profile`, the cluster that `barnabas dev` runs in this directory,
127.0.0.1:9092. A profile that the command did not ask for applies only to the cluster that the profile names.
"""

from __future__ import annotations

import os
import sys
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from barnabas.cli.connection.local_cluster import find_local_cluster
from barnabas.cli.failures import UsageError
from barnabas.client.errors import ConfigurationError
from barnabas.runtime.settings.provided_values import hidden
from barnabas.runtime.settings.service_urls import SERVICE_URLS

if TYPE_CHECKING:
    from barnabas.client.security import SecuritySettings

DEFAULT_BOOTSTRAP: Final = "127.0.0.1:9092"
DEFAULT_TIMEOUT: Final = 15.0
DEFAULT_CLIENT_ID: Final = "barnabas-cli"
BOOTSTRAP_VARIABLE: Final = "BARNABAS_BOOTSTRAP"
PROFILE_VARIABLE: Final = "BARNABAS_PROFILE"

_PROFILE_KEYS: Final = ("bootstrap", "timeout", "client-id", "command-config")
_SECURITY: Final = ("security.", "sasl.", "ssl.")
_REGISTRY: Final = ("schema.registry.", "basic.auth.")


@dataclass(frozen=True, slots=True)
class KnownService:
    """`url` may have several, with commas. `login` is `user:password`, and goes only to these addresses."""

    url: str
    login: str | None = field(repr=False)
    tls: SecuritySettings = field(repr=False)

    def has(self, urls: str) -> bool:
        """Whether all of these addresses are its own."""
        return {url.strip() for url in urls.split(",")} <= {url.strip() for url in self.url.split(",")}

    @property
    def first_url(self) -> str:
        return self.url.partition(",")[0].strip()


def _none() -> SecuritySettings:
    return {}


@dataclass(frozen=True, slots=True)
class Access:
    """The address of a cluster, and how to connect to it. `timeout` is in seconds, for each request with its
    retries.
    """

    bootstrap: str = DEFAULT_BOOTSTRAP
    timeout: float = DEFAULT_TIMEOUT
    client_id: str = DEFAULT_CLIENT_ID
    security: SecuritySettings = field(default_factory=_none, repr=False)
    registry: Mapping[str, str] = field(default_factory=dict, repr=False)
    """The settings for clients of a schema registry, under their own names."""
    partitioner: str | None = None
    """librdkafka's setting of this name, for producers."""
    services: Mapping[str, KnownService] = field(default_factory=dict)
    """Those that the client's file names, by role."""


@dataclass(frozen=True, slots=True)
class Settings:
    """The parts of an Access that one source sets. A part that it does not set is None."""

    bootstrap: str | None = None
    timeout: float | None = None
    client_id: str | None = None
    security: SecuritySettings | None = field(default=None, repr=False)
    registry: Mapping[str, str] | None = field(default=None, repr=False)
    partitioner: str | None = None
    services: Mapping[str, KnownService] | None = None

    def over(self, other: Settings) -> Settings:
        """These settings, with the missing ones taken from `other`."""
        return Settings(
            self.bootstrap if self.bootstrap is not None else other.bootstrap,
            self.timeout if self.timeout is not None else other.timeout,
            self.client_id if self.client_id is not None else other.client_id,
            self.security if self.security is not None else other.security,
            self.registry if self.registry is not None else other.registry,
            self.partitioner if self.partitioner is not None else other.partitioner,
            self.services if self.services is not None else other.services,
        )


@dataclass(frozen=True, slots=True)
class Asked:
    """The options on the command line. None if an option is missing."""

    bootstrap: str | None = None
    timeout: float | None = None
    profile: str | None = None
    command_config: Path | None = None


def resolve(asked: Asked, environment: Mapping[str, str] | None = None) -> Access:
    """Resolve the options to an Access. Raises UsageError if a file or profile cannot be used."""
    env = os.environ if environment is None else environment
    found = Settings(asked.bootstrap, asked.timeout)
    if asked.command_config is not None:
        found = found.over(read_client_properties(asked.command_config))
    if asked.profile is not None:
        found = found.over(_profile(asked.profile, _Profiles.read(env)))
    if found.bootstrap is None:
        found = found.over(_unasked(env))
    if found.bootstrap is None:
        found = found.over(_development_cluster())
    return Access(
        found.bootstrap if found.bootstrap is not None else DEFAULT_BOOTSTRAP,
        found.timeout if found.timeout is not None else DEFAULT_TIMEOUT,
        found.client_id if found.client_id is not None else DEFAULT_CLIENT_ID,
        found.security if found.security is not None else {},
        found.registry if found.registry is not None else {},
        found.partitioner,
        found.services or {},
    )


def profile_names(environment: Mapping[str, str] | None = None) -> list[str]:
    """The names of all profiles. Raises UsageError if the file cannot be read."""
    return list(_Profiles.read(os.environ if environment is None else environment).tables)


def _unasked(env: Mapping[str, str]) -> Settings:
    if env.get(BOOTSTRAP_VARIABLE):
        return Settings(env[BOOTSTRAP_VARIABLE])
    profiles = _Profiles.read(env)
    name = env.get(PROFILE_VARIABLE) or profiles.default
    return Settings() if name is None else _profile(name, profiles)


def _development_cluster() -> Settings:
    """Leaves out the registry's password, which must not go to another registry that --registry names."""
    local = find_local_cluster(DEFAULT_BOOTSTRAP)
    if local is None:
        return Settings()
    security = None if local.client_file is None else read_client_properties(local.client_file).security
    return Settings(local.bootstrap, security=security)


# -- profiles ----------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class _Profiles:
    """The content of the profiles file, which may be missing."""

    path: Path
    default: str | None = None
    tables: Mapping[str, Any] = field(default_factory=dict)

    @classmethod
    def read(cls, env: Mapping[str, str]) -> _Profiles:
        home = Path(env.get("XDG_CONFIG_HOME") or Path(env.get("HOME") or "~").expanduser() / ".config")
        path = home / "barnabas" / "config.toml"
        try:
            content = tomllib.loads(path.read_text("utf-8-sig"))
        except (FileNotFoundError, NotADirectoryError):
            return cls(path)
        except OSError as error:
            raise UsageError(f"{path} cannot be read: {error.strerror}") from None
        except UnicodeDecodeError:
            raise UsageError(f"{path} is not UTF-8 text; save it as UTF-8") from None
        except tomllib.TOMLDecodeError as error:
            raise UsageError(f"{path}: {error}") from None
        _check_names(path, content, ("profile", "profiles"))
        default, tables = content.get("profile"), content.get("profiles", {})
        if not isinstance(default, str | None) or not isinstance(tables, dict):
            raise UsageError(f"{path}: `profile` is a name in quotes, and profiles are tables: [profiles.NAME]")
        return cls(path, default, tables)


def _profile(name: str, profiles: _Profiles) -> Settings:
    table = profiles.tables.get(name)
    if not isinstance(table, dict):
        known = ", ".join(profiles.tables) or "none"
        raise UsageError(f"there is no profile {name} in {profiles.path}; it has {known}")
    _check_names(profiles.path, table, _PROFILE_KEYS)
    where = f"{profiles.path}, profile {name}"
    timeout = table.get("timeout")
    if timeout is not None and (isinstance(timeout, bool) or not isinstance(timeout, int | float) or timeout < 1):
        raise UsageError(f"{where}: timeout is a number of seconds, 1 or more, not {timeout!r}")
    own = Settings(_text(table, "bootstrap", where), timeout, _text(table, "client-id", where))
    file = _text(table, "command-config", where)
    return own if file is None else own.over(read_client_properties(profiles.path.parent / Path(file).expanduser()))


def _text(table: Mapping[str, Any], key: str, where: str) -> str | None:
    value = table.get(key)
    if not isinstance(value, str | None):
        raise UsageError(f"{where}: {key} is text in quotes, not {value!r}")
    return value


def _check_names(path: Path, table: Mapping[str, Any], known: tuple[str, ...]) -> None:
    for name in table:
        if name not in known:
            near = get_close_matches(name, known, 1)
            hint = f"; did you mean {near[0]}?" if near else f"; there are {', '.join(known)}"
            raise UsageError(f"{path}: unknown setting {name}{hint}")


# -- Kafka's properties files ------------------------------------------------------------------------------------


def read_client_properties(path: Path) -> Settings:
    """The access to a cluster that a Kafka client properties file describes.

    Settings for producers, consumers and the like are ignored, except `partitioner`. Security settings never are: see
    `security_properties`. For misspelt names, see `client_names`.
    """
    from barnabas.cli.connection.property_names import bootstrap_of, check_names  # noqa: PLC0415 - 20 ms
    from barnabas.runtime.settings.properties import read_properties  # noqa: PLC0415 - 20 ms
    from barnabas.runtime.settings.repeats import overridden_lines  # noqa: PLC0415 - 20 ms

    try:
        properties, malformed = read_properties(path)
    except OSError as error:
        raise UsageError(f"{path} cannot be read: {error.strerror}") from None
    if malformed:
        raise UsageError(f"{path}, line {malformed[0].line}: {malformed[0].reason}")
    for warning in overridden_lines(properties):
        print(f"barnabas: {path}: {warning}", file=sys.stderr)
    values = _resolved(path, {entry.name: entry.value.strip() for entry in properties})
    bootstrap = bootstrap_of(path, values)
    for warning in check_names(path, values):
        print(f"barnabas: {warning}", file=sys.stderr)
    ms = _milliseconds(path, values, "default.api.timeout.ms") or _milliseconds(path, values, "request.timeout.ms")
    security = _security(path, values)
    return Settings(
        bootstrap,
        None if ms is None else ms / 1000,
        values.get("client.id") or None,
        security,
        {name: value for name, value in values.items() if name.startswith(_REGISTRY)} or None,
        values.get("partitioner") or None,
        _services(values, security or {}) or None,
    )


def _services(values: Mapping[str, str], security: SecuritySettings) -> dict[str, KnownService]:
    """Each gets the user and the CA of the same file. The password travels only over TLS."""
    user, password = security.get("sasl_username"), security.get("sasl_password")
    tls: Any = {name: value for name, value in security.items() if name.startswith("ssl_")}
    found = {}
    for role, setting in SERVICE_URLS.items():
        if urls := values.get(setting):
            is_encrypted = all(url.strip().startswith("https://") for url in urls.split(","))
            found[role] = KnownService(urls, f"{user}:{password}" if is_encrypted and user and password else None, tls)
    return found


def _resolved(path: Path, values: Mapping[str, str]) -> Mapping[str, str]:
    """The same values, with references to `config.providers` resolved."""
    if not values.get("config.providers"):
        return values
    from barnabas.runtime.settings.config_providers import ConfigProviders  # noqa: PLC0415 - 20 ms

    try:
        providers = ConfigProviders(values)
        return {name: providers.resolve(value) for name, value in values.items()}
    except ValueError as error:
        raise UsageError(f"{path}: config.providers: {error}") from None


def _security(path: Path, values: Mapping[str, str]) -> SecuritySettings | None:
    if not any(name.startswith(_SECURITY) for name in values):
        return None
    from barnabas.client.properties.security import security_settings  # noqa: PLC0415 - 20 ms

    try:
        return security_settings(path, values)
    except ConfigurationError as error:
        raise UsageError(hidden(str(error))) from None


def _milliseconds(path: Path, values: Mapping[str, str], name: str) -> int | None:
    text = values.get(name)
    if text is None:
        return None
    if not text.isdecimal() or int(text) == 0:
        raise UsageError(f"{path}: {name}={text} is not a positive number of milliseconds")
    return int(text)
