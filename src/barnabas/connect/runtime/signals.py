"""Reads a source's signal topic. The source stores the topic's offsets together with the signals' effects."""

from __future__ import annotations

from typing import Final

import trio

from barnabas.client.admin.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.consumer.consumer import Start
from barnabas.client.errors import BrokerError, ClientError
from barnabas.connect.api import TopicPartition
from barnabas.connect.api.signals import Inbox, Posted
from barnabas.connect.runtime.attempt import Attempt
from barnabas.connect.runtime.plan import SignalTopic
from barnabas.runtime.logging import get_logger

_MAX_WAITING: Final = 100

_log: Final = get_logger(__name__)


class SignalReader:
    def __init__(self, attempt: Attempt, topic: SignalTopic, inbox: Inbox) -> None:
        self._attempt: Final = attempt
        self._topic: Final = topic
        self._inbox: Final = inbox
        self._next: Final = dict(inbox.starts)
        self._interval: Final = max(topic.settings.signal_poll_interval_ms / 1000, 0.1)
        self._trouble = ""

    async def run(self) -> None:
        """Changes keep flowing while the topic cannot be read."""
        while True:
            try:
                async with self._attempt.cluster(self._topic.consumer, "signals") as cluster:
                    await self._follow(cluster)
            except ClientError as error:
                if str(error) != self._trouble:
                    self._attempt.warn("the signal topic cannot be read", error, topic=self._topic.name)
                self._trouble = str(error)
                await trio.sleep(self._interval)

    async def _follow(self, cluster: Cluster) -> None:
        """Until the topic grows, or is created anew."""
        names = await self._partitions(cluster)
        committed = await Admin(cluster).group_offsets(self._topic.settings.signal_kafka_group_id)
        known = {partition: each.offset for partition, each in committed.items()}
        known |= {partition: self._next[name] for partition, name in names.items() if name in self._next}
        starts: dict[TopicPartition, Start] = dict.fromkeys(names, "earliest")
        starts.update((partition, offset) for partition, offset in known.items() if partition in names)
        async with self._topic.consumer.consumer(cluster) as consumer:
            await consumer.assign(starts)
            while True:
                columns = await consumer.read_columns(_MAX_WAITING, self._interval)
                if await self._partitions(cluster) != names:
                    return
                self._trouble = ""
                if columns:
                    name = names[columns.topic, columns.partition]
                    for key, value, offset in zip(columns.keys, columns.values, columns.offsets, strict=True):
                        self._post(key, Posted(value or b"", f"kafka-{columns.partition}-{offset}", name, offset))
                while len(self._inbox.posted) >= _MAX_WAITING:  # noqa: ASYNC110 - another thread empties it
                    await trio.sleep(self._interval)

    async def _partitions(self, cluster: Cluster) -> dict[TopicPartition, str]:
        name = self._topic.name
        found = (await Admin(cluster).describe_topics([name]))[name]
        if isinstance(found, BrokerError):
            raise found
        return {(name, number): f"{found.topic_id}-{number}" for number in found.partitions}

    def _post(self, key: bytes | None, posted: Posted) -> None:
        self._next[posted.partition], own = posted.offset + 1, self._topic.settings.signal_key
        if key != own.encode():
            tell = _log.info if key else _log.warning
            tell("a signal lacks this connector's key", connector=self._attempt.plan.name, id=posted.name, wanted=own)
        elif posted.message:
            self._inbox.posted.append(posted)
