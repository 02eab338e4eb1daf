"""The balancer (`barnabas.balancer.enable`): the active controller moves partitions by itself, a few at a time.

`metadata/placement/balancing.py` plans the moves, which empty drained or gone brokers and even out the load. This core
decides when to plan, and which moves begin. The moves are ordinary reassignments. These rules hold:

- A broker is gone if it was fenced and silent for `broker_absent`, or if it was unregistered. It is drained if all its
  log directories are cordoned.
- A few moves begin together, small ones first. The next ones begin when no partition is moving, so nothing begins while
  an operator moves partitions.
- Nothing begins while a replica is out of sync, unless its broker is gone or its disk is full.
- A partition without a leader stays where it is, because there is no leader to copy from.
- A topic that is being restored stays where it is too, and the balancer does not wait for its replicas.
- If an operator cancels a move, the partition is left alone for `cancelled_pause`.
- A move that cannot finish, for example because its target is gone, is rolled back.

A new active controller needs nothing but the metadata log. The log shows the moves under way, which of them the
balancer began (`balancer_rate`), and which an operator cancelled (`cancelled`). The new controller makes its own plan
once all brokers have reported their load to it. It measures absences and pauses from its own start.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

import msgspec

from barnabas.controller.partitions.reassignment import begun, undone
from barnabas.controller.partitions.reassignment_steps import arriving_replicas, original_replicas
from barnabas.metadata.full_replicas import full_replicas
from barnabas.metadata.placement.balancing import BrokerLoad, Move, PartitionLoad, balance
from barnabas.metadata.records import NO_LEADER, PartitionChangeRecord
from barnabas.metadata.restored_topics import is_being_restored
from barnabas.protocol.errors import WireError

if TYPE_CHECKING:
    from barnabas.controller.config import BalancerConfig
    from barnabas.controller.state.state import ControllerState
    from barnabas.metadata.topics import PartitionImage, TopicsImage
    from barnabas.protocol.types import TopicIdPartition

BALANCED: Final = "no partition needs to move"
MAX_RATE: Final = (1 << 63) - 1
_PORTION: Final = 100
"""The number of partitions that one plan moves."""


class BalancerDecision(msgspec.Struct, frozen=True):
    """The balancer's decision and its reason, for the log."""

    event: str
    why: str
    partitions: tuple[str, ...] = ()
    """Each with its brokers before and after."""
    size: int = 0
    """The bytes to copy."""
    left: int = 0
    """The number of moves that are planned for later."""


Decision = tuple[list[PartitionChangeRecord], BalancerDecision | None]
"""The records, and what to log. None if there is nothing new to log."""


class _Brokers(msgspec.Struct, frozen=True):
    """The brokers as the balancer sees them. A broker that was only recently fenced is in no set."""

    taking: frozenset[int]
    drained: frozenset[int]
    gone: frozenset[int]

    @property
    def leaving(self) -> frozenset[int]:
        return self.drained | self.gone

    def reason(self, move: Move[TopicIdPartition]) -> str:
        """Why the partition moves."""
        left = set(move.before).difference(move.after)
        for brokers, state in ((self.gone, "gone"), (self.drained, "drained")):
            if found := left & brokers:
                return f"broker {min(found)} is {state}"
        return "to rebalance the brokers"

    def order(self, move: Move[TopicIdPartition]) -> tuple[bool, bool, int]:
        """Replicas that are missing come first, then those on drained brokers, and small ones before large ones."""
        left = set(move.before).difference(move.after)
        return left.isdisjoint(self.gone), left.isdisjoint(self.drained), move.bytes


