"""What the share consumer must do with any cluster: the same against Barnabas and Apache Kafka, for each of `kinds`.

The cluster needs OVERRIDES, which allow short locks.
"""

from __future__ import annotations

import json
import pickle
from collections import Counter
from contextlib import suppress

import anyio
import anyio.lowlevel
import pytest

from barnabas.client import AcknowledgementFailed, Retry, UndecodableRecord
from barnabas.client.admin import GROUP, TOPIC, ShareOffset
from barnabas.client.errors import BrokerError, ConfigurationError
from barnabas.protocol.errors import ErrorCode
from tests.support.client.kinds import Admin, Consumer, Producer, ShareConsumer
from tests.support.client.suite import TIMEOUT, new_topic, unique

OVERRIDES = ("group.share.min.record.lock.duration.ms=1000",)
LOCK = 2.0
SHORT_LOCKS = {"share.record.lock.duration.ms": int(LOCK * 1000)}


async def eventually(ask, wanted):
    with anyio.move_on_after(TIMEOUT):
        while await ask() != wanted:  # noqa: ASYNC110 - the cluster tells nobody
            await anyio.sleep(0.05)
    assert await ask() == wanted


async def new_queue(bootstrap, records, *, partitions=1, settings=None):
    """The arguments of a share consumer whose group starts at the first record."""
    topic, group = await new_topic(bootstrap, partitions=partitions, records=records), unique("q")
    settings = {"share.auto.offset.reset": "earliest", "share.assignment.interval.ms": 0, **(settings or {})}
    async with Admin(bootstrap) as admin:
        assert await admin.alter_configs(GROUP, {group: settings}) == {group: None}

        async def known():
            described = (await admin.describe_configs(GROUP, [group]))[group]
            return settings.keys() <= {each.name for each in described if each.source == "group"}

        await eventually(known, True)
    return {"group": group, "topics": [topic]}


async def lag_of(bootstrap, group):
    async with Admin(bootstrap) as admin:
        lags = [getattr(each, "lag", None) for each in (await admin.share_group_offsets(group)).values()]
    return None if None in lags else sum(lags)


async def take(queue, count):
    records = []
    while len(records) < count:
        records += await queue.read(count - len(records), 5)
    return records


async def check_a_finished_body_acknowledges(bootstrap):
    named = await new_queue(bootstrap, 600, partitions=3)
    seen = []
    async with ShareConsumer(bootstrap, **named) as queue:
        async for record in queue:
            seen.append((int(record.value), record.delivery_count))
            if len(seen) == 600:
                queue.stop()
        await queue.commit()
        counted = queue.statistics()
    assert sorted(seen) == [(number, 1) for number in range(600)]
    assert (counted.records_acquired, counted.records_acknowledged, counted.records_in_progress) == (600, 600, 0)
    assert pickle.loads(pickle.dumps(record)) == record
    await eventually(lambda: lag_of(bootstrap, named["group"]), 0)


async def check_release_and_reject(bootstrap):
    named = await new_queue(bootstrap, 3, settings={"share.delivery.count.limit": 3})
    seen = []
    async with ShareConsumer(bootstrap, **named) as queue:
        async for record in queue:
            seen.append((record.offset, record.delivery_count))
            if record.offset == 0:
                queue.release(record)
                queue.acknowledge(record)  # the first outcome stands
            elif record.offset == 1:
                queue.reject(record)
            if len(seen) == 5:
                queue.stop()
        await queue.commit()
    assert sorted(seen) == [(0, 1), (0, 2), (0, 3), (1, 1), (2, 1)]
    await eventually(lambda: lag_of(bootstrap, named["group"]), 0)


async def check_an_unfinished_body_does_not_acknowledge(bootstrap):
    named = await new_queue(bootstrap, 1)
    counts = []
    async with ShareConsumer(bootstrap, **named) as queue:
        with suppress(ZeroDivisionError):
            async for record in queue:
                counts.append(record.delivery_count)
                raise ZeroDivisionError
        with anyio.CancelScope() as scope:
            async for record in queue:
                counts.append(record.delivery_count)
                scope.cancel()
                await anyio.sleep_forever()
        async for records in queue.batches():
            counts.append(records[0].delivery_count)
            break
    async with ShareConsumer(bootstrap, **named) as queue:
        counts += [record.delivery_count for record in await take(queue, 1)]
    assert counts == [1, 2, 3, 4]


