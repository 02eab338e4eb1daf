"""Records go to the disk a few megabytes at a time."""

from __future__ import annotations

import pytest

from barnabas.protocol.records.batch import parse_batch
from barnabas.protocol.records.builder import build_batch
from barnabas.storage.config import LogConfig
from barnabas.storage.disk import write_back
from barnabas.storage.disk.real_disk import RealDisk
from barnabas.storage.log.recovery import open_log
from barnabas.storage.segments import segment
from tests.support.nodes.appending import append_as_leader


@pytest.fixture
def log(tmp_path):
    disk = RealDisk(tmp_path)
    disk.make_directory("t-0")
    return open_log(disk, "t-0", "t", 0, LogConfig(), clean=True, now_ms=0)


def append(log, size):
    append_as_leader(log, parse_batch(build_batch([(0, None, bytes(size))])), 0, 0)


def test_each_part_is_written_once(log, monkeypatch):
    monkeypatch.setattr(segment, "PORTION", 10_000)
    asked = []
    monkeypatch.setattr(write_back, "_sync_file_range", lambda: lambda *arguments: asked.append(arguments))
    while len(asked) < 3:
        append(log, 3000)
        if (begin_writing := log.active.take_unwritten()) is not None:
            begin_writing()
    starts, sizes = [each[1] for each in asked], [each[2] for each in asked]
    assert starts == [0, sizes[0], sizes[0] + sizes[1]]
    assert all(10_000 <= size < 14_000 for size in sizes)
    assert {each[0] for each in asked} == {log.active.file().fd}


def test_the_system_takes_it(log):
    append(log, 100_000)
    write_back.begin_writing(log.active.file(), 0, log.active.size)
    assert log.active.take_unwritten() is None


def test_other_systems_are_left_alone(log, monkeypatch):
    monkeypatch.setattr("barnabas.system.IS_LINUX", False)
    assert write_back._sync_file_range.__wrapped__() is None
    monkeypatch.setattr(write_back, "_sync_file_range", lambda: None)
    write_back.begin_writing(log.active.file(), 0, 1)
