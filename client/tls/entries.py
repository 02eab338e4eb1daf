"""What a keystore or a truststore holds, whatever its format."""

from __future__ import annotations

from dataclasses import dataclass, field

from barnabas.client.tls.certificates import Certificate


class BadStore(ValueError):
    """A store cannot be opened. The message is worded to follow the name of the file."""


class WrongKeyPassword(BadStore):
    """The store is open, but a key in it cannot be decrypted."""


@dataclass(frozen=True, slots=True)
class KeyEntry:
    """A private key as PEM text, perhaps encrypted, with its certificate and then those of the CAs above it."""

    key: str = field(repr=False)
    chain: tuple[Certificate, ...]


@dataclass(frozen=True, slots=True)
class Store:
    """`trusted` are the certificates that count when the store is used as a truststore."""

    keys: tuple[KeyEntry, ...]
    trusted: tuple[Certificate, ...]
