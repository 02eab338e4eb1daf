"""The schema registry: its start, also with many schemas, and the lookups that each consumer begins with."""

from __future__ import annotations

import contextlib
import selectors
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from barnabas.cli.without_typer import registry_command
from barnabas.client import blocking
from barnabas.local import handover
from barnabas.registry.records import Record, Schema, SchemaVersion, encode
from barnabas.registry.subjects import DEFAULT_CONTEXT, Subject
from bench.report.results import Figures
from bench.servers.cluster import Cluster, started
from bench.servers.contenders import Contender
from bench.servers.processes import cpu_of, rss_of
from bench.workloads import topics

_FEW: Final = 1000
_MANY: Final = 10_000
_LONG: Final = 10_000
"""Characters of each of the many."""
_FIELD: Final = '{{"name":"field{}","type":"string"}}'
_SECONDS: Final = 5.0
_CONNECTIONS: Final = 8
_PACE: Final = 200
"""Lookups a second when the time of each one is measured."""


def registry(contender: Contender, figures: Figures) -> None:
    with started(contender) as cluster, tempfile.TemporaryDirectory() as directory:
        config = Path(directory, "registry.properties")
        config.write_text(f"listeners=http://127.0.0.1:0\nkafkastore.bootstrap.servers={cluster.bootstrap}\n")
        _write(cluster, "_schemas", _FEW, 500)
        with _running(config):
            pass  # the first one makes the topic's consumers wait for its leader
        with _running(config) as node:
            figures["registry: start, s"] = node.seconds
            _look_up(node, figures)
        _write(cluster, "many", _MANY, _LONG)
        with _running(config, "kafkastore.topic=many") as node:
            figures["registry: start with 10,000 schemas in 100 MB, s"] = node.seconds
            figures["registry: the same, CPU, s"] = cpu_of(node.pid)
            figures["registry: the same, MB"] = rss_of(node.pid)


@dataclass(frozen=True, slots=True)
class _Node:
    """A registry's process. `seconds` is how long its start took."""

    pid: int
    port: int
    seconds: float


@contextlib.contextmanager
def _running(config: Path, *overrides: str) -> Iterator[_Node]:
    began = time.monotonic()
    command, env = registry_command(config), handover.environment_with(overrides)
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, env=env) as process:
        assert process.stdout is not None
        try:
            ready = process.stdout.readline()
            assert ready.startswith("ready: "), ready
            yield _Node(process.pid, int(ready.rpartition(":")[2]), time.monotonic() - began)
        finally:
            process.terminate()


def _write(cluster: Cluster, topic: str, count: int, length: int) -> None:
    """Put schemas into a topic as a registry does. This says nothing about how fast it registers them."""
    topics.create(cluster, topic, partitions=1, settings={"cleanup.policy": "compact"})
    with blocking.Producer(cluster.bootstrap) as producer:
        receipts = [producer.send_soon(topic, value, key=key) for key, value in map(encode, _schemas(count, length))]
        for receipt in receipts:
            receipt.wait()


def _schemas(count: int, length: int) -> Iterable[Record]:
    fields = ",".join(_FIELD.format(number) for number in range(length // 36))
    for id in range(1, count + 1):
        text = f'{{"type":"record","name":"R{id}","fields":[{fields}]}}'
        yield SchemaVersion(Subject(DEFAULT_CONTEXT, f"subject-{id}"), 1, id, Schema(text))


def _look_up(node: _Node, figures: Figures) -> None:
    with _Lookups(node.port) as lookups:
        lookups.run(1.0)
        before = cpu_of(node.pid)
        done = len(lookups.run(_SECONDS))
        figures["registry: lookups by id a second"] = done / _SECONDS
        figures["registry: lookups for each second of its CPU"] = done / (cpu_of(node.pid) - before)
        times = lookups.run(_SECONDS, _PACE)
        figures[f"registry: lookup at {_PACE}/s p50, ms"] = statistics.median(times) * 1000
        figures[f"registry: lookup at {_PACE}/s p99, ms"] = statistics.quantiles(times, n=100)[98] * 1000


@dataclass(slots=True)
class _Lookups:
    """Clients that ask for one schema after another, each on a connection that stays open."""

    port: int
    _selector: selectors.BaseSelector = field(default_factory=selectors.SelectSelector)
    """It waits to the microsecond; others to the millisecond."""
    _stack: contextlib.ExitStack = field(default_factory=contextlib.ExitStack)
    _free: list[socket.socket] = field(default_factory=list)
    _next: int = 0

    def __enter__(self) -> _Lookups:
        self._stack.enter_context(self._selector)
        for _ in range(_CONNECTIONS):
            connection = self._stack.enter_context(socket.create_connection(("127.0.0.1", self.port)))
            self._selector.register(connection, selectors.EVENT_READ)
            self._free.append(connection)
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def run(self, seconds: float, rate: float | None = None) -> list[float]:
        """The seconds that each lookup took. `rate`: how many a second to begin, instead of as many as it goes."""
        began, times, sent_at, begun = time.perf_counter(), list[float](), dict[object, float](), 0
        while (now := time.perf_counter()) < began + seconds or sent_at:
            while self._free and now < began + seconds and (rate is None or now >= began + begun / rate):
                connection = self._free.pop()
                self._next = self._next % _FEW + 1
                sent_at[connection] = now if rate is None else began + begun / rate
                connection.sendall(f"GET /schemas/ids/{self._next} HTTP/1.1\r\nHost: a\r\n\r\n".encode())
                begun += 1
            # Not to wait at all would take a processor from the cluster, and then this is what is measured.
            next_at = None if rate is None or not self._free else max(0.0, began + begun / rate - now)
            for key, _ in self._selector.select(next_at):
                assert isinstance(key.fileobj, socket.socket)
                answer = key.fileobj.recv(65536)
                assert answer.startswith(b"HTTP/1.1 200 "), answer
                assert answer.endswith(b"}"), answer
                times.append(time.perf_counter() - sent_at.pop(key.fileobj))
                self._free.append(key.fileobj)
        return times
