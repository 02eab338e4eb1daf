"""`ShareConsumer.run` with a retry policy, and `Admin.create_queue`, for each kind of client."""

from __future__ import annotations

import json
from contextlib import asynccontextmanager
from contextvars import ContextVar
from functools import wraps
from inspect import signature

import anyio
import pytest

from barnabas.client import BrokerError, ConfigurationError, Retry, UndecodableRecord, blocking
from barnabas.client.dead_letters.headers import read_failure
from barnabas.client.queues.resending import read_resent
from barnabas.testing import kafka
from tests.support.client import kinds
from tests.support.client.kinds import Admin, Consumer, Producer, ShareConsumer
from tests.support.client.queue_suite import LOCK, OVERRIDES, SHORT_LOCKS, eventually, lag_of, new_queue, take
from tests.support.client.suite import TIMEOUT, unique

pytestmark = pytest.mark.cluster

QUICK = {"backoff": 0.01, "max_backoff": 0.01}
SLOW = {"backoff": 600, "max_backoff": 600}


@pytest.fixture(scope="module")
def one():
    with kafka(settings=dict(each.split("=") for each in OVERRIDES)) as running:
        yield running


def for_kinds(*chosen):
    """Runs an async test with these kinds of client. It must have the argument `kind`."""

    def decorate(test):
        async def in_time(arguments):
            with anyio.fail_after(2 * TIMEOUT):
                await test(**arguments)

        @pytest.mark.parametrize("kind", chosen or kinds.KINDS)
        @wraps(test)
        def run(**arguments):
            kinds.run(arguments["kind"], in_time, arguments)

        del run.__wrapped__
        run.__signature__ = signature(test)
        return run

    return decorate


async def queue_with(one, jobs, settings=None):
    name = unique("jobs")
    async with Admin(one.bootstrap) as admin:
        await admin.alter_configs("group", {name: {"share.assignment.interval.ms": 0, **(settings or {})}})
        await admin.create_queue(name, partitions=1)
    async with Producer(one.bootstrap) as producer:
        for job in jobs:
            await producer.send_soon(name, job, key=b"k", headers=[("own", b"1")])
    return name


@asynccontextmanager
async def working(one, name, handler, settings=None, **how):
    """Runs a pool while the block does, and stops it."""
    async with (
        ShareConsumer(one.bootstrap, **{"group": name, "topics": name, **(settings or {})}) as queue,
        anyio.create_task_group() as tasks,
    ):
        tasks.start_soon(lambda: queue.run(handler, **how))
        try:
            yield queue
        finally:
            queue.stop()


async def until(is_so):
    while not is_so():  # noqa: ASYNC110 - nothing announces it
        await anyio.sleep(0.01)


async def finished(one, name):
    await eventually(lambda: lag_of(one.bootstrap, name), 0)


async def records_of(one, topic):
    async with Consumer(one.bootstrap, isolation_level="read_committed") as consumer:
        await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
        return [record async for record in consumer]


@for_kinds()
async def test_a_waiting_job_holds_no_worker_and_stop_sends_its_copy(one, kind):
    name, done = await queue_with(one, [b"%d" % number for number in range(30)]), []

    async def handle(record):
        if record.offset % 10 == 0:
            raise ConnectionError
        done.append(record.offset)

    async with working(one, name, handle, retry=Retry(**SLOW)) as queue:
        await until(lambda: len(done) == 27 and queue.statistics().records_waiting == 3)
    async with ShareConsumer(one.bootstrap, group=name, topics=name) as queue:
        copies = await take(queue, 3)
    assert sorted(each.value for each in copies) == [b"0", b"10", b"20"]
    assert sorted((each.offset, read_resent(each.headers).attempts) for each in copies) == [(30, 1), (31, 1), (32, 1)]


@for_kinds()
async def test_pauses_outlast_the_lock_and_the_processing_time_and_attempts_start_afresh(one, kind):
    name, seen = await queue_with(one, [b"[1]"], SHORT_LOCKS), []

    async def handle(record):
        seen.append((record.attempt, record.delivery_count, record.value.pop(), record.headers.pop()))
        if record.attempt == 1:
            raise ConnectionError

    settings = {"value_deserializer": json.loads, "max_processing_time": 0.1}
    async with working(one, name, handle, settings, retry=Retry(backoff=1.5 * LOCK)):
        await until(lambda: len(seen) == 2)
    assert seen == [(attempt, 1, 1, ("own", b"1")) for attempt in (1, 2)]


