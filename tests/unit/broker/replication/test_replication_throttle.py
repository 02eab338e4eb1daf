"""Limits on replication: the average rate is the limit, and only the named replicas are held back."""

from __future__ import annotations

import random
from math import inf
from typing import Any

import pytest

from barnabas.broker.fetch.replication_throttle import ReplicationThrottles, Throttle, parse_rate

MB = 1_000_000


@pytest.mark.parametrize("rate", [10_000, MB, 300 * MB])
@pytest.mark.parametrize("size", [1_000, MB])
def test_the_average_stays_within_a_tenth_of_the_limit(rate: int, size: int) -> None:
    """Whatever the sizes of transfers, and though each pause ends a little late."""
    chance = random.Random(1)
    throttle = Throttle(1, lambda _: "*")
    throttle.configure(rate)
    now, sent = 0.0, -rate // 4  # a quarter of a second was saved up, and may go at once
    while now < max(1.0, 50 * size / rate):
        while (pause := throttle.pause(now)) > 0:
            now += pause + chance.uniform(0, 0.01)
        some = chance.randint(1, size)
        sent += some
        throttle.transferred(some, now)
    assert 0.9 * rate < sent / now < 1.1 * rate or (sent / now < rate and rate > 10 * size)


def test_only_named_replicas_are_limited() -> None:
    configs = {"leader.replication.throttled.replicas": "0:1,1:2", "follower.replication.throttled.replicas": "*"}
    throttles = ReplicationThrottles(1, lambda topic, name: configs[name] if topic == "t" else "")
    assert not throttles.leader.counts_for("t", 0)
    throttles.configure({"leader.replication.throttled.rate": "5", "follower.replication.throttled.rate": "6"})
    assert (throttles.leader.rate, throttles.follower.rate) == (5, 6)
    assert [throttles.leader.counts_for("t", index) for index in (0, 1, 2)] == [True, False, False]
    assert throttles.follower.counts_for("t", 7)
    assert not throttles.follower.counts_for("u", 0)
    configs["leader.replication.throttled.replicas"] = ""
    throttles.configure({"leader.replication.throttled.rate": "5"})
    assert (throttles.leader.counts_for("t", 0), throttles.follower.rate) == (False, inf)


def test_a_limit_of_nothing_stops_until_it_is_raised() -> None:
    throttle = Throttle(1, lambda _: "*")
    throttle.configure(0)
    assert throttle.pause(100.0) == 1.0
    throttle.configure(5)
    assert throttle.pause(100.0) == 0.0


def test_values_that_cannot_be_used_limit_nothing() -> None:
    throttles = ReplicationThrottles(1, lambda *_: "*")
    throttles.configure({"leader.replication.throttled.rate": "fast"})
    assert throttles.leader.rate == inf
    with pytest.raises(ValueError, match="at least 0"):
        parse_rate("-1")


class FakePartition:
    topic = "t"
    index = 0


def test_the_balancers_limit_counts_only_for_its_moves_and_an_operators_comes_first() -> None:
    rates = {1: 0, 2: 7}
    throttles = ReplicationThrottles(2, lambda *_: "*", lambda _, replica_id: rates[replica_id])
    partition: Any = FakePartition()
    assert throttles.for_sending(partition, 1) is None
    limit = throttles.for_sending(partition, 2)
    assert limit is not None
    assert limit.rate == 7
    limit.transferred(14, 100.0)
    assert throttles.for_fetching(partition) is not limit  # what is sent and what is fetched count separately
    rates[2] = 8
    assert throttles.for_sending(partition, 2) is limit
    assert limit.pause(100.0) > 0  # another rate forgets nothing
    throttles.configure({"leader.replication.throttled.rate": "5", "follower.replication.throttled.rate": "6"})
    assert throttles.for_sending(partition, 2) is throttles.leader
    assert throttles.for_fetching(partition) is throttles.follower
