"""A small certificate authority: it signs certificates for the nodes and services of one cluster."""

from __future__ import annotations

import ipaddress
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from barnabas.local.errors import CertificateError
from barnabas.local.secure.protection import AUTHORITY_FILE, NODES, SERVICE_UNIT, write_secret
from barnabas.net import real_time

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID
except ModuleNotFoundError:
    raise CertificateError("certificates are made with another package: pip install cryptography") from None

if TYPE_CHECKING:
    from collections.abc import Sequence

AUTHORITY_DAYS: Final = 3650
NODE_DAYS: Final = 825
"""Some clients refuse certificates that are valid for longer."""
_LONGEST_NAME: Final = 64
"""The limit for a subject's common name. Clients check the subject alternative names, which have no such limit."""
_KEY_FILE: Final = "authority.key"
_CLOCK_SKEW: Final = timedelta(days=1)


class Authority:
    """The authority in a directory: `authority.pem` is public, and `authority.key` is secret."""

    def __init__(self, directory: Path) -> None:
        """Load the existing authority. Raises CertificateError if there is none."""
        self.file: Final = directory / AUTHORITY_FILE
        try:
            self.certificate: Final = x509.load_pem_x509_certificate(self.file.read_bytes())
            key = serialization.load_pem_private_key((directory / _KEY_FILE).read_bytes(), None)
        except OSError as error:
            raise CertificateError(f"{error.filename}: {error.strerror}; `barnabas secure init` makes a CA") from None
        except ValueError as error:
            raise CertificateError(f"the CA in {directory} cannot be used: {error}") from None
        if not isinstance(key, ec.EllipticCurvePrivateKey):
            raise CertificateError(f"{directory / _KEY_FILE} is not a key made by `barnabas secure init`")
        self._key: Final = key

    @classmethod
    def create(cls, directory: Path) -> Authority:
        """Create an authority in a directory that does not have one."""
        key = ec.generate_private_key(ec.SECP256R1())
        name = x509.Name(
            [x509.NameAttribute(NameOID.COMMON_NAME, f"Barnabas authority {x509.random_serial_number():x}"[:40])]
        )
        may = dict.fromkeys(
            (
                "content_commitment",
                "key_encipherment",
                "data_encipherment",
                "key_agreement",
                "encipher_only",
                "decipher_only",
            ),
            False,
        )
        certificate = _signed(
            _builder(name, name, key, AUTHORITY_DAYS)
            .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
            .add_extension(
                x509.KeyUsage(digital_signature=True, key_cert_sign=True, crl_sign=True, **may), critical=True
            ),
            key,
        )
        write_secret(directory / _KEY_FILE, _key_pem(key))
        (directory / AUTHORITY_FILE).write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
        return cls(directory)

    def issue(self, names: Sequence[str]) -> str:
        """PEM text with a new key and its certificate, for a node with these names and addresses."""
        return self._issue(names, NODES, [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH])

    def issue_for_service(self, names: Sequence[str]) -> str:
        """The same for a service's listener. No node accepts it from a client."""
        return self._issue(names, SERVICE_UNIT, [ExtendedKeyUsageOID.SERVER_AUTH])

    def _issue(self, names: Sequence[str], unit: str, usages: Sequence[x509.ObjectIdentifier]) -> str:
        key = ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name(
            [
                x509.NameAttribute(NameOID.ORGANIZATIONAL_UNIT_NAME, unit),
                x509.NameAttribute(NameOID.COMMON_NAME, names[0][:_LONGEST_NAME]),
            ]
        )
        authority = x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key())
        certificate = _signed(
            _builder(subject, self.certificate.subject, key, NODE_DAYS)
            .add_extension(x509.SubjectAlternativeName([_general_name(name) for name in names]), critical=False)
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(x509.ExtendedKeyUsage(usages), critical=False)
            .add_extension(authority, critical=False),
            self._key,
        )
        return (_key_pem(key) + certificate.public_bytes(serialization.Encoding.PEM)).decode()


def _signed(builder: x509.CertificateBuilder, key: Any) -> x509.Certificate:
    """cryptography keeps the first `datetime` class that it sees. With freezegun's, it would fail after the freeze."""
    module = vars(sys.modules["datetime"])
    current = module["datetime"]
    module["datetime"] = real_time.real_class(current)
    try:
        return builder.sign(key, hashes.SHA256())
    finally:
        module["datetime"] = current


def _builder(
    subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePrivateKey, days: int
) -> x509.CertificateBuilder:
    now = datetime.fromtimestamp(real_time.wall(), UTC)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _CLOCK_SKEW)
        .not_valid_after(now + timedelta(days=days))
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )


def _key_pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    """PKCS #8, the only form that Java reads."""
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def _general_name(name: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(name))
    except ValueError:
        return x509.DNSName(name.encode("idna").decode())
