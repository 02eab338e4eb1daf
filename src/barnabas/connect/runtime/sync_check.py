"""Checks whether a sink has got all events of each captured topic, and asks the source for a snapshot if not.

`changes/progress.py` has the rules. This reads the offsets that they need.
"""

from __future__ import annotations

import time
import uuid
import zlib
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from math import inf
from typing import Any, Final, Protocol, runtime_checkable

import msgspec
import trio
from msgspec.structs import replace

from barnabas.backoff import ExponentialBackoff
from barnabas.client.columns import Columns
from barnabas.client.consumer.consumer import Consumer
from barnabas.client.errors import ClientError
from barnabas.client.offsets import OffsetSpec
from barnabas.client.positions import OffsetAndMetadata
from barnabas.connect.api import ConnectError, RetriableError, TopicPartition
from barnabas.connect.api.signals import MISSED_EVENTS, MissedEvents
from barnabas.connect.api.tables import Doubt, Facts, TableState
from barnabas.connect.changes.headers import COPY, ROW, LatestSnapshot, snapshot_command
from barnabas.connect.changes.progress import Progress, TopicProgress
from barnabas.connect.data import DataError
from barnabas.connect.runtime.attempt import Attempt, CaptureSource
from barnabas.connect.runtime.compaction import compacted

_STRAGGLERS: Final = 20.0
"""Seconds for which a source may still be writing a snapshot's rows to other partitions, after its last row."""
_FIRST_PAUSE: Final = 5.0
_LONGEST_PAUSE: Final = 600.0
"""Between two requests for the same snapshot. A source that is not running misses one."""
_POLL_SECONDS: Final = 30.0
_TIMEOUT: Final = 5.0
_SOURCE_TIMEOUT: Final = 30.0
_TABLES_A_SIGNAL: Final = 100
_MAX_TABLES: Final = 20
_COPYING: Final = TableState("copying", "the sink is applying a snapshot")
_REASONS: Final = {
    "": "the sink has not got a whole snapshot",
    "gap": "the topic's retention has removed events before the sink read them",
    "short": "the topic lacks rows of the last snapshot",
    "compaction": "compaction has removed events that the sink needed, before it read them",
    "skip": "the sink has skipped a bad event of this table. Mend the cause first",
}


@runtime_checkable
class AppliesChanges(Protocol):
    @property
    def applies_changes(self) -> bool:
        """False if its settings make it append events."""
        ...

    @property
    def ignores_tombstones(self) -> bool:
        """True if only a delete event can remove a row."""
        ...

    def learn(self, topic: str, state: TableState | None, whole: Sequence[LatestSnapshot]) -> None:
        """The topic's tables are in no better state than this. The sink has written all of the snapshots `whole`."""

    def tables_of(self, topic: str) -> Collection[str]:
        """Those to which the task has written the topic's events."""
        ...

    def all_tables_of(self, topic: str) -> Collection[str]:
        """With those of earlier tasks. The worker calls it in its own thread."""
        ...

    def restore_of(self, topic: str) -> str:
        """A mark of the last time that its tables lacked what the sink had written. Empty if they never have."""
        ...

    def expect(self, offsets: Mapping[TopicPartition, int]) -> None:
        """The group's offsets of the partitions that are being opened. The target must have all before them."""

    def reopen(self, topic: str, tables: Collection[str]) -> object:
        """An earlier task has written to these. It may be a coroutine function."""


