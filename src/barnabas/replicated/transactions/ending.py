"""EndTxn: the producer commits or aborts its transaction, in either version of the protocol.

In the first version of the protocol (EndTxn up to v4) an EndTxn keeps the producer's epoch, so only the state shows
whether the request is repeated. In the second version (v5, KIP-890) the request's epoch shows it: the previous epoch
repeats the last EndTxn, and the current epoch ends the next transaction. So a delayed EndTxn can never end a later
transaction. In this version a producer may also abort without a transaction. It does so if it does not know the outcome
of its last one.

A producer that a possible loss has interrupted may abort, and go on. Its commit is fenced: an abortable error would say
that the transaction has failed, but the lost records may have committed it.
"""

from __future__ import annotations

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.transactions.metadata import (
    FIRST_VERSION_WITH_EPOCH_BUMP,
    MAX_EPOCH,
    NO_PRODUCER_ID,
    TransactionMetadata,
    TransactionState,
    is_exhausted,
)


def end_transaction(
    metadata: TransactionMetadata | None,
    producer_id: int,
    epoch: int,
    *,
    commit: bool,
    version: int,
    new_producer_id: int | None,
    now_ms: int,
) -> TransactionMetadata | None:
    """The prepared state, or None if the transaction was already ended in this way. `version` is the client's version
    of the protocol. An interrupted producer has no markers to wait for, so its state is Empty at once.

    `new_producer_id` is needed if `needs_producer_id` said so. Raises WireError: INVALID_PRODUCER_ID_MAPPING,
    PRODUCER_FENCED, CONCURRENT_TRANSACTIONS, INVALID_TXN_STATE; COORDINATOR_LOAD_IN_PROGRESS if a producer id is
    missing; UNKNOWN_PRODUCER_ID if the producer must ask for one with InitProducerId.
    """
    if metadata is None:
        raise WireError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    if not commit and metadata.has_interrupted(producer_id, epoch):
        if metadata.state.is_prepared:
            raise WireError(ErrorCode.CONCURRENT_TRANSACTIONS)
        if version < FIRST_VERSION_WITH_EPOCH_BUMP:
            raise WireError(ErrorCode.UNKNOWN_PRODUCER_ID)
        return metadata.resumed(new_producer_id, metadata.timeout_ms, now_ms)
    if version < FIRST_VERSION_WITH_EPOCH_BUMP:
        return _end_first_version(metadata, producer_id, epoch, commit=commit, now_ms=now_ms)
    return _end_second_version(
        metadata, producer_id, epoch, commit=commit, version=version, new_producer_id=new_producer_id, now_ms=now_ms
    )


def _end_first_version(
    metadata: TransactionMetadata, producer_id: int, epoch: int, *, commit: bool, now_ms: int
) -> TransactionMetadata | None:
    if metadata.producer_id != producer_id:
        raise WireError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    if metadata.producer_epoch != epoch:
        raise WireError(ErrorCode.PRODUCER_FENCED)
    if metadata.state.is_prepared:
        raise WireError(ErrorCode.CONCURRENT_TRANSACTIONS)
    if metadata.state is TransactionState.ONGOING:
        return metadata.prepared(commit=commit, version=0, now_ms=now_ms)
    _check_ended_before(metadata, commit=commit)
    return None


def _check_ended_before(metadata: TransactionMetadata, *, commit: bool) -> None:
    """Accept a repeated EndTxn if the transaction ended in this way and its markers are written. Raises otherwise."""
    if metadata.state is not (TransactionState.COMPLETE_COMMIT if commit else TransactionState.COMPLETE_ABORT):
        raise WireError(ErrorCode.INVALID_TXN_STATE)


def _end_second_version(
    metadata: TransactionMetadata,
    producer_id: int,
    epoch: int,
    *,
    commit: bool,
    version: int,
    new_producer_id: int | None,
    now_ms: int,
) -> TransactionMetadata | None:
    state = metadata.state
    if state.is_prepared:
        raise WireError(ErrorCode.CONCURRENT_TRANSACTIONS)
    overflowed = _repeats_before_rotation(metadata, producer_id, epoch)
    if metadata.producer_id != producer_id and not overflowed:
        raise WireError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    repeated = overflowed or (metadata.bumps_epoch and metadata.producer_epoch == epoch + 1)
    if state.is_complete and repeated:
        _check_ended_before(metadata, commit=commit)
        return None
    if metadata.producer_epoch != epoch:
        raise WireError(ErrorCode.PRODUCER_FENCED)
    if commit and state is not TransactionState.ONGOING:
        raise WireError(ErrorCode.INVALID_TXN_STATE)
    next_id = NO_PRODUCER_ID
    if is_exhausted(metadata.producer_epoch):
        if new_producer_id is None:
            raise WireError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        next_id = new_producer_id
    return metadata.prepared(commit=commit, version=version, next_producer_id=next_id, now_ms=now_ms)


def _repeats_before_rotation(metadata: TransactionMetadata, producer_id: int, epoch: int) -> bool:
    """Whether this repeats the EndTxn that used up the epochs of the previous producer id."""
    return (
        metadata.previous_producer_id == producer_id
        and metadata.producer_id != producer_id
        and epoch == MAX_EPOCH - 1
        and metadata.producer_epoch == 0
    )


def needs_producer_id(metadata: TransactionMetadata | None, epoch: int, version: int) -> bool:
    """Whether the decision needs a new producer id."""
    if metadata is None or version < FIRST_VERSION_WITH_EPOCH_BUMP or metadata.state.is_prepared:
        return False
    if metadata.awaits_resumption:
        return metadata.interrupted_epoch == epoch
    return metadata.producer_epoch == epoch and is_exhausted(epoch)
