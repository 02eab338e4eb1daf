"""The backup file, and how it is restored into a controller's directory.

It is a tar file with one snapshot of the metadata, under its usual name, and the cluster's id. All controllers are
restored from the same file, so their logs begin after the same snapshot. The restore marks that snapshot, so that
all brokers look for the best log of each partition (`broker/replicas/restored_metadata.py`).
"""

from __future__ import annotations

import io
import os
import tarfile
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import IO, Final

import msgspec

from barnabas import system
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE, MetadataImage
from barnabas.metadata.mirrors import MirrorsImage
from barnabas.metadata.records import MetadataRecord, MetadataRecordError, PartitionRecord, decode_record, encode_record
from barnabas.operations.errors import InvalidInput, OperationError
from barnabas.operations.metadata_backup.files import FOLDER, MetadataFiles
from barnabas.operations.wording import listed
from barnabas.protocol.errors import RemoteProtocolError
from barnabas.raft.checkpoint import (
    FIRST,
    CorruptCheckpoint,
    checkpoint_name,
    decode_checkpoint,
    encode_checkpoint,
    parse_checkpoint_name,
)
from barnabas.raft.log_view import EpochOffset
from barnabas.raft.voters import VoterSet
from barnabas.server.quorum.metadata_log import COMMITTED, RESTORED_FOLDER
from barnabas.storage.disk.checkpoint import META_PROPERTIES, MetaProperties
from barnabas.storage.disk.checkpoint import CorruptCheckpoint as CorruptFile
from barnabas.storage.disk.log_directory import LOCK_FILE
from barnabas.storage.disk.real_disk import RealDisk

_CLUSTER: Final = "cluster.id"


@dataclass(frozen=True, slots=True)
class Backup:
    """A cluster's metadata at one moment. `snapshot` ends at `end`. It holds users' keys, so `repr` leaves it out."""

    cluster_id: str
    end: EpochOffset
    snapshot: bytes = field(repr=False)
    voters: VoterSet
    image: MetadataImage = field(repr=False)

    @classmethod
    def take(cls, directory: Path | str) -> Backup:
        """The metadata in a node's log directory, even while it runs. OperationError if it is absent or corrupt."""
        directory = Path(directory)
        owner = owner_of(directory)
        files = MetadataFiles.find(directory)
        if owner is None:
            raise InvalidInput(f"{directory} has no {META_PROPERTIES}; name the directory of log.dirs with {FOLDER}")
        try:
            facts, image = files.log_facts(), files.image()
        except MetadataRecordError as error:
            raise OperationError(f"the metadata in {directory} is corrupt: {error}") from None
        if facts.voters is None:
            raise InvalidInput(f"{directory} does not say who the controllers are; name the directory of a controller")
        end = EpochOffset(image.epoch, image.offset + 1)
        image = replace(
            image, log_epochs=image.log_epochs.then(facts.epochs, end.offset), mirrors=_paused(image.mirrors)
        )
        snapshot = encode_checkpoint(facts.voters, map(encode_record, image.records()), facts.timestamp_ms, end.epoch)
        return cls(owner.cluster_id, end, snapshot, facts.voters, image)

    @classmethod
    def read(cls, file: Path | str) -> Backup:
        """The content of a file that `write` made. Raises OperationError for any other file."""
        with open(file, "rb") as stream:
            return cls.decode(stream, str(file))

    @classmethod
    def decode(cls, stream: IO[bytes], name: str) -> Backup:
        """The backup in a stream of what `encode` returned. Raises OperationError, which has the `name`."""
        try:
            with tarfile.open(fileobj=stream) as members:
                content = {member.name: _content(members, member) for member in members.getmembers()}
            [(end, snapshot)] = [(end, data) for each, data in content.items() if (end := parse_checkpoint_name(each))]
            checkpoint = decode_checkpoint(snapshot)
            delta = MetadataDelta(EMPTY_IMAGE)
            for record in checkpoint.records:
                delta.replay(decode_record(record))
            if checkpoint.voters is None:
                raise ValueError("it names no controllers")
            image = delta.apply(end.offset - 1, end.epoch)
            return cls(content[_CLUSTER].decode().strip(), end, snapshot, checkpoint.voters, image)
        except (tarfile.TarError, CorruptCheckpoint, RemoteProtocolError, KeyError, ValueError) as error:
            raise OperationError(f"{name} is not a whole backup of barnabas metadata backup: {error}") from None

    def encode(self) -> bytes:
        """The content of the backup file."""
        target = io.BytesIO()
        with tarfile.open(fileobj=target, mode="w") as members:
            for name, data in ((_CLUSTER, f"{self.cluster_id}\n".encode()), (checkpoint_name(self.end), self.snapshot)):
                member = tarfile.TarInfo(name)
                member.size, member.mode = len(data), 0o600
                members.addfile(member, io.BytesIO(data))
        return target.getvalue()

    def write(self, file: Path | str) -> None:
        """Replace the file when everything is on disk. Only its owner may read it, because it may contain passwords."""
        file = Path(file)
        part = file.with_name(f"{file.name}.part")
        part.unlink(missing_ok=True)
        with open(os.open(part, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600), "wb") as target:
            target.write(self.encode())
            target.flush()
            system.sync_file(target.fileno())
        part.replace(file)
        system.sync_folder(file.absolute().parent)

    def restore(self, directory: Path, node_id: int, *, is_broker: bool) -> Path | None:
        """Restore this metadata to a stopped controller. Returns the folder with its previous metadata, if it had any.

        After a crash, the same call resumes the restore. Until then the controller may refuse to start.
        """
        voter = self.voters.get(node_id)
        if voter is None:
            raise OperationError(f"node {node_id} was no controller when the backup was taken")
        directory.mkdir(parents=True, exist_ok=True)
        disk = RealDisk(str(directory))
        with closing(disk.lock(LOCK_FILE)):
            _claim(disk, MetaProperties(self.cluster_id, node_id, voter.key.directory_id), is_broker=is_broker)
            disk.make_directory(RESTORED_FOLDER)
            for left in (directory / RESTORED_FOLDER).iterdir():
                if left.name != COMMITTED or (directory / FOLDER).exists():
                    left.unlink()
            for name, data in (
                (checkpoint_name(FIRST), encode_checkpoint(self.voters, (), 0)),
                (checkpoint_name(self.end), self._marked_snapshot()),
                (f"{self.end.offset:020d}.log", b""),  # without a segment, the node would warn of lost records
            ):
                disk.write_file(f"{RESTORED_FOLDER}/{name}", data)
            if note := disk.read_file(f"{FOLDER}/{COMMITTED}"):  # of the broker in the same node
                disk.write_file(f"{RESTORED_FOLDER}/{COMMITTED}", note)
            before = None
            if (directory / FOLDER).exists():
                before = next(name for name in _names_for_the_old() if not (directory / name).exists())
                disk.rename(FOLDER, before)
            disk.rename(RESTORED_FOLDER, FOLDER)
            disk.fsync_directory()
        return None if before is None else directory / before

    def _marked_snapshot(self) -> bytes:
        checkpoint = decode_checkpoint(self.snapshot)
        epoch = max((each.leader_epoch for topic in self.image.topics for each in topic), default=0)
        marked = replace(self.image, restored_end=self.end.offset, restored_epoch=epoch)
        records = (encode_record(_not_blank(record)) for record in marked.records())
        return encode_checkpoint(self.voters, records, checkpoint.last_timestamp_ms, self.end.epoch)


