"""When records count with the default settings, and what the broker does while the journal is slow or fails."""

import errno

import pytest

from barnabas.protocol.errors import ErrorCode
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.journal import JOURNAL, LARGEST_APPEND, Journal
from tests.support.nodes.broker_harness import batch, fetched, produced, values


def finish(broker, number=0):
    """One piece of the work in threads ends."""
    broker.background.held.pop(number)()
    broker.background.run()


def begin(broker, journal_bytes=300_000):
    """Two topics whose next appends go to the journal. Work in threads is held from then on."""
    [directory] = broker.logs.directories
    directory.journal = Journal(directory.disk, journal_bytes)
    for topic in "tu":
        broker.create_topic(topic, write_caching="false")
        for _ in range(2):
            assert produced(produce(broker, b"first", topic)).error_code == 0
    broker.background.held = []
    return directory


def produce(broker, value=b"v", topic="t", acks=-1):
    request = broker.produce((topic, 0, batch(value)), acks=acks)
    broker.background.run()
    return request


def test_partitions_share_a_write_and_nothing_counts_before_it(broker):
    begin(broker)
    first, *later = produce(broker), produce(broker), produce(broker, topic="u")
    assert all(each.waits for each in (first, *later))
    assert values(fetched(broker.fetch(("t", 0, 2))).values()) == []
    finish(broker)
    assert [each.waits for each in (first, *later)] == [False, True, True]
    finish(broker)
    assert not any(each.waits for each in later)
    assert broker.partition().log.recovery_point == 2
    assert not broker.background.held, "an idle journal is not written"


def test_acks_1_does_not_wait_for_the_disk_but_its_readers_do(broker):
    begin(broker)
    assert produced(produce(broker, acks=1)).base_offset == 2
    assert broker.partition().high_watermark == 2
    finish(broker)
    assert broker.partition().high_watermark == 3


def test_a_small_append_waits_for_the_flush_of_a_large_one_before_it(broker):
    begin(broker)
    large, small = produce(broker, bytes(LARGEST_APPEND)), produce(broker)
    finish(broker, 1)
    assert large.waits
    assert small.waits
    finish(broker)
    assert [produced(each).base_offset for each in (large, small)] == [2, 3]
    assert not broker.background.held


def test_no_part_is_left_before_the_segments_of_the_one_before_are_synced(broker):
    begin(broker, journal_bytes=3000)
    produce(broker, bytes(600))
    finish(broker)
    second = produce(broker, bytes(600))
    finish(broker, 1)
    assert not second.waits
    third = produce(broker, bytes(600))
    assert len(broker.background.held) == 1
    finish(broker)
    finish(broker, 1)
    assert not third.waits


@pytest.mark.parametrize("number", [errno.EIO, errno.ENOMEM])
def test_a_failed_sync_fails_the_directory_and_is_not_tried_again(broker, monkeypatch, number):
    directory, tries = begin(broker), []

    def fail(file):
        tries.append(file.path)
        raise StorageError(directory.path, file.path, OSError(number, "failed"))

    requests = [produce(broker), produce(broker, topic="u")]
    monkeypatch.setattr(type(directory.disk.open(JOURNAL)), "fdatasync", fail)
    finish(broker)
    assert [produced(each).error_code for each in requests] == [ErrorCode.KAFKA_STORAGE_ERROR] * 2
    assert directory.offline is not None
    assert (tries, broker.background.held) == ([JOURNAL], [])


def test_without_room_for_a_journal_each_log_is_flushed(broker, monkeypatch):
    def full(journal):
        raise StorageError(journal.disk.directory, JOURNAL, OSError(errno.ENOSPC, "full"))

    monkeypatch.setattr(Journal, "create", full)
    broker.create_topic(write_caching="false")
    assert [produced(produce(broker)).base_offset for _ in range(3)] == [0, 1, 2]
    assert broker.partition().log.recovery_point == 3
    monkeypatch.undo()
    broker.advance(60)
    assert [produced(produce(broker)).base_offset for _ in range(3)] == [3, 4, 5]
    assert broker.partition().log.recovery_point == 5


def test_a_log_that_cannot_make_its_marker_is_flushed_and_warns_once_a_minute(broker, monkeypatch, caplog):
    def warnings():
        return [each for each in caplog.records if "cannot use the journal" in each.getMessage()]

    disk = begin(broker).disk
    broker.background.held, original = None, type(disk).open

    def open_file(disk, path, **how):
        if ".journal-" in path:
            raise StorageError(disk.directory, path, OSError(errno.ENOSPC, "full"))
        return original(disk, path, **how)

    monkeypatch.setattr(type(disk), "open", open_file)
    broker.create_topic("v", write_caching="false")
    assert [produced(produce(broker, topic="v")).base_offset for _ in range(3)] == [0, 1, 2]
    assert len(warnings()) == 1
    broker.advance(60)
    produce(broker, topic="v")
    assert len(warnings()) == 2
