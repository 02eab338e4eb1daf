"""Reads a dead-letter topic, and groups its records by cause."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.arguments.rules import flag, optional, text
from barnabas.client.consumer import Consumer
from barnabas.client.dead_letters.headers import Failure, read_failure
from barnabas.client.errors import BrokerError, ClientError, TimedOut
from barnabas.client.positions import ConsumerRecord
from barnabas.operations.dead_letters.progress import UNKNOWN_CAUSE, Choice, Replayed, progress_group
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition

_RECORDS_AT_ONCE: Final = 500


@dataclass(frozen=True, slots=True)
class DeadLetterCause:
    """The dead letters that have one cause, and come from one topic and group.

    `cause` is the exception's class, a share group's reason, or "unknown". `source` is None if no header names the
    topic. `first` and `last` are times of failures, in ms. `message` and `stack_trace` are those of the last failure.
    """

    cause: str
    source: str | None
    group: str | None
    count: int
    first: int
    last: int
    message: str | None
    stack_trace: str | None


@dataclass(frozen=True, slots=True)
class DeadLetterSurvey:
    """The chosen dead letters of a topic, by cause, the most frequent first.

    `spans` has the offsets that were read in each partition. Later dead letters are not part of the survey.
    `pointed_at` has the sources of share groups' dead letters, from which a replay reads the original records.
    """

    topic: str
    cause: str | None
    source: str | None
    with_replayed: bool
    spans: Mapping[int, range]
    causes: tuple[DeadLetterCause, ...]
    pointed_at: frozenset[str] = frozenset()

    @property
    def count(self) -> int:
        """The number of chosen dead letters."""
        return sum(each.count for each in self.causes)


async def count_if_allowed(admin: Admin, topic: str) -> int | None:
    """The dead letters that were not replayed. None for a user who may not read them, as the doctor need not."""
    try:
        return (await survey_dead_letters(admin, topic)).count
    except BrokerError as error:
        if error.code not in (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.GROUP_AUTHORIZATION_FAILED):
            raise
        return None


async def survey_dead_letters(
    admin: Admin, topic: str, *, cause: str | None = None, source: str | None = None, with_replayed: bool = False
) -> DeadLetterSurvey:
    """Group the dead letters in `topic` by cause. Nothing is changed.

    `cause` and `source` choose those with this cause, and from this topic. Those that were replayed are left out,
    unless you ask `with_replayed`.
    """
    topic, with_replayed = text(topic, "topic"), flag(with_replayed, "with_replayed")
    choice = Choice(optional(text)(cause, "cause"), optional(text)(source, "source"))
    described = (await admin.describe_topics([topic]))[topic]
    if isinstance(described, ClientError):
        raise described
    replayed = {} if with_replayed else await replayed_so_far(admin, topic)
    tally = Tally()
    async with reader(admin) as consumer:
        partitions = [(topic, number) for number in sorted(described.partitions)]
        starts = await consumer.offsets(dict.fromkeys(partitions, "earliest"))
        ends = await consumer.offsets(dict.fromkeys(partitions, "latest"))
        spans: dict[int, range] = {}
        for tp in partitions:
            done = replayed.get(tp[1], Replayed())
            span = spans[tp[1]] = range(max(starts[tp], done.start), ends[tp])
            await consumer.assign({tp: span.start}, stop_at_end=True)
            while records := await next_records(consumer, tp, span):
                for record, failure in chosen(records, choice, done):
                    tally.add(record.timestamp, failure)
    return tally.survey(topic, choice, spans, with_replayed=with_replayed)


class Tally:
    """Counts dead letters by cause, source and group."""

    def __init__(self) -> None:
        self._found: Final[dict[tuple[str, str | None, str | None], DeadLetterCause]] = {}
        self._pointed_at: Final[set[str]] = set()

    def __len__(self) -> int:
        return len(self._found)

    def add(self, at: int, failure: Failure) -> None:
        key = (failure.cause or UNKNOWN_CAUSE, failure.topic, failure.group)
        self._found[key] = _with(self._found.get(key), at, failure)
        if failure.is_of_share_group and failure.topic is not None:
            self._pointed_at.add(failure.topic)

    def survey(
        self, topic: str, choice: Choice, spans: Mapping[int, range], *, with_replayed: bool
    ) -> DeadLetterSurvey:
        causes = tuple(sorted(self._found.values(), key=lambda each: (-each.count, each.cause)))
        pointed_at = frozenset(self._pointed_at)
        return DeadLetterSurvey(topic, choice.cause, choice.source, with_replayed, spans, causes, pointed_at)


def _with(known: DeadLetterCause | None, at: int, failure: Failure) -> DeadLetterCause:
    newest = failure if known is None or at >= known.last else known
    count, first, last = (1, at, at) if known is None else (known.count + 1, min(known.first, at), max(known.last, at))
    cause = failure.cause or UNKNOWN_CAUSE
    return DeadLetterCause(cause, failure.topic, failure.group, count, first, last, newest.message, newest.stack_trace)


def chosen(records: list[ConsumerRecord], choice: Choice, done: Replayed) -> list[tuple[ConsumerRecord, Failure]]:
    """The records of this choice that are still to be replayed, each with what its headers say."""
    letters = ((record, read_failure(record.headers)) for record in records)
    return [(each, why) for each, why in letters if choice.covers(why) and not done.covers(each.offset, why)]


async def replayed_so_far(admin: Admin, topic: str) -> dict[int, Replayed]:
    """The progress of earlier replays in each partition that has any."""
    group = progress_group(topic)
    committed = await admin.group_offsets(group)
    return {number: Replayed.of(at, group) for (name, number), at in committed.items() if name == topic}


@asynccontextmanager
async def reader(admin: Admin, group: str | None = None) -> AsyncIterator[Consumer]:
    """A consumer on the admin's connections. It skips aborted records, and what retention deletes meanwhile."""
    async with Consumer(
        admin.cluster,
        group=group,
        enable_auto_commit=False,
        auto_offset_reset="earliest",
        fetch_max_wait=0,
    ) as consumer:
        yield consumer


async def next_records(consumer: Consumer, tp: TopicPartition, span: range) -> list[ConsumerRecord]:
    """The assigned partition's next records within this span. Empty at its end. TimedOut if the leader sends none."""
    timeout_seconds = consumer.cluster.request_timeout
    with trio.move_on_after(timeout_seconds):
        records = await consumer.next_batch(_RECORDS_AT_ONCE) or []
        return [record for record in records if record.offset < span.stop]
    raise TimedOut(f"{tp[0]}-{tp[1]}: no records came within {timeout_seconds:g} s")
