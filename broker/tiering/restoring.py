"""Starts the replicas of a restored topic from the remote manifests that `barnabas tier restore` writes.

Such replicas neither lead nor follow (`metadata/restored_topics.py`). Each one waits for the head in its own folder,
and becomes an empty log at that head's end. So all replicas are equal when the topic opens, and none knows a producer
or an open transaction of the old cluster.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

import trio

from barnabas.backoff import ExponentialBackoff
from barnabas.broker.tiering.continuing import going_on_from
from barnabas.broker.tiering.remote_log import REMOTE_ERRORS
from barnabas.metadata.records import ResourceType
from barnabas.metadata.restored_topics import RESTORE_SOURCE
from barnabas.runtime.logging import get_logger
from barnabas.storage.producers.state import ProducerStates

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.tiering.tiering import Tiering
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage

log = get_logger(__name__)

_FIRST_PAUSE: Final = 0.1
_LONGEST_PAUSE: Final = 2.0


class Restoring:
    """A task runs for each such topic."""

    def __init__(self, context: BrokerContext, tiering: Tiering) -> None:
        self._context: Final = context
        self._tiering: Final = tiering
        self._topics: Final[set[str]] = set()
        self._ready: set[Partition] = set()
        self._errors: dict[Partition, str] = {}
        context.on_serving(lambda: self._check(topic.name for topic in context.image().topics))
        context.on_delta(self._apply)

    def is_waiting(self, partition: Partition) -> bool:
        """Whether the replica does not go on from its head yet."""
        return partition.is_being_restored and partition not in self._ready

    def error_of(self, partition: Partition) -> str | None:
        """Why the last attempt to read the replica's head failed."""
        return self._errors.get(partition)

    def _apply(self, delta: MetadataDelta, _: MetadataImage) -> None:
        if delta.configs:
            self._check(sorted(name for kind, name in delta.configs.changed if kind == ResourceType.TOPIC))

    def _check(self, topics: Iterable[str]) -> None:
        for topic in topics:
            if self._is_restored(topic) and topic not in self._topics:
                self._topics.add(topic)
                self._context.spawn(self._run, topic)

    def _is_restored(self, topic: str) -> bool:
        return RESTORE_SOURCE in self._context.image().configs.of_topic(topic)

    async def _run(self, topic: str) -> None:
        """The command writes the heads in order, so each round ends at the first one that is missing."""
        backoff = ExponentialBackoff(_FIRST_PAUSE, _LONGEST_PAUSE)
        while self._is_restored(topic):
            for _, partition in sorted(self._context.replicas.by_name.get(topic, {}).items()):
                if self.is_waiting(partition) and not partition.error:
                    if not await self._try(partition):
                        break
                    backoff.reset()
            await trio.sleep(backoff.next())
        self._topics.remove(topic)
        self._ready = {each for each in self._ready if each.topic != topic}
        self._errors = {each: error for each, error in self._errors.items() if each.topic != topic}

    async def _try(self, partition: Partition) -> bool:
        """Returns whether the head is there."""
        try:
            head = await self._tiering.remote_log(partition).read_head()
        except REMOTE_ERRORS as error:
            if partition not in self._errors:
                log.warning(
                    "cannot read a restored head", topic=partition.topic, partition=partition.index, reason=str(error)
                )
            self._errors[partition] = str(error)
            return False
        self._errors.pop(partition, None)
        if not head.restored_from:
            return False
        if partition.error or not partition.is_being_restored:
            return True
        replicas = self._context.replicas
        rewind = going_on_from(partition, head.log, ProducerStates(head.log.end), replicas.wall_clock_ms())
        is_needed = not partition.log.size and partition.log.log_end_offset <= head.log.end
        if not is_needed or await replicas.rewinds.run(partition, rewind):
            self._ready.add(partition)
        return True
