"""Brings each call to the coordinator of its share partition, and repeats it while that coordinator moves.

A coordinator on this broker is called at once. Calls to another broker wait in a lane: there is one for each broker,
kind of call and group, with at most one request under way. Whatever arrives meanwhile goes into the lane's next
request, and writes to the same share partition become one write.

The coordinator is the leader of a partition of `__share_group_state`, which the metadata names. So no FindCoordinator
is needed. The first call creates the topic.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

import trio

from barnabas.backoff import ExponentialBackoff
from barnabas.broker.channels.peer_channels import PeerUnavailable
from barnabas.metadata.log_cuts import Cut
from barnabas.metadata.topic_names import SHARE_STATE_TOPIC
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.share_state.batches import joined
from barnabas.replicated.share_state.calls import Call, Delete, Initialize, Outcome, Read, Summarize, Write
from barnabas.runtime.late_imports import import_late
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.channels.queued_requests import Peers
    from barnabas.metadata.image import MetadataImage
    from barnabas.replicated.share_state.values import ShareKey, ShareState, StateSummary, StateWrite

log = get_logger(__name__)

_FIRST_PAUSE: Final = 0.02
_LAST_PAUSE: Final = 0.32
_CREATION_PAUSE: Final = 2.0
_MAX_IN_REQUEST: Final = 1000
_PASSING: Final = frozenset(
    {
        ErrorCode.NOT_COORDINATOR,
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.NETWORK_EXCEPTION,
    }
)


class Local(Protocol):
    """`LocalShareStates`."""

    def partition_of(self, key: ShareKey) -> int: ...

    def submit(self, call: Call, then: Callable[[Outcome], None]) -> None: ...


class _Lane(NamedTuple):
    broker_id: int
    kind: type[Call]
    group_id: str


class _Pending:
    """A call that has no outcome yet."""

    __slots__ = ("call", "deadline", "then")

    def __init__(self, call: Call, then: Callable[[Any], None], deadline: float) -> None:
        self.call: Final = call
        self.then: Final = then
        self.deadline: Final = deadline


class ShareStateClient:
    """`ShareStates` explains the methods. `timeout_seconds` is how many seconds a call is
    repeated.
    """

    def __init__(
        self,
        broker_id: int,
        image: Callable[[], MetadataImage],
        local: Local,
        peers: Peers,
        create_topic: Callable[[], Awaitable[None]],
        *,
        spawn: Callable[..., None],
        clock: Callable[[], float],
        timeout_seconds: float,
    ) -> None:
        self._broker_id: Final = broker_id
        self._image: Final = image
        self._local: Final = local
        self._peers: Final = peers
        self._create_topic: Final = create_topic
        self._spawn: Final = spawn
        self._clock: Final = clock
        self._timeout_seconds: Final = timeout_seconds
        self._lanes: Final[dict[_Lane, list[_Pending]]] = {}
        """The calls for the next request of each lane. A lane is here while its task runs."""
        self._paused: list[_Pending] = []
        self._is_pausing = False
        self._is_creating = False
        self._next_warning = 0.0
        self.calls = 0
        self.retries = 0
        self.timeouts = 0

    def initialize(
        self,
        key: ShareKey,
        state_epoch: int,
        start_offset: int,
        then: Callable[[WireError | None], None],
        finished: Sequence[int] = (),
    ) -> None:
        self._begin(Initialize(key, state_epoch, start_offset, finished), then)

    def read(
        self,
        key: ShareKey,
        leader_epoch: int,
        then: Callable[[ShareState | WireError], None],
        cuts: tuple[Cut, ...] = (),
    ) -> None:
        self._begin(Read(key, leader_epoch, cuts), then)

    def write(self, key: ShareKey, change: StateWrite, then: Callable[[WireError | None], None]) -> None:
        self._begin(Write(key, change), then)

    def summarize(
        self, key: ShareKey, then: Callable[[StateSummary | WireError], None], include_finished: bool = False
    ) -> None:
        self._begin(Summarize(key, include_finished), then)

    def delete(self, key: ShareKey, then: Callable[[WireError | None], None]) -> None:
        self._begin(Delete(key), then)

    def leaders_changed(self) -> None:
        """Calls that wait behind a request to their old coordinator go to the new one."""
        for lane, waiting in list(self._lanes.items()):
            self._lanes[lane] = []
            for pending in waiting:
                self._route(pending)

    def _begin(self, call: Call, then: Callable[[Any], None]) -> None:
        self.calls += 1
        if call.key.group_id:
            self._route(_Pending(call, then, self._clock() + self._timeout_seconds))
        else:  # another broker would respond without any result
            then(WireError(ErrorCode.INVALID_REQUEST, "The group id cannot be empty."))

    def _route(self, pending: _Pending) -> None:
        call = pending.call
        topic = self._image().topics.by_name(SHARE_STATE_TOPIC)
        if topic is None:
            if not self._is_creating:
                self._is_creating = True
                self._spawn(self._create)
            advice = "it needs as many brokers as share.coordinator.state.topic.replication.factor"
            self._retry(pending, f"{SHARE_STATE_TOPIC} could not be created: {advice}")
            return
        partition = topic.partitions.get(self._local.partition_of(call.key))
        if partition is None or partition.leader < 0:
            self._retry(pending, f"a partition of {SHARE_STATE_TOPIC} has no leader")
        elif partition.leader == self._broker_id:
            self._local.submit(call, partial(self._on_response, pending))
        else:
            lane = _Lane(partition.leader, type(call), call.key.group_id)
            if lane not in self._lanes:
                self._lanes[lane] = []
                self._spawn(self._drive, lane)
            self._lanes[lane].append(pending)

    def _on_response(self, pending: _Pending, outcome: Outcome) -> None:
        if isinstance(outcome, WireError) and self._is_passing(outcome.code, pending.call.key):
            self._retry(pending, str(outcome))
        else:
            pending.then(outcome)

    def _is_passing(self, code: ErrorCode, key: ShareKey) -> bool:
        if code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:  # one of the two brokers has older metadata
            return self._image().topics.partition(key.topic_id, key.partition) is not None
        return code in _PASSING

    # Other brokers

    async def _drive(self, lane: _Lane) -> None:
        wire = import_late("barnabas.broker.share_state.wire")  # ten classes of messages that few brokers need
        while self._lanes[lane]:
            asked, self._lanes[lane] = _next_request(self._lanes[lane])
            request = wire.request_for([_joint_call(alike) for alike in asked.values()])
            missing = WireError(ErrorCode.NETWORK_EXCEPTION, f"broker {lane.broker_id} gave no result")
            try:
                outcomes = wire.outcomes_in(await self._peers.request(lane.broker_id, request), lane.group_id)
            except PeerUnavailable as error:
                outcomes, missing = {}, WireError(ErrorCode.NETWORK_EXCEPTION, str(error))
            for key, alike in asked.items():
                for pending in alike:
                    self._on_response(pending, outcomes.get(key, missing))
        del self._lanes[lane]

    # Trying again

    def _retry(self, pending: _Pending, reason: str) -> None:
        now = self._clock()
        if now < pending.deadline:
            self.retries += 1
            self._paused.append(pending)
            if not self._is_pausing:
                self._is_pausing = True
                self._spawn(self._resume)
            return
        self.timeouts += 1
        if now >= self._next_warning:
            self._next_warning = now + self._timeout_seconds
            log.warning("the share coordinator is not available", share_partition=str(pending.call.key), reason=reason)
        pending.then(
            WireError(ErrorCode.COORDINATOR_NOT_AVAILABLE, f"The share coordinator is not available: {reason}")
        )

    async def _resume(self) -> None:
        """Try again after pauses that grow, until nothing has failed for a whole pause."""
        backoff = ExponentialBackoff(_FIRST_PAUSE, _LAST_PAUSE)
        while True:
            await trio.sleep(backoff.next())
            paused, self._paused = self._paused, []
            if not paused:
                break
            for pending in paused:
                self._route(pending)
        self._is_pausing = False

    async def _create(self) -> None:
        await self._create_topic()
        await trio.sleep(_CREATION_PAUSE)
        self._is_creating = False


def _next_request(waiting: Sequence[_Pending]) -> tuple[dict[ShareKey, list[_Pending]], list[_Pending]]:
    """The calls that fit into one request, by share partition, and the others."""
    asked: dict[ShareKey, list[_Pending]] = {}
    later: list[_Pending] = []
    for pending in waiting:
        alike = asked.get(pending.call.key)
        if alike is None and len(asked) < _MAX_IN_REQUEST:
            asked[pending.call.key] = [pending]
        elif alike is not None and _can_join(alike[0].call, pending.call):
            alike.append(pending)
        else:
            later.append(pending)
    return asked, later


def _can_join(one: Call, other: Call) -> bool:
    if isinstance(one, Write) and isinstance(other, Write):
        first, second = one.change, other.change
        return first.state_epoch == second.state_epoch and first.leader_epoch == second.leader_epoch
    return one == other


def _joint_call(alike: Sequence[_Pending]) -> Call:
    writes = [pending.call.change for pending in alike if isinstance(pending.call, Write)]
    return Write(alike[0].call.key, joined(writes)) if writes else alike[0].call
