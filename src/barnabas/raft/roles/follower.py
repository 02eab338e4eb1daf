"""Follower: a voter that fetches from the leader of its epoch.

A fetch offset tells the leader what is durable here. So the next fetch is sent only when the records of the last one
are on disk. If that takes long, fetches without records show the leader that this voter is alive, and their responses
show that the leader is. So a slow disk does not cause an election.

Every response from the leader restarts the fetch timeout. When it expires, the follower becomes prospective. It does
not wait that long if the leader is surely gone: the connection broke, nothing listens at its address, or it has
resigned. While the follower hears the leader, it refuses pre-votes. This protects the leader from voters that do not
hear it.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from barnabas.protocol.errors import ErrorCode
from barnabas.raft import own_voter_entry
from barnabas.raft.messages import FetchRequest, FetchResponse, FetchSnapshotResponse, Response, VoteRequest
from barnabas.raft.ready import Message
from barnabas.raft.roles import fetching
from barnabas.raft.roles.role import Role
from barnabas.raft.voters import ReplicaKey, VoterEndpoint

if TYPE_CHECKING:
    from barnabas.raft.quorum_state import QuorumState


class Follower(Role):
    """`last_heard` is the time of the last message from the leader itself, or None if there was none in this epoch."""

    name = "Follower"

    def __init__(
        self,
        state: QuorumState,
        epoch: int,
        deadline: float,
        leader_id: int,
        leader_endpoint: VoterEndpoint,
        voted: ReplicaKey | None,
        is_lost: bool,
    ) -> None:
        super().__init__(state, epoch, deadline)
        self.leader_id = leader_id
        self.leader_endpoint = leader_endpoint
        self.voted = voted
        self.last_heard: float | None = None
        self.is_lost = is_lost
        self._show_life_at = math.inf
        self._has_waited = False
        """Whether this member has given the leader extra time after its own stall. Reset when the leader is heard."""

    @property
    def wakes_at(self) -> float:
        return min(self.deadline, self._show_life_at)

    def poll(self, now: float) -> None:
        state = self.state
        if now >= self.deadline and not self.is_lost and not self._has_waited and self.stood_still(now):
            self._has_waited = True
            self.deadline = now + state.config.fetch_max_wait
        if now >= self.deadline:
            state.become_prospective(now)
        elif state.may_fetch:
            self._show_life_at = math.inf
            if not own_voter_entry.maybe_ask(state, self.leader_endpoint, self.leader_id, now):
                fetching.maybe_send(state, self.leader_endpoint, self.leader_id, now)
        elif self._show_life_at == math.inf:
            self._show_life_at = now + state.config.fetch_max_wait
        elif now >= self._show_life_at:
            self._show_life_at = now + state.config.fetch_max_wait
            fetching.maybe_show_life(state, self.leader_endpoint, self.leader_id, now)

    def heard(self, now: float) -> None:
        """The leader has shown that it is alive."""
        self.last_heard = now
        self.is_lost = self._has_waited = False
        self.deadline = now + self.state.config.fetch_timeout
        self.state.lost_elections = 0
        self.state.has_heard_leader = True

    def lose_leader(self, now: float, wait: float | None = None) -> None:
        """The leader is gone. Becomes prospective after `wait` seconds, by default a short random time."""
        if not self.is_lost or wait is not None:
            self.is_lost = True
            self.deadline = min(self.deadline, now + (self.state.quick_wait() if wait is None else wait))

    def hears_leader(self, now: float) -> bool:
        if self.is_lost or self.last_heard is None:
            return False
        return now < self.last_heard + self.state.config.fetch_timeout

    def can_grant(self, request: VoteRequest, up_to_date: bool, now: float) -> bool:
        return request.pre_vote and up_to_date and not self.hears_leader(now)

    def granted(self, request: VoteRequest, now: float) -> None:
        self.deadline = max(self.deadline, now + self.state.stand_back_wait())

    def handle_response(self, message: Message, response: Response, now: float) -> None:
        if not isinstance(response, FetchResponse | FetchSnapshotResponse):
            return
        if response.error is ErrorCode.NOT_LEADER_OR_FOLLOWER and message.peer_id == self.leader_id:
            self.state.requests.back_off(message.to, now)
            self.lose_leader(now)
        elif _only_shows_life(message, response) or fetching.take(self.state, message, response, now):
            self.heard(now)
        else:
            self.state.requests.back_off(message.to, now)

    def handle_failure(self, message: Message, unreachable: bool, now: float) -> None:
        if unreachable:
            self.lose_leader(now)


def _only_shows_life(message: Message, response: Response) -> bool:
    request = message.request
    return response.error is ErrorCode.NONE and isinstance(request, FetchRequest) and not request.wants_records
