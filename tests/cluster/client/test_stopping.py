"""Endings that differ between the kinds of client."""

import asyncio
import operator
import re
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from itertools import islice
from textwrap import indent

import pytest
import trio

from barnabas import client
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
        consumer = member(aio, bootstrap, topic, auto_commit_interval=3600)
        await consumer.start()
        try:
            (await anext(consumer)).offset / divisor
        finally:
            await consumer.stop()

    with suppress(ZeroDivisionError):
        asyncio.run(main())
    with blocking.Admin(bootstrap) as admin:
        assert [at.offset for at in admin.group_offsets(topic).values()] == ([1] if divisor else [])


async def in_group(call):
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(call)


async def in_wait(call):
    await asyncio.wait([task := asyncio.create_task(call)])
    task.result()


@pytest.mark.parametrize("through", [asyncio.shield, asyncio.gather, asyncio.ensure_future, in_group, in_wait])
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
        records += [next(consumer) for _ in range(2)]
        for record in islice(consumer, 1):
            records.append(record)
        for _, record in enumerate(consumer):
            records.append(record)
            break
    assert [record.offset for record in records] == list(range(8))
    assert committed(bootstrap, topic) == 8


def run_text(kind, text, **names):
    text = f"async def main():\n{indent(text, ' ')}"
    names |= {"clients": {"trio": client, "asyncio": aio, "blocking": blocking}[kind], "suppress": suppress}
    exec(re.sub(r"async |await |\ba(?=next)", "", text) if kind == "blocking" else text, names)
    {"trio": trio.run, "asyncio": lambda main: asyncio.run(main()), "blocking": operator.call}[kind](names["main"])


def work(got):
    if (got[0] if isinstance(got, list) else got).offset == 2:
        raise KeyError
    return True


READERS = {
    "try:\n while True: work(await anext(consumer))\nexcept KeyError: pass\nfinally: await consumer.commit()": 2,
    "try:\n while True: work(await anext(consumer))\nexcept KeyError: await consumer.commit()": 3,
    "try:\n while True: work(await consumer.read(1, 99))\nexcept KeyError: pass": 2,
    "try:\n while work(await anext(consumer)): pass\nexcept KeyError: pass": 2,
    "with suppress(KeyboardInterrupt):\n await consumer.next_columns()\n raise KeyboardInterrupt": 0,
    "async def loop():\n while True: work(await anext(consumer))\nwith suppress(KeyError): await loop()": 2,
    "try: work(await consumer.next_batch())\nexcept KeyError: pass": 9,
    "try:\n while not work(await consumer.next_batch()): pass\nexcept KeyError: pass": 0,
    "try:\n while not work(await consumer.next_batch()): pass\n await consumer.commit()\nexcept KeyError: pass": 9,
    "try:\n while consumer:\n  for each in await consumer.next_batch(): work(each)\nexcept KeyError: pass": 0,
    "with suppress(KeyError):\n while consumer: work(await anext(consumer))": 2,
    "for _ in range(3):\n try: work(await anext(consumer))\n except KeyError: pass": 3,
    "with memoryview(b''):\n for _ in range(2): work(await anext(consumer))": 2,
    "try:\n for _ in range(2): work(await anext(consumer))\nfinally: str()": 2,
    "with suppress(KeyboardInterrupt):\n try: await anext(consumer); raise KeyboardInterrupt\n"
    " finally: await consumer.commit()": 0,
    "async def records():\n while True:\n  for each in await consumer.read(): yield each\n"
    "with suppress(KeyError):\n async for got in records(): work(got)": 0,
}


@pytest.mark.costly
@pytest.mark.filterwarnings("ignore:Async generator:ResourceWarning")
@pytest.mark.parametrize("kind", kinds.KINDS)
@pytest.mark.parametrize("text", READERS)
def test_an_ordinary_close_commits_the_last_read_unless_an_error_was_caught(bootstrap, topic, kind, text):
    program = f"async with member(clients, *where) as consumer:\n{indent(text, ' ')}"
    run_text(kind, program, member=member, where=(bootstrap, topic), work=work)
    assert committed(bootstrap, topic) == READERS[text]


@pytest.mark.parametrize("count", [2, None])
def test_a_read_in_wait_for_belongs_to_the_task_that_waits(bootstrap, topic, count):
    async def main():
        async with member(aio, bootstrap, topic) as consumer:
            for _ in range(count or 0):
                work(await asyncio.wait_for(anext(consumer), 99))
            with suppress(KeyError):
                if count is None:
                    while True:
                        work(await asyncio.wait_for(anext(consumer), 99))

    asyncio.run(main())
    assert committed(bootstrap, topic) == 2


