"""Members of the quorum write snapshots, start from them, forget the log before them, and send them to others."""

from __future__ import annotations

import errno
from pathlib import Path
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from barnabas.raft.checkpoint import FIRST, parse_checkpoint_name
from barnabas.raft.log_view import EpochOffset
from barnabas.raft.trimming import SnapshotLimits
from barnabas.server.quorum.metadata_log import METADATA_FOLDER
from barnabas.server.quorum.snapshot_files import SnapshotFiles
from barnabas.storage.disk.disk import File, StorageError
from tests.support.raft.quorum_harness import Cell, Member

OFTEN = SnapshotLimits(max_bytes=1, retention_bytes=0)
NEVER = SnapshotLimits(max_bytes=1 << 40, max_seconds=0)


class FullFile:
    """A file on a disk without room."""

    def __init__(self, file: File) -> None:
        self.close = file.close

    def pwritev(self, buffers: object, position: int) -> None:
        raise StorageError("disk", "snapshot", OSError(errno.ENOSPC, "No space left on device"))


def snapshots(member: Member) -> list[int]:
    """The end offsets of the snapshots on its disk."""
    names = (path.name for path in (member.directory / METADATA_FOLDER).iterdir())
    return sorted(end.offset for name in names if (end := parse_checkpoint_name(name)) is not None and end != FIRST)


def limit(cell: Cell, limits: SnapshotLimits) -> None:
    for member in cell.members.values():
        member.limits = limits


async def commit_slowly(cell: Cell, values: range) -> list[bytes]:
    """One by one, so that a snapshot can follow each."""
    written = [b"%d" % value for value in values]
    for value in written:
        await cell.commit([value])
        await trio.sleep(0.1)
    return written


async def test_the_log_behind_snapshots_goes_and_a_start_has_everything(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=3, brokers=1)
    limit(cell, OFTEN)
    await cell.start()
    written = await commit_slowly(cell, range(10))
    for member in cell.members.values():
        kept = snapshots(member)
        assert len(kept) == 2, f"{member.key} keeps one more than it needs"
        assert member.quorum.log_start_offset == kept[0] > 5
        await member.crash()
    await cell.start()
    written += await commit_slowly(cell, range(10, 12))
    assert all(member.records == written for member in cell.members.values())
    nursery.cancel_scope.cancel()


async def test_a_node_that_is_empty_or_far_behind_fetches_a_snapshot(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=3, brokers=2)
    limit(cell, OFTEN)
    late_voter, late_broker, empty_broker = (cell.members[number] for number in (3, 4, 5))
    late_voter.limits = late_broker.limits = NEVER
    await cell.start(1, 2, 3, 4)
    written = await commit_slowly(cell, range(3))
    await late_voter.crash()
    await late_broker.crash()
    written += await commit_slowly(cell, range(3, 10))
    await cell.start(3, 4, 5)
    written += await commit_slowly(cell, range(10, 12))
    for member in (late_voter, late_broker, empty_broker):
        assert member.records == written
        assert member.quorum.log_start_offset > 5
    nursery.cancel_scope.cancel()


async def test_a_damaged_snapshot_is_set_aside_and_the_one_before_it_used(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=1)
    limit(cell, OFTEN)
    await cell.start()
    written = await commit_slowly(cell, range(6))
    member = cell.members[1]
    await member.crash()
    older, newest = snapshots(member)
    (file,) = (member.directory / METADATA_FOLDER).glob(f"{newest:020d}-*.checkpoint")
    content = bytearray(file.read_bytes())
    content[len(content) // 2] ^= 1
    file.write_bytes(content)
    member.limits = NEVER
    await cell.start()
    await cell.elected()
    assert (member.records, snapshots(member)) == (written, [older])
    assert member.log.notes[0].startswith(f"{file.name} is corrupt, and is now {file.name}.damaged")
    nursery.cancel_scope.cancel()


async def test_a_voter_does_not_start_when_every_snapshot_is_damaged_that_its_log_needs(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=1)
    limit(cell, OFTEN)
    await cell.start()
    await commit_slowly(cell, range(6))
    member = cell.members[1]
    await member.crash()
    for file in (member.directory / METADATA_FOLDER).glob("*.checkpoint"):
        if parse_checkpoint_name(file.name) != FIRST:
            file.write_bytes(b"")
    with pytest.raises(Exception) as raised:
        await cell.start()
    assert "no snapshot covers the records before the log's first offset" in repr(raised.value)


async def test_a_start_reads_only_what_follows_the_newest_snapshot(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=1)
    limit(cell, SnapshotLimits(max_bytes=50))
    await cell.start()
    written = await commit_slowly(cell, range(200))
    member = cell.members[1]
    await member.crash()
    await cell.start()
    await cell.elected()
    assert member.records == written
    assert len(member.committed) < 30
    nursery.cancel_scope.cancel()


async def test_a_full_disk_costs_a_snapshot_but_not_the_node(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    cell = Cell(tmp_path, nursery, voters=1)
    limit(cell, OFTEN)
    await cell.start()
    member = cell.members[1]
    begin = SnapshotFiles.begin

    def full(files: SnapshotFiles, end: EpochOffset) -> Any:
        file = begin(files, end)
        return FullFile(file)

    monkeypatch.setattr(SnapshotFiles, "begin", full)
    await commit_slowly(cell, range(3))
    assert (member.is_running, snapshots(member)) == (True, [])
    assert not list(member.directory.rglob("*.part"))
    monkeypatch.setattr(SnapshotFiles, "begin", begin)
    await trio.sleep(61)
    await commit_slowly(cell, range(3, 4))
    assert len(snapshots(member)) == 1
    nursery.cancel_scope.cancel()


async def test_time_alone_makes_a_snapshot_due(
    tmp_path: Path, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=1)
    limit(cell, SnapshotLimits(max_seconds=60))
    await cell.start()
    await cell.commit([b"a"])
    await trio.sleep(50)
    assert snapshots(cell.members[1]) == []
    await trio.sleep(11)
    assert len(snapshots(cell.members[1])) == 1
    await trio.sleep(200)
    assert len(snapshots(cell.members[1])) == 1, "nothing is new"
    nursery.cancel_scope.cancel()
