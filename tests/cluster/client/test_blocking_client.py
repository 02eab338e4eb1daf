"""The clients for synchronous code."""

from __future__ import annotations

import random
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator

import pytest
import trio

from barnabas.client.admin import CreatedTopic, NewTopic
from barnabas.client.blocking import Admin, Consumer, Producer
from barnabas.client.errors import BrokerError, ClientClosed, ClientError, ConfigurationError
from barnabas.client.producer.transactions import TransactionAborted
from barnabas.testing import embedded

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def bootstrap() -> Iterator[str]:
    with embedded() as running:
        yield running


def new_topic(bootstrap: str, name: str) -> None:
    with Admin(bootstrap) as admin:
        assert isinstance(admin.call(lambda admin: admin.create_topics([NewTopic(name, 2)]))[name], CreatedTopic)


def test_send_and_read(bootstrap: str) -> None:
    new_topic(bootstrap, "plain")
    with Producer(bootstrap) as producer:
        assert producer.send("plain", b"0", partition=1).offset == 0
        receipts = [producer.send_soon("plain", b"%d" % n, partition=1, key=b"k") for n in range(1, 10)]
        assert [receipt.wait().offset for receipt in receipts] == list(range(1, 10))
        producer.flush()
    with Consumer(bootstrap) as consumer:
        consumer.assign({("plain", 1): "earliest"}, stop_at_end=True)
        assert [record.value for record in consumer] == [b"%d" % n for n in range(10)]


