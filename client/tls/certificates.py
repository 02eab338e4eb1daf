"""Reads the fields of a certificate. Python's `ssl` shows only some of them, and only for the peer's certificate.

Nothing here verifies a signature: OpenSSL decides whom to trust.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from ipaddress import ip_address
from typing import Final

from barnabas.client.tls import der

SERVER: Final = "1.3.6.1.5.5.7.3.1"
CLIENT: Final = "1.3.6.1.5.5.7.3.2"
"""The purposes in `extendedKeyUsage`."""

_ALTERNATIVE_NAMES: Final = "2.5.29.17"
_CONSTRAINTS: Final = "2.5.29.19"
_PURPOSES: Final = "2.5.29.37"
_NAME_KINDS: Final = {0x81: "email", 0x82: "DNS", 0x86: "URI"}
_ADDRESS: Final = 0x87
_SHORT_YEAR: Final = 0x17
_TRUE: Final = b"\x01\x01\xff"


@dataclass(frozen=True, slots=True)
class Certificate:
    """`subject` and `issuer` are DER. `begin` and `end` are seconds since 1970."""

    encoded: bytes
    serial: int
    subject: bytes
    issuer: bytes
    begin: float
    end: float
    key_algorithm: str
    names: frozenset[str]
    """The subject's alternative names, such as `DNS:node-1.example` and `IP:10.0.0.1`."""
    purposes: frozenset[str] | None
    """None: any purpose."""
    is_authority: bool

    def is_valid_at(self, now: float) -> bool:
        return self.begin <= now < self.end

    def serves(self, purpose: str) -> bool:
        return self.purposes is None or purpose in self.purposes


def read_certificate(data: bytes) -> Certificate:
    """Raises ValueError. Bytes after the certificate are dropped."""
    try:
        whole = der.read(data)
        fields = whole.parts()[0].parts()
        serial, _, issuer, validity, subject, key, *more = fields[1:] if fields[0].tag == der.EXPLICIT else fields
        begin, end = map(_time, validity.parts())
        listed = [each.parts() for part in more if part.tag == der.EXPLICIT + 3 for each in part.parts()[0].parts()]
        extensions = {each[0].oid(): each[-1].content for each in listed}

        def items(oid: str) -> list[der.Value]:
            return der.read(extensions[oid]).parts() if oid in extensions else []

        return Certificate(
            whole.encoded,
            int.from_bytes(serial.content, "big"),
            subject.encoded,
            issuer.encoded,
            begin,
            end,
            key.parts()[0].parts()[0].oid(),
            frozenset(map(_name, items(_ALTERNATIVE_NAMES))),
            frozenset(each.oid() for each in items(_PURPOSES)) or None,
            any(each.encoded == _TRUE for each in items(_CONSTRAINTS)),
        )
    except IndexError:
        raise ValueError("it lacks a field") from None


def _time(value: der.Value) -> float:
    text = value.content.decode("latin-1")
    if value.tag == _SHORT_YEAR:
        text = ("19" if text >= "50" else "20") + text
    year, rest = int(text[:4]), [int(text[position : position + 2].rstrip("Z") or 0) for position in range(4, 14, 2)]
    return datetime(year, rest[0], rest[1], rest[2], rest[3], rest[4], tzinfo=UTC).timestamp()


def _name(value: der.Value) -> str:
    if value.tag == _ADDRESS and len(value.content) in (4, 16):
        return f"IP:{ip_address(value.content)}"
    if value.tag in _NAME_KINDS:
        return f"{_NAME_KINDS[value.tag]}:{value.content.decode('latin-1').lower()}"
    return f"other:{value.encoded.hex()}"
