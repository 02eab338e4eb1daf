"""What a transaction needs from the consumer whose offsets it commits."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from barnabas.client.groups.member import Generation
from barnabas.client.positions import OffsetAndMetadata, Place


class OffsetSource(Protocol):
    """A `Consumer`, which describes these methods. It writes dead letters, so the producer cannot import it."""

    @property
    def group_metadata(self) -> tuple[str, Generation]:
        """The group, and the consumer's identity in it."""
        ...

    def consumed_in_transaction(self) -> dict[Place, int]:
        """The offsets to commit."""
        ...

    def with_epochs(self, offsets: Mapping[Place, int]) -> dict[Place, OffsetAndMetadata]:
        """The offsets with their leader epochs."""
        ...

    def settle(self) -> None:
        """The transaction has the offsets."""
        ...
