"""However a program ends, a blocking client loses no record."""

import select
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from barnabas.client import ConfigurationError
from barnabas.client.blocking import Admin, Consumer, Producer, ShareConsumer

pytestmark = pytest.mark.cluster

WORKER = """
import multiprocessing, sys
from barnabas.client.blocking import Producer

producer = Producer(sys.argv[1], linger=1000).open()
worker = multiprocessing.get_context("fork").Process(target=producer.send_soon, args=("orders", b"last"))
worker.start()
worker.join()
"""


@pytest.mark.parametrize("error", [SystemExit, KeyError])
def test_records_in_the_outbox_are_sent_although_the_block_fails(barnabas, error, monkeypatch):
    monkeypatch.setattr("barnabas.client.callers.signals.GRACE", 100.0)
    with suppress(error), Producer(barnabas.bootstrap, batch_size=100, buffer_memory=100) as producer:
        for _ in range(50):
            producer.send_soon("orders", b"v" * 60)
        raise error
    assert len(barnabas.values("orders")) == 50


def test_a_worker_process_sends_its_last_records(barnabas):
    subprocess.run([sys.executable, "-c", WORKER, barnabas.bootstrap], check=True)
    assert barnabas.values("orders") == [b"last"]


@pytest.mark.parametrize(("divisor", "committed"), [(0, []), (1, [1])])
def test_close_does_not_commit_the_record_that_failed(barnabas, divisor, committed):
    with Producer(barnabas.bootstrap) as producer:
        producer.send("orders", b"one")
    consumer = Consumer(barnabas.bootstrap, group="billing", topics="orders", auto_commit_interval=3600).open()
    with suppress(ZeroDivisionError):
        try:
            next(consumer).offset / divisor
        finally:
            consumer.close()
    with Admin(barnabas.bootstrap) as admin:
        assert [at.offset for at in admin.group_offsets("billing").values()] == committed


def test_close_commits_nothing_after_a_pool_has_failed(barnabas):
    with Producer(barnabas.bootstrap) as producer:
        producer.send_columns("orders", [b"v"] * 20, partition=0)
    consumer = Consumer(barnabas.bootstrap, group="billing", auto_commit_interval=3600)
    with suppress(ZeroDivisionError), consumer, ThreadPoolExecutor() as pool:
        consumer.assign([("orders", 0)], stop_at_end=True)
        list(pool.map(lambda record: record.offset / 0, consumer))
    with Admin(barnabas.bootstrap) as admin:
        assert admin.group_offsets("billing") == {}


def test_a_patched_process_is_told(monkeypatch):
    for name in ("epoll", "kqueue"):
        monkeypatch.delattr(select, name, raising=False)
    with pytest.raises(ConfigurationError, match="gevent or eventlet"):
        Admin("127.0.0.1:1").open()


@pytest.mark.parametrize("kind", [Consumer, ShareConsumer])
def test_a_commit_waits_for_what_its_thread_has_sent(barnabas, kind):
    def copy():
        while not (records := consumer.read()):
            producer.send_soon("orders", b"one")
            producer.flush()
        receipts = [producer.send_soon("copies", each.value) for each in records * 2]
        if kind is ShareConsumer:
            consumer.acknowledge(records[0])
        consumer.commit()
        return all(each.ended for each in receipts)

    barnabas.create_topic("orders")
    with (
        kind(barnabas.bootstrap, group="g", topics=["orders"]) as consumer,
        Producer(barnabas.bootstrap, linger=100) as producer,
        ThreadPoolExecutor() as pool,
    ):
        assert pool.submit(copy).result()
