"""The share consumer against Barnabas: the checks that Apache Kafka passes too, failures, and the guide."""

from __future__ import annotations

import asyncio
import re
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import anyio
import pytest
import trio

from barnabas.client import (
    AcknowledgementFailed,
    BrokerError,
    ClientClosed,
    ConfigurationError,
    Retry,
    ShareConsumer,
    blocking,
)
from barnabas.client.queues.taking import Taking
from barnabas.operations.doctor.diagnosis import diagnose
from barnabas.testing import kafka
from tests.support.client import guide, kinds
from tests.support.client.queue_suite import CHECKS, LOCK, OVERRIDES, SHORT_LOCKS, new_queue, take

pytestmark = pytest.mark.cluster

SETTINGS = dict(each.split("=") for each in OVERRIDES)
SETUP, POOL, *EXAMPLES = sorted(
    re.findall(r"```python\n(.*?)```", guide.GUIDE.with_name("queues.md").read_text(), re.DOTALL),
    key=lambda example: "send_soon" not in example,
)


@pytest.fixture(scope="module")
def one():
    with kafka(settings=SETTINGS) as running:
        yield running


@pytest.fixture(scope="module")
def three():
    with kafka(brokers=3, settings=SETTINGS) as running:
        yield running


def queue_of(running, records, **options):
    return trio.run(lambda: new_queue(running.bootstrap, records, **options))


@pytest.mark.costly
@pytest.mark.turns("kind")
@pytest.mark.parametrize("name", CHECKS)
@pytest.mark.parametrize("kind", kinds.KINDS)
def test_share_consumer(one, kind, name):
    kinds.run(kind, CHECKS[name], one.bootstrap)


@pytest.mark.costly
@pytest.mark.turns("kind")
@pytest.mark.parametrize("example", [POOL, *EXAMPLES], ids=range(len(EXAMPLES) + 1))
@pytest.mark.parametrize("kind", kinds.KINDS)
def test_the_guides_examples_finish_the_queue(one, monkeypatch, kind, example):
    one.reset()
    one.create_queues({"mails": 3})
    guide.run_example(SETUP, one.bootstrap, kind, own_groups=False)
    lags, open_consumer = [], Taking.open

    def stop_when_done(taking):
        try:
            one.wait_for_group("mails")
            lags.append(one.lag("mails"))
        finally:
            taking.stop()

    def open_and_watch(taking):
        open_consumer(taking)
        threading.Thread(target=stop_when_done, args=[taking]).start()

    monkeypatch.setattr(Taking, "open", open_and_watch)
    guide.run_example(example, one.bootstrap, kind, own_groups=False)
    assert lags == [0]


def test_the_fixture_counts_unfinished_records_and_no_markers(one):
    named = queue_of(one, 0)
    with blocking.Producer(one.bootstrap, transactional_id="counted") as producer, producer.transaction():
        for _ in range(3):
            producer.send(named["topics"][0], b"v")
    assert one.lag(named["group"]) is None
    with blocking.ShareConsumer(one.bootstrap, **named, prefetch=False) as queue:
        for left in (3, 2, 1):
            [record] = queue.read(1, 60)
            assert one.lag(named["group"]) == left
            queue.acknowledge(record)
            queue.commit()
    one.wait_for_group(named["group"])
    one.reset()
    with blocking.Admin(one.bootstrap) as admin:
        assert admin.list_share_groups() == []


@pytest.mark.parametrize("failure", [{"close": True}, {"error": "SHARE_SESSION_NOT_FOUND"}])
async def test_a_lost_session_is_reported_and_its_records_come_again(one, failure):
    named = await new_queue(one.bootstrap, 1)
    async with ShareConsumer(one.bootstrap, **named, prefetch=False) as queue:
        [record] = await take(queue, 1)
        await trio.to_thread.run_sync(lambda: one.fail("ShareAcknowledge", **failure))
        queue.acknowledge(record)
        with pytest.raises(AcknowledgementFailed):
            await queue.commit()
        [again] = await take(queue, 1)
        queue.acknowledge(again)
        await queue.commit()
    assert (again.offset, again.delivery_count) == (0, 2)


async def test_a_fenced_member_goes_on(one):
    named = await new_queue(one.bootstrap, 1)
    await trio.to_thread.run_sync(lambda: one.fail("ShareGroupHeartbeat", "FENCED_MEMBER_EPOCH", times=2))
    async with ShareConsumer(one.bootstrap, **named) as queue:
        assert len(await take(queue, 1)) == 1


