"""Kerberos login settings, and the error type for all logins. Cheap to import, because every login needs it."""

from __future__ import annotations

from typing import Final

from barnabas.protocol.dataclass import dataclass

EXTRA: Final = "pip install gssapi"
NO_LAYER: Final = bytes((1, 0, 0, 0))
"""No Kerberos security layer: no encryption, no signatures, and therefore no wrapped messages."""


class SaslError(Exception):
    """The server's message is invalid, or shows that the server does not know the password."""


@dataclass(frozen=True, slots=True)
class KerberosLogin:
    """`service` is the first part of the brokers' principals. Without a keytab, the tickets of `kinit` are used."""

    service: str = "kafka"
    keytab: str | None = None
    principal: str | None = None
