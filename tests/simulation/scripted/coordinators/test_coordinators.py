"""Coordinators that miss an event, or hear of it too late."""

from tests.simulation.scripted.coordinators import lasting_offsets


def test_a_topic_that_was_recreated_while_the_coordinator_was_down_has_no_offsets():
    lasting_offsets.recreated_topic(1)


def test_a_group_has_its_offsets_after_eight_idle_days():
    lasting_offsets.idle_group(1)
