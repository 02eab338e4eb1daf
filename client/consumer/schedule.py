"""Decides which record `Consumer.run` handles next, and how far each partition is finished. No I/O.

These rules hold:

- Records of one lane run one after the other, in order. A lane is a partition and a key, and a record without a key has
  its own. With one handler, a lane is a whole partition.
- Of the records that may run, the one that was read first does. At most `concurrency` run at a time.
- A record holds back its partition's commit from `add` until `finish`, unless its running handler has committed it.
- A record that waits for its next attempt keeps its lane busy, but no handler.
- The unfinished records are limited in number and in bytes. A finished one takes no memory. A partition with a record
  that has failed has a limit of its own, so that it stops no other partition.
- A running record keeps its lane busy even if its partition is lost, because the partition may come back.
- A drain still runs the records before one that has begun. Otherwise no commit could cover that one. It waits for no
  pause.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Collection, Mapping
from heapq import heapify, heappop, heappush
from math import inf
from typing import Any, Final

import msgspec

from barnabas.protocol.types import TopicPartition

AHEAD: Final = 10
"""Records for each handler. They let other keys pass a busy one."""
BEHIND_FAILURE: Final = 1000
"""The unfinished records of a partition in which one has failed."""
MAX_BYTES: Final = 8 * 1024 * 1024


class Job(msgspec.Struct, eq=False):
    """An unfinished record. `work` is the driver's."""

    topic_partition: TopicPartition
    offset: int
    key: bytes | None
    size: int
    """The bytes of its key, value and header values."""
    work: Any = None
    number: int = 0
    """Its position in the order of reading, from 1. `Schedule.add` sets it, and `lane`."""
    lane: object = None
    """Jobs with equal lanes run one after the other."""
    is_wanted: bool = True
    """False once it must not begin another attempt."""
    is_committed: bool = False
    """Whether its handler has committed it, so that it holds no commit back. A failed attempt clears this."""


