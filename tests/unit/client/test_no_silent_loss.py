"""A client never skips or drops a record without telling the program."""

import gc
import logging
import pickle
from contextlib import suppress

import pytest
import trio

import barnabas.client
from barnabas.client import (
    BrokerError,
    ClientError,
    Consumer,
    ConsumerRecord,
    LogTruncated,
    Producer,
    UndecodableRecord,
)
from barnabas.client.cluster import Cluster
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.records.builder import build_batch
from tests.support.client import fake_brokers
from tests.support.client.fake_brokers import FakeCluster
from tests.support.client.fake_group import FakeGroup

PLACE = ("t", 0)


@pytest.fixture
async def brokers(nursery):
    brokers = FakeCluster(nursery)
    batch = build_batch([(1000, None, value) for value in (b"0", b"1", b"bad", b"3")])
    brokers.create("t")[0].append(memoryview(batch))
    FakeGroup(brokers)
    await brokers.start()
    return brokers


@pytest.fixture
async def cluster(brokers):
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster:
        yield cluster


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize("reset", ["earliest", "none"])
async def test_no_record_arrives_before_on_assigned_returns(cluster, protocol, reset, autojump_clock):
    events = []

    async def load_state(places):
        consumer.seek(*PLACE, 1)
        consumer.resume(places)
        await trio.sleep(2)
        consumer.seek(*PLACE, 3)
        events.append("loaded")

    consumer = Consumer(
        cluster, group="g", topics="t", group_protocol=protocol, auto_offset_reset=reset, on_assigned=load_state
    )
    async with consumer:
        events.append((await anext(consumer)).offset)
    assert events == ["loaded", 3]


async def test_a_partition_that_on_assigned_gives_no_start_still_fails(cluster, autojump_clock):
    async with Consumer(cluster, group="g", topics="t", auto_offset_reset="none", on_assigned=len) as consumer:
        with pytest.raises(BrokerError, match="no committed offset"):
            await anext(consumer)


@pytest.mark.parametrize("most", [None, 10])
async def test_an_undecodable_record_is_unread_until_the_program_goes_on_after_its_error(cluster, most):
    def read():
        return tuple(consumer.consumed(with_record_in_hand=in_hand)[PLACE] for in_hand in (False, True))

    async with Consumer(cluster, value_deserializer=int) as consumer:
        await consumer.assign({PLACE: 0})
        assert [record.value for record in await consumer.next_batch(most)] == [0, 1]
        assert read() == (0, 2)
        with pytest.raises(UndecodableRecord, match="offset 2"):
            await consumer.next_batch(most)
        assert read() == (2, 3)
        assert [record.value for record in await consumer.next_batch(most)] == [3]
        assert read() == (3, 4)


async def test_a_seek_past_an_undecodable_record_drops_its_error(cluster):
    async with Consumer(cluster, value_deserializer=int) as consumer:
        await consumer.assign({PLACE: 0})
        await consumer.next_batch()
        consumer.seek(*PLACE, 3)
        assert [record.value for record in await consumer.next_batch()] == [3]


@pytest.mark.parametrize("reset", ["earliest", "latest", "none"])
async def test_a_topic_that_is_created_again_is_read_from_its_start(
    brokers, cluster, reset, monkeypatch, autojump_clock
):
    async def report(topic_id):
        monkeypatch.setattr(fake_brokers, "topic_id_of", lambda _: topic_id)
        await cluster.refresh(["t"])

    old_id = fake_brokers.topic_id_of("t")
    monkeypatch.setattr(brokers, "_name", lambda *_: "t")
    async with Consumer(cluster, auto_offset_reset=reset) as consumer:
        await consumer.assign({PLACE: 0})
        assert len(await consumer.next_batch()) == 4
        await report(b"n" * 16)
        if reset == "none":
            with pytest.raises(LogTruncated, match="from offset 0 to 3"):
                await consumer.read(10, 5)
            return
        assert [record.offset for record in await consumer.read(10, 5)] == [0, 1, 2, 3]
        for topic_id in (old_id, b"n" * 16):
            await report(topic_id)
            assert await consumer.read(10, 5) == [], "old metadata does not start it over again"


