"""A process that has run out of open files has healthy disks: nothing goes offline, and all goes on once there are some
again.
"""

from __future__ import annotations

import errno
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from barnabas import system
from barnabas.protocol.errors import ErrorCode
from barnabas.storage.disk import real_disk
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.real_disk import RealDisk
from tests.support.nodes.broker_harness import BrokerHarness, batch, fetched, produced


@pytest.fixture
def broker(tmp_path: Path) -> BrokerHarness:
    return BrokerHarness(tmp_path / "data")


class OpenFiles:
    """As the system has them, as long as they are not `exhausted`."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self._open = os.open
        self._is_exhausted = False
        monkeypatch.setattr(real_disk.os, "open", self.open)

    def open(self, path: str, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
        if self._is_exhausted:
            raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
        return self._open(path, flags, mode, dir_fd=dir_fd)

    @contextmanager
    def exhausted(self) -> Iterator[None]:
        self._is_exhausted = True
        yield
        self._is_exhausted = False


@pytest.fixture
def files(monkeypatch: pytest.MonkeyPatch) -> OpenFiles:
    return OpenFiles(monkeypatch)


def test_a_replica_is_made_as_soon_as_there_are_files(broker: BrokerHarness, files: OpenFiles) -> None:
    with files.exhausted():
        broker.create_topic("led")
        broker.create_topic("followed", replicas=(2, 1), leader=2)
        broker.advance(5)
        assert produced(broker.produce(("led", 0, batch(b"a")))).error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    broker.advance(5)
    assert produced(broker.produce(("led", 0, batch(b"a")))).error_code == ErrorCode.NONE
    assert broker.partition("followed").leader_id == 2
    assert not broker.failed_directories


def test_a_replica_that_went_elsewhere_meanwhile_is_not_made(broker: BrokerHarness, files: OpenFiles) -> None:
    with files.exhausted():
        broker.create_topic("t")
        broker.delete_topic("t")
    broker.advance(5)
    assert not broker.manager.partitions_count


def test_a_log_whose_files_were_closed(broker: BrokerHarness, files: OpenFiles) -> None:
    broker.create_topic()
    broker.produce(("t", 0, batch(b"a")))
    broker.partition().log.release()
    with files.exhausted():
        assert produced(broker.produce(("t", 0, batch(b"b")))).error_code == ErrorCode.KAFKA_STORAGE_ERROR
        assert fetched(broker.fetch(("t", 0, 0)))[0].error_code == ErrorCode.KAFKA_STORAGE_ERROR
    assert produced(broker.produce(("t", 0, batch(b"b")))).base_offset == 1
    assert fetched(broker.fetch(("t", 0, 0)))[0].high_watermark == 2
    assert not broker.failed_directories


def test_a_flush_is_made_up_for(broker: BrokerHarness, files: OpenFiles) -> None:
    """The files of the log are open, but not those of its indexes."""
    broker.create_topic(flush_messages="1")
    with files.exhausted():
        waiting = broker.produce(("t", 0, batch(b"a")))
        broker.advance(0.9)
        assert waiting.waits
        assert broker.partition().log.recovery_point == 0
    broker.advance(5)
    assert broker.partition().log.recovery_point == 1
    assert not broker.failed_directories


def test_what_opens_a_file_for_a_moment_has_spares(tmp_path: Path) -> None:
    """In a process of its own, which has really no descriptor left."""
    code = f"""
import os, resource
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.real_disk import RealDisk
disk = RealDisk({str(tmp_path)!r})
disk.write_file("a", b"1")
resource.setrlimit(resource.RLIMIT_NOFILE, (64, 64))
taken = []
try:
    while True:
        taken.append(os.dup(0))
except OSError:
    pass
disk.write_file("a", b"2")
assert bytes(disk.read_file("a")) == b"2"
assert [entry.name for entry in disk.scan()] == ["a"]
disk.make_directory("folder/inside")
disk.remove_tree("folder")
try:
    disk.open("a")
except StorageError as error:
    assert error.is_shortage, error
else:
    raise AssertionError("a file that stays open takes no spare")
print("done")
"""
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, timeout=300, check=False)
    assert done.stdout == "done\n", done.stderr


def test_a_sync_that_fails_for_want_of_memory_is_no_shortage(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """What was to be written may be gone, so the disk's content is in doubt."""

    def fail(_: int) -> None:
        raise OSError(errno.ENOMEM, os.strerror(errno.ENOMEM))

    file = RealDisk(tmp_path).open("a", create=True)
    monkeypatch.setattr(system, "sync_data", fail)
    with pytest.raises(StorageError) as raised:
        file.fdatasync()
    assert not raised.value.is_shortage
