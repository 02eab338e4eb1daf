"""Decides which record `Consumer.run` handles next, and how far each partition is finished. A core.

These rules hold:

- Records of one partition and key run one after the other, in order. A record without a key waits for no other.
- Of the records that may run, the one that was read first does. At most `concurrency` run at a time.
- A record holds back its partition's commit from `add` until `finish`.
- The unfinished records are limited in number and in bytes. A finished one takes no memory.
- A running record keeps its key busy even if its partition is lost, because the partition may come back.
- A drain still runs the records before one that has begun. Otherwise no commit could cover that one.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection
from heapq import heappop, heappush
from typing import Any, Final

import msgspec

from barnabas.client.positions import Place

AHEAD: Final = 10
"""Records for each handler. They let other keys pass a busy one."""
MOST_BYTES: Final = 8 * 1024 * 1024


class Job(msgspec.Struct, eq=False):
    """An unfinished record. `work` is the driver's."""

    place: Place
    offset: int
    key: bytes | None
    size: int
    work: Any = None
    number: int = 0
    is_wanted: bool = True
    """False once it must not begin another attempt."""

    @property
    def lane(self) -> object:
        return self.number if self.key is None else (self.place, self.key)


class Schedule:
    """The unfinished records of one `run`."""

    def __init__(self, concurrency: int) -> None:
        self._concurrency: Final = concurrency
        self._unfinished: Final[dict[int, Job]] = {}
        self._running: Final[dict[int, Job]] = {}
        self._ready: Final[list[tuple[int, Job]]] = []
        self._lanes: Final[dict[object, deque[Job]]] = {}
        """The jobs behind each that is ready or running."""
        self._furthest: Final[dict[Place, int]] = {}
        """The highest number of a job that has begun."""
        self._count = self._size = 0
        self.is_draining = False

    @property
    def has_room(self) -> bool:
        count = len(self._unfinished)
        return count < self._concurrency or (count < AHEAD * self._concurrency and self._size < MOST_BYTES)

    @property
    def running(self) -> Collection[Job]:
        return self._running.values()

    def add(self, job: Job) -> None:
        job.number = self._count = self._count + 1
        self._unfinished[job.number] = job
        self._size += job.size
        if job.lane in self._lanes:
            self._lanes[job.lane].append(job)
        else:
            self._lanes[job.lane] = deque()
            heappush(self._ready, (job.number, job))

    def start(self) -> Job | None:
        """A job to run now. Call `finish` or `give_up` at its end."""
        while self._ready and len(self._running) < self._concurrency:
            _, job = heappop(self._ready)
            if job.is_wanted and (not self.is_draining or self.is_overtaken(job)):
                self._furthest[job.place] = max(self._furthest.get(job.place, 0), job.number)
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

    def is_overtaken(self, job: Job) -> bool:
        """Whether a later record of its partition has begun."""
        return job.number < self._furthest.get(job.place, 0)

    def halt(self, places: Collection[Place]) -> None:
        """These partitions are about to go: start no more of their records."""
        for job in self._unfinished.values():
            job.is_wanted &= job.place not in places

    def forget(self, place: Place, start: int = 0) -> None:
        """The records from this offset on will be read again, here or by another member."""
        for job in [each for each in self._unfinished.values() if each.place == place and each.offset >= start]:
            job.is_wanted = False
            self._remove(job)

    def starts(self) -> dict[Place, int]:
        """The first unfinished offset of each partition that has one."""
        found: dict[Place, int] = {}
        for job in self._unfinished.values():
            found[job.place] = min(job.offset, found.get(job.place, job.offset))
        return found

    def _remove(self, job: Job) -> None:
        if self._unfinished.pop(job.number, None) is not None:
            self._size -= job.size

    def _free_lane(self, job: Job) -> None:
        if behind := self._lanes[job.lane]:
            heappush(self._ready, (behind[0].number, behind.popleft()))
        else:
            del self._lanes[job.lane]
