"""A consumer in a group: which partitions it reads, from which offsets, and what it commits.

These rules hold:

- A record that a task is working on is not committed, unless that task commits it.
- A commit waits for the records that the program has sent.
- Automatic commits end with the first `send_offsets`, and when the program fails.
- Commits follow one another, so a repeated commit never undoes a later one.
- A partition is given up between two records: when the user asks for the next one, or after the time that a rebalance
  may take. The records that were read are committed before another member gets the partition.
- If the user stays away for longer, the consumer leaves the group until the user comes back, and cannot commit
  (KIP-62).
- "Latest" decides only where the group first starts. A partition that is added later is read from its beginning.
- While a callback runs, the consumer still has its partitions, and returns no records of them.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final, Literal, Protocol

import trio

from barnabas.client.callbacks import result_of
from barnabas.client.callers.outputs import Outputs
from barnabas.client.callers.signals import hold_commits
from barnabas.client.cluster import Cluster
from barnabas.client.consumer.counts import GroupCounts
from barnabas.client.consumer.fetcher import Fetching, Position
from barnabas.client.consumer.first_partitions import FirstPartitions
from barnabas.client.consumer.group_config import GroupConfig as GroupConfig
from barnabas.client.consumer.group_config import GroupProtocol as GroupProtocol
from barnabas.client.consumer.group_config import RebalanceCallback as RebalanceCallback
from barnabas.client.consumer.group_config import make_member
from barnabas.client.coordinator import Coordinator, CoordinatorKind
from barnabas.client.errors import (
    BrokerError,
    ClientClosed,
    ClientError,
    ConfigurationError,
    RecordsDropped,
    TimedOut,
    may_pass,
    successes,
)
from barnabas.client.groups.assignor_runner import AssignorRunner
from barnabas.client.groups.classic_member import ClassicMember
from barnabas.client.groups.committed import (
    NOBODY,
    CommitFailed,
    OffsetAndMetadata,
    commit,
    fetch_committed,
    without_counts,
)
from barnabas.client.groups.member import AssignorCall, Generation, Member
from barnabas.client.groups.session import GroupSession, TopicFilter
from barnabas.client.groups.uncommitted_partitions import HandedOut
from barnabas.client.health import Stall
from barnabas.client.offsets import ListedOffset, OffsetSpec, ask_for_offsets, list_offsets
from barnabas.client.positions import UNKNOWN
from barnabas.client.retries import next_round, retry_pause
from barnabas.client.service_topics import is_open_to_patterns
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition

_log: Final = logging.getLogger("barnabas.client")
_CLOSE_SECONDS: Final = 5.0
"""The time limit for the last commit, and again for telling the coordinator."""
_START_TIMEOUT: Final = 1.0
"""Seconds to wait for missing leaders before the other partitions are read."""
_CHECKS_PER_INTERVAL: Final = 10
"""The number of checks per `max_poll_interval` that the user is still active. Detection can be one check late."""
_AWAY: Final = (
    "leaving group %s: the program did not ask for the next record within max_poll_interval=%g s; raise it, or do less"
    " with a record or batch"
)

_NOT_COMMITTED: Final = (
    "group %s: the last commit got no answer within %g s, so records since the commit before may be read again"
)

_EPOCH_MOVED: Final = frozenset({ErrorCode.STALE_MEMBER_EPOCH})
"""The member is in the group, but has a newer epoch by now, which a heartbeat brings."""


def _no_start(tp: TopicPartition) -> BrokerError:
    text = "The group has no committed offset there; auto_offset_reset says where to begin then."
    return BrokerError(ErrorCode.OFFSET_OUT_OF_RANGE, f"{tp[0]}-{tp[1]}", text)


def _filter(pattern: re.Pattern[str]) -> TopicFilter:
    return lambda name: is_open_to_patterns(name) and pattern.fullmatch(name) is not None


class Reader(Protocol):
    """The part of the consumer that its membership uses."""

    @property
    def handed_out(self) -> HandedOut:
        """The records that the user has got since the user's last commit."""
        ...

    async def rest(self, partitions: frozenset[TopicPartition], timeout_seconds: float) -> None:
        """Return no more records of these partitions.

        The call returns when the user has no record of them in flight, or after `timeout_seconds`.
        """
        ...

    def stop(self, partitions: frozenset[TopicPartition]) -> None:
        """Return no more records of these partitions, from this moment until they are given up."""
        ...

    def consumed(self) -> dict[TopicPartition, int]:
        """The offset of the next record of each partition. Everything from there on will be read again."""
        ...

    @property
    def progress(self) -> object:
        """None while the user waits for records. Otherwise a value that changes when the user asks for more."""
        ...

    def fetch_more(self) -> None:
        """There is more to fetch."""
        ...

    def fail(self, error: ClientError) -> None:
        """Raise this error where the user iterates."""
        ...


