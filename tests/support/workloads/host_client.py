"""A producer and a consumer at work on one host: `host_client LIBRARY BOOTSTRAP TOPIC`.

LIBRARY is librdkafka or barnabas. The program creates the topic, prints "working" when records arrive from every
partition, and goes on until its standard input ends. Then it waits until everything has arrived, and checks that each
acknowledged record is in the log once and in order. Its last line has the longest pauses in seconds as JSON. If any
call of a client fails, the program does.
"""

from __future__ import annotations

import json
import sys
import threading
import time
from collections.abc import Callable

import trio
from confluent_kafka import Consumer as ConfluentConsumer

from barnabas.client import Consumer, Producer
from tests.support.workloads.producer import SETTLE_SECONDS, History, Load, check, create_topic, wait_for_isr

PARTITIONS = 6
RATE = 200
"""Records a second, to all partitions together."""
SILENCE = 5.0
"""Seconds that a broker has for an answer. The libraries' defaults are 30 and more."""


class Reading:
    """What a consumer has read."""

    def __init__(self) -> None:
        self.ends: dict[int, int] = {}
        """The offset after the last record by partition."""
        self.longest_pause = 0.0
        self._last: dict[int, float] = {}

    def on_record(self, partition: int, offset: int) -> None:
        now = time.monotonic()
        self.longest_pause = max(self.longest_pause, now - self._last.get(partition, now))
        self._last[partition] = now
        self.ends[partition] = max(offset + 1, self.ends.get(partition, 0))

    def has_all_of(self, history: History) -> bool:
        return all(self.ends.get(partition, 0) > max(acked) for partition, acked in history.acked.items())


def wait_until(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + SETTLE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"{what} after {SETTLE_SECONDS:.0f} s")
        time.sleep(0.01)


def tell_when_working(reading: Reading) -> None:
    wait_until(lambda: len(reading.ends) == PARTITIONS, f"only {reading.ends} was read")
    print("working", flush=True)


def with_librdkafka(bootstrap: str, topic: str) -> tuple[History, Reading]:
    reading, ended = Reading(), threading.Event()
    failed: list[str] = []

    def read() -> None:
        consumer = ConfluentConsumer(
            {
                "bootstrap.servers": bootstrap,
                "group.id": topic,
                "auto.offset.reset": "earliest",
                "socket.timeout.ms": int(SILENCE * 1000),
                "reconnect.backoff.max.ms": 500,
            }
        )
        consumer.subscribe([topic])
        while not ended.is_set():
            message = consumer.poll(0.1)
            if message is None:
                continue
            if (error := message.error()) is not None:
                failed.append(str(error))
                continue
            partition, offset = message.partition(), message.offset()
            assert partition is not None
            assert offset is not None
            reading.on_record(partition, offset)
        consumer.close()

    thread = threading.Thread(target=read)
    thread.start()
    try:
        with Load(bootstrap, topic, partitions=PARTITIONS, rate=RATE) as load:
            tell_when_working(reading)
            sys.stdin.read()
        wait_until(lambda: reading.has_all_of(load.history), "not everything was read")
    finally:
        ended.set()
        thread.join()
    assert not failed, failed
    return load.history, reading


def with_barnabas(bootstrap: str, topic: str) -> tuple[History, Reading]:
    history, reading = History(), Reading()

    async def produce(producer: Producer[bytes, bytes], partition: int, ended: trio.Event) -> None:
        number = 0
        while not ended.is_set():
            sent = await producer.send(topic, b"%d" % number, partition=partition)
            history.on_ack(partition, sent.offset, number)
            number += 1
            await trio.sleep(PARTITIONS / RATE)

    async def read() -> None:
        async with Consumer(
            bootstrap, group=topic, topics=topic, auto_offset_reset="earliest", request_timeout=SILENCE
        ) as consumer:
            async for record in consumer:
                reading.on_record(record.partition, record.offset)

    async def main() -> None:
        ended = trio.Event()
        async with trio.open_nursery() as readers:
            readers.start_soon(read)
            async with (
                Producer(bootstrap, request_timeout=SILENCE, delivery_timeout=SETTLE_SECONDS) as producer,
                trio.open_nursery() as producers,
            ):
                for partition in range(PARTITIONS):
                    producers.start_soon(produce, producer, partition, ended)
                await trio.to_thread.run_sync(tell_when_working, reading)
                await trio.to_thread.run_sync(sys.stdin.read)
                ended.set()
            await trio.to_thread.run_sync(wait_until, lambda: reading.has_all_of(history), "not everything was read")
            readers.cancel_scope.cancel()

    trio.run(main)
    return history, reading


def main(library: str, bootstrap: str, topic: str) -> None:
    create_topic(bootstrap, topic, partitions=PARTITIONS, config={"min.insync.replicas": "2"})
    wait_for_isr(bootstrap, topic, 3)
    work = {"librdkafka": with_librdkafka, "barnabas": with_barnabas}[library]
    history, reading = work(bootstrap, topic)
    check(bootstrap, topic, history, PARTITIONS)
    pauses = {"producer": history.longest_pause, "consumer": reading.longest_pause, "records": history.count}
    print(json.dumps(pauses), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
