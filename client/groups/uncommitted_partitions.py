"""The partitions whose records a consumer has returned since its last commit, and which of them it has lost since.

Transactions that commit offsets need this. If a partition was taken away, the results of its records must not be
committed, because its new owner reads them again.
"""

from __future__ import annotations

from collections.abc import Iterable

from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition


class HandedOut:
    __slots__ = ("_gone", "firsts")

    def __init__(self) -> None:
        self.firsts: dict[TopicPartition, int] = {}
        """The lowest offset that was returned from each partition."""
        self._gone: set[TopicPartition] = set()
        """The partitions that were revoked or lost after records were returned. Only `settle` clears it, not a new
        assignment.
        """

    def add(self, tp: TopicPartition, offset: int) -> None:
        """Records of this partition were returned, from this offset on."""
        self.firsts[tp] = min(offset, self.firsts.get(tp, offset))

    def gone(self, partitions: Iterable[TopicPartition]) -> None:
        """The consumer is losing these partitions."""
        self._gone |= {tp for tp in partitions if self.firsts.pop(tp, None) is not None}

    def check(self, what: str) -> None:
        """Raise CommitFailed if records were returned from a partition that was lost since the last commit.

        This applies even if the consumer has the partition again.

        From now on these records count as given up. `what` is the group.
        """
        from barnabas.client.groups.committed import CommitFailed  # noqa: PLC0415 - saves 20 ms at start

        if gone := self._gone:
            self.settle()
            names = ", ".join(f"{topic}-{number}" for topic, number in sorted(gone))
            raise CommitFailed(ErrorCode.ILLEGAL_GENERATION, what, f"{names} was revoked after its records were read.")

    def settle(self) -> None:
        """All returned records were committed or given up."""
        self.firsts, self._gone = {}, set()
