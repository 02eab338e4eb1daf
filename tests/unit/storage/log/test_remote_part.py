"""A log whose first records are only in a bucket keeps its start, epochs and producers through any crash."""

import itertools
from contextlib import suppress
from random import Random

import pytest

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.markers import LOCAL_START
from barnabas.storage.disk.waiting import finish
from barnabas.storage.producers.state import ProducerStates
from tests.support.nodes.appending import append_as_leader

EPOCHS = [(0, 0), (1, 2), (2, 4), (3, 6)]
HOUR_MS = 3_600_000


def filled(make):
    """Four segments of two records, each in an epoch of its own. Producer 7 wrote only the first."""
    log = make.log()
    append_as_leader(log, make.batch(b"v", producer=7), 0, 0)
    make.fill(log, 1)
    for epoch in (1, 2, 3):
        log.roll(0)
        make.fill(log, 2, epoch=epoch)
    log.flush(0)
    return log


def give_away(log, offset):
    log.markers.add(LOCAL_START, offset)
    log.disk.fsync_directory(log.directory)
    log.advance_local_start(offset).run()


def after_each_crash(making, new_disk, prepare, change):
    """The logs that recovery finds if the disk stops at each step of the change."""
    for steps in itertools.count(1):
        make = making(new_disk())
        log = prepare(make)
        make.disk.fail_at = make.disk.changes + steps
        with suppress(StorageError):
            change(log)
        for random in (None, *map(Random, range(5))):
            disk = make.disk.crash(random)
            making(disk).log()  # a second crash follows the repairs
            yield making(disk.crash(random)).log()
        if make.disk.changes < make.disk.fail_at:
            return


def test_local_deletion_keeps_the_start_the_epochs_and_the_producers(making, new_disk):
    seen = set()
    for log in after_each_crash(making, new_disk, filled, lambda log: (give_away(log, 2), give_away(log, 6))):
        assert (log.log_start_offset, log.log_end_offset, log.epochs.entries()) == (0, 8, EPOCHS)
        assert log.producers.get(7) is not None
        seen.add(log.local_start_offset)
    assert seen == {0, 2, 6}


def test_segments_that_come_back_with_a_gap_are_removed(make):
    log = filled(make)
    first = {path: inode for path, inode in make.disk.names.items() if path.startswith(f"t-0/{0:020d}")}
    give_away(log, 6)
    make.disk.names |= first
    assert [segment.base_offset for segment in make.log(recovery_point=8).segments] == [6]


def tiered(make):
    log = filled(make)
    give_away(log, 4)
    return log


def test_starting_after_the_bucket_is_all_or_nothing(making, new_disk):
    states = ProducerStates(19)
    states.replay(making(new_disk()).batch(b"v", producer=9, offset=19))

    def start(log):
        epochs = [(0, 0), (5, 10), (6, 20)]
        finish(log.restarting_after_remote(20, 0, log_start_offset=0, epochs=epochs, producers=states.to_snapshot()))

    ends = set()
    for log in after_each_crash(making, new_disk, tiered, start):
        ends.add(log.log_end_offset)
        assert log.log_start_offset == 0
        if log.log_end_offset == 20:
            assert (log.local_start_offset, log.epochs.entries()) == (20, [(0, 0), (5, 10)])
            assert [state.producer_id for state in log.producers] == [9]
        else:
            assert log.epochs.entries() == EPOCHS[: log.log_end_offset // 2]
    assert {0, 8, 20} <= ends <= {0, 6, 8, 20}


def test_a_cut_in_the_remote_part_keeps_the_start(make):
    log = tiered(make)
    log.advance_log_start(1)
    assert (log.truncate_to(3, 0), log.log_start_offset, log.has_remote_part) == (1, 1, False)
    assert not [path for path in make.disk.names if path.endswith(".local-start")]


def test_a_cut_voids_a_local_deletion_that_has_begun(make):
    log = tiered(make)
    log.markers.add(LOCAL_START, 6)
    log.truncate_to(5, 0)
    make.fill(log, 1, epoch=4)
    log.roll(0)
    assert make.log().local_start_offset == 4


def test_remote_offsets_are_out_of_the_segments_range(make):
    with pytest.raises(WireError) as raised:
        tiered(make).locate(3, 1000, 8)
    assert raised.value.code == ErrorCode.OFFSET_OUT_OF_RANGE


def test_old_local_records_do_not_expire_the_remote_ones(make):
    tiered(make).flush(0)
    opened = 100 * HOUR_MS
    log = make.log(now_ms=opened, retention_ms=1000)
    assert log.retained_from(8, opened + HOUR_MS) == 0
    assert log.retained_from(8, opened + HOUR_MS + 1001) == 8


def test_an_untiered_log_starts_with_its_first_segment(make):
    log = filled(make)
    log.advance_log_start(4).run()
    assert (make.log().log_start_offset, log.has_remote_part, log.markers.offsets(LOCAL_START)) == (4, False, ())
