"""Bugs that only unclean elections bring out."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Any, Final

from barnabas.broker.partitions.follower import FollowerRole
from barnabas.controller import controller
from barnabas.metadata.records import PartitionChangeRecord
from tests.simulation.mutants.mutant import Mutant, Patch, nothing


def _nobody(state: Any, most: int = 0) -> Iterator[PartitionChangeRecord]:
    return iter(())


_lone = partial(Mutant, kinds=("lone leader",), extras=("unclean",), pause=2.0)

MUTANTS: Final = (
    _lone(
        "a follower that is cut keeps its high watermark",
        (Patch(FollowerRole, "truncated", nothing),),
        promise="is beyond the log's end",
        seed=5,
    ),
    _lone(
        "nobody is elected when unclean elections are switched on",
        (Patch(controller, "unclean_elections", _nobody),),
        promise="elects nobody",
        seed=5,
        length=4.0,
    ),
)
