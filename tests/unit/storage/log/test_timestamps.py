"""From a time to an offset, against a walk through all records."""

from __future__ import annotations

from random import Random

import pytest

from barnabas.protocol.records.batch import parse_batch
from barnabas.protocol.records.builder import BatchBuilder
from barnabas.protocol.records.compression import Compression
from barnabas.storage.disk.waiting import finish
from barnabas.storage.log.timestamps import earliest, search
from tests.support.nodes.appending import append_as_leader
from tests.support.nodes.compaction import keyed_batch, marker_batch

SETTINGS = {"segment_bytes": 600, "index_interval_bytes": 120}


@pytest.fixture
def log(make):
    """Times that go up and down, in batches of several records, some of them without a time."""
    log, random = make.log(**SETTINGS), Random(5)
    for number in range(60):
        builder = BatchBuilder(random.choice((Compression.NONE, Compression.LZ4)))
        for _ in range(random.randint(1, 4)):
            builder.append(-1 if number == 30 else number * 10 + random.randint(-80, 80) + 100, None, b"v")
        append_as_leader(log, parse_batch(builder.build()), number // 20, 0)
    return log


def records_of(log):
    return [
        (record.timestamp, record.offset, batch.leader_epoch)
        for batch in log.read_batches(0)
        for record in batch.records()
    ]


@pytest.mark.parametrize("state", ["warm", "reopened", "recovered", "truncated", "cut at the start"])
def test_the_first_record_that_is_not_earlier(log, make, state):
    match state:
        case "reopened":
            log.close(0)
            log = make.log(clean=True, **SETTINGS)
        case "recovered":
            log = make.log(**SETTINGS)
        case "truncated":
            log.truncate_to(log.segments[-2].base_offset + 3, 0)
        case "cut at the start":
            log.advance_log_start(log.segments[2].base_offset + 3)
    records = [record for record in records_of(log) if record[1] >= log.log_start_offset]
    for timestamp in range(-5, 900):
        expected = next((record for record in records if record[0] >= timestamp), None)
        assert finish(search(log, timestamp)) == expected
    largest = max(timestamp for timestamp, _, _ in records)
    assert finish(search(log, None)) == next(record for record in records if record[0] == largest)


def test_of_equally_late_records_the_first_counts(make):
    log = make.log(**SETTINGS)
    for timestamps in ([5, 9], [9, 1], [9, 9], [3, 3]):
        append_as_leader(log, make.batch(b"a", b"b", timestamps=timestamps), 7, 0)
        log.roll(0)
    assert finish(search(log, None)) == (9, 1, 7)


def test_records_stamped_by_the_broker_have_the_batchs_time(make):
    log = make.log()
    builder = BatchBuilder(log_append_time_ms=500)
    for timestamp in (1, 2, 900):
        builder.append(timestamp, None, b"v")
    append_as_leader(log, parse_batch(builder.build()), 0, 0)
    assert finish(search(log, 500)) == (500, 0, 0)
    assert finish(search(log, 501)) is None


def test_an_empty_log_has_no_times(make):
    log = make.log()
    assert finish(search(log, 0)) is None
    assert finish(search(log, None)) is None
    assert earliest(log) == (-1, 0, -1)
    append_as_leader(log, make.batch(b"v", timestamps=[-1]), 3, 0)
    assert finish(search(log, None)) == (-1, 0, 3)
    assert earliest(log) == (-1, 0, 3)


@pytest.mark.parametrize("is_follower", [False, True])
def test_old_records_share_a_segment_with_the_marker_of_their_transaction(make, is_follower):
    day, log = 86_400_000, make.log()
    now = log.active.created_ms + 1000
    batches = [
        keyed_batch([(b"a", b"1")], timestamps=[days * day], producer=9, sequence=number, transactional=True)
        for number, days in enumerate((1, 20))
    ]
    batches.append(marker_batch(9, commit=True, timestamp=50 * day))
    batches.append(keyed_batch([(b"a", b"1")], timestamps=[50 * day], producer=9, sequence=2, transactional=True))
    for offset, (batch, at) in enumerate(zip(batches, (now, now, now + day, now + day), strict=True)):
        if is_follower:
            batch.assign(offset, 0)
            log.append_as_follower(bytes(batch.view), at)
        else:
            log.append_checked([batch], 0, at)
    assert [segment.base_offset for segment in log.segments] == [0, 3]


def transact(log, sequence, timestamps, now):
    for number, time in enumerate(timestamps, sequence):
        batch = keyed_batch([(b"a", b"1")], timestamps=[time], producer=9, sequence=number, transactional=True)
        log.append_checked([batch], 0, now)
    log.append_checked([marker_batch(9, commit=True, timestamp=now)], 0, now)


def test_old_records_stay_with_their_marker_in_a_log_that_was_empty_for_long(make):
    day, log = 86_400_000, make.log()
    now = log.active.created_ms + 100 * day
    transact(log, 0, [now - days * day for days in (30, 22, 14, 6)], now)
    assert [segment.base_offset for segment in log.segments] == [0]


def test_transactions_whose_timestamps_stand_still_roll_by_the_clock(make):
    day, log = 86_400_000, make.log()
    start = log.active.created_ms
    for number, days in enumerate((0, 4, 8, 12)):
        transact(log, number, [1000], start + days * day)
    assert [segment.base_offset for segment in log.segments] == [0, 4]
