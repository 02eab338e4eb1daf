"""The audit log of a node: to a file (`barnabas.audit.log.file`), and from brokers to a topic (`barnabas.audit.topic`).

Requests never wait for it. Lines queue in memory until the file or the topic has taken the earlier ones. If too many
are queued, lines are dropped, and a line says how many. A broker logs its clients' requests. A controller logs its own
refusals, and the requests of clients that connect to it directly.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from inspect import iscoroutinefunction
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeAlias, cast

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.errors import ClientError
from barnabas.client.producer import Producer
from barnabas.net.transport import Network
from barnabas.protocol.api_keys import ApiKey
from barnabas.server.audit_lines import ACTS, act, line, login_refusal, refusal
from barnabas.server.dispatch import Handler, Request
from barnabas.server.environment import Environment
from barnabas.server.logging import get_logger
from barnabas.server.rights import Action
from barnabas.server.settings import Settings

if TYPE_CHECKING:
    from barnabas.server.connection import Connection
    from barnabas.server.sasl import LoginRefused

log = get_logger(__name__)

Sink: TypeAlias = Callable[[Sequence[bytes]], Awaitable[None]]

FILE: Final = "barnabas.audit.log.file"
TOPIC: Final = "barnabas.audit.topic"
_MOST_LINES: Final = 10_000
_MOST_AT_ONCE: Final = 500
_PAUSE_SECONDS: Final = 1.0


class Outlet:
    """The queue of lines for one destination. A slow destination does not hold up the others."""

    def __init__(self, line_of: Callable[[dict[str, Any]], bytes], most_lines: int = _MOST_LINES) -> None:
        self._line_of: Final = line_of
        self._most: Final = most_lines
        self._lines: Final[deque[bytes]] = deque()
        self._dropped = 0
        self._news = trio.Event()

    def add(self, line: bytes) -> None:
        """Queue the line, unless the queue is full."""
        if len(self._lines) >= self._most:
            self._dropped += 1
            return
        if self._dropped:
            self._lines.append(self._line_of({"event": "dropped", "lines": self._dropped}))
            self._dropped = 0
        self._lines.append(line)
        self._news.set()

    async def run(self, sink: Sink) -> None:
        """Give all lines to the sink, in order. If it fails, it gets the same lines again."""
        trouble = ""
        while True:
            await self._news.wait()
            self._news = trio.Event()
            while lines := [*islice(self._lines, _MOST_AT_ONCE)]:
                try:
                    await sink(lines)
                except (OSError, ClientError) as error:
                    if str(error) != trouble:  # log it once, not every second
                        trouble = str(error)
                        log.error("audit log cannot be written", reason=trouble)
                    await trio.sleep(_PAUSE_SECONDS)
                else:
                    trouble = ""
                    for _ in lines:
                        self._lines.popleft()


class AuditLog:
    """See the module's text."""

    def __init__(self, settings: Settings, environment: Environment, *, writes_to_topic: bool) -> None:
        """`settings` name the file and the topic. Controllers do not write to the topic."""
        self._node: Final = settings.int("node.id")
        self._environment: Final = environment
        self._path: Final = settings.optional_str(FILE)
        self._topic: Final = settings.optional_str(TOPIC) if writes_to_topic else None
        self._to_file: Final = None if self._path is None else Outlet(self._line)
        self._to_topic: Final = None if self._topic is None else Outlet(self._line)

    def refused(self, request: Request[Any], action: Action) -> None:
        """Log that the sender may not perform this action."""
        self._add(refusal(request, action))

    def login_refused(self, connection: Connection, refusal: LoginRefused) -> None:
        """Log a failed login."""
        self._add(login_refusal(connection, refusal))

    def noting(self, key: ApiKey, handler: Handler) -> Handler:
        """Wrap the handler so that it logs a line for each request that changes the cluster."""
        if key not in ACTS:
            return handler

        def note(request: Request[Any]) -> None:
            if request.principal is request.connection.principal:  # otherwise the forwarding broker logs it
                request.amend(lambda answer: self._add(act(request, answer)))

        async def handle_soon(request: Request[Any]) -> None:
            note(request)
            await cast("Any", handler)(request)

        def handle(request: Request[Any]) -> None:
            note(request)
            handler(request)

        return handle_soon if iscoroutinefunction(handler) else handle

    def _line(self, fields: dict[str, Any]) -> bytes:
        return line(fields, self._node, self._environment.clock_ms())

    def _add(self, fields: dict[str, Any]) -> None:
        new = self._line(fields)
        for outlet in (self._to_file, self._to_topic):
            if outlet is not None:
                outlet.add(new)

    async def write_file(self) -> None:
        """Write to the file for as long as the node runs."""
        if self._to_file is not None and self._path is not None:
            path = Path(self._path)

            async def write(lines: Sequence[bytes]) -> None:
                await self._environment.threads(partial(_append, path, b"".join(lines)))

            try:
                await write([])  # report a wrong path at startup, not at the first refusal
            except OSError as error:
                log.error("audit log cannot be written", reason=str(error))
            await self._to_file.run(write)

    async def write_topic(self, address: str, network: Network) -> None:
        """Write to the topic. `network` reaches the inter-broker listener at this address."""
        topic, outlet = self._topic, self._to_topic
        if topic is None or outlet is None:
            return
        async with Cluster(address, client_id="audit", network=network) as cluster, Producer(cluster) as producer:

            async def send(lines: Sequence[bytes]) -> None:
                for receipt in [await producer.send_soon(topic, each.rstrip()) for each in lines]:
                    await receipt.wait()

            await outlet.run(send)


def _append(path: Path, data: bytes) -> None:
    """The file is opened each time, so that other programs may rename it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("ab") as file:
        file.write(data)
