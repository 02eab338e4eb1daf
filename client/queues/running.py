"""One call of `ShareConsumer.run`, for tasks and for threads: the shell of `jobs`.

A worker gets a job from `step`, or else from `take`. It calls the handler, and reports with `done` or `failed`. The
methods that are not async wake no task directly, so the blocking client calls them from its workers' threads.
`hand_over` runs beside the workers.
"""

from __future__ import annotations

import logging
import time
from math import inf
from typing import Any, Final

import trio

from barnabas.client.dead_letters.headers import Stage
from barnabas.client.dead_letters.reports import failure_text, log_retry
from barnabas.client.dead_letters.retry import Retry, is_fatal, next_pause
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.errors import ClientClosed, ClientError, UnreadableRecords
from barnabas.client.producer.transactions import ProducerFenced
from barnabas.client.queues.handover import Handover
from barnabas.client.queues.jobs import DEFAULT_WINDOW, Job, Jobs
from barnabas.client.queues.leases import ACCEPT, REJECT, RELEASE
from barnabas.client.queues.resending import LONGEST_HOLD, delay_for, read_resent, without_resent
from barnabas.client.queues.taking import Taking
from barnabas.client.queues.verdicts import FailedWith, Postponed

_log: Final = logging.getLogger("barnabas.client")
_ALWAYS_FATAL: Final = (ClientClosed, ProducerFenced)
"""These would fail every later job too."""
_KEPT_PAUSE: Final = 30.0
"""Between the attempts of a job that cannot be given up."""
_TICK: Final = 0.1
_TICK_AT_STOP: Final = 0.02
_TIMEOUT_AT_STOP: Final = 10.0


