"""Patterns in a group's subscriptions: which topics they match, and when to match them again.

A new pattern is matched against all topic names (see `patterns`) during the heartbeat that brings it, so the member
gets its partitions at once. (Apache Kafka matches it later, and the member waits for its second heartbeat.) The group's
patterns are matched again every 10 minutes. If there are new topics, this happens earlier, but at most every 10
seconds. The matches are stored with the version of the metadata, so that a new coordinator can go on from there.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from barnabas.metadata.image import MetadataImage
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.groups.consumer.context import ConsumerContext
from barnabas.replicated.groups.consumer.group import ConsumerGroup, add
from barnabas.replicated.groups.consumer.member import ConsumerMember
from barnabas.replicated.groups.consumer.records import pattern_record, pattern_tombstone
from barnabas.replicated.groups.consumer.subscription import ResolvedPattern
from barnabas.replicated.groups.draft import Draft
from barnabas.replicated.patterns import Pattern, PatternError

_LEAST_INTERVAL_MS: Final = 10_000
_REFRESH_INTERVAL_MS: Final = 600_000

Patterns = Mapping[str, ResolvedPattern]


def patterns_after(
    context: ConsumerContext, group: ConsumerGroup, member: ConsumerMember, updated: ConsumerMember, draft: Draft
) -> Patterns:
    """The matches of the group's patterns after `member` has become `updated`. Returns the same object if no pattern
    was looked up.

    Raises `WireError` INVALID_REGULAR_EXPRESSION.
    """
    wanted = group.pattern_subscribers
    if member.topic_regex != updated.topic_regex:
        wanted = wanted.copy()
        for text, step in ((member.topic_regex, -1), (updated.topic_regex, 1)):
            if text:
                add(wanted, (text,), step)
        _check(group, updated)
    due = _due(context, group.patterns, wanted, draft.now_ms)
    if not due and len(wanted) == len(group.patterns):
        return group.patterns
    patterns = {text: known for text, known in group.patterns.items() if text in wanted}
    for text in due:
        patterns[text] = ResolvedPattern(
            frozenset(filter(draft.may_see, _matching(text, context.image()))), context.image().offset, draft.now_ms
        )
        draft.records.append(pattern_record(group.id, text, patterns[text]))
    draft.records += [pattern_tombstone(group.id, text) for text in group.patterns if text not in wanted]
    return patterns


def _check(group: ConsumerGroup, updated: ConsumerMember) -> None:
    text = updated.topic_regex
    if text and not group.pattern_subscribers[text]:
        try:
            Pattern(text)
        except PatternError as error:
            reason = f"SubscribedTopicRegex `{text}` is not a valid regular expression: {error}."
            raise WireError(ErrorCode.INVALID_REGULAR_EXPRESSION, reason) from None


def _due(context: ConsumerContext, known: Patterns, wanted: Counter[str], now_ms: int) -> Iterable[str]:
    """The patterns to look up: the new ones, or all if it is time again."""
    if not wanted:
        return ()
    looked_up_ms = min((pattern.timestamp_ms for pattern in known.values()), default=now_ms)
    outdated = any(pattern.version < context.topics_version for pattern in known.values())
    age_ms = now_ms - looked_up_ms  # negative if the clock of the coordinator that looked them up was wrong
    if not 0 <= age_ms <= _REFRESH_INTERVAL_MS or (outdated and age_ms > _LEAST_INTERVAL_MS):
        return list(wanted)
    return [text for text in wanted if text not in known]


def _matching(text: str, image: MetadataImage) -> frozenset[str]:
    """The topics that match. An unreadable pattern was accepted by another coordinator, and matches none."""
    try:
        pattern = Pattern(text)
    except PatternError:
        return frozenset()
    return frozenset(name for name in image.topics.ids if pattern.matches(name))


def mean_the_same(some: Patterns, others: Patterns) -> bool:
    """Whether both have the same patterns with the same topics."""
    return some is others or (
        some.keys() == others.keys() and all(some[text].topics == others[text].topics for text in some)
    )
