"""The interface of a group member's state machine, for both protocols, and the actions that it returns.

The shell asks `next` what to do, and reports the result. `Revoke`, `Assign` and the user's assignors may take long, so
they run beside the heartbeats. Partitions are (topic, number).
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import TypeAlias

import msgspec

from barnabas.client.errors import ClientError
from barnabas.client.groups.assignors import Subscriber
from barnabas.protocol.message import RequestMessage, ResponseMessage
from barnabas.protocol.types import TopicPartition


class Send(msgspec.Struct, frozen=True):
    """Send a request to the coordinator, and look for it first if it is unknown. Then call `on_response` or `lost`.
    `timeout` is in seconds.
    """

    request: RequestMessage
    timeout: float
    version: int | None = None


class Revoke(msgspec.Struct, frozen=True):
    """Stop reading these partitions, commit what was read, and tell the user. Then call `revoked`.

    `lost`: another member may already read them, so nothing can be committed.
    """

    partitions: frozenset[TopicPartition]
    lost: bool = False


class Assign(msgspec.Struct, frozen=True):
    """Also read these partitions from their committed offsets, and tell the user. Then call `assigned`."""

    partitions: frozenset[TopicPartition]


class Describe(msgspec.Struct, frozen=True):
    """Ask for metadata of these topics (None: of all), and then call `described`."""

    topics: frozenset[str] | None


class AskUserData(msgspec.Struct, frozen=True):
    """Ask the user's assignors for their data. Then call `got_user_data`."""

    topics: frozenset[str]


class RunAssignor(msgspec.Struct, frozen=True):
    """Let the user's assignor of this name assign the partitions. Then call `led`."""

    name: str
    members: tuple[Subscriber, ...]
    partitions: Mapping[str, int]


class TellAssignor(msgspec.Struct, frozen=True):
    """Give this member's assignment to the user's assignor of this name. Then call `told`."""

    name: str
    generation: int
    partitions: frozenset[TopicPartition]
    user_data: bytes | None


class Wait(msgspec.Struct, frozen=True):
    """There is nothing to do before this time (seconds of the clock), or before the next report."""

    until: float


class Fail(msgspec.Struct, frozen=True):
    """The membership has ended permanently, with this error."""

    error: ClientError


AssignorCall: TypeAlias = AskUserData | RunAssignor | TellAssignor
"""Only a classic member asks for these. If one fails, call `user_failed`."""
Action: TypeAlias = Send | Revoke | Assign | Describe | AssignorCall | Wait | Fail


class Topic(msgspec.Struct, frozen=True):
    """The facts about a topic that a member needs."""

    topic_id: bytes
    partitions: int


class Generation(msgspec.Struct, frozen=True):
    """The identity with which offsets are committed. `epoch` is the generation of a classic group, or the
    member epoch.
    """

    epoch: int
    member_id: str
    instance_id: str | None


class Member(ABC):
    """No I/O. `now` is in seconds."""

    def __init__(self) -> None:
        self._topics: frozenset[str] = frozenset()
        self._subscribed = False
        """Whether it wants to be in the group. `_topics` may still be empty, as for a pattern without a match."""
        self._owned: frozenset[TopicPartition] = frozenset()
        self._dropped: frozenset[TopicPartition] = frozenset()
        """Partitions that it must give up, even if it has subscribed to their topic again."""
        self._busy = False
        """Whether the shell runs an action beside the heartbeats, such as an `Assign` or a `Revoke`."""
        self._away = False
        """Whether the user has exceeded `max_poll_interval`."""
        self._left = False
        """Whether it has left the group for that reason."""
        self._next_heartbeat = 0.0

    @property
    def owned(self) -> frozenset[TopicPartition]:
        """The partitions that this member may read."""
        return self._owned

    @property
    @abstractmethod
    def settled(self) -> bool:
        """Whether it is in the group, and its assignment is complete."""

    @property
    @abstractmethod
    def is_out(self) -> bool:
        """Whether it has certainly left the group. Others may have the partitions that it still owns or was about to
        take.
        """

    @property
    @abstractmethod
    def generation(self) -> Generation:
        """The identity with which it commits."""

    @property
    @abstractmethod
    def watched(self) -> frozenset[str]:
        """The topics whose metadata it needs regularly, besides its own."""

    @abstractmethod
    def subscribe(self, topics: frozenset[str], now: float) -> None:
        """Subscribe to these topics from now on."""

    @abstractmethod
    def unsubscribe(self, now: float) -> None:
        """Give up all partitions, and then stay out of the group until `subscribe`."""

    @abstractmethod
    def drop(self, partitions: frozenset[TopicPartition]) -> None:
        """The consumer has stopped reading these: give them up, even if it subscribes to their topics again."""

    @abstractmethod
    def next(self, now: float) -> Action:
        """The next thing to do."""

    @abstractmethod
    def on_response(self, request: RequestMessage, response: ResponseMessage, now: float) -> bool:
        """The coordinator's response. Returns True if this broker is not the coordinator, and another one must be
        found.
        """

    @abstractmethod
    def lost(self, request: RequestMessage, now: float) -> None:
        """There was no response, because the connection was lost."""

    @abstractmethod
    def unsendable(self, request: RequestMessage, error: ClientError) -> None:
        """The request cannot be sent, now or later."""

    @abstractmethod
    def refused(self, error: ClientError) -> None:
        """`Assign` or `Describe` has failed for good."""

    def revoked(self, partitions: frozenset[TopicPartition], now: float) -> None:
        """`Revoke` has ended."""
        self._busy = False
        self._dropped -= partitions

    def assigned(self, partitions: frozenset[TopicPartition], now: float) -> None:
        """`Assign` has ended. `partitions` are the partitions that are read now."""
        self._busy = False
        self._owned |= partitions

    @abstractmethod
    def described(self, topics: Mapping[str, Topic], now: float) -> None:
        """`Describe` has ended, or metadata has arrived without it. `topics` are those that exist."""

    def fenced(self, error: ClientError, now: float) -> None:
        """A commit was refused, because this member has an old epoch or was removed. The next heartbeat tells which."""
        self._next_heartbeat = now

    def depart(self, now: float) -> None:
        """The user was away for too long: leave the group, and lose all partitions, until `come_back`."""
        self._away = True

    def come_back(self, now: float) -> None:
        """The user is back: join again."""
        self._away = self._left = False

    @abstractmethod
    def leave(self) -> RequestMessage | None:
        """The request that tells the coordinator that this member leaves. None if it need not know."""
