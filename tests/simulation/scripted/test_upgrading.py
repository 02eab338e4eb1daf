"""Clusters that are upgraded from the release before: `python -m tests.simulation --releases` makes many such runs."""

from __future__ import annotations

import pytest

from tests.simulation.run import run_seed
from tests.simulation.scripted.upgrading import drawn_upgrade
from tests.support.releases.previous_release import NoHistory, before

FAULTS = ("process crash", "orderly stop", "pause", "partition", "lost connections")


@pytest.mark.parametrize("seed", [4, 5, 13])
def test_a_cluster_is_upgraded_node_by_node(seed: int) -> None:
    try:
        before("server.process")
    except NoHistory as error:
        pytest.skip(f"the release before cannot be had from its commit: {error}")
    assert run_seed(seed, drawn_upgrade(seed).with_only(FAULTS)).failure is None
