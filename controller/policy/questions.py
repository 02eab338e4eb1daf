"""Describes what metadata records would do to topics and ACLs, as input documents for OPA.

The questions come from the records, not from the request, so every route to a change gets the same question. There is
none for the cluster's internal topics, nor for a change that leaves a topic's description as it is.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Final

import msgspec
from msgspec.structs import replace

from barnabas.controller.partitions.reassignment_steps import planned_factor
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.acls import acl_of
from barnabas.metadata.configs import ConfigsDelta, ConfigsImage
from barnabas.metadata.records import (
    AccessControlEntryRecord,
    ConfigRecord,
    MetadataRecord,
    PartitionChangeRecord,
    PartitionRecord,
    RemoveTopicRecord,
    ResourceType,
    TopicRecord,
)
from barnabas.metadata.replication_defaults import default_factor, default_minimum, follows_replicas
from barnabas.metadata.setting_values import Value
from barnabas.metadata.topic_configs import MIN_INSYNC_REPLICAS, BrokerConfigs, effective_value, topic_configs
from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.metadata.topics import PartitionImage, Topic
from barnabas.protocol.types import TopicIdPartition

Layer = tuple[tuple[str, str], ...]
_EMPTY: Final[Mapping[str, str]] = {}


class TopicState(msgspec.Struct, frozen=True):
    """A topic as the policy sees it. `configs` has every setting, with the defaults resolved."""

    name: str
    partitions: int
    replication_factor: int
    configs: Mapping[str, Value]


class Question(msgspec.Struct, frozen=True, omit_defaults=True):
    """One change, without its principal."""

    operation: str
    topic: TopicState | None = None
    """The topic after the change, or the one that is deleted."""
    previous: TopicState | None = None
    acl: Mapping[str, str] | None = None


def questions(state: ControllerState, records: Sequence[MetadataRecord]) -> Iterator[Question]:
    """The changes that these records would make to the newest image."""
    topics = state.image.topics
    delta = ConfigsDelta(state.image.configs)
    new: dict[bytes, str] = {}
    added: dict[bytes, list[int]] = {}
    moved: dict[TopicIdPartition, PartitionImage] = {}
    for record in records:
        match record:
            case TopicRecord():
                new[record.topic_id] = record.name
            case PartitionRecord():
                added.setdefault(record.topic_id, []).append(len(record.replicas))
            case ConfigRecord():
                delta.replay(record)
            case PartitionChangeRecord():
                key = record.topic_id, record.partition_id
                moved[key] = (moved.get(key) or topics.by_id[key[0]].partitions[key[1]]).merge(record)
            case RemoveTopicRecord() if topics.by_id[record.topic_id].name not in INTERNAL_TOPICS:
                yield Question("delete_topic", _present(state, topics.by_id[record.topic_id]))
            case AccessControlEntryRecord():
                yield Question("create_acl", acl=_acl(record))
    configs = delta.apply()
    for topic_id, name in new.items():
        if name not in INTERNAL_TOPICS:
            factor = added[topic_id][0]
            settings = _of_topic(state, configs, name, factor)
            yield Question("create_topic", TopicState(name, len(added[topic_id]), factor, settings))
    for before, after in (*_altered(state, delta, configs, added), *_resized(state, moved)):
        if before != after and before.name not in INTERNAL_TOPICS:
            yield Question("alter_topic", after, before)


def _altered(
    state: ControllerState, delta: ConfigsDelta, configs: ConfigsImage, added: Mapping[bytes, Sequence[int]]
) -> Iterator[tuple[TopicState, TopicState]]:
    """A new default of the brokers changes every topic that inherits it."""
    topics = state.image.topics
    named = [topics.by_name(name) for kind, name in delta.changed if kind == ResourceType.TOPIC]
    touched = {each.id: each for each in (*named, *map(topics.by_id.get, added)) if each is not None}
    owners = [name for kind, name in delta.changed if kind == ResourceType.BROKER]
    for owner in dict.fromkeys(["", *owners]):
        old, new = _brokers(state, state.image.configs, owner), _brokers(state, configs, owner)
        is_same = resolved(_EMPTY, old) == resolved(_EMPTY, new)
        is_same &= (MIN_INSYNC_REPLICAS in old.default) == (MIN_INSYNC_REPLICAS in new.default)
        for topic in touched.values() if is_same else topics:
            before = _present(state, topic, owner)
            partitions = len(topic) + len(added.get(topic.id, ()))
            settings = _of_topic(state, configs, topic.name, before.replication_factor, owner)
            yield before, replace(before, partitions=partitions, configs=settings)


def _resized(
    state: ControllerState, moved: Mapping[TopicIdPartition, PartitionImage]
) -> Iterator[tuple[TopicState, TopicState]]:
    """The replication factors are those of the partitions that move. Cancelling only returns to what was there."""
    topics = state.image.topics.by_id
    steps = (
        (topic_id, planned_factor(topics[topic_id].partitions[index]), planned_factor(after))
        for (topic_id, index), after in moved.items()
        if not after.cancelled
    )
    for topic_id, old, new in dict.fromkeys(steps):
        if old != new:
            yield _present(state, topics[topic_id], factor=old), _present(state, topics[topic_id], factor=new)


def _present(state: ControllerState, topic: Topic, owner: str = "", factor: int = 0) -> TopicState:
    factor = factor or min(map(planned_factor, topic))
    return TopicState(topic.name, len(topic), factor, _of_topic(state, state.image.configs, topic.name, factor, owner))


def _of_topic(
    state: ControllerState, configs: ConfigsImage, name: str, factor: int, owner: str = ""
) -> dict[str, Value]:
    return _seen(state, configs, configs.of_topic(name), factor, owner)


def _seen(
    state: ControllerState, configs: ConfigsImage, own: Mapping[str, str], factor: int, owner: str = ""
) -> dict[str, Value]:
    settings = resolved(own, _brokers(state, configs, owner))
    if follows_replicas(state.image.features, configs, own):
        settings[MIN_INSYNC_REPLICAS] = default_minimum(factor)
    return settings


def _brokers(state: ControllerState, configs: ConfigsImage, owner: str = "") -> BrokerConfigs:
    """The defaults of one broker, or of all."""
    own = configs.of(ResourceType.BROKER, owner) if owner else _EMPTY
    return BrokerConfigs(own, configs.of_all_brokers(), state.config.static_configs)


def cluster_defaults(state: ControllerState) -> Mapping[str, Value]:
    """The settings that the policy sees for a topic without any of its own."""
    return _seen(state, state.image.configs, _EMPTY, default_factor(state.image.cluster))


def resolved(own: Mapping[str, str], brokers: BrokerConfigs) -> dict[str, Value]:
    """Throttles are left out. They belong to moves of replicas, which must work without OPA."""
    defaults = _defaults(*(tuple(values.items()) for values, _ in brokers.layers()))
    return {**defaults, **{name: topic_configs()[name].parse(own[name]) for name in sorted(own) if name in defaults}}


@lru_cache(maxsize=16)
def _defaults(*layers: Layer) -> Mapping[str, Value]:
    brokers = BrokerConfigs(*map(dict, layers))
    names = (name for name, config in topic_configs().items() if not config.throttled_replicas)
    return {name: effective_value(name, _EMPTY, brokers) for name in names}


def _acl(record: AccessControlEntryRecord) -> dict[str, str]:
    acl = acl_of(record)
    return {
        "principal": acl.principal,
        "host": acl.host,
        "operation": acl.operation.name,
        "permission": acl.permission.name,
        "resource_type": acl.resource.name,
        "resource_name": acl.name,
        "pattern_type": acl.pattern.name,
    }
