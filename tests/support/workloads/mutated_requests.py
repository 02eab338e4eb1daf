"""Sends requests that are well-formed and make no sense, and some whose bytes are damaged, as fast as a server takes
them.
"""

from __future__ import annotations

import contextlib
import socket
import struct
from collections.abc import Callable, Iterator, Sequence
from random import Random
from typing import Any, Final, cast

from barnabas.protocol import framing
from barnabas.protocol.api_keys import API_VERSIONS, ApiKey
from barnabas.protocol.errors import LocalProtocolError
from barnabas.protocol.messages import request_class
from barnabas.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from barnabas.protocol.messages.sasl_handshake import SaslHandshakeRequest
from barnabas.server.requests.apis import APIS
from tests.support.client.nonsense_answers import Twister, filled

_AT_ONCE: Final = 10
_TIMEOUT: Final = 0.02
"""Seconds to wait for answers. Some requests get none, or wait for others."""
_CORRUPT: Final = 0.1
_DIFFERENT: Final = 1000
"""So many requests are made up, and sent again and again, because that takes longer than to answer them."""
_CONNECTING: Final = (ApiKey.ALTER_MIRROR_LINK, ApiKey.CHECK_MIRROR_SOURCE)
"""A broker would connect to whatever address the nonsense names. The simulation sends these."""
BY_BROKERS: Final = [key for key, served in APIS.items() if served.broker is not None and key not in _CONNECTING]
BY_CONTROLLERS: Final = [
    key for key, served in APIS.items() if served.controller is not None and key not in _CONNECTING
]


def nonsense(rng: Random, keys: Sequence[ApiKey] = BY_BROKERS) -> bytes:
    """A frame with a request that makes no sense, to one of these APIs."""
    while True:
        key = rng.choice(keys)
        versions = API_VERSIONS[key]
        version = rng.randint(versions.min, versions.max_stable)
        message = filled(request_class(key))
        Twister(rng, rng.choice((0.0, 0.1, 0.4))).twist(message, version)
        with contextlib.suppress(LocalProtocolError, TypeError, ValueError, struct.error):  # not in this version
            return encoded(message, version)


def damaged(frame: bytes, rng: Random) -> bytes:
    """Now and then one byte is another."""
    if rng.random() >= _CORRUPT:
        return frame
    place = rng.randrange(4, len(frame))
    return frame[:place] + rng.randbytes(1) + frame[place + 1 :]


def encoded(message: Any, version: int) -> bytes:
    return b"".join(cast("list[bytes]", framing.encode_request(1, "mutated", message, version)))


def logs_in(user: str, password: str) -> Iterator[bytes]:
    """The requests with which a connection begins."""
    yield encoded(SaslHandshakeRequest(mechanism="PLAIN"), 1)
    yield encoded(SaslAuthenticateRequest(auth_bytes=f"\0{user}\0{password}".encode()), 2)


def send_mutated(
    connect: Callable[[], socket.socket],
    first: list[bytes],
    count: int,
    rng: Random,
    keys: Sequence[ApiKey] = BY_BROKERS,
) -> int:
    """Send so many requests over many connections, each of which begins with `first`. Returns the number of
    connections.
    """
    connections, frames = 0, [nonsense(rng, keys) for _ in range(min(count, _DIFFERENT))]
    while count > 0:
        connections += 1
        with contextlib.suppress(OSError), connect() as connection:
            for frame in first:
                connection.sendall(frame)
                connection.recv(65536)
            connection.settimeout(_TIMEOUT)
            while count > 0:
                requests = [damaged(rng.choice(frames), rng) for _ in range(min(_AT_ONCE, count))]
                count -= len(requests)
                connection.sendall(b"".join(requests))
                with contextlib.suppress(TimeoutError):
                    while connection.recv(65536):
                        pass
                    break
    return connections