class Running:
    """A job leaves the queue only when it is done, or when a dead-letter topic or a copy takes its place."""

    def __init__(self, taking: Taking[Any, Any], jobs: Jobs, handover: Handover, handler: object, retry: Retry) -> None:
        self._taking: Final = taking
        self._jobs: Final = jobs
        self._handover: Final = handover
        self._handler: Final = handler
        self._retry: Final = retry
        self._has_secured = False

    async def prepare(self) -> None:
        """Raises ClientError if the policy cannot be carried out, so that nobody first learns it at a failure."""
        self._taking.check_open()
        self._jobs.delivery_limit, window = await self._handover.prepare(self._retry)
        self._jobs.window = window or DEFAULT_WINDOW

    def begin(self) -> None:
        """Call this before the first worker starts."""
        self._taking.runs += 1
        self._taking.set_ration(self._jobs.ration)

    def end(self) -> None:
        """Call this after the last worker has ended."""
        self._taking.runs -= 1
        if not self._taking.runs:
            self._jobs.leave(self._taking.now())
            self._taking.set_ration(inf)
            self._taking.wake_all()

    # Getting a job

    def step(self) -> Job | None:
        """The next job, if that needs no waiting. This is the path of most jobs."""
        return None if self._taking.must_yield() else self._start()

    async def take(self) -> Job | None:
        """Wait for the next job. None after `stop`."""
        taking = self._taking
        await trio.lowlevel.checkpoint()
        try:
            while True:
                try:
                    taking.check()
                except UnreadableRecords as error:
                    _log.error("released without handling: %s", error)
                if taking.is_stopped:
                    return None
                now = taking.now()
                if (job := self._start()) is not None:
                    taking.has_yielded()
                    return job
                await taking.wait(1, self._jobs.next_deadline(now))
        finally:
            taking.wake_next()

    def _start(self) -> Job | None:
        jobs, taking = self._jobs, self._taking
        while (job := jobs.start(now := taking.now())) is not None:
            if not self._admit(job):
                self._end(job, ACCEPT)
            elif job.history.due > now:
                self._postpone(job, job.history.due - now)
            else:
                break
        taking.set_ration(jobs.ration)
        return job

    def _admit(self, job: Job) -> bool:
        """Whether the job is to be done. A copy brings its history, which the handler must not pass on in headers."""
        record, history = job.record, job.history
        if record.headers and (resent := read_resent(record.headers)) is not None:
            if resent.group != self._handover.group:
                return False
            record.headers = without_resent(record.headers)
            if not history.delivery_count:
                now, now_ms = self._taking.now(), time.time_ns() // 1_000_000
                history.failures = resent.attempts
                history.since = now - resent.elapsed(now_ms) if resent.attempts else inf
                history.due = now + min((resent.due_ms - now_ms) / 1000, LONGEST_HOLD)
        record.attempt = history.failures + 1
        return not history.is_finished

    def is_ready(self, job: Job) -> bool:
        """Decode the job's record, if that needs no waiting and does not fail. Otherwise call `get_ready`."""
        return (job.record.delivery_count == 1 or not self._is_at_risk(job)) and self._taking.try_to_decode(job.record)

    def _is_at_risk(self, job: Job) -> bool:
        """Crashes and restarts use up deliveries too. After the last, only a dead-letter topic saves the job."""
        return not self._has_secured and self._jobs.has_few_deliveries_left(job)

    async def get_ready(self, job: Job) -> bool:
        """Returns whether the handler gets the job. Bytes that cannot be decoded would fail again, so have no retry."""
        try:
            if self._is_at_risk(job):
                await self._secure(job)
            if not self._taking.try_to_decode(job.record):
                await self._taking.decode(job.record)
        except UndecodableRecord as error:
            cause = error.__cause__ or error
            self._jobs.failed(job, self._taking.now())
            if is_fatal(self._retry, error) or is_fatal(self._retry, cause, _ALWAYS_FATAL):
                raise
            of_key, of_value = self._taking.deserializers
            stage: Stage = "KEY_CONVERTER" if error.is_key else "VALUE_CONVERTER"
            if not await self._give_up(job, cause, stage, of_key if error.is_key else of_value):
                raise
            return False
        except BaseException:  # a lookup has failed, or was cancelled
            self._jobs.end(job)
            self._taking.put_back([job.record])
            raise
        return True

    async def _secure(self, job: Job) -> None:
        try:
            await self._handover.secure_dead_letter_topic()
        except ClientError as obstacle:
            _log.warning("%s has few deliveries left, and may have no dead-letter topic: %s", _location(job), obstacle)
        else:
            self._has_secured = True

    # The end of an attempt

    def done(self, job: Job) -> None:
        """The handler has returned."""
        self._jobs.done(job, self._taking.now())
        self._end(job, ACCEPT)

    def abandon(self, job: Job | None) -> None:
        """The worker ends. A job that it still runs is released."""
        if job is not None and self._jobs.is_running(job):
            self._end(job, RELEASE)

    def _end(self, job: Job, outcome: int) -> None:
        self._jobs.end(job)
        self._taking.settle([job.record], outcome)

    async def failed(self, job: Job, error: Exception) -> None:
        """The handler has raised this error. Raises it if the worker must stop."""
        if isinstance(error, Postponed):
            self._postpone(job, error.seconds)
            return
        error, retry = (error.error, error.retry) if isinstance(error, FailedWith) else (error, self._retry)
        now, history = self._taking.now(), job.history
        self._jobs.failed(job, now)
        if is_fatal(retry, error, _ALWAYS_FATAL):
            raise error
        elapsed = now - history.since
        pause = next_pause(retry, error, failures=history.failures, elapsed=elapsed)
        if not job.is_open or not job.is_locked(now):
            why = "the group will deliver it again" if job.is_open else "the handler has given it an outcome"
            _log.warning("%s; %s", failure_text(job.record, error), why)
            self._postpone(job, pause or 0.0)
        elif pause is None:
            if not await self._give_up(job, error, "TASK_PUT", self._handler):
                raise error
        elif not await self._maybe_resend(job, error, delay_for(retry, pause, elapsed), elapsed):
            log_retry(job.record, error, history.failures, f"trying again in {pause:.3g} s")
            self._postpone(job, pause)

    def _postpone(self, job: Job, pause: float) -> None:
        self._jobs.end(job)
        self._jobs.postpone(job, pause, self._taking.now())
        self._taking.wake_all()

    async def _maybe_resend(self, job: Job, error: Exception, delay: float | None, elapsed: float) -> bool:
        """Returns whether a copy has taken the job's place."""
        if delay is None:
            return False
        try:
            await self._handover.resend(job.as_written(), delay, job.history.failures, elapsed)
        except ClientError as obstacle:
            _log.warning("%s cannot be sent again with a delay, so it stays locked: %s", _location(job), obstacle)
            return False
        job.history.is_finished = True
        self._end(job, ACCEPT)
        log_retry(job.record, error, job.history.failures, f"it is sent again, and arrives in {delay:.0f} s")
        return True

    async def _give_up(self, job: Job, error: BaseException, stage: Stage, by: object) -> bool:
        """Returns False if the worker must stop, because the job has nowhere to go."""
        attempts, failure = job.history.failures, failure_text(job.record, error)
        try:
            topic = await self._handover.secure_dead_letter_topic()
        except ClientError as obstacle:
            _log.error("%s, and stays in the queue for lack of a dead-letter topic: %s", failure, obstacle)
            if self._jobs.can_afford_a_stop:
                return False
            self._postpone(job, _KEPT_PAUSE)
            return True
        try:
            await self._handover.write_dead_letter(topic, job.as_written(), error, stage, by, attempts)
        except ClientError as obstacle:
            outcome, fate = REJECT, f"rejected, and only the broker can write a dead letter: {obstacle}"
        else:
            job.history.is_finished = True
            outcome, fate = ACCEPT, f"now in {topic}"
        self._end(job, outcome)
        self._jobs.given_up += 1
        trace = error if outcome == REJECT else None  # nothing else keeps it
        _log.error("%s, and is given up after attempt %d; it is %s", failure, attempts, fate, exc_info=trace)
        return True

    # Jobs that do not run

    async def hand_over(self) -> None:
        """Replace the jobs that `Jobs.withdraw` names. Returns after `stop`, when this consumer has no job left."""
        taking, jobs = self._taking, self._jobs
        while taking.is_open and not (taking.is_stopped and jobs.is_empty):
            if withdrawn := jobs.withdraw(taking.now(), is_stopped=taking.is_stopped):
                async with trio.open_nursery() as nursery:
                    for job in withdrawn:
                        nursery.start_soon(self._replace, job, taking.is_stopped)
                taking.wake_all()
            if taking.is_stopped or jobs.may_wait:
                await trio.sleep(_TICK_AT_STOP if taking.is_stopped else _TICK)
            else:
                await taking.watchers.park()

    async def _replace(self, job: Job, is_stopped: bool) -> None:
        """A release uses up a delivery, and loses the history. A copy does neither, but every reader gets it."""
        jobs, history = self._jobs, job.history
        try:
            if not self._admit(job):
                self._end(job, ACCEPT)
            elif not self._handover.is_queue(job.record.topic):
                history.may_be_copied = False
            elif is_stopped:
                if (history.delivery_count and history.failures) or job.record.delivery_count > 1:
                    with trio.move_on_after(_TIMEOUT_AT_STOP):
                        await self._copy(job, "so it is released")
            elif jobs.has_few_deliveries_left(job) or await self._handover.has_window(job.record._lease.broker):
                await self._copy(job, "so it stays locked")
            else:
                jobs.window = inf
        finally:
            if is_stopped:
                self.abandon(job)
            elif jobs.is_running(job):
                self._postpone(job, history.due - self._taking.now())

    async def _copy(self, job: Job, otherwise: str) -> None:
        now, history = self._taking.now(), self._jobs.remember(job)
        elapsed = max(now - history.since, 0.0)
        try:
            await self._handover.resend(job.as_written(), None, history.failures, elapsed, history.due - now)
        except ClientError as obstacle:
            _log.warning("%s cannot be sent again, %s: %s", _location(job), otherwise, obstacle)
            history.may_be_copied = False
        else:
            history.is_finished = True
            self._end(job, ACCEPT)


def _location(job: Job) -> str:
    return f"{job.record.topic}-{job.record.partition}, offset {job.record.offset}"
