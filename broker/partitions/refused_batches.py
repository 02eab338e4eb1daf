"""The batches that producers will send again, because this broker has refused them for now. No I/O.

An idempotent producer may have five requests under way. For example, it sends batches 7 and 8 to a broker that becomes
the partition's leader in between. The broker refuses 7 because it does not lead yet, so 8 leaves a gap in the log.

Apache Kafka answers 8 with OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka then takes a new epoch for all partitions, and may
write the records of other partitions twice. If the log does not know the producer, Kafka even accepts 8, and never
takes 7 again (KAFKA-15591). Here 8 is refused like 7, and all clients send both again in order. The same
goes for a first batch that is too large, because Java's producer sends its halves with the same sequence numbers.

A producer stops when it hears that 7 was refused, so at most four more batches are under way. If yet another one comes,
the gap is the producer's mistake, and is answered as such. So this needs no clock.
"""

from __future__ import annotations

from collections.abc import Hashable
from typing import TYPE_CHECKING, Final, NamedTuple

from barnabas.storage.producers.state import BATCHES_KEPT, next_sequence

if TYPE_CHECKING:
    from barnabas.protocol.records.batch import RecordBatch

_MAX_BEHIND: Final = BATCHES_KEPT - 1
_MAX_PRODUCERS: Final = 10_000


class _Refused(NamedTuple):
    """The last refused batch of a producer in one partition."""

    epoch: int
    next_sequence: int
    """The first sequence number of the batch that follows it."""
    behind: int
    """How many batches were refused only because they followed a refused batch."""


class RefusedBatches:
    """Only the latest producers and partitions are remembered."""

    __slots__ = ("_max_producers", "last")

    def __init__(self, limit: int = _MAX_PRODUCERS) -> None:
        self.last: dict[tuple[Hashable, int], _Refused] = {}
        self._max_producers: Final = limit

    def add(self, key: Hashable, batch: RecordBatch) -> None:
        """The batch was refused, and its producer will send it again."""
        self._put(key, batch, 0)

    def add_behind(self, key: Hashable, batch: RecordBatch) -> None:
        """The batch was refused because `precede` is true."""
        self._put(key, batch, self.last[key, batch.producer_id].behind + 1)

    def _put(self, partition_key: Hashable, batch: RecordBatch, behind: int) -> None:
        key = (partition_key, batch.producer_id)
        self.last.pop(key, None)
        self.last[key] = _Refused(batch.producer_epoch, next_sequence(batch), behind)
        if len(self.last) > self._max_producers:
            del self.last[next(iter(self.last))]

    def precede(self, key: Hashable, batch: RecordBatch) -> bool:
        """Whether the batch directly before this one was refused, and the producer may not have heard of that yet."""
        last = self.last.get((key, batch.producer_id))
        return (
            last is not None
            and last.behind < _MAX_BEHIND
            and last.next_sequence == batch.base_sequence
            and last.epoch == batch.producer_epoch
        )
