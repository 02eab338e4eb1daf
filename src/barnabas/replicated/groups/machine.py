"""The group coordinator of one partition of `__consumer_offsets`: the machine of a shard.

Each `handle_` method handles one request or one deadline, and returns a `Decision`. Groups and committed offsets are
durable, and only `replay` changes them. The state of a classic group's rebalance is not: members that have joined and
wait, ids that were given out, and deadlines. `handle_` methods change it at once. When the coordinator moves, this
state is lost, and the new coordinator starts from the last recorded generation (see `classic.group`).

A group exists from its first record, or from the first JoinGroup to it. If a group has no members and no offsets, it is
deleted at the next check for expired offsets.

If an append fails, nothing is replayed. The waiting clients get an error and ask again, and changes that are not
durable stay. If a deadline leads to a record, it also sets a new deadline, in case the record cannot be written.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from math import inf
from typing import TYPE_CHECKING, Any, Final

from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from barnabas.protocol.messages.delete_groups import DeleteGroupsResponse
from barnabas.protocol.messages.group_metadata_key import GroupMetadataKey
from barnabas.protocol.messages.group_metadata_value import GroupMetadataValue
from barnabas.protocol.messages.heartbeat import HeartbeatRequest
from barnabas.protocol.messages.join_group import JoinGroupRequest
from barnabas.protocol.messages.leave_group import LeaveGroupRequest, LeaveGroupResponse
from barnabas.protocol.messages.list_groups import ListGroupsRequest
from barnabas.protocol.messages.offset_commit import OffsetCommitRequest
from barnabas.protocol.messages.offset_commit_key import OffsetCommitKey
from barnabas.protocol.messages.offset_delete import OffsetDeleteRequest
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest
from barnabas.protocol.messages.sync_group import SyncGroupRequest
from barnabas.protocol.messages.txn_offset_commit import TxnOffsetCommitRequest
from barnabas.replicated.groups.classic.group import ClassicGroup
from barnabas.replicated.groups.classic.join import ClassicJoins, Join, check_join, refusal
from barnabas.replicated.groups.classic.membership import ClassicMembers, left
from barnabas.replicated.groups.classic.rebalance import AGAIN, JOIN, SESSION, START, SYNC, DeadlineKey, Rebalances
from barnabas.replicated.groups.config import GroupConfig
from barnabas.replicated.groups.consumer.context import MEMBER_SESSION, OF_MEMBER
from barnabas.replicated.groups.consumer.group import ConsumerGroup
from barnabas.replicated.groups.consumer.groups import DEADLINES as CONSUMER_DEADLINES
from barnabas.replicated.groups.consumer.groups import ConsumerGroups
from barnabas.replicated.groups.deadlines import Deadlines
from barnabas.replicated.groups.draft import Draft, response_only
from barnabas.replicated.groups.events import GroupListener, nobody_listens
from barnabas.replicated.groups.group import CONSUMER, SHARE, STREAMS, Caller, Group
from barnabas.replicated.groups.listing import describe_group, list_groups
from barnabas.replicated.groups.offsets import commit as offsets_commit
from barnabas.replicated.groups.offsets import expiry
from barnabas.replicated.groups.offsets.fetch import fetch_offsets
from barnabas.replicated.groups.offsets.state import Offsets
from barnabas.replicated.groups.streams.deadline_kinds import OF_STREAMS_MEMBER, STREAMS_DEADLINES, STREAMS_SESSION
from barnabas.replicated.records import CoordinatorRecord, Record
from barnabas.replicated.responses import Decision, Waiter
from barnabas.replicated.runtime import Result
from barnabas.replicated.stall_grace import CONTACT_SECONDS, HEARTBEAT_SECONDS

if TYPE_CHECKING:
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage
    from barnabas.replicated.groups.share.groups import ShareGroups
    from barnabas.replicated.groups.streams.groups import StreamsGroups


_SESSIONS: Final = frozenset({SESSION, MEMBER_SESSION, STREAMS_SESSION})
_SILENCE: Final = frozenset({SESSION, SYNC, *OF_MEMBER, *OF_STREAMS_MEMBER})
_GIVE_WAY_WHEN_EMPTY: Final = (CONSUMER, STREAMS)
"""The types of groups that a JoinGroup turns into classic groups once they have no members."""
_MORE_EXPIRY_SECONDS: Final = 1.0
"""The pause before more offsets expire. It keeps a log that refuses appends from making the broker busy."""


@compiled
class GroupCoordinator:
    """`new_member_id` makes a member id from a prefix. `tell` gets the events."""

    def __init__(
        self,
        config: GroupConfig,
        image: Callable[[], MetadataImage],
        new_member_id: Callable[[str], str],
        tell: GroupListener = nobody_listens,
        expiry_time: Callable[[int], int] = lambda now_ms: now_ms,
    ) -> None:
        self.groups: dict[str, Group] = {}
        self.offsets: Final = Offsets()
        self._config: Final = config
        self._image: Final = image
        self._tell: Final = tell
        self._expiry_time: Final = expiry_time
        self._deadlines: Final[Deadlines[DeadlineKey]] = Deadlines()
        self._rebalances: Final = Rebalances(config, self._deadlines)
        self._joins: Final = ClassicJoins(config, self._rebalances, new_member_id)
        self._members: Final = ClassicMembers(self._rebalances)
        self.consumer: Final = ConsumerGroups(
            config.consumer, self.groups, image, self._deadlines, self._rebalances, new_member_id
        )
        self._share: ShareGroups | None = None
        self._streams: StreamsGroups | None = None
        self._contact_until = 0.0
        """After the broker has stalled, clients have until this time to make contact."""
        self._expiry_at = inf
        """The time of the next check for expired offsets. Infinity until everything is loaded."""

    def __str__(self) -> str:
        return f"{len(self.groups)} groups, {len(self.offsets)} offsets"

    # Membership of classic groups

    def handle_join_group(
        self, request: JoinGroupRequest, caller: Caller, waiter: Waiter, now: float, now_ms: int
    ) -> Decision:
        """JoinGroup."""
        check_join(request, self._config)
        draft = Draft(now, now_ms, self._tell)
        group = self.groups.get(request.group_id)
        if isinstance(group, ConsumerGroup) and not group.is_empty:
            self.consumer.handle_join_group(group, request, caller, waiter, draft)
            return draft.decision()
        if not isinstance(group, ClassicGroup):
            if group is not None and not (group.is_empty and group.type in _GIVE_WAY_WHEN_EMPTY):
                return response_only(waiter, refusal(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, ""))
            if request.member_id:
                return response_only(waiter, refusal(ErrorCode.UNKNOWN_MEMBER_ID, request.member_id))
            if group is not None:
                draft.records += group.tombstones()
            group = self.groups[request.group_id] = ClassicGroup(request.group_id)
        decision = self._joins.handle(group, Join(request, caller, waiter), draft)
        if now < self._contact_until:  # the client may have got its id long ago
            for member_id in group.pending:
                self._hurry((SESSION, group.id, member_id), self._contact_until)
        return decision

    def handle_sync_group(self, request: SyncGroupRequest, waiter: Waiter, now: float, now_ms: int) -> Decision:
        """SyncGroup."""
        draft, group = Draft(now, now_ms, self._tell), self._group_of_members(request.group_id)
        if isinstance(group, ClassicGroup):
            return self._members.handle_sync(group, request, waiter, draft)
        self.consumer.handle_sync_group(group, request, waiter, draft)
        return draft.decision()

    def handle_heartbeat(self, request: HeartbeatRequest, waiter: Waiter, now: float, now_ms: int) -> Decision:
        """Heartbeat."""
        draft, group = Draft(now, now_ms, self._tell), self._group_of_members(request.group_id)
        if isinstance(group, ClassicGroup):
            return self._members.handle_heartbeat(group, request, waiter, now)
        self.consumer.handle_classic_heartbeat(group, request, waiter, draft)
        return draft.decision()

    def handle_leave_group(self, request: LeaveGroupRequest, waiter: Waiter, now: float, now_ms: int) -> Decision:
        """LeaveGroup. Since v3 it can name several members."""
        if request.group_id and not isinstance(self.groups.get(request.group_id), ClassicGroup | ConsumerGroup):
            members = [left(identity, ErrorCode.UNKNOWN_MEMBER_ID) for identity in request.members]
            return response_only(waiter, LeaveGroupResponse(members=members))
        draft, group = Draft(now, now_ms, self._tell), self._group_of_members(request.group_id)
        if isinstance(group, ClassicGroup):
            return self._members.handle_leave(group, request, waiter, draft)
        self.consumer.handle_leave_group(group, request, waiter, draft)
        return draft.decision()

    def _group_of_members(self, group_id: str) -> ClassicGroup | ConsumerGroup:
        group = self.groups.get(group_id)
        if not group_id:
            raise WireError(ErrorCode.INVALID_GROUP_ID)
        if not isinstance(group, ClassicGroup | ConsumerGroup):
            raise WireError(ErrorCode.UNKNOWN_MEMBER_ID)
        return group

    # Consumer groups

    def handle_consumer_heartbeat(
        self, request: ConsumerGroupHeartbeatRequest, caller: Caller, waiter: Waiter, now: float, now_ms: int
    ) -> Decision:
        """ConsumerGroupHeartbeat, after its format was checked."""
        draft = Draft(now, now_ms, self._tell)
        self.consumer.handle_heartbeat(request, caller, waiter, draft)
        return draft.decision()

    def handle_consumer_describe(self, group_id: str, waiter: Waiter) -> Decision:
        """ConsumerGroupDescribe of one group."""
        return response_only(waiter, self.consumer.handle_describe(group_id))

    # Share groups

    @property
    def share(self) -> ShareGroups:
        """Handles the requests of share groups. Its code is imported when it is first needed."""
        if self._share is None:
            from barnabas.replicated.groups.share.groups import ShareGroups  # noqa: PLC0415

            self._share = ShareGroups(self._config.share, self.groups, self._image, self._deadlines)
        return self._share

    def handle_share(
        self, decide: Callable[[ShareGroups, Draft], Any], waiter: Waiter, now: float, now_ms: int
    ) -> Decision:
        """A decision about a share group. The waiter gets what `decide` returns."""
        draft = Draft(now, now_ms, self._tell)
        draft.respond(waiter, decide(self.share, draft))
        return draft.decision()

    # Streams groups

    @property
    def streams(self) -> StreamsGroups:
        """Handles the requests of streams groups. Its code is imported when it is first needed."""
        if self._streams is None:
            from barnabas.replicated.groups.streams.groups import StreamsGroups  # noqa: PLC0415

            self._streams = StreamsGroups(self._config.streams, self.groups, self._image, self._deadlines, self._tell)
        return self._streams

    # Offsets

    @compiled
    def handle_offset_commit(
        self, request: OffsetCommitRequest, version: int, waiter: Waiter, now: float, now_ms: int
    ) -> Decision:
        """OffsetCommit. The topics and partitions exist, and the topics have names and ids."""
        group = self.groups.get(request.group_id)
        check = offsets_commit.check_commit(request, group, version)
        # If a client gave up its membership while the broker was stalled, its last commit may still arrive.
        if isinstance(group, ClassicGroup) and now >= self._contact_until:
            self._members.committed(group, request.member_id, now)
        return offsets_commit.commit(
            request, check, self._config, self._image().topics, waiter, Draft(now, now_ms, self._tell)
        )

    def handle_txn_offset_commit(
        self, request: TxnOffsetCommitRequest, caller: Caller, waiter: Waiter, now: float, now_ms: int
    ) -> Decision:
        """TxnOffsetCommit. The transaction is known to include this partition of the log. Topics are as above."""
        if not request.group_id:
            raise WireError(ErrorCode.INVALID_GROUP_ID)
        check = offsets_commit.check_txn_commit(request, self.groups.get(request.group_id), caller.version)
        return offsets_commit.txn_commit(
            request, check, self._config, self._image().topics, waiter, Draft(now, now_ms, self._tell)
        )

    def handle_offset_fetch(
        self, request: OffsetFetchRequest.OffsetFetchRequestGroup, waiter: Waiter, *, require_stable: bool
    ) -> Decision:
        """OffsetFetch of one group."""
        group, topics = self.groups.get(request.group_id), self._image().topics
        return response_only(waiter, fetch_offsets(request, group, self.offsets, topics, require_stable=require_stable))

    def watched_offsets(self, group: Group, topic: str, now_ms: int) -> dict[int, int] | None:
        """The group's offsets in a topic, for its lag. None if it has left the topic, and its lag worries nobody."""
        of_group = self.offsets.of_group(group.id)
        found = {} if of_group is None else of_group.in_topic(topic, self._image().topics.ids.get(topic))
        if expiry.has_left(group, topic, found.values(), now_ms - self._config.retention_ms):
            return None
        return {index: each.value.offset for index, each in found.items()}

    def handle_offset_delete(self, request: OffsetDeleteRequest, waiter: Waiter, now: float, now_ms: int) -> Decision:
        """OffsetDelete. The topics and partitions exist."""
        if not request.group_id:
            raise WireError(ErrorCode.INVALID_GROUP_ID)
        group = self.groups.get(request.group_id)
        if group is None:
            raise WireError(ErrorCode.GROUP_ID_NOT_FOUND)
        draft = Draft(now, now_ms, self._tell)
        draft.respond(waiter, expiry.delete_offsets(request, group, self.offsets, draft))
        return draft.decision()

    # Groups

    def handle_describe_group(self, group_id: str, caller: Caller, waiter: Waiter) -> Decision:
        """DescribeGroups, of one group."""
        return response_only(waiter, describe_group(group_id, self.groups.get(group_id), caller.version))

    def handle_list_groups(self, request: ListGroupsRequest, waiter: Waiter) -> Decision:
        """ListGroups, for the groups of this coordinator."""
        return response_only(waiter, list_groups(self.groups.values(), request.states_filter, request.types_filter))

    def handle_delete_groups(self, group_ids: Sequence[str], waiter: Waiter, now: float, now_ms: int) -> Decision:
        """DeleteGroups, for the groups of this coordinator. Returns a list in their order."""
        draft = Draft(now, now_ms, self._tell)
        results: list[DeleteGroupsResponse.DeletableGroupResult] = []
        for group_id in group_ids:
            error, group = ErrorCode.NONE, self.groups.get(group_id)
            try:
                if group is None:
                    raise WireError(ErrorCode.GROUP_ID_NOT_FOUND)
                expiry.delete_group(group, self.offsets, draft)
            except WireError as refused:
                error = refused.code
            results.append(DeleteGroupsResponse.DeletableGroupResult(group_id=group_id, error_code=error))
        draft.respond(waiter, results)
        return draft.decision(atomic=False)

    # Time, and the cluster's metadata

    @compiled
    def next_deadline(self) -> float:
        """See `CoordinatorMachine`."""
        deadline = self._deadlines.next()
        return deadline if deadline < self._expiry_at else self._expiry_at

    def handle_deadline(self, now: float, now_ms: int) -> Decision:
        """See `CoordinatorMachine`."""
        draft = Draft(now, now_ms, self._tell)
        if self._expiry_at <= now:
            self._expiry_at = now + self._config.retention_check_interval
            draft = Draft(now, self._expiry_time(now_ms), self._tell)
            if not expiry.expire(self.groups, self.offsets, self._image().topics, self._config, draft):
                self._expiry_at = min(self._expiry_at, now + _MORE_EXPIRY_SECONDS)
            return draft.decision(atomic=False)
        key = self._deadlines.pop_due(now)
        group = None if key is None else self.groups.get(key[1])
        if key is not None and group is not None and group.type == SHARE:
            self.share.handle_due(key, draft)
        elif key is not None and key[0] in CONSUMER_DEADLINES:
            self.consumer.handle_due(key, draft)
        elif key is not None and key[0] in STREAMS_DEADLINES:
            self.streams.handle_due(key, draft)
        elif key is not None and isinstance(group, ClassicGroup):
            self._due(group, key, draft)
        return draft.decision()

    def _due(self, group: ClassicGroup, key: DeadlineKey, draft: Draft) -> None:
        what, _, member_id = key
        if what == SESSION:
            self._rebalances.session_due(group, member_id, draft)
        elif what == JOIN:
            self._rebalances.joins_due(group, draft)
        elif what == SYNC:
            self._rebalances.syncs_due(group, draft)
        elif what == AGAIN:
            self._rebalances.unwritten(group, draft)
        else:
            assert what == START
            self._rebalances.start(group, draft)

    def on_metadata(self, delta: MetadataDelta, image: MetadataImage, now: float, now_ms: int) -> Decision:
        """The cluster's metadata has changed."""
        draft = Draft(now, now_ms, self._tell)
        self.consumer.on_metadata(delta, image)
        if self._share is not None:
            self._share.on_metadata(delta, image, draft)
        deleted = delta.topics.deleted
        expiry.forget_topics(((topic.name, topic.id) for topic in deleted.values()), self.offsets, draft)
        return draft.decision(atomic=False)

    # Replay, loading and closing

    @compiled
    def replay(self, records: Sequence[CoordinatorRecord], last_offset: int, epoch: int) -> None:
        """See `Machine`. If compaction has removed records, the offsets are too high, but their order is right."""
        log_offset = last_offset - len(records)
        for record in records:
            log_offset += 1
            if type(record) is not Record:
                self.offsets.replay_end(record)
            elif type(key := record.key) is OffsetCommitKey:
                if key.group not in self.groups and record.value is not None:
                    self.groups[key.group] = ClassicGroup(key.group)
                self.offsets.replay(record, log_offset)
            elif isinstance(key, GroupMetadataKey):
                self._replay_group(record, key.group)
            elif key.NAME.startswith("ShareGroup"):
                self.share.replay(record)
            elif key.NAME.startswith("StreamsGroup"):
                self.streams.replay(record)
            else:
                self.consumer.replay(record)

    def _replay_group(self, record: Record, group_id: str) -> None:
        group = self.groups.get(group_id)
        if record.value is None:
            if isinstance(group, ClassicGroup):
                self._rebalances.stop(group)
                del self.groups[group_id]
            return
        assert isinstance(record.value, GroupMetadataValue)
        if not isinstance(group, ClassicGroup):
            group = self.groups[group_id] = ClassicGroup(group_id)
            if self._expiry_at < inf:
                self._deadlines.set((START, group_id, ""), 0.0)
        members_before = list(group.members)
        group.replay(record.value)
        for member_id in members_before:
            if member_id not in group.members:
                self._rebalances.forget(group, member_id)
        self._rebalances.written(group)

    @compiled
    def commit(self, offset: int) -> None:
        """See `Machine`. Nothing here depends on commits."""

    def revert(self) -> None:
        """See `Machine`. A coordinator that resigns is thrown away with its machine."""

    def loaded(self, now: float, now_ms: int) -> None:
        """See `CoordinatorMachine`."""
        draft = Draft(now, now_ms, self._tell)
        for group in self.groups.values():
            if isinstance(group, ClassicGroup):
                self._rebalances.start(group, draft)
        self.consumer.loaded(now)
        if self._share is not None:
            self._share.loaded(now)
        if self._streams is not None:
            self._streams.loaded(now)
        self._expiry_at = now + self._config.retention_check_interval

    def awaited(self) -> Mapping[Any, float]:
        """See `CoordinatorMachine`. Returns the times at which the members' sessions expire."""
        return {key: ends for key, ends in self._deadlines.items() if key[0] in _SESSIONS}

    def goes_on(self, awaited: Mapping[Any, float], now: float) -> None:
        """See `CoordinatorMachine`. Sessions keep their expiry times, but members get time to make contact."""
        for key, ends in awaited.items():
            self._hurry(key, max(ends, now + CONTACT_SECONDS))

    def woke(self, now: float) -> None:
        """See `CoordinatorMachine`."""
        self._contact_until = now + CONTACT_SECONDS
        for key, time in list(self._deadlines.items()):
            if time < self._contact_until and self._judges_silence(key):
                self._deadlines.set(key, self._contact_until)

    def lost(self, group_id: str, member_id: str, now: float) -> Decision:
        """The last connection of a member has closed, so the member must make contact again.

        Requests that waited for a response there no longer wait.
        """
        for what in _SESSIONS:
            self._hurry((what, group_id, member_id), now + CONTACT_SECONDS)
        group = self.groups.get(group_id)
        if isinstance(group, ClassicGroup) and (member := group.members.get(member_id)) is not None:
            return Result([], self._rebalances.stop_waiting(group, member))
        return Result([], [])

    def abandoned(self, group_id: str, member_id: str, now: float) -> Decision:
        """The member's client seems to have joined anew. Unless the member sends a heartbeat, its session ends soon."""
        self._hurry((SESSION, group_id, member_id), now + HEARTBEAT_SECONDS)
        return Result([], [])

    def _hurry(self, key: DeadlineKey, time: float) -> None:
        """Bring the deadline forward to this time, if it is later."""
        due = self._deadlines.get(key)
        if due is not None and time < due:
            self._deadlines.set(key, time)

    def _judges_silence(self, key: DeadlineKey) -> bool:
        """Whether this deadline removes members that are silent."""
        what, group_id, _ = key
        if what == JOIN:  # the first rebalance of a group waits for no particular members
            group = self.groups.get(group_id)
            return isinstance(group, ClassicGroup) and group.initial_delay is None
        return what in _SILENCE

    def closed(self) -> list[Waiter]:
        """See `CoordinatorMachine`."""
        return [
            waiter for group in self.groups.values() if isinstance(group, ClassicGroup) for waiter in group.waiters()
        ]
