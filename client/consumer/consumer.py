"""The consumer: `Consumer(bootstrap, group="g", topics=["t"])`, or `assign` to choose partitions yourself, and then
`async for record in consumer`.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import AsyncExitStack, suppress
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Generic, Literal, NoReturn, Self, Unpack

import trio

from barnabas.client.arguments import nouns
from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.background import Background
from barnabas.client.cluster import Bootstrap, Cluster
from barnabas.client.consumer.batch_iterator import Batches
from barnabas.client.consumer.current_batch import BatchInHand
from barnabas.client.consumer.fetch_task import FetchConfig, FetchTask
from barnabas.client.consumer.fetcher import GONE_TOPIC_PATIENCE, Fetching, FetchingConfig, OffsetReset
from barnabas.client.deserializer import AnyDeserializer, Deserializer
from barnabas.client.errors import ClientError, ConfigurationError, TimedOut
from barnabas.client.offsets import OffsetSpec, list_offsets
from barnabas.client.positions import UNKNOWN, ConsumerRecord, K, OffsetAndMetadata, Place, Position, V
from barnabas.client.security import SecuritySettings, check_not_beside_cluster
from barnabas.client.settings import check_at_least, settings_of
from barnabas.client.wrong_loop import TrioClient

if TYPE_CHECKING:
    from barnabas.client.consumer.group_membership import GroupProtocol, Membership, RebalanceCallback
    from barnabas.client.groups.member import Generation

_log: Final = logging.getLogger("barnabas.client")
Start = int | Literal["earliest", "latest"]
"""The place to begin: an offset, or the start or end of the log at the time of the call."""
MAX_RECORDS: Final = 500
Topics = Iterable[str] | str | re.Pattern[str]
"""Several topic names, one name, or a pattern that must match whole names."""


def _flat(groups: Iterable[Place | Iterable[Place]]) -> set[Place]:
    return {place for group in groups for place in nouns.places(group, "places")}


@checked_arguments
class Consumer(TrioClient, Generic[K, V]):
    """Reads the partitions that its group assigns, or those that you choose with `assign`. Open it with `async with`.
    Only one task at a time may iterate.

    The consumer fetches up to `max_buffered` bytes ahead. If a partition fails, the iteration first returns the records
    before the failure and then raises a ClientError. You can go on reading the other partitions.
    """

    @settings_of("Consumer")
    def __init__(
        self,
        bootstrap: Bootstrap | Cluster,
        *,
        topics: Topics | None = None,
        group: str | None = None,
        group_protocol: GroupProtocol = "classic",
        group_instance_id: str | None = None,
        group_remote_assignor: str | None = None,
        partition_assignment_strategy: Iterable[str] = ("range", "cooperative-sticky"),
        session_timeout: float = 45.0,
        heartbeat_interval: float = 3.0,
        max_poll_interval: float = 300.0,
        enable_auto_commit: bool = True,
        auto_commit_interval: float = 5.0,
        on_assigned: RebalanceCallback | None = None,
        on_revoked: RebalanceCallback | None = None,
        on_lost: RebalanceCallback | None = None,
        auto_offset_reset: OffsetReset = "latest",
        isolation_level: Literal["read_uncommitted", "read_committed"] = "read_uncommitted",
        key_deserializer: AnyDeserializer[K] | None = None,
        value_deserializer: AnyDeserializer[V] | None = None,
        fetch_min_bytes: int = 1,
        fetch_max_wait: float = 0.5,
        fetch_max_bytes: int = 8 * 1024 * 1024,
        max_partition_fetch_bytes: int = 1024 * 1024,
        max_buffered: int = 8 * 1024 * 1024,
        check_crcs: bool = True,
        request_timeout: float = 30.0,
        client_rack: str = "",
        client_id: str = "barnabas-consumer",
        **security: Unpack[SecuritySettings],
    ) -> None:
        """Args, named as Kafka's settings; times in seconds, sizes in bytes:

        bootstrap: host:port, or several in a list or with commas; or an open Cluster, which stays open.
        group: the group's name. With `topics` the group's members share the partitions. Without `topics` you choose
            partitions with `assign`, and the group only keeps your commits.
        topics: names, or a compiled pattern that must match whole names. Topics that are created later count too.
        group_protocol: "classic", or "consumer": the protocol of KIP-848, in which the brokers assign partitions.
        group_instance_id: makes this a static member, which keeps its partitions while it restarts (KIP-345).
        group_remote_assignor: for the "consumer" protocol: "uniform" or "range", by default the broker's choice.
        partition_assignment_strategy: for the "classic" protocol, best first: range, roundrobin, sticky,
            cooperative-sticky. If all are cooperative, you keep reading during a rebalance.
        session_timeout, heartbeat_interval: for the "classic" protocol. With the other one the brokers decide.
        max_poll_interval: if you take longer to ask for the next record, the consumer leaves the group and others take
            its partitions. It rejoins when you ask again. A rebalance waits for you just as long.
        enable_auto_commit, auto_commit_interval: whether finished records are committed for you, and how often.
        on_assigned, on_revoked, on_lost: functions that get partitions, plain or async. Called before the first record,
            after the last one (you can still commit), and when others may already have the partitions (`on_revoked` is
            the default for `on_lost`).
        auto_offset_reset: where to start without a committed offset, or when the offset is no longer in the log:
            "earliest", "latest", or "none" to raise an error.
        key_deserializer, value_deserializer: functions that turn bytes or None into keys and values. If one fails, the
            iteration raises UndecodableRecord, which has the record. Iterate again to continue after it.
        isolation_level: "read_committed" leaves out records of open and aborted transactions.
        fetch_min_bytes, fetch_max_wait: a broker answers when it has this many bytes, or after this time.
        fetch_max_bytes, max_partition_fetch_bytes: the most in one answer, and for one partition in it. A single larger
            batch is still sent.
        max_buffered: bytes to fetch ahead.
        check_crcs: whether the checksum of each batch is verified.
        request_timeout: how long a broker has for an answer.
        client_rack: where this consumer runs. Leaders may then name a closer replica to read from (KIP-392).
        security: TLS and SASL, see SecuritySettings.
        """
        self._stack: Final = AsyncExitStack()
        self._owned: Final = not isinstance(bootstrap, Cluster)
        if not isinstance(bootstrap, Cluster):
            bootstrap = Cluster(bootstrap, client_id=client_id, request_timeout=request_timeout, **security)
        else:
            check_not_beside_cluster(security)
        self.cluster: Final[Cluster] = bootstrap
        if auto_offset_reset not in ("earliest", "latest", "none"):
            raise ConfigurationError(f'auto_offset_reset={auto_offset_reset!r}; it is "earliest", "latest" or "none"')
        if isolation_level not in ("read_uncommitted", "read_committed"):
            raise ConfigurationError(f'isolation_level={isolation_level!r}; "read_uncommitted" or "read_committed"')
        if not 0 <= fetch_max_wait < self.cluster.request_timeout:
            raise ConfigurationError(f"fetch_max_wait={fetch_max_wait:g}; it must be from 0 to below request_timeout")
        if topics is not None and group is None:
            raise ConfigurationError("topics without a group: give a group, or assign partitions")
        self._offset_reset: Final = auto_offset_reset
        self._was_opened = False
        self._warns_of_auto_commit = enable_auto_commit and group is not None
        self._read_committed: Final = isolation_level == "read_committed"
        self._fetching: Final = Fetching(
            FetchingConfig(
                auto_offset_reset,
                max_buffered,
                check_crcs,
                # In a group, reading goes on without a deleted topic, and continues if the topic is created again.
                topic_patience=GONE_TOPIC_PATIENCE if topics is None else float("inf"),
            ),
            self.cluster.rng.random,
        )
        fetch = FetchConfig(
            reset_to=auto_offset_reset,
            min_bytes=fetch_min_bytes,
            max_wait_ms=int(fetch_max_wait * 1000),
            max_bytes=fetch_max_bytes,
            max_partition_bytes=max_partition_fetch_bytes,
            read_committed=self._read_committed,
            rack=client_rack,
        )
        self._fetch_task: Final = FetchTask(fetch, self.cluster, self._fetching, self._something_arrived)
        self._reading: Final = BatchInHand(
            self._fetching,
            Deserializer(key_deserializer, value_deserializer),
            self._user_came_back,
            self._fetch_task.wake,
        )
        self._reading.subscribed = topics is not None
        self._membership: Final = (
            None
            if group is None
            else self._make_membership(
                topics,
                group=group,
                protocol=group_protocol,
                assignors=tuple(partition_assignment_strategy),
                remote_assignor=group_remote_assignor,
                instance_id=group_instance_id,
                session_timeout=session_timeout,
                heartbeat_interval=heartbeat_interval,
                max_poll_interval=max_poll_interval,
                auto_commit=enable_auto_commit,
                auto_commit_interval=auto_commit_interval,
                offset_reset=auto_offset_reset,
                read_committed=self._read_committed,
                rack=client_rack,
                on_assigned=on_assigned,
                on_revoked=on_revoked,
                on_lost=on_lost,
            )
        )

    def _make_membership(self, topics: Topics | None, **settings: Any) -> Membership:
        from barnabas.client.consumer.group_membership import (  # noqa: PLC0415 - saves 20 ms at start
            GroupConfig,
            Membership,
        )

        config = GroupConfig(**settings)
        config.validate()
        wanted: Iterable[str] | Callable[[str], bool] | None
        if isinstance(topics, re.Pattern):
            pattern = topics
            wanted = lambda name: not name.startswith("__") and pattern.fullmatch(name) is not None  # noqa: E731
        else:
            wanted = [topics] if isinstance(topics, str) else topics
        age = self.cluster.metadata_max_age
        return Membership(config, self.cluster, self._fetching, self._reading, wanted, metadata_max_age=age)

    async def __aenter__(self) -> Self:
        if self._was_opened and self._membership is not None:
            raise ConfigurationError("a consumer with a group can be opened only once: create a new one")
        self._was_opened = True
        if self._owned:
            await self._stack.enter_async_context(self.cluster)
        nursery = await self._stack.enter_async_context(Background())
        nursery.start_soon(self._fetch_task.run, nursery)
        if self._membership is not None:
            nursery.start_soon(self._membership.run)
        self._reading.is_open = True
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> bool | None:
        self._reading.close()
        try:
            if self._membership is not None:
                await self._membership.close(with_record_in_hand=kind is None)
        finally:
            self._fetch_task.end_sessions()
            ended = await self._stack.__aexit__(kind, error, tb)
        return ended

    # Assignment and positions

    async def assign(self, starts: Mapping[Place, Start] | Iterable[Place], *, stop_at_end: bool = False) -> None:
        """Read these partitions, each (topic, number) from its start, and no others.

        Partitions in a list begin at the group's committed offsets, or else where `auto_offset_reset` says.
        With `stop_at_end` the iteration ends where the partitions end now. Raises ClientError if one does not exist.
        """
        self._check_by_hand("assign")
        chosen: Any = starts if isinstance(starts, Mapping) else await self._default_starts(starts)
        await self._assign(chosen, stop_at_end)

    async def _assign(self, starts: Mapping[Place, Start], stop_at_end: bool) -> None:
        wrong = [
            start for start in starts.values() if not isinstance(start, int) and start not in ("earliest", "latest")
        ]
        if wrong:
            raise ConfigurationError(f'a start of {wrong[0]!r}; it is an offset, "earliest" or "latest"')
        # `offsets` returns -1 for a time after the last record.
        starts = {place: "latest" if start == -1 else start for place, start in starts.items()}
        asked: dict[Place, OffsetSpec] = {place: start for place, start in starts.items() if isinstance(start, str)}
        for place in starts:
            if place not in asked:
                await self.cluster.check_partition(*place)
        offsets = {place: start for place, start in starts.items() if isinstance(start, int)}
        ends = await self.offsets(dict.fromkeys(starts, "latest")) if stop_at_end else {}
        offsets |= await self.offsets(asked)
        self._read_by_hand(Position(*place, offsets[place], ends.get(place)) for place in starts)

    async def _default_starts(self, places: Iterable[Place]) -> Mapping[Place, Start]:
        if self._membership is not None:
            return {place: at.offset for place, at in (await self._membership.starts(places)).items()}
        if self._offset_reset == "none":
            raise ConfigurationError('with auto_offset_reset="none", give each partition a start: {("orders", 0): 42}')
        return dict.fromkeys(places, self._offset_reset)

    async def assign_committed(self, places: Iterable[Place]) -> None:
        """Read these partitions from the group's committed offsets, without being a member."""
        self._check_by_hand("assign_committed")
        starts = await self._group().starts(places)
        self._read_by_hand(Position(*place, at.offset, epoch=at.leader_epoch) for place, at in starts.items())

    def _read_by_hand(self, positions: Iterable[Position]) -> None:
        self._fetching.assign(positions)
        self._reading.batch = iter(())
        self._reading.by_hand = True
        self._fetch_task.wake()

    def _check_by_hand(self, what: str) -> None:
        if self._reading.subscribed:
            raise ConfigurationError(f"{what}() cannot be used with topics: the group assigns the partitions")

    @property
    def assignment(self) -> set[Place]:
        """The partitions that are read."""
        return self._fetching.assigned

    def position(self, topic: str, partition: int) -> int:
        """The offset of the next record from this partition. ConfigurationError if it is not assigned.

        TimedOut if the position is not known yet because the partition has no leader.
        """
        offset = self._fetching.position(topic, partition)
        if offset is None:
            raise ConfigurationError(f"{topic}-{partition} is not assigned")
        if offset == UNKNOWN:
            raise TimedOut(f"{topic}-{partition}: no leader has said yet where its log begins or ends")
        return offset

    def seek(self, topic: str, partition: int, offset: int) -> None:
        """Continue reading at this offset. ConfigurationError if the partition is not assigned."""
        if (topic, partition) not in self.assignment:
            raise ConfigurationError(f"{topic}-{partition} is not assigned")
        self._seek((topic, partition), offset)

    def _seek(self, place: Place, offset: int, epoch: int = -1) -> None:
        self._fetching.seek(place, offset, epoch)
        self._reading.drop(*place)
        self._fetch_task.wake()

    def _read_again(self) -> None:
        """Fetch the current batch again, from the last record that was taken from it."""
        current = self._reading.current
        if current is not None and self._fetching.reads(current):
            offset = self._reading.consumed(with_record_in_hand=False)[current.place]
            self._seek(current.place, offset)

    def pause(self, *places: Place | Iterable[Place]) -> None:
        """Stop returning records of these partitions until `resume`."""
        chosen = _flat(places)
        for place in sorted(chosen - self.assignment):
            _log.warning("%s-%d is not assigned, so it is not paused", *place)
        self._fetching.pause(chosen, paused=True)
        self._reading.hold_paused()
        self._fetch_task.wake()

    def resume(self, *places: Place | Iterable[Place]) -> None:
        """Return records of these partitions again."""
        self._fetching.pause(_flat(places) - self._reading.leaving, paused=False)
        self._something_arrived()
        self._fetch_task.wake()

    async def offsets(self, points: Mapping[Place, OffsetSpec]) -> dict[Place, int]:
        """Find the offset of "earliest", "latest", "max_timestamp" or a time in ms in each partition.

        The offset is -1 if no record is that late, and `assign` then starts at the end. Raises ClientError if a
        partition fails.
        """
        offsets: dict[Place, int] = {}
        for place, found in (await list_offsets(self.cluster, points, read_committed=self._read_committed)).items():
            if isinstance(found, ClientError):
                raise found
            offsets[place] = found.offset
        return offsets

    async def lag(self) -> dict[Place, int]:
        """The number of offsets between this consumer's position and the end of each assigned partition."""
        read = self._fetching.offsets
        ends = await self.offsets(dict.fromkeys(read, "latest"))
        return {place: max(ends[place] - offset, 0) for place, offset in read.items()}

    # The group

    async def commit(self, offsets: Mapping[Place, int | OffsetAndMetadata] | None = None) -> None:
        """Commit these offsets, by default those of all records that you have read, including the current one.

        Each offset is that of the next record to read. Raises CommitFailed if this consumer has left the group or lost
        the partition; BrokerError; TimedOut.
        """

        if offsets is None:
            chosen = self.with_epochs(self.consumed(with_record_in_hand=True))
        else:
            chosen = {
                place: at if isinstance(at, OffsetAndMetadata) else OffsetAndMetadata(at)
                for place, at in offsets.items()
            }
        await self._group().commit(chosen)
        self._reading.handed_out.settle()

    def with_epochs(self, offsets: Mapping[Place, int]) -> dict[Place, OffsetAndMetadata]:
        """Add leader epochs to offsets up to which this consumer has read.

        A consumer that resumes from them can then detect log truncation (KIP-320).
        """

        epoch = self._fetching.epoch
        return {place: OffsetAndMetadata(at, leader_epoch=epoch(place)) for place, at in offsets.items()}

    async def rewind(self) -> None:
        """Go back to the committed offsets in all partitions, for example after an aborted transaction. A partition
        without a committed offset goes back to where this consumer began.
        """
        committed = await self._group().committed(self.assignment)
        known = {place: (at.offset, at.leader_epoch) for place, at in committed.items()}
        for place, (offset, epoch) in (self._fetching.starts | known).items():
            if place in self.assignment:
                self._seek(place, offset, epoch)
        self._reading.handed_out.settle()

    async def committed(self, places: Iterable[Place]) -> dict[Place, OffsetAndMetadata]:
        """The group's committed offsets of these partitions. Partitions without one are left out."""
        return await self._group().committed(places)

    def consumed_in_transaction(self) -> dict[Place, int]:
        """The offsets to commit in the transaction that writes the results of the records read since the last commit.

        Raises CommitFailed if the consumer lost one of their partitions meanwhile, even if it has the partition again.
        Then abort the transaction.
        """
        self._reading.handed_out.check(f"group {self._group().identity[0]}")
        return self.consumed(with_record_in_hand=True)

    def settle(self) -> None:
        """Note that a transaction has committed all records that were read."""
        if self._warns_of_auto_commit:
            self._warns_of_auto_commit = False
            _log.warning("this consumer also commits the records of aborted transactions: set enable_auto_commit=False")
        self._reading.handed_out.settle()

    @property
    def group_metadata(self) -> tuple[str, Generation]:
        """The group and this consumer's identity in it, which a transaction needs to commit offsets (KIP-447)."""
        return self._group().identity

    def _group(self) -> Membership:
        if self._membership is None:
            raise ConfigurationError("this consumer has no group to commit to: give it one")
        return self._membership

    def consumed(self, *, with_record_in_hand: bool = True) -> dict[Place, int]:
        """The offset of the next record to read in each partition. `with_record_in_hand` counts the current record as
        read.
        """
        return self._reading.consumed(with_record_in_hand=with_record_in_hand)

    # The iteration

    def __aiter__(self) -> Self:
        return self

    if not TYPE_CHECKING:

        def __iter__(self) -> NoReturn:
            raise TypeError("this Consumer needs `async for` under trio: for plain code, use barnabas.client.blocking")

    async def __anext__(self) -> ConsumerRecord[K, V]:
        """The next record. This is a checkpoint only when a new batch is needed."""
        while True:
            record = next(self._reading.batch, None)
            if record is not None:
                return record
            await self._reading.next_batch()

    def batches(self, max_records: int | None = None, max_wait: float | None = None) -> Batches[K, V]:
        """Iterate over lists of records. No list is empty.

        Without arguments, each list is one batch of a producer, from one partition. With arguments, a list has at most
        `max_records` records (500), from all partitions, that arrive within `max_wait` seconds (0) after the first one.

        You have finished a list when you ask for the next one. Its records are not committed for you before that.
        """
        return Batches(partial(self.next_batch, max_records, max_wait))

    async def next_batch(
        self, max_records: int | None = None, max_wait: float | None = None
    ) -> list[ConsumerRecord[K, V]] | None:
        """The next list of `batches`, or None at the end of the iteration."""
        if max_records is not None or max_wait is not None:
            most, wait = max_records if max_records is not None else MAX_RECORDS, max_wait or 0.0
            check_at_least(max_records=(most, 1), max_wait=(wait, 0))
        else:
            most, wait = None, 0.0
        reading = self._reading
        try:
            while not (records := await (reading.take_batch() if most is None else reading.take(most, wait))):
                pass
        except StopAsyncIteration:
            return None
        return records

    async def read(self, max_records: int = MAX_RECORDS, max_wait: float = 1.0) -> list[ConsumerRecord[K, V]]:
        """Return up to `max_records` records as soon as there are any, like `poll` of other clients. The list is empty
        if no record arrives within `max_wait` seconds, or at the end of the iteration.
        """
        check_at_least(max_records=(max_records, 1), max_wait=(max_wait, 0))
        until = trio.current_time() + max_wait
        records: list[ConsumerRecord[K, V]] = []
        with suppress(StopAsyncIteration):
            while not (records := await self._reading.take(max_records, 0.0, until)) and trio.current_time() < until:
                pass
        return records

    def _user_came_back(self) -> None:
        if self._membership is not None:
            self._membership.user_came_back()

    def _something_arrived(self) -> None:
        self._reading.something_arrived()
