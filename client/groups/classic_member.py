"""A consumer in a classic group: which partitions it takes and gives up between the stages of `classic_core`. No I/O.

    joining    with an eager assignor, the member first gives up all its partitions; with a cooperative one, only those
               of topics that it has dropped
    assigning  the leader needs the topics' metadata
    stable     if the member loses a partition under a cooperative assignor, it joins again (KIP-429)

These rules hold:

- A partition is owned from the end of `Assign` to the beginning of `Revoke`. Only one request is open at a time.
- A member that was removed has lost all its partitions, and commits nothing for them.
- If the member cannot reach the coordinator for `session_timeout`, it assumes that it was removed.
- If the user stays away for too long, the member leaves the group, sends nothing more, and has lost all its partitions
  (KIP-62).
- The member takes no partition of a topic that it does not subscribe to. It joins again, so that another member can.
- A member that unsubscribes ends a rebalance first. The coordinator would refuse its last commit before that.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from typing import Final, TypeVar

from barnabas.client.errors import UnreadableRecords
from barnabas.client.groups.assignors import ASSIGNORS, COOPERATIVE, Subscriber
from barnabas.client.groups.classic_core import NO_GENERATION, ClassicCore, SessionConfig, Stage
from barnabas.client.groups.member import (
    Action,
    AskUserData,
    Assign,
    Describe,
    Fail,
    Member,
    Revoke,
    RunAssignor,
    Send,
    TellAssignor,
    Topic,
    Wait,
)
from barnabas.client.groups.subscriptions import (
    decode_assignment,
    decode_assignment_with_data,
    decode_subscription,
    encode_assignment,
    encode_subscription,
)
from barnabas.protocol.errors import ErrorCode, MalformedMessage
from barnabas.protocol.message import RequestMessage, ResponseMessage
from barnabas.protocol.messages.describe_groups import DescribeGroupsRequest, DescribeGroupsResponse
from barnabas.protocol.messages.join_group import JoinGroupResponse
from barnabas.protocol.messages.leave_group import LeaveGroupRequest
from barnabas.protocol.types import TopicPartition

_AWAY: Final = "the user did not come back for the next record within max_poll_interval"
_FOREVER: Final = Wait(float("inf"))
_Slow = TypeVar("_Slow", bound=Action)


class ClassicConfig(SessionConfig, frozen=True):
    """`assignors` are in order of preference. `own` are those that the user wrote, and that the shell runs. `rack` is
    the client's.
    """

    group: str
    assignors: tuple[str, ...] = ("range", "cooperative-sticky")
    own: frozenset[str] = frozenset()
    cooperative: frozenset[str] = COOPERATIVE
    rack: str | None = None


class ClassicMember(ClassicCore, Member):
    """Implements `Member`.

    SyncGroup sets `_target`. The member then moves `_owned` to it, by `Revoke` before `Assign`, one action at a time.
    """

    def __init__(self, config: ClassicConfig, jitter: Callable[[], float]) -> None:
        """`jitter` returns a number from 0 to 1, for the waits before retries."""
        Member.__init__(self)
        ClassicCore.__init__(self, config.group, "consumer", config, jitter)
        self._config: Final = config
        self._cooperative: Final = config.cooperative.issuperset(config.assignors)
        """Whether all its assignors are cooperative. Only then does it keep partitions while it joins."""
        self._members: list[Subscriber] = []
        """Empty unless this member leads."""
        self._counts: dict[str, int] = {}
        """The partitions of each topic when this member last assigned them."""
        self._target: frozenset[TopicPartition] | None = None
        """The assignment from SyncGroup, until `_owned` equals it."""
        self._user_data: Mapping[str, bytes | None] | None = None
        """From the user's assignors, for the next JoinGroup only."""
        self._to_run: RunAssignor | None = None
        """The call of the user's assignor, once the leader has the metadata."""
        self._to_tell: TellAssignor | None = None
        """The new assignment for the user's assignor, which gets it between `Revoke` and `Assign`."""
        self._returned_to_lead = False
        """Whether it is a static leader that skipped the assignment (KIP-814), and has yet to describe the group."""

    @property
    def settled(self) -> bool:
        """See `Member`."""
        return self._stage is Stage.STABLE and self._target is None and not self._join_again and not self._away

    @property
    def watched(self) -> frozenset[str]:
        """See `Member`. The leader watches the topics of all members."""
        return frozenset[str]().union(*(member.topics for member in self._members))

    def subscribe(self, topics: frozenset[str], now: float) -> None:
        """See `Member`."""
        if topics != self._topics or not self._subscribed:
            self._topics, self._subscribed = topics, True
            self._join_again = True

    def unsubscribe(self, now: float) -> None:
        """See `Member`."""
        self._topics, self._subscribed = frozenset(), False
        self._join_again = True

    def drop(self, partitions: frozenset[TopicPartition]) -> None:
        """See `Member`."""
        self._dropped |= partitions
        self._join_again = True

    # Actions

    def next(self, now: float) -> Action:
        """See `Member`."""
        if self._error is not None:
            return Fail(self._error)
        if self._away and not self._left:
            return self._go(now)
        if self._busy:
            return self._beat_or_wait(now)
        if self._owned and (self._lost_all or self._last_error is not None):
            return self._revoke(self._owned, lost=True)
        if self._last_error is not None:
            return self._leave_and_fail(self._last_error)
        if self._lost_all:
            self._forget_membership()
        if self._away:
            return _FOREVER
        if self._not_before > now:
            return Wait(self._not_before)
        match self._stage:
            case Stage.JOIN:
                return self._join()
            case Stage.ASSIGN:
                return Describe(self.watched) if self._to_run is None else self._beside(self._to_run)
            case Stage.SYNC:
                return self._sync()
            case Stage.STABLE:
                return self._next_stable(now)

    def _next_stable(self, now: float) -> Action:
        if now - self._heard_at > self._config.session_timeout:
            self._lost_all = True
            return self.next(now)
        if self._target is not None:
            return self._change_owned(self._target, now)
        if self._join_again:
            self._stage = Stage.JOIN
            return self.next(now)
        if self._returned_to_lead:
            return Send(DescribeGroupsRequest(groups=[self._config.group]), self._config.request_timeout)
        return self._beat_or_wait(now)

    def _change_owned(self, target: frozenset[TopicPartition], now: float) -> Action:
        """First give up partitions, then take new ones. A member that gave some up reports this by joining again
        (KIP-429).
        """
        if (wanted := self._subscribed_of(target)) != target:
            self._target, self._join_again = wanted, True
        if surplus := self._owned - wanted:
            self._join_again = True
            return self._revoke(surplus)
        if (news := self._to_tell) is not None:
            self._to_tell = None
            return self._beside(news)
        if missing := wanted - self._owned:
            return self._beside(Assign(missing))
        self._target = None
        return self.next(now)

    def _subscribed_of(self, partitions: frozenset[TopicPartition]) -> frozenset[TopicPartition]:
        return frozenset(tp for tp in partitions if tp[0] in self._topics)

    def _beside(self, action: _Slow) -> _Slow:
        """The action runs beside the heartbeats."""
        self._busy = True
        return action

    def _revoke(self, partitions: frozenset[TopicPartition], *, lost: bool = False) -> Revoke:
        self._owned -= partitions
        return self._beside(Revoke(partitions, lost))

    def _join(self) -> Action:
        kept = self._subscribed_of(self._owned) - self._dropped if self._cooperative else frozenset[TopicPartition]()
        if gone := self._owned - kept:
            return self._revoke(gone)
        if not self._subscribed:
            return self._resign("the consumer has unsubscribed") if self._member_id else _FOREVER
        if self._user_data is None:
            self._join_again = False  # a wish that comes while the assignors are asked gets a rebalance of its own
            if self._config.own:
                return self._beside(AskUserData(self._topics))
        user_data, self._user_data, self._target = self._user_data or {}, None, None
        return self._join_with(
            {
                name: encode_subscription(
                    self._built_in(name),
                    self._topics,
                    self._owned,
                    self._generation,
                    self._config.rack,
                    user_data.get(name),
                )
                for name in self._config.assignors
            }
        )

    def _built_in(self, assignor: str) -> str:
        """The user's assignor may have the name of a built-in one. Its user data is still its own."""
        return "" if assignor in self._config.own else assignor

    def _beat_or_wait(self, now: float) -> Action:
        """Giving up partitions and the user's assignor can take long, and the session must not expire meanwhile."""
        if self._stage is Stage.SYNC or self._generation == NO_GENERATION or self._lost_all:
            return _FOREVER
        return Wait(self._next_heartbeat) if now < self._next_heartbeat else self._heartbeat()

    def _go(self, now: float) -> Action:
        """Leave the group, and tell the coordinator if it knows this member. All owned partitions are lost."""
        request = self.leave(_AWAY)
        self._left = self._lost_all = True
        self._generation = NO_GENERATION
        if self._config.instance_id is None:
            self._member_id = ""
        return self.next(now) if request is None else Send(request, self._config.request_timeout)

    def _forget_membership(self) -> None:
        super()._forget_membership()
        self._members, self._target, self._user_data = [], None, None

    # Results

    def on_response(self, request: RequestMessage, response: ResponseMessage, now: float) -> bool:
        """See `Member`."""
        if isinstance(response, DescribeGroupsResponse):
            return self._compare(response, now)
        return super().on_response(request, response, now)

    def _entered(self, response: JoinGroupResponse) -> None:
        """The leader assigns the partitions. But if a static leader comes back in time, its group has not changed
        (KIP-814). Partitions may have been added while it was away, so it compares them with the group's assignments.
        """
        self._members, self._to_run, self._returned_to_lead = [], None, False
        if response.leader != response.member_id:
            return
        assignor = self._built_in(self._protocol)
        try:
            self._members = [
                decode_subscription(member.member_id, member.group_instance_id, member.metadata, assignor)
                for member in response.members
            ]
        except MalformedMessage as error:
            self._error = UnreadableRecords(f"a member's subscription in group {self._config.group}: {error}")
            return
        if response.skip_assignment:
            self._returned_to_lead = True
        else:
            self._stage = Stage.ASSIGN

    def _received(self, assignment: bytes) -> None:
        try:
            partitions, user_data = decode_assignment_with_data(assignment)
        except MalformedMessage as error:
            self._error = UnreadableRecords(f"an assignment in group {self._config.group}: {error}")
            return
        self._target = frozenset(partitions)
        is_own = self._protocol in self._config.own
        self._to_tell = TellAssignor(self._protocol, self._generation, self._target, user_data) if is_own else None

    def _compare(self, response: DescribeGroupsResponse, now: float) -> bool:
        """Use the group's current assignments as the last ones, so that `described` notices partitions that were added
        since.
        """
        [group] = response.groups
        if code := ErrorCode.of(group.error_code):
            return self._failed(code, now)
        self._returned_to_lead = False
        try:
            assigned = [decode_assignment(member.member_assignment) for member in group.members]
        except MalformedMessage:
            return False  # the counts stay unknown, so `described` starts a rebalance
        self._counts = dict(Counter(topic for partitions in assigned for topic, _ in partitions))
        return False

    def got_user_data(self, user_data: Mapping[str, bytes | None]) -> None:
        """`AskUserData` has ended, with the data of each of the user's assignors."""
        self._busy = False
        self._user_data = user_data

    def described(self, topics: Mapping[str, Topic], now: float) -> None:
        """See `Member`. The leader assigns, and later checks whether partitions were added."""
        counts = {name: topics[name].partitions for name in sorted(self.watched) if name in topics}
        if self._stage is Stage.ASSIGN and self._to_run is None:
            self._counts = counts
            if self._protocol in self._config.own:
                self._to_run = RunAssignor(self._protocol, tuple(self._members), counts)
            else:
                assigned = ASSIGNORS[self._protocol](self._members, counts)
                self._to_sync = {member_id: encode_assignment(partitions) for member_id, partitions in assigned.items()}
                self._stage = Stage.SYNC
        elif self._stage is Stage.STABLE and not self._returned_to_lead and not counts.items() <= self._counts.items():
            self._join_again = True

    def leave(self, reason: str = "the consumer was closed") -> LeaveGroupRequest | None:
        """See `Member`. A static member stays in the group, unless it has unsubscribed."""
        return self._leave_request(reason) if self._member_id and not self._subscribed else super().leave(reason)
