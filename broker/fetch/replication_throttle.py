"""Throttles on the data that this broker sends as a leader and fetches as a follower while partitions move (KIP-73).

A limit applies to the replicas that topics name (`leader.replication.throttled.replicas` and its counterpart), and only
until they are in sync, because throttling in-sync replicas would hold up producers. The balancer has its own limit, in
the metadata of the partitions that it moves. Each transfer is followed by a pause in proportion to its size, so the
average rate holds however large a single transfer is. If no limit is set, nothing is looked up.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from math import inf
from typing import TYPE_CHECKING, Final

from barnabas.runtime.logging import get_logger
from barnabas.server.configs.throttle_rates import FOLLOWER_RATE, LEADER_RATE

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition

log = get_logger(__name__)

_LEADER_REPLICAS: Final = "leader.replication.throttled.replicas"
_FOLLOWER_REPLICAS: Final = "follower.replication.throttled.replicas"
_LONG: Final = 1 << 63
_CREDIT_SECONDS: Final = 0.25
"""Unused allowance can still be used for this long. It makes up for pauses that end late."""
_LONGEST_PAUSE: Final = 1.0
"""After this many seconds the limit is checked again, because it may have changed."""
PORTION_SECONDS: Final = 1 / 64
"""One response carries as much data as the limit allows in this time. A larger response would block both event loops,
and with them the records of producers.
"""

Replicas = frozenset[int] | None
"""Partitions of a topic; None: all."""


def later(pause: float, others: int) -> float:
    """Seconds until a throttled partition is checked again. Throttled partitions take turns, because only one or two of
    them would get anything at a time.
    """
    return min(_LONGEST_PAUSE, max(PORTION_SECONDS, pause + PORTION_SECONDS * others))


class Throttle:
    """One of the two limits. `named` gives the replicas that a topic names, as text."""

    def __init__(self, broker_id: int, named: Callable[[str], str]) -> None:
        self.rate = inf
        """Bytes per second."""
        self._broker_id = broker_id
        self._named = named
        self._topics: dict[str, Replicas] = {}
        self._free_at = -inf

    def configure(self, rate: float) -> None:
        """The configuration of this broker or of topics has changed."""
        self._topics.clear()
        if rate != self.rate:
            self.rate = rate
            self._free_at = -inf

    def counts_for(self, topic: str, partition: int) -> bool:
        """Whether there is a limit, and it applies to this broker's replica."""
        if self.rate == inf:
            return False
        if topic not in self._topics:
            self._topics[topic] = self._partitions(self._named(topic))
        partitions = self._topics[topic]
        return partitions is None or partition in partitions

    def _partitions(self, text: str) -> Replicas:
        if text.strip() == "*":
            return None
        pairs = (part.strip().partition(":") for part in text.split(",") if part.strip())
        return frozenset(int(partition) for partition, _, broker in pairs if broker == str(self._broker_id))

    def pause(self, now: float) -> float:
        """Seconds until something may be transferred; 0 if that is now."""
        return min(_LONGEST_PAUSE, max(0.0, self._free_at - now)) if self.rate > 0 else _LONGEST_PAUSE

    @property
    def portion(self) -> int:
        """The most bytes that one response should have, for all partitions together."""
        return max(1, int(PORTION_SECONDS * min(self.rate, 1 << 31)))

    def transferred(self, size: int, now: float) -> None:
        """This many bytes were transferred."""
        if 0 < self.rate < inf:
            self._free_at = max(self._free_at, now - _CREDIT_SECONDS) + size / self.rate


class ReplicationThrottles:
    """All limits of a broker: those that operators set, and the one for moves of the balancer.

    If both apply to a replica, the operator's limit wins.
    """

    def __init__(
        self,
        broker_id: int,
        topic_config: Callable[[str, str], str],
        balancer_rate: Callable[[Partition, int], int] = lambda _, __: 0,
    ) -> None:
        """`topic_config` gives the text of a topic's setting. `balancer_rate` says how many bytes per second a broker
        may copy if the balancer moves the partition to this broker, and 0 if it does not.
        """
        self.leader: Final = Throttle(broker_id, lambda topic: topic_config(topic, _LEADER_REPLICAS))
        self.follower: Final = Throttle(broker_id, lambda topic: topic_config(topic, _FOLLOWER_REPLICAS))
        self._broker_id = broker_id
        self._balancer_rate = balancer_rate
        self._balancer_sends = Throttle(broker_id, lambda _: "*")
        self._balancer_fetches = Throttle(broker_id, lambda _: "*")

    def for_sending(self, partition: Partition, replica_id: int) -> Throttle | None:
        """The limit on the data sent to this follower, which is not in sync."""
        if self.leader.counts_for(partition.topic, partition.index):
            return self.leader
        return self._for_balancer(self._balancer_sends, partition, replica_id)

    def for_fetching(self, partition: Partition) -> Throttle | None:
        """The limit on the data that this broker fetches for its replica, which is not in sync."""
        if self.follower.counts_for(partition.topic, partition.index):
            return self.follower
        return self._for_balancer(self._balancer_fetches, partition, self._broker_id)

    def _for_balancer(self, throttle: Throttle, partition: Partition, replica_id: int) -> Throttle | None:
        rate = self._balancer_rate(partition, replica_id)
        if not rate:
            return None
        throttle.rate = rate
        return throttle

    def configure(self, broker: Mapping[str, str]) -> None:
        """`broker`: the settings for this broker, or the defaults for all brokers."""
        for throttle, name in ((self.leader, LEADER_RATE), (self.follower, FOLLOWER_RATE)):
            text, rate = broker.get(name), inf
            try:
                rate = inf if text is None else parse_rate(text)
            except ValueError as error:
                log.error("a limit that cannot be used", setting=name, value=text, reason=str(error))
            throttle.configure(rate)


def parse_rate(text: str) -> int:
    """Parse a rate in bytes per second. Raises ValueError if the text is not a valid rate."""
    if not re.fullmatch(r"\s*[+-]?\d+\s*", text) or not -_LONG <= (rate := int(text)) < _LONG:
        raise ValueError("Not a number of type LONG")
    if rate < 0:
        raise ValueError("Value must be at least 0")
    return rate
