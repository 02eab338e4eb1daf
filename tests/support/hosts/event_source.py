"""The program that produces the events of the real load, with librdkafka. If a delivery fails, the program does.

An event begins with its number within its partition. The producer is idempotent, so that number must be its offset.
"""

from __future__ import annotations

import itertools
import os
import struct
import threading
import time
from typing import Any

from confluent_kafka import KafkaError, Message, Producer

from tests.support.hosts.programs import in_background, serve

TOPIC = "events"
PARTITIONS = 48
EVENT_BYTES = 500
BATCH = 100
"""Events in a batch, at any rate, so the CPU for an event carries over. At 200,000 a second, one fills in 24 ms."""
NUMBER = struct.Struct(">Q")
_QUEUE = 500_000
"""While so many events wait for their acknowledgement, no more are made."""


class Source:
    def __init__(self, connection: dict[str, Any]) -> None:
        self._producer = Producer(
            {
                **connection,
                "acks": "all",
                "enable.idempotence": True,
                "batch.num.messages": BATCH,
                "linger.ms": 100,
                "queue.buffering.max.messages": _QUEUE + BATCH,
                "delivery.report.only.error": True,
                "on_delivery": _on_failure,
            }
        )
        self._rate = 0.0
        self._sent = [0] * PARTITIONS
        self._ended = threading.Event()
        self._thread = in_background(self._run)

    def set_rate(self, rate: float) -> None:
        self._rate = rate

    def counts(self) -> list[int]:
        """How many events were sent to each partition."""
        return self._sent

    def finish(self) -> None:
        """Return when everything is acknowledged."""
        self._ended.set()
        self._thread.join()

    def _run(self) -> None:
        produce, pack, rest = self._producer.produce, NUMBER.pack, os.urandom(EVENT_BYTES - NUMBER.size)
        partitions = itertools.cycle(range(PARTITIONS))
        owed, before = 0.0, time.monotonic()
        while not self._ended.wait(0.002):
            self._producer.poll(0)
            now = time.monotonic()
            owed, before = min(owed + (now - before) * self._rate, self._rate), now
            while owed >= BATCH and len(self._producer) < _QUEUE:
                partition = next(partitions)
                for number in range(self._sent[partition], self._sent[partition] + BATCH):
                    produce(TOPIC, pack(number) + rest, None, partition)
                self._sent[partition] += BATCH
                owed -= BATCH
        assert self._producer.flush() == 0


def _on_failure(error: KafkaError | None, message: Message) -> None:
    raise AssertionError(f"partition {message.partition()}: {error}")


if __name__ == "__main__":
    serve(Source)
