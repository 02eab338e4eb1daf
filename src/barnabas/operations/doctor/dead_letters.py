"""Finds share groups whose dead letters wait, or would have to."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from shlex import quote
from typing import Final

from barnabas.operations.doctor.finding import Examination, Finding, Severity

_NAME: Final = "errors.deadletterqueue.topic.name"
_PREFIX: Final = "errors.deadletterqueue.topic.name.prefix"
_CREATION: Final = "errors.deadletterqueue.auto.create.topics.enable"
_OPT_IN: Final = "errors.deadletterqueue.group.enable"

_Settings = Mapping[str, str | None]


def check(seen: Examination) -> Iterator[Finding]:
    """One finding for each such group. Any broker may have to write a group's dead letters."""
    for group, settings in seen.share_group_configs.items():
        if not (topic := settings.get(_NAME)):
            continue
        obstacles = (_obstacle(seen, group, topic, broker) for broker in seen.broker_configs.values())
        if (found := next(filter(None, obstacles), None) or _reported(seen, group)) is not None:
            problem, advice = found
            yield Finding(
                Severity.ERROR,
                "lost-dead-letters",
                f"group {group}",
                f"its dead-letter topic {topic} {problem}",
                "failed records wait for their dead letters, and soon block their partitions; Apache Kafka drops them",
                advice,
            )


def _reported(seen: Examination, group: str) -> tuple[str, str] | None:
    """What a leader has met when it tried."""
    progress = seen.snapshot.share_groups.get(group)
    if progress is None or progress.letter_obstacle is None:
        return None
    advice = f"barnabas config alter group {quote(group)} --set {_NAME}=TOPIC"
    return f"gets no dead letters: {progress.letter_obstacle}", f"remove that cause, or name another topic: {advice}"


def _obstacle(seen: Examination, group: str, topic: str, broker: _Settings) -> tuple[str, str] | None:
    """What keeps this broker from writing to the topic, and what to do about it."""
    prefix = broker.get(_PREFIX) or ""
    if not topic.startswith(prefix):
        return (
            f"does not begin with {prefix}",
            f"barnabas config alter group {quote(group)} --set {_NAME}={prefix}{topic}",
        )
    if all(each.name != topic for each in seen.snapshot.topics):
        if not _is_true(broker, _CREATION):
            return "does not exist", f"barnabas topic create {topic} --config {_OPT_IN}=true"
    elif topic in seen.topic_configs and not _is_true(seen.topic_configs[topic], _OPT_IN):
        return f"does not have {_OPT_IN}=true", f"barnabas config alter topic {topic} --set {_OPT_IN}=true"
    return None


def _is_true(settings: _Settings, name: str) -> bool:
    return (settings.get(name) or "").strip().lower() == "true"
