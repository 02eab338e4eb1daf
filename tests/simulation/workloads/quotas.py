"""Clients with quotas: a producer whose limit comes and goes, and a consumer that tries to evade its limit."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Final

import trio

from barnabas.client.admin import Admin, QuotaEntity
from barnabas.client.network.connection import ConnectionLost
from barnabas.protocol.messages.describe_client_quotas import DescribeClientQuotasRequest, DescribeClientQuotasResponse
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.messages.produce import ProduceRequest, ProduceResponse
from barnabas.protocol.records.batch import iter_batches
from tests.simulation.world.cluster import Violation

if TYPE_CHECKING:
    from barnabas.client.cluster import Cluster
    from barnabas.client.network.connection import ClientConnection
    from tests.simulation.workloads.clients import Workload

_KEY: Final = "producer_byte_rate"
_LIMIT: Final = 1000.0
_SIZE: Final = 12_000
"""Bytes: more than a client may send at once that was idle."""
_PAUSE: Final = 0.1
_READ_LIMIT: Final = 5.0
"""Bytes per second. One batch is more than a whole burst."""
_LONGEST_PAUSE_MS: Final = 11_000


async def change_quotas(world: Workload, number: int, name: str, rng: random.Random) -> None:
    """Sooner or later each change is known to some broker, and that broker keeps to it."""
    entity = QuotaEntity(client_id=name)
    async with world.client(number, name) as client:
        admin = Admin(client)
        while not world.stopping:
            await world.pause(rng, world.load.topic_pause)
            limit = _LIMIT if rng.random() < 0.5 else None
            refusal = (await admin.alter_quotas({entity: {_KEY: limit}}))[entity]
            if refusal is not None:
                world.note(name, f"no controller has answered: {refusal}")
                continue
            broker = rng.choice(world.cluster.brokers).id
            while await _known_to(client, broker, name) != limit:
                if world.stopping:
                    return
                await world.pause(rng, _PAUSE)
            pause = await _produce(client, broker)
            if (pause > 0) != (limit is not None) and await _known_to(client, broker, name) == limit:
                raise Violation(f"{name}: broker {broker} knows the limit {limit}, and wants a pause of {pause} ms")
            world.done(name)


async def _known_to(client: Cluster, broker: int, client_id: str) -> float | None:
    """The limit that the broker knows."""
    part = DescribeClientQuotasRequest.ComponentData(entity_type="client-id", match=client_id)
    found = await client.ask(
        DescribeClientQuotasRequest(components=[part]), DescribeClientQuotasResponse, broker=broker
    )
    return found.entries[0].values[0].value if found.entries else None


async def _produce(client: Cluster, broker: int) -> int:
    """To a topic that does not exist, because the bytes count all the same. Returns the milliseconds to pause."""
    new = ProduceRequest
    data = new.PartitionProduceData(records=memoryview(bytes(_SIZE)))
    request = new(acks=1, topic_data=[new.TopicProduceData(name="nowhere", partition_data=[data])])
    return (await client.ask(request, ProduceResponse, broker=broker)).throttle_time_ms


async def read_with_quota(world: Workload, number: int, name: str, rng: random.Random) -> None:
    """Asks for all records, and when it is told to pause, asks again on another connection."""
    entity = QuotaEntity(client_id=name)
    async with world.client(number, name) as client:
        await Admin(client).alter_quotas({entity: {"consumer_byte_rate": _READ_LIMIT}})
        while not world.stopping:
            await world.pause(rng, world.load.topic_pause)
            place = rng.choice(world.load.places)
            leader = (await client.refresh([place[0]])).leader(*place)
            if leader is None:
                continue
            wanted = FetchRequest.FetchPartition(partition=place[1], partition_max_bytes=1 << 20)
            topic = FetchRequest.FetchTopic(topic_id=client.view.topic_id(place[0]), partitions=[wanted])
            request = FetchRequest(max_bytes=1 << 20, session_epoch=-1, topics=[topic])
            connections: list[ClientConnection] = []
            try:
                # Both are open before the first request, so the same process answers on both.
                for purpose in ("first", "second"):
                    connections.append(await client.to(leader, purpose=purpose))
                await _read_twice(client, name, request, *connections)
            except ConnectionLost as error:
                world.note(name, f"no answer: {error}")
            else:
                world.done(name)
            finally:
                for connection in connections:
                    connection.close()


async def _read_twice(
    client: Cluster, name: str, request: FetchRequest, first: ClientConnection, second: ClientConnection
) -> None:
    part = DescribeClientQuotasRequest.ComponentData(entity_type="client-id", match=name)
    known = await client.request(first, DescribeClientQuotasRequest(components=[part]), DescribeClientQuotasResponse)
    if not known.entries:
        return
    began = trio.current_time()
    answer = await client.request(first, request, FetchResponse)
    pause, batches = answer.throttle_time_ms, _batches(answer)
    if batches > 1 or pause > _LONGEST_PAUSE_MS or (batches and not pause):
        raise Violation(f"{name}: with {_READ_LIMIT} B/s, an answer has {batches} batches and a pause of {pause} ms")
    again = await client.request(second, request, FetchResponse)
    if _batches(again) and trio.current_time() - began < pause / 2000:
        raise Violation(f"{name}: it had to pause for {pause} ms, and got records on another connection")


def _batches(answer: FetchResponse) -> int:
    found = [each.records for topic in answer.responses for each in topic.partitions if each.records]
    return sum(1 for records in found for _ in iter_batches(records))
