"""A client's settings for TLS and SASL, under Kafka's names.

As in other Python clients, `ssl_cafile` is Kafka's truststore, and `ssl_certfile` and `ssl_keyfile` are its keystore.
Each is a PEM file, a JKS or PKCS12 store of Java, or PEM text itself.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, Literal, get_args

from barnabas.client.errors import ConfigurationError
from barnabas.client.tls.settings import TlsMistake, TlsSettings

if TYPE_CHECKING:
    import ssl

    from barnabas.client.authentication.sasl import Credentials
    from barnabas.client.authentication.tokens import TokenFunction, TokenSource

SecurityProtocol = Literal["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]


class SecuritySettings(TlsSettings, total=False):
    """TLS and SASL settings, which every client takes.

    security_protocol: PLAINTEXT, SSL (encrypted), SASL_SSL (encrypted, with a login) or SASL_PLAINTEXT.
    ssl_context: your own `ssl.SSLContext`, instead of the other `ssl_` settings.
    ssl_cafile: a file with the certificate authorities that you trust, by default those of the system.
    ssl_certfile, ssl_keyfile, ssl_key_password: files with your certificate chain and its key, for brokers that ask for
        them. Both may be in one file.
    ssl_ca_password: opens `ssl_cafile`, if that is a store of Java.
    ssl_keystore_password: opens `ssl_certfile`, if that is a store of Java whose password differs from its key's.
    ssl_enabled_protocols, ssl_cipher_suites: the versions of TLS and the cipher suites to allow, under Java's names.
    ssl_check_hostname: whether a broker's certificate must match the host name.
    sasl_mechanism, sasl_username, sasl_password: the login.
    sasl_kerberos_service_name, sasl_kerberos_keytab, sasl_kerberos_principal: for GSSAPI. Without a keytab, the tickets
        of `kinit` are used.
    sasl_kerberos_ticket_cache: the file with those tickets, if it is not the default one.
    sasl_tokenauth: whether username and password are the id and the password of a delegation token. With SCRAM only.
    sasl_oauthbearer_token: for OAUTHBEARER, a function that returns a token. It may be async, and is called for each
        new connection.
    sasl_oauthbearer_token_endpoint_url, sasl_oauthbearer_client_credentials_client_id,
        sasl_oauthbearer_client_credentials_client_secret, sasl_oauthbearer_scope: get tokens at an address instead.
    sasl_oauthbearer_extensions: names and values to send with the token, which some hosted services require.
    sasl_oauthbearer_ssl_context: TLS for that address. By default, the authorities of the system are trusted.
    """

    security_protocol: SecurityProtocol
    ssl_context: ssl.SSLContext | None
    sasl_mechanism: str
    sasl_username: str | None
    sasl_password: str | None
    sasl_tokenauth: bool
    sasl_kerberos_service_name: str
    sasl_kerberos_keytab: str | None
    sasl_kerberos_principal: str | None
    sasl_kerberos_ticket_cache: str | None
    sasl_oauthbearer_token: TokenFunction | None
    sasl_oauthbearer_token_endpoint_url: str | None
    sasl_oauthbearer_client_credentials_client_id: str | None
    sasl_oauthbearer_client_credentials_client_secret: str | None
    sasl_oauthbearer_scope: str | None
    sasl_oauthbearer_extensions: Mapping[str, str] | None
    sasl_oauthbearer_header_urlencode: bool
    sasl_oauthbearer_ssl_context: ssl.SSLContext | None


MECHANISMS: Final = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI")
SETTINGS: Final = tuple(SecuritySettings.__annotations__)


@dataclass(frozen=True, slots=True)
class Security:
    """The security that each connection needs, built from the settings. None means that part is not used."""

    tls: ssl.SSLContext | None = None
    credentials: Credentials | None = None


def security_of(settings: SecuritySettings) -> Security:
    """Check the settings. ConfigurationError names the mistake."""
    protocol = settings.get("security_protocol", "PLAINTEXT")
    if protocol not in get_args(SecurityProtocol):
        raise ConfigurationError(
            f"security_protocol={protocol!r}; it is one of {', '.join(get_args(SecurityProtocol))}"
        )
    _check_use(settings, "ssl_", protocol.endswith("SSL"), "SSL or SASL_SSL")
    _check_use(settings, "sasl_", protocol.startswith("SASL"), "SASL_SSL or SASL_PLAINTEXT")
    return Security(
        _context(settings) if protocol.endswith("SSL") else None,
        _credentials(settings) if protocol.startswith("SASL") else None,
    )


def check_not_beside_cluster(settings: SecuritySettings) -> None:
    """Refuse security settings given together with an open Cluster, which has its own."""
    if settings:
        raise ConfigurationError(f"{next(iter(settings))} cannot be used with an open Cluster: give it to the Cluster")


def _check_use(settings: SecuritySettings, prefix: str, used: bool, protocols: str) -> None:
    given = [name for name, value in settings.items() if name.startswith(prefix) and value is not None]
    if given and not used:
        raise ConfigurationError(f"{given[0]} has no meaning unless security_protocol is {protocols}")


def _context(settings: SecuritySettings) -> ssl.SSLContext:
    from barnabas.client.tls.contexts import client_context  # noqa: PLC0415 - logins and TLS cost 50 ms at start

    context = settings.get("ssl_context")
    if context is not None:
        if others := [name for name in settings if name.startswith("ssl_") and name != "ssl_context"]:
            raise ConfigurationError(f"{others[0]} cannot be used with ssl_context: set it in the context")
        return context
    try:
        return client_context(settings)
    except TlsMistake as error:
        is_source = error.setting.endswith("file")  # then the reason begins with the value
        raise ConfigurationError(f"{error.setting}{'=' if is_source else ': '}{error.reason}") from None


def _credentials(settings: SecuritySettings) -> Credentials:
    from barnabas.client.authentication.kerberos_login import (  # noqa: PLC0415 - logins and TLS cost 50 ms at start
        KerberosLogin,
    )
    from barnabas.client.authentication.sasl import (  # noqa: PLC0415 - logins and TLS cost 50 ms at start
        BEARER,
        GSSAPI,
        Credentials,
    )

    mechanism = settings.get("sasl_mechanism")
    if mechanism not in MECHANISMS:
        raise ConfigurationError(f"sasl_mechanism={mechanism!r}; it is one of {', '.join(MECHANISMS)}")
    if mechanism == BEARER:
        return Credentials(BEARER, token=_token_source(settings), extensions=_extensions(settings))
    if mechanism == GSSAPI:
        service = settings.get("sasl_kerberos_service_name", "kafka")
        keytab, principal = settings.get("sasl_kerberos_keytab"), settings.get("sasl_kerberos_principal")
        cache = settings.get("sasl_kerberos_ticket_cache")
        return Credentials(GSSAPI, kerberos=KerberosLogin(service, keytab, principal, cache))
    username, password = settings.get("sasl_username"), settings.get("sasl_password")
    if not username or password is None:
        missing = "sasl_password" if username else "sasl_username"
        raise ConfigurationError(f"{mechanism} needs {missing}")
    if "\0" in username + password:
        raise ConfigurationError("sasl_username and sasl_password cannot have a zero byte")
    by_token = settings.get("sasl_tokenauth", False)
    if by_token and mechanism == "PLAIN":
        raise ConfigurationError("sasl_tokenauth needs SCRAM")
    return Credentials(mechanism, username, password, is_delegation_token=by_token)  # type: ignore[arg-type]  # one of the three


def _extensions(settings: SecuritySettings) -> tuple[tuple[str, str], ...]:
    from barnabas.client.authentication.sasl import (  # noqa: PLC0415 - logins and TLS cost 50 ms at start
        checked_extensions,
    )

    extensions = settings.get("sasl_oauthbearer_extensions") or {}
    if not isinstance(extensions, Mapping):
        raise ConfigurationError('sasl_oauthbearer_extensions must be a dict, such as {"logicalCluster": "lkc-1"}')
    try:
        return checked_extensions(extensions)
    except ValueError as error:
        raise ConfigurationError(f"sasl_oauthbearer_extensions: {error}") from None


def _token_source(settings: SecuritySettings) -> TokenSource:
    from barnabas.client.authentication.tokens import (  # noqa: PLC0415 - logins and TLS cost 50 ms at start
        TokenEndpoint,
        own_tokens,
    )

    function, address = settings.get("sasl_oauthbearer_token"), settings.get("sasl_oauthbearer_token_endpoint_url")
    if (function is None) == (address is None):
        raise ConfigurationError(
            "OAUTHBEARER needs either sasl_oauthbearer_token or sasl_oauthbearer_token_endpoint_url"
        )
    if function is not None:
        return own_tokens(function)
    try:
        return TokenEndpoint(
            str(address),
            settings.get("sasl_oauthbearer_client_credentials_client_id"),
            settings.get("sasl_oauthbearer_client_credentials_client_secret"),
            settings.get("sasl_oauthbearer_scope"),
            tls=settings.get("sasl_oauthbearer_ssl_context"),
            urlencode_header=settings.get("sasl_oauthbearer_header_urlencode", False),
        )
    except ValueError as error:
        raise ConfigurationError(f"sasl_oauthbearer_token_endpoint_url: {error}") from None
