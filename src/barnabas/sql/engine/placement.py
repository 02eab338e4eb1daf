"""Finds the partitioner that has filled a topic, so that an inserted row joins the other records of its key."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import BrokerError
from barnabas.client.metadata import TopicView
from barnabas.client.partitioner import BY_NAME, DEFAULT
from barnabas.protocol.errors import ErrorCode

_KNOWN: Final = (DEFAULT, "consistent_random", "fnv1a_random")
_PARTITIONS, _OFFSETS = 16, 50
_REMEMBERED_SECONDS: Final = 60.0


class Placement:
    """It reads with the engine's permissions, because a user who may write need not be allowed to read."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster: Final = cluster
        self._found: dict[tuple[str, bytes, int], tuple[float, list[str]]] = {}

    async def partitioner(self, topic: str, partners: Iterable[str]) -> str | None:
        """None if no known one fits. If several do, the topics that it is joined with decide. Raises ClientError."""
        names = await self._fitting(topic)
        for partner in partners:
            if len(names) > 1:
                names = [name for name in await self._fitting(partner) if name in names] or names
        return names[0] if names else None

    async def _fitting(self, topic: str) -> list[str]:
        view, now = (await self._cluster.refresh([topic])).topics[topic], trio.current_time()
        count = len(view.partitions)
        self._found = {key: it for key, it in self._found.items() if it[0] > now}
        if found := self._found.get((topic, view.topic_id, count)):
            return found[1]
        try:
            keys = await self._newest_keys(view) if count > 1 else set()
        except BrokerError as error:
            if error.code != ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                raise
            return [DEFAULT]  # no query of this engine can read it either
        names = [name for name in _KNOWN if all(BY_NAME[name](topic, key, count) == at for key, at in keys)]
        if len(names) <= 1:
            self._found[topic, view.topic_id, count] = now + _REMEMBERED_SECONDS, names
        return names

    async def _newest_keys(self, view: TopicView) -> set[tuple[bytes, int]]:
        partitions = [(view.name, number) for number, it in view.partitions.items() if it.leader >= 0]
        keys = set[tuple[bytes, int]]()
        async with Consumer[bytes | None, bytes | None](
            self._cluster, isolation_level="read_uncommitted", tracing=False
        ) as consumer:
            firsts = await consumer.offsets(dict.fromkeys(partitions, "earliest"))
            ends = await consumer.offsets(dict.fromkeys(partitions, "latest"))
            if filled := [at for at in partitions if firsts[at] < ends[at]][:_PARTITIONS]:
                await consumer.assign({at: max(firsts[at], ends[at] - _OFFSETS) for at in filled}, stop_at_end=True)
                async for records in consumer.columns():
                    keys.update((key, records.partition) for key in records.keys if key)
        return keys
