"""Writes the controller's decisions to the metadata log, after checking that they fit into its batches.

Followers get a batch completely or not at all, so an oversized batch would stop them all. An atomic decision must fit
into one batch, or it is refused. All others are split.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import accumulate
from typing import Protocol

import msgspec

from barnabas.metadata.records import MetadataRecord, encode_record
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.server.quorum.driver import NotLeader
from barnabas.server.quorum.metadata_log import split_records


class QuorumLog(Protocol):
    """The part of the quorum that the controller uses; `server.quorum.Quorum` has it."""

    @property
    def is_leader(self) -> bool:
        """Whether this node leads."""
        ...

    @property
    def end_offset(self) -> int:
        """The offset of the next record."""
        ...

    def append(self, records: Sequence[bytes], *, atomic: bool = True) -> list[int]:
        """Append, and return the last offset of each batch that was made."""
        ...

    def resign(self) -> None:
        """Let another node lead."""
        ...


class PreparedAppend(msgspec.Struct, frozen=True):
    """Encoded records, and the last offset of each batch that they will make."""

    quorum: QuorumLog
    values: Sequence[bytes]
    atomic: bool
    ends: Sequence[int]

    def append(self) -> None:
        """Pass the records to the quorum. Raises `NotLeader` if this node no longer leads."""
        ends = self.quorum.append(self.values, atomic=self.atomic)
        if list(self.ends) != ends:
            raise AssertionError(f"records were to end at {list(self.ends)}, and end at {ends}")


class RecordLog:
    """See `replicated.runtime.Log`."""

    def __init__(self, quorum: QuorumLog) -> None:
        self._quorum = quorum

    def prepare(self, records: Sequence[MetadataRecord], *, atomic: bool) -> PreparedAppend:
        """Raises POLICY_VIOLATION if an atomic decision is too large for one batch."""
        if not self._quorum.is_leader:
            raise NotLeader
        values = [encode_record(record) for record in records]
        try:
            payloads = split_records(values, atomic=atomic)
        except ValueError as error:
            reason = "Unable to perform excessively large batch operation."
            raise WireError(ErrorCode.POLICY_VIOLATION, reason) from error
        offset = self._quorum.end_offset - 1
        ends = [offset + count for count in accumulate(payload.count for payload in payloads)]
        return PreparedAppend(self._quorum, values, atomic, ends)
