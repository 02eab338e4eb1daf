"""The one module that knows how systems differ."""

from __future__ import annotations

import errno
import fcntl
import os
import re
from pathlib import Path

import pytest

from barnabas import system

DIRECT_USE = re.compile(
    r"(import|from) (fcntl|resource|termios|tty|pwd|grp|msvcrt)( import|$)|sys\.platform|pthread_sigmask"
    r"|\bos\.(name|fsync|fdatasync|sync|sysconf|posix_f\w+|sched_\w+|memfd_create|register_at_fork)\b",
    re.MULTILINE,
)


def test_no_other_module_uses_what_differs():
    folders = os.walk(Path(system.__file__).parent, followlinks=True)
    files = [Path(folder, name) for folder, _, names in folders for name in names if name.endswith(".py")]
    assert [str(file) for file in files if DIRECT_USE.search(file.read_text("utf-8"))] == [system.__file__]


@pytest.fixture
def syncs_of_macos(monkeypatch):
    syncs: list[tuple[str, str | None]] = []
    monkeypatch.setattr(system, "IS_LINUX", False)
    monkeypatch.setattr(system, "IS_MACOS", True)
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", lambda fd, command: syncs.append(("full", system.path_of(fd))))
    monkeypatch.setattr(os, "fsync", lambda fd: syncs.append(("plain", system.path_of(fd))))
    return syncs


def test_only_a_file_system_without_full_syncs_gets_a_plain_one(syncs_of_macos, monkeypatch, tmp_path):
    codes = [errno.EIO, errno.ENOTSUP]

    def fail(fd, command):
        raise OSError(codes.pop(0), "refused")

    monkeypatch.setattr(fcntl, "fcntl", fail)
    with pytest.raises(OSError, match="refused"):
        system.sync_folder(tmp_path)
    system.sync_folder(tmp_path)
    assert syncs_of_macos == [("plain", str(tmp_path))]


def test_a_tree_takes_one_full_sync_at_the_end(syncs_of_macos, tmp_path):
    (tmp_path / "t-0").mkdir()
    (tmp_path / "t-0/0.log").touch()
    system.sync_tree(str(tmp_path))
    plain = [("plain", str(tmp_path / name)) for name in ("", "t-0/0.log", "t-0")]
    assert syncs_of_macos == [*plain, ("full", str(tmp_path))]


def test_a_secret_on_disk_is_private_and_is_removed(monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    with system.secret_file("key\n") as name:
        assert (Path(name).read_bytes(), Path(name).parent.stat().st_mode & 0o77) == (b"key\n", 0)
    assert not Path(name).parent.exists()
