"""The commit cycle of the tasks that run in one instance. No I/O.

    processing -> draining -> sealed -> processing ...

    processing  tasks take records. Their outputs wait here, and their writes wait in the stores' caches.
    draining    a commit is due. Tasks take no more records, and their async calls are awaited.
    sealed      the shell writes the `Commit`, and then calls `committed`.

These rules hold:

- Nothing leaves before the commit. So no transaction is open while the user's code runs, however slow that is, and a
  crash seldom leaves one open.
- A commit has the offsets of every task that wrote something, even if they have not moved. The group refuses those
  offsets from an instance that it has removed, and the task's next owner waits for them (KIP-447).
- A store's backend gets a write only after the cluster has committed it.
- Tasks start and stop only while the cycle `is_clean`.

After a commit that has failed, or may have, the shell drops the cycle with its tasks, and prepares them anew.
"""

from __future__ import annotations

from collections.abc import Mapping
from math import inf
from typing import Any, Final

import msgspec

from barnabas.client.positions import OffsetAndMetadata
from barnabas.protocol.types import TopicPartition
from barnabas.streams.assignment.plan import TaskId
from barnabas.streams.errors import RecordError
from barnabas.streams.runtime.portion import Portion
from barnabas.streams.state import CacheBudget, Changes, Store
from barnabas.streams.steps.batch import RawColumns
from barnabas.streams.task.ready import Call, Output
from barnabas.streams.task.task import Task
from barnabas.streams.task.watermark import Need, Watermark

_ENOUGH_BUFFERED: Final = 1000
"""Records of one partition, as Java's `buffered.records.per.partition`."""
_MAX_HELD: Final = 16 * 1024 * 1024
"""Bytes of outputs, after which a commit is due early."""
_LONGEST_OUTPUT: Final = 1000
"""The producer passes over its columns several times, which is a third quicker while they fit the CPU's cache."""
_RECORD_OVERHEAD: Final = 120
"""The bytes that a record takes in Python's lists and objects, besides its key and value."""


class CallEnded(msgspec.Struct, frozen=True):
    """An async call has ended."""

    task: TaskId
    call: int
    result: Any = None
    error: Exception | None = None


class News(msgspec.Struct):
    """What has happened since the last turn."""

    records: list[RawColumns] = []
    progress: dict[TopicPartition, tuple[int | None, int | None]] = {}
    """The consumer's lag and position after these records, where it knows them."""
    ended_calls: list[CallEnded] = []
    wants_commit: bool = False
    ends: dict[TopicPartition, tuple[int, float]] = {}
    """Where inputs ended, and when the brokers were asked."""
    watermarks: dict[TaskId, Watermark] = {}


class Commit(msgspec.Struct):
    """Write the fields in this order, in one transaction."""

    outputs: list[Output]
    changes: dict[TopicPartition, Changes]
    """By the partition of a changelog."""
    offsets: dict[TopicPartition, OffsetAndMetadata]


class Turn(msgspec.Struct):
    """The shell acts on the fields in this order."""

    warnings: list[RecordError] = []
    calls: list[tuple[TaskId, Call]] = []
    """Start them, and report each as `CallEnded`."""
    wanted_ends: set[TopicPartition] = set()
    """Ask where these partitions end, and report that in `News.ends`."""
    needs: dict[str, dict[int, Need]] = {}
    """By sub-topology and partition. Find watermarks for them, and report those in `News.watermarks`."""
    commit: Commit | None = None
    next_at: float = inf
    """When the next turn is due, even without news."""


class Running(msgspec.Struct):
    """A task with its stores, by the partition of each one's changelog."""

    task: Task
    stores: dict[TopicPartition, Store[Any, Any]]
    committed: dict[str, OffsetAndMetadata]
    """By topic."""
    has_written: bool = False


