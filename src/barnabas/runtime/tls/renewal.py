"""A context that follows its keystore and its truststore.

New connections check the files for changes, and open connections stay. The two stores are taken over separately, so a
keystore that cannot be used never keeps a withdrawn CA trusted. The previous content stays in use, and the log says
why.

A client that resumes a session shows no certificate, so nothing is verified. Sessions live and die with their context.
So the context is replaced when the truststore changes, and when the first certificate that it has accepted expires.
Clients then make a full handshake.
"""

from __future__ import annotations

import ssl
from math import inf
from pathlib import Path
from typing import Final

import trio

from barnabas.client.tls.certificates import CLIENT, SERVER
from barnabas.client.tls.ciphers import limit
from barnabas.client.tls.contexts import identify, trust
from barnabas.client.tls.stores import Authorities, Identity, files_of, read_authorities, read_identity
from barnabas.net import real_time
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import SettingsError
from barnabas.runtime.tls.profile import Profile
from barnabas.runtime.tls.replacement_checks import (
    Stores,
    handshake_error,
    trusting_anybody,
    why_out_of_date,
    why_renamed,
    why_unfit,
)

log = get_logger(__name__)

_CLIENT_CERTIFICATES: Final = {
    "none": ssl.CERT_NONE,
    "requested": ssl.CERT_OPTIONAL,
    "required": ssl.CERT_REQUIRED,
}
_OF_KEYSTORE: Final = ("ssl_certfile", "ssl_keyfile", "ssl_keystore_password", "ssl_key_password")
_POLL_SECONDS: Final = 1.0
"""The minimum time between two checks of the files."""
_RETRY_SECONDS: Final = 30.0
"""Files that were refused are tried again, because the cause may pass: a lack of file descriptors, for example."""


class RenewedContext:
    def __init__(self, profile: Profile, before: RenewedContext | None = None) -> None:
        """`before` is the context that this one will replace, after a change of settings. Raises SettingsError."""
        self._profile: Final = profile
        self._files: Final = files_of(profile.tls)
        self._seen = self._stamps()
        self._checked_at = -inf
        self._retry_at = self._sessions_end = inf
        self._refusals: list[str] = []
        self.authorities: Authorities = _read_authorities(profile)
        self.identity: Identity | None
        if before is not None and before._stays(profile, self.authorities):
            self.identity, self._retry_at = before.identity, -inf  # the first connection tries again, and logs why not
        else:
            self.identity = _read_identity(profile, self.authorities)
        self._context, self.skipped = _build(profile, self.identity, self.authorities)

    def current(self) -> ssl.SSLContext:
        """The context for a new connection."""
        if trio.current_time() - self._checked_at >= _POLL_SECONDS:
            self._checked_at = trio.current_time()
            stamps = self._stamps()
            if stamps != self._seen:
                self._refusals = []
            if stamps != self._seen or real_time.wall() >= self._retry_at:
                self._seen = stamps
                self._reload()
                if (stamps := self._stamps()) != self._seen:  # a kubelet has swapped both files between our two reads
                    self._seen = stamps
                    self._reload()
        if real_time.wall() >= self._sessions_end:
            self._use(self.identity, self.authorities)
        return self._context

    def end_sessions_at(self, end: float) -> None:
        """A client has shown a certificate that is valid until then."""
        self._sessions_end = min(self._sessions_end, end)

    def check_request(self, profile: Profile) -> None:
        """Raises SettingsError if a request may not replace the stores in use with those of this profile."""
        authorities = _read_authorities(profile)
        if reason := self._why_not(profile, _read_identity(profile, authorities), authorities, is_request=True):
            raise profile.mistake("ssl_certfile", reason)

    def _stays(self, profile: Profile, authorities: Authorities) -> bool:
        """Whether the certificate in use outlasts a change of settings. A file that was refused stays refused."""
        if all(profile.tls.get(name) == self._profile.tls.get(name) for name in _OF_KEYSTORE):
            return self.identity is not None
        return bool(self._why_not(profile, _read_identity(profile, authorities), authorities, is_request=False))

    def _why_not(
        self, profile: Profile, identity: Identity | None, authorities: Authorities, *, is_request: bool
    ) -> str | None:
        if identity is None or self.identity is None:
            return None
        old, new, now = Stores(self.identity, self.authorities), Stores(identity, authorities), real_time.wall()
        is_named = profile.tls.get("ssl_certfile") != self._profile.tls.get("ssl_certfile")
        if is_named and not is_request:
            return why_out_of_date(old, new, now)
        with profile.reporting():
            reason = why_unfit(profile, old, new, now, is_named=is_named)
        return reason or (why_renamed(profile, old.identity.certificate, identity.certificate) if is_request else None)

    def _reload(self) -> None:
        profile, before = self._profile, (self.identity, self.authorities)
        refusals: list[str] = []
        retry_at = real_time.wall() + _RETRY_SECONDS
        try:
            authorities = _read_authorities(profile)
        except SettingsError as error:
            authorities, refusals = self.authorities, error.mistakes
        try:
            identity = _read_identity(profile, authorities)
            if identity is not None and real_time.wall() < identity.certificate.begin:
                retry_at = min(retry_at, identity.certificate.begin)
            if not _is_same(identity, self.identity):
                if reason := self._why_not(profile, identity, authorities, is_request=False):
                    raise profile.mistake("ssl_certfile", reason)
                self._use(identity, authorities)
        except SettingsError as error:
            refusals += error.mistakes
        try:
            if authorities != self.authorities:
                self._use(self.identity, authorities)
        except SettingsError as error:
            refusals += error.mistakes
        if (self.identity, self.authorities) != before:
            log.info("new certificate", listener=profile.listener, files=self._files)
        if refusals and refusals != self._refusals:
            log.error("new certificate cannot be used", listener=profile.listener, reason="; ".join(refusals))
        self._refusals, self._retry_at = refusals, retry_at if refusals else inf

    def _use(self, identity: Identity | None, authorities: Authorities) -> None:
        self._context, _ = _build(self._profile, identity, authorities)
        self.identity, self.authorities, self._sessions_end = identity, authorities, inf

    def _stamps(self) -> list[tuple[int, ...] | None]:
        return [_stamp(path) for path in self._files]


