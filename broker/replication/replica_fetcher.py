"""A follower's fetches from one leader, and its handling of the responses: replication's client side (KIP-227,
KIP-595).

One `ReplicaFetcher` handles all partitions that this broker fetches from one leader. It only decides: the driver owns
the connection and the logs. The driver gets a request from `next_fetch`, sends it, and passes the response to
`handle_response`. This returns a list of outcomes. The driver applies each one to the partition's log, in order, and
reports the new position (`advanced`, `delay`, `remove`). Then the next fetch goes out at once. Its offsets tell the
leader how far this broker's logs reach.

These rules hold:

- A response about a partition counts only if the partition is still at the position that was asked for, in the same
  leader epoch. If the partition was removed, truncated or has a new epoch, the response is dropped.
- Truncation comes before data. If a response has a diverging epoch, its records are never appended, and its high
  watermark is ignored.
- A request names only the partitions that have changed, and the leader checks only partitions with something new. An
  idle partition costs nothing on either side.
- After an error a partition waits, longer each time up to `max_backoff`, while the others go on. A partition that the
  leader fenced waits until the metadata log has its new epoch.

A fetch waits at the leader for data. If more partitions are added meanwhile, for example after another leader died,
`nudge` returns a second request, which makes the leader answer the first one. No more than two are ever under way.
That needs a session, so the fetch that opens one does not wait.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection
from heapq import heappop, heappush
from math import inf
from typing import Final

import msgspec

from barnabas.backoff import pause_after
from barnabas.broker.fetch.fetch_session import INITIAL_EPOCH, NO_SESSION, next_epoch
from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.types import TopicIdPartition

_UNKNOWN: Final = -1


class FetchLimits(msgspec.Struct, frozen=True):
    """`replica.fetch.*`: sizes in bytes, and times in seconds, except `max_wait_ms`."""

    max_wait_ms: int = 500
    min_bytes: int = 1
    max_bytes: int = 10 * 1024 * 1024
    partition_max_bytes: int = 1024 * 1024
    min_backoff: float = 0.02
    max_backoff: float = 1.0


class Fetched(msgspec.Struct, frozen=True):
    """The leader sent the next records, or none.

    Append them, then adopt the leader's offsets. Report `advanced`.
    """

    key: TopicIdPartition
    records: memoryview | None
    high_watermark: int
    log_start_offset: int
    removed_below: int = 0
    """The leader may lack tombstones and markers below it. 0 if this replica's log has reached that offset."""
    appended_ms: int = 0
    """See `Segment.appended_ms`."""


class Diverged(msgspec.Struct, frozen=True):
    """The logs differ. `epoch` is the largest epoch that both may share, and it ends at `end_offset` at the leader.

    Truncate, and report `advanced`.
    """

    key: TopicIdPartition
    epoch: int
    end_offset: int


class OutOfRange(msgspec.Struct, frozen=True):
    """The leader lacks the offset at this log's end. Ask for its offsets, restart there, and report `advanced`."""

    key: TopicIdPartition
    leader_epoch: int


class MovedToBucket(msgspec.Struct, frozen=True):
    """The leader has the next records only in the bucket. The partition rests until `add` or `delay`."""

    key: TopicIdPartition


class Failed(msgspec.Struct, frozen=True):
    """The leader responded with an error. It was handled already, and is returned only for logging."""

    key: TopicIdPartition
    error: ErrorCode


Outcome = Fetched | Diverged | OutOfRange | MovedToBucket | Failed


