"""What a transaction needs from the consumer whose offsets it commits."""

from __future__ import annotations

from collections.abc import Awaitable, Mapping
from dataclasses import replace
from typing import Protocol

from barnabas.client.groups.member import Generation
from barnabas.client.positions import OffsetAndMetadata, as_commits
from barnabas.protocol.types import TopicPartition


class OffsetSource(Protocol):
    """A `Consumer`, which describes these methods. It writes dead letters, so the producer cannot import it."""

    @property
    def group_metadata(self) -> tuple[str, Generation]:
        """The group, and the consumer's identity in it."""
        ...

    def _leave_commits_to_transactions(self) -> Awaitable[None] | None:
        """End the automatic commits. A blocking consumer does so before it returns."""
        ...

    def consumed_in_transaction(self) -> dict[TopicPartition, int]:
        """The offsets to commit."""
        ...

    def with_epochs(self, offsets: Mapping[TopicPartition, int]) -> dict[TopicPartition, OffsetAndMetadata]:
        """The offsets with their leader epochs."""
        ...

    def settle(self) -> None:
        """The transaction has the offsets."""
        ...


def to_commit(
    consumer: OffsetSource, given: Mapping[TopicPartition, int | OffsetAndMetadata] | None
) -> dict[TopicPartition, OffsetAndMetadata]:
    """The offsets for `send_offsets`. Those without metadata get the consumer's record of which partitions existed."""
    if given is None:
        return consumer.with_epochs(consumer.consumed_in_transaction())
    chosen = as_commits(given)
    recorded = consumer.with_epochs({tp: at.offset for tp, at in chosen.items() if not at.metadata})
    return chosen | {tp: replace(chosen[tp], metadata=at.metadata) for tp, at in recorded.items()}
