"""Writes, loads and receives the snapshots of one member of the quorum, and trims its log up to them.

A snapshot is written batch by batch on the event loop, which runs other tasks between batches. The state being written
does not change during that time. Before a snapshot gets its name, the log up to its end is on disk, so the next start
reads the log from there on.
"""

from __future__ import annotations

import errno
import math
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import Final, Protocol

import trio

from barnabas.protocol.errors import RemoteProtocolError
from barnabas.raft.checkpoint import CorruptCheckpoint, checkpoint_batches
from barnabas.raft.events import Event, SnapshotInstalled, SnapshotWritten
from barnabas.raft.log_view import EpochOffset
from barnabas.raft.node import RaftNode
from barnabas.raft.ready import SnapshotPart
from barnabas.raft.trimming import Kept, SnapshotLimits
from barnabas.raft.voters import VoterSet
from barnabas.runtime.environment import Threads
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.server.quorum.committed_batch import CommittedBatch
from barnabas.server.quorum.metadata_log import MetadataLog
from barnabas.server.wakeup import Bell
from barnabas.storage.disk.disk import StorageError

log = get_logger(__name__)

_WRITE_BYTES: Final = 1 << 20
_RETRY_SECONDS: Final = 60.0
_NO_ROOM: Final = (errno.ENOSPC, errno.EDQUOT)


class SnapshotSource(Protocol):
    """The state that results from the committed records."""

    def take(self, epochs: Sequence[tuple[int, int]]) -> tuple[EpochOffset, Iterable[bytes]] | None:
        """The end of the last record in the state, and the records that rebuild it. None if there is no state yet.

        `epochs` has the epochs in the log, each with the offset at which it starts.
        """
        ...

    def read(self, end: EpochOffset, records: Sequence[bytes]) -> Callable[[], None]:
        """Build the state from a snapshot, in a thread. Returns a function that installs it on the event loop."""
        ...


