"""Reads PKCS #12 stores, which `keytool` makes by default, whatever the file is called.

The package `cryptography` decrypts them. It returns only the first key, and only if the key has the store's password.
Java has neither limit. So this module finds the encrypted keys itself, and gives them to the package one by one.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from barnabas.client.tls import der
from barnabas.client.tls.certificates import Certificate, read_certificate
from barnabas.client.tls.entries import BadStore, KeyEntry, Store, WrongKeyPassword

if TYPE_CHECKING:
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
    from cryptography.hazmat.primitives.serialization.pkcs12 import PKCS12KeyAndCertificates

_VERSION: Final = bytes((der.INTEGER, 1, 3))
"""Each store begins with the number 3, inside a sequence whose length takes up to four bytes."""
_LONGEST_HEAD: Final = 6
_PLAIN: Final = "1.2.840.113549.1.7.1"
_ENCRYPTED_KEY: Final = "1.2.840.113549.1.12.10.1.2"


def is_pkcs12(content: bytes) -> bool:
    return content[:1] == bytes((der.SEQUENCE,)) and _VERSION in content[: _LONGEST_HEAD + len(_VERSION)]


def read_pkcs12(content: bytes, password: str | None, key_password: str | None, *, with_keys: bool) -> Store:
    """Raises BadStore."""
    try:
        from cryptography.hazmat.primitives import serialization
    except ModuleNotFoundError:
        raise BadStore("is a PKCS12 store, and these need another package: pip install cryptography") from None
    try:
        encrypted, without_keys = _apart(content)
    except (ValueError, IndexError):  # some tools write BER, which only the package reads
        encrypted, without_keys = [], content
    store = _open(content, password)
    if store is None and (password is None or (encrypted and (key_password != password or not with_keys))):
        store = _open(without_keys, password)
    if store is None:
        why = "needs its password" if password is None else "cannot be opened with its password, or is damaged"
        raise BadStore(f"is a PKCS12 store that {why}")
    found = [each.certificate for each in (store.cert, *store.additional_certs) if each is not None]
    certificates = {each: read_certificate(each.public_bytes(serialization.Encoding.DER)) for each in found}
    entries: list[KeyEntry] = []
    if with_keys:
        form = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8)
        secret = (key_password or "").encode()
        protection = serialization.BestAvailableEncryption(secret) if secret else serialization.NoEncryption()
        keys = [_key(each, key_password, store, len(encrypted) == 1 and key_password == password) for each in encrypted]
        for key in keys or filter(None, [store.key]):
            text = key.private_bytes(*form, protection).decode()
            entries += [KeyEntry(text, _chain(each, certificates)) for each in found if _belongs(each, key)]
    return Store(tuple(entries), tuple(certificates.values()))


def _open(content: bytes, password: str | None) -> PKCS12KeyAndCertificates | None:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.serialization.pkcs12 import load_pkcs12

    try:
        return load_pkcs12(content, None if password is None else password.encode())
    except ValueError:
        return None
    except UnsupportedAlgorithm as error:
        raise BadStore(f"is a PKCS12 store that cannot be read: {error}") from None


def _key(encrypted: bytes, password: str | None, store: PKCS12KeyAndCertificates, is_open: bool) -> PrivateKeyTypes:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.serialization import load_der_private_key

    if store.key is not None and (is_open or not password):
        return store.key
    try:
        return load_der_private_key(encrypted, password.encode() if password else None)
    except (ValueError, TypeError, UnsupportedAlgorithm):
        raise WrongKeyPassword("has a key that cannot be decrypted") from None


def _belongs(certificate: x509.Certificate, key: PrivateKeyTypes) -> bool:
    from cryptography.exceptions import UnsupportedAlgorithm

    try:
        return certificate.public_key() == key.public_key()
    except (ValueError, UnsupportedAlgorithm):
        return False


def _chain(own: x509.Certificate, known: Mapping[x509.Certificate, Certificate]) -> tuple[Certificate, ...]:
    """The store lists its certificates in any order, and some belong to other entries."""
    chain = [own]
    while chain[-1].issuer != chain[-1].subject:
        issuers = [each for each in known if each.subject == chain[-1].issuer and each not in chain]
        if not issuers:
            break
        chain.append(max(issuers, key=lambda each: (_has_signed(each, chain[-1]), known[each].end)))
    return tuple(known[each] for each in chain)


def _has_signed(issuer: x509.Certificate, certificate: x509.Certificate) -> bool:
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm

    try:
        certificate.verify_directly_issued_by(issuer)
    except (ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm):
        return False
    return True


def _apart(content: bytes) -> tuple[list[bytes], bytes]:
    """The encrypted keys, and a store of the other entries, without the checksum."""
    version, body, *_ = der.read(content).parts()
    keys: list[bytes] = []
    sections: list[bytes] = []
    for section in _inside(body):
        if section.parts()[0].oid() != _PLAIN:
            sections.append(section.encoded)
            continue
        others: list[bytes] = []
        for bag in _inside(section):
            kind, value, *_ = bag.parts()
            if kind.oid() == _ENCRYPTED_KEY:
                keys.append(value.content)
            else:
                others.append(bag.encoded)
        sections.append(_refilled(section, others))
    return keys, der.write(der.SEQUENCE, version.encoded, _refilled(body, sections))


def _inside(section: der.Value) -> list[der.Value]:
    return section.parts()[1].parts()[0].parts()[0].parts()


def _refilled(section: der.Value, items: list[bytes]) -> bytes:
    inside = der.write(der.EXPLICIT, der.write(der.OCTETS, der.write(der.SEQUENCE, *items)))
    return der.write(der.SEQUENCE, section.parts()[0].encoded, inside)
