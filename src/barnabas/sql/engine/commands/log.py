"""Reads the command topic into the state, and appends to it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Final

import trio

from barnabas.client.background import Background
from barnabas.client.cluster import Cluster
from barnabas.runtime.logging import get_logger
from barnabas.service.changes import Changes
from barnabas.service.topic_log import CompactedTopic, Log, MemoryLog, TopicLog
from barnabas.service.witness import Witness
from barnabas.sql.engine.commands.records import SECRET_KEY, Command, decode, encode
from barnabas.sql.engine.commands.state import State
from barnabas.sql.engine.refusals import unavailable
from barnabas.sql.engine.settings import EngineSettings
from barnabas.sql.errors import SqlError

log = get_logger(__name__)


class CommandLog:
    """Start `follow` first. `prefix` begins the names of all that the service keeps in the cluster for itself."""

    def __init__(self, settings: EngineSettings, cluster: Cluster, prefix: str) -> None:
        self.prefix: Final = prefix
        self.topic: Final = f"{prefix}_command_topic"
        topic = CompactedTopic(self.topic, 1, settings.properties["ksql.internal.topic.replicas"], {})
        self._log: Final[Log] = TopicLog(cluster, topic, self.topic) if settings.is_server else MemoryLog()
        self._witness: Final = Witness(cluster, self.topic)
        self._timeout_seconds: Final[float] = settings.properties["ksql.server.command.response.timeout.ms"]
        self.state: Final = State()
        self.changes: Final = Changes()
        self.planning: Final = trio.StrictFIFOLock()
        """Keeps this server's statements from overtaking each other, which would only waste their planning."""

    async def follow(self, task_status: trio.TaskStatus[None]) -> None:
        """Reports its start when the state is up to date."""
        async with Background() as nursery:
            if isinstance(self._log, TopicLog):
                await nursery.start(self._witness.watch)
                self._log.after_commit = self._witness.record
            await self._log.follow(self._replay, task_status)

    async def catch_up(self) -> None:
        """Replay all that any server has written by now. Raises ClientError."""
        await self._log.catch_up()

    async def wait_for(self, number: int) -> None:
        """Until the command with this number is replayed. Raises Refused."""
        with self.in_time(f"This server has not seen the command {number}"):
            await self.changes.until(lambda: self.state.next_number > number)

    async def secret(self, proposal: bytes) -> str:
        """The first server's proposal stays for good."""
        await self._log.append_decided(lambda: [] if self.state.secret else [(SECRET_KEY, proposal)])
        assert self.state.secret is not None
        return self.state.secret

    async def append(self, command: Command) -> bool:
        """False if another command has taken its number, so that it was planned on an old catalog."""
        state, record = self.state, encode(command)
        try:
            decode(record[1])
        except ValueError as error:
            raise SqlError(f"The statement's plan cannot be stored: {error}.") from None

        def decide() -> Sequence[tuple[bytes, bytes]]:
            self.check_intact()
            return [record] if state.next_number == command.number else []

        with self.in_time("The statement may still take effect, but the command topic has not confirmed it"):
            await self._log.append_decided(decide)
        self.check_intact()
        return state.tokens[command.number] == command.token

    def check_intact(self) -> None:
        """Raises Refused."""
        if self.state.corruption:
            raise unavailable(
                f"This server changes nothing, because it cannot follow {self.topic}. {self.state.corruption}"
            )

    @contextmanager
    def in_time(self, trouble: str) -> Iterator[None]:
        """Raises Refused if the block takes too long."""
        with trio.move_on_after(self._timeout_seconds) as scope:
            yield
        if scope.cancelled_caught:
            raise unavailable(f"{trouble} within {self._timeout_seconds:g} s.")

    def _replay(self, key: bytes | None, value: bytes | None, offset: int) -> None:
        was_intact = not self.state.corruption
        self.state.replay(key, value, offset)
        if was_intact and self.state.corruption:
            log.error("the command topic cannot be followed", topic=self.topic, reason=self.state.corruption)
        self.changes.announce()
