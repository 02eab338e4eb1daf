"""Bugs that the scripts in `disk_changes/` bring out."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

from tests.simulation.disk_changes import blank
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped

from barnabas.broker import first_records
from barnabas.broker.first_records import FirstRecords
from barnabas.broker.partition import Partition
from barnabas.controller import topics


def _never_blank(original: Callable[..., Any], *args: Any) -> Any:
    return replace(original(*args), blank=False)


MUTANTS: Final = (
    Mutant(
        "a partition that never had a record waits for an operator",
        (wrapped(topics, "partition_record", _never_blank),),
        seed=1,
        alone=blank.run,
    ),
    Mutant(
        "a partition stays blank although it has records",
        (Patch(FirstRecords, "heed", nothing),),
        seed=1,
        alone=blank.run,
    ),
    Mutant(
        "a first record is acknowledged before the controller knows of it",
        (Patch(Partition, "hold_acknowledgements", nothing),),
        seed=1,
        alone=blank.run,
    ),
    Mutant(
        "a first record waits for the controllers for ever",
        (Patch(first_records, "LONGEST_HOLD", 1e9),),
        seed=1,
        alone=blank.run,
    ),
)
