"""Reads PKCS #12 stores, which `keytool` makes by default, whatever the file is called.

The package `cryptography` decrypts them. It returns only the first key, and only if the key has the store's password.
Java has neither limit. So this module finds the encrypted keys itself, and gives them to the package one by one.

Java trusts each key's own certificate and the entries that are marked as trusted, but not the CAs in a key's chain. The
package does not show that mark. So the name decides: Java gives an entry its alias, and a CA in a chain its subject.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from barnabas.client.tls import der
from barnabas.client.tls.certificates import Certificate, read_certificate
from barnabas.client.tls.entries import BadStore, KeyEntry, Store, WrongKeyPassword

if TYPE_CHECKING:
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
    from cryptography.hazmat.primitives.serialization.pkcs12 import PKCS12Certificate, PKCS12KeyAndCertificates

_VERSION: Final = bytes((der.INTEGER, 1, 3))
"""Each store begins with the number 3, inside a sequence whose length takes up to four bytes."""
_LONGEST_HEAD: Final = 6
_PLAIN: Final = "1.2.840.113549.1.7.1"
_ENCRYPTED_KEY: Final = "1.2.840.113549.1.12.10.1.2"
_PLAIN_KEY: Final = "1.2.840.113549.1.12.10.1.1"
_SUBJECT: Final = re.compile(rb"([A-Z]+|\d+(\.\d+)+)=")
"""How Java begins a subject."""


def is_pkcs12(content: bytes) -> bool:
    return content[:1] == bytes((der.SEQUENCE,)) and _VERSION in content[: _LONGEST_HEAD + len(_VERSION)]


def read_pkcs12(content: bytes, password: str | None, key_password: str | None, *, with_keys: bool) -> Store:
    """Raises BadStore."""
    try:
        from cryptography.hazmat.primitives import serialization  # noqa: PLC0415 - the extra `security`
    except ModuleNotFoundError:
        raise BadStore("is a PKCS12 store, and these need another package: pip install cryptography") from None
    try:
        encrypted, without_keys, is_of_openssl = _apart(content)
    except (ValueError, IndexError):  # some tools write BER, which only the package reads
        encrypted, without_keys, is_of_openssl = [], content, False
    store = _open(content, password)
    if store is None and (password is None or (encrypted and (key_password != password or not with_keys))):
        store = _open(without_keys, password)
    if store is None:
        why = "needs its password" if password is None else "cannot be opened with its password, or is corrupt"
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
    trusted = _trusted_beside_keys(store, is_of_openssl) if encrypted or store.key is not None else found
    return Store(tuple(entries), tuple(certificates[each] for each in dict.fromkeys(trusted)))


def _trusted_beside_keys(store: PKCS12KeyAndCertificates, is_of_openssl: bool) -> list[x509.Certificate]:
    """OpenSSL writes one key, its certificate before all others, and no trusted entries."""
    listed = [each for each in (store.cert, *store.additional_certs) if each is not None]
    if is_of_openssl:
        return [each.certificate for each in listed[:1]]
    return [each.certificate for each in listed if each == store.cert or _has_alias(each)]


def _has_alias(entry: PKCS12Certificate) -> bool:
    return bool(entry.friendly_name) and _SUBJECT.match(entry.friendly_name or b"") is None


def _open(content: bytes, password: str | None) -> PKCS12KeyAndCertificates | None:
    from cryptography.exceptions import UnsupportedAlgorithm  # noqa: PLC0415 - the extra `security`
    from cryptography.hazmat.primitives.serialization.pkcs12 import load_pkcs12  # noqa: PLC0415 - the extra `security`

    try:
        return load_pkcs12(content, None if password is None else password.encode())
    except ValueError:
        return None
    except UnsupportedAlgorithm as error:
        raise BadStore(f"is a PKCS12 store that cannot be read: {error}") from None


def _key(encrypted: bytes, password: str | None, store: PKCS12KeyAndCertificates, is_open: bool) -> PrivateKeyTypes:
    from cryptography.exceptions import UnsupportedAlgorithm  # noqa: PLC0415 - the extra `security`
    from cryptography.hazmat.primitives.serialization import (  # noqa: PLC0415 - the extra `security`
        load_der_private_key,
    )

    if store.key is not None and (is_open or not password):
        return store.key
    try:
        return load_der_private_key(encrypted, password.encode() if password else None)
    except (ValueError, TypeError, UnsupportedAlgorithm):
        raise WrongKeyPassword("has a key that cannot be decrypted") from None


def _belongs(certificate: x509.Certificate, key: PrivateKeyTypes) -> bool:
    from cryptography.exceptions import UnsupportedAlgorithm  # noqa: PLC0415 - the extra `security`

    try:
        return certificate.public_key() == key.public_key()
    except (ValueError, UnsupportedAlgorithm):
        return False


def _chain(own: x509.Certificate, known: Mapping[x509.Certificate, Certificate]) -> tuple[Certificate, ...]:
    """The store lists its certificates in any order, and some belong to other entries.

    Names are compared as DER, because the package warns about some that Java takes, such as `C=Unknown`.
    """
    chain = [own]
    while (issuer := known[chain[-1]].issuer) != known[chain[-1]].subject:
        issuers = [each for each in known if known[each].subject == issuer and each not in chain]
        if not issuers:
            break
        chain.append(max(issuers, key=lambda each: (_has_signed(each, chain[-1]), known[each].end)))
    return tuple(known[each] for each in chain)


def _has_signed(issuer: x509.Certificate, certificate: x509.Certificate) -> bool:
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm  # noqa: PLC0415 - the extra `security`

    try:
        certificate.verify_directly_issued_by(issuer)
    except (ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm):
        return False
    return True


def _apart(content: bytes) -> tuple[list[bytes], bytes, bool]:
    """The encrypted keys, a store of the other entries without the checksum, and whether the keys come after the
    certificates. OpenSSL writes them there, and Java writes them first.
    """
    version, body, *_ = der.read(content).parts()
    keys: list[bytes] = []
    sections: list[bytes] = []
    are_keys_last = False
    for section in _inside(body):
        if section.parts()[0].oid() != _PLAIN:
            sections.append(section.encoded)
            continue
        others: list[bytes] = []
        for bag in _inside(section):
            kind, value, *_ = bag.parts()
            are_keys_last |= bool(sections) and kind.oid() in (_ENCRYPTED_KEY, _PLAIN_KEY)
            if kind.oid() == _ENCRYPTED_KEY:
                keys.append(value.content)
            else:
                others.append(bag.encoded)
        sections.append(_refilled(section, others))
    return keys, der.write(der.SEQUENCE, version.encoded, _refilled(body, sections)), are_keys_last


def _inside(section: der.Value) -> list[der.Value]:
    return section.parts()[1].parts()[0].parts()[0].parts()


def _refilled(section: der.Value, items: list[bytes]) -> bytes:
    inside = der.write(der.EXPLICIT, der.write(der.OCTETS, der.write(der.SEQUENCE, *items)))
    return der.write(der.SEQUENCE, section.parts()[0].encoded, inside)
