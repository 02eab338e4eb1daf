"""One Fetch request, from its first check of the partitions to its response.

A fetch checks the changed partitions of its session, and finds the records of each (`_PartitionCheck`). It does not
read from the disk yet. It is answered at once if it may not wait, if there is enough to send, or if the client must
know
something: an error, a diverging epoch, or a better replica to read from. Otherwise it waits. When one of its partitions
changes, the fetch checks that partition again.

When the fetch is answered, the session records what the client now knows. A few records are copied into the response.
All others are sent from the page cache with `sendfile`, so a response takes little memory however slow its reader is. A
thread first loads the records that are not cached. If a check needs an index that is not cached, a thread loads that
first, and the fetch checks again.

Records in the bucket are served from the cache in the same way. While they are being downloaded, the partition counts
as having nothing to send, so the fetch's other partitions never wait for them.

A follower's fetch also reports the follower's position. This counts once, for the partitions that the request names. It
may move a high watermark, and a client that waited for that may write to any partition at once. So partitions may
change while a fetch checks them, and need another check before their response is made.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

import msgspec

from barnabas.broker.fetch.fetch_params import FetchParams
from barnabas.broker.fetch.fetch_session import FetchContext, SessionPartition, TopicKey
from barnabas.broker.fetch.replication_throttle import later
from barnabas.broker.fetch.whole_batches import whole_batches
from barnabas.broker.partitions.divergence import diverging_epoch
from barnabas.broker.partitions.remote_logs import (
    NotDownloaded,
    RemoteRecords,
    is_remote,
    remote_logs_or_error,
)
from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.fetch import FetchResponse
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import LogSlice, StorageError
from barnabas.storage.disk.waiting import Work, WouldBlock, without_waiting
from barnabas.storage.segments.index import CorruptIndex

if TYPE_CHECKING:
    from barnabas.broker.fetch.fetch_host import FetchHost
    from barnabas.broker.fetch.replication_throttle import Throttle
    from barnabas.broker.partitions.partition import Partition
    from barnabas.storage.segments.transaction_index import AbortedTransaction

PartitionData = FetchResponse.PartitionData

_SENDFILE_BYTES: Final = 64 * 1024
_COPIED_BYTES: Final = 1 << 20
"""A consumer's response has no more records in memory, even if each of its partitions has only a few."""
_FIRST_VERSION_WITH_STORAGE_ERROR: Final = 6
_NOTHING: Final = memoryview(b"")
_NOT_DIVERGING: Final = FetchResponse.EpochEndOffset()
_NO_LEADER: Final = FetchResponse.LeaderIdAndEpoch()
_NO_SNAPSHOT: Final = FetchResponse.SnapshotId()
"""All responses share these three, so they are never changed."""
_UNKNOWN_TOPIC: Final = (ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)

_log: Final = get_logger(__name__)


@compiled
class _PartitionCheck(msgspec.Struct, eq=False, gc=False):
    """The result of checking one partition."""

    asked: SessionPartition
    partition: Partition | None = None
    """None if the fetch is refused, so that the client learns no offsets."""
    records: LogSlice | None = None
    aborted: list[AbortedTransaction] | None = None
    error: int = 0
    quiet: bool = False
    """Whether there is nothing to report until the partition says so, or a throttle does."""
    diverging: tuple[int, int] | None = None
    preferred_replica: int = -1


