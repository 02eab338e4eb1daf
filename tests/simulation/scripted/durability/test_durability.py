"""`python -m tests.simulation durability` plays more seeds."""

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.durability import one_journal, story


@pytest.mark.parametrize("seed", seeds(1, 2, proof=range(3, 13)))
def test_power_cuts_take_nothing_and_need_no_person(seed):
    counts = story.run_seed(seed)
    assert counts["promised records"]
    assert counts["trials"]


@pytest.mark.proof
@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.parametrize("event", story.EVENTS)
def test_an_event_alone(event, nodes):
    story.run_seed(1, [event, event], nodes=nodes)


@pytest.mark.parametrize(
    "script",
    [
        one_journal.a_torn_end,
        one_journal.a_corrupt_block,
        one_journal.caching_ends_with_a_power_cut,
        one_journal.a_record_follows_a_large_one,
        one_journal.a_record_arrives_during_a_move,
        one_journal.a_rest_and_a_clean_stop,
        one_journal.a_rollback_after_a_crash,
    ],
)
def test_the_journal_of_one_broker(script):
    script(1)
