"""`flush` reports the refused records whose receipts the program has dropped, once."""

import asyncio

import pytest
import trio

from barnabas import client
from barnabas.client import BrokerError, RecordsDropped, aio, blocking

pytestmark = [pytest.mark.cluster, pytest.mark.barnabas(topics={"small": {"max.message.bytes": "200"}})]

LARGE = b"x" * 1000


@pytest.mark.parametrize(
    ("kind", "run"), [(client.Producer, trio.run), (aio.Producer, lambda main: asyncio.run(main()))]
)
def test_an_async_flush(barnabas, kind, run):
    async def main():
        async with kind(barnabas.bootstrap) as producer:
            for _ in range(2):  # the first record is sent before the producer knows the topic
                await producer.send_soon("small", LARGE)
                with pytest.raises(RecordsDropped, match=r"\(1\).*MESSAGE_TOO_LARGE"):
                    await producer.flush()
            receipt = await producer.send_soon("small", LARGE)
            await producer.flush()
            with pytest.raises(BrokerError):
                receipt.result()

    run(main)


def test_a_blocking_flush(barnabas):
    with blocking.Producer(barnabas.bootstrap) as producer:
        for _ in range(2):
            producer.send_soon("small", LARGE)
            with pytest.raises(RecordsDropped, match=r"\(1\).*MESSAGE_TOO_LARGE"):
                producer.flush()
        producer.send_columns_soon("small", [LARGE, LARGE])
        with pytest.raises(RecordsDropped, match=r"\(2\)"):
            producer.flush()
        receipt = producer.send_soon("small", LARGE)
        producer.flush()
        with pytest.raises(BrokerError):
            receipt.result()


def test_the_flush_before_a_commit_leaves_the_error_for_the_program(barnabas):
    with (
        blocking.Producer(barnabas.bootstrap) as producer,
        blocking.Consumer(barnabas.bootstrap, group="copy", topics="small", enable_auto_commit=False) as consumer,
    ):
        producer.send("small", b"input")
        next(iter(consumer))
        producer.send_soon("small", LARGE)
        with pytest.raises(RecordsDropped):
            consumer.commit()
        with pytest.raises(RecordsDropped):
            producer.flush()
        with pytest.raises(RecordsDropped):
            consumer.commit()
