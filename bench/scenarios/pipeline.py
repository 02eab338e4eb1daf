"""examples/security-events at its usual load, at ten times that, and on a backlog."""

from __future__ import annotations

import os
import re
import shutil
import statistics
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from bench.report.results import Figures
from bench.servers.contenders import Contender
from bench.servers.processes import cpu_of, family_of, pss_of
from bench.workloads.clients import ClientFailure
from bench.workloads.topics import wait_until

RATES = {"usual load": 100, "ten times": 1000}
TURNS = 3
TURN_SECONDS = 12.0
ATTACK_EVERY = 1.0
BACKLOG = 50_000
LAST_ATTACKS = 16
"""Enough that every source file and partition is likely to end with one."""


@contextmanager
def _metered() -> Iterator[Meter]:
    from tests.support.security_events import Alert, Generator, running

    with (
        tempfile.TemporaryDirectory(prefix="bench-") as folder,
        running(Path(folder)) as parts,
        parts.reader(Alert) as alerts,
    ):
        parts.start_streams(key="address", port_names=True)
        parts.start_workers(concurrency=8)
        alerts.assign({("alerts", 0): "earliest"})
        yield Meter(parts, Generator(seed=1), alerts)


def with_default_intervals(contender: Contender) -> Figures:
    """The usual load, on a copy of the example that lacks the lines which set its intervals."""
    from tests.support.security_events import EXAMPLE, module

    python = SimpleNamespace(executable=str(Path(contender.run[0]).with_name("python")))
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        copy = shutil.copytree(EXAMPLE, Path(folder) / "example")
        for file in (copy / "platform.yaml", copy / "rules.sql", copy / "stream.py"):
            file.write_text(re.sub(r".*(commit.interval|transaction\.boundary).*\n", "", file.read_text()))
        with mock.patch.multiple(module("pipeline"), HERE=copy, sys=python), _metered() as meter:
            meter.backlog(BACKLOG // 50)  # warms up
            figures, delays = meter.turn(RATES["usual load"], 2 * TURN_SECONDS)
    return figures | {"event to alert, p50, ms": 1000 * statistics.median(delays)}


def pipeline(_: Contender, figures: Figures) -> None:
    with _metered() as meter:
        meter.backlog(BACKLOG // 10)  # warms up
        turns = [{name: meter.turn(rate) for name, rate in RATES.items()} for _ in range(TURNS)]
        for name in RATES:
            measured, delays = zip(*(turn[name] for turn in turns), strict=True)
            figures |= {
                f"{name}: {title}": statistics.median(each[title] for each in measured) for title in measured[0]
            }
            cuts = statistics.quantiles([1000 * each for turn in delays for each in turn], n=20, method="inclusive")
            figures |= {f"{name}: event to alert, p50, ms": cuts[9], f"{name}: event to alert, p95, ms": cuts[18]}
        figures["a backlog: events a second"] = statistics.median(meter.backlog(BACKLOG) for _ in range(TURNS))
        figures["a backlog: memory afterwards, MB"] = sum(map(pss_of, _processes()))
        meter.check()


def _processes() -> list[int]:
    """Without this one, which makes the events."""
    return family_of(os.getpid())[1:]


class Meter:
    def __init__(self, parts, generator, alerts) -> None:
        self._parts, self._generator, self._alerts = parts, generator, alerts
        self._seen: Counter[tuple[str, str]] = Counter()
        self._delays: list[float] = []

    def turn(self, rate: int, at_least: float = TURN_SECONDS) -> tuple[Figures, list[float]]:
        """It lasts until the last alert, so the rate falls if the pipeline cannot keep up."""
        feed, stop, processes = self._parts.feed, threading.Event(), _processes()
        began, sent, cpu = time.monotonic(), feed.sent.total(), sum(map(cpu_of, processes))
        self._delays = []
        with ThreadPoolExecutor(1) as pool:
            feeding = pool.submit(feed.run, self._generator, rate, ATTACK_EVERY, stop)
            try:
                while time.monotonic() < began + at_least:
                    self._receive()
            finally:
                stop.set()
            feeding.result()
        wait_until(self._receive, "the alerts")
        seconds = time.monotonic() - began
        return {
            "events a second": (feed.sent.total() - sent) / seconds,
            "CPU, % of a core": 100 * (sum(map(cpu_of, processes)) - cpu) / seconds,
            "memory, MB": sum(map(pss_of, processes)),
        }, self._delays.copy()

    def backlog(self, count: int) -> float:
        """Events a second, from writing them all to the files until the attacks at their end have alerts."""
        now = datetime.now(UTC)
        lines = [line for _ in range(count) if (line := self._generator.usual(now)).source != "audit"]
        lines += [line for _ in range(LAST_ATTACKS) for line in self._generator.attack(now)]
        began = time.monotonic()
        self._parts.feed.send(lines)
        wait_until(self._receive, "the alerts of a backlog")
        return len(lines) / (time.monotonic() - began)

    def check(self) -> None:
        sent = self._parts.feed.sent.total()
        wait_until(lambda: self._archived() >= sent, "the archive")
        self._receive()
        if self._seen != Counter((attack.rule, attack.address) for attack in self._generator.planted):
            raise ClientFailure("the alerts are not one for each attack")
        if (archived := self._archived()) != sent:
            raise ClientFailure(f"the archive has {archived} rows for {sent} events")

    def _archived(self) -> int:
        from pyarrow.parquet import read_metadata

        return sum(read_metadata(file).num_rows for file in self._parts.folder.glob("archive/topics/**/*.parquet"))

    def _receive(self) -> bool:
        """Whether each attack has had its alert."""
        self._parts.check()
        for record in self._alerts.read(max_wait=0.2):
            self._seen[record.value.rule, record.value.address] += 1
            self._delays.append(time.time() - record.value.time.timestamp())
        return len(self._seen) >= len(self._generator.planted)
