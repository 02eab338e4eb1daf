"""The audit log of a node: to a file (`barnabas.audit.log.file`), and from brokers to a topic (`barnabas.audit.topic`).

Requests never wait for it. Lines queue in memory until the file or the topic has taken the earlier ones. If too many
are queued, lines are dropped, and a line says how many. Refusals, which anyone can cause, never take the room of acts.

A broker logs its clients' requests. A controller logs its own refusals, and the requests of clients that connect to it
directly.
"""

from __future__ import annotations

import os
import stat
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
from barnabas.client.producer.producer import SupervisedProducer
from barnabas.metadata.image import MetadataImage
from barnabas.net.transport import Network
from barnabas.protocol.api_keys import ApiKey
from barnabas.runtime.environment import Environment
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import Settings
from barnabas.server.audit.lines import (
    ACTS,
    SOMETIMES_ACTS,
    act,
    creation_on_demand,
    line,
    login_refusal,
    names_for,
    parts_of,
    refusal,
)
from barnabas.server.requests.dispatch import Handler, Request
from barnabas.server.rights import Action

if TYPE_CHECKING:
    from barnabas.server.authentication.sasl import LoginRefused
    from barnabas.server.requests.connection import Connection

log = get_logger(__name__)

Sink: TypeAlias = Callable[[Sequence[bytes]], Awaitable[None]]

FILE: Final = "barnabas.audit.log.file"
TOPIC: Final = "barnabas.audit.topic"
_MAX_LINES: Final = 10_000
_MAX_BYTES_OF_ACTS: Final = 64 << 20
_MAX_AT_ONCE: Final = 500
_PAUSE_SECONDS: Final = 1.0
_LAST_SECONDS: Final = 1.0


class Outlet:
    """The queue of lines for one destination. A slow destination does not hold up the others."""

    def __init__(self, line_of: Callable[[dict[str, Any]], bytes], most_lines: int = _MAX_LINES) -> None:
        self._line_of: Final = line_of
        self._most: Final = most_lines
        self._lines: Final[deque[tuple[bytes, bool]]] = deque()
        """Each line, and whether it belongs to an act."""
        self._bytes_of_acts = 0
        self._dropped = 0
        self._news = trio.Event()
        self.error = ""
        """Why the last write failed. Empty if it succeeded."""

    def add(self, line: bytes) -> None:
        """Queue the line, unless the queue is full."""
        if len(self._lines) >= self._most:
            self._dropped += 1
            return
        self._queue([line], is_act=False)

    def add_act(self, lines: Sequence[bytes]) -> None:
        """Queue all lines of an act, however many, unless too many earlier acts are still waiting."""
        if self._bytes_of_acts >= _MAX_BYTES_OF_ACTS:
            self._dropped += len(lines)
            return
        self._bytes_of_acts += sum(map(len, lines))
        self._queue(lines, is_act=True)

    def _queue(self, lines: Sequence[bytes], *, is_act: bool) -> None:
        if self._dropped:
            self._lines.append((self._line_of({"event": "dropped", "lines": self._dropped}), False))
            self._dropped = 0
        self._lines.extend((each, is_act) for each in lines)
        self._news.set()

    async def run(self, sink: Sink) -> None:
        """Give all lines to the sink, in order. If it fails, it gets the same lines again."""
        while True:
            await self._news.wait()
            self._news = trio.Event()
            await self.drain(sink)

    async def drain(self, sink: Sink) -> None:
        """Give the queued lines to the sink."""
        while lines := [each for each, _ in islice(self._lines, _MAX_AT_ONCE)]:
            await self.write(sink, lines)
            for _ in lines:
                written, is_act = self._lines.popleft()
                self._bytes_of_acts -= len(written) if is_act else 0

    async def write(self, sink: Sink, lines: Sequence[bytes]) -> None:
        """Try until the sink has taken the lines."""
        while True:
            try:
                await sink(lines)
            except (OSError, ClientError) as error:
                if str(error) != self.error:  # log it once, not every second
                    self.error = str(error)
                    log.error("audit log cannot be written", reason=self.error)
                await trio.sleep(_PAUSE_SECONDS)
            else:
                self.error = ""
                return


