import pytest

from tests.simulation.scripted.request_order import run
from tests.support.tiers import sample


@pytest.mark.parametrize("seed", sample(range(100), every=50, rest=pytest.mark.proof))
def test_pipelined_requests_have_the_results_of_requests_sent_one_by_one(seed):
    run(seed)
