"""How long a replica rests after the bucket has failed."""

import random
from functools import partial
from unittest.mock import Mock

import pytest
import trio

from barnabas.broker.tiering.resources import Resources
from barnabas.broker.tiering.tiered_replica import TieredReplica


@pytest.mark.parametrize("is_waiting", [False, True])
def test_only_a_leader_that_serves_nothing_keeps_asking_often(is_waiting, monkeypatch):
    monkeypatch.setattr(trio, "current_time", lambda: 0.0)
    resources = Mock(context=Mock(rng=random.Random(1)))
    resources.pause_after = partial(Resources.pause_after, resources)
    replica = TieredReplica(resources, Mock(partition=Mock(error=0, leader=None, awaits_bucket=is_waiting)))
    for _ in range(10):
        replica._ended(("no answer", False))
    assert (resources.context.timers.call_at.call_args.args[0] <= 2) is is_waiting