class Membership:
    """Implements `GroupHost`: the rebalances and commits of a consumer, like Java's ConsumerCoordinator.

    The member's core decides which partitions to take and to give up. This class carries that out in `Fetching`, calls
    the user's callbacks, and sends every commit but those of transactions. The committed offsets at the coordinator are
    the consumer's only durable state.
    """

    def __init__(
        self,
        config: GroupConfig,
        cluster: Cluster,
        fetching: Fetching,
        reader: Reader,
        *,
        metadata_max_age: float,
    ) -> None:
        """Until `subscribe` this is a simple consumer, which only commits, and whose partitions the user assigns."""
        self._config: Final = config
        self._cluster: Final = cluster
        self._fetching: Final = fetching
        self._reader: Final = reader
        self._coordinator: Final = Coordinator(cluster, CoordinatorKind.GROUP, config.group)
        self.counts: Final = GroupCounts()
        self.outputs: Final = Outputs()
        """The producers that this program sends with. A commit waits for their records."""
        self._for_outputs = cluster.request_timeout
        """The time limit of that wait, in seconds. `close` replaces it."""
        self._committing: Final = trio.Lock()
        """Held for a whole commit, including its retries."""
        self._losses_at_commit = 0
        """`_losses` when the last commit was sent. If it differs while that commit is open, `take` waits for the
        commit.
        """
        self.commits_by_itself = config.auto_commit
        self.passed: Final[dict[TopicPartition, int]] = {}
        """The first record in each partition that only an automatic commit may have passed."""
        self._keeps_start = False
        """Whether `close` commits the start in partitions without a commit, although the program has failed."""
        self.held_back: dict[TopicPartition, int] = {}
        """The offsets that the user's last commit would have covered, but for the records of other tasks. Without auto
        commit, `close` commits those that the consumer has reached exactly.
        """
        self._losses = 0
        """How often partitions were lost. Others may have committed since, so earlier offsets must not be committed any
        more.
        """
        self.running_callback: object = None
        """A token for each call of a rebalance callback, while it runs."""
        self._user_is_away = False
        """Whether the consumer has left the group because of `max_poll_interval`. The next read rejoins."""
        self._waiting_for_user = trio.CancelScope()
        """A revocation's wait for the records in flight. If it is cancelled, the partitions count as lost."""
        self._is_closed = False
        """Set after the last callback, which may still change the subscription."""
        self._watching: Final = trio.CancelScope()
        """The check of `max_poll_interval`. A failed membership cancels it."""
        self._stop: Final = trio.CancelScope()
        self._stopped: Final = trio.Event()
        self._metadata_max_age: Final = metadata_max_age
        self._session: GroupSession | None = None
        """None until the first `subscribe`."""
        self._has_session: Final = trio.Event()
        self._assignors: AssignorRunner | None = None
        self.first_partitions: Final = FirstPartitions(cluster.view)
        self._uncounted: frozenset[str] | TopicFilter | None = None
        """The subscription, until its topics' partitions are counted."""
        self._subscribed = trio.Event()

    def _make_member(self) -> Member:
        config = self._config
        member = make_member(config, self._cluster)
        if isinstance(member, ClassicMember):
            self._assignors = AssignorRunner(self._cluster, member, config.own_assignors, config.max_poll_interval)
        return member

    @property
    def member(self) -> Member | None:
        """The member, or None for a simple consumer."""
        return None if self._session is None else self._session.member

    @property
    def progress(self) -> int | None:
        """Changes with each response of the coordinator. None while no response is due."""
        return None if self._session is None or self._user_is_away else self._session.progress

    @property
    def missing(self) -> Mapping[str, float]:
        """The topics that are subscribed to by name and cannot be read, and since when. Any thread may ask."""
        return {} if self._session is None else self._session.missing

    @property
    def group(self) -> str:
        """The group's name."""
        return self._config.group

    @property
    def identity(self) -> tuple[str, Generation]:
        """The group, and the identity for commits. CommitFailed while this consumer is not a member."""
        self._check_member()
        return self._config.group, self._generation()

    # The subscription

    def subscribe(self, topics: Iterable[str] | re.Pattern[str]) -> None:
        """Replace the subscription. Without names the consumer leaves the group."""
        self._check_not_closed()
        if self._session is None:
            self._session = GroupSession(
                self._cluster,
                self._coordinator,
                self._make_member(),
                self,
                metadata_max_age=self._metadata_max_age,
                leave_timeout=_CLOSE_SECONDS,
            )
            self._has_session.set()
        wanted = _filter(topics) if isinstance(topics, re.Pattern) else frozenset(topics)
        self._session.subscribe(wanted)
        if self._config.offset_reset == "latest":
            self._uncounted = wanted
            self._subscribed.set()
        if dropped := self._unwanted(self._fetching.assigned):
            self._reader.stop(dropped)
            self._session.member.drop(dropped)

    async def _watch_subscription(self) -> None:
        """Count at once, because this member may get its first partition only when the topic grows."""
        while True:
            await self._subscribed.wait()
            self._subscribed = trio.Event()
            with suppress(ClientError):  # the session reports it, and `take` counts again
                await self._count_partitions()

    async def _count_partitions(self) -> None:
        while (topics := self._uncounted) is not None:
            await self._cluster.refresh(None if callable(topics) else topics)
            if topics is self._uncounted:
                self._uncounted = None
                self.first_partitions.subscribed(topics if callable(topics) else topics.__contains__)

    def _unwanted(self, partitions: Iterable[TopicPartition]) -> frozenset[TopicPartition]:
        return frozenset(tp for tp in partitions if self._session is None or not self._session.wants(tp[0]))

    def enforce_rebalance(self, reason: str) -> None:
        """Join again. The subscription has the member's generation, so the coordinator always sees a change."""
        self._check_not_closed()
        if self._session is None or not isinstance(self._session.member, ClassicMember):
            raise ConfigurationError('enforce_rebalance() needs group_protocol="classic": otherwise the brokers decide')
        self._session.member.rejoin(reason)
        self._session.changed()

    def beat_every(self, seconds: float) -> None:
        """With the new protocol, the brokers decide instead."""
        if self._session is not None and isinstance(self._session.member, ClassicMember):
            self._session.member.heartbeat_interval = seconds

    def _check_not_closed(self) -> None:
        if self._is_closed:
            raise ClientClosed("the consumer is closed")

    # Life cycle

    async def run(self) -> None:
        """Be a member until `close`."""
        try:
            with self._stop:
                async with trio.open_nursery() as nursery:
                    if self.commits_by_itself:
                        nursery.start_soon(self._auto_commit)
                    while self._session is None:
                        await self._has_session.wait()
                    nursery.start_soon(self._watch_user, self._session)
                    if self._config.offset_reset == "latest":
                        nursery.start_soon(self._watch_subscription)
                    await self._session.run()
        finally:
            self._stopped.set()

    def program_failed(self) -> None:
        """Records that count as finished may only have waited in a queue or a pool, so none is committed any more."""
        self._keeps_start = self.commits_by_itself and self._config.offset_reset == "latest"
        self.commits_by_itself, self.held_back = False, {}

    async def close(self, *, for_outputs: float) -> None:
        """Commit what was read, give up the partitions, and leave. Takes a limited time, even if no broker responds."""
        self._stop.cancel()
        self._for_outputs = for_outputs
        with trio.CancelScope(shield=True):
            await self._stopped.wait()
            partitions = frozenset(self._fetching.offsets)
            with trio.move_on_after(_CLOSE_SECONDS + (for_outputs if self.outputs.producers else 0)) as limit:
                await self._commit_quietly(await self._last_offsets())
            if limit.cancelled_caught:
                _log.warning(_NOT_COMMITTED, self._config.group, _CLOSE_SECONDS)
            if self._session is not None:
                await self._call(self._config.on_revoked, partitions)
                await self._session.leave()
            self._is_closed = True
            self.outputs.close()

    async def _last_offsets(self) -> dict[TopicPartition, int]:
        if self._keeps_start:  # without a commit, the next start would be at a later end
            try:
                committed = await self.committed(starts := self._fetching.starts)
            except ClientError as error:
                _log.warning("group %s: its start is not committed: %s", self._config.group, error)
                return {}
            return {tp: offset for tp, (offset, _) in starts.items() if tp not in committed}
        finished = self._reader.consumed()
        return {tp: at for tp, at in finished.items() if self.commits_by_itself or self.held_back.get(tp) == at}

    async def _watch_user(self, session: GroupSession) -> None:
        """Leave the group if the user does not come back in time, so that others can take its partitions."""
        limit = self._config.max_poll_interval
        stall = Stall(self._reader.progress, trio.current_time())
        with self._watching:
            while True:
                await trio.sleep_until(next_round(trio.current_time(), limit / _CHECKS_PER_INTERVAL))
                progress, now = self._reader.progress, trio.current_time()
                is_member = session.is_subscribed or self._fetching.assigned
                if stall.age(progress if is_member else None, now) >= limit and not self._user_is_away:
                    self._user_is_away, stall = True, Stall(progress, now)
                    _log.warning(_AWAY, self._config.group, limit)
                    session.depart()
                    self._waiting_for_user.cancel()

    def user_came_back(self) -> None:
        """The user asks for the next record."""
        if self._user_is_away and self._session is not None:
            self._user_is_away = False
            self._session.come_back()

    # Requests of the session

    async def take(self, partitions: frozenset[TopicPartition]) -> frozenset[TopicPartition]:
        """See `GroupHost`."""
        if self._committing.locked() and self._losses_at_commit != self._losses:
            # A commit from before the loss can still succeed, if the group has kept its generation.
            async with self._committing:
                pass
        committed = await self._committed_while_member(partitions)
        if committed is None:
            return frozenset()
        fresh = await self._begin_of(partitions - committed.keys())
        if self.member is None or self.member.is_out:
            return frozenset()
        partitions -= self._unwanted(partitions)  # the user may have dropped their topics meanwhile
        starts = {tp: at for tp, at in (committed | fresh).items() if tp in partitions}
        positions = [Position(*tp, at.offset, epoch=at.leader_epoch) for tp, at in starts.items()]
        for position in positions:
            if position.reset and self._config.offset_reset != "none":
                position.reset_to = self._first_point(position.topic_partition)
        self._fetching.add(positions)
        self._fetching.withheld.update(partitions)
        self.counts.partitions_changed(self._generation().epoch)
        await self._call(self._config.on_assigned, partitions)
        self._fetching.withheld.difference_update(partitions)
        if self._config.offset_reset == "none":
            sought = {position.topic_partition for position in self._fetching.positions if position.reset_to}
            for tp in sorted(fresh.keys() & partitions - sought):
                if self._fetching.position(*tp) == UNKNOWN:  # otherwise the callback has chosen the start
                    self._fetching.refuse(tp, _no_start(tp))
        self._reader.fetch_more()
        return partitions

    async def _committed_while_member(
        self, partitions: frozenset[TopicPartition]
    ) -> dict[TopicPartition, OffsetAndMetadata] | None:
        """Like `_look_up`, but waits as long as brokers need. None if this consumer has left the group by then."""
        attempts = 0
        while True:
            committed: dict[TopicPartition, OffsetAndMetadata] | None = None
            try:
                committed = await self._look_up(partitions)
            except TimedOut as error:
                _log.warning("group %s: cannot get the committed offsets yet: %s", self._config.group, error)
            except BrokerError as error:
                if error.code not in _EPOCH_MOVED and not may_pass(error.code):
                    raise
                self._ask_for_epoch(error)
            if self.member is None or self.member.is_out:
                return None
            if committed is not None:
                return committed
            await trio.sleep(retry_pause(attempts, self._cluster.rng.random()))
            attempts += 1

    async def _look_up(self, partitions: frozenset[TopicPartition]) -> dict[TopicPartition, OffsetAndMetadata]:
        """The committed offsets of these partitions. Afterwards `_first_point` knows where the others begin."""
        group = self._config.group
        await self._count_partitions()
        committed = await fetch_committed(self._coordinator, group, partitions, generation=self._generation())
        self.first_partitions.learn(committed)
        if self._config.offset_reset == "latest" and (fresh := partitions - committed.keys()):
            if self._session is None:
                await self._cluster.refresh({topic for topic, _ in fresh})
            # The open transactions of other members must not delay this one.
            self.first_partitions.learn(await fetch_committed(self._coordinator, group, None, require_stable=False))
        return committed

    def _first_point(self, tp: TopicPartition) -> Literal["earliest", "latest"]:
        is_skipped = self._config.offset_reset == "latest" and not self.first_partitions.is_added(tp)
        return "latest" if is_skipped else "earliest"

    async def _begin_of(self, fresh: frozenset[TopicPartition]) -> dict[TopicPartition, OffsetAndMetadata]:
        """Where to begin without a committed offset. UNKNOWN if there is no leader to ask. Then it is looked up
        while the other partitions are read.
        """
        offsets = dict.fromkeys(sorted(fresh), OffsetAndMetadata(UNKNOWN))
        if self._config.offset_reset != "none" and fresh:
            points: dict[TopicPartition, OffsetSpec] = {tp: self._first_point(tp) for tp in offsets}
            found = await ask_for_offsets(
                self._cluster, points, read_committed=self._config.read_committed, timeout_seconds=_START_TIMEOUT
            )
            offsets |= {
                tp: OffsetAndMetadata(at.offset, leader_epoch=at.leader_epoch)
                for tp, at in found.items()
                if isinstance(at, ListedOffset)
            }
        return offsets

    async def starts(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, OffsetAndMetadata]:
        """The group's positions in these partitions. Partitions without one begin as configured."""
        wanted = frozenset(partitions)
        starts = await self._look_up(wanted)
        fresh = wanted - starts.keys()
        if fresh and self._config.offset_reset == "none":
            raise _no_start(min(fresh))
        if fresh:
            points: dict[TopicPartition, OffsetSpec] = {tp: self._first_point(tp) for tp in sorted(fresh)}
            found = await list_offsets(self._cluster, points, read_committed=self._config.read_committed)
            for tp, offset in successes(found).items():
                starts[tp] = OffsetAndMetadata(offset.offset, leader_epoch=offset.leader_epoch)
        return starts

    async def give_up(self, partitions: frozenset[TopicPartition], *, lost: bool) -> None:
        """See `GroupHost`. Partitions are also lost if the membership ends while the user has a record of them."""
        config = self._config
        if not lost:
            with trio.CancelScope() as self._waiting_for_user:
                await self._reader.rest(partitions, config.max_poll_interval)
            lost = self._waiting_for_user.cancelled_caught or (self.member is not None and self.member.is_out)
        self._losses += lost
        self.counts.partitions_lost += len(partitions) if lost else 0
        self.counts.partitions_changed(-1 if lost else self._generation().epoch)
        if lost:
            await self._reader.rest(partitions, 0.0)
        elif self.commits_by_itself:
            offsets = self._reader.consumed()
            await self._commit_quietly({tp: offsets[tp] for tp in sorted(partitions) if tp in offsets})
        await self._call((config.on_lost or config.on_revoked) if lost else config.on_revoked, partitions)
        self._fetching.remove(partitions)
        self._reader.fetch_more()

    async def _call(self, callback: RebalanceCallback | None, partitions: frozenset[TopicPartition]) -> None:
        if callback is not None and partitions:
            self.running_callback = object()
            try:
                await result_of(callback(partitions))
            finally:
                self.running_callback = None

    async def call_assignors(self, action: AssignorCall) -> None:
        """See `GroupHost`."""
        assert self._assignors is not None
        await self._assignors.carry_out(action)

    def membership_failed(self, error: ClientError) -> None:
        """See `GroupHost`."""
        self._watching.cancel()
        self._reader.fail(error)

    # Committing

    async def commit(self, offsets: Mapping[TopicPartition, OffsetAndMetadata]) -> None:
        """Commit these offsets. Raises the BrokerError of the first refused partition, CommitFailed, or TimedOut."""
        if not offsets:
            return
        await hold_commits()
        try:
            await self._commit(self.first_partitions.recorded_in(offsets))
        except ClientError:
            self.counts.commits_failed += 1
            raise
        self.counts.commits += 1

    async def _commit(self, offsets: Mapping[TopicPartition, OffsetAndMetadata]) -> None:
        losses = self._losses
        async with self._committing:
            await self.outputs.delivered(self._for_outputs)
            backoff = self._cluster.backoff(f"commit of group {self._config.group}")
            if self._losses != losses:  # others may have read on while this commit waited for its turn
                raise CommitFailed(ErrorCode.UNKNOWN_MEMBER_ID, f"group {self._config.group}")
            self._losses_at_commit = losses
            while True:
                self._check_member()
                try:
                    refused = await commit(self._coordinator, self._config.group, offsets, self._generation())
                    break
                except CommitFailed as error:
                    self._ask_for_epoch(error)
                    if error.code not in _EPOCH_MOVED or self.member is None or self.member.is_out:
                        raise
                    await backoff.wait(error)
                    if self._losses != losses:
                        raise
        for refusal in refused.values():
            raise refusal

    def _ask_for_epoch(self, error: ClientError) -> None:
        """The coordinator does not know this member's generation. The next heartbeat brings the current one."""
        if self._session is not None:
            self._session.member.fenced(error, trio.current_time())
            self._session.changed()

    async def committed(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, OffsetAndMetadata]:
        """The group's committed offsets of these partitions."""
        group, generation = self._config.group, self._generation()
        return without_counts(
            await fetch_committed(self._coordinator, group, frozenset(partitions), generation=generation)
        )

    async def _auto_commit(self) -> None:
        while True:
            await trio.sleep(self._config.auto_commit_interval)
            if not self.commits_by_itself:
                return
            await self._commit_quietly(self._reader.consumed())

    async def end_automatic_commits(self) -> None:
        """Afterwards no such commit is on its way. Those that have passed records are taken back, if possible."""
        self.commits_by_itself = False
        if self._committing.locked():
            async with self._committing:
                pass
        await self.commit(
            {tp: OffsetAndMetadata(at) for tp, at in self.passed.items() if tp in self._fetching.assigned}
        )

    async def _commit_quietly(self, offsets: Mapping[TopicPartition, int]) -> None:
        """An automatic commit. If it fails, records may be read again, and the next commit may succeed.

        Every position is committed, even without new records. Otherwise it could be lost at the next start, or when the
        broker deletes old offsets.
        """
        for tp, first in self._reader.handed_out.firsts.items():
            if offsets.get(tp, first) > first:
                self.passed.setdefault(tp, first)
        epoch = self._fetching.epoch
        partitions = {tp: OffsetAndMetadata(at, leader_epoch=epoch(tp)) for tp, at in offsets.items()}
        try:
            await self.commit(partitions)
        except ClientError as error:
            _log.warning("the offsets of %d partitions are not committed: %s", len(partitions), error)
            if isinstance(error, RecordsDropped):
                self._reader.fail(error)

    def _check_member(self) -> None:
        """Refuse a commit from a former member. An empty group would accept it as a simple consumer's commit."""
        member = self.member
        if member is not None and member.generation.epoch <= 0:
            raise CommitFailed(ErrorCode.UNKNOWN_MEMBER_ID, f"group {self._config.group}")

    def _generation(self) -> Generation:
        member = self.member
        return NOBODY if member is None else member.generation
