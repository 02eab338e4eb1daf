"""Rules for pairs of node settings that are each legal on their own, but together cannot work or work badly.

A rule names the smaller setting first. Most rules are Apache Kafka's. The others are marked; they are checked here
because a node that breaks them would start and report that it is ready, but be useless.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec

from barnabas.runtime.settings.settings import Settings


class Rule(msgspec.Struct, frozen=True):
    """`smaller` must be at most `larger`, or less than it if `strictly`. `why` says what would happen otherwise.

    `unless_below`: if the larger setting is less than this, it sets no limit.
    """

    smaller: str
    larger: str
    why: str
    strictly: bool = False
    unless_below: int | None = None

    def broken(self, settings: Settings) -> str | None:
        """The error message, with both settings and the location of one of them. None if the rule holds."""
        small, large = settings.peek(self.smaller), settings.peek(self.larger)
        if not isinstance(small, int) or not isinstance(large, int):
            return None
        if self.unless_below is not None and large < self.unless_below:
            return None
        if small < large or (small == large and not self.strictly):
            return None
        relation = "less than" if self.strictly else "at most"
        place = settings.place(self.smaller, self.larger)
        return f"{place}: {self.smaller} ({small}) must be {relation} {self.larger} ({large}): {self.why}"


def _bounds() -> Iterator[Rule]:
    """Two settings limit the values that groups may set. The default for all other groups must also be between them."""
    times = ("session.timeout.ms", "heartbeat.interval.ms", "assignment.interval.ms")
    amounts = ("record.lock.duration.ms", "delivery.count.limit", "partition.max.record.locks")
    for kind, names in (("consumer", times), ("share", (*times, *amounts)), ("streams", times)):
        for name in names:
            value, lowest, highest = (f"group.{kind}.{bound}{name}" for bound in ("", "min.", "max."))
            yield Rule(lowest, value, "groups that set nothing would be out of bounds")
            yield Rule(value, highest, "groups that set nothing would be out of bounds")
        heartbeat, session = f"group.{kind}.heartbeat.interval.ms", f"group.{kind}.session.timeout.ms"
        yield Rule(heartbeat, session, "members would expire between two heartbeats", strictly=True)
    yield Rule("group.streams.num.standby.replicas", "group.streams.max.standby.replicas", "that is the maximum")


_NO_TOPICS: Final = "records would be too young for compaction until they are overdue, and no topic could be created"
OF_BOTH_ROLES: Final = (
    Rule("log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms", _NO_TOPICS),  # not checked by Kafka
    Rule(
        "connection.failed.authentication.delay.ms",
        "connections.max.idle.ms",
        "connections would be closed before they are told that they failed",
        strictly=True,
        unless_below=0,
    ),
    Rule("socket.request.max.bytes", "queued.max.request.bytes", "a large request would never fit", unless_below=1),
)
OF_BROKERS: Final = (
    *_bounds(),
    Rule("replica.fetch.wait.max.ms", "replica.socket.timeout.ms", "followers would give up before they are answered"),
    # Not checked by Kafka:
    Rule("group.min.session.timeout.ms", "group.max.session.timeout.ms", "no consumer could join a group"),
)
HEARTBEATS: Final = Rule(
    "broker.heartbeat.interval.ms",
    "broker.session.timeout.ms",
    "the broker would be taken for dead between two heartbeats",
    strictly=True,
)
"""The session timeout is a setting of the controllers, which a broker may not know. Not checked by Kafka."""

UNWISE: Final = (
    Rule("message.max.bytes", "socket.request.max.bytes", "larger requests are refused, so such batches never arrive"),
    Rule("message.max.bytes", "log.segment.bytes", "a batch must fit into a segment, so larger ones are refused"),
)
"""A broker that breaks these works, but perhaps not as expected."""
