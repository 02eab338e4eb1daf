"""The members of share groups: workers with Barnabas's `ShareConsumer`, and one that sends careless requests."""

from __future__ import annotations

import random
from collections.abc import Callable
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any, Final

import trio

from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.network.connection import ConnectionLost
from barnabas.client.queues.share_consumer import ShareConsumer
from barnabas.protocol.messages.share_acknowledge import ShareAcknowledgeRequest
from barnabas.protocol.messages.share_fetch import ShareFetchRequest
from tests.simulation.client.lives import Lives
from tests.simulation.history.operations import Place
from tests.simulation.history.queues import ACCEPT, REJECT, RELEASE, RENEW, Queue, QueueKey

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload
    from tests.simulation.workloads.queues import ShareGroup

_REJECT_CHANCE: Final = 0.05
_RELEASE_CHANCE: Final = 0.15
_POISON_EVERY: Final = 17
"""Records at these offsets are always released, so they reach the limit."""


class Worker(Lives):
    """One place in a share group, and the lives in it."""

    def __init__(
        self, world: Workload, group: ShareGroup, topics: list[str], queue: Callable[[QueueKey], Queue], number: int
    ) -> None:
        super().__init__(world, f"{group.name}-{number}", number, length=group.life)
        self._group, self._topics, self._queue = group, topics, queue

    async def live(self, client: ClientCluster, name: str) -> None:
        """See `Lives`."""
        rng, losses = self.rng, self.world.history.losses
        consumer: Any = ShareConsumer(
            client,
            group=self._group.name,
            topics=self._topics,
            max_records=rng.choice([1, 4, 500]),
            prefetch=rng.random() < 0.7,
            max_processing_time=rng.choice([0.5, 10.0]) * self._group.lock_seconds,
            fetch_max_wait=self.world.load.fetch_wait,
        )

        async def handle(record: Any) -> None:
            if losses != self.world.history.losses:
                consumer.release(record)  # it may have been fetched before records were lost
                consumer.stop()
            else:
                await self._handle(consumer, record, name)

        async with consumer:
            style = rng.choice(["loop", "pool", "commit"])
            if style == "pool":
                await consumer.run(handle, concurrency=3)
            elif style == "loop":
                async for record in consumer:
                    await handle(record)
            while style == "commit" and losses == self.world.history.losses:
                records = await consumer.read(rng.choice([1, 10]))
                for record in records:
                    await handle(record)
                    consumer.acknowledge(record)  # unless it has another outcome
                await consumer.commit()
                for record in () if self.world.history.losses else records:
                    self._of(record).committed(record.offset, consumer._member.id)

    def _of(self, record: Any) -> Queue:
        return self._queue((self._group.name, (record.topic, record.partition)))

    async def _handle(self, consumer: Any, record: Any, name: str) -> None:
        rng, queue = self.rng, self._of(record)
        self.world.note(
            name, f"has {record.topic}-{record.partition} {record.offset}, delivery {record.delivery_count}"
        )
        if not self.world.history.expects_nothing:
            queue.got(record.offset, bytes(record.value).decode(), read_committed=self._group.read_committed)
        if rng.random() < self._group.slow_chance and not self.world.stopping:
            await trio.sleep(rng.uniform(0, 2.5 * self._group.lock_seconds))
        elif rng.random() < 0.5:
            await trio.sleep(rng.expovariate(100))
        if record.offset % _POISON_EVERY == 1 or rng.random() < _RELEASE_CHANCE:
            consumer.release(record)
        elif rng.random() < _REJECT_CHANCE:
            queue.decided[record.offset].add(REJECT)
            consumer.reject(record)
        else:
            queue.decided[record.offset].add(ACCEPT)


async def settle_carelessly(
    world: Workload,
    number: int,
    name: str,
    rng: random.Random,
    group: ShareGroup,
    places: list[Place],
    queue: Callable[[QueueKey], Queue],
) -> None:
    """Takes whole batches from any replica, and settles them late, twice, or together with records of others."""
    async with world.client(number, name) as client:
        while not world.stopping:
            await world.pause(rng, 1.0)
            topic, index = place = rng.choice(places)
            await client.refresh([topic])
            state = world.cluster.newest_image.topics.by_name(topic)
            node = client.view.nodes.get(rng.choice([state.partitions[index].leader] * 3 + [rng.randint(1, 3)]))
            if node is None:
                continue
            with suppress(ConnectionLost), closing(await client.to(node)) as connection:
                session = _Session(connection, group.name, f"{name}-{rng.getrandbits(32)}", state.id, index)
                held = await session.fetch(rng.choice([1, 5]))
                for _ in range(3):
                    await trio.sleep(rng.choice([0, 0.1, rng.uniform(0, 1.5 * group.lock_seconds)]))
                    of_anybody = queue((group.name, place)).locked(trio.current_time()) or [0]
                    first = rng.choice(held if held and rng.random() < 0.5 else of_anybody)
                    offsets = range(first, first + rng.choice([1, 1, 3]))
                    kind = rng.choice([ACCEPT, ACCEPT, RELEASE, REJECT, RENEW])
                    for offset in set(offsets) & set(held):
                        queue((group.name, place)).decided[offset].add(kind)
                    await session.settle(offsets, kind)
            world.done(name)


class _Session:
    def __init__(self, connection: Any, group: str, member: str, topic_id: bytes, index: int) -> None:
        self._connection, self._topic_id, self._index = connection, topic_id, index
        self._names = {"group_id": group, "member_id": member}
        self._epoch = 0

    async def fetch(self, most: int) -> list[int]:
        partition = ShareFetchRequest.FetchPartition(partition_index=self._index)
        topics = [ShareFetchRequest.FetchTopic(topic_id=self._topic_id, partitions=[partition])]
        limits = {"max_wait_ms": 500, "min_bytes": 1, "max_bytes": 1 << 20, "max_records": most, "batch_size": most}
        answer = await self._connection.request(ShareFetchRequest(**self._names, **limits, topics=topics))
        acquired = [each for topic in answer.responses for part in topic.partitions for each in part.acquired_records]
        return [offset for each in acquired for offset in range(each.first_offset, each.last_offset + 1)]

    async def settle(self, offsets: range, kind: int) -> None:
        self._epoch += 1
        request = ShareAcknowledgeRequest
        batch = request.AcknowledgementBatch(first_offset=offsets[0], last_offset=offsets[-1], acknowledge_types=[kind])
        partition = request.AcknowledgePartition(partition_index=self._index, acknowledgement_batches=[batch])
        topics = [request.AcknowledgeTopic(topic_id=self._topic_id, partitions=[partition])]
        await self._connection.request(
            request(**self._names, share_session_epoch=self._epoch, is_renew_ack=kind == RENEW, topics=topics)
        )
