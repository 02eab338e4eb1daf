"""A backup's moment has each transaction whole, and harms none."""

import pytest

from tests.simulation.scripted.coordinators import backup_moments


def test_each_moment_is_exact():
    backup_moments.steady(1)


def test_a_run_that_outlasts_its_hold_reads_again():
    backup_moments.slow_run(1)


@pytest.mark.parametrize("crashes", [False, True])
def test_coordinators_may_move_during_a_hold(crashes):
    backup_moments.moving_coordinators(1, crashes=crashes)


@pytest.mark.costly
def test_a_moment_is_exact_during_an_upgrade():
    backup_moments.with_the_release_before(1)


def test_no_commit_waits_long_for_a_run_that_never_releases():
    backup_moments.greedy_run(1)


def test_no_transaction_times_out_in_a_hold():
    backup_moments.short_timeouts(1)
