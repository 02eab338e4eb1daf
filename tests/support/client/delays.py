"""One story with delayed records, for Barnabas and for Apache Kafka."""

from __future__ import annotations

import asyncio
import time
import uuid
from datetime import timedelta

import pytest
import trio

from barnabas import delays
from barnabas.client import Admin, ConfigurationError, Consumer, NewTopic, aio, blocking
from barnabas.client.background import Background


def send_list_cancel_and_forward(bootstrap: str) -> None:
    topic = f"later-{uuid.uuid4().hex}"
    with blocking.Admin(bootstrap) as admin:
        admin.create_topics([NewTopic(topic, 2, 1)])
        assert delays.enable(admin, topic)
    with blocking.Producer(bootstrap, transactional_id=topic) as producer:
        with producer.transaction():
            producer.send(topic, b"blocking", partition=1, delay=timedelta(hours=1))
            producer.send_soon(topic, b"soon", partition=1, delay=3601)
            producer.send_soon(topic, b"next year", partition=1, delay=timedelta(days=365))
            with pytest.raises(ConfigurationError, match="not both"):
                producer.send_soon(topic, b"refused", partition=1, delay=1, at=1)
        producer.begin_transaction()
        producer.send(topic, b"aborted", partition=1, delay=1)
        producer.abort_transaction()
    asyncio.run(_under_asyncio(bootstrap, topic))
    assert trio.run(_forward, bootstrap, topic) == [b"blocking", b"soon", b"asyncio"]


async def _under_asyncio(bootstrap: str, topic: str) -> None:
    async with aio.Producer(bootstrap) as producer, aio.Admin(bootstrap) as admin:
        assert not await delays.enable(admin, topic)
        await producer.send(topic, b"asyncio", partition=1, delay=3602)
        await producer.send(topic, b"cancelled", key=b"k", at=int(time.time() + 3000) * 1000)
        assert [each.value for each in await delays.cancel(admin, topic, "k")] == [b"cancelled"]
        overdue = await delays.find_overdue(admin, now=time.time() + 7200)
        assert [each.since is not None for each in overdue if each.target == topic] == [True]


async def _forward(bootstrap: str, topic: str) -> list[bytes | None]:
    async with Admin(bootstrap) as admin, Background() as nursery:
        forwarder = await nursery.start(delays.Forwarder(admin.cluster, clock=lambda: time.time() + 7200).run)
        await forwarder.forward_due()
        async with Consumer(admin.cluster, isolation_level="read_committed") as consumer:
            await consumer.assign({(topic, 1): "earliest"})
            values = [(await anext(consumer)).value for _ in range(3)]
        assert forwarder.progress()[f"barnabas.delayed.{topic}", 0].waiting == 1
        return values
