"""Which jobs this worker has: all of them, or its share in a group of workers."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import Final, Protocol, TypeAlias

import msgspec
import trio

from barnabas.client.background import Background
from barnabas.client.cluster import Cluster
from barnabas.client.errors import AssignorFailed, BrokerError, ClientError, ConfigurationError
from barnabas.client.groups.membership import GroupMembership
from barnabas.client.groups.membership_types import GroupAssignment, JoinedMember
from barnabas.connect.herder.assignment import PROTOCOL, Assignment, Assignor, Member
from barnabas.connect.herder.config_store import ConfigStore
from barnabas.protocol.errors import ErrorCode
from barnabas.runtime.logging import get_logger
from barnabas.service.changes import Changes

log = get_logger(__name__)

Settle: TypeAlias = Callable[[], Awaitable[None]]
"""Returns once the worker has stopped every job that is outdated, or no longer its own."""


class Group(Protocol):
    @property
    def assignment(self) -> Assignment | None:
        """None until the worker has joined, and whenever the group may have given its jobs to others."""

    @property
    def generation(self) -> int: ...

    @property
    def is_leader(self) -> bool: ...

    async def take_part(self, settle: Settle) -> None:
        """Run until cancelled, and then leave. Raises ClientError if the worker cannot be a member."""


class Alone:
    """The group of a standalone worker."""

    def __init__(self, configs: ConfigStore, changes: Changes) -> None:
        self.assignment: Assignment | None = None
        self.generation: Final = 0
        self.is_leader: Final = True
        self._state: Final = configs.state
        self._changes: Final = changes

    async def take_part(self, settle: Settle) -> None:
        while True:
            offset = self._state.next_offset
            await settle()
            self.assignment = Assignment(frozenset(self._state.jobs()), offset)
            self._changes.announce()
            await self._changes.until(partial(self._state.jobs_changed_since, offset))


@dataclass(frozen=True, slots=True)
class GroupSettings:
    """Times are in seconds."""

    name: str
    session_timeout: float = 10.0
    heartbeat_interval: float = 3.0
    rebalance_timeout: float = 60.0
    rebalance_delay: float = 0.0


class Distributed:
    """Every worker joins again when the jobs change, so a rebalance need not wait for heartbeats."""

    def __init__(
        self, cluster: Cluster, settings: GroupSettings, worker_id: str, configs: ConfigStore, changes: Changes
    ) -> None:
        self._cluster: Final = cluster
        self._settings: Final = settings
        self._configs: Final = configs
        self._changes: Final = changes
        self._assignor: Final = Assignor(settings.rebalance_delay)
        self._membership: GroupMembership | None = None
        self._told = Member(worker_id, 0)
        """What this worker said when it last joined."""
        self._assignment = Assignment()
        self._wants_to_join = False
        self._refused_since = inf
        self.generation = -1

    @property
    def assignment(self) -> Assignment | None:
        return self._assignment if self._current else None

    @property
    def is_leader(self) -> bool:
        return self._current is not None and self._current.is_leader

    @property
    def _current(self) -> GroupAssignment | None:
        """The membership asks the clock, so this is right even in the first moment after a pause of the process."""
        return None if self._membership is None else self._membership.assignment

    async def take_part(self, settle: Settle) -> None:
        while True:
            try:
                await self._be_member(settle)
            except AssignorFailed as error:  # for example, the process was frozen in the middle of a rebalance
                log.warning("the worker joins its group anew", reason=str(error))
            except BrokerError as error:
                if error.code != ErrorCode.INCONSISTENT_GROUP_PROTOCOL:
                    raise
                self._record_strangers()
            await trio.sleep(self._settings.heartbeat_interval)

    def _record_strangers(self) -> None:
        """Java's workers stay in the group for one session if they were killed, so we wait a little longer."""
        self._refused_since = min(self._refused_since, trio.current_time())
        if trio.current_time() > self._refused_since + 1.5 * self._settings.session_timeout:
            raise ConfigurationError(
                f"the group {self._settings.name} has members of another kind, such as Java's Connect workers. "
                "Stop all of them first, or choose another group.id and other topics"
            )
        log.warning("waiting for members of another kind to leave the group", group=self._settings.name)

    async def _be_member(self, settle: Settle) -> None:
        self._membership = membership = GroupMembership(
            self._cluster,
            group=self._settings.name,
            protocol_type="connect",
            protocols=partial(self._describe_self, settle),
            assign=self._assign,
            on_assigned=self._assigned,
            on_lost=self._lost,
            session_timeout=self._settings.session_timeout,
            heartbeat_interval=self._settings.heartbeat_interval,
            rebalance_timeout=self._settings.rebalance_timeout,
        )
        async with membership, Background() as nursery:
            nursery.start_soon(self._join_when_needed, membership)
            while True:
                await membership.next_assignment()  # raises why the membership has failed

    async def _join_when_needed(self, membership: GroupMembership) -> None:
        while True:
            deadline = self._assignor.deadline if self.is_leader else inf
            if self.assignment is not None and (reason := self._reason_to_join()):
                membership.rejoin(reason)
                deadline = inf
            with trio.move_on_at(deadline):
                await self._changes.next()

    def _reason_to_join(self) -> str | None:
        if self._configs.state.jobs_changed_since(self._told.config_offset):
            return "the connectors or their tasks have changed"
        if self._wants_to_join:
            return "jobs move between workers"
        if self.is_leader and trio.current_time() >= self._assignor.deadline:
            return "a worker has not come back"
        return None

    # The membership calls these, one at a time.

    async def _describe_self(self, settle: Settle) -> Mapping[str, bytes]:
        self._wants_to_join = False
        with trio.move_on_after(self._settings.heartbeat_interval), suppress(ClientError):
            await self._configs.catch_up()  # if it fails, the news causes one more rebalance
        offset = self._configs.state.next_offset
        self._told = Member(self._told.worker_id, offset, self.generation, self._assignment.jobs)
        await settle()
        return {PROTOCOL: msgspec.json.encode(self._told)}

    def _assign(self, protocol: str, joined: Sequence[JoinedMember]) -> Mapping[str, bytes]:
        members = {each.member_id: msgspec.json.decode(each.metadata, type=Member) for each in joined}
        assignments = self._assignor.assign(members, self._configs.state.jobs(), trio.current_time())
        return {member: msgspec.json.encode(assignment) for member, assignment in assignments.items()}

    def _assigned(self, given: GroupAssignment) -> None:
        self._assignment = msgspec.json.decode(given.data, type=Assignment) if given.data else Assignment()
        self._wants_to_join = self._assignment.join_again
        self._refused_since = inf
        self.generation = given.generation
        if not given.is_leader:
            self._assignor.resign()
        log.info("jobs assigned", generation=given.generation, leader=given.is_leader, jobs=len(self._assignment.jobs))
        self._changes.announce()

    def _lost(self, given: GroupAssignment) -> None:
        log.warning("the group may have removed this worker, so its jobs stop", generation=given.generation)
        self._assignment = Assignment()
        self._assignor.resign()
        self._changes.announce()