class _Topic:
    """What one task knows about a topic. It is in memory, and is dropped with the task's last partition of it."""

    def __init__(self) -> None:
        self.own: Final[dict[TopicPartition, Progress]] = {}
        """The partitions of this task. They may be ahead of the group's commits, and they win over `others`."""
        self.others: dict[TopicPartition, Progress] = {}
        """Each partition's last commit, as this task has last read it."""
        self.is_captured = False
        """Whether a change source writes to it, as a header, a commit or the worker has shown."""
        self.may_be_captured = True
        """Until it has shown an event without the header, or no source is known to write to it."""
        self.sources: dict[str, bool] | None = None
        """The source connectors on this Connect cluster, and whether the task may signal each. None until polled."""
        self.gone: set[str] = set()
        """The tables that those no longer capture, or the topic itself if they have none for it."""
        self.poll_at = -inf
        """When the task may next read which tables those capture."""
        self.ends: tuple[object, dict[TopicPartition, int], float] | None = None
        """The snapshots that were known, the topic's end offsets after that, and when they were read."""
        self.judged: object = None
        """The snapshots about which the sink has heard all that it will."""
        self.ask_at, self.backoff = -inf, ExponentialBackoff(_FIRST_PAUSE, _LONGEST_PAUSE)
        """When the task may next ask for a snapshot, and the pause after that."""
        self.shown: TableState | None = None
        """The state that the sink was last told. None stands for in sync."""

    @property
    def progress(self) -> TopicProgress:
        return TopicProgress([*(self.others | self.own).values()], self.gone)

    @property
    def doubted(self) -> list[TopicPartition]:
        return [partition for partition, it in self.own.items() if it.is_doubted]

    def hear(self, name: str, sources: Mapping[str, CaptureSource], seen: Sequence[LatestSnapshot]) -> None:
        """`seen` are the headers that the partitions have shown."""
        self.sources = {each: source.may_signal for each, source in sources.items()}
        self.is_captured, self.may_be_captured = self.is_captured or bool(sources), False
        lists = {each: it.tables for each, it in sources.items() if it.tables is not None}
        named = {latest.table for latest in seen}
        wanted = [
            it.latest for tables in lists.values() for it in tables if it.topic == name or it.latest.table in named
        ]
        self.own.update({partition: it.expecting(wanted) for partition, it in self.own.items() if it.missed})
        have_all_listed = bool(lists) and lists.keys() == sources.keys()
        gone = {it.table for it in seen if it.connector in lists or (have_all_listed and not it.connector)}
        self.gone = gone - {it.table for it in wanted} | ({name} if have_all_listed and not wanted else set())

    def state(self, name: str) -> TableState | None:
        if not self.is_captured or (progress := self.progress).is_in_sync:
            return None
        if progress.is_applying_snapshot:
            return _COPYING
        latest = next((it.latest for it in progress.snapshots if not it.helps), LatestSnapshot(name))
        command = snapshot_command(latest.connector or min(self.sources or [""]), latest.table)
        reason = _REASONS[progress.loss]
        if progress.is_spent and progress.loss != "skip":
            return TableState("waiting", f"{reason}, also after a repair", command)
        if self.sources is not None and not (any(self.sources.values()) and progress.snapshots):
            return TableState("waiting", f"{reason}, and the sink cannot ask the source for a snapshot", command)
        return TableState("out of sync", reason, command)


