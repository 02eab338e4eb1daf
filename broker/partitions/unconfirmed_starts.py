"""Compares an inherited start with those of other replicas and the bucket (`storage/disk/unconfirmed_start.py`)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition

log = get_logger("barnabas.broker.log_loading")


def compare_start(partition: Partition, witness: str, start: int, *, may_lag: bool) -> None:
    """Call it before the witness hears of this replica's start. Raises StorageError."""
    own, doubt = partition.log, partition.log.unconfirmed_start
    if doubt is None or doubt.offset != own.log_start_offset:
        own.unconfirmed_start = None
        return
    right = doubt.judge(witness, start, confirmed=own.confirmed_start, may_lag=may_lag)
    if right is None:
        return
    facts = {"topic": partition.topic, "partition": partition.index, "start": right, "witness": witness}
    if right == doubt.offset:
        log.info("an inherited start is confirmed", **facts)
    else:
        advice = f"if you had deleted the records before {doubt.offset}, delete them again"
        log.warning("an inherited start goes back", **facts, before=doubt.offset, advice=advice)
    own.confirm_start(right)
    if partition.leader is not None:
        partition.leader.start_offset = right
    partition.readers.tell_all()
