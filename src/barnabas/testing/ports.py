"""Chooses ports for test clusters that run side by side. No two clusters share a port, even while a node is down.

A port that is free when checked may be taken before it is bound. So a test first claims its ports by binding the UDP
ports with the same numbers, which no node uses. The system gives each UDP port to only one process, and releases it
when that process exits for any reason.
"""

from __future__ import annotations

import atexit
import contextlib
import random
import socket
from collections.abc import Iterable, Iterator

from barnabas.local.layout import CONTROLLER_OFFSET, HOST, HOST_OFFSET, HTTP_OFFSET, SERVICE_OFFSET
from barnabas.local.services import SERVICES
from barnabas.testing.errors import ClusterError

# Below the ports that systems hand out to outgoing connections, so that none of ours is taken meanwhile.
PORTS = range(10_000, 32_000)
STEP = 10
"""Base ports are multiples of this, and one claim covers this many ports."""

_until_the_end = contextlib.ExitStack()
atexit.register(_until_the_end.close)


def free_base_port(brokers: int, controllers: int, *, services: Iterable[str] = ()) -> int:
    """A base port as `claimed` gives it, reserved until this process exits."""
    return _until_the_end.enter_context(claimed(brokers, controllers, services=services))


@contextlib.contextmanager
def claimed(brokers: int, controllers: int, *, services: Iterable[str] = ()) -> Iterator[int]:
    """Reserve a base port from which every port that `barnabas dev` needs is free, until the block ends.

    Raises ClusterError if there is none.
    """
    offsets = [*range(brokers), *range(CONTROLLER_OFFSET, CONTROLLER_OFFSET + controllers)]
    offsets += [SERVICE_OFFSET - SERVICES[name].number for name in services]
    offsets += [offset + HTTP_OFFSET for offset in offsets]
    offsets += range(HOST_OFFSET, HOST_OFFSET + brokers)
    bases = range(PORTS.start, PORTS.stop, STEP)
    for base in random.sample(bases, len(bases)):
        with contextlib.ExitStack() as claims:
            if _claim([base + offset for offset in offsets], claims):
                yield base
                return
    raise ClusterError(f"no free range of ports between {PORTS.start} and {PORTS.stop}")


def _claim(ports: list[int], claims: contextlib.ExitStack) -> bool:
    for port in sorted({port - port % STEP for port in ports}):
        claim = claims.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        try:
            claim.bind((HOST, port))
        except OSError:
            return False
    return all(_is_free(port) for port in ports)


def _is_free(port: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((HOST, port))
        except OSError:
            return False
        return True
