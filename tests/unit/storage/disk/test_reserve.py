"""A node's directory keeps a little space for the writes that free a full disk."""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.real_disk import NodeDisk, RealDisk


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[NodeDisk]:
    found = NodeDisk(tmp_path)
    for folder in ("t-0", "__cluster_metadata-0"):
        found.make_directory(folder)
    lock = found.lock(".lock")
    yield found
    lock.close()
    found.remove(".lock")


def reserved(disk: RealDisk) -> int:
    return Path(disk.directory, ".lock").stat().st_size


def fill(disk: RealDisk, monkeypatch: pytest.MonkeyPatch, call: str, *, for_good: bool = False) -> None:
    """No space is free, and this call of `os` fails until the reserve is given up."""
    real = getattr(os, call)

    def full(*args, **kwargs):
        if for_good or reserved(disk):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return real(*args, **kwargs)

    monkeypatch.setattr(os, call, full)
    monkeypatch.setattr(os, "fstatvfs", lambda _: os.statvfs_result((4096, 4096, 10_000, 0, 0, 0, 0, 0, 0, 255)))


def append(path: str) -> Callable[[RealDisk], None]:
    return lambda disk: disk.open(path, create=True).pwritev([b"a", b"b"], 0)


@pytest.mark.parametrize(
    ("call", "write", "path", "content"),
    [
        ("open", lambda disk: disk.write_file("checkpoint", b"ab"), "checkpoint", b"ab"),
        ("open", lambda disk: disk.open("t-0/7.log", create=True), "t-0/7.log", b""),
        ("pwritev", append("t-0/0.index"), "t-0/0.index", b"ab"),
        ("pwritev", append("__cluster_metadata-0/0.log"), "__cluster_metadata-0/0.log", b"ab"),
    ],
)
def test_small_writes_succeed_on_a_full_disk(disk, monkeypatch, call, write, path, content) -> None:
    assert reserved(disk)
    fill(disk, monkeypatch, call)
    write(disk)
    assert (disk.read_file(path), reserved(disk)) == (content, 0)


@pytest.mark.parametrize("path", ["t-0/0.log", "t-0/0.log.cleaned"])
def test_records_do_not_get_the_reserve(disk, monkeypatch, path) -> None:
    fill(disk, monkeypatch, "pwritev")
    with pytest.raises(StorageError, match="No space"):
        append(path)(disk)
    assert reserved(disk)


def test_a_write_fails_if_the_reserve_is_not_enough(disk, monkeypatch) -> None:
    with monkeypatch.context() as patch:
        fill(disk, patch, "rename", for_good=True)
        with pytest.raises(StorageError, match="No space"):
            disk.write_file("checkpoint", b"")


def test_the_reserve_returns_when_there_is_room(disk, monkeypatch) -> None:
    with monkeypatch.context() as patch:
        fill(disk, patch, "rename")
        disk.write_file("checkpoint", b"1")
    assert not reserved(disk)
    disk.write_file("checkpoint", b"2")
    assert reserved(disk)


def test_a_node_that_starts_on_a_full_disk_has_the_reserve_of_its_last_process(tmp_path, monkeypatch) -> None:
    disk = NodeDisk(tmp_path)
    disk.lock(".lock").close()
    assert reserved(disk)
    fill(disk, monkeypatch, "rename")
    lock = disk.lock(".lock")
    disk.write_file("checkpoint", b"1")
    lock.close()
    assert disk.read_file("checkpoint") == b"1"
