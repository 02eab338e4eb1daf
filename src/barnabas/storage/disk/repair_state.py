"""The file `repair-state` of a log directory: what repairs, the scrubber and retention must remember.

It is one line of JSON with a checksum. Earlier releases and Apache Kafka ignore it.
"""

from __future__ import annotations

from typing import Final

import msgspec

from barnabas.storage.disk.checkpoint import CorruptCheckpoint, verified, with_checksum
from barnabas.storage.disk.disk import Disk, StorageError

REPAIR_STATE: Final = "repair-state"


class PartitionEntry(msgspec.Struct, frozen=True):
    topic_id: bytes
    partition: int

    @property
    def key(self) -> tuple[bytes, int]:
        return self.topic_id, self.partition


class Loss(PartitionEntry, frozen=True):
    """Offsets whose records are gone for good, until somebody acknowledges that."""

    start: int
    end: int
    is_exact: bool
    """If not, later records may be lost too. With `start == end`, the whole loss is only a possible one."""
    time_ms: int


class LostEnd(PartitionEntry, frozen=True):
    """A log ends at `end`, and had `reached` more. Unless that `is_exact`, it may have had even more.

    That is a loss only if it goes on to lead.
    """

    end: int
    reached: int
    is_exact: bool
    was_durable: bool
    """Whether it has lost more than a power cut can take."""
    awaits_disk: bool = False
    """Its log directory is no longer listed, and no new one has taken its place."""


class Quarantined(PartitionEntry, frozen=True):
    """A corrupt file or folder, until its records are replaced or their loss is acknowledged."""

    path: str

    def remove_from(self, disk: Disk) -> None:
        """Durably, or a power cut could bring it back without its entry."""
        folder = self.path.rpartition("/")[0]
        (disk.remove if folder else disk.remove_tree)(self.path)
        try:
            disk.fsync_directory(folder)
        except StorageError:
            if disk.exists(folder):  # its replica may be deleted at any moment
                raise


class Scrub(msgspec.Struct, frozen=True):
    began_ms: int = 0
    next: tuple[str, int, int] | None = None
    """The topic, partition and offset at which an unfinished pass goes on."""


class _Stored(msgspec.Struct):
    losses: list[Loss] = []
    lost_ends: list[LostEnd] = []
    aside: list[Quarantined] = []
    scrub: Scrub = Scrub()
    expiry_time_ms: int = 0
    boot_id: str = ""
    was_caching: bool = True


class RepairState:
    """The file's content. Raises CorruptCheckpoint.

    The event loop changes the fields, and `broker/log_dirs/journal.py` writes the whole file when it differs from
    `saved`. So a change is durable only after the journal's next save.
    """

    def __init__(self, data: bytes | None = None) -> None:
        try:
            stored = _Stored() if data is None else msgspec.json.decode(verified(data), type=_Stored)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise CorruptCheckpoint(str(error)) from None
        self.losses = {(each.key, each.start): each for each in stored.losses}
        """By partition and first lost offset. An entry stays until an operator acknowledges it."""
        self.lost_ends = {each.key: each for each in stored.lost_ends}
        """At most one for each partition. It goes when the replica is in sync again, or has led and reported the loss.
        """
        self.quarantined = stored.aside
        """Files and folders that a repair has kept. The journal deletes each one once nobody can need it."""
        self.scrub = stored.scrub
        self.expiry_time_ms = stored.expiry_time_ms
        """The last time that retention trusted, or 0."""
        self.boot_id = stored.boot_id
        """That of the host when the logs were last opened. Empty if it is unknown."""
        self.was_caching = stored.was_caching
        """Whether the node's own settings then made write caching the default. Earlier releases always cached."""
        self.saved = self.to_file()
        """What the disk has."""

    def to_file(self) -> bytes:
        losses, lost_ends = list(self.losses.values()), list(self.lost_ends.values())
        stored = _Stored(
            losses, lost_ends, self.quarantined, self.scrub, self.expiry_time_ms, self.boot_id, self.was_caching
        )
        return with_checksum(msgspec.json.encode(stored))
