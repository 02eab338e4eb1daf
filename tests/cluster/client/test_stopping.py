"""Endings that differ between the kinds of client."""

import asyncio
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import islice

import pytest

from barnabas.client import RecordsDropped, aio, blocking
from barnabas.testing import embedded
from tests.support.client import kinds
from tests.support.client.suite import unique

pytestmark = pytest.mark.cluster

TERMINATED = """
import signal, sys, {library}
from barnabas.client{module} import Producer

async def main():
    async with Producer(sys.argv[1], linger=1000) as producer:
        for _ in range(3):
            await producer.send_soon(sys.argv[2], b"last")
        signal.raise_signal(signal.SIGTERM)
        await {library}.sleep(1000)
"""
PROGRAMS = {
    "trio": TERMINATED.format(library="trio", module="") + "trio.run(main)",
    "asyncio": TERMINATED.format(library="asyncio", module=".aio") + "asyncio.run(main())",
    "blocking": TERMINATED.format(library="time", module=".blocking").replace("async ", "").replace("await ", "")
    + "main()",
}


@pytest.fixture(scope="module")
def bootstrap():
    with embedded() as address:
        yield address


@pytest.fixture
def topic(bootstrap):
    with blocking.Producer(bootstrap) as producer:
        producer.send_columns(name := unique("t"), [b"v"] * 9, partition=0)
    return name


def member(clients, bootstrap, topic, **settings):
    return clients.Consumer(bootstrap, group=topic, topics=topic, auto_offset_reset="earliest", **settings)


def committed(bootstrap, topic):
    with blocking.Admin(bootstrap) as admin:
        return admin.group_offsets(topic)[topic, 0].offset


@pytest.mark.parametrize("kind", PROGRAMS)
def test_sigterm_ends_a_program_after_its_producer_has_delivered(bootstrap, topic, kind):
    assert subprocess.call([sys.executable, "-c", PROGRAMS[kind], bootstrap, topic]) == -signal.SIGTERM
    with blocking.Consumer(bootstrap) as consumer:
        assert consumer.offsets({(topic, 0): "latest"}) == {(topic, 0): 12}


@pytest.mark.parametrize("kind", kinds.KINDS)
@pytest.mark.parametrize("count", [1, 2])
def test_an_exception_group_leaves_the_block_as_it_is(bootstrap, kind, count):
    error = ExceptionGroup("mine", [KeyError() for _ in range(count)])

    async def main():
        with pytest.raises(ExceptionGroup) as raised:
            async with kinds.Producer(bootstrap), kinds.Consumer(bootstrap), kinds.Admin(bootstrap):
                raise error
        assert raised.value is error

    kinds.run(kind, main)


def test_a_blocking_producer_raises_for_records_that_nobody_can_ask_about(bootstrap, topic):
    producer = blocking.Producer(bootstrap, linger=1000, batch_size=9_000_000).open()
    producer.send_soon(topic, b"small")
    producer.send_soon(topic, bytes(2_000_000))
    with pytest.raises(RecordsDropped, match="MESSAGE_TOO_LARGE"):
        producer.close()


@pytest.mark.parametrize("divisor", [0, 1])
def test_stop_commits_the_last_record_unless_it_has_failed(bootstrap, topic, divisor):
    async def main():
        consumer = member(aio, bootstrap, topic)
        await consumer.start()
        try:
            (await anext(consumer)).offset / divisor
        finally:
            await consumer.stop()

    with suppress(ZeroDivisionError):
        asyncio.run(main())
    assert committed(bootstrap, topic) == divisor


async def in_group(call):
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(call)


@pytest.mark.parametrize("through", [asyncio.shield, asyncio.gather, asyncio.ensure_future, in_group])
def test_a_transaction_covers_the_records_of_the_task_that_waits_for_it(bootstrap, topic, through):
    async def main():
        async with (
            member(aio, bootstrap, topic, enable_auto_commit=False) as consumer,
            aio.Producer(bootstrap, transactional_id=topic) as producer,
        ):
            await anext(consumer)
            async with producer.transaction():
                await through(producer.send_offsets(consumer))
            return (await consumer.committed([(topic, 0)]))[topic, 0].offset

    assert asyncio.run(main()) == 1


def test_tools_for_iterators_and_pools_of_threads_repeat_no_record(bootstrap, topic):
    with member(blocking, bootstrap, topic) as consumer, ThreadPoolExecutor() as pool:
        records = [pool.submit(next, consumer).result(), *islice(consumer, 2), next(iter(consumer))]
        records += [next(each for each in consumer) for _ in range(2)]
        for record in islice(consumer, 1):
            records.append(record)
        for _, record in enumerate(consumer):
            records.append(record)
            break
    assert [record.offset for record in records] == list(range(8))
    assert committed(bootstrap, topic) == 8
