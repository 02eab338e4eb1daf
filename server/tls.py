"""TLS of a node: the `ssl.` settings become contexts for its listeners, and for its connections to other nodes.

New connections check the files for changes. A renewed certificate therefore applies from the next connection in either
direction, and open connections stay. If the new files cannot be used, the previous certificate stays in use, and the
log says why.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable
from contextlib import ExitStack
from math import inf
from pathlib import Path
from typing import Final

import trio

from barnabas.client.pem import NotPem, as_file, read_pem
from barnabas.net.tls import SaidNothing, Subject, TlsNetwork, TlsTransport
from barnabas.net.transport import BACKLOG, Listener, Network, Transport
from barnabas.server.certificate_end import certificate_end
from barnabas.server.certificate_names import distinguished_name, parse_rules, user_name
from barnabas.server.complaints import Complaints
from barnabas.server.logging import get_logger
from barnabas.server.principal import ANONYMOUS, Principal
from barnabas.server.settings import Settings, SettingsError

log = get_logger(__name__)

_VERSIONS: Final = {"TLSv1.2": ssl.TLSVersion.TLSv1_2, "TLSv1.3": ssl.TLSVersion.TLSv1_3}
_CLIENT_CERTIFICATES: Final = {
    "none": ssl.CERT_NONE,
    "requested": ssl.CERT_OPTIONAL,
    "required": ssl.CERT_REQUIRED,
}
_LOOK_SECONDS: Final = 1.0
"""The minimum time between two checks of the files."""
_HANDSHAKE_SECONDS: Final = 60.0


class _Files:
    """The TLS settings for one listener name."""

    def __init__(self, settings: Settings, listener: str) -> None:
        self._settings = settings
        self._listener = listener
        self.paths: Final[list[str]] = []
        """The files that were read."""
        self.end = inf
        """When the node's certificate expires, in seconds since 1970, once its keys are loaded."""

    def text(self, name: str) -> str | None:
        value = self._settings.of_listener(self._listener, name)
        return None if value is None or value == "" else str(value)

    def mistake(self, name: str, reason: object) -> SettingsError:
        own = f"listener.name.{self._listener.lower()}.{name}"
        shown = own if self._settings.is_set(own) else name
        return SettingsError([f"{self._settings.place(own, name)}: {shown}: {reason}"])

    def pem(self, store: str, inline: str) -> str | None:
        """The PEM text of a store: from its file, or from the setting `inline`. None if there is neither."""
        self.text(f"ssl.{store}.type")  # the type is detected from the file
        location = self.text(f"ssl.{store}.location")
        if location is None:
            return self.text(inline)
        self.paths.append(location)
        try:
            return read_pem(location, self.text(f"ssl.{store}.password"))[0]
        except OSError as error:
            raise self.mistake(f"ssl.{store}.location", f"{location}: {error.strerror}") from None
        except NotPem as error:
            raise self.mistake(f"ssl.{store}.location", f"{location} {error}") from None

    def load_keys(self, context: ssl.SSLContext) -> bool:
        """Give the context the node's certificate and key. False if the settings have none."""
        chain = self.pem("keystore", "ssl.keystore.certificate.chain")
        if chain is None:
            return False
        name = "ssl.keystore.location" if self.paths else "ssl.keystore.certificate.chain"
        key = self.text("ssl.keystore.key")
        password = self.text("ssl.key.password") or self.text("ssl.keystore.password")

        def no_password() -> str:
            raise self.mistake("ssl.key.password", "is not set, and the key is encrypted")

        with ExitStack() as files:
            try:
                context.load_cert_chain(
                    files.enter_context(as_file(chain)),
                    None if key is None else files.enter_context(as_file(key)),
                    password or no_password,
                )
            except (ssl.SSLError, OSError) as error:
                raise self.mistake(name, _why_no_keys(error, chain + (key or ""))) from None
        self.end = certificate_end(chain)
        return True

    def load_authorities(self, context: ssl.SSLContext) -> None:
        """Load the certificate authorities from the truststore, or else from the system."""
        authorities = self.pem("truststore", "ssl.truststore.certificates")
        if authorities is None:
            context.load_default_certs()
            return
        try:
            context.load_verify_locations(cadata=authorities)
        except ssl.SSLError as error:
            raise self.mistake("ssl.truststore.location", f"no certificate of an authority: {error}") from None

    def set_versions(self, context: ssl.SSLContext) -> None:
        names = self._settings.of_listener(self._listener, "ssl.enabled.protocols")
        assert isinstance(names, list)
        if unknown := [name for name in names if name not in _VERSIONS]:
            raise self.mistake("ssl.enabled.protocols", f"{unknown[0]} is not one of {', '.join(_VERSIONS)}")
        versions = sorted(_VERSIONS[name] for name in names or _VERSIONS)
        context.minimum_version, context.maximum_version = versions[0], versions[-1]


