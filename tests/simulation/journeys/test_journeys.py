"""Some seeds. `make simulate KIND=journeys` runs more."""

from dataclasses import replace

import pytest

from tests.simulation.journeys.plan import LEVELS, Plan, drawn
from tests.simulation.journeys.story import run_journey
from tests.simulation.trace import Trace
from tests.support.releases.previous_release import NoHistory

LOSSES = {
    "a rollback loses tiered records": (3190, "upgrade, rollback"),
    "a stale leader overrules the bucket": (34, "stale replica"),
    "a lost disk under a wrong URL begins at offset 0": (518, "wrong URL"),
    "the mirror of a restored topic shows aborted records": (44210, "restore, faults, link"),
    "a promotion drops the backlog of a queue": (195, "link, promote"),
    "a reversal empties a tiered partition": (713, "failover, reverse"),
    "refused dead letters are dropped": (19, "refused letters"),
}
"""What the nodes of 0.3 do in these seeds, and the steps that lead to it."""


def run(seed, plan):
    try:
        assert run_journey(seed, plan)["promised records"]
    except NoHistory as error:
        pytest.skip(f"the release before cannot be had from its commit: {error}")


@pytest.mark.costly
@pytest.mark.parametrize(("seed", "steps"), LOSSES.values(), ids=LOSSES)
def test_it_no_longer_happens_that(seed, steps):
    assert steps in ", ".join(drawn(seed).steps), "the seed draws another plan now"
    run(seed, drawn(seed))


@pytest.mark.costly
def test_groups_move_back_before_an_upgrade_is_finalised():
    run(1, Plan(("upgrade", "empty disk"), ("queue",), brokers=2, release="0.3"))


@pytest.mark.costly
@pytest.mark.turns("began_on")
@pytest.mark.parametrize("began_on", LEVELS)
def test_a_cluster_is_upgraded_node_by_node(began_on):
    run(2, replace(drawn(2, "upgrades"), release=began_on))


@pytest.mark.costly
def test_a_seed_is_always_the_same_run():
    one, other = Trace(), Trace()
    run_journey(12, drawn(12), one)
    run_journey(12, drawn(12), other)
    assert one.digest == other.digest
