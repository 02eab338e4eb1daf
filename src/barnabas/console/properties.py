"""Reads the console's settings from a properties file and overrides. This module needs no extra."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from barnabas.client.cluster import parse_bootstrap
from barnabas.client.errors import ConfigurationError
from barnabas.client.properties.security import security_settings
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.security import security_of
from barnabas.connect.client import ConnectClient
from barnabas.console.oidc import settings as oidc
from barnabas.console.settings import HIDDEN as HIDDEN
from barnabas.console.settings import MASKED as MASKED
from barnabas.console.settings import READ_ONLY as READ_ONLY
from barnabas.console.settings import REVIEWED as REVIEWED
from barnabas.console.settings import ClusterSettings, ConsoleSettings, name_for
from barnabas.operations.records.mask_rules import TOPIC_GLOB, Rule
from barnabas.runtime.settings.settings import SettingsError, unknown_setting
from barnabas.service.access.credentials import Credentials
from barnabas.service.access.policy import takes_kafka_users
from barnabas.service.access.users_file import users_of_setting
from barnabas.service.settings import defaults_of, with_prefix
from barnabas.service.sources import OF_LISTENER, OF_PROCESS, Vocabulary
from barnabas.service.web import settings as web
from barnabas.sql.client import SqlClient

BOOTSTRAP: Final = "kafka.bootstrap.servers"
LOGIN: Final = "barnabas.console.login"
USERS: Final = "barnabas.http.users.file"
NAME: Final = "barnabas.console.cluster.name"
_REGISTRY: Final = "schema.registry.url"
_CONNECT: Final = "connect.url"
_SQL: Final = "sql.url"
_SOURCE: Final = "basic.auth.credentials.source"
_USER: Final = "basic.auth.user.info"
DEFAULTS: Final[Mapping[str, str]] = {
    "listeners": "http://127.0.0.1:8080",
    LOGIN: "false",
    USERS: "",
    NAME: "",
    **defaults_of(ConsoleSettings, web.WebSettings, oidc.OidcSettings),
}
_OF_CLUSTER: Final = (BOOTSTRAP, _REGISTRY, _CONNECT, _SQL, _SOURCE, _USER)
_SECURITY: Final = ("kafka.security.", "kafka.sasl.", "kafka.ssl.", "schema.registry.ssl.", "connect.ssl.", "sql.ssl.")
_LONGEST_LOGIN_CHECK: Final = 10.0
_MECHANISMS: Final = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")


def _has(name: str) -> bool:
    prefixes = ("config.providers", "ssl.", oidc.TLS, OF_LISTENER, *OF_PROCESS, *_SECURITY)
    return name in DEFAULTS or name in _OF_CLUSTER or name.startswith(prefixes)


VOCABULARY: Final = Vocabulary("console", [*DEFAULTS, *_OF_CLUSTER], _has, client_prefix="kafka.")


def read_settings(given: Mapping[str, str], clusters: Sequence[ClusterSettings] = ()) -> ConsoleSettings:
    """`clusters` are those that the command's options name. Raises SettingsError with every mistake."""
    reader = web.Reader({**DEFAULTS, **given})
    reader.mistakes.extend(unknown_setting(name, VOCABULARY.names) for name in given if not _has(name))
    listener, login = web.read_web_settings(reader), _has_kafka_login(reader, given, clusters)
    if not listener.encrypts and (needless := [name for name in given if name.startswith("ssl.")]):
        reader.mistakes.append(f"{needless[0]} is for the console's own listener, which must then begin with https://")
    try:
        if login and reader.text(USERS):
            raise ValueError(f"{USERS}: users log in either from this file or with {LOGIN}, and not with both")
        listener.check_exposure(has_login=login or bool(reader.text(USERS)), how_to_log_in=f"give --login, set {USERS}")
        clusters = [_checked(each, login=login) for each in _clusters(given, clusters, reader.text(NAME))]
    except (ValueError, ConfigurationError) as error:
        reader.mistakes.append(str(error))
    users = users_of_setting(reader.text(USERS), reader.mistakes)
    settings = ConsoleSettings(
        tuple(replace(each, users=users) for each in clusters),
        listener,
        login or bool(users),
        oidc=oidc.read_oidc(reader, given, has_kafka_login=login),
        **reader.declared(ConsoleSettings),
    )
    reader.mistakes.extend(
        f"{name}: no topic can match {pattern}. It is not a regular expression: * is any text, and ? one character"
        for name, patterns in ((HIDDEN, settings.hidden_records), (REVIEWED, settings.reviewed_topics))
        for pattern in patterns
        if not TOPIC_GLOB.fullmatch(pattern)
    )
    if settings.reviewed_topics and not settings.masked_fields:
        reader.mistakes.append(f"{REVIEWED} needs a rule in {MASKED}. Without one, all topics are shown")
    for rule in settings.masked_fields:
        try:
            Rule.parse(rule)
        except ValueError as error:
            reader.mistakes.append(f"{MASKED}: {error}")
    if reader.mistakes:
        raise SettingsError(reader.mistakes)
    return replace(settings, login_check=min(settings.login_check, _LONGEST_LOGIN_CHECK))


