"""Clusters that are upgraded from earlier releases: `python -m tests.simulation --releases` makes many such runs."""

from __future__ import annotations

import pytest

from tests.simulation.run import run_seed
from tests.simulation.scripted.upgrading import drawn_upgrade
from tests.support.releases.previous_release import (
    OLDER_COMMITS,
    PREVIOUS_COMMIT,
    NoHistory,
    before,
)

FAULTS = ("process crash", "orderly stop", "pause", "partition", "lost connections")
RUNS = [
    pytest.param(seed, commit, marks=[] if seed == 4 else [pytest.mark.proof])
    for commit in (PREVIOUS_COMMIT, *OLDER_COMMITS)
    for seed in (4, 5, 13)
]


@pytest.mark.turns("seed", "commit")
@pytest.mark.parametrize(("seed", "commit"), RUNS)
def test_a_cluster_is_upgraded_node_by_node(seed: int, commit: str) -> None:
    try:
        before(commit, "server.process")
    except NoHistory as error:
        pytest.skip(f"the release before cannot be had from its commit: {error}")
    assert run_seed(seed, drawn_upgrade(seed, commit).with_only(FAULTS)).failure is None
