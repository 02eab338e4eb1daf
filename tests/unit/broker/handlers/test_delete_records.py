"""DeleteRecords: what is refused, for whom the answer waits, and what is durable by then."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from barnabas.broker.handlers.records.delete_records import DeleteRecordsHandler
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.delete_records import DeleteRecordsRequest
from barnabas.protocol.records.batch import RecordBatch
from barnabas.storage.disk.checkpoint import LOG_START_OFFSETS
from tests.support.nodes.broker_harness import BrokerHarness, FakeRequest, batch, fetched, fill, follow


@pytest.fixture
def broker(tmp_path: Path) -> BrokerHarness:
    return BrokerHarness(tmp_path / "data")


def delete(broker: BrokerHarness, *parts: tuple[str, int, int], timeout_ms: int = 1000) -> FakeRequest:
    """Parts are (topic, partition, offset)."""
    message = DeleteRecordsRequest
    topics = [
        message.DeleteRecordsTopic(
            name=topic, partitions=[message.DeleteRecordsPartition(partition_index=index, offset=offset)]
        )
        for topic, index, offset in parts
    ]
    request: Any = FakeRequest(message(topics=topics, timeout_ms=timeout_ms), 2)
    DeleteRecordsHandler(broker.manager).handle(request)
    return request


def answers(request: FakeRequest) -> list[tuple[ErrorCode, int]]:
    return [
        (ErrorCode.of(each.error_code), each.low_watermark)
        for topic in request.response.topics
        for each in topic.partitions
    ]


def written(broker: BrokerHarness) -> list[str]:
    return (Path(broker.logs.directories[0].path) / LOG_START_OFFSETS).read_text().rstrip().splitlines()[2:]


def test_what_comes_before_the_offset_is_gone(broker: BrokerHarness) -> None:
    broker.create_topic()
    fill(broker, 5)
    assert answers(delete(broker, ("t", 0, 3))) == [(ErrorCode.NONE, 3)]
    assert broker.fetch(("t", 0, 2)).response.responses[0].partitions[0].error_code == ErrorCode.OFFSET_OUT_OF_RANGE
    assert answers(delete(broker, ("t", 0, 1))) == [(ErrorCode.NONE, 3)], "a start does not go back"
    assert answers(delete(broker, ("t", 0, -1))) == [(ErrorCode.NONE, 5)], "-1 is the high watermark"
    assert broker.partition().log.size == 0, "the last segment went as well"
    fill(broker, 1)
    assert broker.partition().log.log_end_offset == 6


def test_what_is_refused(broker: BrokerHarness) -> None:
    broker.create_topic()
    broker.create_topic("compacted", cleanup_policy="compact")
    broker.create_topic("both", cleanup_policy="compact,delete")
    broker.create_topic("followed", replicas=(1, 2), leader=2)
    broker.create_topic("__consumer_offsets")
    fill(broker, 2)
    assert answers(
        delete(
            broker,
            ("t", 0, 3),
            ("t", 1, 0),
            ("compacted", 0, 0),
            ("both", 0, 0),
            ("followed", 0, 0),
            ("__consumer_offsets", 0, 0),
            ("nowhere", 0, 0),
        )
    ) == [
        (ErrorCode.OFFSET_OUT_OF_RANGE, -1),
        (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, -1),
        (ErrorCode.POLICY_VIOLATION, -1),
        (ErrorCode.NONE, 0),
        (ErrorCode.NOT_LEADER_OR_FOLLOWER, -1),
        (ErrorCode.INVALID_TOPIC_EXCEPTION, -1),
        (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, -1),
    ]
    assert answers(delete(broker, ("t", 0, -2))) == [(ErrorCode.OFFSET_OUT_OF_RANGE, -1)]
    assert answers(delete(broker)) == []


def test_nothing_is_deleted_before_that_is_on_disk(broker: BrokerHarness) -> None:
    broker.create_topic()
    fill(broker, 3)
    broker.partition().log.flush(broker.now_ms)
    broker.background.held = held = []
    first, second = delete(broker, ("t", 0, 1)), delete(broker, ("t", 0, 2))
    assert first.waits
    assert broker.partition().log.log_start_offset == 0, "readers must not see what a crash takes back"
    held.pop(0)()
    assert answers(first) == [(ErrorCode.NONE, 1)]
    assert written(broker) == ["t 0 1"]
    assert second.waits
    held.pop(0)()
    assert answers(second) == [(ErrorCode.NONE, 2)]
    assert written(broker) == ["t 0 2"]


def test_a_log_that_is_cut_meanwhile_does_not_stop_another_ones_deletion(broker: BrokerHarness) -> None:
    broker.create_topic()
    broker.create_topic("other")
    fill(broker, 3)
    fill(broker, 3, topic="other")
    broker.background.held = held = []
    request = delete(broker, ("t", 0, 2))
    broker.partition("other").log.truncate_to(1, broker.now_ms)
    while held:
        held.pop(0)()
    assert answers(request) == [(ErrorCode.NONE, 2)]
    assert written(broker) == ["t 0 2"]


def test_the_answer_waits_for_the_followers(broker: BrokerHarness) -> None:
    broker.create_topic(replicas=(1, 2, 3))
    fill(broker, 3)
    for replica in (2, 3):
        follow(broker, 3, replica=replica)
    waiting = follow(broker, 3, max_wait_ms=500, session_epoch=0)
    request = delete(broker, ("t", 0, 2))
    broker.settle()
    assert fetched(waiting)[0].log_start_offset == 2
    follow(broker, 3, log_start_offset=2)
    assert request.waits, "broker 3 has not deleted them"
    follow(broker, 3, replica=3, log_start_offset=2)
    assert answers(request) == [(ErrorCode.NONE, 2)]


def test_an_answer_in_time(broker: BrokerHarness) -> None:
    broker.create_topic(replicas=(1, 2))
    fill(broker, 3)
    follow(broker, 3)
    request = delete(broker, ("t", 0, 2), timeout_ms=1000)
    broker.advance(0.9)
    assert request.waits
    broker.advance(0.2)
    assert answers(request) == [(ErrorCode.REQUEST_TIMED_OUT, 0)]
    assert broker.partition().log.log_start_offset == 2


def test_a_dead_follower_is_not_waited_for_unless_it_may_lead(broker: BrokerHarness) -> None:
    broker.create_topic(replicas=(1, 2, 3))
    fill(broker, 3)
    for replica in (2, 3):
        follow(broker, 3, replica=replica)
    request = delete(broker, ("t", 0, 2))
    follow(broker, 3, log_start_offset=2)
    broker.change(isr=(1, 2), elr=(3,))
    broker.apply(broker.broker(3, epoch=10, fenced=True))
    assert request.waits, "an eligible replica becomes the leader as it is"
    broker.change(elr=())
    assert answers(request) == [(ErrorCode.NONE, 2)]


def test_a_leader_that_is_deposed_does_not_know(broker: BrokerHarness) -> None:
    broker.create_topic(replicas=(1, 2))
    fill(broker, 3)
    follow(broker, 3)
    request = delete(broker, ("t", 0, 2))
    broker.change(leader=2)
    assert answers(request) == [(ErrorCode.NOT_LEADER_OR_FOLLOWER, -1)]


def test_a_follower_joins_the_isr_once_it_has_deleted_them_too(broker: BrokerHarness) -> None:
    broker.create_topic(replicas=(1, 2), isr=(1,))
    fill(broker, 3)
    request = delete(broker, ("t", 0, 2), timeout_ms=0)
    broker.advance(0)
    assert answers(request) == [(ErrorCode.REQUEST_TIMED_OUT, -1)]
    follow(broker, 3, log_start_offset=0)
    assert not broker.isr_changes
    follow(broker, 3, log_start_offset=2)
    assert len(broker.isr_changes) == 1


def test_the_records_stay_gone_after_a_crash(broker: BrokerHarness, tmp_path: Path) -> None:
    broker.create_topic()
    fill(broker, 3)
    delete(broker, ("t", 0, 2))
    broker.logs.directories[0].close(None)
    again = BrokerHarness(tmp_path / "data")
    again.create_topic()
    assert again.partition().log.log_start_offset == 2


def test_records_of_an_open_transaction_can_go(broker: BrokerHarness) -> None:
    broker.create_topic()
    records = batch(b"a", b"b", producer_id=5, producer_epoch=0, base_sequence=0, transactional=True)
    partition = broker.partition()
    partition.append_checked(partition.check_append(1), [RecordBatch(records)], broker.now, broker.now_ms)
    assert answers(delete(broker, ("t", 0, 1))) == [(ErrorCode.NONE, 1)]
    assert partition.last_stable_offset == 1


def test_a_replica_that_is_moving_here_is_not_waited_for(broker: BrokerHarness) -> None:
    broker.create_topic()
    fill(broker, 3)
    broker.change(replicas=(1, 2), adding_replicas=(2,))
    follow(broker, 1)
    assert answers(delete(broker, ("t", 0, 2))) == [(ErrorCode.NONE, 2)]
    follow(broker, 3)
    assert not broker.partition().leader.isr.in_flight, "it still has the deleted records"
    follow(broker, 3, log_start_offset=2)
    assert broker.partition().leader.isr.proposed == {1, 2}
