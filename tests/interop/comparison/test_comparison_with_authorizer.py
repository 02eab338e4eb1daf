"""The comparison once more, where both clusters check permissions: each case at its newest version."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

import pytest

from tests.interop.comparison.case import Case, all_cases
from tests.interop.comparison.conftest import GUARDED, Sides, both_sides
from tests.interop.comparison.verdict import compare
from tests.support.tiers import sample

NEWEST = {case.name: case for case in all_cases()}
KAFKA_FAILS = "share_fetch.refused:partitions_that_are_not_there"
NEWEST[KAFKA_FAILS] = replace(NEWEST[KAFKA_FAILS], difference="Delivery to share groups")


@pytest.fixture(scope="module")
def guarded_sides(request: pytest.FixtureRequest) -> Iterator[Sides]:
    if request.config.getoption("--kafka", default=None):
        pytest.skip("the given cluster has its own settings")
    yield from both_sides(request, "guarded", GUARDED)


@pytest.mark.parametrize("case", sample(NEWEST.values(), every=3, rest=pytest.mark.proof), ids=str)
def test_answers_are_the_same(case: Case, guarded_sides: Sides, request: pytest.FixtureRequest) -> None:
    compare(case, *guarded_sides, request)
