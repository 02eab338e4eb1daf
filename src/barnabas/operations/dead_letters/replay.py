"""Sends dead letters back to the topics that they came from."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Final

from barnabas.client.admin import Admin
from barnabas.client.arguments.rules import instance_of, optional, text
from barnabas.client.consumer import Consumer
from barnabas.client.dead_letters.headers import Failure, own_headers
from barnabas.client.errors import ClientError
from barnabas.client.positions import ConsumerRecord
from barnabas.client.producer import Producer
from barnabas.client.producer.receipts import Receipt
from barnabas.operations.dead_letters.progress import Choice, Replayed, progress_group
from barnabas.operations.dead_letters.sources import check_sources
from barnabas.operations.dead_letters.survey import DeadLetterSurvey, chosen, next_records, reader, replayed_so_far
from barnabas.operations.errors import NoWayBack, OperationError
from barnabas.protocol.types import TopicPartition
from barnabas.service.own_topics import is_service_topic

_CLOCKS_APART_MS: Final = 1000


@dataclass(frozen=True, slots=True)
class Replay:
    """The result of a replay: how many records were `sent` to each topic.

    A share group's dead letter may only point to its record. `gone` counts those whose record no longer exists, and
    `by_offset` those for which the record at that offset was sent.
    """

    sent: Mapping[str, int]
    gone: int
    by_offset: int = field(default=0, compare=False)


def replay_targets(survey: DeadLetterSurvey, to: str | None = None) -> dict[str, int]:
    """How many records a replay of this survey sends to each topic. Raises OperationError if it cannot begin."""
    survey, to = instance_of(DeadLetterSurvey)(survey, "survey"), optional(text)(to, "to")
    targets = Counter[str]()
    for each in survey.causes:
        target = to or each.source
        if target is None:
            raise NoWayBack(sum(other.count for other in survey.causes if other.source is None))
        if target == survey.topic:
            raise OperationError(f"dead letters cannot be replayed into their own topic, {target}")
        if to is None and (target.startswith(("__", "_schemas")) or is_service_topic(target)):
            raise OperationError(f"dead letters say that they came from {target}, which is an internal topic")
        targets[target] += each.count
    return dict(sorted(targets.items()))


async def replay_dead_letters(
    admin: Admin,
    survey: DeadLetterSurvey,
    *,
    to: str | None = None,
    progress: Callable[[int], None] | None = None,
    send_newer: bool | None = None,
) -> Replay:
    """Send the survey's dead letters to the partitions that they came from, or all to the topic `to`.

    The records lose the headers of their failure. They are recorded as replayed once they are acknowledged, so a replay
    that was interrupted may send some of them twice. Nothing is sent if a topic is missing. `progress` gets the
    number of records that have been sent so far.

    Headers can be forged. Unless the survey names its `source`, the replay raises OperationError for a source that the
    cluster does not confirm.

    If a letter only points to a record that is newer than itself, its offset was probably used again. The replay then
    raises OperationError, unless `send_newer` says whether to send such records.
    """
    partitions: dict[str, int] = {}
    targets = replay_targets(survey, to)
    await check_sources(admin, survey, to)
    for name, described in (await admin.describe_topics(sorted({*targets, *survey.pointed_at}))).items():
        if not isinstance(described, ClientError):
            partitions[name] = len(described.partitions)
        elif name in targets:
            raise described
    replayed, choice = await replayed_so_far(admin, survey.topic), Choice(survey.cause, survey.source)
    async with (
        reader(admin, progress_group(survey.topic)) as letters,
        reader(admin) as sources,
        Producer(admin.cluster, compression="gzip") as producer,
    ):
        sender = _Sender(producer, sources, partitions, to, send_newer)
        for number, span in survey.spans.items():
            tp, done = (survey.topic, number), replayed.get(number, Replayed())
            skipped = Replayed() if survey.with_replayed else done
            await letters.commit({tp: done.to_commit()})  # without the permission, fail before anything is sent
            await letters.assign({tp: span.start}, stop_at_end=True)
            while records := await next_records(letters, tp, span):
                doubtful = await sender.send(chosen(records, choice, skipped))
                end = records[-1].offset + 1 if doubtful is None else doubtful
                await letters.commit({tp: done.after(choice, end).to_commit()})
                if doubtful is not None:
                    raise OperationError(
                        f"the dead letter at offset {doubtful} of {survey.topic}-{number} points to a record that "
                        "is newer than itself, so the one that failed may have been replaced. Those before it are "
                        "replayed. Go on with `barnabas dead-letters replay`, and --skip-newer or --send-newer"
                    )
                if progress is not None:
                    progress(sender.sent.total())
    return Replay(dict(sorted(sender.sent.items())), sender.gone, sender.by_offset)


class _Sender:
    def __init__(
        self,
        producer: Producer,
        sources: Consumer,
        partitions: Mapping[str, int],
        to: str | None,
        send_newer: bool | None,
    ) -> None:
        self.sent: Final = Counter[str]()
        self.gone = self.by_offset = 0
        self._send_newer: Final = send_newer
        self._producer: Final = producer
        self._sources: Final = sources
        self._partitions: Final = partitions
        self._to: Final = to

    async def send(self, letters: list[tuple[ConsumerRecord, Failure]]) -> int | None:
        """Return when all are acknowledged, or those before a doubtful letter. The result is its offset."""
        doubtful = None
        receipts: list[Receipt] = []
        for letter, failure in letters:
            topic = self._to or failure.topic
            if topic is None or topic not in self._partitions:
                raise OperationError(f"{letter.topic} is no longer the topic that was surveyed")
            record = await self._record_of(letter, failure)
            only_points = failure.is_of_share_group and letter.key is None and letter.value is None
            is_newer = only_points and record is not None and record.timestamp > letter.timestamp + _CLOCKS_APART_MS
            if is_newer and self._send_newer is None:
                doubtful = letter.offset
                break
            if record is None or (is_newer and not self._send_newer):
                self.gone += 1
                continue
            self.by_offset += only_points
            origin = self._origin(failure)
            partition = origin[1] if origin is not None and origin[0] == topic else None
            headers = own_headers(record.headers)
            receipts.append(
                await self._producer.send_soon(
                    topic, record.value, key=record.key, headers=headers, partition=partition
                )
            )
        for receipt in receipts:
            self.sent[(await receipt.wait()).topic] += 1
        return doubtful

    def _origin(self, failure: Failure) -> TopicPartition | None:
        """The partition that the record came from, if it still exists."""
        topic, number = failure.topic, failure.partition
        return None if topic is None or number is None or number >= self._partitions.get(topic, 0) else (topic, number)

    async def _record_of(self, letter: ConsumerRecord, failure: Failure) -> ConsumerRecord | None:
        """A share group's dead letter lacks the record's headers, and often its key and value too."""
        if not failure.is_of_share_group:
            return letter
        is_copy = letter.key is not None or letter.value is not None
        if (tp := self._origin(failure)) is not None and failure.offset is not None:
            span = range(failure.offset, failure.offset + 1)
            await self._sources.assign({tp: span.start}, stop_at_end=True)
            for record in await next_records(self._sources, tp, span):
                if record.offset in span and (not is_copy or (record.key, record.value) == (letter.key, letter.value)):
                    return record
        return letter if is_copy else None