async def check_locks_are_renewed(bootstrap):
    named = await new_queue(bootstrap, 1, settings=SHORT_LOCKS)
    async with ShareConsumer(bootstrap, **named) as queue:
        async for _ in queue:
            async with ShareConsumer(bootstrap, **named) as rival:
                assert await rival.read(1, 1.6 * LOCK) == []
            queue.stop()
        await queue.commit()


async def check_a_stuck_handler_loses_its_record(bootstrap):
    named = await new_queue(bootstrap, 1, settings=SHORT_LOCKS)
    async with ShareConsumer(bootstrap, **named, max_processing_time=0.1) as queue:
        [record] = await take(queue, 1)
        async with ShareConsumer(bootstrap, **named) as rival:
            [again] = await take(rival, 1)
            with pytest.raises(ConfigurationError, match="this share consumer"):
                queue.acknowledge(again)
            queue.acknowledge(record)
            with pytest.raises(AcknowledgementFailed, match="lock ran out") as raised:
                await queue.commit()
            await queue.commit()
            rival.acknowledge(again)
            await rival.commit()
        assert queue.statistics().acknowledgements_failed == 1
    assert (again.delivery_count, raised.value.offsets) == (2, {(record.topic, 0): [0]})


async def check_a_slow_worker_leaves_records_to_others(bootstrap):
    named = await new_queue(bootstrap, 20)
    async with ShareConsumer(bootstrap, **named) as slow:
        async for _ in slow:
            async with ShareConsumer(bootstrap, **named) as quick:
                others = await take(quick, 19)
            slow.stop()
    assert [record.delivery_count for record in others] == [1] * 19


async def check_handlers_run_at_the_same_time(bootstrap):
    named = await new_queue(bootstrap, 12)
    running, most, done, full = set(), 0, Counter(), anyio.Event()

    async def handle(record):
        nonlocal most
        running.add(record.offset)
        most = max(most, len(running))
        if len(running) == 4:
            full.set()
        await full.wait()
        await anyio.lowlevel.checkpoint()
        running.discard(record.offset)
        if (record.offset, record.attempt) == (5, 1):
            raise ValueError("the first attempt fails")
        done[record.offset] = record.attempt
        if len(done) == 12:
            queue.stop()

    async with ShareConsumer(bootstrap, **named) as queue:
        await queue.run(handle, concurrency=4)
    assert (most, done) == (4, dict.fromkeys(range(12), 1) | {5: 2})
    await eventually(lambda: lag_of(bootstrap, named["group"]), 0)


async def check_records_with_few_deliveries_left_run_alone(bootstrap):
    named, running, seen = await new_queue(bootstrap, 4), set(), []
    for _ in range(2):
        async with ShareConsumer(bootstrap, **named, prefetch=False) as queue:
            await take(queue, 4)

    async def handle(record):
        running.add(record.offset)
        await eventually(lambda: lag_of(bootstrap, named["group"]), 4 - len(seen))
        seen.append((record.delivery_count, len(running), queue.statistics().records_acquired))
        running.discard(record.offset)
        if len(seen) == 4:
            queue.stop()

    async with ShareConsumer(bootstrap, **named) as queue:
        await queue.run(handle, concurrency=4)
    assert seen == [(3, 1, acquired) for acquired in (1, 2, 3, 4)]


async def check_a_retry_uses_no_delivery(bootstrap):
    named, seen = await new_queue(bootstrap, 1, settings=SHORT_LOCKS), []

    async def handle(record):
        seen.append((record.attempt, record.delivery_count))
        if record.attempt == 1:
            raise ConnectionError
        queue.stop()

    async with ShareConsumer(bootstrap, **named) as queue:
        await queue.run(handle, retry=Retry(backoff=1.5 * LOCK))
    assert seen == [(1, 1), (2, 1)]


async def check_lists_and_undecodable_records(bootstrap):
    named = await new_queue(bootstrap, 5)
    async with Producer(bootstrap) as producer:
        for value in (b"{", b"6"):
            await producer.send(named["topics"][0], value)
    values, bad = [], []
    async with ShareConsumer(bootstrap, **named, value_deserializer=json.loads) as queue:
        while len(values) < 6:
            try:
                async for records in queue.batches(4, 0.05):
                    assert 1 <= len(records) <= 4
                    values += [record.value for record in records]
                    if len(values) == 6:
                        queue.stop()
            except UndecodableRecord as error:
                bad.append(error.record.value)
                queue.reject(error.record)
    assert (values, bad) == ([0, 1, 2, 3, 4, 6], [b"{"])
    await eventually(lambda: lag_of(bootstrap, named["group"]), 0)


