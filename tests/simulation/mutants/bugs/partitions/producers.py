"""Bugs of leaders towards producers with several requests under way."""

from __future__ import annotations

import errno
from collections.abc import Callable
from typing import Any, Final

from barnabas.broker.handlers.records.produce import ProduceHandler
from barnabas.broker.partitions.refused_batches import RefusedBatches
from barnabas.broker.produce.record_checks import RecordChecks
from barnabas.protocol.errors import WireError
from barnabas.server.requests.response_order import Pipeline
from barnabas.storage.log.partition_log import PartitionLog
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing, wrapped
from tests.simulation.scripted import request_order
from tests.simulation.world.disk import SimulatedFile


def _run_short_in_joint_writes(original, file, buffers, position):
    """The system has no memory for a write of several batches, once it has taken the first. The disk stays in use."""
    if len(buffers) > 1:
        original(file, buffers[:1], position)
        raise file.disk.error(file.path, errno.ENOMEM)
    original(file, buffers, position)


def _acknowledge_after_failing(original, handler, first, partition, role, batches, *arguments):
    try:
        original(handler, first, partition, role, batches, *arguments)
    except WireError:
        if len(batches) == 1:
            raise


def _write_only_the_first(original, log, data, batches):
    original(log, data[:1], batches)


def _go_first(original, pipeline, slot):
    original(pipeline, slot)
    pipeline._waiting.rotate()


def _in_no_lane(original: Callable[..., Any], checks: RecordChecks, lane: object, *arguments: Any) -> Any:
    return original(checks, None, *arguments)


MUTANTS: Final = (
    Mutant(
        "a batch behind a refused one is taken, or called out of order",
        (Patch(RefusedBatches, "precede", nothing),),
        promise="out of order, after the one before it was refused",
        seed=4,
        seconds=1.5,
        kinds=("orderly stop", "process crash", "partition"),
        load={"features": frozenset({"elections"}), "topic_pause": 0.3},
        extras=("pipelined",),
    ),
    Mutant(
        "a batch overtakes one that waits for its check",
        (wrapped(RecordChecks, "at_once", _in_no_lane),),
        promise="out of order, though the one before it was written",
        seed=1,
        seconds=1.5,
        settings={"barnabas.record.validation": "full"},
        extras=("pipelined",),
    ),
    Mutant(
        "a joint write that failed is acknowledged",
        (wrapped(ProduceHandler, "_write", _acknowledge_after_failing),),
        promise="lost: .* was acknowledged",
        seed=1,
        seconds=1.5,
        circumstances=(wrapped(SimulatedFile, "pwritev", _run_short_in_joint_writes),),
        extras=("pipelined",),
    ),
    Mutant(
        "a joint write answers for batches that it has not written",
        (wrapped(PartitionLog, "_write", _write_only_the_first),),
        promise="ends at .*, but says at",
        seed=1,
        seconds=1.5,
        extras=("pipelined",),
    ),
    Mutant(
        "a request starts before the earlier ones of its connection have taken effect",
        (Patch(Pipeline, "may_start", always),),
        promise="has another result if it is pipelined",
        seed=1,
        alone=request_order.run,
    ),
    Mutant(
        "an answer overtakes those to earlier requests",
        (wrapped(Pipeline, "open", _go_first),),
        promise="an answer is out of order",
        seed=1,
        seconds=1.5,
        extras=("pipelined",),
    ),
)
