"""Reads a certificate's expiry time. Python's `ssl` reports it only for a peer's certificate that it has verified."""

from __future__ import annotations

from barnabas.client.tls.pem import certificates_in


def certificate_end(pem: str) -> float:
    """The expiry time of the first certificate in the text, in seconds since 1970. ValueError if there is none."""
    certificates = certificates_in(pem)
    if not certificates:
        raise ValueError("no certificate")
    return certificates[0].end
