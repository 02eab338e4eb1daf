"""The program with a producer and a consumer whose pauses are measured. It fails if any call of a client does.

Each partition has one record on its way at a time. The topic and the group have the library's name.
"""

from __future__ import annotations

import itertools
import math
import threading
import time
from typing import Any

import confluent_kafka
import trio

from barnabas.client import Consumer, Producer
from tests.support.hosts.programs import in_background, serve
from tests.support.waiting import eventually
from tests.support.workloads.producer import History, check

LIBRARIES = ("librdkafka", "barnabas.client")
PARTITIONS = 6
INTERVAL = 0.1
"""Seconds between two records of a partition, and so the shortest pause."""
STALL = 1.0
"""A partition that pauses for longer does not flow."""
LIBRDKAFKA = {
    "socket.timeout.ms": 2000,
    "socket.connection.setup.timeout.ms": 2000,
    "topic.metadata.refresh.interval.ms": 1000,
    "metadata.max.age.ms": 900_000,
    "retry.backoff.max.ms": 200,
    "coordinator.query.interval.ms": 1000,
}
"""The settings that the manual names for leaving a silent broker."""


class Pauses:
    """The times between the records of each partition."""

    def __init__(self) -> None:
        self.longest = 0.0
        self._stalled = time.monotonic()
        self._last = [-math.inf] * PARTITIONS

    def on_record(self, partition: int) -> None:
        now = time.monotonic()
        pause = now - self._last[partition]
        self.longest = max(self.longest, pause)
        if pause > STALL:
            self._stalled = now
        self._last[partition] = now

    def flows_since(self, moment: float) -> bool:
        """Whether all partitions have had records since then, and none has stalled."""
        return min(self._last) > max(moment, time.monotonic() - STALL) and self._stalled < moment


class Clients:
    def __init__(self, library: str, connection: dict[str, Any]) -> None:
        self._topic, self._bootstrap = library, connection["bootstrap.servers"]
        self._history = History()
        self._ends = [0] * PARTITIONS
        self._writes, self._reads = Pauses(), Pauses()
        self._ended = threading.Event()
        if library == "librdkafka":
            self._writer = in_background(self._write_with_librdkafka, connection | LIBRDKAFKA)
            in_background(self._read_with_librdkafka, connection | LIBRDKAFKA)
        else:
            self._writer = in_background(trio.run, self._write)
            in_background(trio.run, self._read)

    def flowing(self, seconds: float) -> list[bool]:
        """Whether writes and reads have flowed for so long."""
        return [each.flows_since(time.monotonic() - seconds) for each in (self._writes, self._reads)]

    def take_pauses(self) -> list[float]:
        """The longest pauses of writes and reads that have ended since the last call."""
        longest = [self._writes.longest, self._reads.longest]
        self._writes.longest = self._reads.longest = 0.0
        return longest

    def finish(self) -> None:
        """Check that each acknowledged record was read, and is in the log once and in order."""
        self._ended.set()
        self._writer.join()
        acked = self._history.acked
        eventually(lambda: all(self._ends[each] > max(acked[each]) for each in acked), "everything was read")
        check(self._bootstrap, self._topic, self._history, PARTITIONS)

    def _on_read(self, partition: int, offset: int) -> None:
        assert offset <= self._ends[partition], f"partition {partition} skips from {self._ends[partition]} to {offset}"
        if offset == self._ends[partition]:
            self._ends[partition] += 1
            self._reads.on_record(partition)

    def _write_with_librdkafka(self, settings: dict[str, Any]) -> None:
        idle, numbers = set(range(PARTITIONS)), itertools.count()

        def on_delivery(error: confluent_kafka.KafkaError | None, message: Any) -> None:
            assert error is None, error
            self._history.on_delivery(error, message)
            self._writes.on_record(message.partition())
            idle.add(message.partition())

        producer = confluent_kafka.Producer({**settings, "enable.idempotence": True, "on_delivery": on_delivery})
        while not self._ended.is_set():
            while idle:
                producer.produce(self._topic, b"%d" % next(numbers), partition=idle.pop())
            due = time.monotonic() + INTERVAL
            while (left := due - time.monotonic()) > 0:
                producer.poll(max(left, 0.001))
        producer.flush()

    def _read_with_librdkafka(self, settings: dict[str, Any]) -> None:
        consumer: Any = confluent_kafka.Consumer({**settings, "group.id": self._topic, "auto.offset.reset": "earliest"})
        consumer.subscribe([self._topic])
        while True:
            if (message := consumer.poll(1)) is not None:
                assert message.error() is None, message.error()
                self._on_read(message.partition(), message.offset())

    async def _write(self) -> None:
        async with Producer(self._bootstrap) as producer, trio.open_nursery() as nursery:
            for partition in range(PARTITIONS):
                nursery.start_soon(self._write_to, producer, partition)

    async def _write_to(self, producer: Producer[Any, Any], partition: int) -> None:
        number = 0
        while not self._ended.is_set():
            sent = await producer.send(self._topic, b"%d" % number, partition=partition)
            self._history.on_ack(partition, sent.offset, number)
            self._writes.on_record(partition)
            number += 1
            await trio.sleep(INTERVAL - trio.current_time() % INTERVAL)

    async def _read(self) -> None:
        topic = self._topic
        async with Consumer(self._bootstrap, group=topic, topics=topic, auto_offset_reset="earliest") as consumer:
            async for record in consumer:
                self._on_read(record.partition, record.offset)


if __name__ == "__main__":
    serve(Clients)
