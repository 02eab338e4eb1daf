"""PKCS #12 stores, as Java's `keytool` makes them, turned into PEM text."""

from __future__ import annotations

from typing import Final

_SEQUENCE: Final = 0x30
_VERSION: Final = bytes((2, 1, 3))
"""Each store begins with the number 3, inside a sequence whose length takes up to four bytes."""
_LONGEST_HEAD: Final = 6


def is_pkcs12(content: bytes) -> bool:
    """Whether this is a PKCS #12 store."""
    return content[:1] == bytes((_SEQUENCE,)) and _VERSION in content[: _LONGEST_HEAD + len(_VERSION)]


def pem_of_pkcs12(content: bytes, password: str | None) -> str:
    """The key if there is one, its certificate, and all other certificates.

    The key is encrypted with the same password, because its next reader may need it in a file. ValueError says why the
    store cannot be opened.
    """
    try:
        from cryptography.hazmat.primitives import serialization
        from cryptography.hazmat.primitives.serialization import pkcs12
    except ModuleNotFoundError:
        raise ValueError("is a PKCS12 store, and these need another package: pip install cryptography") from None
    secret = None if password is None else password.encode()
    try:
        store = pkcs12.load_pkcs12(content, secret)
    except ValueError as error:
        why = "needs its password" if password is None else f"cannot be opened with its password ({error})"
        raise ValueError(f"is a PKCS12 store that {why}") from None
    parts: list[bytes] = []
    if store.key is not None:
        protection = serialization.BestAvailableEncryption(secret) if secret else serialization.NoEncryption()
        form = serialization.PrivateFormat.PKCS8
        parts.append(store.key.private_bytes(serialization.Encoding.PEM, form, protection))
    own = [] if store.cert is None else [store.cert]
    parts += [each.certificate.public_bytes(serialization.Encoding.PEM) for each in (*own, *store.additional_certs)]
    return b"".join(parts).decode()
