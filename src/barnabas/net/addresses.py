"""Reads and writes addresses as `host:port`, with IPv6 hosts in brackets."""

from __future__ import annotations

import ipaddress
import re
from typing import Final

_HOST_PORT: Final = re.compile(r"(?:\[([0-9a-fA-F:%.]+)\]|([^\[\]/:\s]*)):(\d{1,5})", re.ASCII)


def parse_host_port(text: str) -> tuple[str, int]:
    """Split `host:port` or `[host]:port` into host ("" if omitted) and port. ValueError for anything else."""
    match = _HOST_PORT.fullmatch(text.strip())
    if match is None or int(match.group(3)) > 65535:
        raise ValueError(f"{text!r} is not host:port")
    return match.group(1) or match.group(2), int(match.group(3))


def host_port_text(host: str, port: int) -> str:
    """The opposite of `parse_host_port`."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def host_of(peer: str) -> str:
    """The host of a transport's `peer`, without brackets."""
    return peer.rpartition(":")[0].strip("[]")


def is_loopback(host: str) -> bool:
    """Whether only programs on the same machine reach this address."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
