"""Everything that a run has measured, and its JSON file."""

from __future__ import annotations

import os
import platform
import statistics
import sys
from collections.abc import Sequence
from pathlib import Path

import msgspec

from bench.warmup import WarmUp, Window

Figures = dict[str, float]
"""One contender's figures, by the title of their row. A title ends with its unit."""
UNSTEADY = "†"


def note_warm_up(figures: Figures, warmed: WarmUp, words: str = "") -> None:
    """If its time ran out, the tables mark the contender's figures whose titles have these words."""
    print(f"  {'steady' if warmed.steady else 'NOT steady'} after {warmed.seconds:.0f} s: {words}", file=sys.stderr)
    if warmed.steady:
        figures.pop(UNSTEADY + words, None)
    else:
        figures[UNSTEADY + words] = warmed.seconds


def is_unsteady(figures: Figures, title: str) -> bool:
    return any(note.startswith(UNSTEADY) and note.removeprefix(UNSTEADY) in title for note in figures)


class Outcome(msgspec.Struct):
    """One contender under one load. `costs` are seconds of the server's CPU for one unit; each turn has one."""

    costs: list[float]
    rates: list[float]
    warm_seconds: float
    steady: bool
    warm_costs: list[float]
    """Of each window of the warm-up. The first one is the cold figure."""
    warm_compiler_shares: list[float] = []
    p50_ms: float | None = None
    p99_ms: float | None = None

    @classmethod
    def of(cls, warm: WarmUp, turns: Sequence[Window], free: Sequence[Window] = ()) -> Outcome:
        """Rates and latencies come from the `free` turns, if there are any."""
        free = free or turns
        outcome = cls(
            [turn.cost for turn in turns],
            [turn.rate for turn in free],
            warm.seconds,
            warm.steady,
            [window.cost for window in warm.windows],
            [round(window.compiler_seconds / window.cpu_seconds, 3) for window in warm.windows],
        )
        if all(len(turn.latencies_ms) > 1 for turn in free):
            cuts = [statistics.quantiles(turn.latencies_ms, n=100, method="inclusive") for turn in free]
            outcome.p50_ms = statistics.median(each[49] for each in cuts)
            outcome.p99_ms = statistics.median(each[98] for each in cuts)
        return outcome

    @property
    def cost(self) -> float:
        """Without the best and the worst turn. A median of short turns would leave out the garbage collector."""
        return statistics.mean(sorted(self.costs)[1:-1] or self.costs)

    @property
    def rate(self) -> float:
        return statistics.median(self.rates)


class Results(msgspec.Struct):
    machine: str = ""
    versions: dict[str, str] = {}
    loads: dict[int, dict[str, dict[str, Outcome]]] = {}
    """By the number of nodes, the load and the contender."""
    figures: dict[str, dict[str, Figures]] = {}
    """By the table and the contender."""
    failures: dict[str, str] = {}
    """Why a step has no figures."""
    secure: bool = False
    """Whether the loads ran with TLS, SCRAM, ACLs and a quota."""
    synced: bool = False
    """Whether the servers responded only when the records were on disk."""
    repeats: list[Results] = []
    """The figures of the second run and later ones."""

    @property
    def runs(self) -> list[Results]:
        return [self, *self.repeats]

    @property
    def all_failures(self) -> dict[str, str]:
        return {
            f"{step} in run {number}" if self.repeats else step: why
            for number, run in enumerate(self.runs, start=1)
            for step, why in run.failures.items()
        }

    def column(self, table: str, contender: str) -> Figures:
        """The figures of a contender in a table, to add to."""
        return self.figures.setdefault(table, {}).setdefault(contender, {})

    def save(self, file: Path) -> None:
        """Replace the file atomically, so that an interrupted run leaves what it had."""
        file.parent.mkdir(parents=True, exist_ok=True)
        scratch = file.with_name(file.name + ".tmp")
        scratch.write_bytes(msgspec.json.format(msgspec.json.encode(self), indent=1) + b"\n")
        scratch.replace(file)

    @classmethod
    def read(cls, file: Path) -> Results:
        if "machine" not in msgspec.json.decode(file.read_bytes()):  # earlier commits wrote only one table
            return cls(figures={"figures": msgspec.json.decode(file.read_bytes(), type=dict[str, Figures])})
        return msgspec.json.decode(file.read_bytes(), type=cls)


def this_machine() -> str:
    """For example `2 cores (AMD EPYC), 24 GB, Linux 6.1, Python 3.11.7`."""
    lines = Path("/proc/cpuinfo").read_text().splitlines()
    model = next((line.partition(":")[2].strip() for line in lines if "model name" in line), platform.machine())
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    kernel = ".".join(platform.release().split(".")[:2])
    cores = len(os.sched_getaffinity(0))
    return f"{cores} cores ({model}), {memory:.0f} GB, Linux {kernel}, Python {platform.python_version()}"
