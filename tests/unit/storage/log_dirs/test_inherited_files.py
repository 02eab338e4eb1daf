"""Apache Kafka and earlier releases write no checksums, so an upgrade checks their files against each other."""

import errno
import re
from unittest import mock

import pytest

from barnabas.protocol.records.batch import parse_batch
from barnabas.protocol.records.builder import build_batch
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.unconfirmed_start import UnconfirmedStart
from barnabas.storage.log_dirs.log_manager import LogManager
from tests.simulation.world.disk import SimulatedDisk
from tests.support.nodes import one_log
from tests.support.nodes.one_log import CONFIG, KEY, Machine

STARTS = "log-start-offset-checkpoint"


def inherited(script, *, start=0, is_clean=True):
    """A stopped machine whose files have no checksums."""
    machine = Machine(script)
    machine.log.advance_log_start(start).run()
    machine.checkpoint()
    if is_clean:
        machine.logs.close(1, {KEY: machine.log.log_end_offset}, 0)
    for path, inode in machine.disk.platter.files():
        if path.endswith(("checkpoint", "metadata")):
            inode.data[:] = re.sub(rb"[ \t]{32}\n", b"\n" if path.endswith("checkpoint") else b"", inode.data)
    return machine


def test_a_flipped_bit_does_not_disown_an_inherited_log():
    for bit in range(8 * 43):
        machine = inherited("r")
        machine.disk.open("t-0/partition.metadata").inode.data[bit // 8] ^= 1 << bit % 8
        machine.disk.die()
        logs = LogManager([SimulatedDisk(machine.disk.platter, "d")])
        logs.open(None, 1)
        [load] = logs.plan_loading(lambda _: CONFIG, 0, logs.mark_offline)
        assert load.run_if(b"t" * 16).topic_id == b"t" * 16


@pytest.mark.parametrize("is_clean", [True, False])
@pytest.mark.parametrize("name", ["log-start-offset-checkpoint", "t-0/leader-epoch-checkpoint"])
def test_a_flipped_bit_moves_no_inherited_start_without_a_warning(name, is_clean):
    healthy = inherited("r" * 40, start=11, is_clean=is_clean)
    size = healthy.disk.open(name).size()
    assert (healthy.start().log_start_offset, healthy.logs.directories[0].notes) == (11, [])
    for bit in range(8 * size):
        machine = inherited("r" * 40, start=11, is_clean=is_clean)
        machine.disk.open(name).inode.data[bit // 8] ^= 1 << bit % 8
        start = machine.start().log_start_offset
        assert start == 11 or machine.logs.directories[0].notes or machine.log.recovery_notes, bit
        assert start <= 11 or not is_clean, bit
        assert machine.start().log_start_offset == start


@pytest.mark.parametrize("found", [1, 2, 3, 9])
def test_after_a_crash_an_inherited_start_counts_but_removes_no_segment(found):
    machine = inherited("rr|rrr", is_clean=False)
    machine.disk.write_file(STARTS, b"0\n1\nt 0 %d\n" % found)
    for has_notes in True, False:
        log = machine.start()
        assert (log.log_start_offset, log.log_end_offset, bool(log.recovery_notes)) == (found, max(found, 5), has_notes)
        assert sum(".log" in each.name and each.size > 0 for each in machine.disk.scan("t-0")) == 2


def test_segments_that_a_power_cut_brings_back_before_the_start_may_have_gaps():
    machine = inherited("rr|rr|rr", is_clean=False)
    machine.remove("2.log")
    machine.disk.write_file(STARTS, b"0\n1\nt 0 5\n")
    assert (machine.start().refusal, machine.log.log_start_offset) == (None, 5)


def test_a_full_disk_does_not_make_an_inherited_log_count_as_checked(monkeypatch):
    def without_room(disk, folder):
        raise StorageError("d", folder, OSError(errno.ENOSPC, "no room"))

    monkeypatch.setattr("barnabas.storage.disk.log_directory.take_over", without_room)
    test_the_last_batch_of_an_inherited_log_may_follow_a_gap()


def test_the_first_segment_confirms_an_inherited_start():
    machine = inherited("rr|rrr", start=2, is_clean=False)
    machine.disk.write_file("t-0/leader-epoch-checkpoint", b"0\n1\n0 0\n")
    log = machine.start()
    assert (log.log_start_offset, log.recovery_notes, machine.logs.directories[0].notes) == (2, [], [])


@pytest.mark.parametrize("is_clean", [True, False])
def test_the_last_batch_of_an_inherited_log_keeps_its_offset(is_clean):
    machine = inherited("rr", is_clean=is_clean)
    data = machine.disk.open(f"t-0/{0:020d}.log").inode.data
    data[len(data) // 2 + 6] ^= 1
    assert "is damaged" in machine.start().refusal


def test_an_upgrade_does_not_miss_an_index_that_an_earlier_cleaner_has_dropped():
    assert Machine("ta|r").upgrade("txnindex", "aborts").recovery_notes == []


def test_an_inherited_start_within_the_first_batch_stays():
    machine = Machine("")
    machine.log.truncate_fully_and_start_at(11, 0)
    batch = parse_batch(build_batch([(1, b"k", b"v", [])] * 3))
    batch.assign(10, 0)
    machine.log.append_as_follower(batch.view, 0)
    machine.logs.close(1, {KEY: 13}, 0)
    machine.disk.write_file(STARTS, b"0\n1\nt 0 11\n")
    machine.disk.write_file("t-0/leader-epoch-checkpoint", b"0\n1\n0 10\n")
    assert machine.start().log_start_offset == 11


def test_the_last_batch_of_an_inherited_log_may_follow_a_gap():
    machine = inherited("rr", is_clean=False)
    data = machine.disk.open(f"t-0/{0:020d}.log").inode.data
    data += data[len(data) // 2 :]
    data[len(data) * 2 // 3 + 7] = 3
    assert (machine.start().refusal, machine.log.log_end_offset) == (None, 4)


@pytest.mark.parametrize("policy", ["compact", "delete"])
def test_the_batches_correct_inherited_epochs(policy, monkeypatch):
    monkeypatch.setattr(one_log, "CONFIG", LogConfig(cleanup_policy=(policy,)))
    script, right = "rrr+rrr|rr++rrrrr+r", [(0, 0), (1, 3), (3, 8), (4, 13)]
    assert (healthy := inherited(script).start()).recovery_notes == []
    assert healthy.epochs.entries() == right
    for bit in range(8 * len(b"0\n4\n0 0\n1 3\n3 8\n4 13\n")):
        machine = inherited(script)
        machine.disk.open("t-0/leader-epoch-checkpoint").inode.data[bit // 8] ^= 1 << bit % 8
        assert machine.start().epochs.entries() == right, bit
        assert machine.restart_without().recovery_notes == []


def test_a_batch_whose_epoch_has_leapt_does_not_correct_inherited_epochs():
    machine = inherited("r+r")
    data = machine.disk.open(f"t-0/{0:020d}.log").inode.data
    data[len(data) // 2 + 13] ^= 1
    assert machine.start().latest_epoch == 1
    assert machine.log.recovery_notes


@pytest.mark.parametrize(("noted", "believed"), [(2, 2), (3, 0)])
def test_an_inherited_offset_of_the_cleaner_counts_only_where_a_segment_begins(noted, believed):
    """Otherwise the cleaner could remove a tombstone, and keep the value before it."""
    machine = inherited("rr|rr|r")
    machine.disk.write_file("cleaner-offset-checkpoint", b"0\n1\nt 0 %d\n" % noted)
    for _ in range(2):
        log = machine.start()
        assert machine.logs.cleaned_offset(log) == believed


def opened(machine, warn=lambda note: None):
    """A start that has yet to load the logs."""
    machine.disk.die()
    machine.disk = SimulatedDisk(machine.disk.platter, "d")
    logs = LogManager([machine.disk])
    logs.directories[0].warn = warn
    logs.open(None, 1)
    return logs


def test_the_start_after_an_interrupted_one_still_checks_the_logs():
    machine = inherited("rr|rr|r")
    machine.disk.write_file("cleaner-offset-checkpoint", b"0\n1\nt 0 3\n")
    opened(machine)
    log = machine.start()
    assert machine.logs.cleaned_offset(log) == 0
    machine.logs.set_cleaned_offset(log, 3)
    machine.logs.prepare_cleaner_checkpoint(log).run()
    log = machine.start()
    assert machine.logs.cleaned_offset(log) == 3


def test_a_warning_comes_before_its_reason_is_overwritten():
    machine, seen = inherited("r" * 40, start=11), []
    machine.disk.write_file(STARTS, damaged := b"0\n1\nt 0 31\n")
    opened(machine, lambda _: seen.append(machine.disk.read_file(STARTS)))
    assert seen == [damaged]


@pytest.mark.parametrize(("lines", "start"), [(b"1\nu 0 2\n", 0), (b"1\nt 0 0\n", 0), (b"2\nt 0 1\nt 0 2\n", 1)])
def test_a_line_that_no_broker_writes_gets_a_warning(lines, start):
    machine = inherited("rrr", is_clean=False)
    machine.disk.write_file(STARTS, b"0\n" + lines)
    assert machine.start().log_start_offset == start
    assert machine.logs.directories[0].notes


def test_an_operator_can_correct_an_unconfirmed_start():
    machine = inherited("r+rrr", is_clean=False)
    machine.disk.write_file(STARTS, b"0\n1\nt 0 3\n")
    assert machine.start().log_start_offset == 3
    machine.logs.close(1, {KEY: 4}, 0)
    machine.disk.write_file(STARTS, b"0\n1\nt 0 1\n")
    assert (machine.start().log_start_offset, machine.logs.directories[0].notes) == (1, [])


def test_a_start_stays_unconfirmed_if_its_file_is_damaged():
    machine = inherited("rrr", start=2)
    machine.start()
    machine.disk.write_file("t-0/unconfirmed-start", b"")
    assert machine.start().unconfirmed_start.offset == 2


def test_a_start_stays_unconfirmed_if_the_disk_is_full():
    machine, full = inherited("rrr", start=2), StorageError("d", "t-0", OSError(errno.ENOSPC, "no room"))
    with mock.patch.object(UnconfirmedStart, "write", side_effect=full):
        machine.start()
    assert [machine.start().unconfirmed_start.offset for _ in range(2)] == [2, 2]
