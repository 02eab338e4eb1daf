"""An instance's membership in the group of its application: which tasks it has, and which it must give up.

Only the ownership of partitions lets a task run, because only that is what the brokers check at a commit. The leader's
response adds the standbys, and tells where the other tasks are.

In a program on asyncio, the consumer runs async callbacks on that loop. Those here go back with `on_trio`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final

import msgspec
import trio

from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.either_loop import on_trio
from barnabas.client.groups.assignor import Assignor, MemberAssignment, MemberSubscription
from barnabas.protocol.types import TopicPartition
from barnabas.streams.assignment.plan import Share, TaskId
from barnabas.streams.assignment.protocol import SEAL, GroupAssignment, Layout, Offer, decide, youngest
from barnabas.streams.runtime.logs import known_spans
from barnabas.streams.runtime.settings import Settings
from barnabas.streams.runtime.waiting import Wakeup, log
from barnabas.streams.status import Role

FETCH_WAIT: Final = 0.2
"""Seconds. A partition that is resumed waits for the open fetch to end."""
_HEARTBEATS: Final = 10
"""In one session. A member learns of a rebalance from a heartbeat."""
_SLOWER_AT_REST: Final = 3
_REBALANCE_TIMEOUT: Final = 60.0


class Group(Assignor):
    """Open its `consumer` to join. `offer` returns what to tell the leader, and `wakeup` is set after each change."""

    name = "barnabas-streams"
    cooperative = True

    def __init__(
        self, cluster: Cluster, application: str, settings: Settings, offer: Callable[[], Offer], wakeup: Wakeup
    ) -> None:
        self._cluster: Final = cluster
        self._offer: Final = offer
        self._wakeup: Final = wakeup
        self._timeout_seconds: Final = settings.session_timeout
        self.layout: Final[Layout] = offer().layout
        self.assignment = GroupAssignment()
        """The leader's last one."""
        self.has_news = False
        """Whether `roles` may have changed."""
        self.has_lost_tasks = False
        """Whether another instance may have a task that still runs here. No commit until `dropped_all`."""
        self.rebalanced = trio.Event()
        """Set with the next response."""
        self.stirred = trio.Event()
        """Set when tasks may next start or stop."""
        self._owned: frozenset[TopicPartition] = frozenset()
        self._released: trio.Event | None = None
        self._is_closing = False
        self.consumer: Final[Consumer] = Consumer(
            cluster,
            group=application,
            topics=sorted({topic for part in self.layout.parts.values() for topic in part.inputs}),
            partition_assignment_strategy=[self],
            on_assigned=self._on_assigned,
            on_revoked=lambda partitions: on_trio(partial(self._on_revoked, partitions)),
            on_lost=self._on_lost,
            session_timeout=settings.session_timeout,
            heartbeat_interval=settings.session_timeout / _HEARTBEATS,
            max_poll_interval=_REBALANCE_TIMEOUT,
            enable_auto_commit=False,
            auto_offset_reset=settings.auto_offset_reset,
            fetch_max_wait=FETCH_WAIT,
            client_rack=settings.client_rack,
            tracing=False,
        )
        self.consumer._rest_when_idle()

    @property
    def share(self) -> Share:
        """This instance's part of the response."""
        peer = self.assignment.peers.get(self._cluster.client_id)
        return Share() if peer is None else peer.share

    def roles(self) -> dict[TaskId, Role]:
        """A task that its last owner has not given up yet is warming up, and so is one that was lost."""
        share, known = self.share, self.layout.tasks
        roles: dict[TaskId, Role] = dict.fromkeys(share.standby, "standby")
        roles.update(dict.fromkeys(share.warmup + share.active, "warmup"))
        roles.update(
            dict.fromkeys((task for task in known if self._owned.issuperset(self.layout.inputs(task))), "active")
        )
        return roles

    def take_news(self) -> Callable[[], None]:
        """Call the result once the tasks match the `roles` of this moment. The group then gets its partitions back."""
        released, self._released, self.has_news = self._released, None, False
        return (trio.Event() if released is None else released).set

    def dropped_all(self) -> None:
        """No task runs, and none is being prepared."""
        self.has_lost_tasks, self.has_news = False, True
        self._stir()

    def rest(self, is_idle: bool) -> bool:
        """Send fewer heartbeats while idle and alone: then no task waits for a rebalance. Returns whether it does."""
        rests = is_idle and len(self.assignment.peers) == 1
        self.consumer._group().beat_every(self._timeout_seconds / _HEARTBEATS * (_SLOWER_AT_REST if rests else 1))
        return rests

    def close(self) -> None:
        """No task will run again."""
        self._is_closing = True
        self._stir()

    # The assignor

    def user_data(self, topics: frozenset[str]) -> bytes:
        return msgspec.json.encode(self._offer())

    async def assign(
        self, members: Sequence[MemberSubscription], partitions: Mapping[str, int]
    ) -> dict[str, MemberAssignment]:
        said = {member.member_id: bytes(member.user_data or b"") for member in members}
        offers = {each: msgspec.json.decode(data.removeprefix(SEAL), type=Offer) for each, data in said.items()}
        owned = {member.member_id: member.owned for member in members}
        # A process that was killed and started again may be in the group twice, until its first session ends.
        alive = {offers[each].name: each for each in sorted(offers, key=lambda each: offers[each].started_at)}
        layout = youngest(offers.values()).layout
        changelogs = [tp for task in layout.tasks for tp in layout.changelogs(task)]
        spans = await on_trio(partial(known_spans, self._cluster, changelogs))
        response = decide([(offers[each], owned[each]) for each in alive.values()], spans)
        words = msgspec.json.encode(response)
        tps = {
            each: [tp for task in response.peers[name].share.active for tp in layout.inputs(task)]
            for name, each in alive.items()
        }
        return {each: MemberAssignment(tps.get(each, ()), words) for each in said}

    def on_assignment(self, assignment: MemberAssignment, generation: int) -> None:
        words = bytes(assignment.user_data or b"{}").removeprefix(SEAL)
        before, self.assignment = self.share, msgspec.json.decode(words, type=GroupAssignment)
        self.rebalanced.set()
        self.rebalanced = trio.Event()
        if self._cluster.client_id in self.assignment.outdated:
            log.warning("this instance gets no tasks, because one with other steps or partitions has started since")
        elif (share := self.share) != before:
            log.info(
                "tasks: %s; standbys: %s; warming up: %s", *map(_names, (share.active, share.standby, share.warmup))
            )
        self._changed()

    # The consumer's callbacks

    def _on_assigned(self, partitions: frozenset[TopicPartition]) -> None:
        self.consumer.pause(partitions)
        self._owned |= partitions
        self._changed()

    async def _on_revoked(self, partitions: frozenset[TopicPartition]) -> None:
        """Waits for the tasks to commit and stop. If the user's code is too slow for that, their work is dropped."""
        if self._is_closing:
            return
        self._owned -= partitions
        released = self._released = trio.Event()
        self._changed()
        with trio.move_on_after(self._timeout_seconds):
            await released.wait()
            return
        self._on_lost(partitions)

    def _on_lost(self, partitions: frozenset[TopicPartition]) -> None:
        self._owned -= partitions
        self.has_lost_tasks = True
        self._changed()

    def _changed(self) -> None:
        self.has_news = True
        self._wakeup.set()
        self._stir()

    def _stir(self) -> None:
        self.stirred.set()
        self.stirred = trio.Event()


def _names(tasks: Sequence[TaskId]) -> str:
    return ", ".join(f"{name}-{partition}" for name, partition in tasks) or "none"
