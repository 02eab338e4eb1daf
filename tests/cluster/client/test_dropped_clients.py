"""A blocking client that the program drops without `close` closes itself, and loses no record."""

import gc
import subprocess
import sys

import pytest

from barnabas.client.blocking import Admin, Consumer, Producer, ShareConsumer

pytestmark = pytest.mark.cluster

PROGRAM = """
import multiprocessing, sys
from barnabas.client.blocking import Producer

def view():
    producer = Producer(sys.argv[1], linger=1000, batch_size=100, buffer_memory=1000).open()
    for number in range(300):
        producer.send_soon("orders", b"%d" % number, partition=0)

if sys.argv[2] == "worker":
    worker = multiprocessing.get_context("fork").Process(target=view)
    worker.start()
    worker.join()
else:
    view()
"""


def ends(thread):
    gc.collect()
    thread.join(3)
    return not thread.is_alive()


def test_a_dropped_producer_delivers_and_ends(barnabas):
    producer = Producer(barnabas.bootstrap, linger=1000).open()
    thread = producer._thread._thread
    columns = producer.send_columns_soon("orders", [b"first"], partition=0)
    receipts = [producer.send_soon("orders", b"v", partition=0) for _ in range(2000)]
    del producer
    assert [receipt.wait().offset for receipt in reversed(receipts)] == list(range(2000, 0, -1))
    assert columns.wait().offsets == [0]
    assert ends(thread)


@pytest.mark.parametrize("where", ["main", "worker"])
def test_a_program_waits_for_the_records_of_a_dropped_producer(barnabas, where):
    ended = subprocess.run([sys.executable, "-c", PROGRAM, barnabas.bootstrap, where], check=True, capture_output=True)
    assert barnabas.values("orders") == [b"%d" % number for number in range(300)]
    assert not ended.stderr


def test_a_dropped_admin_ends(barnabas):
    admin = Admin(barnabas.bootstrap).open()
    admin.list_topics()
    thread = admin._thread._thread
    del admin
    assert ends(thread)


@pytest.mark.parametrize("how", ["read", "next", "for"])
def test_a_dropped_consumer_ends_and_leaves_its_record_unfinished(barnabas, how):
    def peek():
        consumer = Consumer(barnabas.bootstrap, group="g", topics="orders", auto_offset_reset="earliest").open()
        if how == "read":
            assert consumer.read(1, 60)
        elif how == "next":
            next(consumer)
        else:
            for _ in consumer:
                break
        return consumer._thread._thread

    with Producer(barnabas.bootstrap) as producer:
        producer.send("orders", b"one", partition=0)
    assert ends(peek())
    with Admin(barnabas.bootstrap) as admin:
        assert not admin.describe_groups(["g"])["g"].members
        if how != "for":
            assert not any(each.offset for each in admin.group_offsets("g").values())


def test_a_dropped_share_consumer_ends(barnabas):
    def peek():
        queue = ShareConsumer(barnabas.bootstrap, group="g", topics=["orders"]).open()
        queue.read(1, 0.1)
        return queue._thread._thread

    assert ends(peek())