class Cycle:
    """`now` is in seconds since 1970."""

    def __init__(self, commit_interval: float, budget: CacheBudget) -> None:
        self._interval: Final = commit_interval
        self._budget: Final = budget
        self.running: Final[dict[TaskId, Running]] = {}
        self._readers: Final[dict[TopicPartition, Task]] = {}
        self._held = _Held()
        self._sealed: list[tuple[Running, dict[str, OffsetAndMetadata]]] = []
        self._committed_at = -inf
        self.draining_since: float | None = None
        self.is_clean = True
        """Whether all that the tasks have done is committed."""
        self._portion: Final = Portion()
        self._largest_taken = 0
        self._has_paused = False

    def start(self, task_id: TaskId, running: Running) -> None:
        """Run a task whose stores are restored."""
        self.running[task_id] = running
        for topic in running.task.topics:
            self._readers[topic, task_id[1]] = running.task
            running.task.set_end(topic, 0, -inf)

    def stop(self, task_id: TaskId) -> None:
        """Drop a task, and the records that wait for it."""
        for topic in self.running.pop(task_id).task.topics:
            del self._readers[topic, task_id[1]]

    def hungry(self) -> set[TopicPartition]:
        """The partitions whose tasks want more records."""
        return {tp for tp, task in self._readers.items() if task.queued(tp[0]) < _ENOUGH_BUFFERED}

    def turn(self, news: News, now: float) -> Turn:
        """Let each task work for a short time. Raises RecordError if a policy says to stop."""
        self._hear(news)
        self.is_clean, self._largest_taken, was_draining = False, 0, self.draining_since is not None
        turn = Turn()
        if not was_draining:
            self._process(now)
        self._collect(turn)
        if was_draining or news.wants_commit or self._is_due(now):
            flushed = [each.task.flush() for each in self.running.values()]
            self._collect(turn)
            if all(flushed):
                turn.commit, self.draining_since = self._seal(now), None
            elif not was_draining:
                self.draining_since = now
        for (name, partition), each in self.running.items():
            if (need := each.task.governor.need()) is not None:
                turn.needs.setdefault(name, {})[partition] = need
        turn.next_at = self._next_at(now, has_backlog=was_draining or self._largest_taken == self._portion.size)
        return turn

    def took(self, seconds: float, pause: float = 0.0) -> None:
        """The last turn has lasted this long, and began `pause` seconds after the end of the one before."""
        self._portion.adapt(self._largest_taken, seconds, pause)

    def slack(self, now: float) -> float:
        """Seconds for which no result can leave anyway. 0 while records pile up."""
        return max(self._committed_at + self._interval - now, 0) if len(self.hungry()) == len(self._readers) else 0

    @property
    def commits_stores(self) -> bool:
        """Whether `committed` may write to the disk."""
        return any(each.stores for each, _ in self._sealed)

    def committed(self, ends: Mapping[TopicPartition, int], now: float) -> None:
        """The cluster has the commit. `ends` has the offset after its last record in each changelog."""
        for each, positions in self._sealed:
            each.committed, each.has_written = positions, False
            for tp, store in each.stores.items():
                store.committed(ends.get(tp))
        self._sealed, self._committed_at, self.is_clean = [], now, True

    def _hear(self, news: News) -> None:
        for columns in news.records:
            self._readers[columns.topic, columns.partition].add(columns)
        for tp, task in self._readers.items():
            task.set_lag(tp[0], *news.progress.get(tp, (None, None)))
            if tp in news.ends:
                task.set_end(tp[0], *news.ends[tp])
        for task_id, watermark in news.watermarks.items():
            if task_id in self.running:
                self.running[task_id].task.governor.offer(watermark)
        for response in news.ended_calls:
            self.running[response.task].task.call_ended(response.call, response.result, response.error)

    def _process(self, now: float) -> None:
        """A task that is ahead pauses while another works off a backlog: its results would only wait further on."""
        slowest: dict[str, int] = {}
        self._has_paused = False
        for task in sorted((each.task for each in self.running.values()), key=lambda task: task.stream_time):
            if task.stream_time > slowest.get(task.plan.name, inf):
                self._has_paused = True
            else:
                taken = task.process(now, self._portion.size)
                self._largest_taken = max(self._largest_taken, taken)
                if taken and task.timing.is_awaited and task.backlog >= _ENOUGH_BUFFERED:
                    slowest.setdefault(task.plan.name, task.stream_time)
            task.tick(now)

    def _collect(self, turn: Turn) -> None:
        for task_id, each in self.running.items():
            ready = each.task.ready()
            for output in ready.outputs:
                self._held.add(output)
                each.has_written = True
            turn.calls += [(task_id, call) for call in ready.calls]
            turn.warnings += ready.warnings
            if ready.wants_ends:
                turn.wanted_ends.update((topic, task_id[1]) for topic in each.task.topics)

    def _is_due(self, now: float) -> bool:
        is_full = self._held.size >= _MAX_HELD or self._budget.wants_commit
        return is_full or not 0 <= now - self._committed_at < self._interval

    def _seal(self, now: float) -> Commit | None:
        """None if there is nothing to commit."""
        commit, self._held = Commit(self._held.outputs, {}, {}), _Held()
        for (_, partition), each in self.running.items():
            changes = {tp: found for tp, store in each.stores.items() if (found := store.changes(now)).keys}
            positions = each.task.positions()
            if changes or each.has_written or positions != each.committed:
                commit.changes |= changes
                commit.offsets |= {(topic, partition): position for topic, position in positions.items()}
                self._sealed.append((each, positions))
        self.is_clean = not self._sealed
        return None if self.is_clean else commit

    def _next_at(self, now: float, *, has_backlog: bool) -> float:
        if self.draining_since is not None:
            return inf
        if has_backlog or self._has_paused:
            return now
        deadlines = [each.task.next_deadline() for each in self.running.values()]
        if not self.is_clean and not self._sealed:
            deadlines.append(self._committed_at + self._interval)
        return min((deadline for deadline in deadlines if deadline is not None), default=inf)


class _Held:
    """Outputs that wait for the commit. Short ones are joined, because each call of the producer has a cost."""

    def __init__(self) -> None:
        self.outputs: Final[list[Output]] = []
        self.size = 0
        self._last: Final[dict[str, Output]] = {}

    def add(self, output: Output) -> None:
        last = self._last.get(output.topic)
        if last is None or last.partition != output.partition or len(last.values) >= _LONGEST_OUTPUT:
            last = self._last[output.topic] = Output(output.topic, output.partition, [], [], [], [])
            self.outputs.append(last)
        last.keys += output.keys
        last.values += output.values
        last.timestamps += output.timestamps
        last.headers += output.headers
        self.size += sum(map(len, filter(None, output.keys + output.values))) + _RECORD_OVERHEAD * len(output.values)
        self.size += sum(len(value or b"") for headers in filter(None, output.headers) for _, value in headers)
