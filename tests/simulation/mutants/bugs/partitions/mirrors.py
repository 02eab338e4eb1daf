"""Bugs of mirror links: in seeing what the source has lost, in seals, and in cuts."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.broker.mirroring.copying import lane, sealing
from barnabas.broker.mirroring.copying.partition_copy import PartitionCopy
from barnabas.broker.partitions.partition import Partition
from barnabas.broker.replicas import metadata_changes
from barnabas.storage.compaction import transactions
from barnabas.storage.producers import state
from tests.simulation.journeys.plan import Plan
from tests.simulation.journeys.story import run_journey
from tests.simulation.mirror import test_copies
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped


def _without_last_epochs(original, *arguments):
    request = original(*arguments)
    for topic in request.topics:
        for partition in topic.partitions:
            partition.last_fetched_epoch = -1
    return request


def _only_the_seal(original, *arguments):
    return original(*arguments)[-1:]


def _skips_a_batch(original, partition, role, records, batches, *times):
    if len(batches) > 2:
        records, batches = records[batches[0].size :], batches[1:]
    original(partition, role, records, batches, *times)


def _ends_at_once(original, copy, topic, record):
    copy._has_source_end |= topic.state == 1
    original(copy, topic, record)


def _trims_all(original, copy, _, stable):
    original(copy, copy.end_offset, stable)


def _mirror_bug(name, patch, seed, *steps, promise):
    plan = Plan(("link", *steps), ("transactions",))
    return Mutant(name, (patch,), seed, alone=partial(run_journey, plan=plan), promise=promise)


def _scripted_bug(name, patch, script, **more):
    """For an order of events that drawn runs seldom have."""
    return Mutant(name, (patch,), 1, alone=lambda _: script(), **more)


MUTANTS: Final = (
    _scripted_bug(
        "a mirror does not tell its source the epoch of its last record",
        wrapped(lane, "_request", _without_last_epochs),
        test_copies.test_records_that_the_source_loses_stop_the_copy_also_after_its_own_restart,
        promise="the partition has not stopped",
        in_ci=True,
    ),
    _scripted_bug(
        "compaction removes a mirror's seal",
        Patch(transactions, "SEAL_PRODUCER_ID", -2),
        test_copies.test_the_seal_outlasts_compaction_and_a_restart,
        promise="the seal is gone",
        in_ci=True,
    ),
    _mirror_bug(
        "a failover leaves the source's transactions open",
        wrapped(sealing, "closing_markers", _only_the_seal),
        1,
        "failover",
        promise="has an open transaction since the takeover",
    ),
    _mirror_bug(
        "a log remembers the source's producers after the seal",
        Patch(state, "SEAL_PRODUCER_ID", -2),
        1,
        "failover",
        promise="still knows the source's producers",
    ),
    _mirror_bug(
        "a mirror leaves a batch out",
        wrapped(Partition, "append_mirrored", _skips_a_batch),
        1,
        promise="the copy (has lost|does not catch up)",
    ),
    _mirror_bug(
        "a promotion does not wait for the source's end",
        wrapped(PartitionCopy, "heed", _ends_at_once),
        12,
        "promote",
        promise="has lost .* records",
    ),
    _mirror_bug(
        "a mirror trims more than its source",
        wrapped(PartitionCopy, "told", _trims_all),
        1,
        promise="the copy does not catch up|the copy has lost",
    ),
    _mirror_bug(
        "a reversed link keeps the records that never reached the other side",
        Patch(metadata_changes, "due_cut", nothing),
        1,
        "failover",
        "reverse",
        promise="has stopped for no reason",
    ),
)
