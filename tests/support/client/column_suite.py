"""What columns, partitioners and statistics must do with any cluster, for each of `kinds`. See `suite`."""

from __future__ import annotations

import itertools
import json
import re
from contextlib import suppress

import anyio
import confluent_kafka
import pytest

from barnabas.client import ConfigurationError, NewTopic
from barnabas.client.partitioner import BY_NAME
from tests.support.client.guide import GUIDE, run_example
from tests.support.client.kinds import Admin, Consumer, Producer
from tests.support.client.suite import PARTITIONS, new_topic, unique


async def read_rows(bootstrap, topic, *, partitions=PARTITIONS, **settings):
    """(timestamp, key, value, headers) by partition and offset."""
    rows = {}
    async with Consumer(bootstrap, **settings) as consumer:
        await consumer.assign({(topic, number): "earliest" for number in range(partitions)}, stop_at_end=True)
        async for columns in consumer.columns(max_records=70):
            assert 0 < len(columns) <= 70
            fields = zip(
                columns.offsets, columns.timestamps, columns.keys, columns.values, columns.headers, strict=True
            )
            for offset, *row in fields:
                assert (columns.partition, offset) not in rows
                rows[columns.partition, offset] = tuple(row)
    return rows


async def check_columns_go_where_single_records_go(bootstrap):
    topic = await new_topic(bootstrap)
    keys = [b"k%d" % (number % 37) for number in range(600)]
    values = [{"number": number} for number in range(600)]
    headers = [[("n", b"%d" % number)] * (number % 3) for number in range(600)]
    async with Producer(bootstrap, batch_size=2000, compression="lz4", value_serializer=json.dumps) as producer:
        first = await producer.send_soon(topic, "first", key=keys[5])
        receipt = await producer.send_columns_soon(topic, values, keys=keys, headers=headers)
        last = await producer.send(topic, "last", key=keys[5])
        sent, before = await receipt.wait(), await first.wait()
        with pytest.raises(ConfigurationError, match="600 values, but 599 keys"):
            await producer.send_columns(topic, values, keys=keys[1:])
        with pytest.raises(TypeError, match="the key is text"):
            await producer.send_columns(topic, values, keys=[*keys[1:], "text"])
    assert before.partition == sent.partitions[5] == last.partition
    assert before.offset < sent.offsets[5] < sent.offsets[5 + 37] < last.offset
    rows = await read_rows(bootstrap, topic, value_deserializer=json.loads)
    assert len(rows) == 602
    found = [rows[place] for place in zip(sent.partitions, sent.offsets, strict=True)]
    assert found == list(zip(sent.timestamps, keys, values, map(tuple, headers), strict=True))


async def check_columns_are_processed_exactly_once(bootstrap):
    source, target, group = await new_topic(bootstrap, records=40), await new_topic(bootstrap), unique("g")
    settings = {"group": group, "enable_auto_commit": False, "auto_offset_reset": "earliest"}
    async with Consumer(bootstrap, **settings) as consumer, Producer(bootstrap, transactional_id=group) as producer:
        await consumer.assign([(source, number) for number in range(PARTITIONS)])
        done = turn = 0
        while done < 40:
            columns, turn = await consumer.next_columns(7), turn + 1
            with suppress(ZeroDivisionError):
                async with producer.transaction():
                    await producer.send_columns(target, columns.values, partition=columns.partition)
                    await producer.send_offsets(consumer)
                    _ = 1 / (turn % 3)
                done += len(columns)
            if not turn % 3:
                await consumer.rewind()
        assert await consumer.read_columns(max_wait=0.05) is None
    with anyio.fail_after(30):  # the last markers may be under way
        while len(rows := await read_rows(bootstrap, target)) < 40:
            await anyio.lowlevel.checkpoint()
    assert sorted(int(row[2]) for row in rows.values()) == list(range(40))
    assert len(await read_rows(bootstrap, target, isolation_level="read_uncommitted")) > 40


