"""Chooses the partition of a record. A core.

A record with a key goes to the same partition as with every other Kafka client: murmur2 of the key, modulo the number
of partitions. Records without a key stay with one partition until it has received about a batch's worth of bytes, and
then go to another (KIP-794). So batches are large, and partitions fill evenly. Partitions without a leader are skipped.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from barnabas.client.metadata import TopicView
from barnabas.protocol.records.loops import murmur2
from barnabas.protocol.types import Buffer


def partition_for_key(key: Buffer, count: int) -> int:
    """The partition of a key among `count`."""
    return (murmur2(key) & 0x7FFFFFFF) % count


class StickyPartitioner:
    """Chooses the partition of records without a key."""

    __slots__ = ("_batch_size", "_choose", "_current")

    def __init__(self, batch_size: int, choose: Callable[[Sequence[int]], int]) -> None:
        """`batch_size` is in bytes. `choose` picks one of several at random."""
        self._batch_size: Final = batch_size
        self._choose: Final = choose
        self._current: dict[str, tuple[int, int]] = {}  # by topic: the partition, and the bytes that went there

    def partition(self, topic: TopicView, size: int) -> int:
        """The partition for a record of `size` bytes."""
        partition, used = self._current.get(topic.name, (-1, 0))
        known = topic.partitions.get(partition)
        if known is None or known.leader < 0 or used >= self._batch_size:
            partition, used = self._next(topic, partition), 0
        self._current[topic.name] = (partition, used + size)
        return partition

    def _next(self, topic: TopicView, before: int) -> int:
        led = [number for number, partition in topic.partitions.items() if partition.leader >= 0]
        others = [number for number in led if number != before]
        return self._choose(others or led or list(topic.partitions))