class SnapshotKeeper:
    """`flush` returns when everything in the log is on disk."""

    def __init__(
        self,
        metadata_log: MetadataLog,
        node: RaftNode,
        source: SnapshotSource,
        limits: SnapshotLimits,
        *,
        feed: Callable[[Event], None],
        flush: Callable[[], Awaitable[None]],
        threads: Threads,
        clock_ms: Callable[[], int],
    ) -> None:
        self._log = metadata_log
        self._files = metadata_log.snapshots
        self._node = node
        self._source = source
        self._limits = limits
        self._feed = feed
        self._flush = flush
        self._threads = threads
        self._clock_ms = clock_ms
        self._new_bytes = 0
        self._since = math.inf
        self._not_before = -math.inf
        self._timestamp_ms = 0
        self._bell = Bell()

    # --- writing ---

    def committed(self, batches: Sequence[CommittedBatch]) -> None:
        """Count these batches as applied to the state."""
        self._new_bytes += sum(len(record) for batch in batches for record in batch.records)
        self._timestamp_ms = max(self._timestamp_ms, batches[-1].timestamp_ms)
        if self._is_due():
            self._bell.ring()

    def _is_due(self) -> bool:
        newest, now = self._files.newest, trio.current_time()
        last_size = 0 if newest is None else newest.size
        return now >= self._not_before and self._limits.is_due(self._new_bytes, now - self._since, last_size)

    async def run(self) -> None:
        """Write snapshots when they are due, forever."""
        self._since = trio.current_time()
        while True:
            # Once the interval has passed, the next record makes a snapshot due.
            rest = self._since + self._limits.max_seconds - trio.current_time()
            with trio.move_on_after(rest if rest > 0 else math.inf):
                await self._bell.wait()
            if self._is_due():
                try:
                    await self.write()
                except StorageError as error:
                    if not error.is_shortage and error.errno not in _NO_ROOM:
                        raise
                    self._not_before = trio.current_time() + _RETRY_SECONDS
                    log.warning("no room for a snapshot of the metadata; the log is kept", reason=str(error))

    async def write(self) -> bool:
        """Write a snapshot now, and trim the log. False if there is nothing new."""
        taken = self._source.take(self._log.epochs())
        view, voters = self._node.log, self._node.voters
        if taken is None or not view.has(taken[0]) or taken[0].offset <= (view.snapshot or view.start).offset:
            return False
        (end, records), began, new_bytes, timestamp_ms = taken, trio.current_time(), self._new_bytes, self._timestamp_ms
        content = checkpoint_batches(voters.at(end.offset - 1) or VoterSet(), records, timestamp_ms, end.epoch)
        try:
            await self._write_content(end, content)
        except StorageError:
            with suppress(StorageError):
                self._files.discard(end)  # it may use space that the log needs
            raise
        await self._flush()
        kept = Kept(end, await self._threads(partial(self._files.finish, end)), timestamp_ms)
        self._files.add(kept)
        if not view.has(end):  # a newer snapshot was fetched meanwhile
            self._files.forget([kept])
            return False
        self._new_bytes -= new_bytes
        self._since = trio.current_time()
        self._log.begin_segment(self._clock_ms())
        log.info("snapshot written", offset=end.offset, bytes=kept.size, seconds=round(self._since - began, 3))
        trim_to = self._limits.new_start(self._files.kept, self._log.segment_sizes(), self._clock_ms())
        self._feed(SnapshotWritten(end, trim_to))
        return True

    async def _write_content(self, end: EpochOffset, content: Iterable[bytearray]) -> None:
        file, position, waiting = self._files.begin(end), 0, bytearray()
        try:
            for batch in content:
                waiting += batch
                if len(waiting) >= _WRITE_BYTES:
                    await self._threads(partial(file.pwritev, (waiting,), position))
                    position += len(waiting)
                    waiting = bytearray()
                await trio.lowlevel.checkpoint()
            if waiting:
                await self._threads(partial(file.pwritev, (waiting,), position))
        finally:
            file.close()

    # --- loading ---

    async def load(self, applied: int, source: SnapshotSource | None = None) -> int | None:
        """Load the newest snapshot, if the state after `applied` records needs it. Returns the offset after it.

        At startup this is faster than replaying the log. Later, the log may no longer have the next records. `source`
        is a second state in this process, which should load the snapshot.
        """
        view = self._node.log
        end = view.snapshot
        if end is None or end.offset <= applied or 0 < applied >= view.start_offset:
            return None
        try:
            take_over, timestamp_ms = await self._threads(partial(self._read, end, source or self._source))
        except CorruptCheckpoint as error:
            if view.snapshot != end:
                return applied  # the log now begins after another snapshot
            raise NodeFailure(f"a snapshot of the metadata is corrupt: {error}") from None
        take_over()
        if source is None:
            self._new_bytes, self._timestamp_ms = 0, timestamp_ms
        return end.offset

    def _read(self, end: EpochOffset, source: SnapshotSource) -> tuple[Callable[[], None], int]:
        checkpoint = self._files.read(end)
        return source.read(end, checkpoint.records), checkpoint.last_timestamp_ms

    # --- from the leader ---

    def receive(self, part: SnapshotPart) -> None:
        """Write a part of a snapshot."""
        assert isinstance(part.data, memoryview)
        self._files.write_part(part.end, part.position, part.data)

    async def install(self, end: EpochOffset) -> None:
        """All parts are written: check the snapshot, and make it durable."""
        try:
            checkpoint = await self._threads(partial(self._files.check, end))
        except (CorruptCheckpoint, RemoteProtocolError) as error:
            log.warning("the leader's snapshot is corrupt, and is fetched again", offset=end.offset, reason=str(error))
            self._files.discard(end)
            self._feed(SnapshotInstalled(end, None))
            return
        await self._flush()
        size = await self._threads(partial(self._files.finish, end))
        self._files.add(Kept(end, size, checkpoint.last_timestamp_ms))
        log.info("snapshot fetched", offset=end.offset, bytes=size)
        self._feed(SnapshotInstalled(end, checkpoint.voters or VoterSet()))
