"""The event loop does no work for each of a log's producers, and no snapshot outlives the records that it covers."""

from __future__ import annotations

import errno
import gc
from contextlib import suppress
from itertools import count
from random import Random
from unittest.mock import Mock

import pytest

from barnabas.broker.logs.start_offsets import LogStarts
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.waiting import finish
from barnabas.storage.producers.state import ProducerStates
from tests.support.nodes.appending import append_as_leader
from tests.support.nodes.one_log import Machine
from tests.unit.storage.conftest import Making, MemoryFile

MANY = 600


def crowded(make):
    log = make.log()
    for producer in range(MANY):
        append_as_leader(log, make.batch(b"v", producer=producer), 0, 0)
    return log


def snapshot_files(disk):
    return sorted(name for name in disk.names if ".snapshot" in name)


def while_writing(monkeypatch, event):
    """`event` happens once, when a flush has packed a snapshot."""
    write, events = MemoryFile.pwritev, [event]

    def interrupted(file, buffers, position):
        if ".snapshot" in file.path and events:
            events.pop()()
        write(file, buffers, position)

    monkeypatch.setattr(MemoryFile, "pwritev", interrupted)


def test_the_flush_writes_the_snapshot_as_it_was_at_the_roll(make, memory_disk):
    log = crowded(make)
    expected = log.producers.to_snapshot()
    log.roll(0)
    append_as_leader(log, make.batch(b"v", producer=1, sequence=1), 0, 0)
    flush = log.prepare_flush()
    assert snapshot_files(memory_disk) == []
    assert log.snapshots.read(MANY) == expected
    flush.run()
    assert memory_disk.crash().read_file(log.snapshots.path(MANY)) == expected


def test_a_truncation_uses_a_snapshot_that_is_not_written_yet(make):
    log = crowded(make)
    log.roll(0)
    for sequence in (1, 2):
        append_as_leader(log, make.batch(b"v", producer=1, sequence=sequence), 0, 0)
    log.truncate_to(MANY + 1, 0)
    assert (len(log.producers), log.producers.get(1).last_sequence) == (MANY, 1)
    assert ProducerStates.from_snapshot(log.snapshots.read(MANY), MANY).get(1).last_sequence == 0


def test_a_snapshot_of_truncated_records_never_appears(make, memory_disk, monkeypatch):
    log = crowded(make)
    log.roll(0)

    def diverge():
        log.truncate_to(MANY - 1, 0)
        append_as_leader(log, make.batch(b"v", producer=9999), 1, 0)
        log.roll(0)

    while_writing(monkeypatch, diverge)
    log.flush(0)
    assert snapshot_files(memory_disk) == []
    log.flush(0)
    states = ProducerStates.from_snapshot(memory_disk.read_file(log.snapshots.path(MANY)), MANY)
    assert (states.get(MANY - 1), states.get(9999).last_sequence) == (None, 0)


@pytest.mark.parametrize("has_begun", [False, True])
def test_a_snapshot_does_not_reach_the_next_log_of_that_name(make, memory_disk, monkeypatch, has_begun):
    log = crowded(make)
    log.roll(0)
    flush = log.prepare_flush()

    def replace():
        log.abandon()
        memory_disk.remove_tree("t-0")
        make.log()

    if has_begun:
        while_writing(monkeypatch, replace)
    else:
        replace()
    flush.run()
    assert snapshot_files(memory_disk) == []


def test_a_full_disk_postpones_the_snapshot_but_not_the_flush(make, memory_disk, monkeypatch):
    log = crowded(make)
    log.roll(0)
    memory_disk.error = errno.ENOSPC
    while_writing(monkeypatch, lambda: memory_disk.fail("snapshot"))
    log.flush(0)
    assert (log.recovery_point, snapshot_files(memory_disk)) == (MANY, [])
    make.fill(log, 1)
    log.flush(0)
    assert snapshot_files(memory_disk) == [log.snapshots.path(MANY)]


def test_a_crash_anywhere_in_the_flush_forgets_no_producer(making, new_disk):
    for changes in count(1):
        make = making(disk := new_disk())
        log = crowded(make)
        log.flush(0)
        log.roll(0)
        disk.fail_at = disk.changes + changes
        with suppress(StorageError):
            log.flush(0)
        for make.disk in disk.copy(), disk.crash(Random(changes)):
            assert len(make.log(recovery_point=MANY).producers) == MANY
            assert not any(name.endswith(".tmp") for name in make.disk.names)
        if disk.changes < disk.fail_at:
            break


def test_the_snapshot_is_written_before_its_segments_are_deleted():
    machine = Machine("")
    log = machine.log
    for producer in range(MANY):
        append_as_leader(log, Making(machine.disk).batch(b"v", producer=producer), 0, 0)
    machine.checkpoint()

    def advance_log_start(offset):
        removal = log.advance_log_start(offset)
        while removal.rest is not None:
            removal = removal.rest()

    partition = Mock(log=log, error=None, advance_log_start=advance_log_start)
    background = Mock(in_thread=lambda work, done, _: (work(), done()), start=finish)
    LogStarts(machine.logs, background, lambda: 0, pytest.fail, Mock(), Mock(), Mock()).move_to(partition, MANY)
    assert (log.size, len(machine.start().producers)) == (0, MANY)


def test_producers_expire_in_steps_and_may_write_in_between(make):
    log = crowded(make)
    steps = log.producers.expire(2000, 1000)
    first = next(steps)
    assert 0 < first <= 64
    append_as_leader(log, make.batch(b"v", timestamps=[2000], producer=MANY - 1, sequence=1), 0, 0)
    assert first + sum(steps) == MANY - 1
    assert [each.producer_id for each in log.producers] == [MANY - 1]


def test_the_garbage_collector_need_not_visit_producers(make):
    states = crowded(make).producers
    gc.collect()
    assert not any(gc.is_tracked(part) for state in states for part in (state, state.batches, *state.batches))
