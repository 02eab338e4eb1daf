"""A probe in another thread gets its answer while the program hangs."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest

from barnabas.client import aio
from barnabas.client.blocking import Consumer, Producer
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster

SETTINGS = {"group": "billing", "topics": "orders", "auto_offset_reset": "earliest", "max_poll_interval": 1.0}


@pytest.fixture
def bootstrap(barnabas):
    with Producer(barnabas.bootstrap) as producer:
        producer.send("orders", b"one")
    return barnabas.bootstrap


def hang_until_reported(consumer):
    with ThreadPoolExecutor() as probe:
        probe.submit(eventually, lambda: "max_poll_interval" in str(consumer.health())).result()
    consumer.drain()


def test_a_blocking_handler_hangs(bootstrap):
    consumer = Consumer(bootstrap, **SETTINGS)
    assert not consumer.health()
    with consumer:
        consumer.run(lambda record: hang_until_reported(consumer))
    assert consumer.health().problems == ("the consumer is not open",)


def test_a_deserializer_hangs_and_stops_the_clients_thread(bootstrap):
    with Consumer(bootstrap, **SETTINGS, value_deserializer=lambda value: hang_until_reported(consumer)) as consumer:
        assert next(consumer).offset == 0


def test_a_handler_blocks_the_loop_of_asyncio(bootstrap):
    async def main():
        async with aio.Consumer(bootstrap, **SETTINGS) as consumer:
            await anext(consumer)
            hang_until_reported(consumer)

    asyncio.run(main())
