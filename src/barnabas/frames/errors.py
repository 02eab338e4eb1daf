"""Why a scan cannot give all its records. Each message ends with the option that helps."""

from __future__ import annotations

from typing import Final

from barnabas.client.errors import ClientError, UnreadableRecords

SKIP: Final = "skip_bad_records=True"
SAMPLE_ALL: Final = "sample=None"


class _RecordError(UnreadableRecords):
    def __init__(self, topic: str, partition: int, offset: int, problem: str, cure: str) -> None:
        self.topic, self.partition, self.offset, self.problem = topic, partition, offset, problem
        self.place = f"{topic}-{partition}, offset {offset}"
        super().__init__(f"{self.place}: {problem}; {cure}")


class BadRecord(_RecordError):
    """The record at `topic`, `partition` and `offset` cannot be decoded. `skip_bad_records=True` leaves it out."""


class ColumnMismatch(_RecordError):
    """The record at `topic`, `partition` and `offset` has a field or a type that the sample did not show."""


class QueryError(Exception):
    """DuckDB refuses the query, or it names no topic, or its result would be wrong."""


class RecordsGone(ClientError):
    """Records of the scan were deleted after `scan` had returned. A new scan reads what the topic has now."""
