"""Starts a shard when this broker becomes a partition's leader, and closes it when that leader epoch ends.

`check` is called after every change of the partition that may concern the shard (`Partition.on_change`). It checks only
the current state, not what has changed. So the order of changes does not matter, and a change may be reported twice:

    not led here, or failed             there is no shard
    led in another epoch                the old shard closes, and a new one starts
    loaded, and everything committed    the shard becomes active
    active                              the shard learns the high watermark

If a shard fails, or cannot be loaded, it is started again after a while, in the same epoch. The log has everything.

A broker that stalls is fenced, and may lead again when it resumes. If no other broker has coordinated in between, the
next shard keeps the deadlines of the last one. So clients that are gone do not get a fresh session.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Final, Generic

from barnabas.backoff import ExponentialBackoff
from barnabas.broker.coordinators.shard import ACTIVE, M, Shard, ShardState
from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.records.batch import CorruptRecords
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import StorageError

if TYPE_CHECKING:
    from barnabas.broker.coordinators.loading import ShardLoader
    from barnabas.broker.partitions.partition import Partition
    from barnabas.server.timers import TimerSource

log = get_logger(__name__)

NO_LEADER: Final = -1
_FIRST_RETRY_SECONDS: Final = 1.0
_LAST_RETRY_SECONDS: Final = 60.0


@compiled
class LedPartition(Generic[M]):
    """One replica of the coordinators' topic on this broker. `shard` is None while this broker does not lead it."""

    def __init__(
        self,
        partition: Partition,
        *,
        new_shard: Callable[[Partition, int, Callable[[], None]], Shard[M]],
        loader: ShardLoader,
        spawn: Callable[..., None],
        storage_failed: Callable[[StorageError], None],
        clock: Callable[[], float],
        timers: TimerSource,
    ) -> None:
        """`new_shard` gets the partition, the leader epoch, and a function to call if the shard fails."""
        self.partition: Final = partition
        self.shard: Shard[M] | None = None
        self._new_shard = new_shard
        self._loader = loader
        self._spawn = spawn
        self._storage_failed = storage_failed
        self._clock = clock
        self._timers = timers
        self._begun_at = 0.0
        self._awaited: Mapping[Hashable, float] = {}
        """The clients that the last shard here waited for. Kept until another broker leads."""
        self._loaded_end: int | None = None
        self._backoff: Final = ExponentialBackoff(_FIRST_RETRY_SECONDS, _LAST_RETRY_SECONDS)
        partition.on_change = self.check

    @compiled
    def check(self) -> None:
        role = None if self.partition.error else self.partition.leader
        shard = self.shard
        if shard is not None and (role is None or role.leader_epoch != shard.leader_epoch):
            self.shard = None
            self._backoff.reset()
            if shard.state is ACTIVE:
                self._awaited = shard.machine.awaited()
            shard.close()
        if role is None:
            if self.partition.leader_id != NO_LEADER:
                self._awaited = {}
            return
        shard = self.shard or self._begin(role.leader_epoch)
        if shard.state is ACTIVE:
            shard.committed(role.high_watermark)
        elif shard.state is ShardState.LOADING and self._is_loaded(role.high_watermark):
            self._activate(shard, role.high_watermark)

    @compiled
    def find(self) -> Shard[M]:
        """The shard, if it can serve. Otherwise WireError."""
        shard = self.shard
        if shard is None:
            raise WireError(ErrorCode.NOT_COORDINATOR)
        if shard.state is not ACTIVE:
            raise WireError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        return shard

    # Loading

    def _begin(self, leader_epoch: int) -> Shard[M]:
        replica_log = self.partition.log
        self._begun_at = self._clock()
        self.shard = shard = self._new_shard(self.partition, leader_epoch, self._begin_again_later)
        if replica_log.log_start_offset < replica_log.log_end_offset:
            self._loaded_end = None
            self._spawn(self._load, shard)
        else:  # the topic is new, and its first user should not have to wait
            self._loaded_end = replica_log.log_end_offset
        return shard

    async def _load(self, shard: Shard[M]) -> None:
        try:
            end = await self._loader.load(self.partition, shard)
        except (StorageError, MemoryError) as error:
            if isinstance(error, StorageError):
                self._storage_failed(error)
            if not self.partition.error:  # not the disk's fault: files or memory may free up later
                log.error("coordinator cannot be loaded now", partition=str(self.partition), reason=repr(error))
                shard.close()
                self._begin_again_later()
        except CorruptRecords:
            log.exception("coordinator cannot be loaded", partition=str(self.partition))
            shard.close()
            self._begin_again_later()
        else:
            if end is not None and shard is self.shard and shard.state is ShardState.LOADING:
                self._loaded_end = end
                self.check()

    def _is_loaded(self, high_watermark: int) -> bool:
        """Whether loading has ended, and everything that was loaded is committed."""
        return self._loaded_end is not None and self._loaded_end <= high_watermark

    def _activate(self, shard: Shard[M], high_watermark: int) -> None:
        seconds = self._clock() - self._begun_at
        self._loaded_end = None
        self._loader.statistics.loads += 1
        self._loader.statistics.seconds += seconds
        log.debug("coordinator loaded", partition=str(self.partition), seconds=round(seconds, 3))
        awaited, self._awaited = self._awaited, {}
        shard.activate(high_watermark, awaited)

    def _begin_again_later(self) -> None:
        """The current shard has closed by itself."""
        self._loader.statistics.failures += 1
        now = self._clock()
        if now - self._begun_at > _LAST_RETRY_SECONDS:
            self._backoff.reset()
        self._timers.call_at(now + self._backoff.next(), partial(self._begin_again, self.shard))

    def _begin_again(self, closed: Shard[M] | None) -> None:
        if closed is not None and closed is self.shard:
            self._begin(closed.leader_epoch)
            self.check()
