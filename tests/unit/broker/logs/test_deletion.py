"""Old logs are deleted one after another, and others may use the threads meanwhile."""

from __future__ import annotations

import pytest

from barnabas.broker.logs.deletion import Removals
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.real_disk import RealDisk
from barnabas.storage.log.blocking_work import Removal


class Background:
    """Keeps the work until the test has it done."""

    def __init__(self):
        self.held = []

    def in_thread(self, work, then, failed):
        self.held.append((work, then, failed))

    def do_next(self):
        work, then, failed = self.held.pop(0)
        try:
            work()
        except StorageError as error:
            failed(error)
        else:
            then()


@pytest.fixture
def disks(tmp_path):
    for disk in "ab":
        for folder in "123":
            (tmp_path / disk / folder).mkdir(parents=True)
    return RealDisk(tmp_path / "a"), RealDisk(tmp_path / "b")


def test_each_disk_has_one_removal_at_a_time(disks, tmp_path):
    background = Background()
    removals = Removals(background, pytest.fail)
    for disk in disks:
        removals.add(Removal(disk))
        for folder in "123":
            removals.add(Removal(disk, folders=[folder]))
    most = 0
    while background.held:
        most = max(most, len(background.held))
        background.do_next()
    assert most == 2
    assert not [*tmp_path.glob("*/*")]


def test_one_that_fails_does_not_hold_up_the_next(disks, tmp_path, monkeypatch):
    background, failures = Background(), []
    removals = Removals(background, failures.append)
    remove_tree = RealDisk.remove_tree

    def fail_once(disk, path):
        if path == "1":
            raise StorageError(disk.directory, path, OSError(5, "Input/output error"))
        remove_tree(disk, path)

    monkeypatch.setattr(RealDisk, "remove_tree", fail_once)
    for folder in "123":
        removals.add(Removal(disks[0], folders=[folder]))
    while background.held:
        background.do_next()
    assert [error.path for error in failures] == ["1"]
    assert [path.name for path in (tmp_path / "a").iterdir()] == ["1"]
