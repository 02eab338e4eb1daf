"""A member of a group of the new protocol (KIP-848), which uses only heartbeats. No I/O.

The coordinator responds to a heartbeat with the partitions that this member should read. The member gives up all
others, reports this, and then gets what other members have given up. It reads its assigned partitions once it knows the
names of their topics.

These rules hold:

- A partition is owned from the end of `Assign` to the beginning of `Revoke`. The coordinator hears of every change at
  once. After a heartbeat may have been lost, it gets the full list.
- If the member is fenced (FENCED_MEMBER_EPOCH, UNKNOWN_MEMBER_ID), it has lost all its partitions, and joins again with
  epoch 0.
- After a change of its topics, the member takes no partition until the coordinator has sent the full assignment again.
  An older assignment may have partitions that the member dropped, and that another member reads by now.
- Only one heartbeat is open at a time. Heartbeats continue while partitions are given up and taken.
- If the user stays away for too long, the member leaves the group, sends nothing more, and has lost all its partitions.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import Final

import msgspec

from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.groups.member import Action, Assign, Describe, Fail, Generation, Member, Revoke, Send, Topic, Wait
from barnabas.client.retries import retry_pause
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.message import RequestMessage, ResponseMessage
from barnabas.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)
from barnabas.protocol.types import TopicPartition

_JOIN, _LEAVE, _LEAVE_FOR_A_WHILE = 0, -1, -2
_MOVED: Final = frozenset({ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.REQUEST_TIMED_OUT})
_PASSING: Final = frozenset({ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.UNKNOWN_SERVER_ERROR})
_FENCED: Final = frozenset({ErrorCode.FENCED_MEMBER_EPOCH, ErrorCode.UNKNOWN_MEMBER_ID})
_LEAST_INTERVAL: Final = 0.1
"""The least number of seconds between heartbeats, whatever the coordinator asks for."""
_UNKNOWN_TOPIC_PAUSE: Final = 0.2
"""Seconds before metadata is requested again, if an assigned topic is missing from it."""


class ConsumerGroupConfig(msgspec.Struct, frozen=True):
    """Times are in seconds. `assignor` None: the coordinator chooses. `regex` is a pattern that the coordinator
    matches.
    """

    group: str
    member_id: str
    """Chosen by the member, which keeps it for good (KIP-1082)."""
    instance_id: str | None = None
    rack: str | None = None
    assignor: str | None = None
    regex: str | None = None
    rebalance_timeout: float = 300.0
    request_timeout: float = 30.0


class ConsumerMember(Member):
    """Implements `Member`.

    It reconciles three sets: `_target` is what the coordinator wants, `_owned` what the consumer reads, and
    `_told_owned` what the coordinator was told. The coordinator gives a partition to another member only when a
    heartbeat no longer lists it. So no heartbeat lists partitions while a `Revoke`, with its commit, is running.
    """

    def __init__(self, config: ConsumerGroupConfig, jitter: Callable[[], float]) -> None:
        """`jitter` returns a number from 0 to 1, for the waits before retries."""
        super().__init__()
        self._config: Final = config
        self._jitter: Final = jitter
        self._member_id = config.member_id
        self._epoch = _JOIN
        """The member epoch from the last response, or 0 before it joins."""
        self._ids: dict[str, bytes] = {}
        """`_ids` and `_names` map topics both ways, from metadata. Heartbeats have only ids."""
        self._names: dict[bytes, str] = {}
        self._target: dict[bytes, frozenset[int]] = {}
        """The coordinator's last assignment, by topic id."""
        self._target_is_old = False
        """Whether `_target` may be from before the last change of the topics. The member takes no partition meanwhile.
        """
        self._asks_for_target = False
        """Whether the open heartbeat is a full one, and was made after the last change of the topics."""
        self._owes_report = False
        """The coordinator took partitions away. It waits for a report even if the member no longer had them."""
        self._told_owned: frozenset[TopicPartition] | None = None
        """The partitions in the last heartbeat that listed them. None makes the next heartbeat a full one."""
        self._told_topics: frozenset[str] | None = None
        """The subscription that the coordinator knows. None after a heartbeat has failed."""
        self._lost_all = False
        """Whether it was fenced or has left. It gives up all its partitions as lost before it joins again."""
        self._error: ClientError | None = None
        self._interval = 5.0
        """Seconds between heartbeats, as the coordinator last asked."""
        self._attempts = 0
        self._not_before = 0.0
        """The end of the backoff after a failed heartbeat."""
        self._describe_at = 0.0
        """When metadata may be requested again for an assigned topic whose name is unknown."""

    def __str__(self) -> str:
        return f"{self._member_id} of {self._config.group}, epoch {self._epoch}, {len(self._owned)} owned"

    @property
    def settled(self) -> bool:
        """See `Member`."""
        joined = self._epoch > 0 and not self._busy and not self._lost_all and not self._away
        return joined and not self._nameless() and self._wanted() == self._owned

    @property
    def is_out(self) -> bool:
        """See `Member`."""
        return self._lost_all

    @property
    def generation(self) -> Generation:
        """See `Member`."""
        return Generation(self._epoch, self._member_id, self._config.instance_id)

    @property
    def watched(self) -> frozenset[str]:
        """See `Member`. The coordinator watches the topics."""
        return frozenset()

    def subscribe(self, topics: frozenset[str], now: float) -> None:
        """See `Member`."""
        self._subscribed = True
        if topics != self._topics:
            self._topics = topics
            self._next_heartbeat = now
            self._distrust_target()

    def unsubscribe(self, now: float) -> None:
        """See `Member`."""
        self._topics, self._subscribed = frozenset(), False
        self._distrust_target()

    def drop(self, partitions: frozenset[TopicPartition]) -> None:
        """See `Member`."""
        self._dropped |= partitions

    def _distrust_target(self) -> None:
        self._target_is_old, self._asks_for_target, self._told_owned = True, False, None

    # Actions

    def next(self, now: float) -> Action:
        """See `Member`."""
        if self._error is not None:
            return Fail(self._error)
        if self._away and not self._left:
            return self._go(now)
        if self._lost_all and not self._busy:
            if self._owned:
                return self._give_up(self._owned, lost=True)
            self._lost_all, self._epoch, self._target, self._next_heartbeat = False, _JOIN, {}, now
        if self._away and not self._lost_all:
            return Wait(float("inf"))
        if not self._subscribed and not self._owned and not self._busy:
            return self._resign()
        if self._not_before > now:
            return Wait(self._not_before)
        if not self._lost_all:
            if (change := self._next_change()) is not None:
                return change
            if now >= self._next_heartbeat or self._has_news():
                return Send(self._heartbeat(), self._config.request_timeout)
            if self._nameless() and now >= self._describe_at:
                self._describe_at = now + _UNKNOWN_TOPIC_PAUSE
                return Describe(None)
        return self._wait()

    def _go(self, now: float) -> Action:
        """Leave the group, and tell the coordinator if it knows this member. All owned partitions are lost."""
        request = self.leave()
        self._left = self._lost_all = True
        self._epoch = _JOIN
        return self.next(now) if request is None else Send(request, self._config.request_timeout)

    def _resign(self) -> Action:
        request = self.leave()
        self._epoch, self._target = _JOIN, {}
        self._next_heartbeat = 0.0
        return Wait(float("inf")) if request is None else Send(request, self._config.request_timeout)

    def _wait(self) -> Wait:
        if self._lost_all:
            return Wait(float("inf"))
        return Wait(min(self._next_heartbeat, self._describe_at) if self._nameless() else self._next_heartbeat)

    def _next_change(self) -> Action | None:
        if self._busy or self._epoch <= 0:
            return None
        if surplus := self._owned - (self._wanted() - self._dropped):
            return self._give_up(surplus, lost=False)
        if not self._target_is_old and (missing := self._wanted() - self._owned):
            self._busy = True
            return Assign(missing)
        return None

    def _give_up(self, partitions: frozenset[TopicPartition], *, lost: bool) -> Revoke:
        self._busy = True
        self._owned -= partitions
        return Revoke(partitions, lost)

    def _wanted(self) -> frozenset[TopicPartition]:
        """The coordinator's assignment, without topics whose names are unknown or that the member has dropped."""
        return frozenset(
            (self._names[topic_id], number)
            for topic_id, numbers in self._target.items()
            if topic_id in self._names and (self._names[topic_id] in self._topics or self._config.regex is not None)
            for number in numbers
        )

    def _nameless(self) -> bool:
        return any(topic_id not in self._names for topic_id in self._target)

    def _has_news(self) -> bool:
        return self._epoch > 0 and not self._busy and (self._owes_report or self._told_owned != self._owned)

    def _heartbeat(self) -> ConsumerGroupHeartbeatRequest:
        """The next heartbeat. It normally has only the fields that have changed.

        It has all fields when joining, and after a lost response, which may have carried an assignment. The coordinator
        responds to a full heartbeat with the full assignment.
        """
        config, joins = self._config, self._epoch == _JOIN
        if joins:
            self._told_owned = None
        says_all = self._told_owned is None
        topics = self._topics if says_all or self._told_topics != self._topics else None
        is_known = self._told_owned == self._owned and not self._owes_report
        owned = None if self._busy or is_known else self._owned
        self._told_topics = self._topics
        self._asks_for_target = says_all and owned is not None
        if owned is not None:
            self._told_owned, self._owes_report = owned, False
        return ConsumerGroupHeartbeatRequest(
            group_id=config.group,
            member_id=self._member_id,
            member_epoch=self._epoch,
            instance_id=config.instance_id,
            rack_id=config.rack if joins else None,
            rebalance_timeout_ms=int(config.rebalance_timeout * 1000) if says_all else -1,
            subscribed_topic_names=None if topics is None or config.regex is not None else sorted(topics),
            subscribed_topic_regex=config.regex if says_all else None,
            server_assignor=config.assignor if joins else None,
            topic_partitions=None if owned is None else self._by_id(owned),
        )

    def _by_id(self, partitions: Iterable[TopicPartition]) -> list[ConsumerGroupHeartbeatRequest.TopicPartitions]:
        held: dict[bytes, list[int]] = defaultdict(list)
        for topic, number in sorted(partitions):
            held[self._ids[topic]].append(number)
        parts = ConsumerGroupHeartbeatRequest.TopicPartitions
        return [parts(topic_id=topic_id, partitions=numbers) for topic_id, numbers in held.items()]

    # Results

    def on_response(self, request: RequestMessage, response: ResponseMessage, now: float) -> bool:
        """See `Member`."""
        assert isinstance(response, ConsumerGroupHeartbeatResponse)
        assert isinstance(request, ConsumerGroupHeartbeatRequest)
        if request.member_epoch < 0:
            return False  # a member that the coordinator no longer knows need not leave
        code = ErrorCode.of(response.error_code)
        if code:
            return self._failed(code, response.error_message, now)
        self._attempts = 0
        self._interval = max(response.heartbeat_interval_ms / 1000, _LEAST_INTERVAL)
        self._next_heartbeat = now + self._interval
        self._member_id = response.member_id or self._member_id
        self._epoch = response.member_epoch
        if self._asks_for_target:
            self._target_is_old = False
        if response.assignment is not None:
            target = {part.topic_id: frozenset(part.partitions) for part in response.assignment.topic_partitions}
            self._owes_report |= any(had.difference(target.get(key, ())) for key, had in self._target.items())
            self._target = target
            self._describe_at = now
        return False

    def _failed(self, code: ErrorCode, message: str | None, now: float) -> bool:
        self._told_owned = self._told_topics = None
        if code in _FENCED:
            self._lost_all = True
        elif code in _MOVED or code in _PASSING:
            self._pause(now)
        else:
            self._error = BrokerError(code, f"group {self._config.group}", message)
        return code in _MOVED

    def lost(self, request: RequestMessage, now: float) -> None:
        """See `Member`."""
        self._told_owned = self._told_topics = None
        self._pause(now)

    def refused(self, error: ClientError) -> None:
        """See `Member`."""
        self._error = error

    def unsendable(self, request: RequestMessage, error: ClientError) -> None:
        """See `Member`."""
        self.refused(error)

    def _pause(self, now: float) -> None:
        self._not_before = self._next_heartbeat = now + retry_pause(self._attempts, self._jitter())
        self._attempts += 1

    def described(self, topics: Mapping[str, Topic], now: float) -> None:
        """See `Member`. The coordinator names topics by their ids."""
        for name, topic in topics.items():
            self._ids[name] = topic.topic_id
            self._names[topic.topic_id] = name

    def leave(self) -> ConsumerGroupHeartbeatRequest | None:
        """See `Member`. A static member says that it will come back, unless it has unsubscribed."""
        if self._epoch <= 0:
            return None
        return ConsumerGroupHeartbeatRequest(
            group_id=self._config.group,
            member_id=self._member_id,
            instance_id=self._config.instance_id,
            member_epoch=_LEAVE if self._config.instance_id is None or not self._subscribed else _LEAVE_FOR_A_WHILE,
        )
