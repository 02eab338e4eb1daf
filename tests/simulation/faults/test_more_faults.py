"""The kinds of faults that came later: they strike, and leave the runs of other seeds as they were."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from random import Random

import pytest

from tests.simulation.faults.connections import nonsense
from tests.simulation.faults.schedule import Plan, first_kinds, more_kinds
from tests.simulation.run import run_seed
from tests.simulation.scenario import Scenario

SECONDS = 6.0
FEW = 5
DONE = (
    "brokers without controllers",
    "connections clogged",
    "connections half open",
    "files lost, cut or of long ago",
    "files of others that were kept",
    "names that meant others",
    "nodes restarted in turn",
    "pieces of nonsense sent",
    "second processes that were refused",
    "segments that were unplugged",
    "stops without a quorum",
)


@pytest.mark.costly
def test_they_do_something_and_nothing_breaks() -> None:
    """In a few runs, for no run has time for all."""
    counts: Counter[str] = Counter()
    for seed in range(4, 4 + FEW):
        drawn = Scenario.drawn(seed, seconds=SECONDS, extras=()).with_only(tuple(more_kinds()))
        assert drawn.plan is not None
        outcome = run_seed(seed, replace(drawn, plan=replace(drawn.plan, pause=0.1, length=0.5)))
        assert outcome.failure is None
        counts.update(outcome.counts)
        if all(counts[what] for what in DONE):
            return
    assert [what for what in DONE if not counts[what]] == []


def test_plans_are_drawn_as_before_and_half_of_them_have_more() -> None:
    plans = [Plan.drawn(Random(seed), synced=False) for seed in range(40)]
    assert {kind for plan in plans for kind in plan.kinds} == set(first_kinds())
    with_more = [plan.with_more(Random(seed)) for seed, plan in enumerate(plans)]
    assert [replace(plan, more=()) for plan in with_more] == plans
    assert 10 < sum(bool(plan.more) for plan in with_more) < 30
    assert {kind for plan in with_more for kind in plan.more} == set(more_kinds())


def test_nonsense_is_of_many_kinds() -> None:
    pieces = {nonsense(Random(seed)) for seed in range(50)}
    assert len(pieces) > 40
