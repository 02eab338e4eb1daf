"""Hosts on one machine: network namespaces at one switch, and what goes wrong between them.

It needs root, `ip` and `nft` (Debian's packages iproute2 and nftables). The network has no way out. Outside of the
namespaces only `/etc/netns` changes. Its files are the `/etc/hosts` of the hosts, and are removed at the end.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path
from types import TracebackType
from typing import Final

_PROGRAMS: Final = {"ip": "iproute2", "nft": "nftables"}
_NETWORK: Final = "10.78.0"
_FILES: Final = Path("/etc/netns")


def missing() -> str | None:
    """The reason why this machine can have no such hosts, or None."""
    if os.geteuid() != 0:
        return "network namespaces need root"
    for program, package in _PROGRAMS.items():
        if shutil.which(program) is None:
            return f"{program} is missing (Debian's package {package})"
    name = f"barnabas-{os.getpid()}-probe"
    probe = subprocess.run([_path("ip"), "netns", "add", name], capture_output=True, text=True)
    if probe.returncode:
        return f"no network namespace can be made: {probe.stderr.strip()}"
    _ip("netns", "delete", name)
    return None


class Host:
    """One of a network's hosts. The others know it by its name."""

    def __init__(self, network: Network, name: str, number: int) -> None:
        self.name: Final = name
        self.address = f"{_NETWORK}.{number}"
        self._network: Final = network
        self._port: Final = f"port{number}"
        """Its port at the switch."""
        self._namespace: Final = f"{network.name}-{number}"

    @property
    def prefix(self) -> list[str]:
        """The words before a command that runs it on this host."""
        return [_path("ip"), "netns", "exec", self._namespace]

    def vanish(self) -> None:
        """Nothing reaches it or comes from it. Its connections do not hear of that."""
        _ip("-n", self._network.name, "link", "set", self._port, "down")

    def return_to_network(self) -> None:
        _ip("-n", self._network.name, "link", "set", self._port, "up")

    def move_to(self, number: int) -> None:
        """Give it another address, and tell everybody."""
        _ip("-n", self._namespace, "address", "flush", "dev", "eth0")
        self.address = f"{_NETWORK}.{number}"
        _ip("-n", self._namespace, "address", "add", f"{self.address}/24", "dev", "eth0")
        self._network.tell_names()

    def ignore(self, others: Iterable[Host]) -> None:
        """Packets from these hosts get lost. Those to them arrive."""
        self._drop(f"ip saddr {{ {', '.join(other.address for other in others)} }} drop")

    def lose(self, percent: int) -> None:
        """So many of the packets to this host get lost."""
        self._drop(f"iifname eth0 numgen random mod 100 < {percent} drop")

    def _drop(self, rule: str) -> None:
        chain = "add chain ip faults input { type filter hook input priority 0; }"
        self._nft(f"add table ip faults; {chain}; add rule ip faults input {rule}")

    def hear_everything(self) -> None:
        """The end of `ignore` and `lose`."""
        self._nft("delete table ip faults")

    def _nft(self, text: str) -> None:
        subprocess.run([*self.prefix, _path("nft"), text], check=True)

    def make(self) -> None:
        """Called by the network."""
        switch, own = self._network.name, self._namespace
        _ip("netns", "add", own)
        _ip("-n", switch, "link", "add", self._port, "type", "veth", "peer", "name", "eth0", "netns", own)
        _ip("-n", switch, "link", "set", self._port, "master", "switch", "up")
        _ip("-n", own, "address", "add", f"{self.address}/24", "dev", "eth0")
        for device in ("lo", "eth0"):
            _ip("-n", own, "link", "set", device, "up")
        self._names.parent.mkdir(parents=True)

    def remove(self) -> None:
        """Called by the network."""
        subprocess.run([_path("ip"), "netns", "delete", self._namespace], capture_output=True)
        shutil.rmtree(self._names.parent, ignore_errors=True)

    def learn_names(self, text: str) -> None:
        """The content of its `/etc/hosts`. Running programs see it too, because it is the same file."""
        self._names.write_text(text)

    @property
    def _names(self) -> Path:
        return _FILES / self._namespace / "hosts"


class Network:
    """A context manager with a host for each name. Nothing may run on the hosts when it ends."""

    def __init__(self, *names: str) -> None:
        self.name: Final = f"barnabas-{os.getpid()}"
        """That of the namespace with the switch."""
        self.hosts: Final = {name: Host(self, name, number) for number, name in enumerate(names, 1)}

    def __enter__(self) -> Network:
        try:
            _ip("netns", "add", self.name)
            _ip("-n", self.name, "link", "add", "switch", "type", "bridge")
            _ip("-n", self.name, "link", "set", "switch", "up")
            for host in self.hosts.values():
                host.make()
            self.tell_names()
        except BaseException:
            self._remove()
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None) -> None:
        self._remove()

    def _remove(self) -> None:
        for host in self.hosts.values():
            host.remove()
        subprocess.run([_path("ip"), "netns", "delete", self.name], capture_output=True)
        if _FILES.is_dir() and not any(_FILES.iterdir()):
            _FILES.rmdir()

    def tell_names(self) -> None:
        """All hosts know the addresses of all."""
        lines = ["127.0.0.1 localhost", *(f"{host.address} {host.name}" for host in self.hosts.values())]
        for host in self.hosts.values():
            host.learn_names("\n".join(lines) + "\n")


def _path(program: str) -> str:
    found = shutil.which(program)
    assert found is not None, program
    return found


def _ip(*words: str) -> None:
    subprocess.run([_path("ip"), *words], check=True)
