"""Anomalies of groups that drawn runs show too seldom."""

from types import SimpleNamespace

import pytest

from tests.simulation.history.groups import GroupHistory, Seat
from tests.simulation.world.cluster import Violation


def test_a_former_members_commit_must_not_move_an_offset_back():
    place = ("t", 0)
    history = GroupHistory("g", [place], SimpleNamespace(losses=0))
    history.did_commit(Seat("member", 3.0, 3.0), place, 5, {})
    with pytest.raises(Violation, match="went back in g: zombie committed"):
        history.did_commit(Seat("zombie", 3.0, 3.0), place, 4, history.committed)
