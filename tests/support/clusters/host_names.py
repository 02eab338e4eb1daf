"""Names of hosts whose addresses a test chooses, and changes."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import contextmanager

import trio


class Names(trio.abc.HostnameResolver):
    """The addresses by name. Other names do not exist."""

    def __init__(self, addresses: dict[str, list[str]]) -> None:
        self.addresses = addresses

    async def getaddrinfo(  # type: ignore[override]  # as the nodes call it
        self, host: bytes, port: int, family: int = 0, type: int = 0, proto: int = 0, flags: int = 0
    ) -> list[tuple[socket.AddressFamily, int, int, str, tuple[str, int]]]:
        await trio.lowlevel.checkpoint()
        found = self.addresses.get(host.decode())
        if not found:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return [(socket.AF_INET, type, 0, "", (address, port)) for address in found]

    async def getnameinfo(self, sockaddr: object, flags: int) -> tuple[str, str]:
        raise NotImplementedError


@contextmanager
def names(addresses: dict[str, list[str]]) -> Iterator[Names]:
    """Only these names are known in this event loop until the block ends."""
    chosen = Names(addresses)
    before = trio.socket.set_custom_hostname_resolver(chosen)
    try:
        yield chosen
    finally:
        trio.socket.set_custom_hostname_resolver(before)
