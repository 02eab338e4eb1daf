"""Makes `ssl.SSLContext`s that trust what Java trusts, on every version of Python."""

from __future__ import annotations

import os
import ssl
from typing import Final

from barnabas import system
from barnabas.client.tls.certificates import CLIENT
from barnabas.client.tls.ciphers import limit
from barnabas.client.tls.pem import pem_text
from barnabas.client.tls.settings import TlsMistake, TlsSettings
from barnabas.client.tls.stores import Authorities, Identity, read_authorities, read_identity, shown
from barnabas.net import real_time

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
    identity = read_identity(settings, CLIENT, authorities, real_time.wall())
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
            raise TlsMistake("ssl_cafile", f"(its content) has a corrupt certificate: {error}") from None


def identify(context: ssl.SSLContext, identity: Identity, settings: TlsSettings) -> None:
    """Give the context its keys and certificates, which came from these settings. Raises TlsMistake."""
    source = shown(settings.get("ssl_certfile"))
    for entry in identity.entries:
        chain = "".join(pem_text("CERTIFICATE", each.encoded) for each in entry.chain)
        error = _load(context, chain + entry.key, identity.password)
        if error and _reason(error) is None and "ENCRYPTED" in entry.key:
            key = _decrypted(entry.key, identity.password or "")
            if key is None:
                holder = shown(settings.get("ssl_keyfile") or source)
                raise TlsMistake("ssl_key_password", f"{holder} has a key that cannot be decrypted")
            error = _load(context, chain + key, identity.password)
        if error:
            raise TlsMistake("ssl_certfile", f"{source}: {_reason(error) or f'its key cannot be used: {error}'}")


def _load(context: ssl.SSLContext, text: str, password: str | None) -> OSError | None:
    def given() -> str:
        """Without this function, OpenSSL would ask on the terminal."""
        if not password:
            raise TlsMistake("ssl_key_password", "is not set, and the key is encrypted")
        return password

    try:
        with system.secret_file(text) as path:
            context.load_cert_chain(path, None, given)
    except OSError as error:
        return error
    return None


def _reason(error: OSError) -> str | None:
    return _REASONS.get(error.reason) if isinstance(error, ssl.SSLError) else error.strerror


def _decrypted(key: str, password: str) -> str | None:
    """Java reads keys with ciphers that OpenSSL 3 has dropped, such as PBE-MD5-DES. So does `cryptography`."""
    try:
        from cryptography.exceptions import UnsupportedAlgorithm  # noqa: PLC0415 - the extra `security`
        from cryptography.hazmat.primitives import serialization  # noqa: PLC0415 - the extra `security`
    except ModuleNotFoundError:
        return None
    try:
        opened = serialization.load_pem_private_key(key.encode(), password.encode())
    except (ValueError, TypeError, UnsupportedAlgorithm):
        return None
    protection = serialization.BestAvailableEncryption(password.encode())
    return opened.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, protection).decode()
