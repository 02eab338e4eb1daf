"""Makes `ssl.SSLContext`s that trust what Java trusts, on every version of Python."""

from __future__ import annotations

import os
import ssl
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from barnabas.client.tls.certificates import CLIENT
from barnabas.client.tls.ciphers import limit
from barnabas.client.tls.pem import pem_text
from barnabas.client.tls.settings import TlsMistake, TlsSettings
from barnabas.client.tls.stores import Authorities, Identity, read_authorities, read_identity, shown

_OPEN_FILES: Final = Path("/proc/self/fd")
_REASONS: Final = {
    "KEY_VALUES_MISMATCH": "its private key belongs to another certificate",
    "KEY_TYPE_MISMATCH": "its private key belongs to another certificate",
    "NO_CERTIFICATE_ASSIGNED": "its private key belongs to another certificate",
    "EE_KEY_TOO_SMALL": "its key is too short to be safe; RSA needs 2048 bits",
    "CA_KEY_TOO_SMALL": "the key of its CA is too short to be safe; RSA needs 2048 bits",
    "CA_MD_TOO_WEAK": "a certificate is signed with SHA-1 or MD5, which are no longer safe",
}


def client_context(settings: TlsSettings) -> ssl.SSLContext:
    """Raises TlsMistake."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if (key_log := os.environ.get("SSLKEYLOGFILE")) is not None:  # as `ssl.create_default_context` does
        context.keylog_filename = key_log or None  # type: ignore[assignment]
    context.check_hostname = settings.get("ssl_check_hostname", True)
    limit(context, settings)
    authorities = read_authorities(settings)
    trust(context, authorities)
    identity = read_identity(settings, CLIENT, authorities, time.time())
    if identity is not None:
        identify(context, identity, settings)
    elif settings.get("ssl_keyfile") is not None:
        raise TlsMistake("ssl_keyfile", f"{shown(settings.get('ssl_keyfile'))} needs ssl_certfile")
    return context


def trust(context: ssl.SSLContext, authorities: Authorities) -> None:
    """As in Java, each of the certificates is trusted by itself, even if it is not a root. Raises TlsMistake."""
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if authorities is None:
        context.load_default_certs()
    elif authorities:
        try:
            context.load_verify_locations(cadata=b"".join(each.encoded for each in authorities))
        except ssl.SSLError as error:
            raise TlsMistake("ssl_cafile", f"(its content) has a damaged certificate: {error}") from None


def identify(context: ssl.SSLContext, identity: Identity, settings: TlsSettings) -> None:
    """Give the context its keys and certificates, which came from these settings. Raises TlsMistake."""
    source = shown(settings.get("ssl_certfile"))

    def password() -> str:
        """Without this function, OpenSSL would ask on the terminal."""
        if not identity.password:
            raise TlsMistake("ssl_key_password", "is not set, and the key is encrypted")
        return identity.password

    for entry in identity.entries:
        chain = "".join(pem_text("CERTIFICATE", each.encoded) for each in entry.chain)
        try:
            with _as_file(chain + entry.key) as path:
                context.load_cert_chain(path, None, password)
        except OSError as error:
            reason = _REASONS.get(getattr(error, "reason", None) or "")
            if reason is None and "ENCRYPTED" in entry.key:
                raise TlsMistake("ssl_key_password", f"{source} has a key that cannot be decrypted") from None
            raise TlsMistake("ssl_certfile", f"{source}: {reason or f'its key cannot be used: {error}'}") from None


@contextmanager
def _as_file(text: str) -> Iterator[str]:
    """Python loads keys only from files. Where the system allows it, this one is never on a disk."""
    if hasattr(os, "memfd_create") and _OPEN_FILES.is_dir():
        with open(os.memfd_create("key"), "w", encoding="utf-8") as memory:
            memory.write(text)
            memory.flush()
            yield str(_OPEN_FILES / str(memory.fileno()))
        return
    from tempfile import NamedTemporaryFile

    with NamedTemporaryFile("w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        yield file.name
