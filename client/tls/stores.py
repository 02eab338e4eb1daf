"""Opens the keystore and the truststore that the settings name. The content decides the format, as it does in Java."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Literal, TypeAlias

from barnabas.client.tls.certificates import Certificate
from barnabas.client.tls.entries import BadStore, KeyEntry, Store, WrongKeyPassword
from barnabas.client.tls.jks import is_jks, read_jks
from barnabas.client.tls.pem import certificates_in, key_in
from barnabas.client.tls.pkcs12 import is_pkcs12, read_pkcs12
from barnabas.client.tls.settings import TlsMistake, TlsSettings, is_pem

Authorities: TypeAlias = tuple[Certificate, ...] | None
"""None: those of the system."""
_Source: TypeAlias = Literal["ssl_cafile", "ssl_certfile", "ssl_keyfile"]
_MAX_BYTES: Final = 64 * 1024 * 1024
"""A hundred times the list of all public CAs. It keeps a wrong path, such as a log's, from filling the memory."""
_LONGEST_PATH: Final = 200


@dataclass(frozen=True, slots=True)
class Identity:
    """The keys with which one side proves who it is: at most one of each algorithm."""

    entries: tuple[KeyEntry, ...]
    password: str | None = field(repr=False)

    @property
    def certificate(self) -> Certificate:
        return self.entries[0].chain[0]


def read_authorities(settings: TlsSettings) -> Authorities:
    """Raises TlsMistake."""
    if settings.get("ssl_cafile") is None:
        return None
    with _reading(settings, "ssl_cafile") as source:
        found = _open(source, settings.get("ssl_ca_password"), None, with_keys=False)
        if isinstance(found, Store):
            return found.trusted
        if certificates := certificates_in(found):
            return certificates
        raise BadStore("has no certificate")


def read_identity(settings: TlsSettings, purpose: str, authorities: Authorities, now: float) -> Identity | None:
    """None if the settings name no keystore. The other arguments choose among several keys. Raises TlsMistake."""
    store_password = settings.get("ssl_keystore_password") or settings.get("ssl_key_password")
    password = settings.get("ssl_key_password") or store_password
    key = None
    if settings.get("ssl_keyfile") is not None:
        with _reading(settings, "ssl_keyfile") as source:
            found = _open(source, store_password, password, with_keys=True)
            key = key_in(found) if isinstance(found, str) else next((each.key for each in found.keys), None)
            if key is None:
                raise BadStore("has no private key")
    if settings.get("ssl_certfile") is None:
        return None
    with _reading(settings, "ssl_certfile") as source:
        found = _open(source, store_password, password, with_keys=True)
        if isinstance(found, Store) and found.keys:
            return Identity(_chosen(found.keys, purpose, authorities or (), now), password)
        chain = certificates_in(found) if isinstance(found, str) else found.trusted
        if not chain:
            raise BadStore("has no certificate")
        if key is None and isinstance(found, str):
            key = key_in(found)
        if key is None:
            raise BadStore("has a certificate, but not its private key")
        return Identity((KeyEntry(key, chain),), password)


def files_of(settings: TlsSettings) -> list[str]:
    """The files that the settings name."""
    sources = (settings.get("ssl_certfile"), settings.get("ssl_keyfile"), settings.get("ssl_cafile"))
    return [source for source in sources if source is not None and not is_pem(source)]


def is_store(source: str) -> bool:
    """Whether this is PEM text, or a regular file that looks like a store or like PEM. Other files are not opened."""
    try:
        if is_pem(source):
            return True
        if not Path(source).is_file():
            return False
        content = _content(source)
    except (OSError, ValueError):
        return False
    return is_jks(content) or is_pkcs12(content) or is_pem(_text(content))


def shown(source: object) -> str:
    """A path or PEM text, for a message. Even a key that has lost its BEGIN line is not shown."""
    text = str(source)
    is_text = is_pem(text) or "\n" in text or "PRIVATE KEY" in text
    return "(PEM text)" if is_text or (len(text) > _LONGEST_PATH and not text.startswith("/")) else text


def _chosen(
    keys: Sequence[KeyEntry], purpose: str, authorities: Sequence[Certificate], now: float
) -> tuple[KeyEntry, ...]:
    """A store may also hold an expired key, a key for the other direction, or the key of a CA."""
    trusted = {each.subject for each in authorities}

    def fitness(entry: KeyEntry) -> tuple[bool, ...]:
        own = entry.chain[0]
        is_known = any(each.issuer in trusted for each in entry.chain)
        return own.is_valid_at(now), own.serves(purpose), not own.is_authority, is_known, own.issuer != own.subject

    best = max(map(fitness, keys))
    chosen: dict[str, KeyEntry] = {}
    for entry in keys:
        if fitness(entry) == best:
            chosen.setdefault(entry.chain[0].key_algorithm, entry)
    return tuple(chosen.values())


@contextmanager
def _reading(settings: TlsSettings, name: _Source) -> Iterator[str]:
    source = str(settings.get(name))
    try:
        yield source
    except OSError as error:
        raise TlsMistake(name, f"{shown(source)}: {error.strerror}") from None
    except WrongKeyPassword as error:
        raise TlsMistake("ssl_key_password", f"{shown(source)} {error}") from None
    except ValueError as error:
        raise TlsMistake(name, f"{shown(source)} {error}") from None


def _open(source: str, password: str | None, key_password: str | None, *, with_keys: bool) -> Store | str:
    """A store, or PEM text."""
    if is_pem(source):
        return source
    content = _content(source)
    if is_jks(content):
        return read_jks(content, password, key_password, with_keys=with_keys)
    if is_pkcs12(content):
        return read_pkcs12(content, password, key_password, with_keys=with_keys)
    text = _text(content)
    if not is_pem(text):
        raise BadStore("is neither a PEM file nor a PKCS12 or JKS store; save a PEM file as UTF-8")
    return text


def _content(path: str) -> bytes:
    with Path(path).open("rb") as file:
        content = file.read(_MAX_BYTES + 1)
    if len(content) > _MAX_BYTES:
        raise BadStore("is too large for a store of keys or certificates")
    return content


def _text(content: bytes) -> str:
    """Empty for a binary file. Only the ASCII between BEGIN and END counts: OpenSSL writes other bytes around it."""
    return "" if b"\0" in content else content.decode("utf-8-sig", "replace")
