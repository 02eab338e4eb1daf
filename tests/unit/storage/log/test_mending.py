"""A repair without another copy loses no sound batch, and serves no bad one."""

from contextlib import suppress
from itertools import count
from random import Random

import pytest

from barnabas.protocol.records.batch import parse_batch
from barnabas.protocol.records.builder import build_batch
from barnabas.storage.config import LogConfig
from tests.support.nodes.one_log import Machine

SIZE = 70
"""Of the batch `r`."""
MOMENTS = {"running": lambda _: None, "stopped": Machine.restart_without, "killed": Machine.start}


def served(machine):
    return {each.base_offset: bytes(each.view) for each in machine.log.read_batches(0) if each.records_count}


def without(batches, *offsets):
    return {offset: data for offset, data in batches.items() if offset not in offsets}


def with_values(*values):
    machine = Machine("")
    machine.log.config = LogConfig()
    for value in values:
        machine.log.append_checked([parse_batch(build_batch([(1, b"k", value, [])]))], 0, 0)
    machine.checkpoint()
    return machine


@pytest.mark.parametrize("bits", [1, pytest.param(8, marks=pytest.mark.proof)])
@pytest.mark.parametrize("moment", MOMENTS)
@pytest.mark.parametrize("offset", range(6))
def test_a_flip_at_any_byte_costs_one_batch(offset, moment, bits):
    wrong = []
    for at, bit in ((at, (at + more) % 8) for at in range(SIZE) for more in range(bits)):
        machine = Machine("rrr|rrr")
        sound = without(served(machine), offset)
        machine.log.segments[offset // 3].file().inode.data[offset % 3 * SIZE + at] ^= 1 << bit
        MOMENTS[moment](machine)
        found = machine.repair(), machine.log.findings.has_lost_end
        if found != (([], True) if offset == 5 else ([(offset, offset + 1)], False)) or served(machine) != sound:
            wrong.append((at, bit, found, list(served(machine))))
    assert not wrong


@pytest.mark.parametrize("moment", MOMENTS)
@pytest.mark.parametrize("is_closed", [False, True])
@pytest.mark.parametrize("is_readable", [False, True])
@pytest.mark.parametrize("start", [0, 1024, 2560])
def test_a_bad_block_costs_the_batches_in_it(start, is_readable, is_closed, moment):
    machine = with_values(*[b"v" * 200] * 11)
    segment = machine.log.active
    machine.write("|r" * is_closed)
    machine.checkpoint()
    end, inode = min(start + 512, segment.size), segment.file().inode
    hit = [each.base_offset for each in segment.headers() if start - each.size < each.position < end]
    sound = without(served(machine), *hit)
    if is_readable:
        inode.data[start:end] = bytes(end - start)
    else:
        inode.unreadable = range(start, end)
    damaged = bytes(inode.data)
    MOMENTS[moment](machine)
    machine.repair()
    assert served(machine) == sound
    assert machine.disk.open(f"{segment.log_path}.damaged").inode.data == damaged


@pytest.mark.parametrize("at", [7, 8, 11, 30])
@pytest.mark.parametrize("claimed", [0, 2, 1000])
@pytest.mark.parametrize("after", ["", "rr", "rr|r"])
def test_a_batch_in_a_value_is_not_salvaged(after, claimed, at):
    inner = parse_batch(build_batch([(1, b"k", b"inner", [])]))
    inner.assign(claimed, 0)
    machine = with_values(b"v", bytes(inner.view))
    machine.write(after)
    machine.checkpoint()
    sound = without(served(machine), 1)
    machine.log.segments[0].file().inode.data[SIZE + at] ^= 1
    machine.repair()
    assert served(machine) == sound


@pytest.mark.parametrize("size", [SIZE + 1, 2 * SIZE - 1])
def test_a_synced_batch_that_is_cut_stays_until_it_is_salvaged(size):
    machine = Machine("rr")
    machine.log.active.file().truncate(size)
    assert (machine.start().is_open, machine.log.active.file().size()) == (False, size)
    machine.repair()
    assert (machine.start().findings.has_lost_end, list(served(machine))) == (True, [0])
    assert list(machine.logs.directories[0].recovery_points.values()) == [1]


class Killed(BaseException):
    pass


def interrupted(damaged, seed):
    """Yields a restarted machine for each change that the repair makes. With a seed, it has lost its power too."""
    for changes in count():
        machine, left = damaged(), count(changes, -1)

        def change(disk=machine.disk, left=left):
            if not next(left):
                disk.die()
                raise Killed

        machine.disk.on_change = change
        with suppress(Killed):
            machine.repair()
        is_done = not machine.disk.is_dead
        machine.disk.die()
        if seed:
            machine.disk.platter.crash(Random(1000 * seed + changes))
        machine.start()
        yield changes, machine
        if is_done:
            assert changes > 10
            return


CRASHES = [0, 1, *(pytest.param(seed, marks=pytest.mark.proof) for seed in range(2, 9))]


@pytest.mark.parametrize("seed", CRASHES)
@pytest.mark.parametrize("offset", [0, 1, 4, 5, 6, 9])
def test_a_repair_goes_on_after_a_crash(offset, seed):
    def damaged():
        machine = Machine("rrtar|rrtar")
        segment = machine.log.segments[offset // 5]
        segment.file().inode.data[list(segment.headers())[offset % 5].position + 68] ^= 1
        return machine

    sound = without(served(Machine("rrtar|rrtar")), offset)
    for changes, machine in interrupted(damaged, seed):
        machine.repair()
        assert (served(machine), machine.aborted()) == (sound, [(2, 3), (7, 8)]), changes
        assert machine.log.findings.has_lost_end == (offset == 9), changes


@pytest.mark.parametrize("seed", CRASHES)
@pytest.mark.parametrize(
    ("producers", "between", "kept", "aborted"),
    [(1, "r", 3, [1]), (2, "r", 3, [1, 2]), (2, "|r", 3, [1, 2]), (3, "", 3, [1, 2])],
)
def test_each_open_transaction_gets_an_offset_for_its_abort(make, producers, between, kept, aborted, seed):
    def damaged():
        machine = Machine("r")
        for producer in range(producers):
            machine.log.append_checked([make.batch(b"v", producer=producer, transactional=True)], 0, 0)
        machine.write(f"{between}|r|r")
        machine.checkpoint()
        machine.restart_without(machine.log.segments[-2].log_path.removeprefix("t-0/"))
        machine.disk.sync()  # or the power cut may bring the file back
        return machine

    last = kept + len(aborted)
    assert damaged().repair() == [(1, last)]
    for changes, machine in interrupted(damaged, seed):
        machine.repair()
        records = [each.base_offset for each in machine.log.read_batches(0) if not each.is_control]
        assert (records, sorted(first for first, _ in machine.aborted())) == ([*range(kept), last], aborted), changes
        assert all(each.txn_first_offset < 0 for each in machine.log.producers), changes
