"""Runs tasks, and keeps their results current.

The queue decides when a task is given up. So only a dead letter makes a result FAILED: each worker also reads the
dead-letter topics of its queues.
"""

from __future__ import annotations

import json
import logging
import os
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from itertools import count
from math import inf
from pathlib import Path
from traceback import format_stack
from typing import Any, Final

from django import db
from django.dispatch import Signal
from django.tasks import TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.tasks.exceptions import InvalidTask
from django.tasks.signals import task_finished, task_started
from django.utils.crypto import get_random_string

from barnabas.client import ConsumerRecord, Retry
from barnabas.client.admin.queues import dead_letter_topic
from barnabas.client.arguments import rules
from barnabas.client.blocking import Consumer, ShareConsumer
from barnabas.client.dead_letters.headers import read_failure
from barnabas.client.queues.verdicts import FailedWith
from barnabas.django.backend import TaskBackend
from barnabas.django.calls import Call, Calls
from barnabas.django.errors import GiveUp, InvalidRecord, InvalidReturnValue, TaskInterrupted, TimeLimitExceeded
from barnabas.django.jobs import Job
from barnabas.django.models import StoredResult
from barnabas.django.periodic import Periodic
from barnabas.django.results import MAX_DEATHS, Results
from barnabas.django.turns import Turns

_log: Final = logging.getLogger("barnabas.django")
_TICK: Final = 0.5
_EXPIRY_INTERVAL: Final = 60.0
_SESSION_TIMEOUT: Final = 10.0
"""For so long, a killed worker keeps the others from its dead letters."""
_NEVER_RETRIED: Final = (GiveUp, InvalidRecord, InvalidReturnValue, TimeLimitExceeded)
_SIGKILL: Final = 9


@contextmanager
def _usable_connections() -> Iterator[None]:
    """Do what Django does around a request. With DEBUG, it would otherwise remember every query."""
    db.reset_queries()
    db.close_old_connections()
    try:
        yield
    finally:
        db.close_old_connections()


