"""The task of a consumer in a group: carries out the actions of the member's core, and reports the outcome to it.

Giving up partitions and taking new ones can be slow, because of the user's callbacks or a commit. So both run beside
the heartbeats. This task also polls the metadata for new topics that match a pattern, and for new partitions.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from typing import Final, Protocol

import trio

from barnabas.client.cluster import UNKNOWN_TOPIC, Cluster
from barnabas.client.coordinator import Coordinator
from barnabas.client.errors import ClientError
from barnabas.client.groups.member import (
    Assign,
    AssignorCall,
    Describe,
    Fail,
    Member,
    Revoke,
    Send,
    Topic,
    Wait,
)
from barnabas.client.groups.requests import Requests
from barnabas.client.metadata import ClusterView
from barnabas.client.retries import next_round
from barnabas.protocol.types import TopicPartition

TopicFilter = Callable[[str], bool]
"""Chooses a consumer's topics by their names."""


_log: Final = logging.getLogger("barnabas.client")
_REFRESH_INTERVAL: Final = 10.0
"""Seconds between searches for new topics and partitions, unless `metadata_max_age` is shorter."""
_REFRESH_WHILE_MISSING: Final = 1.0
"""The same while a topic that was subscribed to by name does not exist, or no broker responds."""


class GroupHost(Protocol):
    """The part of the membership that its session uses."""

    async def give_up(self, partitions: frozenset[TopicPartition], *, lost: bool) -> None:
        """Stop reading these partitions. Commit what was read, unless they are lost."""
        ...

    async def take(self, partitions: frozenset[TopicPartition]) -> frozenset[TopicPartition]:
        """Also read these partitions, from the group's positions.

        Returns the partitions that are now being read. The result is empty if the member has left the group by then.
        """
        ...

    async def call_assignors(self, action: AssignorCall) -> None:
        """Call the user's assignors, and report to the member."""
        ...

    def membership_failed(self, error: ClientError) -> None:
        """The membership has ended: tell the user."""
        ...