async def check_columns_of_a_batch_that_is_too_large_keep_their_offsets(bootstrap):
    topic = unique("t")
    async with Admin(bootstrap) as admin:
        await admin.create_topics([NewTopic(topic, 1, configs={"max.message.bytes": "1000"})])
    values = [b"%d" % number * (2000 if number == 33 else 20) for number in range(90)]
    async with Producer(bootstrap) as producer:
        assert (await producer.send_columns(topic, values[:33])).offsets == list(range(33))
        receipt = await producer.send_columns_soon(topic, values[33:])
        await producer.flush()
        assert {index: error.code.name for index, error in receipt.errors().items()} == {0: "MESSAGE_TOO_LARGE"}
    rows = await read_rows(bootstrap, topic, partitions=1)
    assert [row[2] for row in rows.values()] == values[:33] + values[34:]


async def check_cancelled_calls_lose_no_columns(bootstrap):
    topic, values = await new_topic(bootstrap, partitions=1, records=120), []
    async with Consumer(bootstrap, fetch_max_wait=0.01) as consumer:
        await consumer.assign({(topic, 0): 0}, stop_at_end=True)
        for turn in itertools.count():
            with anyio.move_on_after(turn % 20 * 0.0001 if turn % 3 else 60):
                if (columns := await consumer.next_columns(5)) is None:
                    break
                values += columns.values
    assert values == [b"%d" % number for number in range(120)]


async def check_statistics_count_what_happened(bootstrap):
    topic, group = await new_topic(bootstrap, partitions=1), unique("g")
    async with Producer(bootstrap) as producer:
        await producer.send_columns(topic, [bytes(100)] * 50)
        sent = producer.statistics()
    assert (sent.records_sent, sent.records_failed, sent.batches_sent, sent.buffered_bytes) == (50, 0, 1, 0)
    assert sum(broker.bytes_sent for broker in sent.brokers.values()) > sent.batch_bytes_sent > 5000
    async with Consumer(bootstrap, group=group, topics=topic, auto_offset_reset="earliest") as consumer:
        assert len(await consumer.next_columns(20)) == 20
        await consumer.commit()
        read = consumer.statistics()
    partition = read.partitions[topic, 0]
    assert (partition.position, partition.log_start_offset, partition.high_watermark, read.lag) == (20, 0, 50, 30)
    assert (read.records_fetched, read.rebalances, read.commits_failed) == (50, 1, 0)
    assert read.commits >= 1
    async with Admin(bootstrap) as admin:
        await admin.list_topics()
        assert any("METADATA" in broker.latency for broker in admin.statistics().brokers.values())


def _as_librdkafka(bootstrap, topic, partitioner, keys):
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": bootstrap, "partitioner": partitioner, "enable.metrics.push": False, "linger.ms": 0}
    )
    found = {}
    for key in keys:
        producer.produce(
            topic, b"", key, on_delivery=lambda error, sent, key=key: found.update({key: sent.partition()})
        )
    assert producer.flush(60) == 0
    return [found[key] for key in keys]


async def check_keys_land_where_librdkafka_puts_them(bootstrap):
    topic = await new_topic(bootstrap, partitions=7)
    some = [bytes((number * 37 + 11 * place) % 256 for place in range(1 + number % 19)) for number in range(120)]
    for name in sorted(BY_NAME.keys() - {"random"}):
        keys = [*some, *[b""] * (name != "consistent_random"), *[None] * (not name.endswith("_random"))]
        expected = await anyio.to_thread.run_sync(_as_librdkafka, bootstrap, topic, name, keys)
        async with Producer(bootstrap, partitioner=name) as producer:
            assert (await producer.send_columns(topic, keys, keys=keys)).partitions == expected, name
            assert (await producer.send(topic, b"", key=keys[-1])).partition == expected[-1], name


def run_examples(bootstrap, kind):
    """Those of the pages on columns and on statistics, in their order."""
    for page in ("columns.md", "observing.md"):
        examples = re.findall(r"```python\n(.*?)```", GUIDE.with_name(page).read_text(), re.DOTALL)
        assert examples
        for example in examples:
            run_example(example, bootstrap, kind)


CHECKS = {
    "columns": check_columns_go_where_single_records_go,
    "columns: exactly once": check_columns_are_processed_exactly_once,
    "columns: too large": check_columns_of_a_batch_that_is_too_large_keep_their_offsets,
    "columns: cancelled": check_cancelled_calls_lose_no_columns,
    "statistics": check_statistics_count_what_happened,
}
