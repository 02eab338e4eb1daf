"""A log directory's journal, on a disk whose power is cut so that nothing unsynced is left."""

import errno
from random import Random

import pytest

from barnabas.protocol.records.batch import parse_batch
from barnabas.protocol.records.builder import BatchBuilder
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.journal import JOURNAL, LARGEST_APPEND
from barnabas.storage.disk.waiting import finish
from barnabas.storage.log.verdict import Verdict, judge
from barnabas.storage.log_dirs.log_manager import LogManager
from tests.simulation.world.disk import Loss, Platter, SimulatedDisk
from tests.support.nodes.formatted import format_directory
from tests.support.nodes.log_loading import load_all

CONFIG = LogConfig()
TOPIC_ID = b"t" * 16


class LosesAll(Random):
    def randint(self, least, most):
        return least

    def random(self):
        return 0.9


class Host:
    def __init__(self, journal_bytes=300_000):
        self.disk, self.journal_bytes = SimulatedDisk(Platter(Random(1)), "d"), journal_bytes
        format_directory(self.disk, "A" * 22, 1, b"d" * 16)
        self.start()
        self.journal.create()
        self.journal.begin()
        self.log = self.create()

    def start(self):
        self.disk.die()
        self.disk = SimulatedDisk(self.disk.platter, "d")
        self.logs = LogManager([self.disk], self.journal_bytes)
        self.logs.open(None, 1)
        load_all(self.logs, lambda _: CONFIG, 0)
        [self.directory], self.log = self.logs.directories, self.logs.get("t", 0)
        self.journal = self.directory.journal

    def create(self):
        """A log whose next small append goes to the journal."""
        self.log = self.logs.create("t", 0, TOPIC_ID, CONFIG, 0)
        self.log.syncs = True
        self.flushed(b"first")
        return self.log

    def append(self, value, epoch=0):
        builder = BatchBuilder()
        builder.append(1, b"k", value)
        self.log.append_checked([parse_batch(builder.build())], epoch, 0)

    def flushed(self, value):
        self.append(value)
        self.log.flush(0)

    def journaled(self, *values):
        for value in values:
            self.append(value)
            if self.journal.must_turn():
                self.journal.sync_left_part()
                self.journal.free_left_part()
                self.journal.turn()
            self.journal.seal()
            self.journal.write()
            self.log.journaled(self.log.generation, self.log.log_end_offset)

    def cut_power(self, random=None, loss=Loss.LATEST):
        self.disk.die()
        self.disk.platter.crash(random or LosesAll(), loss)

    def after_power_cut(self):
        self.cut_power()
        self.start()
        return self.values()

    def values(self):
        return [bytes(record.value) for batch in self.log.read_batches(0) for record in batch.records()]

    def file(self, ending):
        [inode] = (inode for path, inode in self.disk.platter.files() if path.endswith(ending))
        return inode

    def journal_files(self):
        return [path for path, _ in self.disk.platter.files() if "journal" in path]


def test_the_journal_alone_brings_records_back():
    host = Host()
    host.journaled(b"a", b"b")
    host.append(b"never promised")
    assert (host.log.recovery_point, host.log.durable_offset) == (1, 3)
    assert host.after_power_cut() == [b"first", b"a", b"b"]
    assert judge(host.log.findings) is Verdict.WHOLE
    assert host.journal_files() == []
    assert host.after_power_cut() == [b"first", b"a", b"b"]


@pytest.mark.parametrize("seed", range(40))
def test_a_torn_write_in_any_round_is_no_corruption(seed):
    host, random = Host(journal_bytes=6000), Random(seed)
    values = [random.randbytes(random.randrange(900)) for _ in range(seed + 1)]
    host.journaled(*values[:-1])
    host.disk.on_change = lambda: host.file(JOURNAL).undo and host.disk.die()
    host.journaled(values[-1])
    host.cut_power(random, Loss.ANY)
    host.start()
    assert not host.directory.had_corrupt_journal
    assert host.values() in ([b"first", *values], [b"first", *values[:-1]])


