"""No record is given up while a disk has it, and no replica ends a transaction by itself."""

import pytest

from tests.simulation.scripted.hosts import blackouts

PROTOCOLS = pytest.mark.parametrize("is_first_protocol", [True, False], ids=["first protocol", "second protocol"])


@pytest.mark.parametrize("keep", [(20, 20, 10), (5, 20, 10), (10, 15, 5)], ids=str)
@pytest.mark.parametrize("may_lose", [True, False])
def test_the_best_log_leads_at_once_when_all_hosts_have_power_again(keep, may_lose):
    blackouts.all_return(1, keep=keep, settings={blackouts.CONTINUE: may_lose})


def test_a_kill_of_all_nodes_needs_no_wait_and_reports_nothing():
    blackouts.all_return(1, keep=(20, 20, 20), loses_power=False)


@pytest.mark.parametrize("before", [15, 20])
def test_deleted_records_stay_deleted_though_the_winner_was_away(before):
    blackouts.one_misses_a_deletion(1, before=before)


@pytest.mark.parametrize("brokers", [1, 3])
def test_a_tail_that_no_checkpoint_knows_is_a_possible_loss(brokers):
    blackouts.lost_before_any_checkpoint(1, brokers=brokers)


def test_the_others_wait_for_a_host_that_boots_slowly():
    blackouts.one_returns_in_time(1)


@pytest.mark.parametrize("its_end", [12, 18])
def test_only_the_further_records_of_a_latecomer_are_quarantined_and_reported(its_end):
    blackouts.one_returns_too_late(1, its_end=its_end)


def test_a_setting_makes_the_others_wait_for_the_command():
    blackouts.one_returns_too_late(1, needs_consent=True, settings={blackouts.CONTINUE: False})


@pytest.mark.parametrize("is_last_leader", [True, False])
def test_one_log_of_three_leads_only_if_it_led_last(is_last_leader):
    blackouts.only_one_returns(1, is_last_leader=is_last_leader)


def test_records_that_were_never_committed_are_no_loss():
    blackouts.a_deposed_leader_has_more(1)


@PROTOCOLS
def test_a_transaction_outlives_a_crash_of_all_and_a_lost_disk(is_first_protocol):
    blackouts.one_lacks_its_disk(1, is_first_protocol=is_first_protocol)


@PROTOCOLS
@pytest.mark.parametrize("keep", [0, 1])
def test_a_power_cut_that_takes_a_part_of_a_transaction_fails_its_commit(is_first_protocol, keep):
    blackouts.an_open_transaction_loses_records(1, keep=keep, is_first_protocol=is_first_protocol)


@pytest.mark.parametrize("keep", [0, 1])
def test_a_corrupt_batch_of_an_only_replica_fails_the_commit(keep):
    blackouts.an_open_transaction_loses_records(1, keep=keep, is_corrupt=True, brokers=1, settings=blackouts.SCRUBS)


@pytest.mark.parametrize("commits", [True, False])
def test_a_transaction_that_has_lost_its_marker_gets_the_outcome_that_its_coordinator_decided(commits):
    blackouts.a_marker_is_lost(1, commits=commits)


def test_the_next_leader_ends_what_the_winner_of_the_comparison_has_left_open():
    blackouts.the_winner_stops_before_the_coordinators_respond(1)


@PROTOCOLS
@pytest.mark.parametrize(("keep", "is_synced"), [(2, False), (3, False), (3, True)])
def test_a_coordinator_that_may_have_lost_records_fences_its_producers(is_first_protocol, keep, is_synced):
    blackouts.the_coordinator_forgets_a_transaction(
        1, keep=keep, is_synced=is_synced, is_first_protocol=is_first_protocol
    )


def test_a_latecomer_drops_the_same_records_after_the_lead_has_moved():
    blackouts.one_returns_too_late(1, lead_moves=True)


def test_an_unclean_election_by_an_operator_leaves_no_transaction_hanging():
    blackouts.an_operator_elects_a_replica_without_the_marker(1)
