"""Produce requests that arrive with one read."""

from __future__ import annotations

import errno

import pytest

from barnabas.protocol.errors import ErrorCode
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.real_disk import RealFile
from tests.support.nodes.broker_harness import BrokerHarness, FakeConnection, batch, produced


class Writes:
    """Counts the batches in each write to a segment. The write with the number `failing` fails, half done."""

    def __init__(self, monkeypatch, broker):
        self.batches = []
        self.failing, self.error = None, errno.ENOMEM
        original = RealFile.pwritev

        def pwritev(file, buffers, position):
            if file.path.endswith(".log"):
                self.batches.append(len(buffers))
                if len(self.batches) == self.failing:
                    original(file, buffers[:1], position)
                    raise StorageError(broker.logs.directories[0].path, file.path, OSError(self.error, "a test"))
            original(file, buffers, position)

        monkeypatch.setattr(RealFile, "pwritev", pwritev)


@pytest.fixture
def writes(monkeypatch, broker):
    return Writes(monkeypatch, broker)


def numbered(sequence, producer=5, epoch=0):
    return batch(b"%d" % sequence, producer_id=producer, producer_epoch=epoch, base_sequence=sequence)


def read_together(broker: BrokerHarness, *batches, partitions=None):
    """The error and the offset of each batch, which has a request of its own."""
    connection = FakeConnection()
    with connection.one_read():
        requests = [
            broker.produce(("t", index, each), connection=connection)
            for each, index in zip(batches, partitions or [0] * len(batches), strict=True)
        ]
    return [ErrorCode.of(answer.error_code) or answer.base_offset for answer in map(produced, requests)]


def values(broker, index=0):
    batches = broker.partition("t", index).log.read_batches(0)
    return [int(bytes(record.value)) for each in batches for record in each.records()]


def test_each_partition_gets_one_write(broker, writes):
    broker.create_topic(partitions=2)
    assert read_together(broker, numbered(0), numbered(0), partitions=[0, 1]) == [0, 0]
    batches = [numbered(sequence) for sequence in (1, 1, 2, 2, 3)]
    assert read_together(broker, *batches, partitions=[0, 1, 0, 1, 0]) == [1, 1, 2, 2, 3]
    assert writes.batches == [1, 1, 3, 2]
    assert (values(broker), values(broker, 1)) == ([0, 1, 2, 3], [0, 1, 2])
    statistics = broker.partition().statistics
    assert (statistics.produces, statistics.records_in, statistics.bytes_in) == (7, 7, 7 * len(numbered(0)))


def test_nobody_sees_a_batch_before_it_is_written(broker):
    broker.create_topic()
    connection = FakeConnection()
    with connection.one_read():
        request = broker.produce(("t", 0, numbered(0)), connection=connection)
        partition = broker.partition()
        assert request.waits
        assert (partition.log.log_end_offset, partition.high_watermark, len(partition.log.producers)) == (0, 0, 0)
    assert produced(request).base_offset == 0


@pytest.mark.parametrize(
    ("third", "answer", "stored"),
    [
        (numbered(2), 2, [0, 1, 2]),
        (numbered(4), ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, [0, 1, 2]),
        (numbered(3, epoch=1), ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, [0, 1, 2]),
        (numbered(0, epoch=1), 3, [0, 1, 2, 0]),
        (numbered(9, producer=6), 3, [0, 1, 2, 9]),
    ],
    ids=["a duplicate", "a gap", "a new epoch not from 0", "a new epoch", "another producer"],
)
def test_a_batch_that_does_not_follow_is_checked_against_those_before_it(broker, third, answer, stored):
    broker.create_topic()
    read_together(broker, numbered(0))
    assert read_together(broker, numbered(1), numbered(2), third) == [1, 2, answer]
    assert values(broker) == stored


def test_a_failed_write_fails_only_its_own_requests_and_leaves_nothing_behind(broker, writes):
    broker.create_topic(partitions=2)
    read_together(broker, numbered(0))
    writes.failing = 2
    failed = ErrorCode.KAFKA_STORAGE_ERROR
    assert read_together(broker, numbered(1), numbered(0), numbered(2), partitions=[0, 1, 0]) == [failed, 0, failed]
    log = broker.partition().log
    assert (log.log_end_offset, log.active.file().size()) == (1, len(numbered(0)))
    assert read_together(broker, numbered(3)) == [ErrorCode.NOT_LEADER_OR_FOLLOWER]
    assert read_together(broker, numbered(1), numbered(2), numbered(3)) == [1, 2, 3]
    assert values(broker) == [0, 1, 2, 3]


def test_a_broken_disk_fails_the_writes_that_wait_for_it(broker, writes):
    broker.create_topic(partitions=2)
    writes.failing, writes.error = 1, errno.EIO
    assert read_together(broker, numbered(0), numbered(0), partitions=[0, 1]) == [ErrorCode.KAFKA_STORAGE_ERROR] * 2
    assert writes.batches == [1]


def test_segments_end_where_they_would_with_single_writes(broker, writes):
    broker.create_topic(segment_bytes=str(1 << 20))
    large = [batch(b" " * 400_000 + b"%d" % number) for number in range(5)]
    read_together(broker, large[0])
    writes.failing = 4
    failed = ErrorCode.KAFKA_STORAGE_ERROR
    assert read_together(broker, *large[1:]) == [1, 2, failed, failed]
    assert [segment.base_offset for segment in broker.partition().log.segments] == [0, 2]
    assert broker.partition().high_watermark == 3
    assert values(broker) == [0, 1, 2]


def test_no_batch_stays_behind_when_memory_runs_out(broker, monkeypatch):
    broker.create_topic(partitions=2)

    def run_out(*_):
        raise MemoryError

    with monkeypatch.context() as patch:
        patch.setattr(RealFile, "pwritev", run_out)
        with pytest.raises(MemoryError):
            read_together(broker, numbered(0), numbered(0), partitions=[0, 1])
    assert read_together(broker, numbered(0)) == [0]
    assert (values(broker), values(broker, 1)) == ([0], [])


def test_a_disk_that_fails_when_the_flush_begins_gives_an_error(broker, monkeypatch):
    broker.create_topic(flush_messages="1")

    def fail(log):
        raise StorageError(broker.logs.directories[0].path, "t-0/0.index", OSError(errno.EIO, "a test"))

    monkeypatch.setattr(type(broker.partition().log), "prepare_flush", fail)
    assert read_together(broker, numbered(0), numbered(1)) == [ErrorCode.KAFKA_STORAGE_ERROR] * 2
