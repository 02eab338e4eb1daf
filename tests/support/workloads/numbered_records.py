"""Partitions of numbered records, of any size: a reader sees at once which are lost, doubled or out of order.

Unlike `load.History`, this keeps no record in memory, so gigabytes can be checked.
"""

from __future__ import annotations

import itertools
import threading
import time

from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition

from tests.support.workloads.producer import BURSTS_A_SECOND, SETTLE_SECONDS, end_of

_QUEUED_BYTES = 64 << 20


class Numbered:
    """Writes to a topic's partitions in turn. As a context manager it goes on from a thread until the block ends."""

    def __init__(self, bootstrap: str, topic: str, partitions: int, record_bytes: int, *, rate: int = 500) -> None:
        """`rate`: records a second of the thread."""
        self.written = [0] * partitions
        """How many records each partition has been sent."""
        self.acknowledged = 0
        self.failed: list[str] = []
        self._bootstrap, self._topic, self._size = bootstrap, topic, record_bytes
        self._burst = max(1, rate // BURSTS_A_SECOND)
        self._producer = Producer(
            {
                "bootstrap.servers": bootstrap,
                "enable.idempotence": True,
                "linger.ms": 5,
                "batch.size": 1 << 20,
                "queue.buffering.max.kbytes": _QUEUED_BYTES >> 10,
                "delivery.timeout.ms": int(SETTLE_SECONDS * 1000),
                "retry.backoff.max.ms": 200,
                "reconnect.backoff.max.ms": 500,
                "topic.metadata.refresh.fast.interval.ms": 50,
            }
        )
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._go_on, name="numbered")

    def _delivered(self, error: KafkaError | None, _: Message) -> None:
        if error is None:
            self.acknowledged += 1
        else:
            self.failed.append(str(error))

    def _write(self, partition: int) -> None:
        value = b"%012d" % self.written[partition]
        while True:
            try:
                self._producer.produce(
                    self._topic, value.ljust(self._size, b"."), partition=partition, on_delivery=self._delivered
                )
                break
            except BufferError:
                self._producer.poll(0.05)
        self.written[partition] += 1
        self._producer.poll(0)

    def fill(self, total_bytes: int) -> None:
        """Write so much, and wait until it is acknowledged."""
        turns = itertools.cycle(range(len(self.written)))
        for partition in itertools.islice(turns, total_bytes // self._size):
            self._write(partition)
        assert self._producer.flush(SETTLE_SECONDS) == 0
        assert not self.failed, self.failed[:3]

    def _go_on(self) -> None:
        partitions = itertools.cycle(range(len(self.written)))
        while not self._stop.wait(1 / BURSTS_A_SECOND):
            partition = next(partitions)
            for _ in range(self._burst):
                self._write(partition)
        self._producer.flush(SETTLE_SECONDS)

    def wait_for_acks(self, more: int) -> None:
        """Return when `more` records have been acknowledged from now on."""
        target, deadline = self.acknowledged + more, time.monotonic() + SETTLE_SECONDS
        while self.acknowledged < target:
            assert time.monotonic() < deadline, f"{self.acknowledged} acks, wanted {target}; failed: {self.failed[:3]}"
            time.sleep(0.01)

    def __enter__(self) -> Numbered:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    def check(self) -> None:
        """Each partition has each record that was sent, once and in order."""
        assert not self.failed, self.failed[:3]
        assert self.acknowledged == sum(self.written)
        consumer = Consumer({"bootstrap.servers": self._bootstrap, "group.id": "unused", "enable.auto.commit": False})
        try:
            places = [TopicPartition(self._topic, index, 0) for index in range(len(self.written))]
            for place, count in zip(places, self.written, strict=True):
                assert end_of(consumer, place, count) == count
            consumer.assign(places)
            read, deadline = [0] * len(places), time.monotonic() + SETTLE_SECONDS
            while read != self.written:
                for message in consumer.consume(500, timeout=0.5):
                    assert message.error() is None, message.error()
                    index, value = message.partition(), message.value()
                    assert value is not None
                    assert index is not None
                    number, wanted = int(value[:12]), read[index]
                    assert number == wanted, f"partition {index}: record {number} where {wanted} was written"
                    read[index] += 1
                    deadline = time.monotonic() + SETTLE_SECONDS
                assert time.monotonic() < deadline, f"read {read}, written {self.written}"
        finally:
            consumer.close()
