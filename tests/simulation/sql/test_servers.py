"""One seed of the simulation of SQL servers. `make simulate KIND=sql` runs more."""

import pytest

from tests.simulation.sql.story import (
    a_query_stops_and_goes_on,
    a_server_misses_a_drop,
    a_standby_answers_for_a_dead_owner,
    all_servers_die_during_a_drop,
    run_servers,
)


@pytest.mark.costly
def test_servers_agree_and_their_results_are_exact():
    run_servers(1)


def test_a_server_that_has_missed_a_drop_does_not_begin_the_query_again():
    a_server_misses_a_drop(1)


def test_a_stopped_query_waits_for_a_statement_and_loses_no_order():
    a_query_stops_and_goes_on(1)


def test_a_standby_answers_pull_queries_until_a_dead_owner_is_replaced():
    a_standby_answers_for_a_dead_owner(1)


def test_the_next_start_finishes_a_clean_up():
    all_servers_die_during_a_drop(1)