def test_a_thread_that_catches_its_error_has_not_finished(bootstrap, topic):
    def read():
        with suppress(KeyError):
            while True:
                work(next(consumer))

    with member(blocking, bootstrap, topic) as consumer, ThreadPoolExecutor() as pool:
        pool.submit(read).result()
    assert committed(bootstrap, topic) == 2


@pytest.mark.parametrize("kind", kinds.KINDS)
@pytest.mark.parametrize("size", [1, 2_000_000])
def test_the_last_commit_waits_for_a_producer_around_the_consumer(bootstrap, topic, kind, size):
    text = """async with clients.Producer(bootstrap, linger=1000, batch_size=9_000_000) as producer:
    async with member(clients, bootstrap, topic, auto_commit_interval=1000) as consumer:
        await consumer.commit({(topic, 0): (await anext(consumer)).offset})
        await producer.send_soon(topic, bytes(size))"""
    with nullcontext() if size == 1 else pytest.raises(RecordsDropped, match=r"\(1\)"):
        run_text(kind, text, member=member, bootstrap=bootstrap, topic=topic, size=size)
    assert committed(bootstrap, topic) == (size == 1)


@pytest.mark.parametrize("kind", ["asyncio", "blocking"])
def test_a_failed_delivery_after_sigterm_fails_the_process(bootstrap, topic, kind):
    text = PROGRAMS[kind].replace('b"last"', "bytes(2_000_000)").replace("linger", "batch_size=9_000_000, linger")
    ended = subprocess.run([sys.executable, "-c", text, bootstrap, topic], capture_output=True, text=True, check=False)
    assert ended.returncode == 1
    assert re.search("RecordsDropped.*MESSAGE_TOO_LARGE", ended.stderr)


@pytest.mark.parametrize("divisor", [0, 1])
def test_the_close_completes_a_commit_that_the_reader_has_held_back(bootstrap, topic, divisor):
    consumer = member(blocking, bootstrap, topic, enable_auto_commit=False)
    with suppress(ZeroDivisionError), consumer, ThreadPoolExecutor() as pool:
        record = next(consumer)
        pool.submit(consumer.commit).result()
        record.offset / divisor
    assert committed(bootstrap, topic) == divisor


def test_no_commit_passes_a_record_that_a_pool_has_sent(bootstrap, topic):
    with (
        blocking.Producer(bootstrap, linger=1000) as producer,
        member(blocking, bootstrap, topic) as consumer,
        ThreadPoolExecutor() as pool,
    ):
        receipt = pool.submit(producer.send_soon, topic, next(consumer).value).result()
        consumer.commit()
        assert receipt.ended


@pytest.mark.parametrize("through", [asyncio.shield, asyncio.gather, lambda call: asyncio.wait_for(call, 99)])
def test_a_commit_in_finally_knows_the_error_of_the_task_that_waits_for_it(bootstrap, topic, through):
    async def main():
        async with member(aio, bootstrap, topic, enable_auto_commit=False) as consumer:
            async for record in consumer:
                try:
                    work(record)
                finally:
                    await through(consumer.commit())

    with pytest.raises(KeyError):
        asyncio.run(main())
    assert committed(bootstrap, topic) == 2


def test_nobody_knows_whether_the_records_that_a_pool_has_returned_are_finished(bootstrap, topic):
    with member(blocking, bootstrap, topic) as consumer, ThreadPoolExecutor() as pool:
        for _ in range(3):
            pool.submit(consumer.read, 1, 99).result()
    assert committed(bootstrap, topic) == 2


def test_a_handler_may_close_its_blocking_consumer(bootstrap, topic):
    with member(blocking, bootstrap, topic) as consumer, pytest.raises(client.ClientClosed):
        consumer.run(lambda record: record.offset == 2 and consumer.close())
    assert committed(bootstrap, topic) == 2


def test_a_refused_send_offsets_ends_the_run_and_makes_no_dead_letter(bootstrap, topic):
    def handler(record):
        with producer.transaction():
            producer.send_offsets(consumer)

    with (
        blocking.Producer(bootstrap, transactional_id=topic) as producer,
        member(blocking, bootstrap, topic, enable_auto_commit=False) as consumer,
        pytest.raises(client.ConfigurationError, match="handle"),
    ):
        consumer.run(handler, f"{topic}-dead")
