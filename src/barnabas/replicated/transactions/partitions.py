"""AddPartitionsToTxn and AddOffsetsToTxn: add partitions to a transaction, or verify them for a leader."""

from __future__ import annotations

from collections.abc import Iterable

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.types import TopicPartition
from barnabas.replicated.transactions.metadata import (
    FIRST_VERSION_WITH_EPOCH_BUMP,
    TransactionMetadata,
    TransactionState,
)


def check_producer(metadata: TransactionMetadata | None, producer_id: int, epoch: int) -> TransactionMetadata:
    """The state of the id, if this producer owns it and its transaction is not being ended.

    Raises WireError: INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, CONCURRENT_TRANSACTIONS.
    """
    if metadata is None or metadata.producer_id != producer_id:
        raise WireError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    if metadata.producer_epoch != epoch:
        raise WireError(ErrorCode.PRODUCER_FENCED)
    _check_not_ending(metadata)
    return metadata


def _check_not_ending(metadata: TransactionMetadata | None) -> None:
    if metadata is not None and metadata.state.is_prepared:
        raise WireError(ErrorCode.CONCURRENT_TRANSACTIONS)


def add_partitions(
    metadata: TransactionMetadata | None,
    producer_id: int,
    epoch: int,
    partitions: frozenset[TopicPartition],
    *,
    version: int,
    now_ms: int,
) -> TransactionMetadata | None:
    """The state with these partitions, or None if it already has them.

    Raises like `check_producer`. An interrupted producer gets the error after which its version of the protocol aborts.
    """
    # This check comes first, as in Kafka: even a fenced producer gets its error only when the transaction has ended.
    _check_not_ending(metadata)
    if metadata is not None and metadata.has_interrupted(producer_id, epoch):
        is_second = version >= FIRST_VERSION_WITH_EPOCH_BUMP
        raise WireError(ErrorCode.TRANSACTION_ABORTABLE if is_second else ErrorCode.UNKNOWN_PRODUCER_ID)
    known = check_producer(metadata, producer_id, epoch)
    if known.state is TransactionState.ONGOING and partitions <= known.partitions:
        return None
    return known.with_partitions(partitions, version, now_ms)


def verify_partitions(
    metadata: TransactionMetadata | None, producer_id: int, epoch: int, partitions: Iterable[TopicPartition]
) -> dict[TopicPartition, ErrorCode]:
    """TRANSACTION_ABORTABLE for partitions that are not in the transaction. Raises like `check_producer`."""
    known = check_producer(metadata, producer_id, epoch)
    return {
        partition: ErrorCode.NONE if partition in known.partitions else ErrorCode.TRANSACTION_ABORTABLE
        for partition in partitions
    }
