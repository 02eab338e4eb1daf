"""A work queue that drops no job: a topic, its dead-letter topic, and the settings of a share group."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, TypeVar

from barnabas.client.admin.configs import alter_configs, describe_configs
from barnabas.client.admin.topics import create_topics
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import Cluster
from barnabas.client.config_kinds import GROUP, TOPIC
from barnabas.client.errors import BrokerError
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResponse

T = TypeVar("T")

DEAD_LETTER_TOPIC: Final = "errors.deadletterqueue.topic.name"
COPIES_RECORD: Final = "errors.deadletterqueue.copy.record.enable"
TAKES_DEAD_LETTERS: Final = {"errors.deadletterqueue.group.enable": "true"}
_MAX_BYTES: Final = "max.message.bytes"
_FOR_HEADERS: Final = 64 * 1024
_SET_ON_GROUP: Final = 8


def dead_letter_topic(queue: str) -> str:
    """Brokers write dead letters only to topics with this prefix."""
    return f"dlq.{queue}"


def dead_letter_configs(queue_configs: Mapping[str, object]) -> dict[str, str]:
    """The settings of the dead-letter topic. It takes the queue's largest job, with the headers of a failure."""
    size = str(queue_configs.get(_MAX_BYTES, "")).strip()
    if not size.isdecimal():
        return dict(TAKES_DEAD_LETTERS)
    return {**TAKES_DEAD_LETTERS, _MAX_BYTES: str(min(int(size) + _FOR_HEADERS, 0x7FFFFFFF))}


def group_configs(queue: str) -> dict[str, str]:
    """The settings of a queue's group."""
    return {
        "share.auto.offset.reset": "earliest",
        "share.isolation.level": "read_committed",
        DEAD_LETTER_TOPIC: dead_letter_topic(queue),
        COPIES_RECORD: "true",
    }


async def missing_configs(cluster: Cluster, queues: Mapping[str, str]) -> dict[str, dict[str, str] | BrokerError]:
    """For each group, those of its queue's settings that nobody has set."""
    missing: dict[str, dict[str, str] | BrokerError] = {}
    for group, found in (await describe_configs(cluster, GROUP, queues)).items():
        if isinstance(found, BrokerError):
            missing[group] = found
        else:
            own = {each.name for each in found if each.source == "group"}
            missing[group] = {name: value for name, value in group_configs(queues[group]).items() if name not in own}
    return missing


async def create_queue(cluster: Cluster, topic: NewTopic, group: str, timeout_ms: int) -> bool:
    """See `Admin.create_queue`. The topic comes last, so that no worker finds it before the group's settings."""
    is_new = await _create(cluster, topic, timeout_ms, validate_only=True)
    missing = _only(await missing_configs(cluster, {group: topic.name}))
    letters = NewTopic(dead_letter_topic(topic.name), 1, topic.replication_factor, dead_letter_configs(topic.configs))
    await _provide(cluster, letters, timeout_ms)
    if missing:
        _only(await alter_configs(cluster, GROUP, {group: missing}))
    is_new = is_new and await _create(cluster, topic, timeout_ms)
    backoff = cluster.backoff(f"queue {topic.name}")
    while (behind := await _broker_without(cluster, topic.name, group)) is not None:
        await backoff.wait(f"broker {behind} does not know it yet")
    return is_new


async def add_dead_letter_topic(cluster: Cluster, group: str, topics: Sequence[str]) -> dict[str, str]:
    """Give a group that reads these topics the topic `dlq.GROUP`. Returns the group's new settings."""
    found = (await describe_configs(cluster, TOPIC, topics, [_MAX_BYTES])).values()
    sizes = [int(each.value) for one in found if not isinstance(one, BrokerError) for each in one if each.value]
    letters = NewTopic(dead_letter_topic(group), 1, -1, dead_letter_configs({_MAX_BYTES: max(sizes, default="")}))
    await _provide(cluster, letters, round(cluster.request_timeout * 1000))
    missing = _only(await missing_configs(cluster, {group: group}))
    settings = {DEAD_LETTER_TOPIC: letters.name} | ({COPIES_RECORD: "true"} if COPIES_RECORD in missing else {})
    _only(await alter_configs(cluster, GROUP, {group: settings}))
    return settings


async def _create(cluster: Cluster, new: NewTopic, timeout_ms: int, *, validate_only: bool = False) -> bool:
    result = (await create_topics(cluster, [new], timeout_ms, validate_only=validate_only))[new.name]
    if isinstance(result, BrokerError) and result.code != ErrorCode.TOPIC_ALREADY_EXISTS:
        raise result
    return not isinstance(result, BrokerError)


async def _provide(cluster: Cluster, letters: NewTopic, timeout_ms: int) -> None:
    if not await _create(cluster, letters, timeout_ms):
        _only(await alter_configs(cluster, TOPIC, {letters.name: TAKES_DEAD_LETTERS}))


async def _broker_without(cluster: Cluster, topic: str, group: str) -> int | None:
    """A live broker that does not know the queue yet. It would start the group without the queue's settings."""
    resource, wanted = DescribeConfigsRequest.DescribeConfigsResource, group_configs(topic)
    request = DescribeConfigsRequest(
        resources=[
            resource(resource_type=GROUP, resource_name=group, configuration_keys=list(wanted)),
            resource(resource_type=TOPIC, resource_name=topic, configuration_keys=list(TAKES_DEAD_LETTERS)),
        ]
    )
    for broker in sorted((await cluster.refresh()).nodes):
        try:
            results = (await cluster.ask(request, DescribeConfigsResponse, broker=broker)).results
        except BrokerError as error:
            if error.code != ErrorCode.BROKER_NOT_AVAILABLE:
                raise
            return broker
        known = {each.name for result in results for each in result.configs if each.config_source == _SET_ON_GROUP}
        if wanted.keys() - known or any(each.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION for each in results):
            return broker
    return None


def _only(results: Mapping[str, T | BrokerError]) -> T:
    [result] = results.values()
    if isinstance(result, BrokerError):
        raise result
    return result