def _is_same(one: Identity | None, other: Identity | None) -> bool:
    """Keys are not compared: they belong to the certificates, and their encrypted text differs each time."""
    chains = [each and [entry.chain for entry in each.entries] for each in (one, other)]
    return chains[0] == chains[1]


def _read_authorities(profile: Profile) -> Authorities:
    with profile.reporting():
        return read_authorities(profile.tls)


def _read_identity(profile: Profile, authorities: Authorities) -> Identity | None:
    with profile.reporting():
        identity = read_identity(profile.tls, CLIENT if profile.connects else SERVER, authorities, real_time.wall())
    if identity is None and not profile.connects:
        raise profile.mistake("ssl_certfile", f"is not set, and {profile.listener} is a listener with TLS")
    return identity


def _build(profile: Profile, identity: Identity | None, authorities: Authorities) -> tuple[ssl.SSLContext, list[str]]:
    """A context, and the versions and cipher suites of the settings that it skips."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT if profile.connects else ssl.PROTOCOL_TLS_SERVER)
    with profile.reporting():
        skipped = limit(context, profile.tls)
        if identity is not None:
            identify(context, identity, profile.tls)
        if profile.connects or profile.client_auth != "none":
            trust(context, authorities)
    if profile.connects:
        context.check_hostname = profile.tls.get("ssl_check_hostname", True)
        return context, skipped
    if error := handshake_error(context, trusting_anybody()):
        why = (error.reason or str(error)).lower().replace("_", " ")
        name = "ssl_cipher_suites" if profile.tls.get("ssl_cipher_suites") else "ssl_certfile"
        text = f"no client could connect ({why}); the keystore needs an RSA or EC key that suits the cipher suites"
        raise profile.mistake(name, text)
    context.verify_mode = _CLIENT_CERTIFICATES[profile.client_auth]
    return context, skipped


def _stamp(path: str) -> tuple[int, ...] | None:
    try:
        stat = Path(path).stat()
    except (OSError, ValueError):
        return None
    return stat.st_ino, stat.st_size, stat.st_mtime_ns, stat.st_ctime_ns
