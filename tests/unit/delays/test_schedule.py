"""The index of a waiting partition."""

import struct
import tracemalloc
from unittest import mock

from hypothesis import given
from hypothesis import strategies as st

from barnabas.delays import schedule as core
from barnabas.delays.schedule import MAX_RECORDS, RETRY_MS, Schedule, due_of, offset_of
from barnabas.protocol.records.batch import RecordBatch, checksum
from barnabas.protocol.records.builder import build_batch, build_end_txn_marker


def key_of(due, number=0):
    return b"%d:%016x%016x" % (due, number, 0)


def write(schedule, records, producer=-1, gap=0):
    batch = build_batch(
        [(0, *record) for record in records],
        base_offset=schedule.position + gap,
        producer_id=producer,
        producer_epoch=0,
        base_sequence=0,
        transactional=producer >= 0,
    )
    schedule.replay(RecordBatch(batch))


def end(schedule, producer, commit):
    fields = {"producer_epoch": 0, "coordinator_epoch": 0, "timestamp": 0, "base_offset": schedule.position}
    schedule.replay(RecordBatch(build_end_txn_marker(commit, producer_id=producer, **fields)))


def offsets(entries):
    return [offset_of(entry) for entry in entries]


producers = st.integers(-1, 2)
steps = st.tuples(producers, st.integers(1, 12), st.sampled_from([b"v", b"v", None])) | st.tuples(
    producers, st.booleans()
)


@given(st.lists(steps, max_size=80))
def test_it_agrees_with_a_dict(steps):
    schedule, waiting, pending = Schedule(0), {}, {}
    with mock.patch.object(core, "_CHUNK", 2):
        for producer, *step in steps:
            if len(step) == 2:
                pending.setdefault(producer, []).append((step[0], step[1] and (schedule.position,)))
                write(schedule, [(key_of(step[0]), step[1])], producer)
            elif producer >= 0:
                end(schedule, producer, *step)
            if producer < 0 or len(step) == 1:
                changes = pending.pop(producer, [])
                waiting.update(changes if producer < 0 or step[0] else [])
    expected = sorted((due, *offset) for due, offset in waiting.items() if offset)
    assert [(due_of(entry), offset_of(entry)) for entry in schedule] == expected
    assert len(schedule) == len(expected)


def test_a_transaction_has_only_due_records_and_a_bounded_size():
    schedule = Schedule(0)
    write(schedule, [(key_of(20, number), b"v") for number in range(MAX_RECORDS + 1)])
    write(schedule, [(key_of(10, number), bytes(1024 * 1024)) for number in range(5)])
    assert (schedule.next_deadline(), schedule.choose(9.9)) == (10, [])
    large = schedule.choose(20)
    assert len(large) == 4
    schedule.forwarded(large)
    assert len(schedule.choose(20)) == MAX_RECORDS


@given(st.integers(1, 40), st.sets(st.integers(0, 39)))
def test_halving_finds_exactly_the_bad_records(count, bad):
    schedule, arrived = Schedule(0), []
    write(schedule, [(key_of(1, number), b"v") for number in range(count)])
    while schedule.next_deadline() <= 1:
        if bad & set(offsets(chosen := schedule.choose(1))):
            schedule.failed(chosen, 1)
        else:
            arrived += offsets(chosen)
            schedule.forwarded(chosen)
    assert arrived == [number for number in range(count) if number not in bad]
    assert len(schedule) == schedule.refused == count - len(arrived)


def test_new_records_take_turns_with_suspects():
    schedule = Schedule(0)
    write(schedule, [(key_of(1, number), b"bad") for number in range(64)])
    schedule.failed(schedule.choose(1), 1)
    write(schedule, [(key_of(2), b"sound")])
    assert sorted(len(schedule.choose(2)) for _ in range(2)) == [1, 32]


def test_a_refused_record_is_tried_again_until_it_is_cancelled():
    schedule = Schedule(0)
    write(schedule, [(key_of(1), b"bad")])
    for now in (1, 1 + RETRY_MS):
        assert schedule.choose(now - 1) == []
        schedule.failed(schedule.choose(now), now)
        assert (schedule.refused, schedule.next_deadline()) == (1, now + RETRY_MS)
    write(schedule, [(key_of(1), None)])
    assert (schedule.refused, len(schedule), schedule.choose(3 * RETRY_MS)) == (0, 0, [])


def test_a_batch_that_cannot_be_decoded_counts_as_one_malformed_record():
    schedule, batch = Schedule(0), build_batch([(0, key_of(5), b"v")])
    batch[61] = 0x7E  # the length of its record
    struct.pack_into(">I", batch, 17, checksum(batch))
    schedule.replay(RecordBatch(batch))
    write(schedule, [(key_of(7), b"v")])
    assert [(due_of(entry), offset_of(entry)) for entry in schedule] == [(0, 0), (7, 1)]


def test_a_gap_in_an_open_transaction_may_have_had_its_marker():
    schedule = Schedule(0)
    write(schedule, [(key_of(1), b"v")], gap=3)
    write(schedule, [(key_of(1), None)], producer=1, gap=3)
    assert not schedule.may_have_missed_marker
    write(schedule, [(key_of(2), b"v")], gap=1)
    assert schedule.may_have_missed_marker


def test_a_waiting_record_takes_under_a_hundred_bytes():
    schedule, count = Schedule(2**40), 10_000
    tracemalloc.start()
    try:
        write(schedule, [(key_of(1_800_000_000_000 + n * 7919 % count, n), bytes(500)) for n in range(count)])
        used, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert used < 100 * len(schedule) == 100 * count
