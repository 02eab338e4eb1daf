"""Decides which rows go into which insert, and which records a table already has. Pure.

ClickHouse drops an insert whose token it has seen. So a row arrives once if an insert in doubt is only ever repeated
with the same token and the same rows. The driver keeps this order:

1. `plan` cuts batches, each with a token that was never used. The driver stores them, rows and all, in one write with
   the `marks` of their partitions.
2. It inserts each batch until the server takes it or refuses it, and tells `settle`.
3. It stores the outcomes, and only then lets offsets be committed.

A partition's next owner first repeats the stored batch that its mark names. It needs no record for that, so a batch
may span partitions that now have different owners, and transforms need not be repeatable. It then skips the records
before the mark. If it reads from before an offset that Kafka had confirmed, somebody has reset the offsets on purpose,
and it skips nothing.

A refused batch has stored no row. Its first half is planned next, until one row is left to blame.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from itertools import islice, takewhile
from typing import Final, Literal

from msgspec import Struct

from barnabas.connect.api import TopicPartition
from barnabas.connect.connectors.clickhouse.statements import Insert, TableName
from barnabas.connect.data import SinkRecord

Outcome = Literal["stored", "refused", "outdated"]
"""An outdated batch was not sent, because its columns have changed."""

_OWNER: Final = 1 << 40
"""Each owner's versions lie above all that an earlier owner can still write."""


class Progress(Struct, omit_defaults=True):
    """Of one partition in one table."""

    end: int = 0
    """The table has the records before this offset."""
    token: str = ""
    planned: int = 0
    """`end`, once the batch with `token` is stored."""

    def settle(self, outcome: Outcome) -> None:
        self.end, self.token, self.planned = self.planned if outcome == "stored" else self.end, "", 0


class Mark(Struct):
    """What is stored about a partition."""

    name: str
    version: int = 0
    committed: int = 0
    tables: dict[str, Progress] = {}

    @property
    def reached(self) -> int:
        return max(self.committed, *(max(it.end, it.planned) for it in self.tables.values()), 0)


class Row(Struct, gc=False):
    record: SinkRecord
    progress: Progress
    insert: Insert
    data: bytes

    @property
    def topic_partition(self) -> TopicPartition:
        return self.record.original_topic, self.record.original_partition


class Batch(Struct):
    token: str
    insert: Insert
    data: bytes
    rows: list[Row] = []
    """Empty if an earlier owner has planned it."""


class Batches:
    def __init__(self, tokens: Iterator[str]) -> None:
        self._tokens: Final = tokens
        self.marks: Final[dict[TopicPartition, Mark]] = {}
        self.planned: Final[list[Batch]] = []
        self._changed: Final[set[TopicPartition]] = set()
        self._confirmed: Final[dict[TopicPartition, int]] = {}
        self._queues: Final[dict[TableName, list[Row]]] = {}
        """A planned batch is the beginning of its queue."""
        self._limits: Final[dict[TableName, int]] = {}
        self.size = 0
        """The bytes that were added since the queues were last empty."""

    def __len__(self) -> int:
        return sum(map(len, self._queues.values()))

    def open(self, partition: TopicPartition, mark: Mark) -> None:
        """The batches that the mark names must be settled."""
        mark.version += _OWNER - mark.version % _OWNER
        self.marks[partition] = mark
        self._changed.add(partition)

    def close(self, partitions: Collection[TopicPartition]) -> None:
        for partition in partitions:
            self.marks.pop(partition, None)
            self._confirmed.pop(partition, None)
            self._changed.discard(partition)
        for queue in self._queues.values():
            queue[:] = [row for row in queue if row.topic_partition not in partitions]

    def read_from(self, partition: TopicPartition, offset: int) -> None:
        if offset < (mark := self.marks[partition]).committed:
            mark.committed, mark.tables = 0, {}

    def confirm(self, partition: TopicPartition, offset: int) -> None:
        """Kafka has this committed offset."""
        if partition in self.marks and self._confirmed.get(partition) != offset:
            self.read_from(partition, offset)  # transforms may have dropped all records since a reset
            self._confirmed[partition] = self.marks[partition].committed = offset
            self._changed.add(partition)

    def progress(self, partition: TopicPartition, table: TableName) -> Progress:
        return self.marks[partition].tables.setdefault(table.sql, Progress())

    def add(self, table: TableName, rows: list[Row]) -> None:
        self.size = (self.size if len(self) else 0) + sum([len(row.data) for row in rows])
        self._queues.setdefault(table, []).extend(rows)

    def discard(self, table: TableName) -> None:
        self._queues.pop(table, None)

    def unwritten(self) -> dict[TopicPartition, int]:
        """The first offset of each partition that must not be committed."""
        first: dict[TopicPartition, int] = {}
        for queue in self._queues.values():
            for row in queue:
                first[row.topic_partition] = min(row.record.offset, first.get(row.topic_partition, row.record.offset))
        return first

    def plan(self) -> None:
        assert not self.planned
        for table, queue in self._queues.items():
            if queue:
                self.planned.append(self._cut(queue, self._limits.get(table)))

    def _cut(self, queue: list[Row], limit: int | None) -> Batch:
        insert, token = queue[0].insert, next(self._tokens)
        rows = list(takewhile(lambda row: row.insert is insert or row.insert == insert, islice(queue, limit)))
        for row in {id(row.progress): row for row in rows}.values():
            row.progress.token, row.progress.planned = token, row.record.offset + 1
            self._changed.add(row.topic_partition)
        return Batch(token, insert, b"".join([row.data for row in rows]), rows)

    def settle(self, batch: Batch, outcome: Outcome) -> SinkRecord | None:
        """Returns the record to blame, if it is known. Its dead letter must be written before the next plan."""
        table, rows = batch.insert.table, batch.rows
        self.planned.remove(batch)
        for row in {id(row.progress): row for row in rows}.values():
            row.progress.settle(outcome)
            self._changed.add(row.topic_partition)
        is_blamed = outcome == "refused" and len(rows) == 1
        if outcome == "stored" or is_blamed:
            del self._queues[table][: len(rows)]
        if is_blamed or not self._queues[table]:
            self._limits.pop(table, None)
        elif outcome == "refused":
            self._limits[table] = len(rows) // 2
        return rows[0].record if is_blamed else None

    def changed_marks(self) -> list[Mark]:
        """With new versions. They stay changed until `marks_stored`."""
        marks = [self.marks[partition] for partition in sorted(self._changed)]
        for mark in marks:
            mark.version += 1
        return marks

    def marks_stored(self) -> None:
        self._changed.clear()
