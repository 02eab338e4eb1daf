"""The partitions that a consumer reads, its positions, and the records that it has fetched. No I/O.

These rules hold:

- The records of a partition are returned in order, each once, from its first position on. Control records, records that
  compaction has removed, and earlier ones in the same batch are skipped.
- There is one open fetch to each broker. It names all partitions that the broker leads, so that news of any of them
  arrives at once.
- A partition is read from its leader, or from the replica that the leader prefers for this client (KIP-392). The
  replica is used while it serves the partition, and at most for `replica_lease`. Then the leader is asked again.
- While `max_buffered` bytes are waiting for the user, only topics without waiting records are fetched, twice a second.
  That stops too when `max_buffered` bytes are waiting beside the largest backlog. Each limit may be exceeded
  by one response from each broker, and the records already fetched for paused partitions do not count.
- If the partitions are assigned again during a fetch, its response is dropped.
- If a partition gets a leader of a later epoch, that leader is first asked whether it has the records that were read.
  If an unclean election lost some of them, reading resumes where the logs diverge (KIP-320).
- If a topic is deleted and created again, the new one is read from its first record.
- If an offset is out of range, the new position is looked up after the user has received all fetched records. A
  partition without a leader, or without a response, does not delay the others.

The driver carries out the `Work` that `drain` returns, and reports it with `fetched`, `failed`, `leaders_found`,
`reset`, `checked` and `lookup_failed`. It calls `drain` again after any of these, when `next_batch` has made room, and
at `next_deadline`.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Final, Literal

import msgspec

from barnabas.client.consumer.counts import FetchCounts
from barnabas.client.consumer.fetched_batches import FetchedBatches, GoesOn
from barnabas.client.errors import BrokerError, ClientError, LogTruncated, RefusedBatch, UnreadableRecords, may_pass
from barnabas.client.metadata import ClusterView, Node
from barnabas.client.positions import UNKNOWN, EpochEnd
from barnabas.client.positions import ConsumerRecord as ConsumerRecord
from barnabas.client.positions import Position as Position
from barnabas.client.retries import retry_pause
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.fetch import FetchResponse
from barnabas.protocol.records.aborted_transactions import without_aborted as without_aborted
from barnabas.protocol.records.batch import CorruptRecords, RecordBatch, iter_batches
from barnabas.protocol.types import ZERO_UUID
from barnabas.protocol.types import TopicPartition as TopicPartition

GONE_TOPIC_TIMEOUT: Final = 30.0
OffsetReset = Literal["earliest", "latest", "none"]


class FetchingConfig(msgspec.Struct, frozen=True):
    """`max_buffered` is in bytes. `topic_timeout` (until a missing topic is an error) and `replica_lease` are in
    seconds. With `checks_epochs`, a leader of a later epoch is asked whether it has the records that were read.
    """

    offset_reset: OffsetReset = "none"
    max_buffered: int = 16 * 1024 * 1024
    check_crcs: bool = True
    topic_timeout: float = GONE_TOPIC_TIMEOUT
    replica_lease: float = 300.0
    checks_epochs: bool = True


_WARN_AFTER: Final = 10.0
"""Seconds for which a partition cannot be read before the user gets a warning."""
_POLL_INTERVAL: Final = 0.5
"""Seconds between fetches of the other topics while a backlog fills the buffer."""


class Work(msgspec.Struct):
    """The things to do now, all at the same time."""

    fetches: dict[Node, list[Position]] = msgspec.field(default_factory=dict)
    is_poll: bool = False
    """Whether brokers must respond to these fetches at once. A fetch that waits would keep the backlog's next one
    back.
    """
    awaited: set[int] = msgspec.field(default_factory=set)
    """The nodes for whose open fetch another partition waits."""
    leaderless: list[Position] = msgspec.field(default_factory=list)
    """Ask for metadata, and then call `leaders_found`."""
    resets: list[Position] = msgspec.field(default_factory=list)
    """Ask where the log begins or ends, and then call `reset`."""
    checks: dict[Node, list[Position]] = msgspec.field(default_factory=dict)
    """Ask these leaders where the epoch of the last record that was read ends, and then call `checked`."""
    troubles: list[tuple[Position, str]] = msgspec.field(default_factory=list)
    """Partitions that could not be read for a while, with the reason. Warn the user."""
    replaced: list[Position] = msgspec.field(default_factory=list)
    """Partitions whose topic was created again. Warn the user, who may also have an error to receive."""


class Fetching:
    """The fetch state of a consumer, like Java's SubscriptionState and Fetcher together.

    `FetchTask` adds batches, `CurrentBatch` takes them, and the user or the membership changes the assignment. None of
    these calls awaits, so they need no lock. Nothing here is durable: after a crash, reading resumes at the committed
    offsets.
    """

    def __init__(self, config: FetchingConfig, jitter: Callable[[], float]) -> None:
        """`jitter` returns a number from 0 to 1, for the waits before retries."""
        self._config: Final = config
        self._jitter: Final = jitter
        self.topic_timeout = config.topic_timeout
        """Seconds until a missing topic is an error. A subscription makes it infinite."""
        self._positions: dict[TopicPartition, Position] = {}
        """The assignment, in the order in which fetches name the partitions. One that gets records moves to the end."""
        self.withheld: Final[set[TopicPartition]] = set()
        """Partitions that are not fetched yet, whatever the user seeks or resumes: `on_assigned` is running for them.
        """
        self._busy_nodes: Final[set[int]] = set()
        """The brokers with a fetch in flight. `drain` adds one, and `fetched` or `failed` removes it."""
        self._fetched: Final = FetchedBatches(check_crcs=config.check_crcs)
        self._poll_at = 0.0
        """While the buffer is full, the other topics are not fetched before this time."""
        self.last_count = 0
        """The number of records in the last batch that was returned."""
        self._failures: deque[ClientError] = deque()
        """The errors of partitions that the user has not got yet. Each is raised when no buffered batch can be
        returned.
        """
        self.counts: Final = FetchCounts()
        self._successes: Final = Counter[TopicPartition]()
        """The fetches without an error. The health check sees progress in a count that changes."""
        self.waits_for_user = False
        """Whether the last `drain` has put work off until more of the fetched records are read."""

    # -- the user's side -----------------------------------------------------------------------------------------

    def assign(self, positions: Iterable[Position]) -> None:
        """Read exactly these partitions from now on."""
        self._positions = {p.topic_partition: p for p in positions}
        self._fetched.clear()
        self._failures.clear()

    def add(self, positions: Iterable[Position]) -> None:
        """Add these partitions at these positions, regardless of any earlier position."""
        for position in positions:
            self.remove({position.topic_partition})
            self._positions[position.topic_partition] = position

    def seek(self, tp: TopicPartition, offset: int, epoch: int = -1) -> Position:
        """Read an assigned partition from there. Whether it is paused, and where it ends, stays the same. `epoch`: the
        leader epoch of the previous record, if known.
        """
        known = self._positions[tp]
        position = Position(*tp, offset, known.end, epoch=epoch)
        position.paused, position.is_held_back = known.paused, known.is_held_back
        position.log_offsets = known.log_offsets
        self.add([position])
        return position

    def refuse(self, tp: TopicPartition, error: ClientError) -> None:
        """Stop reading this partition for this reason, until the user seeks or it is assigned again."""
        self._fail(self._positions[tp], error)

    def remove(self, partitions: Iterable[TopicPartition]) -> None:
        """Stop reading these partitions, and drop their fetched records."""
        for tp in partitions:
            position = self._positions.pop(tp, None)
            if position is not None:
                self._fetched.drop(position)

    def position(self, topic: str, partition: int) -> int | None:
        """The offset of the next record. UNKNOWN if it is not known yet, and None if the partition is not assigned."""
        found = self._positions.get((topic, partition))
        return None if found is None else found.offset

    def pause(self, partitions: Iterable[TopicPartition], *, paused: bool) -> None:
        """Stop returning and fetching records of these partitions, or start again."""
        for tp in partitions:
            if (position := self._positions.get(tp)) is not None:
                position.paused = paused

    @property
    def paused(self) -> set[TopicPartition]:
        """The paused partitions."""
        return {tp for tp, position in self._positions.items() if position.paused}

    @property
    def assigned(self) -> set[TopicPartition]:
        """The partitions that are read."""
        return set(self._positions)

    @property
    def positions(self) -> Collection[Position]:
        """The positions in these partitions."""
        return self._positions.values()

    @property
    def offsets(self) -> dict[TopicPartition, int]:
        """The offset of the next record of each assigned partition, if it is known."""
        return {tp: position.offset for tp, position in self._positions.items() if position.offset != UNKNOWN}

    @property
    def starts(self) -> dict[TopicPartition, tuple[int, int]]:
        """The position at which reading began in each assigned partition, if it is known: the offset, and the leader
        epoch of the previous record.
        """
        return {tp: position.start for tp, position in self._positions.items() if position.start[0] != UNKNOWN}

    def epoch(self, tp: TopicPartition) -> int:
        """The leader epoch of the records before the position, or -1 if it is unknown."""
        position = self._positions.get(tp)
        return -1 if position is None else position.cursor.epoch

    @property
    def available(self) -> int:
        """The most records that can be returned without a fetch."""
        return self._fetched.available

    @property
    def finished(self) -> bool:
        """Whether every partition has been read to its end."""
        return all(position.at_end for position in self._positions.values())

    @property
    def buffered(self) -> int:
        """The bytes that were fetched and not returned yet."""
        return self._fetched.size

    @property
    def progress(self) -> dict[TopicPartition, int]:
        """The successful fetches of each partition for which one is due, or that has failed. Any thread may ask."""
        return {
            tp: self._successes[tp]
            for tp, position in self._positions.copy().items()
            if self._wants_more(position)
            and (position.error is not None or not (self.waits_for_user or position.is_topic_gone))
        }

    @property
    def missing(self) -> dict[str, float]:
        """The topics that the metadata lacks, and since when they have not been read. Any thread may ask."""
        return {it.topic: it.failing_since for it in self._positions.copy().values() if it.is_topic_gone}

    def reads(self, position: Position) -> bool:
        """Whether this position is still the current one for its partition."""
        return self._positions.get(position.topic_partition) is position

    @property
    def checks_crcs(self) -> bool:
        """Whether the checksum of each batch is to be verified."""
        return self._config.check_crcs

    def next_batch(self, goes_on: GoesOn | None = None) -> tuple[Position, Iterator[ConsumerRecord]] | None:
        """The records of the next fetched batch, and their partition's position. None if there is none.

        The iterator continues with the partition's later batches for as long as `goes_on` agrees.
        If a partition has failed, raises its error once, and again if no other partition is left to wait for.
        """
        if (found := self.next_batches()) is None:
            return None
        position, batches = found
        first = batches.popleft()
        self.last_count = first[0].records_count
        return position, self._fetched.records(position, position.cursor, first, batches, goes_on)

    def next_batches(self) -> tuple[Position, deque[tuple[RecordBatch, bool]]] | None:
        """Like `next_batch`, for a caller that reads a partition's batches itself, and removes those that it has read.

        Each batch comes with whether to skip it.
        """
        if (found := self._fetched.next_in_turn()) is not None:
            return found
        if self._failures:
            raise self._failures.popleft()
        unread = [position.error for position in self._positions.values() if not position.at_end]
        if (error := next(iter(unread), None)) is not None and all(unread):
            raise error.again()
        return None

    # -- the brokers' side ---------------------------------------------------------------------------------------

    def drain(self, view: ClusterView, now: float) -> Work:
        """The things to do now. They count as in progress from here on."""
        self.waits_for_user = self.is_full
        work = Work(is_poll=self.waits_for_user)
        if work.is_poll and now < self._poll_at:
            return work
        self._poll_at = now + _POLL_INTERVAL
        for position in self._beside_backlog() if work.is_poll else self._positions.values():
            if not self._idle(position) or position.retry_at > now:
                continue
            position.asked_id = view.topic_id(position.topic)
            if position.is_replaced_by(position.asked_id):
                if self._must_wait(position):
                    continue
                work.replaced.append(position)
                if not self._start_over(position):
                    continue
            if position.reset:
                if not self._must_wait(position):
                    self._begin(position, work.resets)
                continue
            source = _source(position, view, now)
            if source is None:
                self._begin(position, work.leaderless)
            elif self._is_to_check(position, view):
                if not self._must_wait(position):
                    self._begin(position, work.checks.setdefault(source, []))
            elif source.id not in self._busy_nodes:
                self._begin(position, work.fetches.setdefault(source, []))
            else:
                work.awaited.add(source.id)
        self._busy_nodes.update(node.id for node in work.fetches)
        work.troubles = self._troubles(now)
        return work

    def _beside_backlog(self) -> list[Position]:
        """The partitions that are fetched although the buffer is full."""
        sizes = self._fetched.sizes_by_topic()
        if sum(sizes.values()) - max(sizes.values(), default=0) >= self._config.max_buffered:
            return []
        return [position for position in self._positions.values() if position.topic not in sizes]

    def _must_wait(self, position: Position) -> bool:
        has_unread = self._fetched.has_unread(position)
        self.waits_for_user |= has_unread
        return has_unread

    def _start_over(self, position: Position) -> bool:
        """Returns whether reading goes on."""
        position.topic_ids += (position.asked_id,)
        if self._config.offset_reset == "none" and position.fetch_offset > 0:
            self._fail(position, LogTruncated(position.topic, position.partition, position.fetch_offset, 0))
            return False
        position.go_to(0)
        return True

    def _begin(self, position: Position, group: list[Position]) -> None:
        position.busy = True
        group.append(position)

    def _is_to_check(self, position: Position, view: ClusterView) -> bool:
        """Whether the leader may lack records that were read, because it leads in a later epoch and was not
        asked yet.
        """
        if position.replica is not None or not self._config.checks_epochs or position.fetch_epoch < 0:
            return False
        return view.leader_epoch(*position.topic_partition) > max(position.fetch_epoch, position.checked_in)

    def _troubles(self, now: float) -> list[tuple[Position, str]]:
        found = [
            position
            for position in self._positions.values()
            if position.attempts and not position.warned and now - position.failing_since >= _WARN_AFTER
        ]
        for position in found:
            position.warned = True
        return [(position, position.trouble) for position in found]

    @property
    def is_full(self) -> bool:
        """Whether enough was fetched. Paused partitions do not count, because they would stop all others."""
        if self._fetched.size < self._config.max_buffered:
            return False
        return self._fetched.size - self._fetched.paused_size >= self._config.max_buffered

    def _idle(self, position: Position) -> bool:
        return not position.busy and position.error is None and self._wants_more(position)

    def _wants_more(self, position: Position) -> bool:
        if self.withheld and position.topic_partition in self.withheld:
            return False
        return not position.is_suspended and (position.end is None or position.fetch_offset < position.end)

    def next_deadline(self, now: float) -> float:
        """The next time to retry or poll a partition; infinity if none waits for that."""
        if self.is_full:
            return self._poll_at if self._beside_backlog() else float("inf")
        return min((p.retry_at for p in self._positions.values() if p.retry_at > now), default=float("inf"))

    def fetched(
        self,
        node: Node,
        wanted: Iterable[Position],
        responses: Mapping[TopicPartition, FetchResponse.PartitionData],
        now: float,
        *,
        redirected: Collection[TopicPartition] = (),
    ) -> list[Position]:
        """A fetch got its response. Returns the partitions whose leader must be forgotten.

        `redirected`: partitions for which the broker has named the leader. They are fetched from there at once.
        """
        self._busy_nodes.discard(node.id)
        misled: list[Position] = []
        for position in wanted:
            position.busy = False
            tp = position.topic_partition
            if self._positions.get(tp) is not position:
                continue
            response = responses.get(tp)
            if position.replica == node.id and (response is None or response.error_code):
                self._leave_replica(position, now)
            elif tp in redirected:
                position.retry_at = now
            elif response is None:
                misled.append(position)
                self._retry(position, now, "the broker did not answer for it")
            elif response.error_code:
                if self._refused(position, ErrorCode.of(response.error_code), now):
                    misled.append(position)
            else:
                self._take(position, response, now)
        return misled

    def failed(self, node: Node, wanted: Iterable[Position], now: float, error: ClientError | None = None) -> None:
        """A fetch got no response, for this reason or because the connection was lost."""
        self._busy_nodes.discard(node.id)
        for position in wanted:
            position.busy = False
            if position.replica == node.id:
                self._leave_replica(position, now)
            elif error is None or error.retriable:
                self._retry(position, now, error or f"the connection to {node} was lost")
            else:
                self._fail(position, error)

    def _leave_replica(self, position: Position, now: float) -> None:
        """If a replica refuses a fetch, the leader decides, even on whether the offset is in the log."""
        position.replica = None
        self._retry(position, now, "the replica does not serve it")

    def _take(self, position: Position, response: FetchResponse.PartitionData, now: float) -> None:
        position.attempts, position.warned = 0, False
        self._successes[position.topic_partition] += 1
        if response.high_watermark >= 0:
            position.log_offsets = (response.log_start_offset, response.high_watermark, response.last_stable_offset)
        if not position.topic_ids and position.asked_id != ZERO_UUID:
            position.topic_ids = (position.asked_id,)
        if response.preferred_read_replica >= 0:
            position.replica = response.preferred_read_replica
            position.replica_until = now + self._config.replica_lease
        if not response.records:
            return
        batches: list[RecordBatch] = []
        try:
            for batch in iter_batches(response.records):
                batches.append(batch)  # the batches before a bad one are good
        except CorruptRecords as error:
            self._fail(position, UnreadableRecords(f"{position}: {error}"))
        if batches:
            # The broker fills its response in partition order, so a partition that got records goes last next time. A
            # partition that got only a partial batch moves toward the front, and gets the whole batch once it is first.
            self._positions[position.topic_partition] = self._positions.pop(position.topic_partition)
            position.fetch_offset, position.fetch_epoch = batches[-1].next_offset, batches[-1].leader_epoch
            size = len(response.records)
            read = deque(without_aborted(batches, response.aborted_transactions))
            self._fetched.add(position, read, size)
            self.counts.fetched(read, size)

    def _refused(self, position: Position, code: ErrorCode, now: float) -> bool:
        """Whether to look up the partition's leader."""
        if code == ErrorCode.OFFSET_OUT_OF_RANGE and self._config.offset_reset != "none":
            position.reset = True
            if position.attempts:  # it was reset just now, and the new offset is not in the log either
                position.retry_at = now + retry_pause(position.attempts - 1, self._jitter())
            else:
                position.failing_since, position.trouble = now, code.name
            position.attempts += 1
            return False
        if code == ErrorCode.CORRUPT_MESSAGE:
            self._fail(position, RefusedBatch(str(position)))
            return False
        if not may_pass(code):
            text = None
            if code == ErrorCode.OFFSET_OUT_OF_RANGE:
                text = "The log does not hold that offset; auto_offset_reset says what to do then."
            self._fail(position, BrokerError(code, str(position), text))
            return False
        self._retry(position, now, code.name)
        return code != ErrorCode.OFFSET_NOT_AVAILABLE

    def leaders_found(self, positions: Iterable[Position], view: ClusterView, now: float) -> None:
        """Metadata was requested. This is called even if the request failed."""
        for position in positions:
            position.busy = position.is_topic_gone = False
            if view.leader(position.topic, position.partition) is not None:
                continue
            topic = view.topics.get(position.topic)
            code = topic.error if topic is not None else ErrorCode.NONE
            gone = position.is_topic_gone = code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            if code and (not may_pass(code) or (gone and self._lasts(position, now))):
                self._fail(position, BrokerError(code, str(position)))
            else:
                self._retry(position, now, code.name if code else "it has no leader")

    def _lasts(self, position: Position, now: float) -> bool:
        return position.attempts > 0 and now - position.failing_since >= self.topic_timeout

    def reset(self, position: Position, offset: int, leader_epoch: int = -1) -> None:
        """The log begins or ends here, so resume from here. `leader_epoch`: its epoch, if the leader returned it."""
        position.busy = False
        position.go_to(offset, leader_epoch)

    def is_in_log(self, position: Position, now: float) -> None:
        """The offset is in the leader's log after all, so the refusal came from another broker.

        Go back to the leader, and first check that it has the records that were read.
        """
        position.busy = position.reset = False
        position.checked_in = -1
        self._retry(position, now, "a broker that lacks the offset answered in place of the leader")

    def checked(self, position: Position, leader_epoch: int, end: EpochEnd) -> bool:
        """The leader of `leader_epoch` has reported where the epoch of the last record that was read ends.

        `end.offset` is -1 if the leader does not know. If the end is before that record, reading resumes there.
        """
        position.busy = False
        position.attempts, position.warned, position.checked_in = 0, False, leader_epoch
        if end.offset < 0 or position.fetch_offset <= end.offset or not self.reads(position):
            return False
        if self._config.offset_reset == "none":
            self._fail(position, LogTruncated(position.topic, position.partition, position.fetch_offset, end.offset))
            return False
        position.go_to(end.offset, end.leader_epoch)
        position.checked_in = leader_epoch
        return True

    def lookup_failed(self, position: Position, error: ClientError, now: float) -> None:
        """No broker could name the leader, the start or end of the log, or the end of the epoch."""
        position.busy = False
        if error.retriable:
            self._retry(position, now, error)
        else:
            self._fail(position, error)

    def _retry(self, position: Position, now: float, why: object) -> None:
        if not position.attempts:
            position.failing_since = now
        position.trouble = str(why)
        self.counts.retries += 1
        position.retry_at = now + retry_pause(position.attempts, self._jitter())
        position.attempts += 1

    def _fail(self, position: Position, error: ClientError) -> None:
        """Stop reading this partition until it is assigned again."""
        position.error = error
        if self._positions.get((position.topic, position.partition)) is position:
            self._failures.append(error)


def _source(position: Position, view: ClusterView, now: float) -> Node | None:
    """The broker to fetch from, or None if the leader is unknown."""
    if position.replica is not None:
        node = view.nodes.get(position.replica)
        if node is not None and now < position.replica_until:
            return node
        position.replica = None
    return view.leader(position.topic, position.partition)
