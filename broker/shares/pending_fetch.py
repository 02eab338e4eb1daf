"""One ShareFetch, from the moment at which its acknowledgements are settled until its response.

Records are acquired only when the response is made, so a fetch that waits holds nothing. It waits in the queue of each
of its share partitions, which serve their fetches in the order of arrival. A partition that has given records moves to
the end of the session, so that a busy partition does not starve the others.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from barnabas.broker.shares.ledger import Claim
from barnabas.protocol.errors import ErrorCode, WireError, without_frames
from barnabas.protocol.messages.share_fetch import ShareFetchRequest, ShareFetchResponse
from barnabas.storage.disk.disk import LogSlice, StorageError

if TYPE_CHECKING:
    from barnabas.broker.shares.sessions import Session
    from barnabas.broker.shares.share_partition import SharePartition
    from barnabas.broker.shares.shares import Shares
    from barnabas.protocol.types import TopicIdPartition

PartitionData = ShareFetchResponse.PartitionData
PartitionResponses = dict[tuple[bytes, int], PartitionData]

RECORD_LIMIT: Final = 1
"""The acquire mode in which `max_records` is exact."""
_SENDFILE_BYTES: Final = 64 * 1024


class PendingShareFetch:
    """`reply` is called once, when `responses` is complete."""

    def __init__(
        self,
        shares: Shares,
        session: Session,
        body: ShareFetchRequest,
        *,
        max_bytes: int,
        check_topic: Callable[[bytes], None],
        quota: Callable[[], int | None] | None,
        reply: Callable[[PartitionResponses], None],
    ) -> None:
        """`check_topic` raises WireError unless the member may read the topic. `quota` is as for Fetch."""
        self._shares: Final = shares
        self._session: Final = session
        self._body: Final = body
        self._max_bytes: Final = min(body.max_bytes, max_bytes)
        self._check_topic: Final = check_topic
        self._quota: Final = quota
        self._reply: Final = reply
        self._queues: Final[dict[SharePartition, None]] = {}
        self._has_begun = False
        self._is_due = False
        self._is_abandoned = False
        self._arrived = shares.replicas.clock()
        self.responses: Final[PartitionResponses] = {}
        self.done = False
        self.deadline = 0.0
        if session.fetch is not None:
            session.fetch.abandon()
        session.fetch = self

    def start(self) -> None:
        """Respond if there are records, otherwise wait."""
        body = self._body
        self._has_begun = True
        if self._is_abandoned or body.max_records <= 0 or self._max_bytes <= 0:
            self._respond([])
            return
        wait = body.max_wait_ms / 1000
        has_failed = any(data.acknowledge_error_code for data in self.responses.values())
        self._check(is_last=has_failed or self._shares.replicas.clock() >= self._arrived + wait)
        if not self.done:
            self._shares.waiting.add(self, wait)

    def recheck(self) -> None:
        """Something has changed in one of the partitions."""
        self._is_due = False
        if not self.done:
            self._check(is_last=False)

    def recheck_soon(self) -> None:
        """See `share_partition.Waiter`."""
        if not self._is_due:
            self._is_due = True
            self._shares.replicas.background.soon(self.recheck)

    def expire(self) -> None:
        """The wait has timed out: respond with whatever there is."""
        self._check(is_last=True)

    def abandon(self) -> None:
        """See `sessions.OpenFetch`."""
        self._is_abandoned = True
        if self._has_begun and not self.done:
            self._respond([])

    def _check(self, *, is_last: bool) -> None:
        session, shares = self._session, self._shares
        ready: dict[TopicIdPartition, SharePartition] = {}
        errors: dict[TopicIdPartition, WireError] = {}
        waiting: dict[SharePartition, int] = {}
        for key, wanted in session.partitions.items():
            try:
                self._check_topic(key[0])
                share = shares.serving(session, key, wanted)
            except WireError as error:
                errors[key] = without_frames(error)
                is_last |= wanted.told != error.code
                continue
            waiting[share] = wanted.turn
            if share.checks_done >= wanted.turn:
                ready[key] = share
        allowed = None if self._quota is None else self._quota()
        max_bytes = self._max_bytes if allowed is None else min(self._max_bytes, allowed)
        # A partition without state stays so until the group's next heartbeat, and Java's consumer does not back off.
        lacks_state = any(error.code == ErrorCode.UNKNOWN_SERVER_ERROR for error in errors.values())
        is_last |= (
            not (waiting or lacks_state) or not max_bytes or (self._body.min_bytes <= 0 and len(ready) == len(waiting))
        )
        taken = (
            self._take(ready, max_bytes, errors)
            if max_bytes and (is_last or self._has_enough(ready, max_bytes))
            else []
        )
        if taken or is_last or len(errors) + len(waiting) > len(session.partitions):
            self._tell(ready, errors)
            self._respond(taken)
            return
        for share, turn in waiting.items():
            share.waiters[self], self._queues[share] = turn, None

    def _has_enough(self, ready: dict[TopicIdPartition, SharePartition], max_bytes: int) -> bool:
        needed = min(self._body.min_bytes, max_bytes)
        try:
            return needed <= 1 or sum(share.available_bytes(needed) for share in ready.values()) >= needed
        except (WireError, StorageError):
            return True  # `_take` reports it

    def _take(
        self, ready: dict[TopicIdPartition, SharePartition], room: int, errors: dict[TopicIdPartition, WireError]
    ) -> list[tuple[PartitionData, list[LogSlice]]]:
        """Acquire records, within the request's limits."""
        body, session = self._body, self._session
        taken: list[tuple[PartitionData, list[LogSlice]]] = []
        left = body.max_records
        for key, share in ready.items():
            if share.next_offset() is None:
                continue
            claim = Claim(session.member, left, body.batch_size, is_exact=body.share_acquire_mode == RECORD_LIMIT)
            try:
                slices = share.take(claim, room, is_first=not taken)
            except WireError as error:
                errors[key] = without_frames(error)
                continue
            except StorageError as error:
                self._shares.replicas.storage_failed(error)
                errors[key] = WireError(ErrorCode.KAFKA_STORAGE_ERROR)
                continue
            if slices:
                size = sum(each.size for each in slices)
                taken.append((self._record_acquired(key, share, claim, size), slices))
                left, room = left - claim.taken, room - size
                if left <= 0 or room <= 0:
                    break
        return taken

    def _record_acquired(self, key: TopicIdPartition, share: SharePartition, claim: Claim, size: int) -> PartitionData:
        data = self.response_for(key)
        data.acquired_records = [
            ShareFetchResponse.AcquiredRecords(
                first_offset=span.first, last_offset=span.end - 1, delivery_count=span.deliveries
            )
            for span in claim.spans
        ]
        self._session.served(key)
        self._shares.statistics.delivered += claim.taken
        share.partition.statistics.fetches += 1
        share.partition.statistics.bytes_out += size
        return data

    def _tell(self, ready: dict[TopicIdPartition, SharePartition], errors: dict[TopicIdPartition, WireError]) -> None:
        """Name the partitions with errors, and those that are new or have recovered."""
        for key, wanted in self._session.partitions.items():
            if (error := errors.get(key)) is not None:
                data = self.response_for(key)
                data.error_code = wanted.told = error.code
                data.error_message = error.message
            elif wanted.told is not ErrorCode.NONE and key in ready:
                self.response_for(key)
                wanted.told = ErrorCode.NONE

    def response_for(self, key: TopicIdPartition) -> PartitionData:
        """The partition's part of the response."""
        data = self.responses.get(key)
        if data is None:
            data = self.responses[key] = PartitionData(partition_index=key[1])
        return data

    def _respond(self, taken: list[tuple[PartitionData, list[LogSlice]]]) -> None:
        self.done = True
        if self._session.fetch is self:
            self._session.fetch = None
        for share in self._queues:
            del share.waiters[self]
        self._queues.clear()
        try:
            cold = [(data, slices) for data, slices in taken if not _attach(data, slices)]
        except StorageError as error:
            self._read_failed(taken, error)
            return
        if not cold:
            self._reply(self.responses)
            return

        def read() -> None:
            for data, slices in cold:
                if _is_sent_from_file(slices):
                    slices[0].load()
                    data.records = slices[0] if slices[0].size else memoryview(b"")  # type: ignore[assignment]
                else:
                    data.records = _joined([each.read() for each in slices])

        self._shares.replicas.background.in_thread(
            read, lambda: self._reply(self.responses), lambda error: self._read_failed(cold, error)
        )

    def _read_failed(self, taken: list[tuple[PartitionData, list[LogSlice]]], error: StorageError) -> None:
        self._shares.replicas.storage_failed(error)
        for data, _ in taken:
            if not data.records:
                data.error_code, data.acquired_records = ErrorCode.KAFKA_STORAGE_ERROR, []
        self._reply(self.responses)


def _is_sent_from_file(slices: list[LogSlice]) -> bool:
    return len(slices) == 1 and slices[0].size >= _SENDFILE_BYTES and slices[0].fd >= 0


def _attach(data: PartitionData, slices: list[LogSlice]) -> bool:
    """Add the records to the response, unless that would wait for the disk."""
    first = slices[0]
    if _is_sent_from_file(slices):
        if not first.is_cached():
            return False
        data.records = first  # type: ignore[assignment]  # any part can be sent
        return True
    pieces = [piece for each in slices if (piece := each.try_read()) is not None]
    if len(pieces) < len(slices):
        return False
    data.records = _joined(pieces)
    return True


def _joined(pieces: list[memoryview]) -> memoryview:
    return pieces[0] if len(pieces) == 1 else memoryview(b"".join(pieces))