@for_kinds()
async def test_a_job_that_is_given_up_is_one_dead_letter_with_its_exception(one, kind, caplog):
    name, tried = await queue_with(one, [b"1", b"2", b"{", b"4"]), []

    async def handle(record):
        tried.append(record.value)
        if record.value < 4:
            raise (ConnectionError, KeyError)[record.value - 1]("secret")

    retry = Retry(attempts=8, not_retried=KeyError, **QUICK)
    async with working(one, name, handle, {"value_deserializer": json.loads}, retry=retry) as queue:
        await until(lambda: queue.statistics().records_given_up == 3)
        await finished(one, name)
    letters = sorted(await records_of(one, f"dlq.{name}"), key=lambda letter: letter.value)
    assert sorted(tried) == [1] * 8 + [2, 4]
    assert [(each.key, each.value, each.headers[0], read_failure(each.headers).cause) for each in letters] == [
        (b"k", b"1", ("own", b"1"), "ConnectionError"),
        (b"k", b"2", ("own", b"1"), "KeyError"),
        (b"k", b"{", ("own", b"1"), "json.decoder.JSONDecodeError"),
    ]
    assert (
        f"offset 0 failed with ConnectionError, and is given up after attempt 8; it is now in dlq.{name}" in caplog.text
    )
    assert "secret" not in caplog.text


@for_kinds()
async def test_a_fatal_error_ends_run_and_gives_the_jobs_back(one, kind):
    name = await queue_with(one, [b"waits", b"fatal"])

    async def handle(record):
        raise (ConnectionError, PermissionError)[record.offset]

    async with ShareConsumer(one.bootstrap, group=name, topics=name) as queue:
        with pytest.raises(PermissionError):
            await queue.run(handle, retry=Retry(fatal=PermissionError, **SLOW))
        assert sorted(each.value for each in await take(queue, 2)) == [b"fatal", b"waits"]


@for_kinds()
async def test_a_policy_of_another_type_is_refused(one, kind):
    async def handle(record):
        raise AssertionError

    async with ShareConsumer(one.bootstrap, group="g", topics="t") as queue:
        with pytest.raises(ConfigurationError, match="a Retry"):
            await queue.run(handle, retry=3)


@for_kinds()
async def test_a_group_without_a_dead_letter_topic_gets_one(one, kind):
    named = await new_queue(one.bootstrap, 1)
    async with Admin(one.bootstrap) as admin:
        await admin.alter_configs("topic", {named["topics"][0]: {"max.message.bytes": 5_000_000}})

    async def handle(record):
        raise ConnectionError

    async with working(one, None, handle, named, retry=Retry(attempts=1)) as queue:
        await until(lambda: queue.statistics().records_given_up)
    [letter] = await records_of(one, topic := f"dlq.{named['group']}")
    assert (letter.value, read_failure(letter.headers).cause) == (b"0", "ConnectionError")
    async with Admin(one.bootstrap) as admin:
        configs = {each.name: each.value for each in (await admin.describe_configs("topic", [topic]))[topic]}
    assert int(configs["max.message.bytes"]) > 5_000_000


@pytest.mark.parametrize("is_decodable", [True, False])
@for_kinds()
async def test_a_worker_that_may_not_create_a_dead_letter_topic_stops(one, kind, is_decodable):
    named = await new_queue(one.bootstrap, 1)
    await anyio.to_thread.run_sync(one.fail, "CreateTopics", "TOPIC_AUTHORIZATION_FAILED")

    async def handle(record):
        raise ConnectionError

    async with ShareConsumer(one.bootstrap, **named, key_deserializer=None if is_decodable else int) as queue:
        with pytest.raises(ConnectionError if is_decodable else UndecodableRecord):
            await queue.run(handle, retry=Retry(attempts=1))
    async with ShareConsumer(one.bootstrap, **named) as queue:
        assert [each.offset for each in await take(queue, 1)] == [0]


