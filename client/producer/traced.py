"""Ends a producer's spans when their records have their results."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from barnabas.client.errors import ClientError
from barnabas.client.producer.column_receipts import Run
from barnabas.client.producer.producer_batch import Batch, Written
from barnabas.client.producer.sender import Sender
from barnabas.client.producer.unplaced_receipts import Placement

if TYPE_CHECKING:
    from barnabas.client.spans import Sending


def end_with_record(sending: Sending, sender: Sender, batch: Batch, index: int) -> None:
    """For the record at this index of the batch."""

    def end() -> None:
        outcome, at = batch.find(index)
        offset = outcome.base_offset + at if isinstance(outcome, Written) and outcome.base_offset >= 0 else -1
        sending.end(outcome if isinstance(outcome, ClientError) else None, batch.partition, offset)

    sender.watchers.setdefault(batch, []).append(end)


def end_after_placement(sending: Sending, sender: Sender, placement: Placement, index: int | None) -> None:
    """For the record at this index of an unplaced batch, or for all its records if they were sent as columns."""

    def follow() -> None:
        if isinstance(error := placement.batch.outcome, ClientError):
            sending.end(error)
        elif index is None:
            end_with_runs(sending, sender, placement.runs)
        else:
            run, at = placement.find(index)
            end_with_record(sending, sender, run.batch, at)

    sender.watchers.setdefault(placement.batch, []).append(follow)


def end_with_runs(sending: Sending, sender: Sender, runs: Sequence[Run]) -> None:
    """For records that were sent as columns."""
    parts = [(run.batch, run.start, len(run.indexes)) for run in runs]
    under_way = len(parts)

    def end() -> None:
        nonlocal under_way
        under_way -= 1
        if not under_way:
            outcomes = (outcome for batch, start, count in parts for outcome, _, _ in batch.find_all(start, count))
            partitions = {batch.partition for batch, _, _ in parts}
            error = next((outcome for outcome in outcomes if isinstance(outcome, ClientError)), None)
            sending.end(error, partitions.pop() if len(partitions) == 1 else None)

    for batch, _, _ in parts:
        sender.watchers.setdefault(batch, []).append(end)
