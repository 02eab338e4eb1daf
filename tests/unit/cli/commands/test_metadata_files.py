"""`barnabas metadata dump|show|backup|restore`: a node's log and snapshots, whole and damaged."""

from __future__ import annotations

import dataclasses
import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from barnabas.metadata.log_epochs import LogEpochs
from barnabas.metadata.records import ConfigRecord, MetadataRecord, encode_record
from barnabas.operations.errors import OperationError
from barnabas.operations.metadata_backup.archive import Backup, losses
from barnabas.operations.metadata_backup.files import MetadataFiles
from barnabas.protocol.records.builder import build_batch
from barnabas.raft.checkpoint import FIRST, checkpoint_name, encode_checkpoint
from barnabas.raft.log_view import EpochOffset
from barnabas.raft.voters import ReplicaKey, Voter, VoterEndpoint, VoterSet
from barnabas.runtime.failure import NodeFailure
from barnabas.server.quorum.metadata_log import MetadataLog
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.checkpoint import MetaProperties
from barnabas.storage.disk.real_disk import RealDisk
from tests.support.cli.command_harness import Run
from tests.support.nodes.metadata_images import broker, topic

FOLDER = "__cluster_metadata-0"
CONFIG = ConfigRecord(resource_type=2, resource_name="orders", name="retention.ms", value="5")


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    """A log directory with a snapshot of offsets 0 to 3, and a log that begins at 2."""
    folder = tmp_path / FOLDER
    folder.mkdir()
    before: list[MetadataRecord] = [broker(1), *topic("orders", 1)]
    snapshot = encode_checkpoint(VoterSet(), map(encode_record, before), 7, 3)
    (folder / checkpoint_name(EpochOffset(3, 4))).write_bytes(snapshot)
    batches = [(2, before[-2:]), (4, [CONFIG])]
    log = b"".join(
        build_batch([(0, None, encode_record(record)) for record in records], base_offset=offset, leader_epoch=3)
        for offset, records in batches
    )
    (folder / "00000000000000000002.log").write_bytes(log)
    return tmp_path


def test_the_records_of_the_snapshot_come_before_those_behind_it(run: Run, directory: Path) -> None:
    result = run("metadata", "dump", str(directory), "--json")
    found = [json.loads(line) for line in result.out.splitlines()]
    assert [(each["offset"], each["type"]) for each in found] == [
        (None, "RegisterBroker"),
        (None, "Topic"),
        (None, "Partition"),
        (4, "Config"),
    ]
    text = run("metadata", "dump", str(directory)).out
    assert f"{FOLDER}/00000000000000000004-0000000003.checkpoint:\n  RegisterBroker {{" in text
    assert "\n  4 Config {" in text


def test_the_state_is_shown_as_a_whole_and_in_part(run: Run, directory: Path) -> None:
    whole = json.loads(run("metadata", "show", str(directory), "--json").out)
    assert (whole["offset"], whole["epoch"], list(whole["brokers"]), list(whole["topics"])) == (4, 3, ["1"], ["orders"])
    assert whole["topics"]["orders"]["configs"] == {"retention.ms": "5"}
    part = run("metadata", "show", str(directory), "topics/orders/partitions/0", "--json")
    assert json.loads(part.out) == whole["topics"]["orders"]["partitions"]["0"]
    assert "topics:\n  orders:\n" in run("metadata", "show", str(directory / FOLDER)).out
    assert "leader: 1\n" in run("metadata", "show", str(directory), "topics/orders/partitions/0").out
    assert "there is no 'gone'" in run("metadata", "show", str(directory), "topics/gone").err


def test_a_single_snapshot_is_enough(run: Run, directory: Path) -> None:
    [snapshot] = (directory / FOLDER).glob("*.checkpoint")
    assert json.loads(run("metadata", "show", str(snapshot), "--json").out)["offset"] == 3


def test_damage_is_named_and_the_rest_is_shown(run: Run, directory: Path) -> None:
    (directory / FOLDER / checkpoint_name(EpochOffset(3, 5))).write_bytes(b"x")
    result = run("metadata", "show", str(directory))
    assert (result.code, "orders:" in result.out) == (1, True)
    assert "00000000000000000005-0000000003.checkpoint" in result.err


def test_other_files_and_directories_are_refused(run: Run, tmp_path: Path) -> None:
    (tmp_path / "x").write_bytes(b"")
    assert "has no metadata log" in run("metadata", "dump", str(tmp_path)).err
    assert "neither a snapshot" in run("metadata", "show", str(tmp_path / "x")).err


