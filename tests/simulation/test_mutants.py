"""Each deliberate bug breaks the promise that it names, in a run that passes without the bug."""

from __future__ import annotations

import pytest

from tests.simulation.mutants.mutant import Mutant
from tests.simulation.mutants.table import MUTANTS


@pytest.mark.costly
@pytest.mark.mutant
@pytest.mark.parametrize(
    "bug", [pytest.param(each, marks=[] if each.in_ci else [pytest.mark.proof]) for each in MUTANTS], ids=str
)
def test_the_simulation_finds_that(bug: Mutant) -> None:
    print(bug.find())


def test_every_bug_has_a_name_of_its_own() -> None:
    assert len({mutant.name for mutant in MUTANTS}) == len(MUTANTS)


def test_every_bug_replaces_something_that_exists() -> None:
    """Otherwise only `make mutants` would notice that the code has moved."""
    patches = [(mutant, patch) for mutant in MUTANTS for patch in (*mutant.patches, *mutant.circumstances)]
    assert [(mutant.name, patch.name) for mutant, patch in patches if not hasattr(patch.place, patch.name)] == []
