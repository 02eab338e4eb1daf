"""The task of a consumer in a group: carries out the actions of the member's core, and reports the outcome to it.

Giving up partitions and taking new ones can be slow, because of the user's callbacks or a commit. So both run beside
the heartbeats. This task also looks regularly for new topics that match a pattern, and for new partitions.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from typing import Final, Protocol

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.coordinator import Coordinator
from barnabas.client.errors import ClientError
from barnabas.client.groups.assignors import Place
from barnabas.client.groups.member import Action, Assign, Describe, Fail, Member, Revoke, Send, Topic, Wait
from barnabas.client.metadata import ClusterView
from barnabas.client.network.connection import ConnectionLost
from barnabas.protocol.message import ResponseMessage

TopicFilter = Callable[[str], bool]
"""Chooses a consumer's topics by their names."""


_log: Final = logging.getLogger("barnabas.client")
_MOST_REQUESTS, _IN_SECONDS = 20, 1.0
_LOOK_AGAIN: Final = 10.0
"""Seconds between searches for new topics and partitions, unless `metadata_max_age` is shorter."""
_LOOK_FOR_MISSING: Final = 1.0
"""The same while a topic that was subscribed to by name does not exist."""


class GroupHost(Protocol):
    """The part of the membership that its session uses."""

    async def give_up(self, places: frozenset[Place], *, lost: bool) -> None:
        """Stop reading these partitions. Commit what was read, unless they are lost."""
        ...

    async def take(self, places: frozenset[Place]) -> frozenset[Place]:
        """Also read these partitions, from the group's positions.

        Returns the partitions that are now being read. The result is empty if the member has left the group by then.
        """
        ...

    def membership_failed(self, error: ClientError) -> None:
        """The membership has ended: tell the user."""
        ...


class GroupSession:
    """See the module's text."""

    def __init__(
        self,
        cluster: Cluster,
        coordinator: Coordinator,
        member: Member,
        host: GroupHost,
        *,
        topics: Iterable[str] | TopicFilter,
        metadata_max_age: float,
        leave_timeout: float,
    ) -> None:
        """`topics`: names, or a filter for all topics. New ones are searched for at least every `metadata_max_age`
        seconds.

        `leave_timeout`: seconds to tell the coordinator about the end.
        """
        self._cluster: Final = cluster
        self._coordinator: Final = coordinator
        self._host: Final = host
        self._topics: Final = topics if callable(topics) else frozenset(topics)
        self._metadata_max_age: Final = metadata_max_age
        self._leave_timeout: Final = leave_timeout
        self._news = trio.Event()
        self._sent: Final[deque[float]] = deque(maxlen=_MOST_REQUESTS)
        self.member: Final = member

    async def run(self) -> None:
        """Run the membership until it fails or is cancelled."""
        if not callable(self._topics):
            self.member.subscribe(self._topics, trio.current_time())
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

    async def _act(self, action: Action, nursery: trio.Nursery) -> None:
        match action:
            case Send():
                await self._send(action)
            case Revoke():
                nursery.start_soon(self._give_up, action)
            case Assign():
                nursery.start_soon(self._take, action)
            case Describe():
                await self._describe(action.topics)
            case Wait(until):
                with trio.move_on_at(until):
                    await self._news.wait()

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

    async def _keep_pace(self) -> None:
        """Pause between requests, whatever the coordinator answers."""
        earliest = self._sent[0] + _IN_SECONDS if len(self._sent) == _MOST_REQUESTS else 0.0
        await trio.sleep_until(max(earliest, trio.current_time()))
        self._sent.append(trio.current_time())

    async def _send(self, action: Send) -> None:
        member, request = self.member, action.request
        await self._keep_pace()
        try:
            response = await self._coordinator.request(
                request, ResponseMessage, version=action.version, patience=action.timeout
            )
        except ConnectionLost:
            member.lost(request, trio.current_time())
        except ClientError as error:
            if error.retriable:
                member.lost(request, trio.current_time())
            else:
                member.refused(error)
        else:
            if member.answered(request, response, trio.current_time()):
                self._coordinator.forget()

    async def _give_up(self, action: Revoke) -> None:
        await self._host.give_up(action.places, lost=action.lost)
        self.member.revoked(action.places, trio.current_time())
        self.changed()

    async def _take(self, action: Assign) -> None:
        try:
            taken = await self._host.take(action.places)
        except ClientError as error:
            self.member.refused(error)
        else:
            self.member.assigned(taken, trio.current_time())
        self.changed()

    async def _describe(self, topics: frozenset[str] | None) -> None:
        try:
            view = await self._cluster.refresh(topics)
        except ClientError as error:
            if not error.retriable:
                self.member.refused(error)
            return
        self.member.described(known_topics(view), trio.current_time())

    async def _watch_metadata(self) -> None:
        """Notice new topics, including those that match a pattern, and new partitions."""
        missing: frozenset[str] = frozenset()
        while True:
            names = self._topics
            await self._describe(None if callable(names) else names)
            exist = known_topics(self._cluster.view).keys()
            if callable(names):
                self.member.subscribe(frozenset(filter(names, exist)), trio.current_time())
            else:
                for topic in sorted(names - exist - missing):
                    _log.warning(
                        "subscribed topic %s does not exist; the consumer reads it as soon as it is created", topic
                    )
                missing = names - exist
            self.changed()
            await trio.sleep(min(self._metadata_max_age, _LOOK_FOR_MISSING if missing else _LOOK_AGAIN))

    async def leave(self) -> None:
        """Tell the coordinator that this member leaves, if that works in time."""
        request = self.member.leave()
        if request is None:
            return
        with trio.move_on_after(self._leave_timeout, shield=True):
            try:
                await self._coordinator.request(request, ResponseMessage, patience=self._leave_timeout)
            except (ConnectionLost, ClientError):
                return  # its session will expire


def known_topics(view: ClusterView) -> Mapping[str, Topic]:
    """The existing topics, in the form that members take."""
    return {
        name: Topic(topic.topic_id, len(topic.partitions))
        for name, topic in view.topics.items()
        if not topic.error and topic.partitions
    }
