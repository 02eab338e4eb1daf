"""`python -m tests.simulation hosts` plays these scripts with more seeds."""

from __future__ import annotations

from functools import partial

import pytest

from tests.simulation.scripted.hosts import silence


@pytest.mark.costly
@pytest.mark.parametrize(("seed", "fault"), list(enumerate(silence.FAULTS)))
def test_a_silent_host_is_replaced_in_time(seed, fault):
    silence.run(partial(silence.fails_over, fault=fault, with_controller=seed in (1, 2)), seed)


@pytest.mark.costly
@pytest.mark.parametrize(
    "script", [silence.one_link_fails, silence.packets_get_lost, silence.all_stall, silence.stalls_grow]
)
def test_no_false_alarm(script):
    silence.run(script, 1)


@pytest.mark.costly
def test_an_unclean_election_waits_for_the_whole_session():
    silence.run(silence.an_unclean_election_waits, 1)


def test_requests_do_not_wait_for_a_fenced_broker():
    silence.run(silence.requests_do_not_wait_for_a_fenced_broker, 1)


def test_a_cut_off_coordinator_gives_no_verdict():
    silence.run(silence.a_cut_off_coordinator_gives_no_verdict, 1, **{"transaction.state.log.num.partitions": 1})


@pytest.mark.costly
@pytest.mark.parametrize(("fault", "acks"), [(silence.vanishes, 0), (silence.hears_no_nodes, 1)])
def test_producers_with_weak_acks_leave_a_fenced_leader(fault, acks):
    silence.run(partial(silence.weak_acks_follow_too, fault=fault, acks=acks), 1)


@pytest.mark.costly
def test_a_slow_disk_is_no_silence():
    silence.run_slow_disk(1)


@pytest.mark.costly
def test_a_host_that_flaps_waits_for_its_leaderships():
    silence.run(silence.flaps, 1)


def test_a_session_timeout_that_is_set_decides_alone():
    silence.run(silence.waits_for_the_session, 1, **{"broker.session.timeout.ms": 9000})
