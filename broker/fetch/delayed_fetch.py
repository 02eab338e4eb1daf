"""One Fetch request, from its first check of the partitions to its answer.

A fetch checks the changed partitions of its session, and works out the answer for each (`_Look`). It does not read from
the disk yet. It is answered at once if it may not wait, if there is enough to send, or if the client must know
something: an error, a diverging epoch, or a better replica to read from. Otherwise it waits. When one of its partitions
changes, the fetch checks that partition again.

When the fetch is answered, the session notes what the client now knows. Records in memory are used directly. Larger
amounts are sent from the page cache with `sendfile`, and others are read in a thread. If a check needs an index that is
not cached, a thread loads that first, and the fetch checks again.

Records in the bucket are served from the cache in the same way. While they are being downloaded, the partition counts
as having nothing to send, so the fetch's other partitions never wait for them.

A follower's fetch also reports the follower's position. This counts once, for the partitions that the request names. It
may move a high watermark, and a client that waited for that may write to any partition at once. So partitions may
change while a fetch checks them, and need another check before their answer is made.
"""

from __future__ import annotations

from collections.abc import Callable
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
_FIRST_VERSION_WITH_STORAGE_ERROR: Final = 6
_NOTHING: Final = memoryview(b"")

_log: Final = get_logger("barnabas.broker.fetch")


class _Look(msgspec.Struct):
    """The result of checking one partition."""

    asked: SessionPartition
    data: PartitionData
    records: LogSlice | None = None
    quiet: bool = False
    urgent: bool = False
    is_held_back: bool = False
    aborted: list[AbortedTransaction] | None = None


