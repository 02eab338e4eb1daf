"""What must be true of the balancer's moves:

- none begins to a broker that is drained;
- no more begin together than the setting allows, and none while another partition moves, whoever moves it;
- none begins while a replica is out of sync on a broker that is there, unless its log directory is full;
- a partition of which a move was cancelled is left alone for a while;
- while the same brokers are there, partitions do not move again and again.

The committed images are looked at one after another, but some are skipped. So what forbids a move must be in the image
before it and in the one after it.
"""

from __future__ import annotations

from math import inf
from typing import Any, Final

import trio

from barnabas.metadata.records import NO_LEADER
from tests.simulation.history.operations import History
from tests.simulation.workloads.balancer import PAUSE, BalancerLoad
from tests.simulation.world.cluster import Violation

_MAX_MOVES: Final = 4
"""Of each partition, on average, while nothing changes but what is written."""
_LONGEST_SESSION: Final = 9.0


class BalancerInvariants:
    """See the module."""

    def __init__(self, load: BalancerLoad, history: History) -> None:
        self._load = load
        self._history = history
        self._fenced: dict[int, float] = {}
        """Fenced brokers, and since when."""
        self._begun = 0
        """Moves since brokers, or the number of partitions, changed."""

    def check(self, before: Any, after: Any) -> None:
        """The controllers have committed another image."""
        if before is None:
            return
        count = after.topics.partitions_count
        if after.cluster is not before.cluster or count != before.topics.partitions_count:
            self._begun = 0
        self._note_absences(after)
        own = [state for state in after.topics.reassigning() if state.balancer_rate]
        for state in own:
            self._check_cancelled(after, state)
        begun = [state for state in own if not _is_same_move(before, state)]
        if not begun:
            return
        what = f"the balancer began to move {begun[0]}"
        self._begun += len(begun)
        if self._begun > _MAX_MOVES * count:
            raise Violation(f"{what}, after {self._begun} moves of {count} partitions")
        if len(begun) > self._load.at_once:
            raise Violation(f"{what} and {len(begun) - 1} more, though only {self._load.at_once} may move together")
        for state in begun:
            for broker_id in set(state.adding_replicas) - set(state.removing_replicas):
                if _is_drained(before, broker_id) and _is_drained(after, broker_id):
                    raise Violation(f"{what} to broker {broker_id}, which is drained")
        for topic in before.topics:
            for index, state in topic.partitions.items():
                now = after.topics.partition(topic.id, index)
                if now == state and state.is_reassigning and state.leader != NO_LEADER:
                    raise Violation(f"{what}, while {topic.name}-{index} moved: {state}")
                if now != state and now not in begun:
                    continue  # nobody knows what came first
                behind = (_behind(state) & _behind(now)) - _full(before, state) - _full(after, now)
                if any(self._is_not_gone(each, before, after) for each in behind):
                    raise Violation(f"{what}, while {topic.name}-{index} was not in sync: {state}")

    def _note_absences(self, image: Any) -> None:
        now = trio.current_time()
        fenced = (broker_id for broker_id, broker in image.cluster.brokers.items() if broker.fenced)
        self._fenced = {broker_id: self._fenced.get(broker_id, now) for broker_id in fenced}

    def _is_not_gone(self, broker_id: int, before: Any, after: Any) -> bool:
        """Whether the broker is there, or was fenced so recently that it cannot count as gone. Its last heartbeat may
        have come a session before that.
        """
        if _is_there(before, broker_id) and _is_there(after, broker_id):
            return True
        away = trio.current_time() - self._fenced.get(broker_id, -inf)
        return away + _LONGEST_SESSION < self._load.absent_ms / 1000

    def _check_cancelled(self, image: Any, state: Any) -> None:
        place = image.topics.by_id[state.topic_id].name, state.index
        asked, done = self._history.cancelled.get(place, (0.0, trio.current_time()))
        if done < trio.current_time() < asked + PAUSE:
            raise Violation(f"the balancer moves {place[0]}-{place[1]} again, which was cancelled at {done:.2f}")


def _behind(state: Any) -> set[int]:
    """The replicas that are not in sync, without those that are on their way."""
    return set(state.replicas).difference(state.isr, state.adding_replicas)


def _full(image: Any, state: Any) -> set[int]:
    """The replicas in directories that were reported as full. Earlier releases have no such reports."""
    reported = {each for broker in image.cluster.brokers.values() for each in getattr(broker, "full_directories", ())}
    return {each for each in state.replicas if state.directory(each) in reported}


def _is_same_move(image: Any, state: Any) -> bool:
    known = image.topics.partition(state.topic_id, state.index)
    return known is not None and known.balancer_rate > 0 and known.adding_replicas == state.adding_replicas


def _is_drained(image: Any, broker_id: int) -> bool:
    broker = image.cluster.broker(broker_id)
    return broker is not None and broker.is_cordoned


def _is_there(image: Any, broker_id: int) -> bool:
    broker = image.cluster.broker(broker_id)
    return broker is not None and not broker.fenced
