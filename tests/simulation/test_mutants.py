"""The simulation finds deliberate bugs.

A seed is another run as soon as the code is another, so a bug that was found in some run may be found in another one
now. `make mutants` looks for every bug in the run that showed it last and then in others, up to 200, over all cores,
and fails where none shows it: some minutes in all. `make test-long` searches in the same way for the quick ones: the
bugs that many runs show, and those that the quorum or replication shows alone. Only `make mutants` also checks that the
run passes without the bug.
"""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest

from tests.simulation.mutants.mutant import Mutant
from tests.simulation.mutants.search import Search
from tests.simulation.mutants.table import EVERY, MUTANTS

QUICK = [mutant for mutant in MUTANTS if mutant.is_common or (mutant.alone is not None and not mutant.is_slow)]
SEARCH = "test_a_broken_promise_is_found"
looks_for_all = "BARNABAS_MUTANTS" in os.environ


@pytest.fixture(scope="module")
def search(request: pytest.FixtureRequest) -> Iterator[Search]:
    """For those that are asked for on the command line."""
    tests = [item for item in request.session.items if isinstance(item, pytest.Function)]
    wanted = {str(test.callspec.params["mutant"]) for test in tests if test.originalname == SEARCH}
    with Search([mutant for mutant in MUTANTS if str(mutant) in wanted]) as begun:
        yield begun


@pytest.mark.proof
@pytest.mark.skipif(not looks_for_all, reason="`make mutants` looks for all deliberate bugs")
@pytest.mark.parametrize("mutant", MUTANTS, ids=str)
def test_a_broken_promise_is_found(search: Search, mutant: Mutant) -> None:
    finding = search.finding(mutant)
    assert finding is not None
    print(finding)


@pytest.mark.long
@pytest.mark.skipif(looks_for_all, reason="all deliberate bugs are looked for")
@pytest.mark.parametrize("mutant", QUICK, ids=str)
def test_a_quick_bug_is_found(mutant: Mutant) -> None:
    assert any(map(mutant.failure, mutant.seeds()))


def test_every_bug_has_a_name_of_its_own() -> None:
    assert len({mutant.name for mutant in EVERY}) == len(EVERY)


def test_every_bug_replaces_something_that_exists() -> None:
    """Otherwise only `make mutants` would notice that the code has moved."""
    patches = [(mutant, patch) for mutant in EVERY for patch in (*mutant.patches, *mutant.circumstances)]
    assert [(mutant.name, patch.name) for mutant, patch in patches if not hasattr(patch.place, patch.name)] == []
