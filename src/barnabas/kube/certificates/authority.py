"""A certificate authority as a value, and the certificates that it signs. Keys and certificates are PEM text."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import lru_cache
from ipaddress import ip_address
from typing import Final, TypeAlias, TypeVar

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.asymmetric.types import CertificatePublicKeyTypes
from cryptography.x509.oid import ExtendedKeyUsageOID

DAY: Final = 86400
_CLOCK_SKEW: Final = 3600
_SIGNS_CERTIFICATES: Final = x509.KeyUsage(
    digital_signature=True,
    key_cert_sign=True,
    crl_sign=True,
    content_commitment=False,
    key_encipherment=False,
    data_encipherment=False,
    key_agreement=False,
    encipher_only=False,
    decipher_only=False,
)
_BOTH_SIDES: Final = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH])
_Key: TypeAlias = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey
_Extension = TypeVar("_Extension", bound=x509.ExtensionType)


class Unusable(ValueError):
    """A key or a certificate is missing or cannot be used."""


@dataclass(frozen=True)
class Leaf:
    """A certificate, followed by its chain, and its key."""

    certificate: str
    key: str = field(repr=False)

    @classmethod
    def read(cls, certificate: str, key: str, now: float) -> Leaf:
        """Raises Unusable unless the two belong together and are valid now. The key becomes PKCS #8."""
        chain, private = _certificates(certificate), _key(key)
        if chain[0].public_key() != private.public_key():
            raise Unusable("the key belongs to another certificate")
        _check_dates(chain[0], now)
        return cls(_pem(*chain), _key_pem(private))

    @property
    def keystore(self) -> str:
        """Both in one file."""
        return self.key + self.certificate


@dataclass(frozen=True)
class Authority:
    """A CA, and the terms on which it signs."""

    certificate: str
    key: str = field(repr=False)
    issuers: str = ""
    """The certificates above an intermediate CA."""
    validity_days: int = 365
    renewal_days: int = 30

    @classmethod
    def create(cls, name: str, days: int, now: float) -> Authority:
        """A root with a new key. Its subject is new too, because some clients find an issuer by name alone."""
        key = ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name.from_rfc4514_string(f"CN={name} {x509.random_serial_number() % 2**48:012x},O=io.barnabas")
        identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
        builder = _as_authority(_builder(subject, key.public_key(), now, now + days * DAY), identifier)
        return cls(_pem(builder.issuer_name(subject).sign(key, hashes.SHA256())), _key_pem(key))

    @classmethod
    def read(cls, certificates: str, key: str) -> Authority:
        """The CA that has this key, among certificates in any order. Raises Unusable."""
        given, private = _certificates(certificates), _key(key)
        matching = [each for each in given if each.public_key() == private.public_key()]
        if not matching:
            raise Unusable("the key belongs to another certificate")
        chain = [max(matching, key=lambda each: each.not_valid_after_utc)]
        constraints, usage = _extension(chain[0], x509.BasicConstraints), _extension(chain[0], x509.KeyUsage)
        if constraints is None or not constraints.ca or (usage is not None and not usage.key_cert_sign):
            raise Unusable("the certificate is not that of a CA")
        purposes = _extension(chain[0], x509.ExtendedKeyUsage)
        if purposes is not None and not set(_BOTH_SIDES) <= set(purposes):
            raise Unusable("the CA's extendedKeyUsage must allow both serverAuth and clientAuth")
        while chain[-1].issuer != chain[-1].subject and (
            above := [each for each in given if each not in chain and _is_issued_by(chain[-1], each)]
        ):
            chain.append(above[0])
        return cls(_pem(chain[0]), _key_pem(private), _pem(*chain[1:]))

    @property
    def _parsed(self) -> x509.Certificate:
        return _certificates(self.certificate)[0]

    @property
    def _identifier(self) -> x509.SubjectKeyIdentifier:
        given = _extension(self._parsed, x509.SubjectKeyIdentifier)
        return given or x509.SubjectKeyIdentifier.from_public_key(self._parsed.public_key())

    def check_dates(self, now: float) -> None:
        """Raises Unusable unless it is valid now."""
        _check_dates(self._parsed, now)

    def is_renewal_of(self, other: Authority) -> bool:
        """Whether each of the two verifies all that the other has signed."""
        return (self.key, self._parsed.subject, self._identifier) == (
            other.key,
            other._parsed.subject,
            other._identifier,
        )

    def shares_root_with(self, other: Authority) -> bool:
        """Whether the two chains end in the same certificate."""
        return (
            _certificates(self.certificate + self.issuers)[-1] == _certificates(other.certificate + other.issuers)[-1]
        )

    def renewed(self, days: int, now: float) -> Authority:
        """The same key and subject, with a new end."""
        return replace(self, certificate=self._sign_authority(self, now, now + days * DAY), issuers="")

    def can_vouch_for(self, successor: Authority) -> bool:
        """Whether clients would accept a chain that leads through the successor to this CA."""
        own, other = self._parsed, successor._parsed
        constraints = _extension(own, x509.BasicConstraints)
        are_roots = own.subject == own.issuer and other.subject == other.issuer
        return (
            are_roots and own.subject != other.subject and constraints is not None and constraints.path_length is None
        )

    def vouch_for(self, successor: Authority, now: float) -> str:
        """A cross-certificate (RFC 4210, 4.4: "new with old")."""
        return self._sign_authority(successor, now, end_of(self.certificate))

    def issue(self, subject: str, hosts: Iterable[str] = (), *, now: float) -> Leaf:
        """A new key, and a certificate that ends no later than the CA. `subject` is as in RFC 4514."""
        self.check_dates(now)
        key = ec.generate_private_key(ec.SECP256R1())
        end = min(now + self.validity_days * DAY, end_of(self.certificate))
        builder = (
            _builder(x509.Name.from_rfc4514_string(subject), key.public_key(), now, end)
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
            .add_extension(_BOTH_SIDES, critical=False)
        )
        if names := _general_names(hosts):
            builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
        return Leaf(self._sign(builder), _key_pem(key))

    def keep(self, leaf: Leaf | None, subject: str, hosts: Iterable[str] = (), *, now: float) -> Leaf:
        """The given leaf while it is what `issue` would make and is not due for renewal, or else a new one."""
        hosts = tuple(hosts)
        return leaf if leaf and self._is_good(leaf, subject, hosts, now) else self.issue(subject, hosts, now=now)

    def _is_good(self, leaf: Leaf, subject: str, hosts: Iterable[str], now: float) -> bool:
        try:
            Leaf.read(leaf.certificate, leaf.key, now)
        except Unusable:
            return False
        certificate, end = _certificates(leaf.certificate)[0], end_of(leaf.certificate)
        is_due = now >= end - self.renewal_days * DAY and end < end_of(self.certificate)
        return (
            not is_due
            and certificate.subject == x509.Name.from_rfc4514_string(subject)
            and list(_extension(certificate, x509.SubjectAlternativeName) or ()) == _general_names(hosts)
            and _is_issued_by(certificate, self._parsed)
        )

    def _sign_authority(self, other: Authority, now: float, end: float) -> str:
        builder = _builder(other._parsed.subject, other._parsed.public_key(), now, end)
        return self._sign(_as_authority(builder, other._identifier))

    def _sign(self, builder: x509.CertificateBuilder) -> str:
        identifier = x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(self._identifier)
        builder = builder.issuer_name(self._parsed.subject).add_extension(identifier, critical=False)
        return _pem(builder.sign(_key(self.key), hashes.SHA256()))


