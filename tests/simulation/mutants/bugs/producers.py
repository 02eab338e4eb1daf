"""Bugs of leaders towards producers with several requests under way."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from barnabas.broker.partitions.refused_batches import RefusedBatches
from barnabas.broker.produce.record_checks import RecordChecks
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped


def _in_no_lane(original: Callable[..., Any], checks: RecordChecks, lane: object, *arguments: Any) -> Any:
    return original(checks, None, *arguments)


MUTANTS: Final = (
    Mutant(
        "a batch behind a refused one is taken, or called out of order",
        (Patch(RefusedBatches, "precede", nothing),),
        seed=4,
        seconds=1.5,
        is_common=True,
        kinds=("orderly stop", "process crash", "partition"),
        load={"features": frozenset({"elections"}), "topic_pause": 0.3},
        extras=("pipelined",),
    ),
    Mutant(
        "a batch overtakes one that waits for its check",
        (wrapped(RecordChecks, "at_once", _in_no_lane),),
        seed=1,
        seconds=1.5,
        is_common=True,
        settings={"barnabas.record.validation": "full"},
        extras=("pipelined",),
    ),
)
