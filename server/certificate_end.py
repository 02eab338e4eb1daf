"""Reads a certificate's expiry time. Python's `ssl` reports it only for the peer's certificate.

A certificate is nested values in DER: a tag, a length, the content.

    Certificate ::= { { [0] version, serial, algorithm, issuer, { notBefore, notAfter }, ... }, ... }
"""

from __future__ import annotations

import re
import ssl
from datetime import UTC, datetime
from typing import Final

_PEM: Final = re.compile(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.DOTALL)
_VERSION: Final = 0xA0
_SHORT_YEAR: Final = 0x17


def certificate_end(pem: str) -> float:
    """The expiry time of the first certificate in the text, in seconds since 1970. ValueError if there is none."""
    found = _PEM.search(pem)
    if found is None:
        raise ValueError("no certificate")
    der = ssl.PEM_cert_to_DER_cert(found[0])
    try:
        _, place, _ = _value(der, 0)
        _, place, _ = _value(der, place)
        tag, _, end = _value(der, place)
        for _ in range(4 if tag == _VERSION else 3):
            place, (_, _, end) = end, _value(der, end)
        _, place, _ = _value(der, place)
        _, _, place = _value(der, place)
        tag, begin, end = _value(der, place)
        form = "%y%m%d%H%M%SZ" if tag == _SHORT_YEAR else "%Y%m%d%H%M%SZ"
        return datetime.strptime(der[begin:end].decode(), form).replace(tzinfo=UTC).timestamp()
    except IndexError:
        raise ValueError("a certificate that is cut off") from None


def _value(der: bytes, place: int) -> tuple[int, int, int]:
    """The value at `place`: its tag, and where its content begins and ends."""
    tag, length, begin = der[place], der[place + 1], place + 2
    if length >= 0x80:
        size = length - 0x80
        length, begin = int.from_bytes(der[begin : begin + size], "big"), begin + size
    return tag, begin, begin + length
