"""Certificates for whole clusters, and the settings with which all nodes speak TLS alone."""

from __future__ import annotations

from datetime import datetime
from pathlib import Path

from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)

from tests.support.security.tls import HOST, authority


def certificate(
    directory: Path, name: str, common_name: str | None = None, *, not_after: datetime | None = None
) -> Path:
    """A PEM file with a key and a certificate for this machine. Java reads keys only as PKCS #8."""
    issued = authority().issue_cert(HOST, common_name=common_name, not_after=not_after)
    key = load_pem_private_key(issued.private_key_pem.bytes(), None)
    file = directory / f"{name}.pem"
    file.write_bytes(
        key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        + b"".join(each.bytes() for each in issued.cert_chain_pems)
    )
    return file


def encrypted(directory: Path) -> dict[str, str]:
    """Settings for all nodes: only who has a certificate of the authority may connect."""
    authority().cert_pem.write_to_path(directory / "authority.pem")
    return {
        "listener.security.protocol.map": "CONTROLLER:SSL,PLAINTEXT:SSL",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(certificate(directory, "node", "node")),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": str(directory / "authority.pem"),
        "ssl.client.auth": "required",
    }
