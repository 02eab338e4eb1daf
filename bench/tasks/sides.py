"""The project with each queue: its broker, its worker and its caller. Celery is installed once, under `.barnabas/`."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from importlib.metadata import version
from typing import Any, Final

from barnabas.testing.ports import claimed
from bench.servers.cluster import HOST, started
from bench.servers.contenders import ROOT, this_checkout
from tests.support.kafka.downloads import alone, fetch
from tests.support.waiting import eventually

CELERY_RELEASE: Final = "5.7.0"
RESULTS_RELEASE: Final = "2.6.0"
CONCURRENCY: Final = "--concurrency=2"
_SHOP: Final = "bench.tasks.shop"


@dataclass(frozen=True, slots=True)
class Side:
    name: str
    caller: subprocess.Popen[str]
    worker: subprocess.Popen[str]
    broker: int
    """Its process id."""
    count_successes: str
    """A query."""

    def tell_caller(self, line: str) -> None:
        """Returns when the caller has answered."""
        print(line, file=self.caller.stdin, flush=True)
        if not self.caller.stdout.readline():
            raise SystemExit(f"the caller of {self.name} has ended")


@contextmanager
def with_barnabas(database: Mapping[str, Any]) -> Iterator[Side]:
    """One node, which syncs each task to its disk."""
    with started(this_checkout(), 1) as cluster, ExitStack() as stack:
        shop = _Shop(stack, sys.executable, uses_celery=False, broker=cluster.bootstrap, database=database)
        shop.manage("migrate")
        shop.manage("create_task_queues")
        worker = shop.start("django", "task_worker", CONCURRENCY)
        query = "SELECT count(*) FROM barnabas_storedresult WHERE status = 'SUCCESSFUL'"
        yield Side("Barnabas", shop.start_caller(), worker, cluster.processes[1].pid, query)


@contextmanager
def with_celery(database: Mapping[str, Any]) -> Iterator[Side]:
    python = _celery_python()
    with tempfile.TemporaryDirectory(prefix="bench-") as directory, claimed(1, 0) as port, ExitStack() as stack:
        command = ["redis-server", "--bind", HOST, "--port", str(port), "--dir", directory]
        redis = stack.enter_context(_running(command, stdout=subprocess.DEVNULL))
        eventually(lambda: _listens(port), "Redis takes connections")
        shop = _Shop(stack, python, uses_celery=True, broker=f"{HOST}:{port}", database=database)
        shop.manage("migrate")
        worker = shop.start("celery", f"--app={_SHOP}.tasks", "worker", CONCURRENCY)
        query = "SELECT count(*) FROM django_celery_results_taskresult WHERE status = 'SUCCESS'"
        yield Side("Celery", shop.start_caller(), worker, redis.pid, query)


class _Shop:
    def __init__(self, stack: ExitStack, python: str, **given: Any) -> None:
        self._stack, self._python = stack, python
        variables = {"SHOP": json.dumps(given), "DJANGO_SETTINGS_MODULE": f"{_SHOP}.settings"}
        self._options = {"cwd": ROOT, "env": os.environ | variables, "stdout": subprocess.DEVNULL}

    def manage(self, command: str) -> None:
        subprocess.run([self._python, "-m", "django", command], check=True, **self._options)

    def start(self, *arguments: str, **options: Any) -> subprocess.Popen[str]:
        return self._stack.enter_context(_running([self._python, "-m", *arguments], **self._options | options))

    def start_caller(self) -> subprocess.Popen[str]:
        return self.start(f"{_SHOP}.caller", stdin=subprocess.PIPE, stdout=subprocess.PIPE)


@contextmanager
def _running(command: list[str], **options: Any) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(command, text=True, **options) as process:
        try:
            yield process
        finally:
            process.terminate()


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def _celery_python() -> str:
    """It has the same Python, Django and psycopg as this process."""
    django, psycopg = version("django"), version("psycopg")
    home = ROOT / ".barnabas" / f"celery-{CELERY_RELEASE}-{sys.implementation.cache_tag}-{django}-{psycopg}"
    python = str(home / "bin" / "python")
    with alone(home):
        if not (home / "installed").exists():
            subprocess.run([sys.executable, "-m", "venv", home], check=True)
            packages = [f"celery[redis]=={CELERY_RELEASE}", f"django-celery-results=={RESULTS_RELEASE}"]
            packages += [f"django=={django}", f"psycopg[binary]=={psycopg}"]
            fetch(python, "-m", "pip", "install", "--disable-pip-version-check", *packages)
            (home / "installed").touch()
    return python