async def check_markers_and_aborted_records_are_skipped(bootstrap):
    named = await new_queue(bootstrap, 0, settings={"share.isolation.level": "read_committed"})
    [topic] = named["topics"]
    async with Producer(bootstrap, transactional_id=unique("x")) as producer:
        for value in (b"first", b"aborted", b"last"):
            with suppress(ZeroDivisionError):
                async with producer.transaction():
                    await producer.send(topic, value)
                    if value == b"aborted":
                        raise ZeroDivisionError
    async with ShareConsumer(bootstrap, **named) as queue:
        records = await take(queue, 2)
        for record in records:
            queue.acknowledge(record)

        async def lag():
            assert await queue.read(1, 0.1) == []
            return await lag_of(bootstrap, named["group"])

        await eventually(lag, 0)
    assert [record.value for record in records] == [b"first", b"last"]


async def check_rejected_records_reach_the_dead_letter_topic(bootstrap):
    dead = await new_topic(bootstrap, partitions=1, prefix="dlq.t")
    async with Admin(bootstrap) as admin:
        assert await admin.alter_configs(TOPIC, {dead: {"errors.deadletterqueue.group.enable": True}}) == {dead: None}
    settings = {"errors.deadletterqueue.topic.name": dead, "errors.deadletterqueue.copy.record.enable": True}
    named = await new_queue(bootstrap, 1, settings=settings)
    async with ShareConsumer(bootstrap, **named) as queue:
        queue.reject(*await take(queue, 1))
    async with Consumer(bootstrap) as consumer:
        await consumer.assign({(dead, 0): "earliest"})
        letter = await anext(consumer)
    assert letter.value == b"0"
    assert dict(letter.headers)["__dlq.errors.group"] == named["group"].encode()


async def check_a_consumer_group_is_refused(bootstrap):
    topic, group = await new_topic(bootstrap, partitions=1), unique("g")
    async with Admin(bootstrap) as admin:
        await admin.alter_group_offsets(group, {(topic, 0): 0})
        assert (await admin.describe_share_groups([group]))[group].code == ErrorCode.GROUP_ID_NOT_FOUND
        assert (await admin.delete_share_groups([group]))[group].code == ErrorCode.GROUP_ID_NOT_FOUND
        assert await admin.group_offsets(group)
    async with ShareConsumer(bootstrap, group=group, topics=topic) as queue:
        with pytest.raises(BrokerError, match="not a share group"):
            await take(queue, 1)


async def check_administration(bootstrap):
    named = await new_queue(bootstrap, 10)
    group, place = named["group"], (named["topics"][0], 0)
    async with Admin(bootstrap) as admin:
        async with ShareConsumer(bootstrap, **named, client_id="worker") as queue:
            for record in await take(queue, 4):
                queue.acknowledge(record)
            await queue.commit()
            assert queue.assignment == {place}
            await eventually(lambda: lag_of(bootstrap, group), 6)
            # Apache Kafka's stored start offset is one write behind, and the acknowledgements may take several writes.
            assert (await admin.share_group_offsets(group))[place] in [ShareOffset(start, 6) for start in range(5)]
            described = (await admin.describe_share_groups([group]))[group]
            assert described == (await admin.describe_groups([group]))[group]
            assert (described.type, described.state) == ("share", "Stable")
            assert [(member.client_id, member.assigned) for member in described.members] == [("worker", {place})]
            assert group in [each.group for each in await admin.list_share_groups(states=["Stable"])]
            with pytest.raises(BrokerError, match="NON_EMPTY_GROUP"):
                await admin.alter_share_group_offsets(group, {place: 0})
            assert (await admin.delete_share_groups([group]))[group].code == ErrorCode.NON_EMPTY_GROUP
        assert await admin.alter_share_group_offsets(group, {place: 1}) == {place: None}
        async with ShareConsumer(bootstrap, **named) as queue:
            assert [(record.offset, record.delivery_count) for record in await take(queue, 1)] == [(1, 1)]
        assert await admin.delete_share_group_offsets(group, [place[0]]) == {place[0]: None}
        assert await admin.share_group_offsets(group) == {}
        assert await admin.delete_share_groups([group]) == {group: None}
        assert group not in [each.group for each in await admin.list_share_groups()]


def _in_time(check):
    async def run(bootstrap):
        with anyio.fail_after(2 * TIMEOUT):
            await check(bootstrap)

    return run


CHECKS = {name.removeprefix("check_"): _in_time(each) for name, each in dict(globals()).items() if name[:6] == "check_"}
