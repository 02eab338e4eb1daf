"""Bugs of a node that gives up its corrupt metadata log."""

from __future__ import annotations

from typing import Any, Final

from barnabas.server.quorum.metadata_log import MetadataLog
from barnabas.server.startup import corrupt_metadata as product
from tests.simulation.mutants.mutant import Mutant, Patch, nothing
from tests.simulation.scripted.controllers import corrupt_metadata

_open: Final = MetadataLog.open


async def _lives(*_: object) -> bool:
    return True


def _open_as_a_broker(*arguments: Any, **_: object) -> MetadataLog:
    return _open(*arguments)


MUTANTS: Final = (
    Mutant(
        "a voter quarantines its metadata log, and keeps its identity",
        (Patch(product, "_change_identity", nothing),),
        promise="votes under its old identity",
        seed=1,
        in_ci=True,
        alone=corrupt_metadata.each_in_turn,
    ),
    Mutant(
        "a voter that joined later cuts its metadata log at the damage",
        (Patch(MetadataLog, "open", _open_as_a_broker),),
        promise="votes under its old identity",
        seed=1,
        alone=corrupt_metadata.each_in_turn,
    ),
    Mutant(
        "a voter quarantines its metadata log without asking the others",
        (Patch(product, "lives_without_this_node", _lives),),
        promise="gives up its metadata log without a living quorum",
        seed=1,
        alone=corrupt_metadata.without_a_quorum,
    ),
)
