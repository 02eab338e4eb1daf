"""Creates the repartition and changelog topics of streams groups, in the name of the member that needs them.

Every heartbeat of every member asks for them until they exist. So a topic is sent to the controller only once at a
time, and after a failure only when some time has passed. In between, the members are told why it failed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from barnabas.broker.channels.forwarding import Origin
    from barnabas.broker.topics.auto_creation import AutoTopicCreation
    from barnabas.protocol.messages.create_topics import CreateTopicsRequest

_PARTITIONS_AT_ONCE: Final = 2_000
"""The controller limits the records of one request. The next heartbeat asks for the rest."""
_REASON_LENGTH: Final = 500


class StreamsTopicCreation:
    """`spawn` runs an async function in the background, and `clock` returns seconds."""

    def __init__(self, creation: AutoTopicCreation, spawn: Callable[..., None], clock: Callable[[], float]) -> None:
        self._creation: Final = creation
        self._spawn: Final = spawn
        self._clock: Final = clock
        self._under_way: Final[set[str]] = set()
        self._failures: dict[str, tuple[float, str]] = {}
        """By topic: the time of the next attempt, and the reason."""

    def start(
        self, topics: Iterable[CreateTopicsRequest.CreatableTopic], origin: Origin, retry_seconds: float
    ) -> list[tuple[str, str]]:
        """Start to create these topics. Returns those that have failed lately, each with the reason."""
        now = self._clock()
        self._failures = {name: failure for name, failure in self._failures.items() if failure[0] > now}
        failed: list[tuple[str, str]] = []
        new: list[CreateTopicsRequest.CreatableTopic] = []
        partitions = 0
        for topic in topics:
            if topic.name in self._failures:
                failed.append((topic.name, self._failures[topic.name][1]))
            elif topic.name not in self._under_way:
                partitions += topic.num_partitions
                if not new or partitions <= _PARTITIONS_AT_ONCE:
                    new.append(topic)
        if new:
            self._under_way.update(topic.name for topic in new)
            self._spawn(self._create, new, origin, retry_seconds)
        return failed

    async def _create(
        self, topics: list[CreateTopicsRequest.CreatableTopic], origin: Origin, retry_seconds: float
    ) -> None:
        try:
            for name, reason in (await self._creation.send(topics, origin)).items():
                self._failures[name] = self._clock() + retry_seconds, reason[:_REASON_LENGTH]
        finally:
            self._under_way.difference_update(topic.name for topic in topics)