class SyncCheck:
    """Keeps the `Progress` of a sink task's partitions. Only that task's loop and its consumer call it.

    Tasks do not talk to each other: each reads the others' `Progress` from the group's committed offsets. It judges a
    topic only when those offsets have reached the end offsets that it read after the snapshots' end. So a snapshot
    counts as whole only when every task has written and committed its part.
    """

    def __init__(self, attempt: Attempt, consumer: Consumer) -> None:
        self._attempt: Final = attempt
        self._consumer: Final = consumer
        self._sink: Final[AppliesChanges] = attempt.plugin
        self._topics: Final = defaultdict[str, _Topic](_Topic)
        self._stored: Final[dict[TopicPartition, Progress]] = {}
        """The last committed `Progress` of each own partition. A new verdict is committed also at the same offset."""
        self._trusted: Final[set[TopicPartition]] = set()
        """Their commits have no `Progress` yet."""
        self._requests: Final = defaultdict[str, list[MissedEvents]](list)
        """By source connector, the snapshots to ask for at the end of this step."""
        self._trouble = ""
        """The last error that was logged, so that it is not logged each second."""
        consumer._report_resets(self._record_gap)
        attempt.facts = self.facts

    async def open(self, partitions: Collection[TopicPartition]) -> None:
        """They are still paused. Raises RetriableError."""
        names = {topic for topic, _ in partitions}
        try:
            committed = await self._committed(names)
            fresh = [partition for partition in partitions if partition not in committed]
            point: OffsetSpec = "latest" if self._attempt.plan.consumer.auto_offset_reset == "latest" else "earliest"
            starts = await self._consumer.offsets(dict.fromkeys(fresh, point)) if fresh else {}
        except ClientError as error:
            raise RetriableError(f"the group's offsets cannot be read: {error}") from None
        stored = {partition: Progress.from_metadata(at.metadata) for partition, at in committed.items()}
        trusted = {topic for (topic, _), progress in stored.items() if progress is None}
        begun = {topic for topic, _ in committed}
        for partition in partitions:
            topic = self._topics[partition[0]]
            if (progress := stored.get(partition)) is not None:
                topic.own[partition] = self._stored[partition] = progress
                topic.is_captured = True
            elif partition[0] in trusted:
                at = committed.get(partition)
                topic.own[partition] = Progress(adopted_at=at.offset if at else None, is_late=at is None)
                self._trusted.add(partition)
            else:
                topic.own[partition] = replace(Progress.first(starts[partition], _now()), is_late=partition[0] in begun)
        self._adopt(committed, names)
        self._sink.expect(
            {partition: committed[partition].offset for partition in partitions if partition in committed}
        )
        for name in names:
            if tables := {it for each in self._topics[name].own.values() for it in each.tables}:
                await self._attempt.call(self._sink.reopen, name, sorted(tables))
            await self.show(name)

    def close(self, partitions: Collection[TopicPartition]) -> None:
        for partition in partitions:
            self._stored.pop(partition, None)
            self._trusted.discard(partition)
            if (topic := self._topics.get(partition[0])) and topic.own.pop(partition, None) and not topic.own:
                del self._topics[partition[0]]

    # What the loop tells

    def count(self, columns: Columns[Any, Any]) -> None:
        topic, partition, key = self._topics[columns.topic], (columns.topic, columns.partition), COPY.key
        if (progress := topic.own.get(partition)) is None or columns.offsets[-1] < progress.through:
            return
        first = next(at for at, offset in enumerate(columns.offsets) if offset >= progress.through)
        texts = Counter(value for headers in columns.headers[first:] for name, value in headers if name == key)
        headers: list[tuple[LatestSnapshot, int]] = []
        for text, count in texts.items():
            with suppress(DataError):  # the sink reports it
                headers += [] if (latest := COPY.content(text)).is_message else [(latest, count)]
        if headers and (progress.through or progress.missed == 0):
            progress = progress.after_holes(
                columns.offsets,
                is_bare=lambda at: self._sink.ignores_tombstones and columns.values[at] is None,
                lacks_values=lambda at: _lacks_values(columns.headers[at]),
            )
        topic.own[partition] = progress.after(headers, columns.offsets[-1] + 1)
        topic.is_captured |= bool(headers)
        topic.may_be_captured = False

    def record_skip(self, partition: TopicPartition) -> None:
        if (topic := self._topics.get(partition[0])) and topic.is_captured and partition in topic.own:
            topic.own[partition] = topic.own[partition].after_loss("skip")

    def _record_gap(self, partition: TopicPartition, wanted: int, start: int) -> None:
        """Barnabas 0.5 left its offset before a transaction's marker."""
        is_marker = partition in self._trusted and start == wanted + 1
        if (topic := self._topics.get(partition[0])) and partition in topic.own and not is_marker:
            topic.own[partition] = topic.own[partition].after_gap(_now())
            topic.ends, topic.sources, topic.gone, topic.poll_at = None, None, set(), -inf

    def _record_restores(self) -> None:
        for name, topic in self._topics.items():
            mark = self._sink.restore_of(name)
            if new := {
                at: it.after_restore(mark, _now()) for at, it in topic.own.items() if mark not in ("", it.restore)
            }:
                topic.own.update(new)
                topic.ends, topic.sources, topic.gone, topic.poll_at = None, None, set(), -inf

    @property
    def captured(self) -> list[TopicPartition]:
        """The loop moves their offsets past markers and gaps, because no record does."""
        return [partition for topic in self._topics.values() if topic.is_captured for partition in topic.own]

    def to_commit(self, partition: TopicPartition, offset: int, committed: int | None) -> OffsetAndMetadata | None:
        """None if the group has all of that."""
        topic = self._topics.get(partition[0])
        progress = topic.own.get(partition) if topic and topic.is_captured else None
        if topic and progress and (tables := self._sink.tables_of(partition[0])):
            progress = topic.own[partition] = replace(progress, tables=tuple(sorted(tables)[:_MAX_TABLES]))
        if offset == committed and progress == self._stored.get(partition):
            return None
        return OffsetAndMetadata(offset, "" if progress is None else progress.to_metadata())

    def committed(self, offsets: Mapping[TopicPartition, OffsetAndMetadata]) -> None:
        for partition, at in offsets.items():
            if (progress := Progress.from_metadata(at.metadata)) is not None:
                self._stored[partition] = progress
                self._trusted.discard(partition)

    def facts(self) -> dict[str, Facts]:
        """By the sink's table. A topic stands for the tables that the sink cannot name yet."""
        found: dict[str, Facts] = {}
        for name, topic in self._topics.items():
            heard = [it.latest for each in topic.own.values() for it in each.tallies.values()]
            originals, doubts = {(it.connector, it.table) for it in heard if it.connector}, self._doubts(name, topic)
            doubts |= {Doubt("it has got a snapshot", str(it.number)) for it in heard}
            for table in self._sink.all_tables_of(name) or [name]:
                known = found.get(table) or Facts()
                found[table] = Facts(
                    doubts=tuple(sorted(doubts.union(known.doubts))),
                    topics=tuple(sorted({name, *known.topics})),
                    originals=tuple(sorted(originals.union(known.originals))),
                )
        return found

    def _doubts(self, name: str, topic: _Topic) -> set[Doubt]:
        """Each is the same for all tasks and after each start, because it comes from the topic or from a commit."""
        view, doubts = self._consumer.cluster.view, set[Doubt]()
        if name in view.topics:
            mark = zlib.crc32(view.topic_id(name) + name.encode())
            doubts.add(Doubt("its topic has new partitions", f"{mark:x}/{len(view.topics[name].partitions)}"))
        for (_, number), progress in topic.own.items() if topic.is_captured else ():
            if progress.is_late and progress.through:
                doubts.add(Doubt("its keys have moved to a new partition", f"{name}-{number}"))
            if progress.adopted_at is not None:
                doubts.add(Doubt("the sink's offsets were set", f"{name}-{number}@{progress.adopted_at}"))
        return doubts

    # The check

    async def show(self, name: str, whole: Sequence[LatestSnapshot] = ()) -> None:
        topic = self._topics[name]
        if (state := topic.state(name)) != topic.shown or whole:
            topic.shown = state
            await self._attempt.call(self._sink.learn, name, state, whole)

    async def step(self) -> bool:
        """Call it about once a second. Returns whether a verdict waits for the task's next commit."""
        self._record_restores()
        if not (due := {name: topic for name, topic in self._topics.items() if _is_undecided(topic)}):
            return False
        try:
            await self._settle_doubts(due)
            await self._poll_sources(due)
            with trio.fail_after(_TIMEOUT):
                committed = await self._committed(due)
                self._adopt(committed, due)
                await self._read_ends(due)
                passed = {name for name, topic in due.items() if _has_passed(topic, committed)}
                found = await self._compacted([name for name in passed if _is_short(due[name].progress)])
        except (ClientError, ConnectError, ValueError, trio.TooSlowError) as error:
            self._warn("the sink cannot tell yet whether its tables are in sync", error)
            return False
        for name, topic in due.items():
            whole = self._judge(name, topic, is_compacted=name in found) if name in passed else []
            await self.show(name, whole)
        await self._send_requests()
        is_news = any(
            _verdict(topic.own[it]) != _verdict(self._stored.get(it)) for topic in due.values() for it in topic.own
        )
        return is_news or any(topic.ends and name not in passed for name, topic in due.items())

    def _judge(self, name: str, topic: _Topic, *, is_compacted: bool) -> list[LatestSnapshot]:
        """The group has read the topic to its end. Returns the snapshots that are whole."""
        assert topic.ends is not None
        progress, now = topic.progress, trio.current_time()
        if not (progress.is_in_sync or progress.is_applying_snapshot):
            self._ask(name, topic, progress)
            return []
        whole = [it.latest for it in progress.snapshots if it.is_whole(is_compacted=is_compacted)]
        is_short = len(whole) < len(progress.snapshots)
        if is_short and now < topic.ends[2] + _STRAGGLERS:
            return []
        if progress.is_in_sync or progress.is_repaired(is_compacted=is_compacted):
            topic.own.update({partition: it.in_sync() for partition, it in topic.own.items()})
            topic.judged, topic.sources = topic.ends[0], None
            topic.ask_at = topic.poll_at = -inf
            topic.backoff.reset()
            return [latest for latest in whole if latest.removal]
        newest = max(it.latest.number for it in progress.snapshots)
        topic.own.update({partition: it.after_loss("short", newest) for partition, it in topic.own.items()})
        return []

    def _ask(self, name: str, topic: _Topic, progress: TopicProgress) -> None:
        sources = [source for source, may_ask in (topic.sources or {}).items() if may_ask]
        if progress.is_spent or trio.current_time() < topic.ask_at:
            return
        topic.ask_at = trio.current_time() + topic.backoff.next()
        requests = [
            MissedEvents(it.latest.table, it.latest.origin, it.missed or 0) for it in progress.snapshots if not it.helps
        ]
        for source in sources if requests else ():
            self._requests[source] += requests
            topic.own.update({partition: replace(it, has_asked=bool(it.missed)) for partition, it in topic.own.items()})

    async def _send_requests(self) -> None:
        while self._requests:
            source, requests = self._requests.popitem()
            for first in range(0, len(requests), _TABLES_A_SIGNAL):
                signal = {"id": uuid.uuid4().hex, "type": MISSED_EVENTS, "data": requests[first:][:_TABLES_A_SIGNAL]}
                try:
                    with trio.fail_after(_TIMEOUT):
                        await self._attempt.listener.signal_source(source, msgspec.json.encode(signal).decode())
                except (ClientError, trio.TooSlowError) as error:
                    self._warn("the source cannot be asked for a snapshot yet", error)

    async def _settle_doubts(self, due: Mapping[str, _Topic]) -> None:
        with trio.fail_after(_TIMEOUT):
            found = await self._compacted([name for name, topic in due.items() if topic.doubted])
        for name, topic in due.items():
            for partition in topic.doubted:
                topic.own[partition] = topic.own[partition].without_doubt(is_compacted=name in found)

    async def _poll_sources(self, due: Mapping[str, _Topic]) -> None:
        """Only a source knows the tables of which the sink has no event: quiet ones, empty ones and dropped ones."""
        listener, now, found = self._attempt.listener, trio.current_time(), dict[str, CaptureSource | None]()
        for name, topic in due.items():
            if not topic.progress.missed or now < topic.poll_at:
                continue
            seen = [it.latest for each in (topic.others | topic.own).values() for it in each.tallies.values()]
            names = {latest.connector for latest in seen if latest.connector}.union(listener.sources_of(name))
            for each in names - found.keys():
                with trio.fail_after(_SOURCE_TIMEOUT):
                    found[each] = await listener.source(each)
            topic.hear(name, {each: source for each in names if (source := found[each])}, seen)
            topic.poll_at = now + min(topic.backoff.pause, _POLL_SECONDS)

    async def _committed(self, topics: Collection[str]) -> dict[TopicPartition, OffsetAndMetadata]:
        return await self._consumer.committed(self._partitions_of(topics))

    def _partitions_of(self, topics: Collection[str]) -> list[TopicPartition]:
        known = self._consumer.cluster.view.topics
        every = {(name, number) for name in topics if name in known for number in known[name].partitions}
        return sorted(every.union(partition for partition in self._consumer.assignment if partition[0] in topics))

    def _adopt(self, committed: Mapping[TopicPartition, OffsetAndMetadata], topics: Collection[str]) -> None:
        for name in topics:
            self._topics[name].others = {}
        for partition, at in committed.items():
            topic, progress = self._topics[partition[0]], Progress.from_metadata(at.metadata)
            topic.others[partition] = progress or Progress()
            topic.is_captured |= progress is not None

    async def _read_ends(self, due: Mapping[str, _Topic]) -> None:
        """Any offsets that are read after a snapshot's end has been seen lie beyond its rows."""
        marks = {}
        for name, topic in due.items():
            progress = topic.progress
            if not progress.has_ended and (progress.is_in_sync or progress.is_applying_snapshot):
                topic.ends = None
            elif topic.ends is None or topic.ends[0] != _mark(progress):
                marks[name] = _mark(progress)
        if partitions := self._partitions_of(marks):
            ends = await self._consumer.offsets(dict.fromkeys(partitions, "latest"))
            for name, mark in marks.items():
                own = {partition: end for partition, end in ends.items() if partition[0] == name}
                due[name].ends = mark, own, trio.current_time()

    async def _compacted(self, topics: Collection[str]) -> set[str]:
        return await compacted(self._consumer.cluster, topics)

    def _warn(self, event: str, error: BaseException) -> None:
        if str(error) != self._trouble:
            self._attempt.warn(event, error)
        self._trouble = str(error)


