"""Moves the starts of logs forward. A new start takes effect once it is on disk.

So no crash makes the start of a log go back. A leader answers DeleteRecords only when the new start is
durable, and a follower reports only a durable start to its leader. If more starts move while the disk is writing, they
share the next write.

The start of `__share_group_state` moves because later snapshots have replaced the records before it. So each replica
syncs that log first. Otherwise a power cut could take the snapshots, when the older records are already gone.

A log that was never synced is synced first too. Until then a power cut can take its folder or its topic's id, and the
start in the checkpoint would belong to no log.

DeleteRecords also waits here for the other replicas (`await_followers`).
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from barnabas.metadata.topic_names import SHARE_STATE_TOPIC
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.markers import ORDERED_START
from barnabas.storage.disk.reserve import if_there_is_room

if TYPE_CHECKING:
    from barnabas.broker.background import Background
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.produce.delayed_produce import AwaitedOffset
    from barnabas.storage.disk.waiting import Steps
    from barnabas.storage.log_dirs.log_manager import LogManager

_RETRY_SECONDS: Final = 0.5


class LogStarts:
    """`failed` is called if a disk fails. `call_later` takes seconds and a function. `moved`
    is called when a log has a new start. For `sync_then` see `LogFlusher`.
    """

    def __init__(
        self,
        logs: LogManager,
        background: Background,
        wall_clock_ms: Callable[[], int],
        failed: Callable[[StorageError], None],
        call_later: Callable[[float, Callable[[], None]], None],
        moved: Callable[[Partition], None],
        sync_then: Callable[[Partition, Callable[[], None]], None],
    ) -> None:
        self._logs = logs
        self._background = background
        self._wall_clock_ms = wall_clock_ms
        self._failed = failed
        self._call_later = call_later
        self._moved = moved
        self._sync_then = sync_then
        self._wanted: dict[Partition, int] = {}
        """The highest start that each log is to get with the next write."""
        self._waiting: list[tuple[Partition, int, Callable[[], None]]] = []
        """The callbacks of `move_to`, with their offsets."""
        self._writing = False
        """Whether a checkpoint is being written. There is one write at a time."""
        self._awaited: set[Partition] = set()
        """The partitions on which a DeleteRecords may wait for followers."""

    def move_to(self, partition: Partition, offset: int, then: Callable[[], None] = lambda: None) -> None:
        """Let the log start at `offset`, unless it already starts later. `then` is called once this is durable and in
        effect, or the replica is closed.
        """
        log = partition.log
        move = partial(self._move_to, partition, offset, then)
        if offset > log.log_start_offset and (partition.topic == SHARE_STATE_TOPIC or not log.recovery_point):
            self._sync_then(partition, move)
        else:
            move()

    def _move_to(self, partition: Partition, offset: int, then: Callable[[], None]) -> None:
        log = partition.log
        if partition.error or not log.log_start_offset < offset <= log.log_end_offset:
            then()
            return
        if log.is_changing:
            self._call_later(_RETRY_SECONDS, partial(self._move_to, partition, offset, then))
            return
        try:
            if log.may_be_tiered:
                log.markers.order_start(max(offset, log.markers.last(ORDERED_START)))
            if offset == log.log_end_offset:
                log.roll(self._wall_clock_ms())  # otherwise the last segment would still use its disk space
        except StorageError as error:
            self._failed(error)
        self._waiting.append((partition, offset, then))
        self._wanted[partition] = max(offset, self._wanted.get(partition, 0))
        self._write()

    def _write(self) -> None:
        if self._writing:
            return
        moves = {partition: offset for partition, offset in self._wanted.items() if not partition.error}
        self._wanted = {}
        if not moves:
            self._tell()
            return
        for partition, offset in moves.items():
            self._logs.decide_start(partition.log, offset)
        checkpoint = self._logs.prepare_start_checkpoint(partition.log for partition in moves)
        failures: list[StorageError] = []
        orders = [each.log.markers for each in moves if ORDERED_START in each.log.markers]
        snapshots = [each.log.snapshots for each in moves]
        self._writing = True

        def write() -> None:
            try:
                for order in orders:
                    order.sync()
                for each in snapshots:  # once the segments are gone, nothing else has their producers
                    with if_there_is_room():
                        each.write_waiting()
            except StorageError as error:
                failures.append(error)
            else:
                failures.extend(checkpoint.run())

        def done() -> None:
            for failure in failures:
                self._failed(failure)
            self._background.start(self._written(moves, is_short=bool(failures)))

        self._background.in_thread(write, done, self._failed)

    def _written(self, moves: dict[Partition, int], *, is_short: bool) -> Steps[None]:
        for partition, offset in moves.items():
            yield None
            if partition.error or offset > partition.log.log_end_offset:
                continue  # closed, or truncated to an earlier offset by a leader that lacked these records
            is_short |= partition.log.is_changing
            if not partition.log.is_changing and self._logs.is_start_durable(partition.log, offset):
                try:
                    partition.advance_log_start(offset)
                except StorageError as error:
                    self._failed(error)
                else:
                    self._moved(partition)
            else:  # another log of the directory was truncated meanwhile, or too many files were open
                self._wanted[partition] = max(offset, self._wanted.get(partition, 0))
        self._writing = False
        self._tell()
        if self._wanted:
            if is_short:
                self._call_later(_RETRY_SECONDS, self._write)
            else:
                self._write()

    def _tell(self) -> None:
        waiting, self._waiting = self._waiting, []
        for partition, offset, then in waiting:
            if partition in self._wanted and partition.log.log_start_offset < offset:
                self._waiting.append((partition, offset, then))
            else:
                then()

    # The other replicas

    def await_followers(self, partition: Partition, part: AwaitedOffset) -> None:
        """Complete this part once the log starts at its offset or later on all replicas that count."""
        self._awaited.add(partition)
        partition.await_low_watermark(part)

    def recheck(self) -> None:
        """The cluster's image has changed, so other brokers may count now."""
        for partition in list(self._awaited):
            if not partition.settle_starts():
                self._awaited.discard(partition)
