"""`manage.py task_worker`."""

from __future__ import annotations

import os
import signal
import sys
from argparse import SUPPRESS, ArgumentParser
from pathlib import Path
from typing import Any, Final

from django import db
from django.core.management.base import CommandError
from django.tasks.exceptions import InvalidTask

from barnabas import system
from barnabas.client import BrokerError, ClientError
from barnabas.client.admin.queues import dead_letter_topic
from barnabas.client.arguments import rules
from barnabas.client.blocking import Admin
from barnabas.django.backend import TaskBackend
from barnabas.django.database import own_connection, own_rows
from barnabas.django.management.queue_command import QueueCommand
from barnabas.django.models import StoredSchedule
from barnabas.django.worker import Worker
from barnabas.runtime.process_pool import ProcessFailed, stop_with_supervisor, supervise

_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT)


class Command(QueueCommand):
    help = "Run tasks. SIGTERM or Ctrl-C lets the running ones finish, and a second Ctrl-C ends the worker at once."

    def add_arguments(self, parser: ArgumentParser) -> None:
        super().add_arguments(parser)
        parser.add_argument("--concurrency", type=int, default=1, help="The threads for each queue. Default: 1.")
        parser.add_argument("--processes", type=int, help="Run this many workers, and replace each one that ends.")
        parser.add_argument("--max-tasks", type=int, help="Replace a process after this many tasks.")
        parser.add_argument("--probe", type=Path, help="A folder in which each healthy process keeps touching a file.")
        parser.add_argument("--as-process", type=int, help=SUPPRESS)

    def handle_queues(self, backend: TaskBackend, topics: list[str], options: dict[str, Any]) -> None:
        positive, number = rules.optional(rules.whole(1)), options["as_process"]
        max_tasks = positive(options["max_tasks"], "--max-tasks")
        processes = positive(options["processes"], "--processes") or (max_tasks and 1)
        probe = options["probe"] and options["probe"] / f"process-{number or 0}"
        try:
            worker = Worker(backend, topics, options["concurrency"], max_tasks=max_tasks, probe=probe)
            if probe:
                probe.parent.mkdir(parents=True, exist_ok=True)
                for stale in probe.parent.glob("process-[0-9]*") if number is None else ():
                    stale.unlink()  # an earlier worker may have had more processes
                probe.touch()
        except (InvalidTask, OSError) as error:
            raise CommandError(error) from error
        if number is not None:
            stop_with_supervisor(worker.stop)
        else:
            _check_tables()
            _check_queues(backend, topics)
            if processes:
                self._supervise(processes)
                return
        _stop_on_signals(worker)
        self.stdout.write(f"Worker {worker.id} runs the tasks of {', '.join(topics)}.")
        self.stdout.flush()
        try:
            worker.run()
        except ClientError as error:
            if number is None or not error.retriable:
                raise
            self.stderr.write(f"Process {number} starts again: {error}")  # an outage must not end the others

    def _supervise(self, count: int) -> None:
        if not self._called_from_command_line or not system.IS_UNIX:
            raise CommandError("--processes and --max-tasks need Linux or macOS, and do not work in call_command")
        commands = [[sys.executable, *sys.orig_argv[1:], f"--as-process={number}"] for number in range(count)]
        try:
            supervise(commands, self.stderr.write)
        except ProcessFailed as error:
            raise CommandError(error) from None


def _check_tables() -> None:
    """A worker would take a missing column for an outage, and wait for ever. During an outage, it starts and waits."""
    connection = own_connection()
    try:
        own_rows().first()
        own_rows(StoredSchedule).first()
    except db.Error as error:
        if connection.connection is not None and connection.is_usable():
            raise CommandError(f"cannot read the results: {error}\nA new release needs `manage.py migrate`.") from error
    finally:
        connection.close()
        del db.connections[connection.alias]


def _check_queues(backend: TaskBackend, topics: list[str]) -> None:
    with Admin(backend.config.bootstrap, **backend.config.security) as admin:
        for found in admin.describe_topics([*map(dead_letter_topic, topics), *topics]).values():
            if isinstance(found, BrokerError):
                raise CommandError(f"{found}\nA new queue needs `manage.py create_task_queues` first.")


def _stop_on_signals(worker: Worker) -> None:
    def restore() -> None:
        for number in _SIGNALS:
            signal.signal(number, signal.SIG_DFL)

    def stop(*_: object) -> None:
        restore()
        worker.stop()
        os.write(1, b"Stopping when the running tasks have finished.\n")  # a buffered stream is not reentrant

    for number in _SIGNALS:
        signal.signal(number, stop)
    system.after_fork(restore)  # `multiprocessing.Pool` ends its processes with SIGTERM
