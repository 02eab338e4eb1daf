"""Reads `_schemas` into the registry's state: as records come, and up to the end when a decision needs that.

Only committed records count. A corrupt batch stops the registry. A whole record that makes no sense is skipped.
"""

from __future__ import annotations

from typing import Final

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.errors import UnreadableRecords
from barnabas.registry.records import UnreadableRecord, decode, ids_in
from barnabas.registry.settings import SKIP_CORRUPTION
from barnabas.registry.state import State
from barnabas.runtime.logging import get_logger
from barnabas.service.topic_log import Follower

log = get_logger(__name__)


class LogReader(Follower):
    """Start `run` before using the other methods."""

    def __init__(
        self,
        cluster: Cluster,
        topic: str,
        state: State,
        skips_corruption_before: int = 0,
        group: str = "schema-registry",
    ) -> None:
        super().__init__(cluster, topic, group)
        self.state: Final = state
        self._skips_corruption_before: Final = skips_corruption_before
        self.skipped = 0
        """The number of times that unreadable data was skipped."""

    async def run(self, task_status: trio.TaskStatus[None]) -> None:
        await self.follow(self._apply, task_status)

    def _apply(self, key: bytes | None, value: bytes | None, offset: int) -> None:
        try:
            if (found := decode(key, value)) is not None:
                self.state.replay(found)
        except UnreadableRecord as error:
            self._skip(offset, error)
            self.state.replay(ids_in(key, value))

    def _corrupt(self, error: UnreadableRecords) -> None:
        """Skip one offset. Corruption covers a whole batch, so this may be needed several times."""
        if self.next >= self._skips_corruption_before:
            raise UnreadableRecords(f"{error}. To give up the schema at offset {self.next}, see {SKIP_CORRUPTION}")
        self._skip(self.next, error)
        self.positions[self.topic, 0] += 1
        self._progress.announce()

    def _skip(self, offset: int, error: Exception) -> None:
        self.skipped += 1
        self.state.lose()
        log.warning("record skipped", topic=self.topic, offset=offset, reason=str(error))
