"""Decides which job a worker of `ShareConsumer.run` starts next. No I/O.

A job is a record that `run` has taken. It runs, waits for its next attempt, or waits to run alone. These rules hold:

- A job that waits has a lease of its own, which is renewed without a time limit.
- If a lock is lost, the group delivers the record again. A job that still runs adopts that delivery. Any other finds
  its history, and so waits for the rest of its pause, or is only acknowledged.
- A copy, which has all its deliveries, replaces a waiting job that has few left or that holds up its partition.
- A crash costs every record of the process a delivery, and nobody is told which record has caused it. So a record with
  few deliveries left is a *suspect*, unless this consumer saw its last delivery end. A suspect runs alone: nothing
  else runs or is in the buffer, the outcomes so far are stored, and no more records are acquired.
- Releasing a record uses up a delivery too. For `LONGEST_HOLD` after this consumer has done that, a high count is no
  sign of a crash, and there are no suspects.
- Records are acquired one at a time at first, and after a suspect. Suspects may still arrive together, from a fetch
  that was open. The next delivery then begins with another of them, so that the one that crashed comes last.
- No suspect runs while a job on its last delivery waits for another attempt, unless it has waited for `LONGEST_HOLD`.
"""

from __future__ import annotations

from collections.abc import Mapping
from heapq import heapify, heappop, heappush
from itertools import count
from math import inf
from typing import Any, Final

import msgspec

from barnabas.client.positions import ConsumerRecord
from barnabas.client.queues.holdings import Holdings
from barnabas.client.queues.leases import RELEASE, ShareRecord
from barnabas.client.queues.resending import LONGEST_HOLD
from barnabas.protocol.types import TopicIdPartition

DEFAULT_DELIVERY_LIMIT: Final = 5
DEFAULT_WINDOW: Final = 2000
_MAX_HISTORIES: Final = 10_000
_TURN: Final = 0.01
"""After a retry has failed, new records come first for this long. Otherwise slow failures could keep all workers."""


class History(msgspec.Struct):
    """What this consumer knows of a record's attempts."""

    failures: int = 0
    since: float = inf
    """When the first one happened."""
    delivery_count: int = 0
    """The last delivery that has reached this consumer's handler, or has waited."""
    due: float = -inf
    """When its pause ends."""
    may_be_copied: bool = True
    """False once the brokers have refused a copy."""
    is_finished: bool = False
    """Whether it is done or another record has taken its place, so that only its acknowledgement is missing."""


class Job:
    """A record, and what is needed to give each attempt a fresh copy of it."""

    __slots__ = ("_headers", "_written", "done_before", "history", "id", "record")

    def __init__(self, record: ShareRecord[Any, Any], histories: Mapping[object, History], done_before: int) -> None:
        self.record = record
        self.id: Final = record._lease.key, record.offset, record.timestamp
        """After an unclean election, another record may have the same offset."""
        self.history: Final = histories.get(self.id) or History()
        self.done_before: Final = done_before
        self._written: Final = record._written if record._is_decoded else (record.key, record.value)
        self._headers: Final = tuple(record.headers)

    @property
    def is_open(self) -> bool:
        """Whether the record has no outcome yet."""
        return self.record.offset in self.record._lease.open

    def is_locked(self, now: float) -> bool:
        """Whether the record is certain to be this consumer's."""
        return now < self.record._lease.expires_at

    def as_written(self) -> ConsumerRecord:
        """The record before the deserializers and the handler changed it."""
        it = self.record
        return ConsumerRecord(it.topic, it.partition, it.offset, it.timestamp, *self._written, list(self._headers))

    def adopt(self, delivered: ShareRecord[Any, Any]) -> None:
        """The job's outcome now settles this later delivery of its record."""
        self.record._lease.open.discard(self.record.offset)
        self.record._belong_to(delivered._lease, is_decoded=self.record._is_decoded)
        self.record.delivery_count = delivered.delivery_count

    def refresh(self) -> None:
        """Replace the record, which has no outcome, with a copy that nobody has changed."""
        old = self.record
        key = old.topic, old.partition, old.offset
        self.record = ShareRecord(
            *key, old.timestamp, *self._written, list(self._headers), old.timestamp_type, old.delivery_count
        )
        self.record._belong_to(old._lease)


