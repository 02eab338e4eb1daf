"""The hosts of an encrypted cluster, as the command line names them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from barnabas.net.addresses import host_port_text, parse_host_port
from barnabas.operations.errors import InvalidInput

_DEFAULT_PORT: Final = 9092
_HTTP_OFFSET: Final = 200
_PORTS: Final = 3
_HIGHEST_PORT: Final = 65535
_HOST: Final = re.compile(r"[\w.:-]+")


@dataclass(frozen=True, slots=True)
class Host:
    """One node. `port` is for clients, and the next two are for nodes."""

    node_id: int
    name: str
    port: int

    @property
    def folder(self) -> str:
        """Two nodes may share a host."""
        return self.name if self.port == _DEFAULT_PORT else f"{self.name}-{self.port}"

    @property
    def ports(self) -> Sequence[int]:
        """The ports for clients, controllers, brokers and HTTP."""
        return (*range(self.port, self.port + _PORTS), self.http_port)

    @property
    def http_port(self) -> int:
        return self.port + _HTTP_OFFSET

    def address(self, offset: int = 0) -> str:
        return host_port_text(self.name, self.port + offset)


def parse_hosts(texts: Sequence[str]) -> list[Host]:
    """Hosts, with a port if it is not 9092. InvalidInput for anything else."""
    hosts: list[Host] = []
    for number, text in enumerate(texts, start=1):
        has_port = text.rpartition(":")[2].isdecimal() and (text.count(":") == 1 or "]:" in text)
        try:
            name, port = parse_host_port(text if has_port else host_port_text(text.strip("[]"), _DEFAULT_PORT))
            if not _HOST.fullmatch(name) or not name.encode("idna"):
                raise ValueError("it has other characters than letters, digits and .-")
        except ValueError as error:
            raise InvalidInput(f"{text!r} is neither a host nor host:port ({error})") from None
        hosts.append(Host(number, name, port))
    if len({host.address() for host in hosts}) < len(hosts):
        raise InvalidInput("a host is named twice")
    check_ports(hosts)
    return hosts


def check_ports(hosts: Sequence[Host]) -> None:
    """InvalidInput unless each node has its ports to itself."""
    taken: dict[tuple[str, int], Host] = {}
    for host in hosts:
        if host.port + _HTTP_OFFSET > _HIGHEST_PORT:
            raise InvalidInput(f"{host.address()}: a node also needs the ports up to {_HTTP_OFFSET} above this one")
        for port in host.ports:
            other = taken.setdefault((host.name, port), host)
            if other is not host:
                raise InvalidInput(
                    f"{other.address()} and {host.address()} both need port {port}: a node has three ports, and one "
                    f"that is {_HTTP_OFFSET} above the first"
                )
