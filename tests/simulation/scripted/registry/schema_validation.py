"""A topic that only takes records with schemas of its own subject, while the schema registry comes and goes, and nodes
die.

The registry is the real one over the simulated network, with its schemas in memory. Records with a schema of another
subject are never written. All others are, also those whose schema is seconds old.
"""

from __future__ import annotations

import random
from contextlib import suppress
from typing import Final

import trio

from barnabas.client.admin import Admin, NewTopic
from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.producer import Producer
from barnabas.protocol.errors import ErrorCode
from barnabas.registry.rest.http import handler
from barnabas.runtime.http.server import HttpServer
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.security.logins import kill_nodes
from tests.simulation.world.cluster import Cluster, Violation
from tests.support.registry.memory_registry import MemoryRegistry

_HOST: Final = "client-1"
_PORT: Final = 8081
_SETTINGS: Final[dict[str, object]] = {
    "confluent.schema.registry.url": f"http://{_HOST}:{_PORT}",
    "barnabas.schema.registry.timeout.ms": 1000,
    "broker.session.timeout.ms": 2000,
    "broker.heartbeat.interval.ms": 500,
}
_TOPIC: Final = "orders"
_TIMEOUT: Final = 30.0
_ROUNDS: Final = 8
_PRODUCERS: Final = 3
_PAUSE: Final = 1.0


def run_seed(seed: int) -> None:
    """Violation if a record with a wrong schema is written, or one with the right schema is not."""
    rng = random.Random(f"{seed}/schemas")

    async def script(cluster: Cluster) -> None:
        registry = MemoryRegistry()
        other = await registry.register("other-value", '"int"')
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        async with cluster.client("client-0") as client:
            configs = {"confluent.value.schema.validation": "true"}
            await Admin(client).create_topics([NewTopic(_TOPIC, 1, 3, configs=configs)])
            async with trio.open_nursery() as nursery:
                nursery.start_soon(_come_and_go, cluster, registry, rng)
                nursery.start_soon(kill_nodes, cluster, rng)
                async with trio.open_nursery() as producers:
                    for number in range(_PRODUCERS):
                        producers.start_soon(_produce, client, registry, other, number, rng)
                nursery.cancel_scope.cancel()
            for node in cluster.nodes:
                if node.ended.is_set():
                    node.start()
            await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready again")
            await _check(client)

    play(seed, script, controllers=3, brokers=3, settings=_SETTINGS)


async def _come_and_go(cluster: Cluster, registry: MemoryRegistry, rng: random.Random) -> None:
    """One life of the registry after another."""
    while True:
        network = cluster.network.at(_HOST)
        server = HttpServer(network, f"{_HOST}:{_PORT}", handler(registry.api, 10_000))
        await server.bind()
        with trio.move_on_after(rng.uniform(0.5, 4.0)):
            await server.serve()
        network.die()
        await trio.sleep(rng.uniform(0.1, 3.0))


async def _produce(
    client: ClientCluster, registry: MemoryRegistry, other: int, number: int, rng: random.Random
) -> None:
    """Records whose schemas are new, and in between some that are wrong."""
    for count in range(_ROUNDS):
        await trio.sleep(rng.uniform(0, _PAUSE))
        schema = f'{{"type":"enum","name":"E{number}_{count}","symbols":["A"]}}'
        async with Producer(client, delivery_timeout=5.0) as producer:
            await _must_be_refused(producer, other)
            with suppress(ClientError):  # perhaps somebody registers this one meanwhile
                await producer.send(_TOPIC, _with_schema(registry.log.state.last_ids["."] + 1, b"early"), timestamp=1)
        await registry("PUT /config", {"compatibility": "NONE"})
        id = await registry.register(f"{_TOPIC}-value", schema)
        async with Producer(client) as producer:
            for text in (b"first", b"second"):
                try:
                    await producer.send(_TOPIC, _with_schema(id, text), timestamp=1)
                except ClientError as error:
                    raise Violation(f"a record with the right schema {id} is not written: {error}") from None


async def _must_be_refused(producer: Producer[bytes, bytes | None], id: int) -> None:
    try:
        await producer.send(_TOPIC, _with_schema(id, b"wrong"), timestamp=1)
    except BrokerError as error:
        if error.code not in (ErrorCode.INVALID_RECORD, ErrorCode.NOT_ENOUGH_REPLICAS) and not error.retriable:
            raise Violation(f"the wrong schema {id} leads to {error}") from None
    except ClientError:
        pass  # while the registry is away, nobody knows
    else:
        raise Violation(f"a record with the wrong schema {id} was written")


async def _check(client: ClientCluster) -> None:
    """Each right record is there once, and no other."""
    async with Consumer(client) as consumer:
        await consumer.assign({(_TOPIC, 0): "earliest"}, stop_at_end=True)
        found = [bytes(record.value or b"") async for record in consumer]
    found = [value for value in found if not value.endswith(b"early")]
    wrong = [value for value in found if value.endswith(b"wrong")]
    if wrong or len(found) != len(set(found)) or len(found) != 2 * _PRODUCERS * _ROUNDS:
        raise Violation(f"there are {len(found)} records, of which {len(wrong)} have a wrong schema")


def _with_schema(id: int, text: bytes) -> bytes:
    return b"\0" + id.to_bytes(4, "big") + text
