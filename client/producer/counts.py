"""What a producer counts for its statistics. `ProducerStatistics` explains the fields."""

from __future__ import annotations

import msgspec

from barnabas.client.producer.producer_batch import Batch


class SendCounts(msgspec.Struct):
    """Each field has the name that it has there."""

    records_sent: int = 0
    records_retried: int = 0
    batches_sent: int = 0
    batch_bytes_sent: int = 0
    batches_split: int = 0
    buffer_wait: float = 0.0

    def written(self, batch: Batch) -> None:
        """A broker has acknowledged this batch."""
        self.records_sent += batch.count
        self.batches_sent += 1
        self.batch_bytes_sent += len(batch.data or b"")