@compiled
class PendingFetch:
    """`reply` is called once, with a response that has its records."""

    __slots__ = (
        "_bytes",
        "_context",
        "_downloads",
        "_held_back",
        "_host",
        "_is_late",
        "_is_waiting",
        "_limited",
        "_loads",
        "_lost",
        "_overtime",
        "_params",
        "_queued",
        "_reply",
        "_urgent",
        "deadline",
        "done",
    )

    @compiled
    def __init__(
        self,
        host: FetchHost[PendingFetch],
        context: FetchContext,
        params: FetchParams,
        reply: Callable[[FetchResponse], None],
    ) -> None:
        self._host: Final = host
        self._context: Final = context
        self._params: Final = params
        self._reply: Callable[[FetchResponse], None] | None = reply
        self._loads: list[Work] = []  # not empty while a thread loads them
        self._is_late = params.max_wait <= 0
        self._is_waiting = self._overtime = self._queued = self.done = False
        self.deadline = 0.0

    # Waiting

    @compiled
    def start(self) -> None:
        """Respond if there is enough, otherwise wait."""
        session = self._context.session
        session.waiter = self
        if self._params.from_follower and session.fetcher_epoch != self._params.replica_epoch:
            session.fetcher_epoch = self._params.replica_epoch
            session.check_all()
        self._decide()

    @compiled
    def _decide(self) -> None:
        if self.done or self._loads:
            return
        checks = self._check_partitions()
        if self._loads:
            self._host.load_then(self._loads, self._loaded)
        elif (
            self._urgent
            or self._bytes >= self._params.min_bytes
            or self._lost == len(self._context.session.partitions)
            or (self._bytes and any(map(self._has_whole_segment, checks)))
        ):
            self._respond(checks)
        elif self._is_late:
            self._respond_or_await_downloads(checks)
        else:
            self._watch_all(checks)
            if not self._is_waiting:
                self._is_waiting = True
                self._host.wait(self, self._params.max_wait)

    @property
    def is_followers(self) -> bool:
        return self._params.from_follower

    def _loaded(self) -> None:
        self._loads = []
        self._decide()

    @compiled
    def wake(self) -> None:
        if not self._queued and not self.done:
            self._queued = True
            self._host.recheck(self)

    @compiled
    def recheck(self) -> None:
        """After `wake`: respond if there is enough now."""
        self._queued = False
        self._decide()

    def expire(self) -> None:
        """The wait has timed out: respond with whatever there is."""
        self._is_late = True
        self._decide()

    def respond_now(self) -> None:
        self._loads = []  # a thread may be using the list
        self._respond(self._check_partitions())

    def _respond_or_await_downloads(self, checks: list[_PartitionCheck]) -> None:
        """A response without any records waits for the bucket until `remote.fetch.max.wait.ms` have passed in all."""
        if self._downloads and not (self._bytes or self._urgent or self._overtime):
            left = remote_logs_or_error(self._host.remote).fetch_wait - max(self._params.max_wait, 0.0)
            if left > 0:
                self._overtime, self._is_waiting, self._is_late = True, True, False
                self._params.min_bytes = 1
                self._watch_all(checks)
                self._host.wait(self, left)
                return
        self._respond(checks)

    def _has_whole_segment(self, check: _PartitionCheck) -> bool:
        """A response has the records of only one segment, so waiting adds none to those of a complete one."""
        partition = check.partition
        if partition is None or check.records is None or partition.error:
            return False
        limit = partition.last_stable_offset if self._params.read_committed else partition.high_watermark
        return check.asked.fetch_offset < partition.log.active.base_offset <= limit

    @compiled
    def _watch_all(self, checks: list[_PartitionCheck]) -> None:
        """Watch also the partitions with too few records, because more may come."""
        for check in checks:
            if not check.quiet and (partition := check.asked.partition) is not None:
                partition.readers.watch(check.asked, self._params.from_follower)

    # Checking

    @compiled
    def _check_partitions(self) -> list[_PartitionCheck]:
        """Check the changed partitions, within the size limits."""
        params, checks = self._params, []
        allowed = None if params.quota is None else params.quota()
        left = params.max_bytes if allowed is None or params.max_bytes < allowed else allowed
        first, size = allowed != 0, 0
        self._urgent = False
        self._lost = 0  # partitions whose topic is unknown
        self._limited = 0  # bytes that count against a throttle
        self._held_back = 0  # partitions that a throttle left without records
        self._downloads = False  # whether a partition waits for the bucket
        for asked in self._context.session.to_check():
            asked.has_changed = False
            checks.append(check := _PartitionCheck(asked))
            try:
                if params.may_read is not None and not params.may_read(asked.topic):
                    raise WireError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
                partition = asked.partition
                if partition is None or partition.error:
                    asked.partition = None
                    asked.partition = partition = self._host.find(asked.topic, asked.index)
                check.partition, room = partition, asked.max_bytes if asked.max_bytes < left else left
                self._check_partition(partition, asked, check, room, first)
                if check.records is not None:
                    if allowed is not None and _may_be_cut(check.records, room):
                        check.records = whole_batches(check.records)
                    if params.read_committed and check.records is not None and check.aborted is None:
                        check.aborted = partition.log.aborted_transactions(
                            asked.fetch_offset, check.records, waits=False
                        )
            except WouldBlock as blocked:
                self._loads.append(blocked.work)  # if the fetch must be answered before that ends, it sends nothing
                check.records, check.quiet = None, False
            except WireError as error:
                self._refuse(check, error.code)
            except CorruptIndex:
                self._refuse(check, ErrorCode.KAFKA_STORAGE_ERROR)
            except StorageError as error:
                self._host.storage_failed(error)
                self._refuse(check, ErrorCode.KAFKA_STORAGE_ERROR)
            if check.records is not None:
                first, size = False, size + check.records.size
                left = left - check.records.size if left > check.records.size else 0
        self._bytes = size
        if allowed is not None and size >= allowed // 2:
            self._urgent = True  # the quota may never allow `min_bytes`, and whole batches seldom fill it exactly
        return checks

    def _refuse(self, check: _PartitionCheck, error: ErrorCode) -> None:
        """A topic that does not exist (yet) and known corruption are reported only when the fetch is answered anyway,
        because some clients ask again at once. Other errors end the wait.
        """
        partition = check.asked.partition
        if partition is not None and not self._params.from_follower:
            is_beyond = (
                error == ErrorCode.OFFSET_OUT_OF_RANGE and check.asked.fetch_offset > partition.log.log_end_offset
            )
            if is_beyond and self._host.may_be_cut_off():
                error = ErrorCode.NOT_LEADER_OR_FOLLOWER  # a new leader may have that offset, so nobody must reset it
            partition.statistics.refused_fetches += error != ErrorCode.NOT_LEADER_OR_FOLLOWER
        if error in _UNKNOWN_TOPIC:
            self._lost += 1
        elif error != ErrorCode.CORRUPT_MESSAGE:
            self._urgent = True
        check.partition, check.records, check.quiet, check.error = None, None, False, self._for_version(error)

    def _for_version(self, error: ErrorCode) -> ErrorCode:
        if error == ErrorCode.KAFKA_STORAGE_ERROR and self._params.version < _FIRST_VERSION_WITH_STORAGE_ERROR:
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        return error

    @compiled
    def _check_partition(
        self, partition: Partition, asked: SessionPartition, check: _PartitionCheck, max_bytes: int, first: bool
    ) -> None:
        params, log, offset = self._params, partition.log, asked.fetch_offset
        partition.check(asked.current_leader_epoch, leader_only=params.leader_only)
        role = partition.leader
        if role is None:
            if self._host.needs_leader(partition, offset):
                raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        elif params.rack and not params.leader_only:
            preferred = self._host.preferred_replica(partition, params.rack, offset)
            if preferred is not None:
                check.preferred_replica, self._urgent = preferred, True
                return
        if asked.last_fetched_epoch >= 0 and (diverging := diverging_epoch(log, asked.last_fetched_epoch, offset)):
            check.diverging, self._urgent = diverging, True
            return
        if params.from_follower:
            limit = log.log_end_offset
        elif params.read_committed and log.producers.unstable.first is not None:
            limit = partition.last_stable_offset
        else:
            limit = (role or partition.follower).high_watermark
        try:
            # After the limit no more records are looked for, but the offset may still be out of the log's range.
            records = check.records = log.locate(offset, max_bytes, limit, first, waits=False)
        except WireError:
            if not is_remote(partition, offset):
                raise
            self._check_remote(partition, check, max_bytes, limit, first)
            return
        if records is not None and records.is_corrupt:
            raise WireError(ErrorCode.CORRUPT_MESSAGE)
        if params.from_follower:
            limit = self._check_for_follower(partition, check, max_bytes, first)
        if offset >= limit:
            check.quiet = True
            if partition.is_doubtful and not params.from_follower:
                check.error = ErrorCode.NOT_LEADER_OR_FOLLOWER  # reported when the wait ends, so that clients pause
            partition.readers.watch(asked, params.from_follower)

    @compiled
    def _check_for_follower(self, partition: Partition, check: _PartitionCheck, max_bytes: int, first: bool) -> int:
        """Record the follower's position, and apply its throttle. Returns the end of the log that `check` has seen."""
        params, asked, log = self._params, check.asked, partition.log
        limit = log.log_end_offset
        if asked.named:
            change = partition.follower_fetched(
                params.replica_id,
                params.replica_epoch,
                asked.fetch_offset,
                asked.log_start_offset,
                self._host.clock(),
                leader_epoch=asked.current_leader_epoch,
            )
            asked.named = False
            if change is not None:
                self._host.change_isr(partition, change)
            if limit < log.log_end_offset:
                # The follower's position moved the high watermark, and in response a client has written here.
                limit = log.log_end_offset
                check.records = log.locate(asked.fetch_offset, max_bytes, limit, first, waits=False)
        if log.log_start_offset > asked.log_start_offset and log.log_start_offset > asked.told_log_start_offset:
            self._urgent = True  # a client may wait until all replicas have deleted records
        if check.records is not None and (throttle := self._limit(partition)) is not None:
            self._slow_down(asked, check, max_bytes, throttle)
        return limit

    def _check_remote(
        self, partition: Partition, check: _PartitionCheck, max_bytes: int, limit: int, first: bool
    ) -> None:
        if self._params.from_follower:
            raise WireError(ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE)
        asked, remote = check.asked, remote_logs_or_error(self._host.remote)
        records: RemoteRecords | None = None
        try:
            records = without_waiting(
                remote.locate, partition, asked.fetch_offset, max_bytes, limit, first, asked.may_be_sent
            )
        except NotDownloaded as missing:
            self._downloads = True
            if missing.failure is not None:  # reported when the wait ends, so that clients do not retry at once
                check.error = self._for_version(ErrorCode.KAFKA_STORAGE_ERROR)
        if records is not None:
            check.records, check.aborted = records, records.aborted
            self._urgent = True  # the end of a range may be less than `min_bytes`, and waiting would add nothing

    @compiled
    def _limit(self, partition: Partition) -> Throttle | None:
        """The throttle for the records that this follower gets, or None. In-sync replicas are never throttled."""
        role, replica_id = partition.leader, self._params.replica_id
        if role is None or replica_id in role.isr.committed:
            return None
        return self._host.throttles.for_sending(partition, replica_id)

    def _slow_down(self, asked: SessionPartition, check: _PartitionCheck, max_bytes: int, throttle: Throttle) -> None:
        """Send no more than the throttle allows. If it allows nothing now, check again later."""
        partition, records = asked.partition, check.records
        if partition is None or records is None or not records.size:
            return
        pause, room = throttle.pause(self._host.clock()), throttle.portion - self._limited
        if pause > 0 or room <= 0:
            check.records, check.quiet = None, True
            self._host.recheck_later(asked, later(pause, self._held_back))
            self._held_back += 1
            return
        if records.size > room:
            log = partition.log
            check.records = log.locate(asked.fetch_offset, min(max_bytes, room), log.log_end_offset, waits=False)
        self._limited += 0 if check.records is None else check.records.size

    # Responding

    @compiled
    def _respond(self, checks: list[_PartitionCheck]) -> None:
        self.done = True
        context, session = self._context, self._context.session
        if session.waiter is self:
            session.waiter = None
        try:
            context.check_epoch()
        except WireError as error:
            self._finish(FetchResponse(error_code=error.code, session_id=session.id))
            return
        response = FetchResponse()
        reads: list[tuple[PartitionData, LogSlice, bool]] = []
        room = self._params.max_bytes if self._params.from_follower else _COPIED_BYTES
        part: FetchResponse.FetchableTopicResponse | None = None
        last_topic: TopicKey | None = None
        for check in checks:
            asked, partition, records, size = check.asked, check.partition, check.records, 0
            data = _refusal(check) if partition is None else self._describe(partition, check)
            if records is not None and partition is not None:
                if size := records.size:
                    self._count(partition, size)
                if is_copied := records.fd < 0 or (size < _SENDFILE_BYTES and size <= room):
                    room -= size
                if not self._take(data, records, is_copied):
                    reads.append((data, records, is_copied))
            if session.tell(
                asked,
                data,
                records_size=size,
                urgent=check.diverging is not None or check.preferred_replica >= 0,
                quiet=check.quiet and not asked.has_changed,
                incremental=context.is_incremental,
            ):
                if part is None or asked.topic != last_topic:
                    last_topic = asked.topic
                    part = _topic_response(asked.topic)
                    response.responses.append(part)
                part.partitions.append(data)
        response.session_id = context.finish(self._host.clock())
        if reads:
            self._host.read_then(reads, partial(self._finish, response))
        else:
            self._finish(response)

    @compiled
    def _describe(self, partition: Partition, check: _PartitionCheck) -> PartitionData:
        """The partition's response, without its records."""
        log, high_watermark = partition.log, (partition.leader or partition.follower).high_watermark
        data = PartitionData(
            partition_index=check.asked.index,
            error_code=check.error,
            high_watermark=high_watermark,
            last_stable_offset=partition.last_stable_offset,
            log_start_offset=log.log_start_offset,
            diverging_epoch=_NOT_DIVERGING,
            current_leader=_NO_LEADER,
            snapshot_id=_NO_SNAPSHOT,
            aborted_transactions=None,
            preferred_read_replica=check.preferred_replica,
            records=_NOTHING,
        )
        if log.removed_below and self._params.from_follower and check.asked.fetch_offset < log.removed_below:
            data.removed_below = log.removed_below
        if self._params.from_follower and check.records is not None:
            data.appended_ms = check.records.appended_ms
        if check.diverging is not None:
            epoch, end_offset = check.diverging
            data.diverging_epoch = FetchResponse.EpochEndOffset(epoch=epoch, end_offset=end_offset)
        elif self._params.read_committed and check.preferred_replica < 0:
            data.aborted_transactions = _aborted(check.aborted) if check.aborted and check.records is not None else []
        return data

    @compiled
    def _count(self, partition: Partition, size: int) -> None:
        """This many bytes of records are sent."""
        if not self._params.from_follower:
            counts = partition.statistics
            counts.fetches += 1
            counts.bytes_out += size
            return
        self._host.statistics.replication_bytes_out += size
        if (throttle := self._limit(partition)) is not None:
            throttle.transferred(size, self._host.clock())

    @compiled
    def _take(self, data: PartitionData, records: LogSlice, is_copied: bool) -> bool:
        """Add the records to the response if this does not have to wait for the disk. An error here is reported too."""
        try:
            if not is_copied:
                # Sending must not wait for the disk either.
                if not records.is_cached():
                    return False
                data.records = records  # type: ignore[assignment]  # any part can be sent
                return True
            data.records = records.try_read()
            return data.records is not None
        except MemoryError:
            return False  # a thread tries again, and reports the shortage
        except StorageError as error:
            self._host.storage_failed(error)
            data.error_code = ErrorCode.KAFKA_STORAGE_ERROR
            data.records = _NOTHING
            return True

    @compiled
    def _finish(self, response: FetchResponse) -> None:
        reply, self._reply = self._reply, None
        if reply is not None:
            reply(response)


@compiled
def _may_be_cut(records: LogSlice, room: int) -> bool:
    """Only the limit cuts a batch of the local log. A range of the bucket may end anywhere."""
    return records.size >= room or isinstance(records, RemoteRecords)


def _refusal(check: _PartitionCheck) -> PartitionData:
    return PartitionData(
        partition_index=check.asked.index,
        error_code=check.error,
        high_watermark=-1,
        aborted_transactions=[] if check.error in _UNKNOWN_TOPIC else None,
        records=_NOTHING,
    )


def _aborted(transactions: list[AbortedTransaction]) -> list[FetchResponse.AbortedTransaction]:
    """The client must skip the records of these transactions."""
    return [
        FetchResponse.AbortedTransaction(producer_id=each.producer_id, first_offset=each.first_offset)
        for each in transactions
    ]


@compiled
def _topic_response(topic: TopicKey) -> FetchResponse.FetchableTopicResponse:
    if isinstance(topic, str):
        return FetchResponse.FetchableTopicResponse(topic=topic)
    return FetchResponse.FetchableTopicResponse(topic_id=topic)
