"""`pytest --costs FILE` records what each test took, and prints the files that took the most CPU.

A test's CPU includes that of the nodes and programs that it starts. Only Linux tells it while they still run.
"""

from __future__ import annotations

import os
import time
from collections import Counter
from collections.abc import Generator
from pathlib import Path

import pytest


def cpu_of_children(pid: int) -> float:
    """The seconds of all that run below this process, with those of their children that have ended."""
    seconds = 0.0
    try:
        for thread in os.listdir(f"/proc/{pid}/task"):
            for child in Path(f"/proc/{pid}/task/{thread}/children").read_text().split():
                ticks = Path(f"/proc/{child}/stat").read_text().rpartition(")")[2].split()[11:15]
                seconds += sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK") + cpu_of_children(int(child))
    except (FileNotFoundError, ProcessLookupError):
        pass  # it has just ended, so its parent's next count has it
    return seconds


def cpu_so_far() -> float:
    ended = os.times()
    return time.process_time() + ended.children_user + ended.children_system + cpu_of_children(os.getpid())


class Costs:
    def __init__(self, file: Path) -> None:
        self._file = file
        self._counted = 0.0
        self._cpu: Counter[str] = Counter()
        self._wall: Counter[str] = Counter()

    def pytest_collection_finish(self) -> None:
        self._counted = cpu_so_far()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if report.when == "teardown":
            before, self._counted = self._counted, cpu_so_far()
            report.cpu = max(0.0, self._counted - before)  # an orphan takes its seconds with it
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._cpu[report.nodeid] += getattr(report, "cpu", 0.0)
        self._wall[report.nodeid] += report.duration

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
        if hasattr(config, "workerinput"):
            return
        cpu, wall = Counter(), Counter()
        self._file.parent.mkdir(parents=True, exist_ok=True)
        with self._file.open("w", encoding="utf-8") as table:
            for test in sorted(self._wall):
                print(f"{self._cpu[test]:.3f}\t{self._wall[test]:.3f}\t{test}", file=table)
                cpu[test.partition("::")[0]] += self._cpu[test]
                wall[test.partition("::")[0]] += self._wall[test]
        terminalreporter.section(f"{cpu.total():.0f} s of CPU; {self._file} has each test's CPU and wall time")
        for file, seconds in cpu.most_common(10):
            terminalreporter.write_line(f"{seconds:6.1f} s CPU {wall[file]:6.1f} s wall  {file}")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--costs", type=Path, metavar="FILE", help="write each test's CPU and wall seconds to this file")


def pytest_configure(config: pytest.Config) -> None:
    if file := config.getoption("costs"):
        config.pluginmanager.register(Costs(file))