def test_a_cluster_without_share_groups_says_so(one):
    one.pretend("3.9")
    try:
        with (
            blocking.ShareConsumer(one.bootstrap, group="g", topics="t") as queue,
            pytest.raises(BrokerError, match="does not serve share groups"),
        ):
            queue.run(print, concurrency=3)
    finally:
        one.heal()


def test_ctrl_c_lets_running_handlers_finish(one):
    named = queue_of(one, 1)

    def handle(record):
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        while not queue._thread.client._acquiring.is_stopped:
            time.sleep(0.01)

    with pytest.raises(KeyboardInterrupt), blocking.ShareConsumer(one.bootstrap, **named) as queue:
        queue.run(handle, concurrency=2)
    assert one.lag(named["group"]) == 0


@pytest.mark.parametrize("kind", ["trio", "asyncio"])
def test_async_deserializers_serve_several_handlers(one, kind):
    async def decode(data):
        return data and int(data)

    async def work():
        values = []

        async def handle(record):
            values.append(record.value)
            if len(values) == 30:
                queue.stop()

        named = await new_queue(one.bootstrap, 30)
        async with kinds.ShareConsumer(
            one.bootstrap, **named, key_deserializer=decode, value_deserializer=decode
        ) as queue:
            await queue.run(handle, concurrency=5)
        return values

    assert sorted(kinds.run(kind, work)) == list(range(30))


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ({"topics": re.compile("t.*")}, "no patterns"),
        ({"topics": "a,b"}, "no patterns.*'a,b'"),
        ({"topics": []}, "topics must be"),
        ({"group": " "}, "group is empty"),
        ({"max_records": 0}, "at least 1"),
        ({"max_record": 1}, "did you mean 'max_records'"),
        ({"auto_offset_reset": "earliest"}, "share.auto.offset.reset"),
    ],
)
def test_wrong_arguments_are_refused(arguments, words):
    with pytest.raises(ConfigurationError, match=words):
        ShareConsumer("127.0.0.1:1", **{"group": "g", "topics": "t", **arguments})


async def test_a_closed_consumer_says_so():
    with pytest.raises(ClientClosed):
        await ShareConsumer("127.0.0.1:1", group="g", topics="t").read()


@pytest.mark.costly
def test_no_record_is_lost_while_leaders_move(three):
    named = queue_of(three, 600, partitions=3)
    seen = []

    def handle(record):
        seen.append(int(record.value))

    with blocking.ShareConsumer(three.bootstrap, **named, max_records=10) as queue:
        for record in queue:
            handle(record)
            if len(seen) % 100 == 0 and len(seen) < 500:
                three.move_leader(record.topic, record.partition)
            if len(seen) == 500:
                three.move_coordinator(named["group"])
                break
        worker = threading.Thread(target=queue.run, args=[handle])
        worker.start()
        try:
            three.wait_for_group(named["group"])
        finally:
            queue.stop()
            worker.join()
    assert set(seen) == set(range(600))


def test_a_record_is_kept_while_the_login_is_renewed():
    with kafka(secure=True, settings=SETTINGS | {"connections.max.reauth.ms": "1500"}) as running:
        settings = running.access.barnabas
        running.create_topic("t")
        with blocking.Admin(running.bootstrap, **settings) as admin:
            admin.alter_configs("group", {"g": {"share.auto.offset.reset": "earliest", **SHORT_LOCKS}})
        with blocking.Producer(running.bootstrap, **settings) as producer:
            producer.send("t", b"v")
        with blocking.ShareConsumer(running.bootstrap, group="g", topics="t", **settings) as queue:
            [record] = queue.read(1, 60)
            assert queue.read(1, 2 * LOCK) == []
            queue.acknowledge(record)
            queue.commit()


async def test_a_missing_topic_is_warned_of_and_read_once_it_exists(one, monkeypatch, caplog):
    monkeypatch.setattr("barnabas.client.queues.tasks.TOPIC_TIMEOUT", 0.01)
    named = await new_queue(one.bootstrap, 0) | {"topics": "comes-later"}
    async with ShareConsumer(one.bootstrap, **named) as queue:
        while "topic comes-later does not exist" not in caplog.text:
            assert await queue.read(1, 0.02) == []
        async with kinds.Producer(one.bootstrap) as producer:
            await producer.send("comes-later", b"v")
        assert len(await take(queue, 1)) == 1


