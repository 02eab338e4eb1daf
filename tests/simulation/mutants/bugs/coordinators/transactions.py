"""Bugs of transactions: of their coordinators, of the leaders that hold their records, and of the offsets in them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from barnabas.broker.coordinators import loading
from barnabas.broker.partitions.partition import Partition
from barnabas.replicated.groups.offsets.state import Offsets
from barnabas.replicated.transactions.machine import TransactionCoordinator
from barnabas.replicated.transactions.marker_order import MarkerOrder
from barnabas.replicated.transactions.marker_queue import MarkerQueue
from barnabas.replicated.transactions.metadata import TransactionMetadata
from barnabas.storage.log.partition_log import PartitionLog
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped


def _leave_one_out(original: Callable[..., None], queue: MarkerQueue, order: MarkerOrder) -> None:
    original(queue, replace(order, partitions=frozenset(sorted(order.partitions)[:-1])))


def _keep_the_epoch(
    original: Callable[..., TransactionMetadata], known: TransactionMetadata, *args: Any
) -> TransactionMetadata:
    after = original(known, *args)
    return replace(after, producer_epoch=max(known.producer_epoch, 0))


def _no_aborted(*_: object, **__: object) -> list[Any]:
    return []


def _stable_to_the_high_watermark(self: Partition) -> int:
    return self.high_watermark


def _count_at_once(original: Callable[..., None], offsets: Offsets, record: Any, log_offset: int) -> None:
    original(offsets, replace(record, producer_id=-1, producer_epoch=-1), log_offset)


def _no_markers(_: object) -> list[Any]:
    return []


def _nobody_timed_out(*_: object) -> Any:
    return iter(())


_TRANSACTIONS: Final = ("transactions",)

MUTANTS: Final = (
    Mutant(
        "one partition of a transaction gets no marker",
        (wrapped(MarkerQueue, "add", _leave_one_out),),
        promise="a transaction hangs",
        seed=3,
        extras=_TRANSACTIONS,
    ),
    Mutant(
        "transactions do not time out",
        (Patch(TransactionCoordinator, "_timed_out", _nobody_timed_out),),
        promise="is open since",
        seed=1,
        extras=_TRANSACTIONS,
    ),
    Mutant(
        "who takes over a transactional id gets the epoch of the one before",
        (wrapped(TransactionMetadata, "with_next_epoch", _keep_the_epoch),),
        promise="precommitted read:",
        seed=4,
        extras=_TRANSACTIONS,
    ),
    Mutant(
        "readers are not told which transactions were aborted",
        (Patch(PartitionLog, "aborted_transactions", _no_aborted),),
        promise="aborted read:",
        seed=17,
        extras=_TRANSACTIONS,
    ),
    Mutant(
        "readers of committed records see open transactions",
        (Patch(Partition, "last_stable_offset", property(_stable_to_the_high_watermark)),),
        promise="stable up to .*; by its batches|precommitted read:",
        seed=3,
        extras=_TRANSACTIONS,
    ),
    Mutant(
        "offsets of a transaction count before it is committed",
        (wrapped(Offsets, "replay", _count_at_once),),
        promise="not the input:",
        seed=2,
        extras=_TRANSACTIONS,
    ),
    Mutant(
        "a new coordinator of groups does not know how transactions ended",
        (Patch(loading, "_markers", _no_markers),),
        promise="not all is processed",
        seed=2,
        extras=_TRANSACTIONS,
    ),
)