class GroupSession:
    def __init__(
        self,
        cluster: Cluster,
        coordinator: Coordinator,
        member: Member,
        host: GroupHost,
        *,
        metadata_max_age: float,
        leave_timeout: float,
    ) -> None:
        """New topics and partitions are searched for at least every `metadata_max_age` seconds.

        `leave_timeout`: seconds to tell the coordinator about the end.
        """
        self._cluster: Final = cluster
        self._requests: Final = Requests(coordinator, member)
        self._host: Final = host
        self._topics: frozenset[str] | TopicFilter = frozenset()
        self._names: frozenset[str] | None = None
        """The topics that the member subscribes to."""
        self._is_running = False
        self._watching = trio.CancelScope()
        self._metadata_max_age: Final = metadata_max_age
        self._leave_timeout: Final = leave_timeout
        self._news = trio.Event()
        self.member: Final = member
        self.missing: Mapping[str, float] = {}
        """The subscribed names that cannot be read, and since when. It is replaced and never changed."""

    @property
    def is_subscribed(self) -> bool:
        """Whether the consumer wants to be in the group."""
        return bool(self._topics)

    @property
    def progress(self) -> int | None:
        """Changes with each response of the coordinator. None while no response is due."""
        return self._requests.progress if self.is_subscribed else None

    def wants(self, topic: str) -> bool:
        """Whether the subscription covers this topic."""
        return self._topics(topic) if callable(self._topics) else topic in self._topics

    def subscribe(self, topics: frozenset[str] | TopicFilter) -> None:
        """Subscribe to names, or to a filter for all topics. Without names the member leaves the group."""
        self._topics = topics
        self.missing = {} if callable(topics) else {name: at for name, at in self.missing.items() if name in topics}
        if self._is_running:
            self._tell_topics()
            self._watching.cancel()
            self.changed()

    def _tell_topics(self, *, knows_all_topics: bool = False) -> None:
        """A member that is not in the group yet joins only when a filter has seen all topics."""
        if not callable(self._topics):
            self._names = self._topics or None
        elif knows_all_topics or self._names is not None:
            self._names = frozenset(filter(self._topics, known_topics(self._cluster.view)))
        if self._names is None:
            self.member.unsubscribe(trio.current_time())
        else:
            self.member.subscribe(self._names, trio.current_time())

    async def run(self) -> None:
        """Run the membership until it fails or is cancelled."""
        self._is_running = True
        self._tell_topics()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._watch_metadata)
            while True:
                self._news = trio.Event()
                action = self.member.next(trio.current_time())
                if isinstance(action, Fail):
                    self._host.membership_failed(action.error)
                    nursery.cancel_scope.cancel()
                    return
                await self._act(action, nursery)

    async def _act(
        self, action: Send | Revoke | Assign | Describe | AssignorCall | Wait, nursery: trio.Nursery
    ) -> None:
        match action:
            case Send():
                await self._requests.send(action)
            case Revoke():
                nursery.start_soon(self._give_up, action)
            case Assign():
                nursery.start_soon(self._take, action)
            case Describe():
                await self._describe(action.topics)
            case Wait(until):
                with trio.move_on_at(until):
                    await self._news.wait()
            case _:
                nursery.start_soon(self._call_assignors, action)

    def depart(self) -> None:
        """The user was away for too long: leave the group until `come_back`."""
        self.member.depart(trio.current_time())
        self.changed()

    def come_back(self) -> None:
        """The user is back: join again."""
        self.member.come_back(trio.current_time())
        self.changed()

    def changed(self) -> None:
        """The member got a report: ask it again what to do."""
        self._news.set()

    async def _call_assignors(self, action: AssignorCall) -> None:
        await self._host.call_assignors(action)
        self.changed()

    async def _give_up(self, action: Revoke) -> None:
        await self._host.give_up(action.partitions, lost=action.lost)
        self.member.revoked(action.partitions, trio.current_time())
        self.changed()

    async def _take(self, action: Assign) -> None:
        try:
            taken = await self._host.take(action.partitions)
        except ClientError as error:
            self.member.refused(error)
        else:
            self.member.assigned(taken, trio.current_time())
        self.changed()

    async def _describe(self, topics: frozenset[str] | None) -> bool:
        """Returns whether a broker has responded."""
        try:
            view = await self._cluster.refresh(topics)
        except ClientError as error:
            if not error.retriable:
                self.member.refused(error)
            return False
        self.member.described(known_topics(view), trio.current_time())
        return True

    async def _watch_metadata(self) -> None:
        """Notice new topics, including those that match a pattern, and new partitions. `subscribe` restarts this."""
        while True:
            with trio.CancelScope() as self._watching:
                if not self.is_subscribed:
                    await trio.sleep_forever()
                names = self._topics
                if has_response := await self._describe(None if callable(names) else names | self.member.watched):
                    self._on_metadata(names)
                self.changed()
                pause = min(
                    self._metadata_max_age,
                    _REFRESH_INTERVAL if has_response and not self.missing else _REFRESH_WHILE_MISSING,
                )
                await trio.sleep_until(next_round(trio.current_time(), pause))

    def _on_metadata(self, names: frozenset[str] | TopicFilter) -> None:
        """A broker has described the subscription's topics."""
        if callable(names):
            self._tell_topics(knows_all_topics=True)
            return
        missing = names.difference(known_topics(self._cluster.view))
        for topic in sorted(missing.difference(self.missing)):
            known = self._cluster.view.topics.get(topic)
            if known is None or known.error in UNKNOWN_TOPIC:
                _log.warning(
                    "subscribed topic %s does not exist; the consumer reads it as soon as it is created", topic
                )
            else:
                _log.warning("subscribed topic %s cannot be read now: %s", topic, known.error.name)
        now = trio.current_time()
        self.missing = {topic: self.missing.get(topic, now) for topic in missing if self.wants(topic)}

    async def leave(self) -> None:
        """Tell the coordinator that this member leaves, if that works in time."""
        await self._requests.leave(self._leave_timeout)


def known_topics(view: ClusterView) -> Mapping[str, Topic]:
    """The existing topics, in the form that members take."""
    return {
        name: Topic(topic.topic_id, len(topic.partitions))
        for name, topic in view.topics.items()
        if not topic.error and topic.partitions
    }
