"""All deliberate bugs: the `MUTANTS` of every module in `bugs/`."""

from __future__ import annotations

from importlib import import_module
from pkgutil import walk_packages
from typing import Final

from tests.simulation.mutants import bugs
from tests.simulation.mutants.mutant import Mutant

MUTANTS: Final[tuple[Mutant, ...]] = tuple(
    mutant
    for module in walk_packages(bugs.__path__, f"{bugs.__name__}.")
    if not module.ispkg
    for mutant in import_module(module.name).MUTANTS
)
