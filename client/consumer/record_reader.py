"""Reads the records of a batch for the user, and moves the position with them. A core."""

from __future__ import annotations

from collections.abc import Iterator

from barnabas.client.positions import ConsumerRecord, Cursor
from barnabas.protocol.records.batch import RecordBatch


def read_records(batch: RecordBatch, position: Cursor) -> Iterator[ConsumerRecord]:
    """The records from the position to its end. The position moves on with each record that is taken.

    CorruptRecords at the first damaged record, after those before it.
    """
    topic, partition, first = position.topic, position.partition, position.offset
    end = position.end
    for columns in batch.columns():
        for offset, timestamp, key, value, headers in zip(*columns):  # noqa: B905 - a keyword doubles the cost
            if offset < first:
                continue
            if end is not None and offset >= end:
                return
            position.offset = first = offset + 1
            yield ConsumerRecord(topic, partition, offset, timestamp, key, value, headers)


def with_append_time(record: ConsumerRecord) -> ConsumerRecord:
    """Mark a record whose timestamp the broker has set."""
    record.timestamp_type = "LogAppendTime"
    return record
