"""Compares a wanted topic with the real one. Pure.

A plan never deletes a topic or a partition. A part that cannot be done does not hold up the other parts.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from barnabas.client.errors import BrokerError
from barnabas.metadata.topic_configs import topic_configs
from barnabas.metadata.topic_names import CLUSTER_METADATA_TOPIC, INTERNAL_TOPICS, reason_invalid
from barnabas.protocol.errors import ErrorCode, WireError

THROTTLES: Final = frozenset({"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"})
"""Reassignments set these for a while, so they are no drift."""
_LONGEST_TEXT: Final = 32767


@dataclass(frozen=True, slots=True)
class WantedTopic:
    """None is the cluster's default for a new topic, and any number later. `config` has all of its own settings."""

    name: str
    partitions: int | None = None
    replicas: int | None = None
    config: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class RealTopic:
    """`replicas` has the brokers of each partition. `config` has the topic's own settings, without defaults."""

    topic_id: str
    replicas: Sequence[Sequence[int]]
    config: Mapping[str, str] = field(default_factory=dict)
    min_insync_replicas: int = 1


@dataclass(frozen=True, slots=True)
class TopicPlan:
    """`partitions` and `replicas` are the new numbers, if they change. A setting that is None goes."""

    wanted: WantedTopic
    real: RealTopic | None
    creates: bool = False
    partitions: int | None = None
    replicas: int | None = None
    config: Mapping[str, str | None] = field(default_factory=dict)
    refusals: Sequence[str] = ()

    def changes(self) -> Iterator[str]:
        """A line for each change."""
        if self.creates:
            yield "create the topic"
        for name, value in self.config.items():
            yield f"remove {name}" if value is None else f"set {name}={value}"
        if self.partitions is not None:
            yield f"grow to {self.partitions} partitions"
        if self.replicas is not None:
            yield f"change to {self.replicas} replicas"


def plan_topic(wanted: WantedTopic, real: RealTopic | None) -> TopicPlan:
    """`real` is None if the topic does not exist."""
    if reason := reason_undeclarable(wanted):
        return TopicPlan(wanted, real, refusals=[reason])
    if real is None:
        return TopicPlan(wanted, real, creates=True)
    config: dict[str, str | None] = dict.fromkeys(sorted(real.config.keys() - wanted.config.keys() - THROTTLES))
    config |= {name: text for name, text in wanted.config.items() if not _is_same(name, text, real.config.get(name))}
    refusals, count, factors = [], len(real.replicas), set(map(len, real.replicas))
    partitions = None if wanted.partitions == count else wanted.partitions
    if partitions is not None and partitions < count:
        refusals.append(f"the topic has {count} partitions, and cannot shrink to {partitions}")
        partitions = None
    replicas = None if factors == {wanted.replicas} else wanted.replicas
    declared = wanted.config.get("min.insync.replicas", "")
    least = int(declared) if declared.isdecimal() and len(declared) < 10 else real.min_insync_replicas
    if replicas is not None and replicas < min(*factors, least):
        refusals.append(f"the topic cannot have fewer replicas than min.insync.replicas={least}")
        replicas = None
    return TopicPlan(wanted, real, False, partitions, replicas, config, refusals)


def plan_found(wanted: WantedTopic, found: RealTopic | BrokerError | None) -> TopicPlan:
    """The plan for the cluster's response about a topic."""
    if not isinstance(found, BrokerError):
        return plan_topic(wanted, found)
    if found.code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        return plan_topic(wanted, None)
    return TopicPlan(wanted, None, refusals=[str(found)])


def reason_undeclarable(wanted: WantedTopic) -> str | None:
    """Among the reasons is all that would not fit into a request, and so would fail the other topics of its batch."""
    if wanted.name in INTERNAL_TOPICS or wanted.name == CLUSTER_METADATA_TOPIC:
        return f"the topic {wanted.name} belongs to the cluster itself"
    for what, number, bits in ("partitions", wanted.partitions, 31), ("replicas", wanted.replicas, 15):
        if number is not None and not 0 < number < 1 << bits:
            return f"a topic cannot have {number} {what}"
    if any(len(text.encode()) > _LONGEST_TEXT for setting in wanted.config.items() for text in setting):
        return f"a setting is longer than {_LONGEST_TEXT} bytes"
    return reason_invalid(wanted.name)


def _is_same(name: str, wanted: str, real: str | None) -> bool:
    """Brokers respell values, such as `1` as `1.0`."""
    if wanted == real or real is None or (setting := topic_configs().get(name)) is None:
        return wanted == real
    try:
        return setting.parse(wanted) == setting.parse(real)
    except WireError:
        return False
