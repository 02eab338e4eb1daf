"""A broker that reaches neither the controllers nor some of the others: what it goes on serving, and what not."""

from __future__ import annotations

import pytest

from barnabas.broker.partitions.acknowledgements import ACKS_ALL
from barnabas.protocol.errors import ErrorCode
from tests.support.nodes.broker_harness import BrokerHarness, batch, fetched, fill, produced, values

NOBODY: frozenset[int] = frozenset()


def test_who_waits_for_an_in_sync_replica_that_is_not_reached_looks_elsewhere(broker: BrokerHarness) -> None:
    broker.create_topic(replicas=(1, 2, 3))
    waiting = broker.produce(("t", 0, batch(b"a")), acks=ACKS_ALL)
    assert waiting.waits
    broker.manager.doubt(frozenset({2}))
    assert produced(waiting).error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    end = broker.partition().log.log_end_offset
    assert produced(broker.produce(("t", 0, batch(b"b")), acks=ACKS_ALL)).error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert broker.partition().log.log_end_offset == end
    broker.manager.doubt(NOBODY)
    assert broker.produce(("t", 0, batch(b"c")), acks=ACKS_ALL).waits


@pytest.mark.parametrize("replicas", [(1,), (1, 2)])
def test_what_needs_nobody_else_goes_on(broker: BrokerHarness, replicas: tuple[int, ...]) -> None:
    """Nobody else can lead a partition whose in-sync replicas are reached."""
    broker.create_topic(replicas=replicas)
    broker.manager.doubt(frozenset({3}))
    assert produced(broker.produce(("t", 0, batch(b"a")), acks=1)).error_code == ErrorCode.NONE
    pending = broker.produce(("t", 0, batch(b"b")), acks=ACKS_ALL)
    assert pending.waits == (len(replicas) > 1)


def test_acks_1_goes_on_in_any_case(broker: BrokerHarness) -> None:
    """It promises nothing once there is another leader, and all others may be dead."""
    broker.create_topic(replicas=(1, 2))
    broker.manager.doubt(frozenset({2}))
    assert produced(broker.produce(("t", 0, batch(b"a")), acks=1)).error_code == ErrorCode.NONE


def test_consumers_read_what_is_there_and_then_look_elsewhere(broker: BrokerHarness) -> None:
    broker.create_topic(replicas=(1,))
    fill(broker, 1)
    broker.change(replicas=(1, 2), isr=(1, 2))
    waiting = broker.fetch(("t", 0, 1), max_wait_ms=500)
    broker.manager.doubt(frozenset({2}))
    assert values(fetched(broker.fetch(("t", 0, 0))).values()) == [b"\0"]
    broker.settle()
    assert waiting.waits, "nobody is to ask again and again"
    broker.advance(0.6)
    assert fetched(waiting)[0].error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    broker.manager.doubt(NOBODY)
    assert fetched(broker.fetch(("t", 0, 1)))[0].error_code == ErrorCode.NONE