def test_the_blocking_pool_runs_again_after_an_error(one):
    named = queue_of(one, 1)
    one.fail("ShareFetch", "GROUP_AUTHORIZATION_FAILED")
    with blocking.ShareConsumer(one.bootstrap, **named) as queue:
        with pytest.raises(BrokerError, match="GROUP_AUTHORIZATION_FAILED"):
            queue.run(print, concurrency=2)
        queue.run(lambda _: queue.stop(), concurrency=2)
    queue.stop()  # a signal may come late
    assert one.lag(named["group"]) == 0


@pytest.mark.parametrize("kind", kinds.KINDS)
def test_an_outage_does_not_use_up_the_queue_and_stop_ends_the_pause(one, kind):
    async def work():
        named, tried, failed = await new_queue(one.bootstrap, 2), [], anyio.Event()

        async def handle(record):
            tried.append(record.offset)
            if record.offset == 0:
                queue.reject(record)  # needs no pause
            else:
                failed.set()
            raise ConnectionError("the database is down")

        with anyio.fail_after(120):
            async with kinds.ShareConsumer(one.bootstrap, **named) as queue, anyio.create_task_group() as tasks:
                tasks.start_soon(lambda: queue.run(handle, retry=Retry(backoff=200, max_backoff=200)))
                await failed.wait()
                assert await queue.read(1, 0.3) == []
                queue.stop()
            async with kinds.ShareConsumer(one.bootstrap, **named) as queue:
                [again] = await take(queue, 1)
        assert (tried, again.offset, again.delivery_count) == ([0, 1], 1, 2)  # only a queue's topic gets copies

    kinds.run(kind, work)


async def test_the_end_of_the_renewals_is_warned_of(one, caplog):
    named = await new_queue(one.bootstrap, 1, settings={"share.record.lock.duration.ms": 1000})
    async with ShareConsumer(one.bootstrap, **named, max_processing_time=0.1) as queue:
        await take(queue, 2)
        assert caplog.text.count("offset 0 has had no outcome for max_processing_time=0.1 s") == 1


def test_a_handler_that_awaits_a_cancelled_task_has_failed(one, caplog):
    async def work():
        async def handle(record):
            if record.attempt == 1:
                task = asyncio.create_task(asyncio.Event().wait())
                task.cancel()
                await task
            queue.stop()

        async with kinds.ShareConsumer(one.bootstrap, **await new_queue(one.bootstrap, 1)) as queue:
            await queue.run(handle)
            return queue.statistics()

    counted = kinds.run("asyncio", work)
    assert (counted.records_released, counted.records_acknowledged) == (0, 1)
    assert "offset 0 failed with RuntimeError" in caplog.text


def test_the_doctor_finds_dead_letter_topics_that_cannot_be_written(one):
    one.reset()
    one.create_topic("dlq.closed")
    one.create_topic("dlq.open", errors_deadletterqueue_group_enable=True)

    async def look():
        async with kinds.Admin(one.bootstrap) as admin:
            for topic in ("dead", "dlq.missing", "dlq.closed", "dlq.open", ""):
                named = await new_queue(one.bootstrap, 0, settings={"errors.deadletterqueue.topic.name": topic})
                await admin.alter_share_group_offsets(named["group"], {(named["topics"][0], 0): 0})
            return (await diagnose(admin)).findings

    assert sorted(each.problem for each in trio.run(look) if each.check == "lost-dead-letters") == [
        "its dead-letter topic dead does not begin with dlq.",
        "its dead-letter topic dlq.closed does not have errors.deadletterqueue.group.enable=true",
        "its dead-letter topic dlq.missing does not exist",
    ]


@pytest.mark.costly
def test_the_command_says_that_a_share_group_needs_its_own_option(one):
    named = queue_of(one, 1)
    [topic], group = named["topics"], named["group"]
    with blocking.Admin(one.bootstrap) as admin:
        admin.alter_share_group_offsets(group, {(topic, 0): 0})
    command = [
        Path(sys.executable).with_name("barnabas"),
        "consume",
        topic,
        "--group",
        group,
        "--bootstrap",
        one.bootstrap,
    ]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert "a share group needs --queue" in ended.stderr
