"""Encrypts a node's connections to other nodes."""

from __future__ import annotations

from typing import Final

from barnabas.net.tls import TlsNetwork
from barnabas.net.transport import BACKLOG, Listener, Network, Transport
from barnabas.runtime.settings.settings import Settings
from barnabas.runtime.tls.profile import Profile
from barnabas.runtime.tls.renewal import RenewedContext


class EncryptedNetwork:
    """A `TlsNetwork` whose certificate may be renewed."""

    def __init__(self, below: Network, context: RenewedContext) -> None:
        self._below: Final = below
        self.context: Final = context

    async def connect(self, host: str, port: int) -> Transport:
        return await TlsNetwork(self._below, self.context.current()).connect(host, port)

    async def listen(self, host: str, port: int, *, backlog: int = BACKLOG) -> Listener:
        return await self._below.listen(host, port, backlog=backlog)


def encrypted(network: Network, settings: Settings, listener: str, before: Network | None = None) -> Network:
    """The same network, for connections to this listener of other nodes. It replaces `before`, if there is one."""
    context = before.context if isinstance(before, EncryptedNetwork) else None
    return EncryptedNetwork(network, RenewedContext(Profile(settings, listener, connects=True), context))
