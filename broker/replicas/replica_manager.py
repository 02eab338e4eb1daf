"""Finds the replicas of this broker, and connects them to the rest of the broker.

The manager owns the partitions, but does not touch their data. Handlers and fetchers do that, with the partitions that
`find` returns, and `metadata_changes.py` applies the metadata log. The manager

- passes ISR changes to the controller, and the results back,
- wakes, expires and completes waiting requests (`FetchHost`),
- takes all replicas of a log directory offline when its disk fails (`storage_failed`),
- looks for followers that fall behind (`check_isr`).

It runs on the event loop and never waits. Work that may wait goes to `Background`.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final, Protocol

import msgspec

from barnabas.broker.background import Background
from barnabas.broker.fetch.fetch_session import FetchSessionCache, TopicKey
from barnabas.broker.fetch.replica_selector import select_by_rack
from barnabas.broker.fetch.replication_throttle import ReplicationThrottles
from barnabas.broker.logs.deletion import Removals
from barnabas.broker.logs.disk_space import DiskSpace
from barnabas.broker.logs.flusher import LogFlusher
from barnabas.broker.logs.start_offsets import LogStarts
from barnabas.broker.metadata_restore.agreed_offsets import CertainEnds
from barnabas.broker.partitions.first_records import FirstRecords
from barnabas.broker.partitions.isr import IsrChange
from barnabas.broker.partitions.mirrored import needs_leader
from barnabas.broker.partitions.partition import Partition
from barnabas.broker.partitions.purgatory import TimedPurgatory, Waiting
from barnabas.broker.partitions.statistics import ReplicaStatistics
from barnabas.broker.partitions.used_buckets import UsedBuckets
from barnabas.broker.replicas.backlog import Backlog
from barnabas.broker.replicas.rewinds import Rewinds
from barnabas.compiled import compiled
from barnabas.metadata.full_replicas import full_replicas
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.runtime.logging import get_logger
from barnabas.server.timers import Timer, TimerSource
from barnabas.storage.disk.disk import LogSlice, StorageError
from barnabas.storage.disk.folder_names import STRAY
from barnabas.storage.log.blocking_work import Removal
from barnabas.storage.log.verdict import Corruption

if TYPE_CHECKING:
    from barnabas.broker.fetch.delayed_fetch import PartitionData, PendingFetch
    from barnabas.broker.fetch.fetch_session import SessionPartition
    from barnabas.broker.metadata.leader_hints import MetadataView
    from barnabas.broker.partitions.leader import LeaderRole
    from barnabas.broker.partitions.remote_logs import RemoteLogs
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage
    from barnabas.metadata.topics import TopicsImage
    from barnabas.protocol.types import TopicIdPartition
    from barnabas.storage.config import LogConfig
    from barnabas.storage.disk.log_directory import LogDirectory
    from barnabas.storage.disk.waiting import Steps, Work
    from barnabas.storage.log.partition_log import PartitionLog
    from barnabas.storage.log_dirs.log_manager import LogManager

log = get_logger(__name__)

_MAX_CHECKPOINT_WAIT: Final = 2.0

_RECHECKED_AT_ONCE: Final = 16
_ISR_RETRY_SECONDS: Final = 0.05
_EXPANSION_RETRY_SECONDS: Final = 0.5
_LOAD_RETRY_SECONDS: Final = 0.5
_SAY_AGAIN_SECONDS: Final = 60.0


class ReplicaConfig(msgspec.Struct, frozen=True):
    """Settings of the replica manager. Times are in seconds."""

    broker_id: int
    replica_lag_time_max: float = 30.0
    max_fetch_sessions: int = 1000
    rack_aware: bool = False
    """Whether `replica.selector.class` is the rack-aware one."""
    full_record_validation: bool = False
    """`barnabas.record.validation`"""
    min_free_bytes: int | None = None
    """`barnabas.log.min.free.bytes`"""
    syncs_only_replica: bool = True
    """`barnabas.log.sync.only.replica`"""
    ages_from_append: bool = True
    """Off with `barnabas.kafka.defaults`: then each replica applies retention, by the timestamps alone."""


class IsrChanges(Protocol):
    """Sends ISR changes to the controller (`AlterPartitionSender`)."""

    def submit(self, change: IsrChange) -> None: ...


class Fetchers(Protocol):
    """Fetches the partitions that this broker follows (`ReplicaFetchers`)."""

    def follow(self, partition: Partition) -> None:
        """Fetch from the partition's leader, if it has one, from the end of the log and in the current leader epoch."""
        ...

    def stop(self, partition: Partition) -> None:
        """Stop fetching this partition."""
        ...

    def start_moved(self, partition: Partition) -> None:
        """Tell the leader at once where this replica's log starts now, if it is being fetched."""
        ...