class PendingFetch(msgspec.Struct, eq=False):
    """See the module's text. The reply is called once, with an answer that has its records."""

    _host: FetchHost[PendingFetch]
    _context: FetchContext
    _params: FetchParams
    _reply: Callable[[FetchResponse], None] | None
    _looks: list[_Look] = msgspec.field(default_factory=list)
    _bytes: int = 0
    _limited: int = 0  # bytes that count against a throttle
    _held_back: int = 0  # partitions that a throttle left without records
    _downloads: bool = False  # whether a partition waits for the bucket
    _loads: list[Work] = msgspec.field(default_factory=list)  # not empty while a thread loads them
    _is_waiting: bool = False
    _is_late: bool = False
    _overtime: bool = False
    _urgent: bool = False
    _lost: int = 0
    _queued: bool = False
    done: bool = False
    deadline: float = 0.0

    # Waiting

    def start(self) -> None:
        """Answer if there is enough, otherwise wait."""
        session = self._context.session
        session.waiter = self
        if self._params.from_follower and session.fetcher_epoch != self._params.replica_epoch:
            session.fetcher_epoch = self._params.replica_epoch
            session.look_at_all()
        self._is_late = self._params.max_wait <= 0
        self._decide()

    def _decide(self) -> None:
        if self.done or self._loads:
            return
        self._look()
        if self._loads:
            self._host.load_then(self._loads, self._loaded)
        elif self._is_enough():
            self._answer()
        elif self._is_late:
            self._answer_or_await_downloads()
        else:
            self._watch_all()
            if not self._is_waiting:
                self._is_waiting = True
                self._host.wait(self, self._params.max_wait)

    def _loaded(self) -> None:
        self._loads = []
        self._decide()

    def wake(self) -> None:
        if not self._queued and not self.done:
            self._queued = True
            self._host.look_again(self)

    def look_again(self) -> None:
        """After `wake`: answer if there is enough now."""
        self._queued = False
        self._decide()

    def expire(self) -> None:
        """The wait has timed out: answer with whatever there is."""
        self._is_late = True
        self._decide()

    def answer_now(self) -> None:
        self._loads = []  # a thread may be using the list
        self._look()
        self._answer()

    def _answer_or_await_downloads(self) -> None:
        """An answer without any records waits for the bucket until `remote.fetch.max.wait.ms` have passed in all."""
        if self._downloads and not (self._bytes or self._urgent or self._overtime):
            left = remote_logs_or_error(self._host.remote).fetch_wait - max(self._params.max_wait, 0.0)
            if left > 0:
                self._overtime, self._is_waiting, self._is_late = True, True, False
                self._params.min_bytes = 1
                self._watch_all()
                self._host.wait(self, left)
                return
        self._answer()

    def _is_enough(self) -> bool:
        session = self._context.session
        return self._urgent or self._bytes >= self._params.min_bytes or self._lost == len(session.partitions)

    def _watch_all(self) -> None:
        """Watch all partitions, including those with too few records, because more may come."""
        for look in self._looks:
            partition = look.asked.partition
            if partition is not None and not look.is_held_back:
                partition.readers.watch(look.asked, from_follower=self._params.from_follower)
        self._looks = []  # the next check creates them again

    # Checking

    def _look(self) -> None:
        """Check the changed partitions, within the size limits."""
        params = self._params
        allowed = None if params.quota is None else params.quota()
        most = params.max_bytes if allowed is None else min(params.max_bytes, allowed)
        left, first = most, allowed != 0
        self._looks, self._urgent, self._lost = [], False, 0
        self._limited = self._held_back = 0
        self._downloads = False
        for asked in self._context.session.to_look_at():
            asked.has_changed = False
            look = _Look(asked, PartitionData(partition_index=asked.index, high_watermark=-1, records=_NOTHING))
            self._looks.append(look)
            try:
                if params.may_read is not None and not params.may_read(asked.topic):
                    raise WireError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
                partition = asked.partition
                if partition is None or partition.error:
                    asked.partition = None
                    asked.partition = partition = self._host.find(asked.topic, asked.index)
                room = asked.max_bytes if asked.max_bytes < left else left
                self._look_at(partition, asked, look, room, first)
                if allowed is not None and look.records is not None and _may_be_cut(look.records, room):
                    look.records = whole_batches(look.records)
                if params.read_committed and look.records is not None and look.aborted is None:
                    look.aborted = without_waiting(partition.log.aborted_transactions, asked.fetch_offset, look.records)
            except WouldBlock as blocked:
                self._put_off(look, blocked.work)
            except WireError as error:
                self._refuse(look, error.code)
            except CorruptIndex:
                self._refuse(look, ErrorCode.KAFKA_STORAGE_ERROR)
            except StorageError as error:
                self._host.storage_failed(error)
                self._refuse(look, ErrorCode.KAFKA_STORAGE_ERROR)
            if look.records is not None:
                first = False
                left = left - look.records.size if left > look.records.size else 0
        self._bytes = most - left if left else sum(look.records.size for look in self._looks if look.records)
        if allowed is not None and self._bytes >= allowed // 2:
            self._urgent = True  # the quota may never allow `min_bytes`, and whole batches seldom fill it exactly

    def _put_off(self, look: _Look, load: Work) -> None:
        """If the fetch must be answered before the load has ended, the partition has nothing to send yet."""
        assert look.asked.partition is not None
        self._loads.append(load)
        look.records, look.quiet = None, False
        self._describe(look.asked.partition, look)

    def _refuse(self, look: _Look, error: ErrorCode) -> None:
        """A topic that does not exist (yet) and known damage are reported only when the fetch is answered anyway,
        because some clients ask again at once. Other errors end the wait.
        """
        lost = error in (ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        self._lost += lost
        partition = look.asked.partition
        if partition is not None and not self._params.from_follower:
            partition.statistics.refused_fetches += error != ErrorCode.NOT_LEADER_OR_FOLLOWER
        look.records = None
        if not lost:
            self._urgent |= error != ErrorCode.CORRUPT_MESSAGE
            look.data.aborted_transactions = None
        look.data.error_code = self._for_version(error)

    def _for_version(self, error: ErrorCode) -> ErrorCode:
        if error == ErrorCode.KAFKA_STORAGE_ERROR and self._params.version < _FIRST_VERSION_WITH_STORAGE_ERROR:
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        return error

    def _look_at(self, partition: Partition, asked: SessionPartition, look: _Look, max_bytes: int, first: bool) -> None:
        params, data = self._params, look.data
        partition.check(asked.current_leader_epoch, leader_only=params.leader_only)
        if partition.leader is None and self._host.needs_leader(partition, asked.fetch_offset):
            raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if params.rack and not params.leader_only and partition.leader is not None:
            preferred = self._host.preferred_replica(partition, params.rack, asked.fetch_offset)
            if preferred is not None:
                self._describe(partition, look)
                data.preferred_read_replica, data.aborted_transactions = preferred, None
                look.urgent = self._urgent = True
                return
        diverging = diverging_epoch(partition.log, asked.last_fetched_epoch, asked.fetch_offset)
        if diverging is not None:
            self._describe(partition, look)
            data.diverging_epoch.epoch, data.diverging_epoch.end_offset = diverging
            data.aborted_transactions = None
            look.urgent = self._urgent = True
            return
        log, offset = partition.log, asked.fetch_offset
        if params.from_follower:
            limit = log.log_end_offset
        else:
            limit = partition.last_stable_offset if params.read_committed else partition.high_watermark
        try:
            # After the limit no more records are looked for, but the offset may still be out of the log's range.
            look.records = without_waiting(log.locate, offset, max_bytes, limit, first)
        except WireError:
            if not is_remote(partition, offset):
                raise
            self._look_in_bucket(partition, look, max_bytes, limit, first)
            return
        if look.records is not None and look.records.is_damaged:
            raise WireError(ErrorCode.CORRUPT_MESSAGE)
        if params.from_follower and asked.named:
            self._note_follower(partition, asked)
            if limit < log.log_end_offset:
                # The follower's position moved the high watermark, and in response a client has written here.
                limit = log.log_end_offset
                look.records = without_waiting(log.locate, offset, max_bytes, limit, first)
        self._describe(partition, look)
        if params.from_follower and data.log_start_offset > max(asked.log_start_offset, asked.told_log_start_offset):
            self._urgent = True  # a client may wait until all replicas have deleted records
        if params.from_follower and (throttle := self._limit(partition)) is not None:
            self._slow_down(asked, look, max_bytes, throttle)
        look.quiet = offset >= limit or look.is_held_back
        if offset >= limit:
            if partition.is_doubtful and not params.from_follower:
                data.error_code = (
                    ErrorCode.NOT_LEADER_OR_FOLLOWER
                )  # reported when the wait times out, so that clients do not retry at once
            partition.readers.watch(asked, from_follower=params.from_follower)

    def _look_in_bucket(self, partition: Partition, look: _Look, max_bytes: int, limit: int, first: bool) -> None:
        if self._params.from_follower:
            raise WireError(ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE)
        asked, remote = look.asked, remote_logs_or_error(self._host.remote)
        records: RemoteRecords | None = None
        try:
            records = without_waiting(
                remote.locate, partition, asked.fetch_offset, max_bytes, limit, first, asked.may_be_sent
            )
        except NotDownloaded as missing:
            self._downloads = True
            if missing.failure is not None:  # reported when the wait ends, so that clients do not retry at once
                look.data.error_code = self._for_version(ErrorCode.KAFKA_STORAGE_ERROR)
        if records is not None:
            look.records, look.aborted = records, records.aborted
            self._urgent = True  # the end of a range may be less than `min_bytes`, and waiting would add nothing
        self._describe(partition, look)

    def _limit(self, partition: Partition) -> Throttle | None:
        """The throttle for the records that this follower gets, or None. In-sync replicas are never throttled."""
        role, replica_id = partition.leader, self._params.replica_id
        if not self._params.from_follower or role is None or replica_id in role.isr.committed:
            return None
        return self._host.throttles.for_sending(partition, replica_id)

    def _slow_down(self, asked: SessionPartition, look: _Look, max_bytes: int, throttle: Throttle) -> None:
        """Send no more than the throttle allows. If it allows nothing now, check again later."""
        partition, records = asked.partition, look.records
        if partition is None or records is None or not records.size:
            return
        pause, room = throttle.pause(self._host.clock()), throttle.portion - self._limited
        if pause > 0 or room <= 0:
            look.records = None
            look.is_held_back = True
            self._host.look_later(asked, later(pause, self._held_back))
            self._held_back += 1
            return
        if records.size > room:
            log = partition.log
            look.records = without_waiting(
                log.locate, asked.fetch_offset, min(max_bytes, room), log.log_end_offset, True
            )
        self._limited += 0 if look.records is None else look.records.size

    def _note_follower(self, partition: Partition, asked: SessionPartition) -> None:
        params = self._params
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

    def _describe(self, partition: Partition, look: _Look) -> None:
        data = look.data
        data.high_watermark = partition.high_watermark
        data.last_stable_offset = partition.last_stable_offset
        data.log_start_offset = partition.log.log_start_offset
        if self._params.from_follower and look.asked.fetch_offset < partition.log.removed_below:
            data.removed_below = partition.log.removed_below
        data.aborted_transactions = [] if self._params.read_committed else None

    # Answering

    def _answer(self) -> None:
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
        reads: list[tuple[PartitionData, LogSlice]] = []
        answer: FetchResponse.FetchableTopicResponse | None = None
        last_topic: TopicKey | None = None
        for look in self._looks:
            asked, records = look.asked, look.records
            if records is not None and look.aborted and self._params.read_committed:
                _add_aborted(look)
            size = 0 if records is None else records.size
            if size and asked.partition:
                self._count(asked.partition, size)
            if records is not None and not self._take(look.data, records):
                reads.append((look.data, records))
            if session.tell(
                asked,
                look.data,
                records_size=size,
                urgent=look.urgent,
                quiet=look.quiet and not asked.has_changed,
                incremental=context.is_incremental,
            ):
                if answer is None or asked.topic != last_topic:
                    last_topic = asked.topic
                    answer = _topic_answer(asked.topic)
                    response.responses.append(answer)
                answer.partitions.append(look.data)
        response.session_id = context.finish(self._host.clock())
        self._looks = []
        if reads:
            self._host.read_then(reads, lambda: self._finish(response))
        else:
            self._finish(response)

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

    def _take(self, data: PartitionData, records: LogSlice) -> bool:
        """Add the records to the answer if this does not have to wait for the disk. An error here is reported too."""
        try:
            if records.size >= _SENDFILE_BYTES and records.fd >= 0:
                # Sending must not wait for the disk either.
                if not records.is_cached():
                    return False
                data.records = records  # type: ignore[assignment]  # any part can be sent
                return True
            data.records = records.try_read()
            return data.records is not None
        except StorageError as error:
            self._host.storage_failed(error)
            data.error_code = ErrorCode.KAFKA_STORAGE_ERROR
            data.records = _NOTHING
            return True

    def _finish(self, response: FetchResponse) -> None:
        reply, self._reply = self._reply, None
        if reply is not None:
            reply(response)


def _may_be_cut(records: LogSlice, room: int) -> bool:
    """Only the limit cuts a batch of the local log. A range of the bucket may end anywhere."""
    return records.size >= room or isinstance(records, RemoteRecords)


def _add_aborted(look: _Look) -> None:
    """The client must skip the records of these transactions."""
    look.data.aborted_transactions = [
        FetchResponse.AbortedTransaction(producer_id=each.producer_id, first_offset=each.first_offset)
        for each in look.aborted or ()
    ]


def _topic_answer(topic: TopicKey) -> FetchResponse.FetchableTopicResponse:
    if isinstance(topic, str):
        return FetchResponse.FetchableTopicResponse(topic=topic)
    return FetchResponse.FetchableTopicResponse(topic_id=topic)
