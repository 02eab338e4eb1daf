"""Fetches the URLs that OAUTHBEARER logins need: the token endpoint, and the keys that signed the tokens.

As in Apache Kafka, a URL in a setting is fetched only if the user who starts the program has allowed it. So settings
from elsewhere cannot make a program talk to any server that it reaches:

    KAFKA_OPTS="-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=https://id.example/token,https://id.example/keys"
"""

from __future__ import annotations

import os
import time
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final
from urllib.parse import unquote, urlsplit

import trio

from barnabas.client.authentication.kafka_opts import as_option, system_property

if TYPE_CHECKING:
    import ssl

ALLOWED: Final = "org.apache.kafka.sasl.oauthbearer.allowed.urls"

_SECONDS: Final = 10.0
_MOST_BYTES: Final = 1 << 20
_PIECE: Final = 1 << 16


@dataclass(frozen=True, slots=True)
class Timeouts:
    """The seconds for connecting, and for the answer. Without them, both together may take ten."""

    connect: float | None = None
    read: float | None = None

    @property
    def total(self) -> float:
        if self.connect is None and self.read is None:
            return _SECONDS
        return (self.connect or _SECONDS) + (self.read or _SECONDS)


def check_address(address: str, environment: Mapping[str, str] = os.environ) -> None:
    """Raise ValueError with the reason if this address may not be fetched."""
    scheme = urlsplit(address).scheme
    if scheme not in ("http", "https", "file"):
        raise ValueError(f"{address} begins neither with https:// nor with http:// or file://")
    allowed = (system_property(ALLOWED, environment) or "").split(",")
    if address not in map(str.strip, allowed):
        raise ValueError(f"{address} is not allowed: start the program with {as_option(ALLOWED, address)}")


async def fetch(
    address: str,
    *,
    body: bytes | None = None,
    headers: Mapping[str, str] | None = None,
    tls: ssl.SSLContext | None = None,
    timeouts: Timeouts | None = None,
) -> bytes:
    """The content of an address. With a body it is a POST. OSError has the reason if there is no good answer.

    Redirects are not followed, because they could lead to addresses that are not allowed.
    """
    timeouts = timeouts or Timeouts()
    work = partial(_fetch, address, body, headers or {}, tls, timeouts)
    with trio.move_on_after(timeouts.total):
        return await trio.to_thread.run_sync(work, abandon_on_cancel=True)
    raise TimeoutError(f"{address}: no answer in {timeouts.total:g} s")


def _fetch(
    address: str, body: bytes | None, headers: Mapping[str, str], tls: ssl.SSLContext | None, timeouts: Timeouts
) -> bytes:
    from http.client import HTTPConnection, HTTPException, HTTPSConnection  # slow to import, and rarely needed

    parts = urlsplit(address)
    if parts.scheme == "file":
        return Path(unquote(parts.path)).read_bytes()
    host, end = parts.hostname or "", time.monotonic() + timeouts.total
    connection: HTTPConnection
    if parts.scheme == "https":
        from barnabas.client.tls.contexts import client_context

        context = tls or client_context({})
        connection = HTTPSConnection(host, parts.port, timeout=timeouts.connect or _SECONDS, context=context)
    else:
        connection = HTTPConnection(host, parts.port, timeout=timeouts.connect or _SECONDS)
    try:
        connection.connect()
        connection.sock.settimeout(timeouts.read or _SECONDS)
        target = f"{parts.path or '/'}{'?' if parts.query else ''}{parts.query}"
        connection.request("GET" if body is None else "POST", target, body, dict(headers))
        with connection.getresponse() as answer:
            if answer.status != 200:
                raise OSError(f"{address}: answers {answer.status} {answer.reason}")
            content = bytearray()
            while piece := answer.read1(_PIECE):
                content += piece
                if len(content) > _MOST_BYTES or time.monotonic() > end:
                    raise OSError(f"{address}: the answer is too long or too slow")
            return bytes(content)
    except HTTPException as error:
        raise OSError(f"{address}: no HTTP: {error!r}") from None
    except OSError as error:
        text = str(error)
        raise OSError(text if address in text else f"{address}: {error.strerror or text}") from None
    finally:
        connection.close()
