"""Some seeds of the simulation of streams applications. `make simulate KIND=streams` runs more."""

import pytest

from tests.simulation.streams.run import Scenario, run_seed

SCENARIOS = {
    "on disk": Scenario(seconds=15.0, rest=1.5),
    "with standbys on three brokers": Scenario(seconds=12.0, brokers=3, standbys=1),
    "with windows after group_by": Scenario(seconds=8.0, rest=1.5, regrouped="tumbling", backlog=5.0),
    "at least once in memory": Scenario(seconds=10.0, rest=1.5, in_memory=True, guarantee="at_least_once"),
}


@pytest.mark.costly
@pytest.mark.parametrize("name", SCENARIOS)
def test_committed_results_equal_those_of_an_undisturbed_run(name):
    run_seed(1, SCENARIOS[name])
