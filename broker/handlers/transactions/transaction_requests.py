"""Shared by the handlers of transactions."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, TypeAlias

from barnabas.protocol.errors import ErrorCode, WireError

if TYPE_CHECKING:
    from barnabas.broker.coordinators.coordinators import Coordinators
    from barnabas.replicated.responses import Decision, Waiter
    from barnabas.replicated.transactions.machine import TransactionCoordinator

    TransactionCoordinators: TypeAlias = Coordinators[TransactionCoordinator]
    Decide: TypeAlias = Callable[[TransactionCoordinator, float, int], Decision]


def submit(coordinators: TransactionCoordinators, transactional_id: str, decide: Decide, waiter: Waiter) -> None:
    """Let the id's coordinator decide. The waiter gets an error if it is not on this broker, or if there is no id."""
    try:
        if not transactional_id:
            raise WireError(ErrorCode.INVALID_REQUEST)
        shard = coordinators.shard(transactional_id)
    except WireError as error:
        waiter.fail(error)
    else:
        shard.submit(decide, waiter)


def told(error: ErrorCode, version: int, first_version_fenced: int) -> ErrorCode:
    """The error for clients of this version. Older ones do not know PRODUCER_FENCED."""
    if error is ErrorCode.PRODUCER_FENCED and version < first_version_fenced:
        return ErrorCode.INVALID_PRODUCER_EPOCH
    return error
