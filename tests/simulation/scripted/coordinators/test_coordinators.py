"""Coordinators that miss an event, or hear of it too late."""

import pytest

from tests.simulation.scripted.coordinators import lasting_offsets, late_ends


def test_a_topic_that_was_recreated_while_the_coordinator_was_down_has_no_offsets():
    lasting_offsets.recreated_topic(1)


def test_a_group_has_its_offsets_after_eight_idle_days():
    lasting_offsets.idle_group(1)


@pytest.mark.parametrize("moves", [False, True])
def test_a_late_commit_does_not_end_the_next_transaction(moves):
    late_ends.run(1, moves=moves)
