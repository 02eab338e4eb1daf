"""The TLS side of a listener: the handshake, and the user that a client's certificate names."""

from __future__ import annotations

import ssl
from math import inf
from typing import Final

import trio

from barnabas.client.tls.certificates import read_certificate
from barnabas.net import real_time
from barnabas.net.portions import SharedPortion
from barnabas.net.tls import SaidNothing, TlsTransport
from barnabas.net.transport import Transport
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.connection_warnings import Complaints
from barnabas.runtime.principal import ANONYMOUS, Principal
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.runtime.tls.principal_mapping import distinguished_name, subject_of, user_name
from barnabas.runtime.tls.profile import CLIENT_AUTH, Profile
from barnabas.runtime.tls.renewal import RenewedContext
from barnabas.runtime.tls.replacement_checks import out_of_date

log = get_logger(__name__)

_HANDSHAKE_SECONDS: Final = 60.0


class TlsListener:
    """The TLS side of one listener."""

    def __init__(
        self, settings: Settings, listener: str, complaints: Complaints | None = None, before: TlsListener | None = None
    ) -> None:
        """`before` is the listener that this one will replace. SettingsError if the settings or files are unusable."""
        self._complaints: Final = complaints or Complaints()
        self._listener: Final = listener
        self._profile: Final = Profile(settings, listener, connects=False)
        self._context: Final[RenewedContext] = RenewedContext(self._profile, before._context if before else None)
        self._handshakes: Final = SharedPortion()
        """Each listener has its own, so nodes do not wait behind the clients of another listener."""

    @property
    def certificate_end(self) -> float:
        """When the certificate expires, in seconds since 1970."""
        identity = self._context.identity
        return inf if identity is None else min(entry.chain[0].end for entry in identity.entries)

    def context(self) -> ssl.SSLContext:
        """The context for a new connection, for a server that does the handshake itself."""
        return self._context.current()

    def log_warnings(self) -> None:
        """Say where the listener differs from what its settings seem to ask for."""
        name, identity = self._listener, self._context.identity
        if self._context.skipped:
            log.warning("unsafe or unavailable parts of TLS are not used", listener=name, skipped=self._context.skipped)
        if self._profile.is_spared:
            advice = f"with SASL_SSL, only listener.name.{name.lower()}.{CLIENT_AUTH} asks clients for certificates"
            log.warning(f"{CLIENT_AUTH} does not apply to this listener", listener=name, advice=advice)
        if identity is not None and (flaw := out_of_date(identity.certificate, real_time.wall())):
            log.error("clients will refuse the certificate", listener=name, reason=f"it {flaw}")

    def check_request(self, settings: Settings) -> None:
        """Raises SettingsError if a request may not give the listener the stores of these settings."""
        self._context.check_request(Profile(settings, self._listener, connects=False))

    async def accept(self, below: Transport) -> tuple[TlsTransport, Principal] | None:
        """Do the handshake. Returns the encrypted connection and the user of the client's certificate.

        None if the client is refused: its connection is closed, and the log has the reason, unless the client
        disconnected first.
        """
        accepted = False
        try:
            transport = TlsTransport(below, self._context.current(), None, server_side=True)
            try:
                with trio.fail_after(_HANDSHAKE_SECONDS):
                    await transport.handshake(self._handshakes)
            finally:  # the client may get a session from a handshake that then fails
                for certificate in transport.verified_chain:
                    self._context.end_sessions_at(read_certificate(certificate).end)
            principal = self._user(transport.certificate)
            accepted = True
            return transport, principal
        except trio.TooSlowError:
            reason = f"no TLS handshake within {_HANDSHAKE_SECONDS:.0f} s"
        except SaidNothing:
            return None
        except OSError as error:
            reason = error.strerror or str(error)
        except ValueError as error:
            reason = f"its certificate cannot be read: {error}"
        except SettingsError as error:
            reason = str(error)
        finally:
            if not accepted:
                below.close()
        self._complaints.warn("connection refused", reason=reason, peer=below.peer, listener=self._listener)
        return None

    def _user(self, certificate: bytes | None) -> Principal:
        """With SASL, the login names the user."""
        if certificate is None or self._profile.has_sasl:
            return ANONYMOUS
        subject = subject_of(read_certificate(certificate))
        name = user_name(subject, self._profile.rules)
        if name is None:
            shown = distinguished_name(subject)
            raise PermissionError(f"no rule of ssl.principal.mapping.rules matches its certificate: {shown}")
        return Principal(name)