class Schedule:
    """The unfinished records of one `run`.

    A job moves from the queue of its lane to `_ready`, then to `_running`, and after a failure through `_waiting` back
    to `_ready`. Each lane has exactly one job in those three, and exists only as long as it has one.

    `_unfinished` is apart from that, and alone decides the commit. A job that was given up stays there, so no commit
    passes it. A job that was forgotten leaves it at once, even while its handler runs.
    """

    def __init__(self, concurrency: int) -> None:
        self._concurrency: Final = concurrency
        self._unfinished: Final[dict[int, Job]] = {}
        """By number, so in the order of reading."""
        self._counts: Final = Counter[TopicPartition]()
        """Of the unfinished records."""
        self._running: Final[dict[int, Job]] = {}
        """By number."""
        self._ready: Final[list[tuple[int, Job]]] = []
        """A heap, by number. Unwanted jobs stay in it until `start` pops them."""
        self._waiting: list[tuple[float, int, Job]] = []
        """A heap, by the time of the next attempt."""
        self._failed: Final[dict[TopicPartition, set[int]]] = {}
        """The unfinished jobs that have had a pause."""
        self._lanes: Final[dict[object, deque[Job]]] = {}
        """The jobs behind each that is ready, running or waiting."""
        self._furthest: Final[dict[TopicPartition, int]] = {}
        """For each partition, the highest number of a job that has begun."""
        self._asked: Final[dict[TopicPartition, int]] = {}
        """The offsets that the program wanted to commit, and that an unfinished record has held back."""
        self._count = self._size = 0
        """`_count` is the last number that was given, and `_size` the bytes of the unfinished jobs."""
        self.is_draining = False

    @property
    def has_room(self) -> bool:
        """Whether to read another record, from a partition that is not `held_back`."""
        count = len(self._unfinished)
        if self._failed:
            count -= sum(self._counts[tp] for tp in self._failed)
        return count < self._concurrency or (count < AHEAD * self._concurrency and self._size < MAX_BYTES)

    @property
    def held_back(self) -> set[TopicPartition]:
        """The partitions of which no more records may be read for now."""
        limit = 1 if self._size >= MAX_BYTES or self._concurrency == 1 else max(BEHIND_FAILURE, self._concurrency)
        return {tp for tp in self._failed if self._counts[tp] >= limit}

    @property
    def has_failures(self) -> bool:
        return bool(self._failed or self._waiting)

    @property
    def running(self) -> Collection[Job]:
        return self._running.values()

    @property
    def is_busy(self) -> bool:
        """Whether every handler is in use."""
        return len(self._running) >= self._concurrency

    @property
    def next_attempt(self) -> float:
        """When to call `wake`. Infinity if no job waits."""
        return self._waiting[0][0] if self._waiting else inf

    @property
    def is_idle(self) -> bool:
        return not self._running and not self._waiting

    def add(self, job: Job) -> None:
        job.number = self._count = self._count + 1
        job.lane = self._lane_of(job)
        self._unfinished[job.number] = job
        self._counts[job.topic_partition] += 1
        self._size += job.size
        if (behind := self._lanes.get(job.lane)) is not None:
            behind.append(job)
        else:
            self._lanes[job.lane] = deque()
            heappush(self._ready, (job.number, job))

    def _lane_of(self, job: Job) -> object:
        if self._concurrency == 1:
            return job.topic_partition
        return job.number if job.key is None else (job.topic_partition, job.key)

    def start(self) -> Job | None:
        """A job to run now. Call `finish`, `postpone` or `give_up` at its end."""
        while self._ready and not self.is_busy:
            _, job = heappop(self._ready)
            if job.is_wanted and (not self.is_draining or self.is_overtaken(job)):
                if job.number > self._furthest.get(job.topic_partition, 0):
                    self._furthest[job.topic_partition] = job.number
                self._running[job.number] = job
                return job
            self._free_lane(job)
        return None

    def finish(self, job: Job) -> None:
        self._remove(job)
        self.give_up(job)

    def give_up(self, job: Job) -> None:
        """A job that is not wanted any more has ended unfinished."""
        del self._running[job.number]
        self._free_lane(job)

    def put_back(self, job: Job) -> None:
        """The job has not begun after all."""
        del self._running[job.number]
        heappush(self._ready, (job.number, job))

    def postpone(self, job: Job, until: float) -> None:
        """The job has failed, and is to run again then."""
        if not job.is_wanted:
            self.give_up(job)
            return
        del self._running[job.number]
        heappush(self._waiting, (until, job.number, job))
        self._failed.setdefault(job.topic_partition, set()).add(job.number)

    def wake(self, now: float) -> None:
        """End the pauses that are over, and in a drain all of them."""
        while self._waiting and self._waiting[0][0] <= now:
            heappush(self._ready, heappop(self._waiting)[1:])
        if self.is_draining:
            for _, _, job in self._waiting:
                if job.is_wanted:
                    for later in self._unfinished.values():
                        later.is_wanted &= later.topic_partition != job.topic_partition or later.number < job.number
            self._end_unwanted_pauses()

    def is_overtaken(self, job: Job) -> bool:
        """Whether a later record of its partition has begun."""
        return job.number < self._furthest.get(job.topic_partition, 0)

    def halt(self, partitions: Collection[TopicPartition]) -> None:
        """These partitions are about to go: start no more of their records."""
        for job in self._unfinished.values():
            job.is_wanted &= job.topic_partition not in partitions
        self._end_unwanted_pauses()

    def forget(self, tp: TopicPartition, start: int = 0) -> None:
        """The records from this offset on will be read again, here or by another member."""
        if self._asked.get(tp, start) > start:
            del self._asked[tp]
        for job in [each for each in self._unfinished.values() if each.topic_partition == tp and each.offset >= start]:
            job.is_wanted = False
            self._remove(job)
        self._end_unwanted_pauses()

    def starts(self) -> dict[TopicPartition, int]:
        """The first unfinished offset of each partition that has one."""
        found: dict[TopicPartition, int] = {}
        for job in self._unfinished.values():
            if not job.is_committed:
                found[job.topic_partition] = min(job.offset, found.get(job.topic_partition, job.offset))
        return found

    def first_unseen(self, tp: TopicPartition) -> int | None:
        """The first offset that was read ahead of all records that have begun."""
        furthest = self._furthest.get(tp, 0)
        return next(
            (it.offset for it in self._unfinished.values() if it.topic_partition == tp and it.number > furthest), None
        )

    def vouch(self, job: Job | None, asked: Mapping[TopicPartition, int] | None) -> None:
        """The handler of this job commits these offsets, or without any all that it has read."""
        if job is not None and self._running.get(job.number) is job:
            job.is_committed |= asked is None or asked.get(job.topic_partition, 0) > job.offset

    def allowed(self, asked: Mapping[TopicPartition, int]) -> dict[TopicPartition, int]:
        """What to commit for these offsets. One that must wait for an unfinished record joins a later commit."""
        starts, found = self.starts(), dict[TopicPartition, int]()
        for tp, offset in asked.items():
            wanted = max(offset, self._asked.pop(tp, offset))
            found[tp] = min(wanted, starts.get(tp, wanted))
            if found[tp] < wanted:
                self._asked[tp] = wanted
        return found

    def _end_unwanted_pauses(self) -> None:
        for _, _, job in self._waiting:
            if not job.is_wanted:
                self._free_lane(job)
        self._waiting = [each for each in self._waiting if each[2].is_wanted]
        heapify(self._waiting)

    def _remove(self, job: Job) -> None:
        if self._unfinished.pop(job.number, None) is not None:
            self._size -= job.size
            self._counts[job.topic_partition] -= 1
            if self._failed and (failed := self._failed.get(job.topic_partition)) is not None:
                failed.discard(job.number)
                if not failed:
                    del self._failed[job.topic_partition]

    def _free_lane(self, job: Job) -> None:
        if behind := self._lanes[job.lane]:
            heappush(self._ready, (behind[0].number, behind.popleft()))
        else:
            del self._lanes[job.lane]