@for_kinds()
async def test_create_queue_makes_what_is_missing_and_keeps_the_rest(one, kind):
    name = unique("jobs")

    async def own(admin, what, of):
        return {each.name: each.value for each in (await admin.describe_configs(what, [of]))[of] if each.source == what}

    async with Admin(one.bootstrap) as admin:
        await admin.create_topics({f"dlq.{name}": 2})
        await admin.alter_configs("group", {"g" + name: {"share.auto.offset.reset": "by_duration:PT1H"}})
        await admin.create_queue(name, partitions=3, configs={"retention.ms": 10**9})
        await admin.create_queue(name, partitions=5, group="g" + name)
        assert len((await admin.describe_topics([name]))[name].partitions) == 3
        assert await own(admin, "topic", name) == {"retention.ms": "1000000000"}
        assert await own(admin, "topic", f"dlq.{name}") == {"errors.deadletterqueue.group.enable": "true"}
        safe = {
            "share.auto.offset.reset": "earliest",
            "share.isolation.level": "read_committed",
            "errors.deadletterqueue.topic.name": f"dlq.{name}",
            "errors.deadletterqueue.copy.record.enable": "true",
        }
        assert await own(admin, "group", name) == safe
        assert await own(admin, "group", "g" + name) == safe | {"share.auto.offset.reset": "by_duration:PT1H"}
        with pytest.raises(BrokerError, match="INVALID_REPLICATION_FACTOR"):
            await admin.create_queue("too-safe", replication_factor=9)
        assert not [topic.name for topic in await admin.list_topics() if "too-safe" in topic.name]


@for_kinds()
async def test_a_long_pause_goes_through_the_waiting_topic(one, kind):
    name, seen = await queue_with(one, [b"job"]), []

    async def handle(record):
        seen.append((record.offset, record.attempt, record.key, record.headers))
        raise ConnectionError

    async with working(one, name, handle, retry=Retry(duration=3600, backoff=3600, max_backoff=3600)) as queue:
        await until(lambda: queue.statistics().records_acknowledged)
        await anyio.to_thread.run_sync(one.move_clock, 3601)
        await until(lambda: queue.statistics().records_given_up)
    assert [each[1:] for each in seen] == [(attempt, b"k", [("own", b"1")]) for attempt in (1, 2)]
    assert seen[0][0] < seen[1][0]


@pytest.mark.parametrize("refused", ["DescribeConfigs", "Produce"])
@for_kinds("trio")
async def test_a_refused_request_does_not_lose_the_dead_letter(one, kind, caplog, refused):
    name = await queue_with(one, [b"job"])

    async def handle(record):
        await anyio.to_thread.run_sync(one.fail, refused, "TOPIC_AUTHORIZATION_FAILED")
        raise ConnectionError("the cause")

    async with working(one, name, handle, retry=Retry(attempts=1)) as queue:
        await until(lambda: queue.statistics().records_given_up)
        await finished(one, name)
    [letter] = await records_of(one, f"dlq.{name}")
    by_broker = refused == "Produce"
    assert (letter.value, read_failure(letter.headers).is_of_share_group) == (b"job", by_broker)
    assert ("it is rejected, and only the broker can write a dead letter" in caplog.text) == by_broker
    assert ("ConnectionError: the cause" in caplog.text) == by_broker


@for_kinds()
async def test_each_job_has_a_fresh_context_and_the_consumer_is_healthy(one, kind):
    name, language, seen = await queue_with(one, [b"1", b"2", b"3"]), ContextVar("language", default="en"), []

    def plain(_record):
        seen.append(language.get())
        language.set("de")

    async def handle(record):
        plain(record)

    if kind == "blocking":
        with blocking.ShareConsumer(one.bootstrap, group=name, topics=name) as queue:
            queue.run(lambda record: (plain(record), record.offset == 2 and queue.stop()))
            assert queue.health()
    else:
        async with working(one, name, handle) as queue:
            await until(lambda: len(seen) == 3)
            assert queue.health()
    assert (seen, bool(queue.health())) == (["en"] * 3, False)
