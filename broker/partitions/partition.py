"""One replica of a partition on this broker: its log, its role, and the requests that wait for it.

Events arrive as method calls that carry the time, and change the log and the role at once. The metadata log says who
leads (`become`), clients append (`append_checked`), followers fetch (`follower_fetched`), and a leader's records arrive
(`append_as_follower`).

These wait for a partition:

- A produce waits until its offset is acknowledged or the leadership is lost (`await_acknowledgement`).
- A deletion of records waits until the logs of all replicas that count start at its offset (`await_low_watermark`).
- The coordinator of an internal topic's partition, or tiered storage, is notified of every change (`on_change`).
- A fetch session is called once when the partition has changed since it last checked (`readers`).

These rules hold: the high watermark is within the log, and never goes back on a leader or for the readers of a
follower. The leader epoch of every request is checked first. Without `write.caching` only synced records count.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Final

from barnabas.broker.partitions.acknowledgements import ACKS_ALL, Acknowledgements
from barnabas.broker.partitions.divergence import shared_end
from barnabas.broker.partitions.follower import FollowerRole
from barnabas.broker.partitions.isr import IsrChange
from barnabas.broker.partitions.leader import BrokerStates, LeaderRole, PartitionState
from barnabas.broker.partitions.mirrored import write_refusal
from barnabas.broker.partitions.readers import Readers
from barnabas.broker.produce.delayed_produce import settle_reached
from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.storage.log.validator import ProduceRules

if TYPE_CHECKING:
    from barnabas.broker.partitions.statistics import TopicStatistics
    from barnabas.broker.produce.delayed_produce import AwaitedOffset
    from barnabas.metadata.mirror_records import MirrorPartitionRecord
    from barnabas.protocol.records.batch import RecordBatch
    from barnabas.storage.config import LogConfig
    from barnabas.storage.disk.waiting import Steps
    from barnabas.storage.log.blocking_work import Removal
    from barnabas.storage.log.partition_log import PartitionLog

NO_EPOCH: Final = -1


@compiled
class Partition:
    """Times are in seconds, except `now_ms`, the wall clock in ms for the log."""

    __slots__ = (
        "_brokers",
        "_discard",
        "_lag_max",
        "_waiting_for_starts",
        "acks",
        "awaits_bucket",
        "broker_id",
        "error",
        "follower",
        "held_back",
        "index",
        "is_doubtful",
        "leader",
        "log",
        "mirror",
        "on_change",
        "readers",
        "rules",
        "statistics",
        "topic",
        "topic_id",
    )

    def __init__(
        self,
        topic: str,
        topic_id: bytes,
        index: int,
        log: PartitionLog,
        *,
        broker_id: int,
        brokers: BrokerStates,
        lag_max: float,
        high_watermark: int,
        statistics: TopicStatistics,
        discard: Callable[[Removal], None],
        full_validation: bool = False,
    ) -> None:
        """`high_watermark` is the one from the checkpoint, or 0. `discard` deletes files that are no longer needed.

        `full_validation`: check every produced record, not only the headers of batches.
        """
        self.topic: Final = topic
        self.topic_id: Final = topic_id
        self.index: Final = index
        self.broker_id: Final = broker_id
        self.log: Final = log
        self.statistics: Final = statistics
        """Shared by all partitions of the topic here."""
        self._brokers = brokers
        self._lag_max = lag_max
        self._discard = discard
        self.leader: LeaderRole | None = None
        """Its state as the leader, or None while it follows."""
        self.follower = FollowerRole(min(max(high_watermark, log.local_start_offset), log.log_end_offset))
        """Its state as a follower. Has no meaning while it leads."""
        self.held_back = False
        """Whether the metadata is older than the log, so that the replica takes no role
        (`broker/metadata_restore/leader_claims.py`).
        """
        self.awaits_bucket = False
        """Whether it leads with a log that may be short, and serves nothing until it has asked the bucket."""
        self.mirror: MirrorPartitionRecord | None = None
        """Its mirror state, while only a mirror link may write to it."""
        self.error = ErrorCode.NONE
        """The reason why this replica no longer serves, or NONE while it does."""
        self.is_doubtful = False
        """Whether other brokers may have elected another leader without this broker knowing."""
        self.rules = ProduceRules.of(log.config, full=full_validation)
        self.on_change: Callable[[], None] | None = None
        """Called when the high watermark has moved, the leadership or its epoch has changed, or this replica was
        closed.
        """
        self.acks: Final = Acknowledgements()
        self._heed_durability(log.config)
        self._waiting_for_starts: deque[AwaitedOffset] = deque()
        self.readers: Final = Readers()

    def __str__(self) -> str:
        return f"{self.topic}-{self.index} {self.leader or self.follower}"

    # Properties

    @property
    def key(self) -> tuple[bytes, int]:
        """Topic id and index."""
        return self.topic_id, self.index

    @property
    def leader_id(self) -> int:
        """The leader's broker id, -1 while there is none."""
        return self.follower.leader_id if self.leader is None else self.broker_id

    @property
    def leader_epoch(self) -> int:
        return self.follower.leader_epoch if self.leader is None else self.leader.leader_epoch

    @property
    def partition_epoch(self) -> int:
        return self.follower.partition_epoch if self.leader is None else self.leader.partition_epoch

    @property
    @compiled
    def high_watermark(self) -> int:
        """The end of the records that consumers can read."""
        return self.follower.high_watermark if self.leader is None else self.leader.high_watermark

    @property
    @compiled
    def last_stable_offset(self) -> int:
        """The end of the records that read_committed consumers can read."""
        high_watermark, unstable = (self.leader or self.follower).high_watermark, self.log.producers.unstable
        if unstable.first is None:
            return high_watermark
        unstable.replicated(high_watermark)
        first = unstable.first
        return high_watermark if first is None else min(max(first, self.log.log_start_offset), high_watermark)

    @property
    def is_being_restored(self) -> bool:
        """Whether the replica takes no role, because its topic is being restored (`metadata/restored_topics.py`)."""
        return bool(self.log.config.barnabas_restore_source)

    def configure(self, config: LogConfig) -> None:
        """The topic's configuration or the broker's defaults have changed. Call `commit_more` once the role is
        up to date too. With only one of the two changes the leader could commit too much.
        """
        self.log.config = config
        self.rules = ProduceRules.of(config, full=self.rules.full)
        self._heed_durability(config)
        if self.leader is not None:
            self.leader.require_in_sync(config.min_insync_replicas)

    def _heed_durability(self, config: LogConfig) -> None:
        """With caching, only a sync that was asked for holds records back (`replicas/appends.py`)."""
        self.log.syncs = config.syncs
        self.acks.leader_waits = config.write_caching or config.flush_messages == 1

    def commit_more(self, now: float) -> None:
        """Commit and acknowledge the records that a new configuration, or a new checkpoint of the metadata, allows."""
        role = self.leader
        if role is not None:
            if not self.log.syncs:
                role.acked_end_offset = self.log.log_end_offset
            if role.advance(now):
                self._high_watermark_moved()
            self.acks.settle_synced(role)

    # Roles

    def become(self, state: PartitionState, now: float) -> bool:
        """Take the role that the metadata log gives to this broker. Returns whether the leader epoch is new."""
        if self.is_being_restored:
            return False
        if self.held_back or state.partition_epoch < self.partition_epoch or state.leader_epoch < self.log.latest_epoch:
            # The last case is metadata older than the log. Leading in an old epoch would wipe out the later epochs in
            # the log.
            return False
        return self._lead(state, now) if state.leader == self.broker_id else self._follow(state)

    def _lead(self, state: PartitionState, now: float) -> bool:
        new_epoch = state.leader_epoch > self.leader_epoch
        new_leader = self.leader is None
        role = self.leader
        if role is None:
            role = self.leader = LeaderRole(
                self.broker_id,
                self._brokers,
                high_watermark=self.follower.high_watermark,
                min_insync_replicas=self.log.config.min_insync_replicas,
                lag_max=self._lag_max,
            )
        if new_epoch:
            # This is needed even if the epoch has no records: a follower may have later ones than the last record here,
            # and must learn where to truncate.
            self.log.assign_epoch(state.leader_epoch)
        before = role.high_watermark
        role.start_offset = self.log.log_start_offset
        role.lead(state, self.log.log_end_offset, self._durable_end_offset(), now, new_leader=new_leader)
        if role.high_watermark > before:
            self._high_watermark_moved()
        if new_epoch:
            self.readers.tell_all()
            if self.on_change is not None:
                self.on_change()
        return new_epoch

    def _follow(self, state: PartitionState) -> bool:
        new_epoch = state.leader_epoch > self.leader_epoch
        led = self.leader is not None
        self._drop_leadership()
        self.follower.follow(state)
        if new_epoch:
            self.readers.tell_all()
        if led and self.on_change is not None:
            self.on_change()
        return new_epoch

    def resign(self) -> None:
        """Give up the leader's role, if it has it, until the next `become`."""
        if self.leader is not None:
            self._drop_leadership()
            self.readers.tell_all()
            if self.on_change is not None:
                self.on_change()

    def _drop_leadership(self) -> None:
        if self.leader is not None:
            self.follower.high_watermark = self.leader.high_watermark
            self.leader = None
            self._settle_all(ErrorCode.NOT_LEADER_OR_FOLLOWER)

    def doubt(self, unreachable: frozenset[int]) -> None:
        """Neither the controllers nor these brokers respond (see `broker/metadata/relay.py`)."""
        role = self.leader
        needed = (self.follower.leader_id,) if role is None else role.isr.committed
        doubtful = not unreachable.isdisjoint(needed)
        if doubtful and role is not None:
            self.acks.fail_unreplicated(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if doubtful != self.is_doubtful:
            self.is_doubtful = doubtful
            self.readers.tell_all()

    def close(self, error: ErrorCode) -> None:
        """This replica no longer serves, because it was removed or its disk failed. All waiting requests get
        `error`.
        """
        self.error = error
        self._settle_all(error)
        self.readers.tell_all()
        if self.on_change is not None:
            self.on_change()

    @compiled
    def check(self, current_leader_epoch: int, *, leader_only: bool) -> None:
        """Raise the WireError for a request that this replica may not serve.

        An epoch of -1 means that the request has none.
        """
        if self.error:
            raise WireError(self.error)
        if self.awaits_bucket:
            raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if current_leader_epoch != NO_EPOCH:
            epoch = (self.leader or self.follower).leader_epoch
            if current_leader_epoch < epoch:
                raise WireError(ErrorCode.FENCED_LEADER_EPOCH)
            if current_leader_epoch > epoch:
                raise WireError(ErrorCode.UNKNOWN_LEADER_EPOCH)
        if self.leader is None and (leader_only or self.is_being_restored):
            raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)

    # Producing

    @compiled
    def check_append(self, acks: int) -> LeaderRole:
        """The role for this append. WireError if a produce with these acks must be refused."""
        role = self.leader
        if role is None or self.error or self.awaits_bucket or self.log.is_changing:
            raise WireError(self.error or ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if self.mirror is not None:
            raise write_refusal(self.topic, self.mirror)
        if self.is_doubtful and acks == ACKS_ALL:
            raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "This broker is cut off, and another one may lead")
        if role.is_under_min_isr and acks == ACKS_ALL:
            raise WireError(
                ErrorCode.NOT_ENOUGH_REPLICAS,
                f"The in-sync replicas {sorted(role.isr.committed)} are fewer than min.insync.replicas"
                f" {role.effective_min_isr}",
            )
        return role

    @compiled
    def append_checked(self, role: LeaderRole, batches: Sequence[RecordBatch], now: float, now_ms: int) -> None:
        """Append several batches, and wake the waiters once. Raises like `PartitionLog.append_checked`."""
        log = self.log
        end_offset = log.log_end_offset
        try:
            log.append_checked(batches, role.leader_epoch, now_ms)
        finally:
            if log.log_end_offset > end_offset:
                self._appended(role, now)

    def append_mirrored(
        self, role: LeaderRole, records: memoryview, batches: list[RecordBatch], now: float, now_ms: int
    ) -> None:
        """Append checked batches of another cluster, with their offsets and this leader's epoch. They are the first
        ones in `records`. Raises StorageError.
        """
        end_offset = self.log.log_end_offset
        for batch in batches:
            batch.assign(batch.base_offset, role.leader_epoch)
        appended_ms = self.log.late_append_ms(min((batch.max_timestamp for batch in batches), default=now_ms), now_ms)
        try:
            self.log.append_copied(records, batches, now_ms, appended_ms)
        finally:
            if self.log.log_end_offset > end_offset:
                self._appended(role, now)

    @compiled
    def _appended(self, role: LeaderRole, now: float) -> None:
        if role.appended(self.log.log_end_offset, now, durable=not self.log.syncs):
            self._high_watermark_moved()
        if self.readers.at_end:
            self.readers.log_grew()

    @compiled
    def await_acknowledgement(self, part: AwaitedOffset, acks: int) -> None:
        """Complete this part of a produce once its offset is acknowledged, or never will be."""
        if self.error:
            part.settle(self.error)
        else:
            self.acks.add(part, acks)

    def release_acknowledgements(self) -> None:
        """End `acks.hold`."""
        self.acks.release(self.leader)

    @compiled
    def synced(self, offset: int, now: float) -> None:
        """The log is durable up to `offset`."""
        role = self.leader
        if role is not None:
            if role.synced(offset, now):
                self._high_watermark_moved()
            self.acks.settle_synced(role)

    def _durable_end_offset(self) -> int:
        return self.log.durable_offset if self.log.syncs else self.log.log_end_offset

    def _settle_all(self, error: ErrorCode) -> None:
        self.acks.fail_all(error)
        while self._waiting_for_starts:
            self._waiting_for_starts.popleft().settle(error)

    # Replication, as the leader

    @compiled
    def follower_fetched(
        self,
        replica_id: int,
        broker_epoch: int,
        fetch_offset: int,
        log_start_offset: int,
        now: float,
        *,
        leader_epoch: int = NO_EPOCH,
    ) -> IsrChange | None:
        """A follower asks for this offset, so it has everything before it. Returns the ISR change to send, if this
        allows one.

        `leader_epoch` is the one that the follower names. The caller has checked it and the offset. WireError if the
        sender is not a replica, or was restarted since.
        """
        role = self.leader
        if role is None:
            raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if replica_id not in role.followers:
            # The metadata that makes it a replica may not have arrived here yet, so it must try again.
            unknown = leader_epoch == NO_EPOCH
            raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER if unknown else ErrorCode.UNKNOWN_LEADER_EPOCH)
        if role.is_stale_fetcher(replica_id, broker_epoch):
            raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        moved, change = role.follower_fetched(replica_id, fetch_offset, log_start_offset, broker_epoch, now)
        if moved:
            self._high_watermark_moved()
        if self._waiting_for_starts:
            self.settle_starts()
        return change

    def isr_committed(
        self, change: IsrChange, leader_epoch: int, partition_epoch: int, isr: Iterable[int], now: float
    ) -> bool:
        """The controller has committed an ISR change. Returns whether the change is new to this replica."""
        role = self.leader
        if role is None:
            return False
        before = role.high_watermark
        news = role.handle_alter_response(
            change, leader_epoch=leader_epoch, partition_epoch=partition_epoch, isr=isr, now=now
        )
        if role.high_watermark > before:
            self._high_watermark_moved()
        return news

    # Replication, as a follower

    @compiled
    def append_as_follower(
        self, records: memoryview | None, leader_high_watermark: int, now_ms: int, appended_ms: int = 0
    ) -> int:
        """Append the leader's records, if any. Returns and raises like `PartitionLog.append_as_follower`."""
        size, epoch = 0, self.follower.leader_epoch
        if records:
            size = self.log.append_as_follower(records, now_ms, leader_epoch=epoch, appended_ms=appended_ms)
        if self.follower.learn_high_watermark(leader_high_watermark, self.log.log_end_offset):
            self._high_watermark_moved()
        return size

    def start_as_follower(self, leader_log_start_offset: int) -> int:
        """Move this log's start to where the leader's log starts."""
        return min(leader_log_start_offset, self.follower.high_watermark)

    # Rewinds, for `replicas/rewinds.py`

    def truncating_diverged(self, epoch: int, end_offset: int, now_ms: int) -> Steps[None]:
        """The leader's log has nothing beyond `end_offset` of `epoch`, the largest epoch that both may share."""
        yield from self.truncating(shared_end(self.log, epoch, end_offset), now_ms)

    def truncating(self, offset: int, now_ms: int) -> Steps[None]:
        """Truncate the log to `offset`, or to the start of the batch that contains it."""
        return self.log.truncating(offset, now_ms, self.follower.truncated)

    def restarting(self, offset: int, now_ms: int) -> Steps[None]:
        """Delete the log and start again at `offset`, because the leader or a mirror's source has nothing before it."""
        return self.log.restarting(offset, now_ms, self._go_on_at)

    def restarting_after_remote(
        self, offset: int, now_ms: int, *, log_start_offset: int, epochs: Sequence[tuple[int, int]], producers: bytes
    ) -> Steps[None]:
        """Delete the log and go on at `offset`. The bucket has the records before it, which are all committed.

        See `PartitionLog.restarting_after_remote`. A leader may do this only while it `awaits_bucket`.
        """
        return self.log.restarting_after_remote(
            offset, now_ms, self._go_on_at, log_start_offset=log_start_offset, epochs=epochs, producers=producers
        )

    def regaining_start(self, offset: int, epochs: Sequence[tuple[int, int]]) -> Steps[None]:
        """See `PartitionLog.regaining_start`."""
        yield from self.log.regaining_start(offset, epochs)
        if self.leader is not None:
            self.leader.start_offset = offset

    def append_from_remote(self, batch: RecordBatch, now_ms: int, appended_ms: int = 0) -> None:
        """Take the next batch back from the bucket, after `restarting_after_remote`."""
        self.log.append_copied(batch.view, [batch], now_ms, appended_ms)
        self._go_on_at(self.log.log_end_offset)

    def _go_on_at(self, offset: int) -> None:
        log = self.log
        self.follower.high_watermark = offset
        if (role := self.leader) is not None:
            log.assign_epoch(role.leader_epoch)
            role.start_offset = log.log_start_offset
            role.high_watermark = role.end_offset = role.acked_end_offset = role.epoch_start_offset = offset
        self.readers.tell_all()

    # The log's start

    def retained_from(self, now_ms: int) -> int:
        """The log's start after retention. Raises StorageError.

        A mirror's start follows only its source's, and a follower's its leader's. A follower's segments may end
        elsewhere, and so be older.
        """
        if self.mirror is not None or (self.leader is None and self.log.ages_from_append):
            return self.log.log_start_offset
        return self.log.retained_from(self.high_watermark, now_ms)

    def advance_log_start(self, offset: int) -> None:
        """Readers can no longer get records before `offset`. This is already durable (`logs/start_offsets.py`)."""
        if offset > self.log.log_start_offset:
            self._discard(self.log.advance_log_start(offset))
            if self.leader is not None:
                self.leader.start_offset = offset
                self.settle_starts()
            self.readers.tell_all()

    def await_low_watermark(self, part: AwaitedOffset) -> None:
        """Complete this part once the logs of all replicas that count start at its offset or later."""
        self._waiting_for_starts.append(part)
        self.settle_starts()

    def settle_starts(self) -> bool:
        """Complete the deletions that the replicas' starts allow. Returns whether any still wait."""
        role = self.leader
        return settle_reached(self._waiting_for_starts, -1 if role is None else role.low_watermark)

    @compiled
    def _high_watermark_moved(self) -> None:
        role, unstable = self.leader, self.log.producers.unstable
        if unstable.first is not None:
            unstable.replicated(self.high_watermark)
        if role is not None and self.acks.unreplicated:
            self.acks.settle_replicated(role)
        if self.on_change is not None:
            self.on_change()
        if self.readers.at_high_watermark:
            self.readers.high_watermark_moved()
