"""Members that change their topics, have assignors of their own, or share other work: some seeds of each."""

import pytest

from tests.simulation.client.subscribers import STYLES, run_subscribers
from tests.simulation.client.workers import run_workers

pytestmark = pytest.mark.long


@pytest.mark.parametrize("seed", range(len(STYLES)), ids=STYLES)
def test_subscribers_keep_their_promises(seed):
    run_subscribers(seed)


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_workers_keep_their_promises(seed):
    run_workers(seed)
