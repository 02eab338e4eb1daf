"""Translates the security settings in Kafka client properties files to our client's settings.

Stores are PEM files, stores of Java or PEM text. The user and the password come from `sasl.jaas.config`, or else
from the section KafkaClient of a JAAS file. Unsupported settings are refused, because a command must not connect
differently from how it was configured.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, cast

from barnabas.client.authentication.jaas import parse_jaas
from barnabas.client.authentication.jaas_file import jaas_section, module_of
from barnabas.client.authentication.kerberos_login import KerberosLogin
from barnabas.client.authentication.sasl import extensions_in
from barnabas.client.errors import ConfigurationError
from barnabas.client.properties.librdkafka import with_java_names
from barnabas.client.security import SecuritySettings
from barnabas.client.tls.properties import NAMES, context_of_properties, tls_settings

PREFIXES: Final = ("security.", "sasl.", "ssl.")

_TUNING: Final = ("ssl_cipher_suites", "ssl_enabled_protocols")
"""Templates have these whatever their protocol is."""
_OF_RENEWALS: Final = (
    "sasl.kerberos.kinit.cmd",
    "sasl.kerberos.min.time.before.relogin",
    "sasl.kerberos.ticket.renew.",
    "sasl.login.refresh.",
    "sasl.login.retry.",
)
"""These settings tune a thread that renews logins ahead of time. This client renews a login when it needs one."""


def security_settings(path: Path, properties: Mapping[str, str]) -> SecuritySettings:
    """The security settings of a properties file. As in Kafka, paths are relative to the working directory."""
    settings: SecuritySettings = {}
    try:
        properties = with_java_names(properties)
        settings.update(_tls(properties))
    except ValueError as error:
        raise ConfigurationError(f"{path}: {error}") from None
    for name, value in properties.items():
        if not name.startswith(PREFIXES) or name in NAMES or name.startswith(_OF_RENEWALS):
            continue
        take = _TAKE.get(name)
        if take is None:
            raise ConfigurationError(
                f"{path}: {name} is not a setting that this client supports; it supports {', '.join((*_TAKE, *NAMES))}"
            )
        try:
            take(settings, value)
        except ValueError as error:
            raise ConfigurationError(f"{path}: {name}: {error}") from None
    if settings.get("security_protocol", "").startswith("SASL"):
        mechanism = settings.setdefault("sasl_mechanism", "GSSAPI")
        if "sasl.jaas.config" not in properties and "sasl_username" not in settings:
            _login_of_file(settings, mechanism)
    return settings


def _tls(properties: Mapping[str, str]) -> SecuritySettings:
    found = tls_settings(properties)
    is_plain = properties.get("security.protocol", "").upper().endswith("PLAINTEXT")
    return cast(
        "SecuritySettings", {name: value for name, value in found.items() if not (is_plain and name in _TUNING)}
    )


def _login_of_file(settings: SecuritySettings, mechanism: str) -> None:
    try:
        section = jaas_section("KafkaClient")
        options = None if section is None else section.options(mechanism)
    except ValueError as error:
        raise ConfigurationError(str(error)) from None
    if section is None:
        return
    try:
        if options is None:
            raise ValueError(f"it has no {module_of(mechanism)} for sasl.mechanism={mechanism}")
        _login(settings, module_of(mechanism), options)
    except ValueError as error:
        raise ConfigurationError(f"{section.place}: {error}") from None


def _protocol(settings: SecuritySettings, value: str) -> None:
    settings["security_protocol"] = value.upper()  # type: ignore[typeddict-item]  # the client checks it


def _mechanism(settings: SecuritySettings, value: str) -> None:
    settings["sasl_mechanism"] = value


def _key(settings: SecuritySettings, value: str) -> None:
    settings["ssl_keyfile"] = value


def _providers(settings: SecuritySettings, value: str) -> None:
    if value.strip():
        raise ValueError("these are Java classes, and this client cannot load them")


def _jaas(settings: SecuritySettings, value: str) -> None:
    _login(settings, *parse_jaas(value))


def _login(settings: SecuritySettings, module: str, found: Mapping[str, str]) -> None:
    if module == "Krb5LoginModule":
        if "serviceName" in found:
            settings.setdefault("sasl_kerberos_service_name", found["serviceName"])
        login = KerberosLogin.of_options(found)
        if login.keytab is not None:
            settings["sasl_kerberos_keytab"] = login.keytab
        if login.principal is not None:
            settings["sasl_kerberos_principal"] = login.principal
        if login.ticket_cache is not None:
            settings["sasl_kerberos_ticket_cache"] = login.ticket_cache
        return
    if module == "OAuthBearerLoginModule":
        for option, name in _TOKEN_OPTIONS.items():
            if option in found:
                settings.setdefault(name, found[option])  # type: ignore[misc]  # the names are in the table
        if extensions := extensions_in(found):
            settings["sasl_oauthbearer_extensions"] = extensions
        if any(option.startswith("ssl.") for option in found):
            settings["sasl_oauthbearer_ssl_context"] = context_of_properties(found)
        return
    if "username" not in found or "password" not in found:
        raise ValueError("it has no username or no password")
    settings["sasl_username"], settings["sasl_password"] = found["username"], found["password"]
    if found.get("tokenauth", "").lower() == "true":
        settings["sasl_tokenauth"] = True


def _kerberos_service(settings: SecuritySettings, value: str) -> None:
    settings["sasl_kerberos_service_name"] = value


def _login_handler(settings: SecuritySettings, value: str) -> None:
    if not value.endswith(".OAuthBearerLoginCallbackHandler"):
        raise ValueError(f"{value} is a Java class; only OAuthBearerLoginCallbackHandler is supported")


def _urlencode(settings: SecuritySettings, value: str) -> None:
    settings["sasl_oauthbearer_header_urlencode"] = value.lower() == "true"


def _extensions(settings: SecuritySettings, value: str) -> None:
    """librdkafka's form: `logicalCluster=lkc-1,identityPoolId=pool-1`."""
    pairs = (pair.strip().partition("=") for pair in value.split(",") if pair.strip())
    settings["sasl_oauthbearer_extensions"] = {name: text for name, _, text in pairs}