class DirectoryAssignments(Protocol):
    """Reports the directories of replicas to the controller (`AssignmentSender`)."""

    def assign(self, partition: TopicIdPartition, directory_id: bytes) -> None: ...


@compiled
class ReplicaManager:
    """Implements `FetchHost`, `BrokerStates` and `AlterPartitionReceiver`."""

    def __init__(
        self,
        config: ReplicaConfig,
        *,
        metadata: MetadataView,
        logs: LogManager,
        log_config: Callable[[str], LogConfig],
        clock: Callable[[], float],
        wall_clock_ms: Callable[[], int],
        timers: TimerSource,
        background: Background,
        new_session_id: Callable[[], int],
        directory_failed: Callable[[LogDirectory], None],
    ) -> None:
        """`log_config` returns a topic's configuration. `directory_failed` gets each log directory that fails.

        Set `isr_changes`, `fetchers` and `directory_assignments` before the first delta is applied. They need the
        manager themselves.
        """
        self.config: Final = config
        self.metadata: Final = metadata
        self.logs: Final = logs
        self.log_config: Final = log_config
        self.clock: Final = clock
        self.wall_clock_ms: Final = wall_clock_ms
        self.timers: Final = timers
        self.background: Final = background
        self.isr_changes: IsrChanges
        self.fetchers: Fetchers
        self.directory_assignments: DirectoryAssignments
        self.remote: RemoteLogs | None = None
        """Set if this broker has a bucket."""
        self.on_leading: Final[list[Callable[[Partition], None]]] = []
        """Called with a replica that has begun to lead in a new epoch."""
        self.sessions: Final = FetchSessionCache(config.max_fetch_sessions, new_session_id)
        self.statistics: Final = ReplicaStatistics()
        self.throttles: Final = ReplicationThrottles(config.broker_id, self._topic_config, self._balancer_rate)
        self.flusher: Final = LogFlusher(background, timers, clock, wall_clock_ms, self.storage_failed)
        self.removals: Final = Removals(background, self.storage_failed)
        self.rewinds: Final = Rewinds(background, self.storage_failed, self.flusher.rewound)
        self.backlog: Final = Backlog()
        self.on_late: Callable[[MetadataDelta, MetadataImage], None] = lambda delta, image: None
        """Gets the states of the replicas that have caught up with the metadata after their delta."""
        self.is_closed = False
        self.disk_space: Final = DiskSpace(config.min_free_bytes, clock)
        self.log_starts: Final = LogStarts(
            logs,
            background,
            wall_clock_ms,
            self.storage_failed,
            self.call_later,
            self._start_moved,
            self.flusher.sync_then,
        )
        self.by_name: Final[dict[str, dict[int, Partition]]] = {}
        self.by_id: Final[dict[bytes, dict[int, Partition]]] = {}
        self.held_back: frozenset[TopicIdPartition] = frozenset()
        """Replicas that take no role at first, because the metadata may be older than their logs
        (`restored_metadata.py`).
        """
        self.repairing: Final[set[tuple[str, int]]] = set()
        """The names of the logs that only their repairs may touch."""
        self.certain_ends: Final = CertainEnds(config.broker_id)
        self.before_leading: Callable[[Partition], object] = lambda _: None
        """Lets tiered storage hold a leader back before anything else learns of it."""
        self.retention_lag_ms: Callable[[], int] = lambda: 0
        """See `PartitionLog.retention_lag_ms`."""
        self.may_be_cut_off: Callable[[], bool] = lambda: False
        self.used_buckets: Final = UsedBuckets()
        self.first_records: Final = FirstRecords(self.call_later)
        self._checkpointed: TopicsImage | None = None
        self._awaiting_checkpoint: dict[TopicIdPartition, tuple[int, Timer]] = {}
        self._directory_failed = directory_failed
        self._produces = TimedPurgatory(timers, clock)
        self._fetches = TimedPurgatory(timers, clock)
        self._to_recheck: list[PendingFetch] = []
        self._crowd: Final[deque[PendingFetch]] = deque()
        """Woken fetches that are checked in portions. That work is under way as long as there are any."""
        self._held_back: set[SessionPartition] = set()
        self._shortage_said_at = -inf

    def began_leading(self, partition: Partition) -> None:
        for call in self.on_leading:
            call(partition)

    def _start_moved(self, partition: Partition) -> None:
        self.fetchers.start_moved(partition)

    def _topic_config(self, topic: str, name: str) -> str:
        return self.metadata.image.configs.of_topic(topic).get(name, "")

    def _balancer_rate(self, partition: Partition, replica_id: int) -> int:
        topics = self.metadata.image.topics
        state = topics.partition(*partition.key) if topics.moving else None
        return 0 if state is None or replica_id not in state.adding_replicas else state.balancer_rate

    @compiled
    def may_replicate(self, partition: Partition, size: int) -> bool:
        """Whether a follower may write this many bytes. One that is still moving here must leave more room."""
        topics, me = self.metadata.image.topics, self.config.broker_id
        state = topics.partition(*partition.key) if topics.moving else None
        if state is not None and me in state.adding_replicas and me not in state.isr:
            return self.disk_space.may_copy(partition.log.disk, size)
        return self.disk_space.may_write(partition.log.disk, size, self.clock())

    def rooms(self) -> dict[bytes, int]:
        """The room for more replicas in each log directory that works, by its id."""
        return {each.directory_id: room for each, room in self.disk_space.offered(self.logs.online).items()}

    def full_directories(self) -> list[bytes]:
        """The ids of the log directories that have refused records, or would, and have no room again yet."""
        return [each.directory_id for each in self.logs.online if self.disk_space.stays_full(each.disk)]

    # Finding replicas

    @compiled
    def find(self, topic: TopicKey, index: int) -> Partition:
        """The replica of this partition, by topic id or name. WireError if this broker has none.

        A replica on a failed disk is returned too, and refuses all requests itself.
        """
        hosted = self.by_id.get(topic) if isinstance(topic, bytes) else self.by_name.get(topic)
        partition = None if hosted is None else hosted.get(index)
        if partition is None:
            raise WireError(self._why_not_here(topic, index))
        return partition

    def _why_not_here(self, topic: TopicKey, index: int) -> ErrorCode:
        topics = self.metadata.image.topics
        if isinstance(topic, bytes):
            known = topics.by_id.get(topic)
            if known is None:
                return ErrorCode.UNKNOWN_TOPIC_ID
        else:
            known = topics.by_name(topic)
        if known is None or index not in known.partitions:
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return ErrorCode.NOT_LEADER_OR_FOLLOWER

    def __iter__(self) -> Iterator[Partition]:
        """All replicas, including those on failed disks."""
        return (partition for hosted in self.by_id.values() for partition in hosted.values())

    def led(self) -> Iterator[tuple[Partition, LeaderRole]]:
        """The partitions that this broker leads, with the role."""
        for partition in self:
            if partition.leader is not None and not partition.error:
                yield partition, partition.leader

    def doubt(self, unreachable: frozenset[int]) -> None:
        """Neither the controllers nor these brokers respond any more. An empty set means that contact is restored."""
        for partition in self:
            partition.doubt(unreachable)

    @property
    def partitions_count(self) -> int:
        return sum(map(len, self.by_id.values()))

    @property
    def offline_replicas_count(self) -> int:
        """The replicas on failed disks. If a disk failed before the broker started, they were never opened."""
        failed = sum(bool(partition.error) for partition in self)
        if len(self.logs.online) == len(self.logs.directories):
            return failed
        return failed + len(self.metadata.image.topics.hosted.get(self.config.broker_id, ())) - self.partitions_count

    @property
    def waiting_produces(self) -> int:
        return len(self._produces)

    @property
    def waiting_fetches(self) -> int:
        return len(self._fetches)

    # The ISR

    @compiled
    def isr_eligible_epoch(self, broker_id: int) -> int | None:
        """See `BrokerStates`."""
        broker = self.metadata.image.cluster.brokers.get(broker_id)
        return broker.epoch if broker is not None and broker.active else None

    def full_replicas(self, key: TopicIdPartition) -> frozenset[int]:
        """See `BrokerStates`."""
        image = self.metadata.image
        state = image.topics.partition(*key)
        return frozenset() if state is None else full_replicas(image.cluster, state)

    def is_checkpointed(self, key: TopicIdPartition, partition_epoch: int) -> bool:
        """See `BrokerStates`. If not, the leader checks again after the next checkpoint."""
        if self._checkpoint_covers(key, partition_epoch):
            return True
        if key not in self._awaiting_checkpoint:
            timer = self.timers.call_at(self.clock() + _MAX_CHECKPOINT_WAIT, self._continue_without_checkpoint)
            self._awaiting_checkpoint[key] = partition_epoch, timer
        return False

    def _checkpoint_covers(self, key: TopicIdPartition, partition_epoch: int) -> bool:
        if self._checkpointed is None:
            return True
        state = self._checkpointed.partition(*key)
        return state is not None and state.partition_epoch >= partition_epoch

    def checkpointed(self, topics: TopicsImage | None) -> None:
        """The checkpoint on disk covers these states (`restored_metadata.py`). With None, leaders wait for no
        checkpoint.
        """
        self._checkpointed = topics
        for key, (partition_epoch, timer) in list(self._awaiting_checkpoint.items()):
            partition = self.by_id.get(key[0], {}).get(key[1])
            if partition is None or self._checkpoint_covers(key, partition_epoch):
                timer.cancel()
                del self._awaiting_checkpoint[key]
                if partition is not None and not partition.error:
                    partition.commit_more(self.clock())

    def _continue_without_checkpoint(self) -> None:
        log.warning("a smaller ISR is not noted on disk yet; until then, controllers copied back may go unnoticed")
        self.checkpointed(None)

    def start_checking_isr(self) -> None:
        """Look for followers that are behind, twice in each `replica.lag.time.max.ms`."""
        self.timers.call_at(self.clock() + self.config.replica_lag_time_max / 2, self._check_isr)

    def _check_isr(self) -> None:
        self.check_isr()
        self.start_checking_isr()

    def check_isr(self) -> None:
        """Propose to remove the followers that were behind for too long."""
        now = self.clock()
        for partition, role in self.led():
            change = role.maybe_shrink(now)
            if change is not None:
                self.change_isr(partition, change)

    def change_isr(self, partition: Partition, change: IsrChange) -> None:
        """Send an ISR change to the controller."""
        self.isr_changes.submit(change)

    def recheck_expansion(self, partition: Partition) -> None:
        """Add followers that may join the ISR now. If the partition is idle, no fetch would trigger this."""
        role = partition.leader
        if role is not None and not partition.error and role.is_missing_followers:
            change = role.maybe_expand(self.clock())
            if change is not None:
                self.change_isr(partition, change)

    def isr_change_committed(
        self, change: IsrChange, leader_epoch: int, partition_epoch: int, isr: Iterable[int]
    ) -> None:
        """The controller committed a change."""
        partition = self.by_id.get(change.topic_id, {}).get(change.index)
        if partition is None:
            return
        if partition.isr_committed(change, leader_epoch, partition_epoch, isr, self.clock()):
            log.info("changed ISR", topic=partition.topic, partition=partition.index, change=str(change))
            if change.expands:
                self.statistics.isr_expands += 1
            else:
                self.statistics.isr_shrinks += 1
            self.recheck_expansion(partition)

    def isr_change_failed(self, change: IsrChange, error: ErrorCode) -> None:
        """The controller refused a change, or its result is unknown."""
        self.statistics.failed_isr_updates += 1
        partition = self.by_id.get(change.topic_id, {}).get(change.index)
        role = None if partition is None else partition.leader
        if partition is None or role is None:
            return
        log.info(
            "ISR change failed",
            topic=partition.topic,
            partition=partition.index,
            change=str(change),
            error=error.name,
        )
        if role.handle_alter_error(change, error):
            self.call_later(_ISR_RETRY_SECONDS, partial(self._resubmit, role, change))
        elif not role.isr.in_flight:
            self.call_later(_EXPANSION_RETRY_SECONDS, partial(self.recheck_expansion, partition))

    def _resubmit(self, role: LeaderRole, change: IsrChange) -> None:
        if role.awaits(change):
            self.isr_changes.submit(change)

    def call_later(self, delay: float, call: Callable[[], None]) -> None:
        """Call this function after `delay` seconds."""
        self.timers.call_at(self.clock() + delay, call)

    # Waiting requests

    @compiled
    def wait_for_acknowledgement(self, produce: Waiting, limit: float) -> None:
        """Call the produce's `expire` after `limit` seconds, unless it is done."""
        self._produces.add(produce, limit)

    @compiled
    def wait(self, fetch: PendingFetch, limit: float) -> None:
        """See `FetchHost`."""
        self._fetches.add(fetch, limit)

    @compiled
    def recheck(self, fetch: PendingFetch) -> None:
        """See `FetchHost`. All fetches that were woken meanwhile are checked together."""
        if not self._to_recheck:
            self.background.soon(self._recheck_woken)
        self._to_recheck.append(fetch)

    @compiled
    def _recheck_woken(self) -> None:
        fetches, self._to_recheck = self._to_recheck, []
        if len(fetches) > _RECHECKED_AT_ONCE:
            self._recheck_many(fetches)
            return
        for fetch in fetches:
            fetch.recheck()

    def _recheck_many(self, fetches: list[PendingFetch]) -> None:
        """Followers do not queue behind the consumers, because producers wait for them."""
        is_idle = not self._crowd
        self._crowd.extend(fetch for fetch in fetches if not fetch.is_followers)
        for fetch in fetches:
            if fetch.is_followers:
                fetch.recheck()
        if is_idle and self._crowd:
            self.background.start(self._recheck_crowd())

    def _recheck_crowd(self) -> Steps[None]:
        while self._crowd:
            yield None
            self._crowd[0].recheck()
            self._crowd.popleft()

    def recheck_later(self, asked: SessionPartition, delay: float) -> None:
        """See `FetchHost`."""
        if asked not in self._held_back:
            self._held_back.add(asked)
            self.call_later(delay, partial(self._let_through, asked))

    def _let_through(self, asked: SessionPartition) -> None:
        self._held_back.discard(asked)
        asked.may_be_sent()

    def needs_leader(self, partition: Partition, offset: int) -> bool:
        """See `FetchHost`."""
        if partition.log.latest_epoch < partition.leader_epoch:
            state = self.metadata.image.topics.partition(*partition.key)
            if state is not None and state.leader >= 0 and partition.broker_id not in state.isr:
                return True  # it may still have records that an unclean election has cut
        mirrors = self.metadata.image.mirrors
        if partition.topic_id not in mirrors.topics:
            return False
        return needs_leader(partition.log, mirrors.partition(*partition.key), offset)

    def preferred_replica(self, partition: Partition, rack: str, offset: int) -> int | None:
        """See `FetchHost`."""
        if not self.config.rack_aware or partition.leader is None or self.needs_leader(partition, offset):
            return None
        return select_by_rack(partition.leader, self.metadata.image.cluster, rack, offset)

    def read_then(self, reads: list[tuple[PartitionData, LogSlice, bool]], then: Callable[[], None]) -> None:
        """See `FetchHost`."""

        def read() -> None:
            for data, records, is_copied in reads:
                try:
                    if is_copied:
                        data.records = records.read()
                    else:
                        records.load()
                        data.records = records if records.size else memoryview(b"")  # type: ignore[assignment]
                except WireError as error:
                    data.error_code, data.records = error.code, memoryview(b"")

        def failed(error: StorageError) -> None:
            self.storage_failed(error)
            for data, _, _ in reads:
                if not data.records:
                    data.error_code = ErrorCode.KAFKA_STORAGE_ERROR
                    data.records = memoryview(b"")
            then()

        self.background.in_thread(read, then, failed)

    def load_then(self, works: Iterable[Work], then: Callable[[], None]) -> None:
        """See `FetchHost`."""

        def failed(error: StorageError) -> None:
            self.storage_failed(error)
            self.call_later(_LOAD_RETRY_SECONDS if error.is_shortage else 0.0, then)

        self.background.in_thread(lambda: [work() for work in works], then, failed)

    # Disks

    def storage_failed(self, error: StorageError) -> None:
        """A disk has failed: take its directory offline with all replicas in it. The others go on.

        If the process has only run out of something, such as open files, no disk is to blame. Then all replicas go on,
        and the caller tries again. One file that is unreadable or gone stops only its replica, until that is repaired.
        """
        if error.is_shortage:
            self._ran_short(error)
            return
        if (corrupt := self.logs.log_of_error(error)) is not None:
            corrupt.mark_corrupt(Corruption.of(error))
            self.withdraw(corrupt)
            return
        directory = self.logs.directory_of_error(error)
        if directory is None or directory.offline is not None:
            return
        replicas = self.take_offline(directory, error)
        log.error("log directory failed", directory=directory.path, reason=str(error), replicas=replicas)
        self._directory_failed(directory)

    def withdraw(self, corrupt: PartitionLog) -> None:
        """The replica with this log stops serving."""
        partition = self.by_name.get(corrupt.topic, {}).get(corrupt.partition)
        if partition is not None and partition.log is corrupt and corrupt.is_open:
            self.logs.withdraw(corrupt, partition.high_watermark)
            self.fetchers.stop(partition)
            partition.close(ErrorCode.KAFKA_STORAGE_ERROR)

    def drop(self, unwanted: PartitionLog, mark: str = STRAY, *, keeps_files: bool) -> None:
        """Delete the log of a replica that was removed, or keep it as a stray log."""
        try:
            if keeps_files:
                self.logs.make_stray(unwanted, mark)
                self.removals.add(Removal(unwanted.disk, is_durable=False))
            else:
                self.removals.add(self.logs.delete(unwanted))
        except StorageError as error:
            self.storage_failed(error)

    def take_offline(self, directory: LogDirectory, error: StorageError) -> int:
        """Stop using a directory, and the replicas whose logs are in it. Returns the number of its logs."""
        lost = self.logs.mark_offline(directory, error)
        for lost_log in lost:
            partition = self.by_name.get(lost_log.topic, {}).get(lost_log.partition)
            if partition is not None and partition.log is lost_log:
                self.fetchers.stop(partition)
                partition.close(ErrorCode.KAFKA_STORAGE_ERROR)
        return len(lost)

    def _ran_short(self, error: StorageError) -> None:
        with suppress(StorageError):  # an index may need to open a file to write its pending entries
            self.logs.release_idle()
        now = self.clock()
        if now >= self._shortage_said_at + _SAY_AGAIN_SECONDS:
            self._shortage_said_at = now
            log.error(
                "a file cannot be used now",
                reason=str(error),
                advice="raise the limit of open files (ulimit -Hn, LimitNOFILE) or of memory; the disk is fine",
            )

    def high_watermarks(self) -> dict[tuple[str, int], int]:
        """The high watermarks of all replicas on working disks, by topic name and index. Works after `close` too."""
        return {
            (partition.topic, partition.index): partition.high_watermark
            for partition in self
            if partition.error is not ErrorCode.KAFKA_STORAGE_ERROR
        }

    def encode_certain_ends(self) -> bytes:
        """The checkpoint of how much of the logs is certain. Works after `close` too."""
        untaken = {(each.topic_id, each.partition): each.log_end_offset for each in self.logs if each.is_open}
        return self.certain_ends.encode(untaken | {partition.key: partition.log.log_end_offset for partition in self})

    def close(self, error: ErrorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER) -> None:
        """The broker stops: answer all waiting requests. The logs are closed by the code that opened them."""
        self.is_closed = True
        for partition in self:
            partition.close(error)