class Jobs:
    """The jobs of one consumer."""

    def __init__(self, held: Holdings) -> None:
        self._held: Final = held
        self._running: Final[dict[Job, float]] = {}
        """With the time at which each began."""
        self._by_id: Final[dict[object, Job]] = {}
        self._newest: Final[dict[TopicIdPartition, int]] = {}
        self._done = 0
        self._waiting: Final[list[tuple[float, int, Job]]] = []
        self._order: Final = count()
        self._retries_from = -inf
        self._suspects: list[Job] = []
        self._alone: Job | None = None
        self._on_last_delivery: list[Job] = []
        """Those that have had to wait."""
        self._histories: Final[dict[object, History]] = {}
        self._releases, self._released_at = 0, -inf
        self.delivery_limit = 0
        """The group's, if it is known."""
        self.window: float = DEFAULT_WINDOW
        """How far the group reads past a partition's oldest unfinished record."""
        self.ration: float = 1
        """The most records to acquire at a time."""
        self.given_up = 0

    @property
    def waiting(self) -> int:
        """The number of jobs that wait for another attempt."""
        return sum(job.is_open and job.record._lease.lost is None for _, _, job in self._waiting)

    @property
    def may_wait(self) -> bool:
        """False if no job waits for another attempt."""
        return bool(self._waiting)

    @property
    def is_empty(self) -> bool:
        """Whether this consumer has no job, no fetch that may bring one, and no outcome to send."""
        return not (self._running or self._waiting or self._suspects or self._held.buffer) and self._held.is_quiet

    @property
    def running_since(self) -> float:
        """When the oldest running job began. Any thread may ask."""
        return min(self._running.copy().values(), default=inf)

    def is_running(self, job: Job) -> bool:
        """Whether it is between `start` and `end`."""
        return job in self._running

    def is_last_delivery(self, job: Job) -> bool:
        """Whether the group gives the record up if it is released. An unknown limit is taken to be the default."""
        return job.record.delivery_count >= (self.delivery_limit or DEFAULT_DELIVERY_LIMIT)

    def has_few_deliveries_left(self, job: Job) -> bool:
        """Whether a few more restarts would make the group give the record up."""
        return job.record.delivery_count >= self._alone_from

    @property
    def can_afford_a_stop(self) -> bool:
        """Whether all records of this consumer have deliveries to spare.

        A stop may cost a record two, because a fetch that is open acquires it again after its release.
        """
        limit = self.delivery_limit or DEFAULT_DELIVERY_LIMIT
        return all(lease.delivery_count + 2 < limit for lease in self._held.leases() if lease.open)

    def start(self, now: float) -> Job | None:
        """The job for a free worker. Call `end` when its attempt is over."""
        if self._alone is not None and self._alone.is_locked(now):
            return None
        self._alone = None
        job = self._next_retry(now) or self._next_arrival(now)
        if self._has_suspect_due(now):
            self.ration = 0
            job = job or self._next_suspect(now)
        elif job is not None and not job.history.failures:
            self.ration = inf
        else:
            self.ration = max(self.ration, 1)
        if job is not None:
            self._running[job], self._by_id[job.id] = now, job
        return job

    def next_deadline(self, now: float) -> float:
        """When to call `start` again. While the ration is 0, also call it after each response of a broker."""
        times = [job.record._lease.expires_at for job in self._on_last_delivery]
        if not self.ration:
            times += (job.record._lease.expires_at for job in self._running)
        elif self._waiting:
            times.append(max(self._waiting[0][0], self._retries_from))
        return min((at for at in times if at > now), default=inf)

    def end(self, job: Job) -> None:
        """The job's handler has returned or failed."""
        self._running.pop(job, None)
        if self._by_id.get(job.id) is job:
            del self._by_id[job.id]
        if job is self._alone:
            self._alone = None

    def done(self, job: Job, now: float) -> None:
        """The job's handler has returned."""
        self._done += 1
        if not job.is_locked(now) and job.is_open:
            self.remember(job).is_finished = True

    def failed(self, job: Job, now: float) -> None:
        """Count a failure."""
        history = self.remember(job)
        history.failures += 1
        history.since = min(history.since, now)

    def remember(self, job: Job) -> History:
        """Keep the job's history for its next delivery."""
        self._histories[job.id] = job.history
        job.history.delivery_count = job.record.delivery_count
        if len(self._histories) > _MAX_HISTORIES:
            del self._histories[next(iter(self._histories))]
        return job.history

    def postpone(self, job: Job, pause: float, now: float) -> None:
        """Keep the job locked, and start it again after this pause."""
        if not job.is_open:
            return
        self.remember(job).due = now + pause
        if job.is_locked(now):
            self._held.park(job.record, now)
            heappush(self._waiting, (now + pause, next(self._order), job))
            if job.history.failures > 1:
                self._retries_from = now + _TURN
            if self.is_last_delivery(job) and job not in self._on_last_delivery:
                self._on_last_delivery.append(job)

    def withdraw(self, now: float, *, is_stopped: bool) -> list[Job]:
        """The waiting jobs that a copy should replace, or after `stop` all that do not run. Call `end` for each."""
        if is_stopped:
            jobs = [*iter(lambda: self._next_arrival(now), None), *self._suspects, *(job for *_, job in self._waiting)]
            self._suspects.clear()
        else:
            jobs = [job for *_, job in self._waiting if job.history.may_be_copied and self._needs_copy(job)]
        if gone := set(jobs):
            self._waiting[:] = [each for each in self._waiting if each[2] not in gone]
            heapify(self._waiting)
        jobs = [job for job in jobs if job.is_open and job.is_locked(now)]
        for job in jobs:
            job.refresh()
            self._running[job], self._by_id[job.id] = inf, job
        return jobs

    def _needs_copy(self, job: Job) -> bool:
        """Copies fill the window too. Each has to be earned by a job that is done, or they would chase each other."""
        is_behind = self._newest[job.id[0]] - job.record.offset >= self.window / 2
        return self.has_few_deliveries_left(job) or (is_behind and self._done - job.done_before >= len(self._waiting))

    def leave(self, now: float) -> None:
        """The last worker has ended. Release the jobs that wait, and return the suspects to the buffer."""
        for _, _, job in self._waiting:
            if job.is_locked(now):
                self._held.settle(job.record, RELEASE, now)
        for job in self._suspects:
            job.record._lease.taken_at = now
        self._held.put_back([job.record for job in self._suspects])
        self._waiting.clear()
        self._suspects.clear()

    def _next_retry(self, now: float) -> Job | None:
        waiting = self._waiting
        while waiting and now >= max(waiting[0][0], self._retries_from) and not self._has_suspect_due(now):
            _, _, job = heappop(waiting)
            if job.is_open and job.is_locked(now):
                job.refresh()
                job.record._lease.taken_at = now
                return job
        return None

    def _next_arrival(self, now: float) -> Job | None:
        if self._held.settled[RELEASE] != self._releases:
            self._releases, self._released_at = self._held.settled[RELEASE], now
        while (record := self._held.take(now)) is not None:
            job, key = Job(record, self._histories, self._done), record._lease.key
            if record.offset > self._newest.get(key, -1):
                self._newest[key] = record.offset
            if (running := self._by_id.get(job.id)) is not None and running.is_open:
                running.adopt(record)
                continue
            is_explained = record.delivery_count <= job.history.delivery_count + 1
            if is_explained or record.delivery_count < self._alone_from or now < self._released_at + LONGEST_HOLD:
                return job
            self._held.park(record, now)
            self._suspects.append(job)
        return None

    @property
    def _alone_from(self) -> int:
        """The first delivery that makes a suspect. One more than the first is common: any restart causes it."""
        return max((self.delivery_limit or DEFAULT_DELIVERY_LIMIT) - 2, 2)

    def _has_suspect_due(self, now: float) -> bool:
        if self._on_last_delivery:
            self._on_last_delivery = [job for job in self._on_last_delivery if job.is_open and job.is_locked(now)]
        if self._suspects:
            self._suspects = [job for job in self._suspects if job.is_locked(now)]
        if not self._suspects:
            return False
        return not self._on_last_delivery or now >= self._suspects[0].record._lease.acquired_at + LONGEST_HOLD

    def _next_suspect(self, now: float) -> Job | None:
        """A stuck handler that has lost its record keeps no suspect waiting."""
        if any(job.is_locked(now) for job in self._running) or not self._held.is_quiet:
            return None
        highest = max(job.record.delivery_count for job in self._suspects)
        equals = [job for job in self._suspects if job.record.delivery_count == highest]
        equals.sort(key=lambda job: (job.record._lease.topic_partition, job.record.offset))
        job = self._alone = equals[min(highest - self._alone_from, len(equals) - 1)]
        self._suspects.remove(job)
        job.record._lease.taken_at = now
        return job
