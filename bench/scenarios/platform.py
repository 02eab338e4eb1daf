"""What the whole of `barnabas dev --all` needs to start and to rest, beside a single node of Apache Kafka."""

from __future__ import annotations

import os
import select
import statistics
import subprocess
import tempfile
import time
from collections.abc import Sequence

from barnabas.local.services import SERVICES
from barnabas.testing.ports import claimed
from bench import turns
from bench.report.results import Figures
from bench.servers.cluster import START_SECONDS, NodeFailure, started
from bench.servers.contenders import BARNABAS, KAFKA, Contender
from bench.servers.processes import cpu_of, family_of, pss_of, rss_of

PLATFORM_TABLE = "platform"
SETTLE_SECONDS = 3.0
IDLE_SECONDS = 5.0


def compare(contenders: Sequence[Contender]) -> dict[str, Figures]:
    """The medians of several starts."""
    seen: dict[str, list[Figures]] = {}
    for contender in turns.rounds([each for each in contenders if each.name in (BARNABAS, KAFKA)]):
        seen.setdefault(contender.name, []).append((_node if contender.name == KAFKA else _platform)(contender))
    return {
        name: {title: statistics.median(run[title] for run in runs) for title in runs[0]} for name, runs in seen.items()
    }


def _node(contender: Contender) -> Figures:
    with started(contender, 1) as cluster:
        return _measure(cluster.processes[1].pid, cluster.began)


def _platform(contender: Contender) -> Figures:
    with tempfile.TemporaryDirectory(prefix="bench-") as directory, claimed(3, 3, services=SERVICES) as port:
        command = [contender.run[0], "dev", "--all", "--base-port", str(port)]
        began = time.monotonic()
        with subprocess.Popen(
            command, cwd=directory, env={**os.environ, **contender.environment}, stdout=subprocess.PIPE, text=True
        ) as process:
            assert process.stdout is not None
            try:
                has_spoken, _, _ = select.select([process.stdout], [], [], START_SECONDS)
                if not has_spoken or not process.stdout.readline().startswith("ready: "):
                    raise NodeFailure("`barnabas dev --all` did not start")
                return _measure(process.pid, began)
            finally:
                process.terminate()


def _measure(pid: int, began: float) -> Figures:
    """The process has just become ready."""
    seconds, to_start = time.monotonic() - began, sum(map(cpu_of, family_of(pid)))
    time.sleep(SETTLE_SECONDS)
    family = family_of(pid)
    before, since = sum(map(cpu_of, family)), time.monotonic()
    time.sleep(IDLE_SECONDS)
    idle = (sum(map(cpu_of, family)) - before) / (time.monotonic() - since)
    return {
        "CPU until ready, s": to_start,
        "time until ready, s": seconds,
        "idle memory, shared pages counted once (PSS), MB": sum(map(pss_of, family)),
        "idle memory, shared pages counted in each process (RSS), MB": sum(map(rss_of, family)),
        "idle CPU, % of a core": 100 * idle,
    }
