"""Decides how a connection to a database is protected. Every connector that logs in to one asks here."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Literal, NamedTuple, TypeAlias

from barnabas.net.addresses import is_loopback

Level: TypeAlias = Literal["off", "if offered", "encrypt", "authority", "host"]
"""`authority` checks who has signed the server's certificate, and `host` also checks its name."""

_ADVICE: Final = "This server is not on loopback, so TLS must prove who it is. Name its CA, or do without that: {}"


class Tls(NamedTuple):
    level: Level
    advice: str = ""
    """Empty unless the server is verified only because the user has chosen nothing."""

    def explained(self, error: object) -> str:
        """The text of a failed connection."""
        return f"{str(error).rstrip().removesuffix('.')}. {self.advice}" if self.advice else str(error)


def tls_for(hosts: Iterable[str], chosen: Level | None, *, has_ca: bool, on_loopback: Level, way_out: str) -> Tls:
    """`way_out` is the line that chooses no check. Raises ValueError."""
    if has_ca:
        if chosen == "off":
            raise ValueError("a CA is named, but TLS is switched off; remove one of the two")
        return Tls("authority" if chosen in ("encrypt", "authority") else "host")
    if chosen is not None:
        return Tls(chosen)
    if all(host.startswith("/") or is_loopback(host.strip("[]").lower()) for host in hosts):
        return Tls(on_loopback)
    return Tls("host", _ADVICE.format(way_out))