def test_only_what_was_given_out_is_committed(bootstrap: str) -> None:
    new_topic(bootstrap, "groups")
    with Producer(bootstrap) as producer:
        for receipt in [producer.send_soon("groups", b"x", partition=0) for _ in range(10)]:
            receipt.wait()
    settings = {"group": "g", "topics": "groups", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    for first in (0, 4):
        with Consumer(bootstrap, **settings) as consumer:
            for record in consumer:
                assert record.offset >= first
                if record.offset == 3 + first:
                    consumer.commit()
                    break
            assert consumer.committed([("groups", 0)])["groups", 0].offset == first + 4


def test_transactions(bootstrap: str) -> None:
    new_topic(bootstrap, "transactions")
    with Producer(bootstrap, transactional_id="tx") as producer:
        with producer.transaction():
            producer.send("transactions", b"yes", partition=0)
        with pytest.raises(ZeroDivisionError), producer.transaction():
            producer.send("transactions", b"no", partition=0).offset / 0
    with Consumer(bootstrap, isolation_level="read_committed") as consumer:
        consumer.assign({("transactions", 0): "earliest"}, stop_at_end=True)
        assert [record.value for record in consumer] == [b"yes"]


def test_what_was_not_given_out_is_read_again(bootstrap: str) -> None:
    new_topic(bootstrap, "rest")
    with Producer(bootstrap, linger=0.1) as producer:
        for number in range(20):
            producer.send_soon("rest", b"%d" % number, partition=0)
    read: list[int] = []
    for _ in range(4):
        with Consumer(bootstrap, group="rest", topics="rest", auto_offset_reset="earliest") as consumer:
            for _ in range(2):
                for record in consumer:
                    read.append(record.offset)
                    if record.offset % 5 in (1, 4):
                        break
    assert read == list(range(20))


def test_reading_by_number_and_time_and_from_anywhere(bootstrap: str) -> None:
    new_topic(bootstrap, "anywhere")
    with Producer(bootstrap, value_serializer=str.encode) as producer:
        for number in range(10):
            producer.send_soon("anywhere", str(number), partition=number % 2)
    with Consumer(bootstrap, value_deserializer=lambda value: int(value or b"")) as consumer:
        consumer.assign({("anywhere", 0): 0, ("anywhere", 1): 0})
        assert consumer.assignment == {("anywhere", 0), ("anywhere", 1)}
        read = [record.value for record in consumer.read(4, 10)]
        while len(read) < 10:
            read += [record.value for record in consumer.read(4, 10)]
        assert sorted(read) == list(range(10))
        assert consumer.read(4, 0.1) == []
        assert consumer.position("anywhere", 0) == 5
        consumer.seek("anywhere", 0, 1)
        consumer.seek("anywhere", 1, 1)
        consumer.pause(("anywhere", 1))
        first = next(iter(consumer))
        assert (first.partition, first.value) == (0, 2)
        assert consumer.position("anywhere", 0) == 2
        consumer.pause(("anywhere", 0))
        consumer.resume(("anywhere", 1))
        assert [next(iter(consumer)).value for _ in range(2)] == [3, 5]
        consumer.resume(("anywhere", 0))
        assert {next(iter(consumer)).value for _ in range(5)} == {4, 6, 8, 7, 9}


def test_records_that_cannot_be_taken_are_told_of(bootstrap: str) -> None:
    new_topic(bootstrap, "refused")
    with Producer(bootstrap) as producer:
        with pytest.raises(TypeError, match=r"the value is text, not bytes.*value_serializer=str\.encode"):
            producer.send("refused", "text")  # type: ignore[arg-type]
        producer.send("refused", b"first")
        receipt = producer.send_soon("refused", b"x", timestamp=1 << 70)
        with pytest.raises(ConfigurationError, match="timestamp"):
            receipt.wait()
        producer.flush()
        producer.send_soon("refused", b"x", timestamp=1 << 70)
        with pytest.raises(ConfigurationError, match="timestamp"):
            producer.flush()


def test_a_record_that_cannot_be_taken_aborts_its_transaction(bootstrap: str) -> None:
    new_topic(bootstrap, "all")
    with Producer(bootstrap, transactional_id="all") as producer:
        with pytest.raises(ConfigurationError, match="timestamp"), producer.transaction():  # noqa: PT012
            producer.send_soon("all", b"one", partition=0)
            producer.send_soon("all", b"two", partition=0, timestamp=1 << 70)
        with producer.transaction():
            producer.send_soon("all", b"three", partition=0)
    with Consumer(bootstrap, isolation_level="read_committed") as consumer:
        consumer.assign({("all", 0): 0})
        assert [record.value for record in consumer.read(10, 10)] == [b"three"]


def test_errors_come_through(bootstrap: str) -> None:
    with Producer(bootstrap) as producer, pytest.raises(BrokerError, match="INVALID_TOPIC"):
        producer.send("not a topic", b"")
    with pytest.raises(ConfigurationError, match="acks"), Producer(bootstrap, acks=7):
        pass
    with Admin("127.0.0.1:1", timeout=0.2) as admin, pytest.raises(ClientError, match=r"127\.0\.0\.1:1"):
        admin.call(lambda admin: admin.describe_cluster())
    with pytest.raises(ClientClosed, match="not open"):
        producer.flush()


def test_an_error_of_the_block_leaves_it_as_it_is(bootstrap: str) -> None:
    with pytest.raises(ZeroDivisionError), Producer(bootstrap):
        _ = 1 / 0


def fill(bootstrap, topic, count):
    new_topic(bootstrap, topic)
    with Producer(bootstrap, linger=60) as producer:
        for number in range(count):
            producer.send_soon(topic, b"%d" % number, partition=0)
    return {"group": topic, "topics": topic, "auto_offset_reset": "earliest"}


def committed(bootstrap, group):
    with Admin(bootstrap) as admin:
        return {place: at.offset for place, at in admin.group_offsets(group).items()}.get((group, 0))


def test_the_group_sees_progress_with_each_record(bootstrap):
    with Consumer(bootstrap, **fill(bootstrap, "progress", 5)) as consumer:
        seen = set()
        for offset in range(5):
            assert next(consumer).offset == offset
            assert consumer.consumed(with_record_in_hand=False)["progress", 0] == offset
            assert consumer.consumed()["progress", 0] == offset + 1
            assert consumer.lag()["progress", 0] == 4 - offset
            seen.add(consumer._thread.call_sync(lambda inner: inner._reading.progress))
        assert len(seen) == 5


def test_a_caught_error_commits_the_records_before_the_one_in_hand(bootstrap):
    settings = fill(bootstrap, "failing", 10)
    with Consumer(bootstrap, **settings) as consumer, pytest.raises(ZeroDivisionError):
        [1 / (record.offset - 6) for record in consumer]
    assert committed(bootstrap, "failing") == 6


def test_records_before_and_after_an_undecodable_one_arrive(bootstrap):
    settings = fill(bootstrap, "undecodable", 3)
    with Consumer(bootstrap, value_deserializer=lambda value: 1 // (int(value) - 1), **settings) as consumer:
        records = iter(consumer)
        assert next(records).value == -1
        with pytest.raises(ClientError, match="offset 1"):
            next(records)
        assert next(records).value == 1


def test_a_plain_callback_may_call_its_consumer(bootstrap):
    settings = fill(bootstrap, "callbacks", 5) | {"enable_auto_commit": False}
    consumer = Consumer(bootstrap, on_revoked=lambda _: consumer.commit(), **settings)
    with consumer:
        assert [next(consumer).offset for _ in range(2)] == [0, 1]
    assert committed(bootstrap, "callbacks") == 2


def test_an_async_callback_that_would_wait_for_itself_is_refused(bootstrap):
    async def commit(_):
        consumer.commit()

    consumer = Consumer(bootstrap, on_revoked=commit, **fill(bootstrap, "itself", 1))
    with pytest.raises(ConfigurationError, match="plain function"), consumer:
        next(consumer)


def test_an_interrupted_wait_takes_no_records(bootstrap):
    new_topic(bootstrap, "interrupted")
    main = threading.get_ident()

    async def interrupt(_):
        while consumer._opened is None or not consumer._opened.client._reading._waiting:
            await trio.lowlevel.checkpoint()
        signal.pthread_kill(main, signal.SIGUSR1)

    before = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    settings = {"group": "interrupted", "topics": "interrupted", "auto_offset_reset": "earliest"}
    consumer = Consumer(bootstrap, on_assigned=interrupt, **settings)
    try:
        with consumer, Producer(bootstrap) as producer:
            with pytest.raises(KeyboardInterrupt):
                consumer.next_batch()
            producer.send("interrupted", b"kept", partition=0)
            assert [record.value for record in consumer.read(max_wait=60)] == [b"kept"]
    finally:
        signal.signal(signal.SIGUSR1, before)


def test_an_interruption_inside_a_batch_skips_nothing(bootstrap):
    interruptions = [KeyboardInterrupt()]

    def decode(value):
        if value == b"1" and interruptions:
            raise interruptions.pop()
        return value

    with Consumer(bootstrap, value_deserializer=decode, **fill(bootstrap, "inside", 3)) as consumer:
        assert next(consumer).offset == 0
        with pytest.raises(KeyboardInterrupt):
            next(consumer)
        assert [next(consumer).offset for _ in range(2)] == [1, 2]


def test_a_buffer_may_be_used_again_at_once(bootstrap):
    new_topic(bootstrap, "buffer")
    buffer = bytearray(1)
    with Producer(bootstrap) as producer:
        for buffer[0] in range(50):
            producer.send_soon("buffer", buffer, partition=0, headers=[("copy", buffer)])
    with Consumer(bootstrap) as consumer:
        consumer.assign({("buffer", 0): 0}, stop_at_end=True)
        assert [(r.value[0], r.headers[0][1][0]) for r in consumer] == [(n, n) for n in range(50)]


FORKING = """
import os, signal, sys
from barnabas.client import ClientClosed, blocking

address = sys.argv[1]
producer = blocking.Producer(address, linger=0.01).open()
with (
    blocking.Admin(address) as admin,
    blocking.Producer(address, transactional_id="forked") as transactional,
    blocking.Consumer(address) as consumer,
):
    producer.send("forked", b"before", partition=0)
    consumer.assign({("forked", 0): 0})
    assert next(consumer).value == b"before"
    if not (child := os.fork()):
        signal.alarm(120)
        assert "forked" in admin.describe_topics("forked")
        for refused in (transactional.begin_transaction, consumer.__next__, consumer.read):
            try:
                refused()
            except ClientClosed as error:
                print("fork" in str(error))
        producer.send_soon("forked", b"child", partition=0)
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0
    producer.send("forked", b"after", partition=0)
    print(next(consumer).value, next(consumer).value)
"""


def test_a_forked_child_works_or_is_told_and_its_parent_goes_on(bootstrap):
    new_topic(bootstrap, "forked")
    command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", FORKING, bootstrap]
    done = subprocess.run(command, capture_output=True, text=True, timeout=240, check=False)
    assert (done.stdout, done.stderr) == ("True\nTrue\nTrue\nb'child' b'after'\n", "")


def test_a_client_can_be_opened_again(bootstrap):
    new_topic(bootstrap, "again")
    producer = Producer(bootstrap)
    for offset in range(2):
        with producer:
            assert producer.send("again", b"", partition=0).offset == offset
            with pytest.raises(ConfigurationError, match="open already"):
                producer.open()


def test_pausing_halfway_through_batches_keeps_each_record_once_and_in_order(bootstrap):
    new_topic(bootstrap, "pausing")
    places = [("pausing", 0), ("pausing", 1)]
    with Producer(bootstrap, linger=60, batch_size=200) as producer:
        for number in range(120):
            producer.send_soon("pausing", b"", partition=number % 2)
    for seed in range(5):
        rng, read = random.Random(seed), {place: [] for place in places}
        with Consumer(bootstrap) as consumer:
            consumer.assign(dict.fromkeys(places, 0))
            while unread := [place for place in places if len(read[place]) < 60]:
                wanted = rng.choice(unread)
                consumer.pause(places)
                consumer.resume(wanted)
                for record in rng.choice([lambda: [next(consumer)], lambda: consumer.read(3, 60)])():
                    assert record.partition == wanted[1]
                    read[wanted].append(record.offset)
                assert consumer.consumed() == {place: len(offsets) for place, offsets in read.items()}
        assert list(read.values()) == [list(range(60))] * 2


def test_a_missing_partition_aborts_the_transaction_unless_send_has_raised_the_error(bootstrap: str) -> None:
    new_topic(bootstrap, "some")
    with Producer(bootstrap, transactional_id="some") as producer:
        with pytest.raises(TransactionAborted, match="some-7"), producer.transaction():  # noqa: PT012
            producer.send_soon("some", b"no", partition=0)
            producer.send_soon("some", b"no", partition=7)
        with producer.transaction():
            with pytest.raises(BrokerError, match="some-7"):
                producer.send("some", b"no", partition=7)
            with pytest.raises(BrokerError, match="some-7"):
                producer.send_columns("some", [b"no", b"no"], partition=7)
            producer.send_soon("some", b"yes", partition=0)
    with Consumer(bootstrap, isolation_level="read_committed") as consumer:
        consumer.assign({("some", 0): 0})
        assert [record.value for record in consumer.read(10, 60)] == [b"yes"]