class _Context:
    """A context that is rebuilt when its files change."""

    def __init__(self, load: Callable[[], tuple[ssl.SSLContext, _Files]], listener: str) -> None:
        """SettingsError if the settings or the files cannot be used."""
        self._load: Final = load
        self._listener: Final = listener
        self._context, self._files = load()
        self._seen = self._stamps()
        self._looked_at = -inf

    @property
    def certificate_end(self) -> float:
        return self._files.end

    def _stamps(self) -> list[tuple[int, int, int] | None]:
        return [_stamp(path) for path in self._files.paths]

    def current(self) -> ssl.SSLContext:
        now = trio.current_time()
        if now - self._looked_at >= _LOOK_SECONDS:
            self._looked_at = now
            if (stamps := self._stamps()) != self._seen:
                self._seen = stamps
                try:
                    self._context, self._files = self._load()
                except SettingsError as error:
                    log.error("new certificate cannot be used", listener=self._listener, reason=str(error))
                else:
                    log.info("new certificate", listener=self._listener, files=self._files.paths)
        return self._context


class TlsListener:
    """The TLS side of one listener."""

    def __init__(self, settings: Settings, listener: str, complaints: Complaints | None = None) -> None:
        """SettingsError if the settings or the files cannot be used."""
        self._settings = settings
        self._complaints: Final = complaints or Complaints()
        self._listener = listener
        files = _Files(settings, listener)
        try:
            self._rules = parse_rules(files.text("ssl.principal.mapping.rules") or "DEFAULT")
        except ValueError as error:
            raise files.mistake("ssl.principal.mapping.rules", error) from None
        self._context: Final = _Context(self._load, listener)

    @property
    def certificate_end(self) -> float:
        """When the certificate expires, in seconds since 1970."""
        return self._context.certificate_end

    def _load(self) -> tuple[ssl.SSLContext, _Files]:
        context, files = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), _Files(self._settings, self._listener)
        files.set_versions(context)
        if not files.load_keys(context):
            raise files.mistake("ssl.keystore.location", f"is not set, and {self._listener} is a listener with TLS")
        context.verify_mode = _CLIENT_CERTIFICATES[files.text("ssl.client.auth") or "none"]
        if context.verify_mode != ssl.CERT_NONE:
            files.load_authorities(context)
        return context, files

    async def accept(self, below: Transport) -> tuple[Transport, Principal] | None:
        """Do the handshake. Returns the encrypted connection and the user of the client's certificate.

        None if the client is refused: its connection is closed, and the log has the reason, unless the client
        disconnected first.
        """
        transport, reason = TlsTransport(below, self._context.current(), None, server_side=True), ""
        accepted = False
        try:
            with trio.fail_after(_HANDSHAKE_SECONDS):
                await transport.handshake()
            principal = self._user(transport.subject)
            accepted = principal is not None
            if principal is not None:
                return transport, principal
            name = distinguished_name(transport.subject or ())
            reason = f"no rule of ssl.principal.mapping.rules matches its certificate: {name}"
        except trio.TooSlowError:
            reason = f"no TLS handshake within {_HANDSHAKE_SECONDS:.0f} s"
        except SaidNothing:
            return None
        except OSError as error:
            reason = error.strerror or str(error)
        finally:
            if not accepted:
                below.close()
        self._complaints.warn("connection refused", reason=reason, peer=below.peer, listener=self._listener)
        return None

    def _user(self, subject: Subject | None) -> Principal | None:
        if subject is None:
            return ANONYMOUS
        name = user_name(subject, self._rules)
        return None if name is None else Principal(name)


def _why_no_keys(error: OSError, text: str) -> str:
    """Explain why the keys did not load. OpenSSL says little more than that it failed."""
    if "-----BEGIN CERTIFICATE-----" not in text:
        return "has no certificate"
    if "PRIVATE KEY-----" not in text:
        return "has a certificate, but not its private key"
    if getattr(error, "reason", None) == "KEY_VALUES_MISMATCH":
        return "its private key belongs to another certificate"
    if "ENCRYPTED" in text:
        return "its private key cannot be decrypted with ssl.key.password"
    return f"no certificate with its key: {error}"


def _stamp(path: str) -> tuple[int, int, int] | None:
    try:
        stat = Path(path).stat()
    except OSError:
        return None
    return stat.st_ino, stat.st_size, stat.st_mtime_ns


class _EncryptedNetwork:
    """A `TlsNetwork` whose certificate may be renewed."""

    def __init__(self, below: Network, context: _Context) -> None:
        self._below: Final = below
        self._context: Final = context

    async def connect(self, host: str, port: int) -> Transport:
        return await TlsNetwork(self._below, self._context.current()).connect(host, port)

    async def listen(self, host: str, port: int, *, backlog: int = BACKLOG) -> Listener:
        return await self._below.listen(host, port, backlog=backlog)


def encrypted(network: Network, settings: Settings, listener: str) -> Network:
    """The same network, for connections to this listener of other nodes."""

    def load() -> tuple[ssl.SSLContext, _Files]:
        context, files = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), _Files(settings, listener)
        files.set_versions(context)
        context.check_hostname = bool(files.text("ssl.endpoint.identification.algorithm"))
        files.load_authorities(context)
        files.load_keys(context)
        return context, files

    return _EncryptedNetwork(network, _Context(load, listener))