_OAUTH: Final = "sasl.oauthbearer."
_TOKEN_SETTINGS: Final = tuple(
    f"{_OAUTH}{name}"
    for name in ("token.endpoint.url", "client.credentials.client.id", "client.credentials.client.secret", "scope")
)
_TOKEN_OPTIONS: Final = {
    "clientId": "sasl_oauthbearer_client_credentials_client_id",
    "clientSecret": "sasl_oauthbearer_client_credentials_client_secret",
    "scope": "sasl_oauthbearer_scope",
}
"""The options that older releases of Kafka have in `sasl.jaas.config`."""


def _taker(name: str) -> Callable[[SecuritySettings, str], None]:
    """For a setting that has the same name in our client, in snake case."""

    def take(settings: SecuritySettings, value: str) -> None:
        settings[name.replace(".", "_")] = value  # type: ignore[literal-required]  # one of the table

    return take


_TAKE: Final[Mapping[str, Callable[[SecuritySettings, str], None]]] = {
    "security.protocol": _protocol,
    "security.providers": _providers,
    "ssl.key.location": _key,
    "sasl.mechanism": _mechanism,
    "sasl.jaas.config": _jaas,
    "sasl.kerberos.service.name": _kerberos_service,
    "sasl.login.callback.handler.class": _login_handler,
    f"{_OAUTH}header.urlencode": _urlencode,
    f"{_OAUTH}extensions": _extensions,
    **{name: _taker(name) for name in _TOKEN_SETTINGS},
    **{
        f"sasl.{name}": _taker(f"sasl.{name}")
        for name in ("username", "password", "kerberos.keytab", "kerberos.principal")
    },
}
