"""The program with a consumer group of the real load. It fails if an event is missing, doubled or out of order."""

from __future__ import annotations

from typing import Any

from confluent_kafka import Consumer

from tests.support.hosts.event_source import NUMBER, PARTITIONS, TOPIC
from tests.support.hosts.programs import in_background, serve


class Group:
    def __init__(self, connection: dict[str, Any], name: str) -> None:
        self._ends = [0] * PARTITIONS
        settings = {"group.id": name, "auto.offset.reset": "earliest", "check.crcs": True, "fetch.queue.backoff.ms": 20}
        in_background(self._run, Consumer(connection | settings))

    def counts(self) -> list[int]:
        """How many events of each partition have arrived. Those that come again after a rebalance count once."""
        return self._ends

    def _run(self, consumer: Any) -> None:
        consumer.subscribe([TOPIC])
        ends, unpack = self._ends, NUMBER.unpack_from
        while True:
            for message in consumer.consume(500, 0.1):
                assert message.error() is None, message.error()
                partition, offset, [number] = message.partition(), message.offset(), unpack(message.value())
                end = ends[partition]
                assert number == offset <= end, f"partition {partition}: event {number} at {offset}, expected {end}"
                if offset == end:
                    ends[partition] = end + 1


if __name__ == "__main__":
    serve(Group)
