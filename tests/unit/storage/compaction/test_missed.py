"""How far a log may lack tombstones and markers, and who may copy from it."""

from contextlib import closing
from math import inf

import pytest

from barnabas.storage.compaction.cleaner import Cleaning, CleaningAborted
from barnabas.storage.compaction.missed import has_missed, inherited, may_patch
from barnabas.storage.compaction.plan import survey
from barnabas.storage.disk.disk import StorageError
from tests.support.nodes.appending import append_as_leader, append_end
from tests.support.nodes.compaction import AMPLE, clean, keyed_batch, marker_batch, records_of

SETTINGS = {"cleanup_policy": ("compact",), "delete_retention_ms": 1000}
LATER_MS = 20_000


def write(log, *records):
    """Each in a batch of its own, and then the segment ends."""
    for record in records:
        append_as_leader(log, keyed_batch([record]), 0, 0)
    log.roll(0)


def with_expired_tombstones(make):
    """At offsets 1 and 3."""
    log = make.log(**SETTINGS)
    write(log, (b"a", b"1"), (b"a", None), (b"b", b"1"), (b"b", None), (b"c", b"1"))
    clean(log)
    return log


def tombstones(log):
    return [each.offset for batch in log.read_batches(0) for each in records_of(batch) if each.value is None]


def test_only_an_expired_tombstone_counts(make):
    log = with_expired_tombstones(make)
    write(log, (b"b", b"2"))
    clean(log)
    assert (tombstones(log), log.removed_below) == ([1], 0)
    clean(log, now_ms=LATER_MS)
    assert (tombstones(log), log.removed_below) == ([], 2)


@pytest.mark.parametrize("commit", [True, False])
def test_a_marker_counts(make, commit):
    log = make.log(**SETTINGS)
    append_end(log, marker_batch(7, commit=commit), 0, 0, transaction_version=0)
    write(log, (b"a", b"1"))
    assert [clean(log, now_ms=now_ms) and log.removed_below for now_ms in (0, LATER_MS)] == [0, 1]


def test_no_crash_leaves_a_log_that_lacks_more_than_it_says(make):
    with_expired_tombstones(make).close(0)
    for at in range(100):
        disk = make.disk.crash()
        log = type(make)(disk).log(clean=True, **SETTINGS)
        disk.fail_at = disk.changes + at
        try:
            clean(log, now_ms=LATER_MS)
        except StorageError:
            disk.fail_at = None
        is_done = disk.fail_at is not None
        disk.fail_at = None
        for left in disk.crash(), disk:
            found = type(make)(left).log(recovery_point=5, **SETTINGS)
            assert tombstones(found) == [1, 3] or found.removed_below == 4
        if is_done:
            assert not tombstones(found)
            return
    pytest.fail("the round never ends")


def test_tombstones_wait_for_a_copy(make):
    log = with_expired_tombstones(make)
    dirt = survey(log, None, 5, LATER_MS)
    for step in Cleaning(log, dirt, map_bytes=AMPLE, now_ms=LATER_MS, copied=lambda: 3).steps():
        step()
    assert (tombstones(log), log.removed_below) == ([3], 2)


def test_a_round_gives_way_to_a_copy_that_begins_meanwhile(make):
    log, positions = with_expired_tombstones(make), iter([inf, 0])
    cleaning = Cleaning(log, survey(log, None, 5, 0), map_bytes=AMPLE, now_ms=LATER_MS, copied=positions.__next__)
    with pytest.raises(CleaningAborted), closing(cleaning.steps()) as steps:
        [step() for step in steps]
    assert (tombstones(log), log.removed_below) == ([1, 3], 0)


@pytest.mark.parametrize(
    ("own", "leaders", "missed", "afterwards"),
    [(0, 0, False, 0), (0, 2, False, 0), (0, 3, True, None), (9, 9, False, 9), (9, 10, True, None), (9, 5, False, 5)],
)
def test_a_follower_with_two_records(make, own, leaders, missed, afterwards):
    log = make.log(**SETTINGS)
    assert not has_missed(log, leaders, is_same_leader=False)
    write(log, (b"a", b"1"), (b"b", b"1"))
    log.set_removed_below(own)
    assert has_missed(log, leaders, is_same_leader=False) == missed
    assert missed or inherited(log, leaders) == afterwards


def test_only_the_same_leader_is_sure_to_have_the_marker_of_an_open_transaction(make):
    log = make.log(**SETTINGS)
    log.set_removed_below(9)
    append_as_leader(log, keyed_batch([(b"a", b"1")], producer=7, transactional=True), 0, 0)
    assert [has_missed(log, 9, is_same_leader=each) for each in (True, False)] == [False, True]


def test_a_copy_that_leads_too_early_claims_nothing_beyond_its_end(make):
    log = make.log(**SETTINGS)
    log.set_removed_below(9)
    write(log, (b"a", b"1"))
    log.assign_epoch(1)
    assert log.removed_below == 1


@pytest.mark.parametrize(("own", "other", "may"), [(0, 5, True), (9, 9, True), (0, 6, False), (6, 0, False)])
def test_a_gap_at_offset_five(make, own, other, may):
    log = make.log(**SETTINGS)
    log.set_removed_below(own)
    assert may_patch(log, other, 5) == may