class Worker:
    """Runs the tasks of these queues' topics, up to `concurrency` at a time for each.

    It stops after `max_tasks` attempts, and touches the file `probe` for as long as it is healthy.
    """

    def __init__(
        self,
        backend: TaskBackend,
        topics: Sequence[str],
        concurrency: int,
        *,
        max_tasks: int | None = None,
        probe: Path | None = None,
    ) -> None:
        config = backend.config
        self.id: Final[str] = get_random_string(32)
        self._backend: Final = backend
        self._concurrency: Final = rules.whole(1)(concurrency, "concurrency")
        self._max_tasks: Final = max_tasks
        self._probe: Final = probe
        self._attempts: Final = count(1)
        self._is_stopping = False
        self._problems = ""
        self._results: Final = Results(backend, self.id, lambda: self._is_stopping)
        self._turns: Final = Turns(lambda: self._is_stopping)
        self._calls: Final = Calls()
        self._periodic: Final = Periodic(backend, topics)
        self._queues: Final[list[ShareConsumer]] = [
            ShareConsumer(
                config.bootstrap,
                group=topic,
                topics=topic,
                prefetch=False,  # a prefetched task would wait behind a slow one, while other workers are idle
                max_processing_time=inf,  # each new delivery of a long task would bring it closer to being given up
                **config.security,
            )
            for topic in topics
        ]
        self._dead_letters: Final[Consumer] = Consumer(
            config.bootstrap,
            group=dead_letter_topic(config.topic("results")),
            topics=[dead_letter_topic(topic) for topic in topics],
            session_timeout=_SESSION_TIMEOUT,
            **config.security,
        )

    def run(self) -> None:
        """Work until `stop`, or until a consumer raises an error."""
        retry = _with_final_errors(self._backend.config.retry)
        with ExitStack() as stack:
            stack.enter_context(self._dead_letters)
            for queue in self._queues:
                stack.enter_context(queue)
            pool = stack.enter_context(ThreadPoolExecutor(len(self._queues) + 2))
            stack.callback(self.stop)
            runs = [pool.submit(self._dead_letters.run, self._fail, retry=Retry(duration=inf))]
            runs.append(pool.submit(self._keep_house))
            for queue in self._queues:
                runs.append(pool.submit(queue.run, self._attempt, concurrency=self._concurrency, retry=retry))
            renew_at, unfinished = 0.0, set(runs)
            while unfinished := wait(unfinished, _TICK, FIRST_COMPLETED).not_done:
                if len(unfinished) < len(runs):
                    self.stop()
                if (calls := self._calls.all) and time.monotonic() >= renew_at:
                    renew_at = time.monotonic() + self._backend.config.worker_timeout / 12
                    self._results.renew([call.row.id for call in calls])
                if hanging := self._calls.enforce_limits():
                    self._end_with(hanging)
                self._show_health()
        for run in runs:
            run.result()

    def stop(self) -> None:
        """Let the running tasks finish, and start no others. A signal handler may call this."""
        self._is_stopping = True
        for queue in self._queues:
            queue.stop()
        self._dead_letters.drain()

    def _attempt(self, record: ConsumerRecord) -> None:
        job = Job.decode(record.value)
        with self._turns.with_task(job.id):
            row = self._results.look_up(job)
            if row.is_cancelled:
                self._results.let_expire(row)
            if row.is_cancelled or row.status == TaskResultStatus.SUCCESSFUL:
                return
            if row.status == TaskResultStatus.RUNNING:
                self._results.take_over(row)
            if row.deaths >= MAX_DEATHS:
                last = TaskError(**json.loads(row.errors)[-1])
                _log.error("task %s (%s) is given up: %s", job.task, job.id, last.traceback)
                has_hung = last.exception_class_path.endswith(TimeLimitExceeded.__name__)
                error = TimeLimitExceeded("the task hung") if has_hung else TaskInterrupted("its workers have died")
                raise FailedWith(error, Retry(attempts=1))
            with self._turns.turn(alone=row.deaths == MAX_DEATHS - 1):
                self._results.begin(row)
                if next(self._attempts) == self._max_tasks:
                    self.stop()
                with self._calls.of(row) as call:
                    self._call(job, call)

    @_usable_connections()
    def _call(self, job: Job, call: Call) -> None:
        row, retry = call.row, self._backend.config.retry
        try:
            with _usable_connections():
                result = self._announce(task_started, row)
                retry, time_limit = self._backend.config.of_task(result.task.func)
                value = self._calls.run(call, result, time_limit)
        except Exception as error:
            _log.exception("task %s (%s) has failed", job.task, job.id)
            self._results.fail(row, error)
            raise FailedWith(error, _with_final_errors(retry)) from error
        self._results.succeed(row, value)
        self._announce(task_finished, row)

    @_usable_connections()
    def _fail(self, letter: ConsumerRecord) -> None:
        try:
            row = self._results.look_up(Job.decode(letter.value))
        except InvalidRecord:  # `enqueue` did not write it, so it has no result
            return
        failure = read_failure(letter.headers)
        if self._results.give_up(row, failure.stack_trace or f"the queue has given the task up: {failure.cause}"):
            try:
                self._announce(task_finished, row)
            except InvalidTask as error:  # the signal needs the task
                _log.error("task %s has failed: %s", row.id, error)

    def _announce(self, signal: Signal, row: StoredResult) -> TaskResult:
        """Django logs a receiver's exception, which must not change the task's outcome."""
        result = row.as_result(self._backend.alias)
        signal.send_robust(type(self._backend), task_result=result)
        return result

    def _keep_house(self) -> None:
        """This may wait for the brokers, so it has a thread of its own."""
        expire_at = 0.0
        while not self._is_stopping:
            self._periodic.enqueue_due(time.time())
            if time.monotonic() >= expire_at:
                expire_at = time.monotonic() + _EXPIRY_INTERVAL
                self._results.delete_expired()
            time.sleep(_TICK)

    def _end_with(self, hanging: list[Call]) -> None:
        """Kill this process, but only when its sound tasks have finished."""
        if not self._is_stopping:
            _log.warning("a task hangs beyond its time limit, so this worker ends when its other tasks have finished")
        self.stop()
        if set(self._calls.all) <= set(hanging):
            frames = sys._current_frames()
            for call in hanging:
                stack = "".join(format_stack(frames[call.thread]))
                error = TimeLimitExceeded(f"the task has not ended, so its worker is killed. It is here:\n{stack}")
                _log.error("task %s (%s) has failed: %s", Job.decode(call.row.job).task, call.row.id, error)
                self._results.fail(call.row, error, is_last=True)
            logging.shutdown()
            os.kill(os.getpid(), _SIGKILL)

    def _show_health(self) -> None:
        if self._probe is not None:
            found = [str(health) for each in self._queues if not (health := each.health())]
            too_early = time.monotonic() - self._backend.config.max_processing_time
            found += [f"task {call.row.id} is stuck" for call in self._calls.all if call.began < too_early]
            problems = "; ".join(found)
            if not problems:
                self._probe.touch()
            elif not self._problems:
                _log.warning("the worker is not healthy: %s", problems)
            self._problems = problems


def _with_final_errors(retry: Retry) -> Retry:
    not_retried: Any = retry.not_retried
    return replace(retry, not_retried=(*not_retried, *_NEVER_RETRIED))
