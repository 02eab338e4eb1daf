"""A cancelled call loses no record, and nothing unfinished is committed."""

import asyncio
from contextlib import suppress
from functools import partial

import pytest

from barnabas.client import ClientClosed, UndecodableRecord
from barnabas.client.aio import Admin, Consumer, Producer
from tests.support.client.suite import TIMEOUT, unique

pytestmark = pytest.mark.cluster


async def topic_of(bootstrap, records):
    """Three records to a batch."""
    topic = unique("t")
    async with Producer(bootstrap, linger=60) as producer:
        for number in range(records):
            await producer.send_soon(topic, b"%d" % number, partition=0)
            if number % 3 == 2:
                await producer.flush()
    return topic


def member(bootstrap, topic, **settings):
    return Consumer(bootstrap, group=topic, topics=topic, auto_offset_reset="earliest", **settings)


async def committed(bootstrap, topic):
    async with Admin(bootstrap) as admin:
        return (await admin.group_offsets(topic))[topic, 0].offset


async def cancelled_after(turns, call):
    """The call's result, unless it takes more than this many turns of the loop."""
    task = asyncio.ensure_future(call)
    for _ in range(turns):
        await asyncio.sleep(0)
    task.cancel()
    return await task


async def one(consumer):
    return [await anext(consumer)]


def odd_ones_fail(value):
    return 1 // (int(value) % 2 - 1)


@pytest.mark.parametrize("deserializer", [None, odd_ones_fail])
@pytest.mark.parametrize(
    "take", [one, Consumer.next_batch, lambda c: c.next_batch(2), lambda c: c.read(2)], ids=range(4)
)
def test_a_read_that_is_cancelled_in_any_turn_loses_nothing(bootstrap, take, deserializer):
    async def main():
        topic, offsets = await topic_of(bootstrap, 30), []
        async with Consumer(bootstrap, value_deserializer=deserializer) as consumer, asyncio.timeout(TIMEOUT):
            await consumer.assign({(topic, 0): 0}, stop_at_end=True)
            attempt = 0
            while offsets[-1:] != [29]:
                attempt += 1
                try:
                    call = take(consumer) if attempt % 7 == 6 else cancelled_after(attempt % 7, take(consumer))
                    offsets += [record.offset for record in await call]
                except UndecodableRecord as error:
                    offsets.append(error.record.offset)
                except asyncio.CancelledError:
                    if asyncio.current_task().cancelling():
                        raise
        return offsets

    assert asyncio.run(main()) == list(range(30))


def test_a_transaction_that_is_cancelled_in_any_turn_is_not_left_open(bootstrap):
    async def main():
        topic = await topic_of(bootstrap, 1)
        async with Producer(bootstrap, transactional_id=topic) as producer:

            async def transact(then):
                async with producer.transaction():
                    await then()

            await transact(lambda: producer.send(topic, b"first"))
            for turns in range(8):
                with pytest.raises(asyncio.CancelledError):
                    await cancelled_after(turns, transact(asyncio.Event().wait))
                await transact(lambda: producer.send(topic, b"next"))

    asyncio.run(main())


def test_a_timeout_around_the_block_commits_only_finished_records(bootstrap):
    async def read(topic):
        async with asyncio.timeout(TIMEOUT) as limit, member(bootstrap, topic) as consumer:
            async for record in consumer:
                if record.offset == 4:
                    limit.reschedule(0)
                    await asyncio.Event().wait()

    async def main():
        topic = await topic_of(bootstrap, 6)
        with pytest.raises(TimeoutError):
            await read(topic)
        return await committed(bootstrap, topic)

    assert asyncio.run(main()) == 4


@pytest.mark.parametrize(
    ("ending", "offset"), [("cancelled", 4), ("swallows", 4), ("fails", 4), ("still works", 4), ("returns", 5)]
)
def test_the_record_of_another_task_is_committed_only_if_that_has_finished(bootstrap, ending, offset, caplog):
    async def read(consumer, reached):
        async for record in consumer:
            if record.offset == 4:
                reached.set()
                if ending == "fails":
                    raise ValueError("a bad record")
                if ending != "returns":
                    with suppress(*[asyncio.CancelledError] * (ending == "swallows")):
                        await asyncio.Event().wait()
                return

    async def main():
        topic, reached = await topic_of(bootstrap, 6), asyncio.Event()
        async with member(bootstrap, topic) as consumer:
            task = asyncio.create_task(read(consumer, reached))
            await reached.wait()
            if ending != "still works":
                task.cancel()
                await asyncio.wait([task])
        return await committed(bootstrap, topic)

    assert asyncio.run(main()) == offset
    assert ("a bad record" in caplog.text) == (ending == "fails")


