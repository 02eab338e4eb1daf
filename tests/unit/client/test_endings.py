"""What clients commit, deliver and raise when a loop, a task or a block ends."""

import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing, suppress

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from barnabas.client import ConfigurationError, Consumer, DeadLetters, Producer, RecordsDropped, Retry, TimedOut
from barnabas.client.cluster import Cluster
from barnabas.protocol.records.builder import build_batch
from tests.support.client.fake_brokers import FakeCluster
from tests.support.client.fake_group import FakeGroup

PLACE = ("t", 0)


@pytest.fixture
async def brokers(nursery):
    brokers = FakeCluster(nursery)
    brokers.create("t")[0].append(memoryview(build_batch([(1000, None, b"v")] * 6)))
    FakeGroup(brokers)
    await brokers.start()
    return brokers


@pytest.fixture
async def cluster(brokers):
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster:
        yield cluster


def member(cluster, **settings):
    return Consumer(cluster, group="g", topics="t", auto_offset_reset="earliest", **settings)


async def committed(cluster):
    async with Consumer(cluster, group="g") as consumer:
        return [each.offset for each in (await consumer.committed([PLACE])).values()]


@pytest.mark.parametrize("way", [lambda it: it, lambda it: it.batches(1), lambda it: it.columns(1)])
@pytest.mark.parametrize(("end", "offset"), [("break", 2), ("return", 2), ("error", 0), ("timeout", 0)])
async def test_only_a_loop_that_is_left_on_purpose_finishes_its_record(cluster, way, end, offset, autojump_clock):
    async def loop(source):
        with suppress(KeyError), trio.move_on_after(100):
            async for got in source:
                if end == "break":
                    break
                if end == "return":
                    return got
                await trio.sleep(200 if end == "timeout" else 0)
                raise KeyError
        return None

    async with member(cluster) as consumer:
        source = way(consumer)
        await loop(source)
        await loop(source)
    assert await committed(cluster) == [offset]


async def test_a_seek_skips_the_record_that_has_failed(cluster, autojump_clock):
    async with member(cluster) as consumer:
        with suppress(KeyError):
            async for _ in consumer:
                raise KeyError
        consumer.seek(*PLACE, 1)
        assert (await anext(consumer)).offset == 1


async def test_the_record_of_a_stuck_task_comes_again_while_others_read(cluster, autojump_clock):
    async def read():
        async for record in consumer:
            seen.append(record.offset)

    seen = []
    async with member(cluster, max_poll_interval=20) as consumer, trio.open_nursery() as tasks:
        await anext(consumer)
        tasks.start_soon(read)
        await trio.sleep(15)
        assert (seen, await committed(cluster)) == ([1, 2, 3, 4, 5], [0])
        with pytest.raises(ConfigurationError, match="unfinished records"), ThreadPoolExecutor() as other:
            other.submit(consumer.consumed_in_transaction).result()  # an await would let the clock jump
        await trio.sleep(60)
        assert (seen[5:], await committed(cluster)) == ([0, 1, 2, 3, 4, 5], [6])
        tasks.cancel_scope.cancel()


async def test_a_task_commits_for_the_one_that_waits_for_it(cluster, autojump_clock):
    async with member(cluster, enable_auto_commit=False) as consumer, trio.open_nursery() as tasks:
        await anext(consumer)
        tasks.start_soon(consumer.commit)
    assert await committed(cluster) == [1]


async def test_run_raises_a_handlers_error_and_goes_on_at_the_first_unfinished_record(cluster, autojump_clock):
    async def handler(record):
        await trio.sleep({1: 9, 3: 2}.get(record.offset, 1))
        if record.offset == 3:
            raise KeyError

    async with member(cluster) as consumer:
        with pytest.raises(KeyError):
            await consumer.run(handler, concurrency=6, retry=Retry(attempts=1))
        assert (await anext(consumer)).offset == 1


@pytest.mark.parametrize(("end", "offsets"), [("earliest", [0, 1, 2, 3, 4, 5]), ("latest", [])])
async def test_seek_finds_the_ends_of_the_log(cluster, end, offsets, autojump_clock):
    settings = {"auto_offset_reset": "none", "on_assigned": lambda _: consumer.seek(*PLACE, end)}
    async with Consumer(cluster, group="g", topics="t", **settings) as consumer:
        assert [record.offset for record in await consumer.read(max_wait=30)] == offsets
        assert consumer.position(*PLACE) == 6


@pytest.mark.parametrize("end", ["ordinary", "cancelled", "cancelled while it closes", "error"])
async def test_dropped_records_are_reported_and_their_input_is_not_committed(brokers, cluster, end, autojump_clock):
    async def copy():
        with trio.CancelScope() as scope:
            async with member(cluster, auto_commit_interval=1000) as consumer, Producer(cluster) as producer:
                await producer.send("t", (await anext(consumer)).value)
                brokers.topics["t"][0].leader = -1
                await producer.send_soon("t", b"dropped")
                scope.relative_deadline = 1 if "cancelled" in end else 1000
                await trio.sleep(2 if end == "cancelled" else 0)
                if end == "error":
                    raise KeyError

    with pytest.raises(KeyError if end == "error" else RecordsDropped, match=r"unacknowledged records \(1\)"):
        await copy()
    assert await committed(cluster) == []


