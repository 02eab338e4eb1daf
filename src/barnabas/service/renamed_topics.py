"""Recognises a service's topic under any name: it keeps its records, and the first of them are a service's.

That needs no permission but to read it. The functions raise ClientError.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import ConfigurationError, UnreadableRecords
from barnabas.client.producer.producer import SyncedProducer
from barnabas.protocol.acls import AclOperation
from barnabas.service.access.brokers import granted_to
from barnabas.service.access.permissions import on_topic
from barnabas.service.own_topics import MARKS, has_service_records, is_service_topic
from barnabas.service.topics import check_compacted

_RECORDS: Final = 100


async def belongs_to_service(cluster: Cluster, topic: str, *, offsets: bool = True) -> bool:
    """`offsets`: a topic with the offsets of sources counts too."""
    if is_service_topic(topic):
        return True
    read, describe = on_topic(AclOperation.READ, topic), on_topic(AclOperation.DESCRIBE_CONFIGS, topic)
    if read not in (granted := await granted_to(cluster, [read, describe])):
        return False
    if describe in granted:
        try:
            await check_compacted(cluster, topic)
        except ConfigurationError:
            return False
    return has_service_records(*await _first_records(cluster, topic), offsets=offsets)


async def mark_if_empty(cluster: Cluster, topic: str, kind: str) -> None:
    """Give a service's topic a first record, if its name says nothing. `kind` is a key of `MARKS`."""
    if is_service_topic(topic):
        return
    needed = {on_topic(AclOperation.READ, topic), on_topic(AclOperation.WRITE, topic)}
    if await granted_to(cluster, needed) == needed and await _first_records(cluster, topic) == ([], []):
        async with SyncedProducer[bytes, None](cluster, enable_idempotence=False) as producer:
            await producer.send(topic, None, key=MARKS[kind], partition=0)


async def _first_records(cluster: Cluster, topic: str) -> tuple[list[bytes | None], list[bytes | None]]:
    """The keys and values, of the first partition that has any."""
    keys, values = list[bytes | None](), list[bytes | None]()
    found = (await cluster.refresh([topic])).topics.get(topic)
    topic_partitions = [(topic, number) for number in sorted(found.partitions)] if found else []
    async with Consumer[bytes | None, bytes | None](
        cluster, isolation_level="read_uncommitted", fetch_max_wait=0.01, tracing=False
    ) as consumer:
        ends = await consumer.offsets(dict.fromkeys(topic_partitions, "latest")) if topic_partitions else {}
        for topic_partition in filter(ends.get, topic_partitions):
            await consumer.assign({topic_partition: "earliest"}, stop_at_end=True)
            with suppress(UnreadableRecords):  # whoever reads the topic reports the corruption
                async for columns in consumer.columns(_RECORDS):
                    keys += columns.keys
                    values += columns.values
                    if len(keys) >= _RECORDS:
                        break
            if keys:
                break
    return keys, values