async def in_a_task(call):
    return await asyncio.ensure_future(call)


@pytest.mark.parametrize("through", [partial(asyncio.wait_for, timeout=TIMEOUT), in_a_task], ids=["wait_for", "task"])
@pytest.mark.parametrize("take", [anext, lambda c: c.read(1), lambda c: c.read_columns(1)], ids=range(3))
def test_a_record_that_another_task_has_fetched_is_not_committed_half_done(bootstrap, through, take):
    async def read(consumer, topic, reached):
        while consumer.consumed().get((topic, 0)) != 5:
            await through(take(consumer))
        reached.set()
        await asyncio.Event().wait()

    async def main():
        topic, reached = await topic_of(bootstrap, 6), asyncio.Event()
        async with member(bootstrap, topic) as consumer:
            task = asyncio.create_task(read(consumer, topic, reached))
            await reached.wait()
            task.cancel()
            await asyncio.wait([task])
        return await committed(bootstrap, topic)

    assert asyncio.run(main()) == 4


def test_the_last_record_is_committed_after_wait_for_in_the_same_task(bootstrap):
    async def main():
        topic = await topic_of(bootstrap, 6)
        async with member(bootstrap, topic) as consumer:
            for _ in range(5):
                await asyncio.wait_for(anext(consumer), TIMEOUT)
        return await committed(bootstrap, topic)

    assert asyncio.run(main()) == 5


@pytest.mark.parametrize("take", [anext, Consumer.next_batch], ids=range(2))
def test_a_task_that_takes_over_within_a_batch_counts_as_the_reader(bootstrap, take):
    async def read(consumer, reached):
        await take(consumer)
        reached.set()
        await asyncio.Event().wait()

    async def main():
        topic, reached = await topic_of(bootstrap, 3), asyncio.Event()
        async with member(bootstrap, topic) as consumer:
            await anext(consumer)
            task = asyncio.create_task(read(consumer, reached))
            await reached.wait()
            task.cancel()
            await asyncio.wait([task])
        return await committed(bootstrap, topic)

    assert asyncio.run(main()) == 1


def test_a_client_that_is_cancelled_in_any_turn_of_its_block_leaves_no_task(bootstrap):
    async def block():
        async with Producer(bootstrap), Consumer(bootstrap):
            pass

    async def main():
        turns = 0
        while True:
            turns += 1
            with suppress(asyncio.CancelledError):
                await cancelled_after(turns, block())
                return turns
            assert len(asyncio.all_tasks()) == 1

    assert asyncio.run(main()) > 3


def test_a_callback_is_cancelled_with_its_consumer(bootstrap):
    async def main():
        topic, began, ends = await topic_of(bootstrap, 1), asyncio.Event(), []

        async def endless(_):
            began.set()
            try:
                await asyncio.Event().wait()
            finally:
                await asyncio.sleep(0)
                ends.append("cleaned up")

        async with member(bootstrap, topic, on_assigned=endless):
            await began.wait()
        return ends, len(asyncio.all_tasks())

    assert asyncio.run(main()) == (["cleaned up"], 1)


def test_the_error_of_a_callback_ends_the_block(bootstrap):
    async def fail(_):
        raise KeyError("no state")

    async def main():
        async with member(bootstrap, await topic_of(bootstrap, 1), on_assigned=fail) as consumer:
            with pytest.raises(ClientClosed):
                await anext(consumer)

    with pytest.raises(KeyError, match="no state"):
        asyncio.run(main())


def test_records_belong_to_the_worker_that_waits_for_the_reading_task(bootstrap):
    async def main():
        async def work(reads):
            for _ in range(reads):
                await asyncio.wait([asyncio.create_task(consumer.next_batch(1))])
            has_read.set()
            await may_end.wait()

        topic, has_read, may_end = await topic_of(bootstrap, 6), asyncio.Event(), asyncio.Event()
        async with member(bootstrap, topic) as consumer:
            slow = asyncio.create_task(work(2))
            await has_read.wait()
            await asyncio.create_task(consumer.next_batch(1))
            await consumer.commit()
            assert await committed(bootstrap, topic) == 1
            may_end.set()
            await slow
            await consumer.commit()
            assert await committed(bootstrap, topic) == 3

    asyncio.run(main())
