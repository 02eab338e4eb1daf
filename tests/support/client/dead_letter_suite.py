"""What `Consumer.handle` must do with any cluster, for each kind of client. Each check makes its own topics."""

from __future__ import annotations

import json
import os
from collections import Counter

import anyio
import pytest

from barnabas.client import DeadLetters, NewTopic, Retry, UndecodableRecord
from barnabas.client.errors import BrokerError, ConfigurationError
from barnabas.protocol.errors import ErrorCode
from tests.support.client.kinds import Admin, Consumer, Producer

PREFIX = "__connect.errors."


class Down(Exception):
    """Not the record's fault."""


async def _topics(bootstrap, records, **dead_letter_settings):
    """A topic with these (key, value), and one for its dead letters."""
    name = f"t-{os.urandom(5).hex()}"
    async with Admin(bootstrap) as admin:
        await admin.create_topics([NewTopic(name, 1), NewTopic(f"{name}.dead", 1, configs=dead_letter_settings)])
    async with Producer(bootstrap) as producer:
        for key, value in records:
            await producer.send(name, value, key=key, headers=[("own", b"1"), (PREFIX + "topic", b"earlier")])
    return name, f"{name}.dead"


async def _read(bootstrap, topic):
    async with Consumer(bootstrap) as consumer:
        await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
        return [record async for record in consumer]


async def _committed(bootstrap, topic):
    async with Admin(bootstrap) as admin:
        return (await admin.group_offsets(topic))[topic, 0].offset


async def check_failed_records_go_to_the_topic_as_they_were(bootstrap):
    values = [b'"good"', b'"flaky"', b'"bad"', b"{", b'"hopeless"', b'"good"']
    topic, dead = await _topics(bootstrap, [*((b"1", value) for value in values), (b"x", b'"good"')])
    calls = Counter()

    async def handler(record):
        calls[record.offset] += 1
        record.headers.clear()
        if record.value == "hopeless":
            raise ExceptionGroup("tasks", [KeyError("never")])
        if record.value == "bad" or (record.value == "flaky" and calls[record.offset] < 3):
            raise RuntimeError("no \udcff way")

    async with Consumer(bootstrap, group=topic, key_deserializer=int, value_deserializer=json.loads) as consumer:
        await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
        await consumer.handle(handler, DeadLetters(dead, attempts=3, backoff=0.01, not_retried=LookupError))
    assert calls == {0: 1, 1: 3, 2: 3, 4: 1, 5: 1}
    assert await _committed(bootstrap, topic) == 7

    letters = await _read(bootstrap, dead)
    assert [(each.key, each.value) for each in letters] == [
        (b"1", b'"bad"'),
        (b"1", b"{"),
        (b"1", b'"hopeless"'),
        (b"x", b'"good"'),
    ]
    facts = [{name.removeprefix(PREFIX): value.decode() for name, value in each.headers} for each in letters]
    assert [len(each.headers) for each in letters] == list(map(len, facts)), "earlier failures' headers are replaced"
    assert {(each["own"], each["topic"], each["partition"], each["connector.name"]) for each in facts} == {
        ("1", topic, "0", topic)
    }
    names = ("offset", "stage", "exception.class.name", "__barnabas.errors.attempts")
    assert [tuple(map(each.get, names)) for each in facts] == [
        ("2", "TASK_PUT", "RuntimeError", "3"),
        ("3", "VALUE_CONVERTER", "json.decoder.JSONDecodeError", "1"),
        ("4", "TASK_PUT", "KeyError", "1"),
        ("6", "KEY_CONVERTER", "ValueError", "1"),
    ]
    assert facts[0]["exception.message"] == "no \\udcff way"
    assert "in handler" in facts[0]["exception.stacktrace"]
    assert facts[1]["class.name"] == "json.loads"


async def check_a_record_that_ends_the_handling_is_not_committed(bootstrap):
    topic, dead = await _topics(bootstrap, [(None, b"0"), (None, b"1"), (None, b"x")])

    async def handler(record):
        if record.value == 1:
            raise Down

    async def nothing(record):
        pass

    settings = {"group": topic, "topics": topic, "auto_offset_reset": "earliest", "value_deserializer": int}
    async with Consumer(bootstrap, **settings) as consumer:
        for _ in range(2):
            with pytest.raises(Down):
                await consumer.handle(handler, DeadLetters(dead, fatal=Down))
            assert consumer.consumed() == {(topic, 0): 1}
        with pytest.raises(UndecodableRecord):
            await consumer.handle(nothing, DeadLetters(dead, fatal=ValueError))
    assert await _committed(bootstrap, topic) == 2
    assert await _read(bootstrap, dead) == []


