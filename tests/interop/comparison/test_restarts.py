"""The cases that restart a broker can be tried again, and leave the later cases in peace."""

from __future__ import annotations

import time
from collections.abc import Iterator

import pytest

from barnabas.controller.controller import REBALANCE_DELAY
from tests.interop.comparison.case import all_cases
from tests.interop.comparison.cases.cluster.reassignments import while_down
from tests.interop.comparison.conftest import SETTINGS, Sides, both_sides
from tests.interop.comparison.requests.build import metadata
from tests.interop.comparison.requests.moving import LEADER, moved
from tests.interop.comparison.talk import Talk
from tests.interop.comparison.verdict import TRIES, difference, new_token

pytestmark = pytest.mark.costly

CASES = {str(case): case for case in all_cases()}


@pytest.fixture(scope="module")
def own_sides(request: pytest.FixtureRequest) -> Iterator[Sides]:
    """These tests use up the tries of a case."""
    if any(request.config.getoption(option, default=None) for option in ("--kafka", "--barnabas")):
        pytest.skip("the given cluster is not ours to restart")
    yield from both_sides(request, "plain", SETTINGS)


def test_coordinators_stay_where_they_are_after_a_restart(own_sides: Sides) -> None:
    talk = Talk(own_sides[1], new_token())

    def coordinators() -> dict[int, int]:
        partitions = talk.quietly(metadata("__transaction_state"), 12).topics[0].partitions
        return {each.partition_index: each.leader_id for each in partitions}

    while_down(talk, LEADER, lambda: None)  # `moved` must also work after an earlier restart
    moved(talk)
    before = coordinators()
    time.sleep(REBALANCE_DELAY + 1)
    assert coordinators() == before


def test_every_try_with_a_written_state_matches(own_sides: Sides, request: pytest.FixtureRequest) -> None:
    case = CASES["transactions.epochs:what_was_open_goes_on-v5"]
    assert [difference(case, *own_sides, request) for _ in range(TRIES)] == [None] * TRIES