async def test_the_offset_of_a_time_after_the_last_record_is_the_end(cluster):
    async with Consumer(cluster, auto_offset_reset="earliest") as consumer:
        await consumer.assign({PLACE: -1})
        assert consumer.position(*PLACE) == 4


@pytest.mark.parametrize(
    ("error", "offsets"),
    [
        (KeyError(), []),
        (SystemExit(1), []),
        (BaseExceptionGroup("", [KeyboardInterrupt(), KeyError()]), []),
        (SystemExit(0), [2]),
        (KeyboardInterrupt(), [2]),
        (BaseExceptionGroup("", [KeyboardInterrupt()]), [2]),
    ],
    ids=repr,
)
async def test_a_stop_commits_the_finished_records_and_a_failure_none(cluster, error, offsets, autojump_clock):
    with suppress(type(error)):
        async with Consumer(cluster, group="g", topics="t") as consumer:
            async for record in consumer:
                if record.offset == 2:
                    raise error
    async with Consumer(cluster, group="g") as consumer:
        assert [at.offset for at in (await consumer.committed([PLACE])).values()] == offsets


async def test_a_pause_that_cannot_have_its_effect_is_logged(cluster, caplog):
    async with Consumer(cluster, group="g") as consumer:
        consumer.pause(PLACE)
    assert caplog.messages == ["t-0 is not assigned, so it is not paused"]


@pytest.mark.parametrize("error", [ZeroDivisionError, SystemExit])
async def test_records_are_sent_although_the_block_fails(cluster, error, autojump_clock):
    with suppress(error):
        async with Producer(cluster, linger=60) as producer:
            receipt = await producer.send_soon("t", b"4")
            raise error
    assert receipt.result().offset == 4


async def test_only_a_loss_that_the_program_does_not_see_is_reported(brokers, cluster, autojump_clock, caplog):
    async def send():
        async with Producer(cluster, delivery_timeout=2) as producer:
            await producer.send("t", b"written")
            brokers.hanging.add(1)
            with suppress(ClientError):
                await producer.send("t", b"seen")
            assert not caplog.messages
            for _ in range(3):
                await producer.send_soon("t", b"unseen")
                await producer._drain()
            [said] = caplog.messages
            assert said.startswith("records were not written, and the program did not check their receipts: 1 records")

    gc.collect()  # the receipts of earlier tests warn when they are collected
    caplog.clear()
    caplog.set_level(logging.WARNING, "barnabas.client")
    with pytest.raises(barnabas.client.RecordsDropped, match=r"records \(3\)"):
        await send()


ARGUMENTS = {
    "BrokerError": (ErrorCode.MESSAGE_TOO_LARGE, "t-0"),
    "CommitFailed": (ErrorCode.ILLEGAL_GENERATION, "group g"),
    "ProducerFenced": (ErrorCode.PRODUCER_FENCED, "till"),
    "NoBrokersAvailable": ([("a:1", "refused")],),
    "SchemaRegistryError": (40401, "no such subject", 404),
    "AcknowledgementFailed": ({("t", 0): [3]}, 1, ClientError("why")),
    "RecordsDropped": (3, "why"),
    "LogTruncated": ("t", 0, 9, 5),
    "UndecodableRecord": (ConsumerRecord("t", 0, 2, 1000, None, b"bad", []), ValueError("no number")),
}
EXPORTED = [getattr(barnabas.client, name) for name in barnabas.client.__all__]


@pytest.mark.parametrize(
    "kind", [each for each in EXPORTED if isinstance(each, type) and issubclass(each, ClientError)]
)
def test_an_error_can_leave_a_worker_process(kind):
    error = kind(*ARGUMENTS.get(kind.__name__, ("why",)))
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), repr(vars(copy))) == (kind, str(error), repr(vars(error)))
