"""Keeps disks from filling up: writes that can wait are held back while a log directory is low on space.

A full disk would take its directory offline, with everything in it. So the broker keeps `barnabas.log.min.free.bytes`
free:

- below that, clients' records are refused, before anything is written;
- below half of it, replicas stop copying their leaders, and coordinators and the cleaner stop writing;
- the rest is for the metadata log, for checkpoints, and for anything that frees space.

A replica that is moved to the disk stops sooner, at one and a half times the limit, so that it leaves room for the
records of the partitions that are already there.

A directory that falls below the limit counts as full until it is back at one and a half times the limit. The broker
reports this to the controller, which lets other replicas take over (`metadata/full_replicas.py`).

Reads, deletions and retention always continue. Clients get NOT_ENOUGH_REPLICAS, with the directory in the message.
Among the errors that mean nothing was written, it is the one that every client retries. (Sarama gives up after
KAFKA_STORAGE_ERROR.)
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Final, TypeVar

from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.runtime.logging import get_logger
from barnabas.storage.config import MAX_LONG
from barnabas.storage.disk.disk import StorageError

if TYPE_CHECKING:
    from barnabas.storage.disk.disk import Disk
    from barnabas.storage.disk.log_directory import LogDirectory

log = get_logger(__name__)

MAX_KEPT_FREE: Final = 1 << 30
SHARE_KEPT_FREE: Final = 0.05
_MEASURE_SECONDS: Final = 1.0
_NEIGHBOURS: Final = 128
"""A broker uses only its share of a measurement, because the host's other brokers may write to the same disk."""
_STALLED_SECONDS: Final = 5.0
"""For this long after a copy did not fit, the disk counts as having no room for copies."""

T = TypeVar("T")


def roomiest(rooms: Mapping[T, float], share: float) -> list[T]:
    """The disks that have at least this share of the most room. They are equally good choices."""
    most = max(rooms.values())
    return [disk for disk, room in rooms.items() if room >= most * share]