class AuditLog:
    def __init__(
        self, settings: Settings, environment: Environment, image: Callable[[], MetadataImage], *, writes_to_topic: bool
    ) -> None:
        """`settings` name the file and the topic. Controllers do not write to the topic. `image` returns the node's
        newest metadata, which has the names of topics and tokens.
        """
        self._node: Final = settings.int("node.id")
        self._environment: Final = environment
        self._image: Final = image
        self._token_secret: Final = settings.optional_str("delegation.token.secret.key")
        self._path: Final = settings.optional_str(FILE)
        self._topic: Final = settings.optional_str(TOPIC) if writes_to_topic else None
        self._to_file: Final = None if self._path is None else Outlet(self._line)
        self._to_topic: Final = None if self._topic is None else Outlet(self._line)

    def errors(self) -> list[str]:
        """For each destination that cannot be written now, its setting and the reason."""
        outlets = {FILE: self._to_file, TOPIC: self._to_topic}
        return [f"{name}: {outlet.error}" for name, outlet in outlets.items() if outlet is not None and outlet.error]

    def refused(self, request: Request[Any], action: Action) -> None:
        """Log that the sender may not perform this action."""
        self._add(refusal(request, action))

    def login_refused(self, connection: Connection, refusal: LoginRefused) -> None:
        """Log a failed login."""
        self._add(login_refusal(connection, refusal))

    def noting(self, key: ApiKey, handler: Handler) -> Handler:
        """Wrap the handler so that it logs a line for each request that changes the cluster."""
        if key not in ACTS and key not in SOMETIMES_ACTS:
            return handler
        is_act = SOMETIMES_ACTS.get(key)

        def begin(request: Request[Any]) -> Callable[[Any], None]:
            is_forwarded = request.principal is not request.connection.principal  # then the broker logs it
            if is_forwarded or (is_act is not None and not is_act(request)):
                return lambda _: None
            return self._begin_act(request)

        async def handle_soon(request: Request[Any]) -> None:
            end = begin(request)
            try:
                await cast("Any", handler)(request)
            except BaseException:  # a client that hangs up cancels the handler, but the change may still happen
                end(None)
                raise
            if request.connection.closed:
                end(None)

        def handle(request: Request[Any]) -> None:
            begin(request)
            handler(request)

        return handle_soon if iscoroutinefunction(handler) else handle

    def _begin_act(self, request: Request[Any]) -> Callable[[Any], None]:
        """Log the act when it is answered. Returns a function that logs it without a response. It is logged once."""
        names, is_logged = names_for(request.body, self._image(), self._token_secret), False

        def end(response: Any) -> None:
            nonlocal is_logged
            if is_logged:
                return
            is_logged = True
            self._add_act(act(request, response, names or names_for(request.body, self._image(), self._token_secret)))

        request.amend(end)
        return end

    def created_on_demand(self, user: str, host: str, client: str | None, body: Any, answer: Any) -> None:
        """Log the CreateTopics that the broker sent for a client. `answer` is None if there was none."""
        self._add_act(creation_on_demand(user, host, client, body, answer))

    def _add_act(self, event: dict[str, Any]) -> None:
        lines = [self._line(part) for part in parts_of(event)]
        for outlet in (self._to_file, self._to_topic):
            if outlet is not None:
                outlet.add_act(lines)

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
                await self._to_file.write(write, [])  # report a wrong path at startup, not at the first refusal
                await self._to_file.run(write)
            finally:
                with trio.move_on_after(_LAST_SECONDS, shield=True):
                    await self._to_file.drain(write)

    async def write_topic(self, address: str, network: Network) -> None:
        """Write to the topic. `network` reaches the inter-broker listener at this address."""
        topic, outlet = self._topic, self._to_topic
        if topic is None or outlet is None:
            return
        async with (
            Cluster(address, client_id="audit", network=network) as cluster,
            SupervisedProducer(cluster) as producer,
        ):

            async def send(lines: Sequence[bytes]) -> None:
                for receipt in [await producer.send_soon(topic, each.rstrip()) for each in lines]:
                    await receipt.wait()

            await outlet.run(send)


def _append(path: Path, data: bytes) -> None:
    """The file is opened each time, so that other programs may rename it. Access that an operator gave to a group
    stays, unless everyone can read the file.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(path, "ab", opener=partial(os.open, mode=0o600)) as file:
        found = os.fstat(file.fileno())
        is_own_file = stat.S_ISREG(found.st_mode) and not path.is_symlink()  # not /dev/stdout
        if is_own_file and found.st_mode & stat.S_IROTH and found.st_uid == os.geteuid():
            os.fchmod(file.fileno(), 0o600)
        file.write(data)
