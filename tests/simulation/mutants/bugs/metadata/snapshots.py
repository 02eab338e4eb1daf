"""Bugs of the snapshots of the metadata."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from barnabas.metadata.configs import ConfigsImage
from barnabas.metadata.log_epochs import LogEpochs
from tests.simulation.mutants.mutant import QUORUM, Mutant, Patch, wrapped

OFTEN: Final[Mapping[str, object]] = {
    "metadata.log.max.record.bytes.between.snapshots": 1,
    "metadata.max.retention.bytes": 0,
}


def _without_configs(original: Callable[..., Iterator[Any]], image: ConfigsImage) -> Iterator[Any]:
    return iter(())


MUTANTS: Final = (
    Mutant(
        "snapshots lack the settings of topics",
        (wrapped(ConfigsImage, "records", _without_configs),),
        promise="has another image at offset",
        seed=15,
        kinds=QUORUM,
        settings=OFTEN,
    ),
    Mutant(
        "snapshots forget the earlier epochs of the quorum",
        (Patch(LogEpochs, "then", lambda epochs, later, end_offset: LogEpochs((1,), (0,))),),
        promise="metadata log has gone back in time",
        seed=9,
        kinds=QUORUM,
        settings=OFTEN,
    ),
)