def end_of(certificates: str) -> float:
    """When the first certificate of the text expires, in seconds since 1970."""
    return _certificates(certificates)[0].not_valid_after_utc.timestamp()


def first_of(certificates: str) -> str:
    """The first certificate of the text, in one spelling. Raises Unusable."""
    return _pem(_certificates(certificates)[0])


def shown(seconds: float) -> str:
    """A time for a message."""
    return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%d %H:%M:%S} UTC"


def _check_dates(certificate: x509.Certificate, now: float) -> None:
    if now < (begin := certificate.not_valid_before_utc.timestamp()):
        raise Unusable(f"the certificate is not valid before {shown(begin)}")
    if now >= (end := certificate.not_valid_after_utc.timestamp()):
        raise Unusable(f"the certificate expired on {shown(end)}")


def _builder(subject: x509.Name, key: CertificatePublicKeyTypes, now: float, end: float) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(datetime.fromtimestamp(now - _CLOCK_SKEW, UTC))
        .not_valid_after(datetime.fromtimestamp(end, UTC))
    )


def _as_authority(builder: x509.CertificateBuilder, identifier: x509.SubjectKeyIdentifier) -> x509.CertificateBuilder:
    return (
        builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .add_extension(_SIGNS_CERTIFICATES, critical=True)
        .add_extension(identifier, critical=False)
    )


def _is_issued_by(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(issuer)
    except (ValueError, TypeError, InvalidSignature):
        return False
    return True


def _extension(certificate: x509.Certificate, kind: type[_Extension]) -> _Extension | None:
    return next((each.value for each in certificate.extensions if isinstance(each.value, kind)), None)


def _general_names(hosts: Iterable[str]) -> list[x509.GeneralName]:
    names: list[x509.GeneralName] = []
    for host in sorted(set(hosts)):
        try:
            names.append(x509.IPAddress(ip_address(host)))
        except ValueError:
            names.append(x509.DNSName(host if host.isascii() else host.encode("idna").decode()))
    return names


def _certificates(text: str) -> list[x509.Certificate]:
    try:
        return x509.load_pem_x509_certificates(text.encode())
    except ValueError:
        raise Unusable("the certificate is not in the PEM format") from None


@lru_cache(maxsize=64)  # loading checks an RSA key, which takes up to half a second
def _key(text: str) -> _Key:
    try:
        key = serialization.load_pem_private_key(text.encode(), None)
    except (ValueError, TypeError, UnsupportedAlgorithm):
        raise Unusable("the key is encrypted, or not in the PEM format") from None
    if isinstance(key, ec.EllipticCurvePrivateKey) or (isinstance(key, rsa.RSAPrivateKey) and key.key_size >= 2048):
        return key
    raise Unusable("the key must be an EC key, or an RSA key of at least 2048 bits")


def _pem(*certificates: x509.Certificate) -> str:
    return "".join(each.public_bytes(serialization.Encoding.PEM).decode() for each in certificates)


def _key_pem(key: _Key) -> str:
    plain = serialization.NoEncryption()
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, plain).decode()