@pytest.fixture
def controller(directory: Path) -> Path:
    """The same directory as that of controller 1, with a properties file beside it."""
    voters = VoterSet((Voter(ReplicaKey(1, bytes(15) + b"\x07"), (VoterEndpoint("CONTROLLER", "127.0.0.1", 9),)),))
    (directory / FOLDER / checkpoint_name(FIRST)).write_bytes(encode_checkpoint(voters, (), 0))
    (directory / "meta.properties").write_bytes(MetaProperties("one", 1, bytes(15) + b"\x07").to_file())
    return directory


def test_a_backup_of_a_record_that_cannot_be_read_is_refused(run: Run, controller: Path, tmp_path: Path) -> None:
    with (controller / FOLDER / "00000000000000000002.log").open("ab") as log:
        log.write(build_batch([(0, None, b"\xc1")], base_offset=5, leader_epoch=3))
    result = run("metadata", "backup", str(controller), str(tmp_path / "backup.tar"))
    assert (result.code, "is corrupt" in result.err) == (1, True)
    assert not (tmp_path / "backup.tar").exists()


def test_a_backup_brings_back_what_has_changed_since(controller: Path, tmp_path: Path) -> None:
    file = tmp_path / "backup.tar"
    Backup.take(controller).write(file)
    assert file.stat().st_mode & 0o077 == 0
    backup = Backup.read(file)
    before = MetadataFiles.find(controller).image()
    assert [*backup.image.records()] == [*dataclasses.replace(before, log_epochs=LogEpochs((3,), (2,))).records()]

    changes = [replace(CONFIG, value="6"), *topic("new", 1)]
    later = build_batch([(0, None, encode_record(record)) for record in changes], base_offset=5, leader_epoch=3)
    with (controller / FOLDER / "00000000000000000002.log").open("ab") as log:
        log.write(later)
    assert [*losses(backup.image, MetadataFiles.find(controller).image())] == [
        "topics created since, whose records are quarantined: new",
        "changes since the backup that are undone: settings",
    ]
    aside = backup.restore(controller, 1, is_broker=True)
    assert aside == controller / f"{FOLDER}.before-restore"
    marked = dataclasses.replace(backup.image, restored_end=5)
    assert [*MetadataFiles.find(controller).image().records()] == [*marked.records()]
    assert backup.restore(controller, 1, is_broker=True) == controller / f"{FOLDER}.before-restore.2"


def test_after_half_a_restore_a_controller_does_not_start_without_metadata(
    controller: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    backup, rename = Backup.take(controller), RealDisk.rename
    note = controller / FOLDER / "committed-checkpoint"
    note.write_text("0\n1\n1 9\n")

    def die_at_the_second(disk: RealDisk, source: str, target: str) -> None:
        if target == FOLDER:
            raise KeyboardInterrupt
        rename(disk, source, target)

    with monkeypatch.context() as patched:
        patched.setattr(RealDisk, "rename", die_at_the_second)
        with pytest.raises(KeyboardInterrupt):
            backup.restore(controller, 1, is_broker=False)
    with pytest.raises(NodeFailure, match=r"did not end, .* run it again"):
        MetadataLog.open(RealDisk(str(controller)), LogConfig(), 0)
    assert not (controller / FOLDER).exists()
    assert backup.restore(controller, 1, is_broker=False) is None
    assert note.read_text() == "0\n1\n1 9\n"
    restored = MetadataLog.open(RealDisk(str(controller)), LogConfig(), 0)
    assert (restored.end_offset, restored.notes) == (backup.end.offset, [])


def test_a_restore_takes_no_directory_for_another(controller: Path, tmp_path: Path) -> None:
    backup = Backup.take(controller)
    backup.restore(tmp_path / "new-disk", 1, is_broker=False)
    assert (tmp_path / "new-disk" / "meta.properties").read_bytes() == (controller / "meta.properties").read_bytes()
    with pytest.raises(OperationError, match="an empty disk would pass"):
        backup.restore(tmp_path / "of-a-broker", 1, is_broker=True)
    with pytest.raises(OperationError, match="node 2 was no controller"):
        backup.restore(controller, 2, is_broker=False)
    (controller / "meta.properties").write_bytes(MetaProperties("another", 1, bytes(15) + b"\x07").to_file())
    with pytest.raises(OperationError, match="belongs to node 1 of cluster another"):
        backup.restore(controller, 1, is_broker=False)


def test_a_file_that_is_no_whole_backup_is_refused(controller: Path, tmp_path: Path) -> None:
    file = tmp_path / "backup.tar"
    Backup.take(controller).write(file)
    whole = file.read_bytes()
    for damaged in (b"", b"text", whole[:1500], whole.replace(b"orders", b"0rders")):
        file.write_bytes(damaged)
        with pytest.raises(OperationError, match="is not a whole backup"):
            Backup.read(file)
