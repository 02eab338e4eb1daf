"""Bugs in what a broker does with folders that are not its own, or that it cannot look at."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from barnabas.broker.logs.ownership import LogOwnership
from barnabas.storage.disk.disk import Disk, StorageError
from barnabas.storage.log import segment_swap
from tests.simulation.mutants.mutant import Mutant, Patch, always, wrapped


def _see_nothing(original: Callable[..., dict[str, int]], disk: Disk, directory: str) -> dict[str, int]:
    try:
        return original(disk, directory)
    except StorageError:
        return {}


MUTANTS: Final = (
    Mutant(
        "a log that the metadata do not know is removed",
        (Patch(LogOwnership, "is_given_up", always),),
        promise="files that nobody decided to delete",
        seed=1,
        kinds=("foreign folders",),
    ),
    Mutant(
        "a log counts as empty when one of its files cannot be looked at",
        (wrapped(segment_swap, "_files", _see_nothing),),
        promise="anew because it could not look at",
        seed=1,
        kinds=("unplugged segment",),
    ),
)
