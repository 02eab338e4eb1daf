"""A comparison of logs keeps every committed record, and waits or warns only if one may be missing."""

import pytest

from tests.simulation.scripted.hosts import blackouts, comparisons


@pytest.mark.parametrize(("caches", "keep"), [(False, None), (True, None), (True, (11, 13, 4))], ids=str)
def test_committed_records_beat_uncommitted_ones_of_a_higher_epoch(caches, keep):
    comparisons.a_stale_log_has_the_highest_epoch(1, caches=caches, keep=keep)


def test_latecomers_report_committed_records_of_an_epoch_that_the_winner_has_left():
    comparisons.an_operator_lets_the_stale_log_lead(1)


@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize(("caches", "loses_power"), [(False, True), (False, False), (True, False)])
def test_a_crash_that_loses_nothing_is_no_unclean_election(brokers, caches, loses_power):
    comparisons.all_crash(1, brokers=brokers, caches=caches, loses_power=loses_power)


@pytest.mark.parametrize("away", [1, 2, 3])
def test_two_hosts_of_three_go_on_at_once_after_a_power_cut(away):
    comparisons.a_host_stays_away_after_a_power_cut(1, away=away, settings={blackouts.CONTINUE: False})


@pytest.mark.parametrize("caches", [False, True])
def test_a_killed_replica_leads_alone_unless_it_caches_writes(caches):
    comparisons.the_only_replica_in_sync_is_killed(1, caches=caches, leads=not caches)


def test_a_latecomer_reports_no_uncommitted_records_after_a_complete_replica_has_won():
    comparisons.the_last_leader_returns_with_uncommitted_records(1)


def test_a_crashed_replica_is_not_complete_once_the_leader_could_commit_without_it():
    comparisons.the_leader_commits_alone_for_a_while(1)
