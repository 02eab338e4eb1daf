"""A stand-in for load balancers, node ports and an Ingress controller that passes TLS through. All are on loopback."""

from __future__ import annotations

import random
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Final

import trio

from tests.support.kube.control_plane import Object

INGRESS_PORT: Final = 8443
"""Port 443 would need root."""


class Doors:
    """`objects` lists those of a kind, and `pods_of` the addresses behind a Service."""

    def __init__(
        self, machines: list[str], objects: Callable[[str], list[Object]], pods_of: Callable[[Object], list[str]]
    ) -> None:
        self._machines, self._objects, self._pods_of = machines, objects, pods_of

    def ingress_hosts(self) -> dict[str, Object]:
        """The Service behind each host. The controller runs on the first machine."""
        return {
            rule["host"]: service
            for ingress in self._objects("ingresses")
            for rule in ingress["spec"]["rules"]
            for service in self._objects("services")
            if service["metadata"]["name"] == rule["http"]["paths"][0]["backend"]["service"]["name"]
        }

    async def serve(self, stopping: threading.Event) -> None:
        opened: set[tuple[str, int]] = set()
        async with trio.open_nursery() as nursery:
            await nursery.start(partial(trio.serve_tcp, self._by_name, INGRESS_PORT, host=self._machines[0]))
            while not stopping.is_set():
                for host, port in dict(self._doors()).keys() - opened:
                    opened.add((host, port))
                    await nursery.start(partial(trio.serve_tcp, self._by_address, port, host=host))
                await trio.sleep(0.2)
            nursery.cancel_scope.cancel()

    def _doors(self) -> Iterator[tuple[tuple[str, int], Object]]:
        for service in self._objects("services"):
            for balancer in service["status"]["loadBalancer"].get("ingress", ()):
                yield (balancer["ip"], service["spec"]["ports"][0]["port"]), service
            if service["spec"]["type"] == "NodePort":
                yield from (((host, service["spec"]["ports"][0]["nodePort"]), service) for host in self._machines)

    async def _by_address(self, client: trio.SocketStream) -> None:
        await self._forward(client, dict(self._doors()).get(client.socket.getsockname()), b"")

    async def _by_name(self, client: trio.SocketStream) -> None:
        hello = b""
        with suppress(trio.BrokenResourceError):
            async for data in client:
                hello += data
                for host, service in self.ingress_hosts().items():
                    if len(host).to_bytes(2) + host.encode() in hello:
                        await self._forward(client, service, hello)
                        return

    async def _forward(self, client: trio.SocketStream, service: Object | None, first: bytes) -> None:
        if service is None or not (pods := self._pods_of(service)):
            return
        with suppress(OSError, trio.BrokenResourceError):
            server = await trio.open_tcp_stream(random.choice(pods), service["spec"]["ports"][0]["targetPort"])
            async with server:
                await server.send_all(first)
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(_copy, client, server, nursery.cancel_scope)
                    nursery.start_soon(_copy, server, client, nursery.cancel_scope)


async def _copy(source: trio.SocketStream, target: trio.SocketStream, both: trio.CancelScope) -> None:
    with suppress(trio.BrokenResourceError):
        async for data in source:
            await target.send_all(data)
    both.cancel()