def _not_blank(record: MetadataRecord) -> MetadataRecord:
    """A partition may get its first records after the backup."""
    return msgspec.structs.replace(record, blank=False) if isinstance(record, PartitionRecord) else record


def _paused(mirrors: MirrorsImage) -> MirrorsImage:
    """A topic may be promoted after the backup. A restored link must not add the source's records to its own."""
    for link in mirrors.links.values():
        mirrors = mirrors.changed_by(msgspec.structs.replace(link, paused=True))
    return mirrors


def losses(backup: MetadataImage, now: MetadataImage) -> Iterator[str]:
    """The changes that a restore would undo, as lines for people."""
    then, present = ({topic.id: topic.name for topic in image.topics} for image in (backup, now))
    created = sorted(name for topic_id, name in present.items() if topic_id not in then)
    deleted = sorted(name for topic_id, name in then.items() if topic_id not in present)
    if created:
        yield f"topics created since, whose records are quarantined: {listed(created, most=10)}"
    if deleted:
        yield f"topics deleted since, which come back without records: {listed(deleted, most=10)}"
    copies = {id_ for id_ in then.keys() & present.keys() if backup.mirrors.is_read_only(id_)}
    if promoted := sorted(present[id_] for id_ in copies if not now.mirrors.is_read_only(id_)):
        yield f"mirrored topics that become read-only again, until `barnabas mirror failover`: {listed(promoted)}"
    if adopted := sorted(then[id_] for id_ in then.keys() - copies if now.mirrors.is_read_only(id_)):
        yield f"topics that are no longer copies, and become writable: {listed(adopted, most=10)}"
    if backup.mirrors.links:
        yield f"mirror links that are paused, until `barnabas mirror resume`: {listed(sorted(backup.mirrors.links))}"
    changed = [
        name
        for name, part in (
            ("settings", "configs"),
            ("users and delegation tokens", "users"),
            ("ACLs", "acls"),
            ("quotas", "quotas"),
            ("feature levels", "features"),
        )
        if [*getattr(backup, part).records()] != [*getattr(now, part).records()]
    ]
    if backup.mirrors.links != _paused(now.mirrors).links:
        changed.append("mirror links")
    if changed:
        yield f"changes since the backup that are undone: {', '.join(changed)}"


def owner_of(directory: Path) -> MetaProperties | None:
    """The node and the cluster that a log directory belongs to. None if it is not formatted."""
    try:
        return MetaProperties.from_file((directory / META_PROPERTIES).read_bytes())
    except FileNotFoundError:
        return None
    except CorruptFile as error:
        raise OperationError(f"{directory / META_PROPERTIES} is corrupt: {error}") from None


def _claim(disk: RealDisk, wanted: MetaProperties, *, is_broker: bool) -> None:
    """Check that the directory belongs to this controller. A new one is formatted."""
    found = owner_of(Path(disk.directory))
    if found == wanted:
        return
    if found is not None:
        raise OperationError(
            f"{disk.directory} belongs to node {found.node_id} of cluster {found.cluster_id}, or has another directory "
            "id than this controller had when the backup was taken; for a new disk, name an empty directory"
        )
    if is_broker:
        raise OperationError(
            f"{disk.directory} is not formatted. This node is a broker too: under its old id, an empty disk would pass "
            "for one that has all records. Restore the other controllers, and let this one join them"
        )
    disk.write_file(META_PROPERTIES, wanted.to_file())


def _names_for_the_old() -> Iterator[str]:
    """A broker ignores folders of these names."""
    yield f"{FOLDER}.before-restore"
    for number in range(2, 1000):
        yield f"{FOLDER}.before-restore.{number}"


def _content(members: tarfile.TarFile, member: tarfile.TarInfo) -> bytes:
    file = members.extractfile(member)
    if file is None:
        raise ValueError(f"{member.name} is not a file")
    return file.read()