@compiled
class FetchedPartition:
    """The position of one partition. Offsets and epochs are -1 while they are unknown."""

    __slots__ = (
        "delayed_until",
        "in_session",
        "key",
        "last_fetched_epoch",
        "leader_epoch",
        "log_start_offset",
        "offset",
        "retries",
        "sent",
        "sent_in",
    )

    def __init__(
        self, key: TopicIdPartition, leader_epoch: int, offset: int, last_fetched_epoch: int, log_start_offset: int
    ) -> None:
        self.key: Final = key
        self.leader_epoch = leader_epoch
        self.offset = offset
        self.last_fetched_epoch = last_fetched_epoch
        self.log_start_offset = log_start_offset
        self.sent: tuple[int, int] | None = None
        """The leader epoch and the offset in the last request."""
        self.sent_in = 0
        """The number of that request."""
        self.in_session = False
        self.retries = 0
        self.delayed_until: float | None = None

    @compiled
    def is_current_for(self, request_number: int) -> bool:
        """Whether the response to this request is about the current position.

        The request must include the position, which must not have moved since.
        """
        return self.sent == (self.leader_epoch, self.offset) and self.sent_in <= request_number


@compiled
class ReplicaFetcher:
    """Times are seconds."""

    def __init__(self, broker_id: int, limits: FetchLimits) -> None:
        self._broker_id = broker_id
        self._limits = limits
        self._partitions: dict[TopicIdPartition, FetchedPartition] = {}
        self._changed: dict[TopicIdPartition, None] = {}  # partitions to name in the next request, in this order
        self._forgotten: dict[TopicIdPartition, None] = {}
        self._delayed: list[
            tuple[float, TopicIdPartition]
        ] = []  # a heap; an entry is ignored if its partition is no longer delayed until then
        self._session_id = NO_SESSION
        self._session_epoch = INITIAL_EPOCH
        self._requests_made = 0
        self._gets_sessions = True
        self._in_flight: deque[tuple[int, int]] = (
            deque()
        )  # the numbers and session epochs of the requests that are under way

    def __len__(self) -> int:
        return len(self._partitions)

    def __contains__(self, key: TopicIdPartition) -> bool:
        return key in self._partitions

    def __str__(self) -> str:
        changed = f"{len(self._changed)} of {len(self._partitions)} partitions changed"
        return f"session {self._session_id} epoch {self._session_epoch}: {changed}"

    @property
    @compiled
    def in_flight(self) -> int:
        """The number of requests that are under way."""
        return len(self._in_flight)

    @property
    @compiled
    def changed(self) -> Collection[TopicIdPartition]:
        """The partitions whose positions the next request reports. This broker must have everything below them
        by then.
        """
        return self._changed.keys()

    @compiled
    def end_delays(self, now: float) -> None:
        """Resume fetching the partitions whose delay has expired."""
        while self._delayed and (until := self.next_deadline()) is not None and until <= now:
            key = heappop(self._delayed)[1]
            self._partitions[key].delayed_until = None
            self._changed[key] = None

    # Partitions come and go

    def add(
        self, key: TopicIdPartition, leader_epoch: int, offset: int, last_fetched_epoch: int, log_start_offset: int
    ) -> None:
        """Fetch this partition from `offset`, the end of its log.

        If it is known already, start again from there in the new epoch.
        """
        partition = self._partitions.get(key)
        if partition is None:
            partition = FetchedPartition(key, leader_epoch, offset, last_fetched_epoch, log_start_offset)
            self._partitions[key] = partition
        partition.leader_epoch = leader_epoch
        partition.retries = 0
        self._set_position(partition, offset, last_fetched_epoch, log_start_offset)

    def remove(self, key: TopicIdPartition) -> None:
        """Stop fetching this partition."""
        partition = self._partitions.pop(key, None)
        if partition is not None:
            self._leave_session(partition)

    @compiled
    def advanced(self, key: TopicIdPartition, offset: int, last_fetched_epoch: int, log_start_offset: int) -> None:
        """The partition's log now ends at `offset`, and the epoch of its last batch is `last_fetched_epoch`."""
        partition = self._partitions.get(key)
        if partition is None:
            return
        partition.retries = 0
        if (offset, last_fetched_epoch, log_start_offset) != (
            partition.offset,
            partition.last_fetched_epoch,
            partition.log_start_offset,
        ):
            self._set_position(partition, offset, last_fetched_epoch, log_start_offset)
            # Only the first batch of a response may be larger than the limits. Without a session the leader does not
            # rotate the partitions, so the others would never be first.
            self._partitions[key] = self._partitions.pop(key)

    def delay(self, key: TopicIdPartition, now: float) -> None:
        """The partition could not be fetched: leave it out for a while, longer each time."""
        partition = self._partitions.get(key)
        if partition is None:
            return
        partition.delayed_until = now + pause_after(
            partition.retries, self._limits.min_backoff, self._limits.max_backoff
        )
        partition.retries += 1
        heappush(self._delayed, (partition.delayed_until, key))
        self._leave_session(partition)

    def pause(self, key: TopicIdPartition, until: float) -> None:
        """Leave the partition out until then: it has had its share."""
        partition = self._partitions.get(key)
        if partition is not None:
            partition.delayed_until = until
            heappush(self._delayed, (until, key))
            self._leave_session(partition)

    @compiled
    def _set_position(
        self, partition: FetchedPartition, offset: int, last_fetched_epoch: int, log_start_offset: int
    ) -> None:
        partition.offset = offset
        partition.last_fetched_epoch = last_fetched_epoch
        partition.log_start_offset = log_start_offset
        partition.delayed_until = None
        self._changed[partition.key] = None

    def _leave_session(self, partition: FetchedPartition) -> None:
        self._changed.pop(partition.key, None)
        partition.sent = None
        if partition.in_session:
            partition.in_session = False
            self._forgotten[partition.key] = None

    # Requests

    @compiled
    def next_deadline(self) -> float | None:
        """The end of the next delay, or None if no partition is delayed."""
        while self._delayed:
            until, key = self._delayed[0]
            partition = self._partitions.get(key)
            if partition is not None and partition.delayed_until == until:
                return until
            heappop(self._delayed)
        return None

    @compiled
    def next_fetch(self, broker_epoch: int, now: float) -> FetchRequest | None:
        """The next request. None if one is under way, or if there is nothing to fetch."""
        return None if self._in_flight else self._make_request(broker_epoch, now)

    def nudge(self, broker_epoch: int, now: float) -> FetchRequest | None:
        """A second request, if the one under way lacks the latest changes. Otherwise None."""
        self.end_delays(now)
        if len(self._in_flight) != 1 or self._session_epoch == INITIAL_EPOCH or not (self._changed or self._forgotten):
            return None
        return self._make_request(broker_epoch, now)

    @compiled
    def _make_request(self, broker_epoch: int, now: float) -> FetchRequest | None:
        self.end_delays(now)
        is_full = self._session_epoch == INITIAL_EPOCH
        if is_full:
            wanted = [partition for partition in self._partitions.values() if partition.delayed_until is None]
            self._forgotten.clear()
        else:
            wanted = [self._partitions[key] for key in self._changed]
        if not wanted and (is_full or (not self._forgotten and len(self._partitions) == 0)):
            return None
        self._changed.clear()
        self._requests_made += 1
        request = FetchRequest(
            replica_state=FetchRequest.ReplicaState(replica_id=self._broker_id, replica_epoch=broker_epoch),
            max_wait_ms=0 if is_full and self._gets_sessions else self._limits.max_wait_ms,
            min_bytes=self._limits.min_bytes,
            max_bytes=self._limits.max_bytes,
            session_id=self._session_id,
            session_epoch=self._session_epoch,
            topics=self._topics_of(wanted),
            forgotten_topics_data=self._forgotten_topics() if self._forgotten else [],
        )
        self._in_flight.append((self._requests_made, self._session_epoch))
        if not is_full:
            self._session_epoch = next_epoch(self._session_epoch)
        return request

    @compiled
    def _topics_of(self, wanted: list[FetchedPartition]) -> list[FetchRequest.FetchTopic]:
        """Without a session the leader serves partitions in this order, so a topic may appear more than once."""
        topics: list[FetchRequest.FetchTopic] = []
        for partition in wanted:
            partition.sent = (partition.leader_epoch, partition.offset)
            partition.sent_in = self._requests_made
            partition.in_session = True
            if not topics or topics[-1].topic_id != partition.key[0]:
                topics.append(FetchRequest.FetchTopic(topic_id=partition.key[0]))
            topics[-1].partitions.append(
                FetchRequest.FetchPartition(
                    partition=partition.key[1],
                    current_leader_epoch=partition.leader_epoch,
                    fetch_offset=partition.offset,
                    last_fetched_epoch=partition.last_fetched_epoch,
                    log_start_offset=partition.log_start_offset,
                    partition_max_bytes=self._limits.partition_max_bytes,
                )
            )
        return topics

    def _forgotten_topics(self) -> list[FetchRequest.ForgottenTopic]:
        by_topic: dict[bytes, list[int]] = {}
        for topic_id, index in self._forgotten:
            if (topic_id, index) not in self._partitions or not self._partitions[topic_id, index].in_session:
                by_topic.setdefault(topic_id, []).append(index)
        self._forgotten.clear()
        return [
            FetchRequest.ForgottenTopic(topic_id=topic_id, partitions=found) for topic_id, found in by_topic.items()
        ]

    # Responses

    def disconnected(self) -> None:
        """The connection is lost, with its requests and the session.

        The next fetch names all partitions again.
        """
        self._in_flight.clear()
        self._start_over(NO_SESSION)

    @compiled
    def handle_response(self, response: FetchResponse, now: float) -> list[Outcome]:
        """Handle the response to the oldest request that is under way. Apply the outcomes in order."""
        request_number, request_epoch = self._in_flight.popleft()
        if response.error_code:
            close_old = response.error_code != ErrorCode.FETCH_SESSION_ID_NOT_FOUND
            self._start_over(self._session_id if close_old else NO_SESSION)
            return []
        if request_epoch == INITIAL_EPOCH:
            self._session_id, self._gets_sessions = response.session_id, response.session_id != NO_SESSION
            self._session_epoch = INITIAL_EPOCH if response.session_id == NO_SESSION else next_epoch(INITIAL_EPOCH)
        elif response.session_id == NO_SESSION:
            self._start_over(NO_SESSION)
        return [
            outcome
            for topic in response.responses
            for partition in topic.partitions
            if (outcome := self._outcome(topic.topic_id, partition, request_number, now)) is not None
        ]

    def _start_over(self, session_id: int) -> None:
        """The next fetch opens a new session, and closes `session_id` if it is a real session."""
        self._session_id = session_id
        self._session_epoch = INITIAL_EPOCH
        self._forgotten.clear()
        for partition in self._partitions.values():
            partition.in_session = False

    @compiled
    def _outcome(
        self, topic_id: bytes, response: FetchResponse.PartitionData, request_number: int, now: float
    ) -> Outcome | None:
        key = (topic_id, response.partition_index)
        partition = self._partitions.get(key)
        if partition is None or not partition.is_current_for(request_number) or partition.delayed_until is not None:
            return None
        if not response.error_code:
            if response.diverging_epoch.epoch != _UNKNOWN or response.diverging_epoch.end_offset != _UNKNOWN:
                return Diverged(key, response.diverging_epoch.epoch, response.diverging_epoch.end_offset)
            records = response.records if isinstance(response.records, memoryview) else None
            start, appended_ms = response.log_start_offset, response.appended_ms
            return Fetched(key, records, response.high_watermark, start, response.removed_below, appended_ms)
        error = ErrorCode.of(response.error_code)
        if error == ErrorCode.OFFSET_OUT_OF_RANGE:
            return OutOfRange(key, partition.leader_epoch)
        if error == ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE:
            self.pause(key, inf)
            return MovedToBucket(key)
        if error == ErrorCode.FENCED_LEADER_EPOCH:
            self.remove(key)
        else:
            self.delay(key, now)
        return Failed(key, error)
