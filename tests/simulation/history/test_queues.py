"""The history of queues allows what a change of leaders makes unavoidable, and no more."""

from __future__ import annotations

from collections import Counter

import pytest

from tests.simulation.history.queues import ACCEPT, REJECT, RELEASE, Leader, Queue, Stored
from tests.simulation.world.cluster import Violation

OLD, FIRST, NEXT = (Leader(epoch, epoch) for epoch in range(3))
RECORD = range(1)


def delivered(outcome=None):
    """Member a gets the record from the first leader, for ten seconds."""
    queue = Queue("q", 10.0, 3, Counter())
    queue.delivered(FIRST, "a", RECORD, 1, 0.0)
    if outcome is not None:
        queue.decided[0].add(outcome)
        queue.stored(None, Stored(0, {0: (1, 0 if outcome == RELEASE else 2)}), 1.0)
        queue.confirms(FIRST, queue.took(FIRST, "a", RECORD, outcome, 1.0), outcome, queue.newest_epoch)
    return queue


@pytest.mark.parametrize(
    ("outcome", "leader", "count", "now"),
    [(None, FIRST, 2, 10.0), (RELEASE, FIRST, 2, 2.0), (None, NEXT, 1, 2.0), (ACCEPT, OLD, 1, 2.0)],
)
def test_a_second_delivery_that_is_allowed(outcome, leader, count, now):
    queue = delivered(outcome)
    queue.delivered(leader, "b", RECORD, count, now)
    assert [each.owner for each in queue.deliveries[0]] == ["a", "b"]


@pytest.mark.parametrize(
    ("outcome", "leader", "count", "now", "anomaly"),
    [
        (None, FIRST, 2, 9.0, "two owners"),
        (None, FIRST, 1, 11.0, "count goes back"),
        (RELEASE, NEXT, 1, 2.0, "count goes back"),
        (RELEASE, FIRST, 4, 2.0, "over the limit"),
        (ACCEPT, NEXT, 2, 99.0, "delivered again"),
        (REJECT, FIRST, 2, 99.0, "delivered again"),
    ],
)
def test_a_second_delivery_that_is_wrong(outcome, leader, count, now, anomaly):
    with pytest.raises(Violation, match=anomaly):
        delivered(outcome).delivered(leader, "b", RECORD, count, now)


def test_an_outcome_is_stored_first_and_stays_stored():
    queue = delivered()
    queue.stored(None, released := Stored(0, {0: (1, 0)}), 1.0)
    with pytest.raises(Violation, match="not stored"):
        queue.confirms(FIRST, queue.took(FIRST, "a", RECORD, ACCEPT, 2.0), ACCEPT, queue.newest_epoch)
    with pytest.raises(Violation, match="forgotten"):
        queue.stored(released, Stored(0, {}), 3.0)


def test_only_the_owner_settles_and_only_with_the_latest_leader():
    queue = delivered()
    with pytest.raises(Violation, match="not the owner"):
        queue.took(FIRST, "b", RECORD, ACCEPT, 1.0)
    queue.delivered(NEXT, "b", RECORD, 1, 1.0)
    with pytest.raises(Violation, match="deposed leader"):
        queue.confirms(FIRST, queue.took(FIRST, "a", RECORD, ACCEPT, 2.0), ACCEPT, queue.newest_epoch)


@pytest.mark.parametrize(
    ("outcome", "records", "letters", "anomalies"),
    [
        (None, {0: "v"}, None, ["lost"]),
        (None, {}, None, []),
        (ACCEPT, {0: "v"}, {}, []),
        (ACCEPT, {0: "v"}, {0: "v"}, ["false letter"]),
        (REJECT, {0: "v"}, {0: "v"}, []),
        (REJECT, {0: "v"}, {0: "other"}, ["false letter"]),
        (REJECT, {0: "v"}, {}, ["no letter"]),
    ],
)
def test_what_the_start_offset_may_pass(outcome, records, letters, anomalies):
    queue = delivered(outcome)
    queue.stored(None, Stored(1, {}), 5.0)
    assert [each.partition(":")[0] for each in queue.anomalies(records, letters)] == anomalies
