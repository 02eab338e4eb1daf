"""Finds the dead letters of queues that nobody has replayed or trimmed, and queues that nobody serves."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Final

import trio

from barnabas.client.admin import GROUP, Admin
from barnabas.client.admin.queues import DEAD_LETTER_TOPIC, TAKES_DEAD_LETTERS, dead_letter_topic
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.positions import OffsetAndMetadata
from barnabas.operations.dead_letters.progress import Replayed, progress_group
from barnabas.operations.dead_letters.survey import count_if_allowed
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.errors import OperationError
from barnabas.operations.snapshot import offsets_of
from barnabas.operations.wording import counted, listed
from barnabas.protocol.types import TopicPartition

_TIMEOUT_SECONDS: Final = 20.0
_UNSERVED_SECONDS: Final = 3600
"""Longer than a deployment takes, or the start of workers that were scaled to zero."""

_Offsets = Mapping[TopicPartition, int | None]


async def with_queues(admin: Admin, seen: Examination, *, reads: bool) -> Examination:
    """Asks nothing of a cluster without dead-letter topics. The queues on a mirror are served at its source."""
    copies = {topic.name for link in seen.mirrors for topic in link.copies}
    topics = [name for name, settings in seen.topic_configs.items() if _takes_letters(settings)]
    letters: dict[str, int] = {}
    unserved: dict[str, tuple[str, ...]] = {}
    failures = list(seen.failures)
    try:
        with trio.fail_after(_TIMEOUT_SECONDS):
            for topic in topics:
                if topic not in copies and (count := await _count_letters(admin, seen, topic, reads=reads)):
                    letters[topic] = count
            for group, starts in (await _without_workers(admin, seen, topics)).items():
                if waiting := await _with_old_jobs(admin, seen, starts, failures) - copies:
                    unserved[group] = tuple(sorted(waiting))
    except (ClientError, OperationError, trio.TooSlowError) as error:
        failures.append(f"queues: {str(error) or f'no response in {_TIMEOUT_SECONDS:g} s'}")
    return replace(seen, dead_letters=letters, unserved=unserved, failures=tuple(failures))


def _takes_letters(settings: Mapping[str, str | None]) -> bool:
    return all((settings.get(name) or "").strip().lower() == value for name, value in TAKES_DEAD_LETTERS.items())


def _partitions(seen: Examination, topic: str) -> list[TopicPartition]:
    """Those that have records."""
    now = seen.snapshot
    every = ((topic, number) for number in now.numbers.get(topic, ()))
    return [tp for tp in every if tp in now.starts and now.ends.get(tp, 0) > now.starts[tp]]


async def _count_letters(admin: Admin, seen: Examination, topic: str, *, reads: bool) -> int:
    """The letters after the last replay. Only reading shows which earlier ones a replay of one cause has left out."""
    now, group = seen.snapshot, progress_group(topic)
    if not (partitions := _partitions(seen, topic)):
        return 0
    committed = await admin.group_offsets(group) if group in now.committed else {}
    count, is_exact = 0, True
    for tp in partitions:
        done = Replayed.of(committed.get(tp, OffsetAndMetadata(0)), group)
        last = max(now.starts[tp], *done.ends.values())
        count += max(0, now.ends[tp] - last)
        is_exact &= last == max(now.starts[tp], done.start)
        is_exact &= now.ends[tp] - last != 1  # that may be the marker with which a restore ends each log
    read = None if is_exact or not reads else await count_if_allowed(admin, topic)
    return count if read is None else read


async def _without_workers(admin: Admin, seen: Examination, letter_topics: list[str]) -> dict[str, _Offsets]:
    """The start offsets of each queue that has no members. A queue's group exists only once a worker has joined it."""
    groups, prefix = seen.snapshot.share_groups, dead_letter_topic("")
    named = {group: settings.get(DEAD_LETTER_TOPIC) for group, settings in seen.share_group_configs.items()}
    found: dict[str, _Offsets] = {
        group: groups[group].start_offsets for group, topic in named.items() if topic and not groups[group].has_members
    }
    if seen.failures:  # the group may be one that could not be asked
        return found
    unused = {each.removeprefix(prefix) for each in letter_topics if each not in named.values()}
    filled = {name: partitions for name in unused - groups.keys() if (partitions := _partitions(seen, name))}
    for name, settings in (await admin.describe_configs(GROUP, filled) if filled else {}).items():
        if isinstance(settings, BrokerError):
            raise settings
        if any(each.name == DEAD_LETTER_TOPIC and each.value for each in settings):
            found[name] = dict.fromkeys(filled[name])
    return found


async def _with_old_jobs(admin: Admin, seen: Examination, starts: _Offsets, failures: list[str]) -> set[str]:
    now = seen.snapshot
    first = {tp: max(at or 0, now.starts[tp]) for tp, at in starts.items() if tp in now.starts}
    behind = [tp for tp, at in first.items() if at < now.ends.get(tp, 0)]
    limit_ms = round((time.time() - _UNSERVED_SECONDS) * 1000)
    recent = await offsets_of(admin, behind, limit_ms, failures) if behind else {}
    return {tp[0] for tp, at in recent.items() if at < 0 or at > first[tp]}


def check(seen: Examination) -> Iterator[Finding]:
    """One finding for each such dead-letter topic, and for each such group."""
    for topic, count in sorted(seen.dead_letters.items()):
        yield Finding(
            Severity.NOTE,  # scripts wait for the exit status between two restarts, and a failed job must not stop them
            "dead-letters",
            f"topic {topic}",
            f"has {counted(count, 'dead letter')} to replay",
            "a queue has given up these jobs, and nothing runs them again",
            f"see why with `barnabas dead-letters show {topic}`; then run them again with `barnabas dead-letters "
            f"replay {topic}`, or delete them with `barnabas topic trim {topic} --to-latest`",
        )
    for group, topics in sorted(seen.unserved.items()):
        yield Finding(
            Severity.WARNING,
            "unserved-queue",
            f"share group {group}",
            f"has no workers, and jobs in {listed(topics)} have waited for over an hour",
            "the queue only grows: it fills the disks, or a retention that you have set deletes jobs before they run",
            f"start its workers; if nobody needs these records, run `barnabas topic trim {topics[0]} --to-latest`",
        )
