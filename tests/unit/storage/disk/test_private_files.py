"""Only the node's user can read the metadata log, its snapshots and their copies."""

from __future__ import annotations

from barnabas.server.quorum.metadata_log import METADATA_FOLDER, MetadataLog
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.real_disk import RealDisk


def open_to_others(directory):
    return {str(path.relative_to(directory)) for path in directory.rglob("*") if path.stat().st_mode & 0o077}


def test_new_files(tmp_path):
    disk = RealDisk(tmp_path)
    log = MetadataLog.open(disk, LogConfig(), 0)
    disk.write_file(f"{METADATA_FOLDER}/a.checkpoint", b"a")
    log.close(0)
    assert len([*tmp_path.rglob("*")]) > 3
    assert open_to_others(tmp_path) == set()


def test_files_of_an_older_release(tmp_path):
    MetadataLog.open(RealDisk(tmp_path), LogConfig(), 0).close(0)
    for folder in (f"{METADATA_FOLDER}.before-restore", "orders-0"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "a.log").touch()
    for path in tmp_path.rglob("*"):
        path.chmod(0o755 if path.is_dir() else 0o644)
    MetadataLog.open(RealDisk(tmp_path), LogConfig(), 0).close(0)
    assert open_to_others(tmp_path) == {"orders-0", "orders-0/a.log"}