@compiled
class Room:
    """The free space on one disk, as last measured. No I/O; sizes are in bytes, times in seconds."""

    __slots__ = ("_ample", "_configured", "_measure_at", "_measure_below", "free", "kept_free")

    def __init__(self, configured: int | None) -> None:
        """`configured`: the bytes to keep free. None means 1 GiB, or 5 % of a small disk."""
        self._configured: Final = configured
        self._measure_at = 0.0
        self._measure_below = self._ample = 0
        """Below `_measure_below` the disk is measured again. Above `_ample` any writer may write at once."""
        self.free = 0
        """The last measurement, less what was written since."""
        self.kept_free = 0

    def must_measure(self, size: int, now: float, *, by_client: bool) -> bool:
        """Whether to ask the disk again: the last measurement is old, or says that this much does not fit."""
        return now >= self._measure_at or self.free < self._measure_below or not self.fits(size, by_client=by_client)

    @compiled
    def take(self, size: int, now: float) -> bool:
        """Count this much as written, if any writer may write it without asking the disk. Returns whether it may."""
        free = self.free - size
        if free < self._ample or now >= self._measure_at:
            return False
        self.free = free
        return True

    def seen(self, total: int, free: int, now: float) -> None:
        """Record a new measurement of the disk."""
        total, free = min(total, MAX_LONG), min(free, MAX_LONG)  # some file systems claim to have no limit
        self.free = free
        self.kept_free = (
            min(MAX_KEPT_FREE, int(total * SHARE_KEPT_FREE)) if self._configured is None else self._configured
        )
        self._measure_at = now + _MEASURE_SECONDS
        self._measure_below = free - free // _NEIGHBOURS
        self._ample = max(self._measure_below, self.kept_free)

    def fits(self, size: int, *, by_client: bool) -> bool:
        """Whether this much may be written, by a client or by the cluster itself."""
        return self.free - size >= (self.kept_free if by_client else self.kept_free // 2)

    @property
    def for_copies(self) -> int:
        """The bytes that replicas from elsewhere may take."""
        return max(self.free - self.kept_free - self.kept_free // 2, 0)

    def wrote(self, size: int) -> None:
        """This much is about to be written."""
        self.free -= size


@compiled
class DiskSpace:
    """The shell: measures disks when needed, and logs each problem once."""

    def __init__(self, min_free: int | None, clock: Callable[[], float]) -> None:
        self._min_free = min_free
        self._clock = clock
        self._rooms: dict[str, Room] = {}
        self._full: set[str] = set()
        self._stalled_until: dict[str, float] = {}

    def keep_free(self, min_free: int | None) -> None:
        """Keep this many bytes free from now on. None means the default."""
        self._min_free = min_free
        self._rooms.clear()

    @compiled
    def may_write(self, disk: Disk, size: int, now: float, by_client: bool = False) -> bool:
        """Whether this many bytes may be written now. If so, they are counted as written."""
        room = self._rooms.get(disk.directory)
        if room is not None and room.take(size, now):
            return True
        fits = self.has_room(disk, size, by_client=by_client)
        if fits:
            self._rooms[disk.directory].wrote(size)
        return fits

    def has_room(self, disk: Disk, size: int, *, by_client: bool = False) -> bool:
        """Whether this many bytes may be written now."""
        room, now = self._room(disk), self._clock()
        if room.must_measure(size, now, by_client=by_client):
            try:
                room.seen(*disk.space(), now)
            except StorageError:
                return True  # the write will hit the error and take the directory offline
            self._tell(disk.directory, room, size if by_client else 0)
        return room.fits(size, by_client=by_client)

    def _room(self, disk: Disk) -> Room:
        room = self._rooms.get(disk.directory)
        if room is None:
            room = self._rooms[disk.directory] = Room(self._min_free)
        return room

    def copy_room(self, disk: Disk, *, needed: int = 1) -> int:
        """The bytes that replicas from elsewhere may take. Asks the disk if the last measurement is old, or less than
        `needed`. A disk that fails has none.
        """
        room, now = self._room(disk), self._clock()
        if room.must_measure(0, now, by_client=True) or room.for_copies < needed:
            try:
                room.seen(*disk.space(), now)
            except StorageError:
                return 0
        return room.for_copies

    def may_copy(self, disk: Disk, size: int) -> bool:
        """Like `may_write`, for a replica that is being moved here from another broker."""
        if self.copy_room(disk, needed=size) >= size:
            self._room(disk).wrote(size)
            return True
        if not self._is_stalled(disk):
            log.error(
                "a replica that is moving here does not fit",
                directory=disk.directory,
                advice="the move waits: make room, move the replica with barnabas disk move, or cancel the move",
            )
        self._stalled_until[disk.directory] = self._clock() + _STALLED_SECONDS
        return False

    def _is_stalled(self, disk: Disk) -> bool:
        return self._clock() < self._stalled_until.get(disk.directory, 0.0)

    def offered(self, directories: Sequence[LogDirectory]) -> dict[LogDirectory, int]:
        """The room in each directory for more replicas."""
        return {each: 0 if self._is_stalled(each.disk) else self.copy_room(each.disk) for each in directories}

    def copy_room_of(self, total: int, free: int) -> int:
        """`copy_room` for a disk with this much free space."""
        room = Room(self._min_free)
        room.seen(total, free, 0.0)
        return room.for_copies

    def refusal(self, disk: Disk) -> WireError:
        """The error for a write that `may_write` has not allowed."""
        free = self._rooms[disk.directory].free
        text = f"{disk.directory} is almost full ({free} bytes are free): nothing was written, try again"
        return WireError(ErrorCode.NOT_ENOUGH_REPLICAS, text)

    def is_full(self, total: int, free: int) -> bool:
        """Whether a disk with this much free space refuses clients' records."""
        room = Room(self._min_free)
        room.seen(total, free, 0.0)
        return not room.fits(0, by_client=True)

    def stays_full(self, disk: Disk) -> bool:
        """Whether the disk fell below the limit, and has not had room since. Asks it if the last measurement is old."""
        self.has_room(disk, 0, by_client=True)
        self._tell(disk.directory, self._room(disk), 0)  # `copy_room` may have taken the last measurement
        return disk.directory in self._full

    def _tell(self, directory: str, room: Room, size: int) -> None:
        """`size` is the size of a client's records. Smaller ones may still fit when these do not."""
        if not room.fits(size, by_client=True) and directory not in self._full:
            self._full.add(directory)
            log.error(
                "log directory is almost full",
                directory=directory,
                free_bytes=room.free,
                min_free_bytes=room.kept_free,
                advice="delete topics, trim them, or shorten their retention. Until there is room, other replicas lead "
                "if enough of them are in sync, and otherwise records are refused",
            )
        elif room.fits(max(size, room.kept_free // 2), by_client=True) and directory in self._full:
            self._full.discard(directory)
            log.info("log directory has room again", directory=directory, free_bytes=room.free)