def _now() -> int:
    return time.time_ns() // 1_000_000


def _lacks_values(headers: Sequence[tuple[str, bytes | None]]) -> bool:
    with suppress(DataError):  # the sink reports it
        return any(ROW.content(value).missing for name, value in headers if name == ROW.key)
    return False


def _mark(progress: TopicProgress) -> object:
    return progress.missed, [(it.latest.number, it.latest.phase) for it in progress.snapshots]


def _verdict(progress: Progress | None) -> Progress | None:
    return progress and replace(progress, through=0, tallies={})


def _is_undecided(topic: _Topic) -> bool:
    progress = topic.progress
    if not topic.is_captured:
        return topic.may_be_captured and bool(progress.missed)
    if topic.doubted or any(it.missed is not None for it in topic.own.values()) or not progress.is_in_sync:
        return True
    return any(it.latest.removal for it in progress.snapshots) and topic.judged != _mark(progress)


def _is_short(progress: TopicProgress) -> bool:
    return any(it.read < it.latest.rows for it in progress.snapshots)


def _has_passed(topic: _Topic, committed: Mapping[TopicPartition, OffsetAndMetadata]) -> bool:
    """The offset of Barnabas 0.5 may stand before a marker."""
    if topic.ends is None:
        return False
    reached = {
        partition: at.offset + (not at.metadata) for partition in topic.ends[1] if (at := committed.get(partition))
    }
    return all(reached.get(partition, 0) >= end for partition, end in topic.ends[1].items())
