"""Kerberos login settings, and the error type for all logins. Cheap to import, because every login needs it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

EXTRA: Final = "pip install gssapi"
NO_LAYER: Final = bytes((1, 0, 0, 0))
"""No Kerberos security layer: no encryption, no signatures, and therefore no wrapped messages."""


class SaslError(Exception):
    """The server's message is invalid, or shows that the server does not know the password."""


@dataclass(frozen=True, slots=True)
class KerberosLogin:
    """`service` is the first part of the brokers' principals. Without a keytab, the tickets of `kinit` are used.

    `ticket_cache` is the file with those tickets, if it is not the default one. It is tried before the keytab.
    """

    service: str = "kafka"
    keytab: str | None = None
    principal: str | None = None
    ticket_cache: str | None = None

    @classmethod
    def of_options(cls, options: Mapping[str, str], service: str | None = None) -> KerberosLogin:
        """The login that the options of Java's Krb5LoginModule describe."""

        def file(name: str, switch: str) -> str | None:
            is_off = options.get(switch, "").lower() == "false"
            return None if is_off else options.get(name, "").removeprefix("file:").removeprefix("FILE:") or None

        return cls(
            service or options.get("serviceName", "kafka"),
            file("keyTab", "useKeyTab"),
            options.get("principal"),
            file("ticketCache", "useTicketCache"),
        )
