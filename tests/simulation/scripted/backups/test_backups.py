"""A backup stays usable, and a restore from it harms and omits nothing."""

import pytest

from tests.simulation.scripted.backups import upkeep
from tests.simulation.scripted.backups.stories import STORIES
from tests.simulation.trace import Trace


@pytest.mark.parametrize("seed", [1, pytest.param(2, marks=pytest.mark.proof)])
@pytest.mark.parametrize("name", STORIES)
def test_the_promises_hold(name, seed):
    STORIES[name](seed)


def test_a_seed_gives_the_same_backup_and_restore_again():
    traces = Trace(), Trace()
    for trace in traces:
        upkeep.corrupt_chunk(1, trace)
    assert traces[0].digest == traces[1].digest
