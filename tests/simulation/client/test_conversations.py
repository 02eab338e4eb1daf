"""Clients alone against unkind brokers: some conversations each time that the tests run."""

import pytest

from tests.simulation.client.columns import run_columns_seed
from tests.simulation.client.conversation import run_client_seed
from tests.simulation.client.cut_logs import run_cut_logs_seed
from tests.simulation.client.dead_letters import run_dead_letter_seed
from tests.simulation.fixed_seeds import seeds


@pytest.mark.parametrize("seed", seeds(2, proof=[3, 5, 6]))
def test_clients_keep_their_promises(seed):
    run_client_seed(seed)


@pytest.mark.costly
@pytest.mark.parametrize("seed", seeds(1, proof=[4]))
def test_no_record_is_skipped_if_a_log_is_cut_within_a_batch(seed):
    run_cut_logs_seed(seed)


@pytest.mark.parametrize("seed", seeds(1, proof=[2]))
def test_no_record_is_committed_before_its_dead_letter(seed):
    run_dead_letter_seed(seed)


@pytest.mark.costly
@pytest.mark.parametrize("seed", seeds(1, proof=[2]))
def test_clients_keep_their_promises_with_columns(seed):
    run_columns_seed(seed)