def _has_kafka_login(reader: web.Reader, given: Mapping[str, str], named: Sequence[ClusterSettings]) -> bool:
    if reader.text(LOGIN).lower() != "auto":
        return reader.flag(LOGIN)
    protocols = [given.get("kafka.security.protocol", ""), *(it.security.get("security_protocol", "") for it in named)]
    try:
        return not reader.text(USERS) and any(takes_kafka_users("AUTO", each, has_file=False) for each in protocols)
    except ValueError as error:
        reader.mistakes.append(f"{LOGIN}: {error}")
        return False


def _clusters(given: Mapping[str, str], named: Sequence[ClusterSettings], name: str) -> Sequence[ClusterSettings]:
    own = [each for each in given if each in _OF_CLUSTER or each.startswith(_SECURITY)]
    if named and own:
        raise ValueError(f"{own[0]}: name the cluster either with {BOOTSTRAP} or with options, and not with both")
    if name and len(named) > 1:
        raise ValueError(f"{NAME}: several clusters have the names of their profiles")
    return [replace(each, name=name or each.name) for each in named or [_cluster_of_file(given)]]


def _cluster_of_file(given: Mapping[str, str]) -> ClusterSettings:
    if not given.get(BOOTSTRAP):
        raise ValueError(f"{BOOTSTRAP} is required and is not set")
    security = security_settings(Path("kafka"), with_prefix(given, "kafka."))
    registry: dict[str, Any] | None = None
    if given.get(_REGISTRY):
        tls = security_settings(Path("schema.registry"), with_prefix(given, "schema.registry."))
        registry = {"url": given[_REGISTRY], **tls}
        if given.get(_SOURCE) == "SASL_INHERIT":
            registry["basic_auth_user_info"] = (
                f"{security.get('sasl_username', '')}:{security.get('sasl_password', '')}"
            )
        elif _USER in given:
            registry["basic_auth_user_info"] = given[_USER]
    connect, sql = _service("connect", given), _service("sql", given)
    cluster = ClusterSettings(
        name_for(given[BOOTSTRAP]), given[BOOTSTRAP], security, registry, connect=connect, sql=sql
    )
    return _with_users_file(cluster) if security else cluster


def _service(name: str, given: Mapping[str, str]) -> dict[str, Any] | None:
    if not given.get(f"{name}.url"):
        return None
    return {"url": given[f"{name}.url"], "tls": security_settings(Path(name), with_prefix(given, f"{name}."))}


def _with_users_file(cluster: ClusterSettings) -> ClusterSettings:
    """The commands that the pages show need a file with the user's own settings."""
    return replace(cluster, options=("--bootstrap", cluster.bootstrap, "--command-config", "client.properties"))


def _checked(cluster: ClusterSettings, *, login: bool) -> ClusterSettings:
    """With logins, the console forgets any credentials of its own, so that nothing can fall back on them."""
    if cluster.name == "static":
        raise ValueError("a cluster cannot be called static, because the console's own files have that path")
    parse_bootstrap(cluster.bootstrap)
    security: Any = dict(cluster.security)
    registry = None if cluster.registry is None else dict(cluster.registry)
    if registry is not None:
        SchemaRegistry(**registry)
    if cluster.connect is not None:
        ConnectClient(**cluster.connect)
    if cluster.sql is not None:
        SqlClient(**cluster.sql)
    if not login:
        security_of(security)
        return cluster
    if security.get("sasl_mechanism") not in _MECHANISMS:
        raise ValueError(
            f"users cannot log in to {cluster.name}: its client settings need security.protocol=SASL_SSL or "
            f"SASL_PLAINTEXT, and a sasl.mechanism of {', '.join(_MECHANISMS)}"
        )
    security = Credentials("nobody", "", is_token=security["sasl_mechanism"] == "OAUTHBEARER").for_kafka(security)
    security_of(security)
    if registry is not None and "basic_auth_user_info" in registry:
        registry["basic_auth_user_info"] = ":"
    return _with_users_file(replace(cluster, security=security, registry=registry))