async def check_a_dead_letter_that_is_refused_is_not_committed(bootstrap):
    records = [(None, os.urandom(size)) for size in (1000, 3000)]
    topic, dead = await _topics(bootstrap, records, **{"max.message.bytes": "2500"})

    async def handler(record):
        raise RuntimeError from RuntimeError(os.urandom(3000).hex())

    async with Consumer(bootstrap, group=topic) as consumer:
        await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
        with pytest.raises(ConfigurationError, match="would come back forever"):
            await consumer.handle(handler, topic)
        with pytest.raises(BrokerError, match=r"offset 1, is too large: raise this topic's max\.message") as refused:
            await consumer.handle(handler, DeadLetters(dead, attempts=1))
    assert refused.value.code == ErrorCode.MESSAGE_TOO_LARGE
    assert await _committed(bootstrap, topic) == 1
    [letter] = await _read(bootstrap, dead)
    assert letter.value == records[0][1]
    assert PREFIX + "exception.stacktrace" not in dict(letter.headers)


async def check_a_back_off_does_not_count_as_absence(bootstrap):
    topic, dead = await _topics(bootstrap, [(None, b"bad"), (None, b"last")])
    offsets, losses = [], []

    async def handler(record):
        offsets.append(record.offset)
        raise Down if record.value == b"last" else RuntimeError

    settings = {"topics": topic, "auto_offset_reset": "earliest", "max_poll_interval": 2, "on_lost": losses.append}
    async with Consumer(bootstrap, group=topic, **settings) as consumer:
        with anyio.fail_after(120), pytest.raises(Down):
            await consumer.handle(handler, DeadLetters(dead, attempts=2, backoff=2.5, fatal=Down))
    assert (offsets, losses) == ([0, 0, 1], [])


async def check_a_retry_lets_other_keys_pass(bootstrap):
    records = [
        (b"flaky", b"0"),
        (b"flaky", b"1"),
        (b"bad", b"2"),
        (b"a", b"x"),
        *((b"a", b"%d" % n) for n in range(4, 40)),
    ]
    topic, dead = await _topics(bootstrap, records)
    done = []

    async def handler(record):
        if record.key == b"bad":
            raise KeyError("never")
        if record.key == b"flaky" and 39 not in done:
            raise Down
        done.append(record.value)

    async with Consumer(bootstrap, group=topic, value_deserializer=int) as consumer:
        await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
        await consumer.run(
            handler, dead, retry=Retry(backoff=0.01, max_backoff=0.1, not_retried=KeyError), concurrency=2
        )
        assert consumer.statistics().records_given_up == 2
    assert done == [*range(4, 40), 0, 1]
    assert await _committed(bootstrap, topic) == 40
    assert sorted(letter.value for letter in await _read(bootstrap, dead)) == [b"2", b"x"]


async def _run_by_hand(bootstrap, count, handler, **settings):
    """Returns the group's offset after a run without automatic commits. `handler` also gets the consumer."""
    topic, _ = await _topics(bootstrap, [(b"%d" % number, b"v") for number in range(count)])

    async def handle(record):
        await handler(consumer, record)

    async with Consumer(bootstrap, group=topic, enable_auto_commit=False) as consumer:
        await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
        await consumer.run(handle, **settings)
    return await _committed(bootstrap, topic)


async def check_a_handlers_commit_covers_its_record_and_no_later_one(bootstrap):
    async def handler(consumer, record):
        if record.offset == 9:
            await consumer.commit()

    assert await _run_by_hand(bootstrap, 15, handler) == 10


async def check_the_commit_of_a_record_passes_no_unfinished_one(bootstrap):
    for comes_back, expected in ((False, 2), (True, 12)):
        done = set()

        async def handler(consumer, record, done=done, comes_back=comes_back):
            if record.offset == 2 and (len(done) < 11 or not comes_back):
                raise Down
            await consumer.commit(record)
            done.add(record.offset)
            if len(done) == 11 + comes_back:
                consumer.drain()

        retry = Retry(backoff=0.01, max_backoff=0.05)
        assert await _run_by_hand(bootstrap, 12, handler, concurrency=4, retry=retry) == expected


async def check_pause_and_seek_cover_the_records_that_were_read_ahead(bootstrap):
    seen = []

    async def handler(consumer, record):
        seen.append(record.offset)
        if record.offset == 1:
            consumer.seek(record.topic, 0, 4)
        elif record.offset == 5:
            consumer.pause((record.topic, 0))
            assert consumer.position(record.topic, 0) == 6
            consumer.resume((record.topic, 0))
        await consumer.commit()

    assert (await _run_by_hand(bootstrap, 8, handler), seen) == (8, [0, 1, 4, 5, 6, 7])


CHECKS = {
    "run: a handler's commit": check_a_handlers_commit_covers_its_record_and_no_later_one,
    "run: the commit of a record": check_the_commit_of_a_record_passes_no_unfinished_one,
    "run: pause and seek": check_pause_and_seek_cover_the_records_that_were_read_ahead,
    "dead letters: retry": check_a_retry_lets_other_keys_pass,
    "dead letters": check_failed_records_go_to_the_topic_as_they_were,
    "dead letters: fatal errors": check_a_record_that_ends_the_handling_is_not_committed,
    "dead letters: too large": check_a_dead_letter_that_is_refused_is_not_committed,
    "dead letters: back-off": check_a_back_off_does_not_count_as_absence,
}