class Balancer:
    """Times are in seconds on a single clock."""

    def __init__(self, config: BalancerConfig | None) -> None:
        """A configuration of None turns the balancer off."""
        self._config = config
        self._examine = math.inf
        self._moves: list[Move[TopicIdPartition]] = []
        """Planned, and not begun."""
        self._planned_for: _Brokers | None = None
        self._cancelled: dict[TopicIdPartition, float] = {}
        """Partitions whose move an operator cancelled, with the time when this controller learned of it."""
        self.waits_for = ""
        """Why no move begins. Empty if it is off, or while its own moves are under way."""
        self.begun = 0
        """The number of moves that it began, since this process started."""
        self.taken_back = 0

    def activate(self, now: float) -> None:
        """This node has become the active controller."""
        self.deactivate()
        if self._config is not None:
            self._examine = now + self._config.interval

    def deactivate(self) -> None:
        """This node is no longer the active controller."""
        self._examine = math.inf
        self._moves, self._planned_for = [], None
        self._cancelled.clear()
        self.waits_for = ""

    @property
    def planned(self) -> int:
        """The number of moves that are planned and have not begun."""
        return len(self._moves)

    def next_deadline(self) -> float:
        """When to call `decide`; infinity if it is off."""
        return self._examine

    def moves_ended(self, now: float) -> None:
        """No partition is moving any more, so the next moves may begin."""
        if self._config is not None:
            self._examine = min(self._examine, now)

    def move_cancelled(self, key: TopicIdPartition, now: float) -> None:
        """An operator has cancelled a move of this partition, perhaps not for the first time."""
        self._cancelled[key] = now

    def decide(self, state: ControllerState, now: float) -> Decision:
        """Begin the next moves, roll some back, or wait."""
        assert state.config.balancer is not None
        config = self._config = state.config.balancer.changed_by(state.image.configs.of_all_brokers())
        self._examine = now + config.interval
        topics = state.image.topics
        brokers = _brokers(state, now, config.broker_absent)
        if records := self._stuck(state, brokers):
            return records, BalancerDecision(
                "balancer takes moves back",
                "they cannot finish, because a target broker or its disk is gone, drained or full",
                tuple(_text(topics, (record.topic_id, record.partition_id), record.replicas) for record in records),
            )
        moving = [*_moving(topics)]
        if moving and all(partition.balancer_rate for partition in moving):
            self.waits_for = ""
            return [], None
        self._record_cancelled(topics, now)
        why = "an operator moves partitions" if moving else _reason_to_wait(state, brokers)
        if why:
            return self._wait(why)
        if not self._moves or self._planned_for != brokers:
            self._moves, self._planned_for = self._plan(state, brokers, now), brokers
        return self._begin(state, brokers, now)

    def _wait(self, why: str) -> Decision:
        news = why != self.waits_for
        self.waits_for = why
        return [], BalancerDecision("balancer waits", why) if news else None

    def _stuck(self, state: ControllerState, brokers: _Brokers) -> list[PartitionChangeRecord]:
        """The records that roll back the balancer's moves that cannot finish."""
        records = []
        for partition in _moving(state.image.topics):
            targets = set(arriving_replicas(partition))
            full = {each for each in targets.difference(partition.isr) if state.loads.is_out_of_room(each, partition)}
            if partition.balancer_rate and targets & (brokers.leaving | partition.lost_replicas | full):
                try:
                    record = undone(state, partition, cancelled=False)
                except WireError:
                    continue  # only an unclean election could help, and that is for an operator to decide
                if record is not None:
                    records.append(record)
        self.taken_back += len(records)
        return records

    def _record_cancelled(self, topics: TopicsImage, now: float) -> None:
        cancelled = (partition.key for partition in _every(topics) if partition.cancelled)
        self._cancelled = {key: self._cancelled.get(key, now) for key in cancelled}

    def _may_move(self, partition: PartitionImage, now: float) -> bool:
        assert self._config is not None
        since = self._cancelled.get(partition.key, -math.inf)
        return partition.leader != NO_LEADER and since + self._config.cancelled_pause <= now

    def _plan(self, state: ControllerState, brokers: _Brokers, now: float) -> list[Move[TopicIdPartition]]:
        """The next moves. Brokers that leave are emptied first, beginning with their smallest partitions.

        It plans one portion at a time, because a single full plan could keep the controller busy for seconds.
        """
        registered, loads, topics = state.image.cluster.brokers, state.loads, state.image.topics
        listed = [
            BrokerLoad(
                id=broker_id,
                rack=registered[broker_id].rack if broker_id in registered else None,
                host=registered[broker_id].host if broker_id in registered else None,
                capacity=loads.capacity(broker_id),
                takes=broker_id in brokers.taking,
                leaves=broker_id in brokers.leaving,
                rooms=loads.rooms(registered[broker_id]) if broker_id in registered else None,
            )
            for broker_id in sorted({*registered, *brokers.gone})
        ]
        partitions = [
            PartitionLoad(partition.key, partition.replicas, *loads.usual(partition)) for partition in _every(topics)
        ]
        movable = {partition.key for partition in _serving(state) if self._may_move(partition, now)}
        hosted = [each for each in partitions if each.key in movable and not brokers.leaving.isdisjoint(each.replicas)]
        smallest = {each.key for each in sorted(hosted, key=lambda each: (each.size, each.key))[:_PORTION]}
        for portion in (smallest, movable) if smallest else (movable,):
            fixed = {partition.key for partition in partitions if partition.key not in portion}
            moves = balance(listed, partitions, fixed=fixed, limit=_PORTION)
            if moves:
                return sorted(moves, key=brokers.order)
        return []

    def _begin(self, state: ControllerState, brokers: _Brokers, now: float) -> Decision:
        assert self._config is not None
        topics = state.image.topics
        moves = [*self._next_moves(topics, brokers, now)]
        if not moves:
            return self._wait(BALANCED)
        # A replica must be copied faster than records are written, or its move would never finish.
        written = sum(state.loads.of(partition)[1] for _, partition in moves)
        rate = min(max(self._config.rate, 2 * written), MAX_RATE)
        records = [begun(state, partition, move.after, rate) for move, partition in moves]
        self.waits_for = ""
        self.begun += len(moves)
        if all(set(move.after) == set(move.before) for move, _ in moves):
            self._examine = now  # these moves finish at once
        return [record for record in records if record is not None], BalancerDecision(
            "balancer moves partitions",
            "; ".join(dict.fromkeys(brokers.reason(move) for move, _ in moves)),
            tuple(_text(topics, move.key, move.after) for move, _ in moves),
            sum(move.bytes for move, _ in moves),
            len(self._moves),
        )

    def _next_moves(
        self, topics: TopicsImage, brokers: _Brokers, now: float
    ) -> Iterator[tuple[Move[TopicIdPartition], PartitionImage]]:
        """As many moves as may run together. Moves that only reorder replicas finish at once, and do not count."""
        assert self._config is not None
        copies = 0
        for _ in range(_PORTION):
            if not self._moves or copies == self._config.moves_at_once:
                return
            move = self._moves.pop(0)
            partition, arriving = topics.partition(*move.key), set(move.after).difference(move.before)
            if partition is None or partition.replicas != move.before or not self._may_move(partition, now):
                continue  # it has changed since the plan was made
            if arriving <= brokers.taking:
                yield move, partition
                copies += bool(arriving)


