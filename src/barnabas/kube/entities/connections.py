"""How a Connect cluster, a link or a service reaches a Kafka cluster: Strimzi's fields `tls` and `authentication`."""

from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import Annotated, Literal, TypeAlias

from msgspec import Meta

from barnabas.client.security import SecurityProtocol, SecuritySettings
from barnabas.client.tls.settings import is_pem
from barnabas.kube.entities.secrets import SECRET_NAME, Secrets
from barnabas.kube.entities.settings import jaas_config
from barnabas.kube.runtime.kinds import NotReady, Spec

SecretName: TypeAlias = Annotated[str, Meta(pattern=SECRET_NAME, max_length=253)]


class TrustedCertificate(Spec, frozen=True):
    """One entry of a Secret, or all entries that match a pattern such as `*.crt`."""

    secret_name: SecretName
    certificate: str | None = None
    pattern: str | None = None

    def __post_init__(self) -> None:
        if (self.certificate is None) == (self.pattern is None):
            raise ValueError("give either certificate or pattern")


class Tls(Spec, frozen=True):
    """Encrypts the connections. Without certificates, the system's authorities are trusted."""

    trusted_certificates: tuple[TrustedCertificate, ...] = ()


class CertificateAndKey(Spec, frozen=True):
    """Two entries of a Secret."""

    secret_name: SecretName
    certificate: str = "user.crt"
    key: str = "user.key"


class PasswordSecret(Spec, frozen=True):
    """An entry of a Secret."""

    secret_name: SecretName
    password: str = "password"


class Login(Spec, frozen=True):
    """How the client logs in."""

    type: Literal["tls", "scram-sha-512", "scram-sha-256", "plain"]
    certificate_and_key: CertificateAndKey | None = None
    username: str | None = None
    password_secret: PasswordSecret | None = None

    def __post_init__(self) -> None:
        if self.type == "tls" and (not self.certificate_and_key or self.username or self.password_secret):
            raise ValueError("the type tls needs certificateAndKey, and nothing else")
        if self.type != "tls" and (self.certificate_and_key or not self.username or not self.password_secret):
            raise ValueError(f"the type {self.type} needs username and passwordSecret, and nothing else")


class Connection(Spec, frozen=True):
    """A Kafka cluster. All Secrets are in the resource's namespace."""

    bootstrap_servers: Annotated[str, Meta(min_length=1)]
    tls: Tls | None = None
    authentication: Login | None = None

    def __post_init__(self) -> None:
        if self.tls is None and self.authentication and self.authentication.type == "tls":
            raise ValueError("authentication of the type tls needs the field tls")


@dataclass(frozen=True, slots=True)
class Credentials:
    """The contents of a connection's Secrets. What it lacks is empty."""

    encrypts: bool
    trusted: str = ""
    keystore: str = field(default="", repr=False)
    mechanism: str = ""
    username: str = ""
    password: str = field(default="", repr=False)

    @property
    def protocol(self) -> SecurityProtocol:
        if self.mechanism:
            return "SASL_SSL" if self.encrypts else "SASL_PLAINTEXT"
        return "SSL" if self.encrypts else "PLAINTEXT"

    @property
    def files(self) -> dict[str, str]:
        stores = {"truststore.pem": self.trusted, "keystore.pem": self.keystore}
        return {name: text for name, text in stores.items() if text}

    def properties(self, folder: str) -> dict[str, str]:
        """For a process that has `files` in this folder."""
        settings: dict[str, str] = {"security.protocol": self.protocol}
        for name in self.files:
            store = name.removesuffix(".pem")
            settings |= {f"ssl.{store}.type": "PEM", f"ssl.{store}.location": f"{folder}/{name}"}
        if self.mechanism:
            settings["sasl.mechanism"] = self.mechanism
        if self.username:
            settings["sasl.jaas.config"] = jaas_config(self.username, self.password, self.mechanism)
        return settings

    def security(self) -> SecuritySettings:
        settings = SecuritySettings(security_protocol=self.protocol)
        if self.trusted:
            settings["ssl_cafile"] = self.trusted
        if self.keystore:
            settings["ssl_certfile"] = self.keystore
        if self.mechanism:
            settings["sasl_mechanism"] = self.mechanism
            settings["sasl_username"], settings["sasl_password"] = self.username, self.password
        return settings


async def credentials_of(connection: Connection, secrets: Secrets) -> Credentials:
    """Raises `NotReady`."""
    tls, login, trusted = connection.tls, connection.authentication, ""
    for each in tls.trusted_certificates if tls else ():
        trusted += await _pem(secrets, each.secret_name, each.certificate or each.pattern or "")
    if login and (pair := login.certificate_and_key):
        return Credentials(True, trusted, await _pem(secrets, pair.secret_name, pair.key, pair.certificate))
    if login and (place := login.password_secret):
        password = await secrets.entry(place.secret_name, place.password)
        return Credentials(tls is not None, trusted, "", login.type.upper(), login.username or "", password)
    return Credentials(tls is not None, trusted)


async def _pem(secrets: Secrets, name: str, *patterns: str) -> str:
    """A client would take any other text for the path of a file, and read that from the operator's pod."""
    entries, found = await secrets.read(name), ""
    for pattern in dict.fromkeys(patterns):
        texts = [entries[key] for key in sorted(entries) if fnmatchcase(key, pattern)]
        if not texts or not all(map(is_pem, texts)):
            raise NotReady("SecretMissing", f"the Secret {name} has no PEM text under {pattern}")
        found += "".join(f"{text.strip()}\n" for text in texts)
    return found