async def test_a_second_ctrl_c_ends_the_wait_of_a_cancelled_producer(brokers, cluster, autojump_clock):
    async def send():
        with trio.CancelScope() as scope:
            async with Producer(cluster) as producer:
                await producer.send("t", b"first")
                brokers.hanging.add(1)
                scope.relative_deadline = 1
                await producer.send("t", b"second")

    heard = []
    before = signal.signal(signal.SIGINT, lambda *_: heard.append(trio.current_time()))
    try:
        async with trio.open_nursery() as tasks:
            tasks.start_soon(send)
            await trio.sleep(2)
            await wait_all_tasks_blocked()
            assert tasks.child_tasks
            signal.raise_signal(signal.SIGINT)
    finally:
        signal.signal(signal.SIGINT, before)
    assert heard == [trio.current_time()]


@pytest.mark.parametrize(("seconds", "offset"), [(1, 6), (200, 0)])
async def test_a_timeout_leaves_the_records_of_a_single_read_unfinished(cluster, seconds, offset, autojump_clock):
    async with member(cluster) as consumer:
        with trio.move_on_after(100), trio.CancelScope():
            await consumer.next_batch()
            await trio.sleep(seconds)
    assert await committed(cluster) == [offset]


@pytest.mark.parametrize("by_hand", [False, True])
async def test_no_commit_overtakes_the_records_that_were_sent(brokers, cluster, by_hand, autojump_clock):
    async with member(cluster, enable_auto_commit=not by_hand) as consumer, Producer(cluster) as producer:
        records, out = await consumer.next_batch(), brokers.create("out", [-1])[0]
        for record in records:
            await producer.send_soon("out", record.value)
        await consumer.read(max_wait=50)
        if by_hand:
            with pytest.raises(TimedOut, match="not acknowledged yet"):
                await consumer.commit()
        assert await committed(cluster) == []
        brokers.move("out", 0, 1)
        await (consumer.commit() if by_hand else consumer.read(max_wait=50))
        assert (out.end, await committed(cluster)) == (6, [6])


async def test_a_record_that_fails_unnoticed_stops_its_consumer(brokers, cluster, autojump_clock):
    async def copy():
        async with Producer(cluster, delivery_timeout=1) as producer, member(cluster) as consumer:
            with trio.fail_after(100):
                async for record in consumer:
                    brokers.create("out", [-1])
                    await producer.send_soon("out", record.value)

    with pytest.raises(RecordsDropped):
        await copy()
    assert await committed(cluster) == []


@pytest.mark.parametrize("patience", [0.5, 100])
async def test_a_failure_that_the_program_has_seen_stops_nothing(brokers, cluster, patience, autojump_clock):
    async with Producer(cluster, delivery_timeout=1) as producer, member(cluster) as consumer:
        await consumer.next_batch()
        brokers.create("out", [-1])
        with suppress(TimedOut), trio.move_on_after(patience):
            await producer.send("out", b"v")
        await consumer.read(max_wait=50)
    assert await committed(cluster) == [6]


@pytest.mark.parametrize(("caught", "offset"), [(KeyError, 6), (OSError, 0)])
async def test_a_commit_in_finally_leaves_out_the_records_that_have_failed(cluster, caught, offset, autojump_clock):
    with suppress(KeyError):
        async with member(cluster, enable_auto_commit=False) as consumer:
            try:
                await consumer.next_batch()
                raise KeyError
            except caught:
                await consumer.commit()
                assert await committed(cluster) == [6]
            finally:
                await consumer.commit()
    assert await committed(cluster) == [offset]


async def test_a_close_says_when_doubt_holds_the_last_read_back(cluster, caplog, autojump_clock):
    async with member(cluster) as consumer:
        with suppress(KeyError):
            while not await consumer.read():
                pass
    assert await committed(cluster) == [0]
    assert "call commit(record)" in caplog.text


async def test_no_commit_passes_a_failure_whose_receipt_is_still_unchecked(brokers, cluster, autojump_clock):
    async with Producer(cluster, delivery_timeout=1) as producer, member(cluster) as consumer:
        await consumer.next_batch()
        brokers.create("out", [-1])
        receipt = await producer.send_soon("out", b"v")
        await consumer.read(max_wait=50)
        with pytest.raises(TimedOut, match="receipt"):
            await consumer.commit()
        assert await committed(cluster) == []
        with pytest.raises(TimedOut):
            await receipt.wait()
    assert await committed(cluster) == [6]


async def test_a_read_says_once_that_an_abandoned_generator_repeats_its_record(cluster, caplog, autojump_clock):
    async with member(cluster) as consumer:
        for _ in range(3):
            async with aclosing(each async for each in consumer) as records:
                assert (await anext(records)).offset == 0
        assert caplog.text.count("call commit(record)") == 1


@pytest.mark.parametrize("way", ["handle", "run"])
async def test_a_drain_ends_the_pause_of_a_failed_record(brokers, cluster, way, autojump_clock):
    def handler(record):
        seen.append(record.offset)
        if record.offset == 2:
            raise KeyError

    seen, dead = [], brokers.create("dead")[0]
    async with Consumer(cluster, group="g") as consumer, trio.open_nursery() as tasks:
        await consumer.assign({PLACE: 0})
        tasks.start_soon(getattr(consumer, way), handler, DeadLetters("dead", backoff=60))
        await trio.sleep(10)
        consumer.drain()
    assert trio.current_time() < 20
    assert (seen, dead.end, await committed(cluster)) == ([0, 1, 2], 0, [2])


async def test_a_drain_ends_the_wait_for_a_longer_list(cluster, autojump_clock):
    async with member(cluster) as consumer, trio.open_nursery() as tasks:
        tasks.start_soon(consumer.next_batch, 100, 200)
        await trio.sleep(10)
        consumer.drain()
    assert trio.current_time() < 20
    assert await committed(cluster) == [0]
