"""The markers that the coordinator orders once an outcome is decided: one for each partition of the transaction."""

from __future__ import annotations

from typing import Protocol

import msgspec

from barnabas.protocol.types import TopicPartition
from barnabas.replicated.transactions.metadata import TransactionMetadata, TransactionState


class MarkerOrder(msgspec.Struct, frozen=True):
    """The markers of one transaction. The order is done when every partition has its marker or was deleted."""

    transactional_id: str
    shard: int
    """The partition of `__transaction_state` whose coordinator orders it."""
    coordinator_epoch: int
    producer_id: int
    producer_epoch: int
    commit: bool
    version: int
    partitions: frozenset[TopicPartition]

    @classmethod
    def of(cls, metadata: TransactionMetadata, shard: int, coordinator_epoch: int) -> MarkerOrder:
        """The markers of a prepared transaction."""
        return cls(
            transactional_id=metadata.transactional_id,
            shard=shard,
            coordinator_epoch=coordinator_epoch,
            producer_id=metadata.producer_id,
            producer_epoch=metadata.producer_epoch,
            commit=metadata.state is TransactionState.PREPARE_COMMIT,
            version=metadata.version,
            partitions=metadata.partitions,
        )


class MarkerOutbox(Protocol):
    """Takes orders, has their markers written, and then calls `handle_markers_written`."""

    def send(self, order: MarkerOrder) -> None:
        """Have the markers written, even if partitions change their leaders meanwhile. Never calls back at once."""
        ...

    def cancel(self, shard: int, coordinator_epoch: int) -> None:
        """The coordinator of this shard has stopped. Its successor handles the orders."""
        ...