def _every(topics: TopicsImage) -> Iterator[PartitionImage]:
    return (partition for topic in topics for partition in topic.partitions.values())


def _serving(state: ControllerState) -> Iterator[PartitionImage]:
    topics = (topic for topic in state.image.topics if not is_being_restored(state.image.configs.of_topic(topic.name)))
    return (partition for topic in topics for partition in topic.partitions.values())


def _brokers(state: ControllerState, now: float, absent: float) -> _Brokers:
    registered = state.image.cluster.brokers
    gone = {broker_id for broker_id, hosted in state.image.topics.hosted.items() if hosted} - set(registered)
    gone.update(
        broker.id
        for broker in registered.values()
        if broker.fenced and state.heartbeats.silence(broker.id, now) >= absent
    )
    return _Brokers(
        taking=frozenset(broker.id for broker in registered.values() if broker.active and not broker.is_cordoned),
        drained=frozenset(broker.id for broker in registered.values() if broker.is_cordoned) - gone,
        gone=frozenset(gone),
    )


def _moving(topics: TopicsImage) -> Iterator[PartitionImage]:
    """The partitions that are moving to other brokers. Leaderless ones cannot finish, so they are left out."""
    return (partition for partition in topics.reassigning() if partition.leader != NO_LEADER)


def _reason_to_wait(state: ControllerState, brokers: _Brokers) -> str:
    """Why no move may begin now, although nothing is moving. Empty if a move may begin."""
    silent = state.loads.missing(broker.id for broker in state.image.cluster.unfenced())
    if silent:
        return f"the load of {_names(silent)} is not known yet"
    behind = {
        broker_id
        for partition in _serving(state)
        if len(partition.isr) < len(partition.replicas)
        for broker_id in original_replicas(partition)
        if broker_id not in partition.isr and broker_id not in full_replicas(state.image.cluster, partition)
    }
    if behind - brokers.gone:
        return f"replicas on {_names(sorted(behind - brokers.gone))} are not in sync"
    return ""


def _names(broker_ids: list[int]) -> str:
    return f"broker{'s' if len(broker_ids) > 1 else ''} {', '.join(map(str, broker_ids))}"


def _text(topics: TopicsImage, key: TopicIdPartition, after: Iterable[int] | None) -> str:
    """For example `orders-3: 1,2 -> 1,4`."""
    topic, partition = topics.by_id[key[0]], topics.partition(*key)
    before = () if partition is None else partition.replicas
    places = (",".join(map(str, replicas)) for replicas in (before, before if after is None else after))
    return f"{topic.name}-{key[1]}: {' -> '.join(places)}"