@pytest.mark.parametrize("needle", [b"before the last", b""], ids=["a block", "the salt"])
def test_corruption_is_reported(needle):
    host = Host()
    host.journaled(b"sound", b"before the last", b"last")
    host.cut_power()
    host.file(JOURNAL).data[host.file(JOURNAL).data.index(needle)] ^= 1
    host.start()
    assert host.directory.had_corrupt_journal
    assert "journal is corrupt" in host.directory.notes[-1]
    assert host.values() == [b"first", b"sound"][: 2 if needle else 1]


def test_a_power_cut_at_any_step_of_the_replay_loses_nothing():
    for steps in range(1, 12):
        host = Host()
        host.journaled(b"a", b"b")
        host.cut_power()
        disk, changes = SimulatedDisk(host.disk.platter, "d"), iter(range(steps))
        disk.on_change = lambda disk=disk, changes=changes: next(changes, None) is None and disk.die()
        LogManager([disk]).open(None, 1)
        disk.die()
        assert host.after_power_cut() == [b"first", b"a", b"b"]


@pytest.mark.parametrize("arguments", [(bytes(LARGEST_APPEND),), (b"new epoch", 1)], ids=["large", "epoch"])
def test_entries_count_only_after_the_flush_of_what_the_journal_has_not_taken(arguments):
    host = Host()
    host.append(*arguments)
    host.append(b"small", host.log.latest_epoch)
    host.journal.seal()
    host.journal.write()
    host.log.journaled(host.log.generation, 3)
    assert host.log.durable_offset == 1
    assert host.log.flush_needed(0)
    assert host.after_power_cut() == [b"first"]


def test_a_replay_keeps_a_truncation_and_the_records_before_it():
    host = Host()
    host.journaled(b"kept", b"cut", b"cut too")
    finish(host.log.truncating(2, 0))
    host.log.journaled(host.log.generation - 1, 4)
    host.append(b"new")
    assert host.log.durable_offset < 3
    host.log.flush(0)
    assert host.after_power_cut() == [b"first", b"kept", b"new"]


def test_a_replay_leaves_an_emptied_log_alone():
    host = Host()
    host.journaled(b"old")
    finish(host.log.restarting(0, 0))
    host.flushed(b"other")
    assert host.after_power_cut() == [b"other"]


def test_a_replay_never_writes_into_a_log_that_was_created_again():
    host = Host()
    host.journaled(b"old")
    host.logs.delete(host.log).run()
    host.create()
    assert host.after_power_cut() == [b"first"]


@pytest.mark.parametrize("flushes_first", [True, False])
def test_a_complete_segment_has_no_marker_once_it_may_be_compacted(flushes_first):
    host = Host()
    host.journaled(b"a")
    if flushes_first:
        host.log.flush(0)
    host.log.roll(0)
    if not flushes_first:
        assert len(host.journal_files()) == 2
        host.log.flush(0)
    assert host.journal_files() == [JOURNAL]


def test_a_log_that_is_opened_for_a_repair_keeps_its_records_without_the_journal():
    host = Host()
    host.journaled(b"a")
    host.logs.withdraw(host.log, 2)
    host.logs.plan_reload(host.log, CONFIG, 0).run()
    assert host.journal_files() == [JOURNAL]
    assert host.after_power_cut() == [b"first", b"a"]


def test_a_clean_shutdown_leaves_no_journal():
    host = Host()
    host.journaled(b"a")
    host.logs.close(1, {("t", 0): 2}, 0)
    assert host.journal_files() == []
    assert host.after_power_cut() == [b"first", b"a"]
    assert host.directory.clean


def test_an_empty_log_that_was_never_flushed_needs_no_repair():
    host = Host()
    host.logs.create("u", 0, TOPIC_ID, CONFIG, 0)
    host.after_power_cut()
    assert host.file("u-0/partition.metadata").data == b""
    assert host.logs.get("u", 0).recovery_messages == []


def test_a_full_journal_leaves_the_append_to_a_flush():
    host = Host(journal_bytes=3000)
    for _ in range(3):
        host.append(bytes(300))
    assert host.log.flush_needed(0)
    assert sum(map(len, host.journal.waiting)) < 1000


def test_a_full_disk_keeps_no_part_of_a_journal():
    host = Host()
    host.after_power_cut()
    host.disk.on_change = lambda: host.journal_files() and setattr(host.disk.platter, "failing", errno.ENOSPC)
    with pytest.raises(StorageError, match="No space"):
        host.journal.create()
    assert host.journal_files() == []
