"""Producers with several requests under way, and a broker that refuses the first of them."""

from __future__ import annotations

import pytest

from barnabas.broker.partitions.refused_batches import RefusedBatches
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.records.batch import RecordBatch
from tests.support.nodes.broker_harness import BrokerHarness, batch, produced

PLACE = ("t", 0)
LAST_SEQUENCE = (1 << 31) - 1


def numbered(sequence: int, *, producer: int = 5, epoch: int = 0, count: int = 1) -> bytearray:
    values = [b"%d" % (sequence + number) for number in range(count)]
    return batch(*values, producer_id=producer, producer_epoch=epoch, base_sequence=sequence)


def send(broker: BrokerHarness, sequence: int, *, epoch: int = 0, count: int = 1) -> ErrorCode:
    request = broker.produce((*PLACE, numbered(sequence, epoch=epoch, count=count)), acks=1)
    return ErrorCode.of(produced(request).error_code)


# The core


def test_a_batch_behind_a_refused_one() -> None:
    refused = RefusedBatches()
    refused.add(PLACE, RecordBatch(numbered(7, count=3)))
    assert refused.precede(PLACE, RecordBatch(numbered(10)))


@pytest.mark.parametrize(
    ("place", "other"),
    [
        (PLACE, numbered(7)),
        (PLACE, numbered(9)),
        (PLACE, numbered(8, epoch=1)),
        (PLACE, numbered(8, producer=6)),
        (("t", 1), numbered(8)),
    ],
    ids=["itself", "later", "new epoch", "other producer", "other partition"],
)
def test_a_batch_that_is_not_behind_a_refused_one(place: tuple[str, int], other: bytearray) -> None:
    refused = RefusedBatches()
    refused.add(PLACE, RecordBatch(numbered(7)))
    assert not refused.precede(place, RecordBatch(other))


def test_four_batches_can_be_under_way_behind_a_refused_one() -> None:
    refused = RefusedBatches()
    refused.add(PLACE, RecordBatch(numbered(0)))
    for sequence in range(1, 5):
        assert refused.precede(PLACE, RecordBatch(numbered(sequence)))
        refused.add_behind(PLACE, RecordBatch(numbered(sequence)))
    assert not refused.precede(PLACE, RecordBatch(numbered(5)))


def test_the_count_begins_again_when_a_batch_is_refused_for_its_own_sake() -> None:
    refused = RefusedBatches()
    refused.add(PLACE, RecordBatch(numbered(0)))
    for sequence in range(1, 5):
        refused.add_behind(PLACE, RecordBatch(numbered(sequence)))
    refused.add(PLACE, RecordBatch(numbered(5)))
    assert refused.precede(PLACE, RecordBatch(numbered(6)))


def test_the_last_sequence_is_followed_by_the_first() -> None:
    refused = RefusedBatches()
    refused.add(PLACE, RecordBatch(numbered(LAST_SEQUENCE)))
    assert refused.precede(PLACE, RecordBatch(numbered(0)))


def test_only_the_latest_producers_are_remembered() -> None:
    refused = RefusedBatches(limit=2)
    for producer in range(3):
        refused.add(PLACE, RecordBatch(numbered(7, producer=producer)))
    assert [refused.precede(PLACE, RecordBatch(numbered(8, producer=each))) for each in range(3)] == [False, True, True]


# In a broker


@pytest.mark.parametrize("written", [0, 3])
def test_a_broker_that_becomes_the_leader_between_two_batches(broker: BrokerHarness, written: int) -> None:
    broker.create_topic(replicas=(1, 2))
    for sequence in range(written):
        assert send(broker, sequence) == ErrorCode.NONE
    broker.change(leader=2)
    assert send(broker, written) == ErrorCode.NOT_LEADER_OR_FOLLOWER
    broker.change(leader=1)
    for later in range(1, 5):
        assert send(broker, written + later) == ErrorCode.NOT_LEADER_OR_FOLLOWER
    for sequence in range(written, written + 5):
        assert send(broker, sequence) == ErrorCode.NONE
    assert broker.partition().log.log_end_offset == written + 5


def test_a_topic_that_is_created_between_two_batches(broker: BrokerHarness) -> None:
    assert send(broker, 0, count=17) == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    broker.create_topic()
    assert send(broker, 17) == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert send(broker, 0, count=17) == ErrorCode.NONE
    assert send(broker, 17) == ErrorCode.NONE


def test_replicas_that_are_in_sync_again_between_two_batches(broker: BrokerHarness) -> None:
    broker.create_topic(replicas=(1, 2), isr=(1,), min_insync_replicas="2")
    first = broker.produce((*PLACE, numbered(0)))
    assert produced(first).error_code == ErrorCode.NOT_ENOUGH_REPLICAS
    broker.change(isr=(1, 2))
    second = broker.produce((*PLACE, numbered(1)))
    assert produced(second).error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert broker.partition().log.log_end_offset == 0


def test_a_gap_that_stays_is_told(broker: BrokerHarness) -> None:
    broker.create_topic(replicas=(1, 2))
    send(broker, 0)
    broker.change(leader=2)
    send(broker, 1)
    broker.change(leader=1)
    for sequence in range(2, 6):
        assert send(broker, sequence) == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert send(broker, 6) == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER


def test_a_batch_that_another_leader_has_taken_meanwhile(broker: BrokerHarness) -> None:
    """The first batch was sent again to the other broker, and this one has copied it."""
    broker.create_topic(replicas=(1, 2), leader=2)
    assert send(broker, 0) == ErrorCode.NOT_LEADER_OR_FOLLOWER
    copied = RecordBatch(numbered(0))
    copied.assign(0, 0)
    broker.partition().append_as_follower(copied.view, 1, 0)
    broker.change(leader=1)
    assert send(broker, 1) == ErrorCode.NONE


def test_a_fenced_producer_hears_of_it(broker: BrokerHarness) -> None:
    broker.create_topic(replicas=(1, 2))
    send(broker, 0, epoch=1)
    broker.change(leader=2)
    assert send(broker, 3) == ErrorCode.NOT_LEADER_OR_FOLLOWER
    broker.change(leader=1)
    assert send(broker, 4) == ErrorCode.INVALID_PRODUCER_EPOCH


@pytest.mark.parametrize("second", [10, 300], ids=["a small batch", "a record that is too large"])
def test_a_first_batch_that_is_too_large_can_be_split(broker: BrokerHarness, second: int) -> None:
    broker.create_topic(max_message_bytes="200")
    assert send(broker, 0, count=20) == ErrorCode.MESSAGE_TOO_LARGE
    behind = batch(b"x" * second, producer_id=5, producer_epoch=0, base_sequence=20)
    assert produced(broker.produce((*PLACE, behind))).error_code
    assert send(broker, 21) == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert [send(broker, 0, count=10), send(broker, 10, count=10), send(broker, 20)] == [ErrorCode.NONE] * 3


def test_a_batch_that_is_refused_for_good_is_not_waited_for(broker: BrokerHarness) -> None:
    broker.create_topic(max_message_bytes="200")
    send(broker, 0)
    large = batch(b"x" * 300, producer_id=5, producer_epoch=0, base_sequence=1)
    assert produced(broker.produce((*PLACE, large))).error_code == ErrorCode.MESSAGE_TOO_LARGE
    assert send(broker, 2) == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
