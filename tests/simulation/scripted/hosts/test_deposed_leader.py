from tests.simulation.scripted.hosts import deposed_leader


def test_a_leader_that_is_cut_off_makes_no_consumer_reset_its_offset():
    deposed_leader.run(1)
