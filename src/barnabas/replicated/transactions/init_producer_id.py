"""InitProducerId with a transactional id: a producer takes over the id, and the one before is fenced.

A producer may name the id and epoch that it has (KIP-360). With the current epoch it gets the next one. With the
previous epoch it repeats its request, and gets the same response. With any other epoch it is fenced. If a transaction
is open, the coordinator first aborts it, in an epoch that no producer gets, and tells the producer to ask again.
"""

from __future__ import annotations

from typing import NamedTuple

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.transactions.metadata import (
    NO_EPOCH,
    NO_PRODUCER_ID,
    TransactionMetadata,
    TransactionState,
    is_exhausted,
)


class ProducerIdentity(NamedTuple):
    """A producer id and its epoch."""

    producer_id: int
    epoch: int


class Initialization(NamedTuple):
    """The decision on an InitProducerId: the new state, and whether the producer must ask again once it is written."""

    metadata: TransactionMetadata
    ask_again: bool = False


def needs_producer_id(
    metadata: TransactionMetadata | None, expected: ProducerIdentity | None, server_version: int
) -> bool:
    """Whether the decision needs a new producer id."""
    if metadata is None or (
        expected is not None and metadata.awaits_resumption and metadata.has_interrupted(*expected)
    ):
        return True
    if metadata.state is TransactionState.ONGOING:
        return metadata.fencing_rotates(server_version)
    return (
        metadata.state.may_expire
        and is_exhausted(metadata.producer_epoch)
        and (expected is None or expected.epoch == metadata.producer_epoch)
    )


def initialize(
    transactional_id: str,
    metadata: TransactionMetadata | None,
    timeout_ms: int,
    expected: ProducerIdentity | None,
    *,
    new_producer_id: int | None,
    server_version: int,
    now_ms: int,
) -> Initialization:
    """Decide. `new_producer_id` is needed if `needs_producer_id` said so. `server_version` is `transaction.version`.

    Raises WireError: PRODUCER_FENCED, CONCURRENT_TRANSACTIONS; COORDINATOR_LOAD_IN_PROGRESS if a producer id is
    missing.
    """
    if metadata is None:
        # The epoch precedes the first one, so the producer starts from scratch, whatever epoch it had.
        metadata = TransactionMetadata(
            transactional_id=transactional_id,
            producer_id=_given(new_producer_id),
            producer_epoch=NO_EPOCH,
            timeout_ms=timeout_ms,
        )
        return Initialization(metadata.with_next_epoch(timeout_ms, NO_EPOCH, now_ms))
    if metadata.state.is_prepared:
        raise WireError(ErrorCode.CONCURRENT_TRANSACTIONS)
    if expected is not None and metadata.has_interrupted(*expected):
        return Initialization(metadata.resumed(new_producer_id, timeout_ms, now_ms))
    if expected is not None and not _may_continue(metadata, expected):
        raise WireError(ErrorCode.PRODUCER_FENCED)
    next_id = _given(new_producer_id) if needs_producer_id(metadata, expected, server_version) else None
    if metadata.state is TransactionState.ONGOING:
        return Initialization(metadata.aborted_and_fenced(server_version, next_id, now_ms), ask_again=True)
    if next_id is not None:
        last_epoch = NO_EPOCH if expected is None else metadata.producer_epoch
        return Initialization(metadata.with_producer_id(next_id, timeout_ms, last_epoch, now_ms))
    return Initialization(_next_epoch(metadata, timeout_ms, expected, now_ms))


def _next_epoch(
    metadata: TransactionMetadata, timeout_ms: int, expected: ProducerIdentity | None, now_ms: int
) -> TransactionMetadata:
    if expected is None:
        return metadata.with_next_epoch(timeout_ms, NO_EPOCH, now_ms)
    if expected.epoch == metadata.producer_epoch:
        return metadata.with_next_epoch(timeout_ms, metadata.producer_epoch, now_ms)
    if expected.epoch == metadata.last_producer_epoch:
        return metadata.with_same_epoch(timeout_ms, now_ms)
    raise WireError(ErrorCode.PRODUCER_FENCED)


def _may_continue(metadata: TransactionMetadata, expected: ProducerIdentity) -> bool:
    """Whether this is the current producer id, or the previous one, whose epochs were used up. The epoch is checked
    later.
    """
    if expected.producer_id == metadata.producer_id:
        return True
    return expected.producer_id == metadata.previous_producer_id and is_exhausted(expected.epoch)


def _given(producer_id: int | None) -> int:
    if producer_id is None or producer_id == NO_PRODUCER_ID:
        raise WireError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    return producer_id
