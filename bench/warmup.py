"""Measures a window of load, and decides from a row of windows whether a server is warm.

A server is warm when its latest windows have the same rate and the same CPU for a unit of work as those before them,
and its just-in-time compilers have all but stopped. The compilers matter because a JVM's figures can stand still for
many seconds while a queue of methods waits for them.
"""

from __future__ import annotations

import statistics
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Protocol

WINDOW_SECONDS = 0.5
TOLERANCE = 0.05
COMPILER_SHARE = 0.05
"""Of the server's CPU. A JVM never stops compiling altogether."""
LEAST_SPAN, MAX_SPAN = 2, 8
"""How many windows are compared with as many before them: a third of all, within these bounds."""
MAX_SECONDS = 180.0


class Server(Protocol):
    def cpu_seconds(self) -> float: ...
    def compiler_seconds(self) -> float: ...


@dataclass(frozen=True, slots=True)
class Window:
    """A stretch of load: the units of work, and the seconds that they took on the clock and on the server's CPU."""

    count: float
    seconds: float
    cpu_seconds: float
    compiler_seconds: float = 0.0
    latencies_ms: list[float] = field(default_factory=list)

    @property
    def rate(self) -> float:
        return self.count / self.seconds

    @property
    def cost(self) -> float:
        """Seconds of the server's CPU for one unit. Compilers are left out: after hours, they would be idle."""
        return (self.cpu_seconds - self.compiler_seconds) / self.count


@dataclass(frozen=True, slots=True)
class WarmUp:
    """How a warm-up went. `seconds` counts only the time under load. If `steady` is false, its time ran out."""

    seconds: float
    steady: bool
    windows: Sequence[Window]


def measure(server: Server, work: Callable[[], tuple[float, list[float]]]) -> Window:
    """`work` returns how many units it did, and their latencies if it knows them."""
    compiler = server.compiler_seconds()
    cpu, began = server.cpu_seconds(), time.monotonic()
    count, latencies = work()
    seconds, cpu = time.monotonic() - began, server.cpu_seconds() - cpu
    return Window(count, seconds, cpu, max(0.0, server.compiler_seconds() - compiler), latencies)


def is_steady(windows: Sequence[Window], *, paced: bool = False) -> bool:
    """Whether the latest windows show a warm server. The rate of a `paced` load says nothing about that."""
    span = min(MAX_SPAN, max(LEAST_SPAN, len(windows) // 3))
    if len(windows) < 2 * span:
        return False
    before, latest = windows[-2 * span : -span], windows[-span:]

    def same(figure: Callable[[Window], float]) -> bool:
        old, new = statistics.median(map(figure, before)), statistics.median(map(figure, latest))
        return abs(new - old) <= TOLERANCE * old

    compiling = sum(w.compiler_seconds for w in latest) > COMPILER_SHARE * sum(w.cpu_seconds for w in latest)
    return (paced or same(lambda w: w.rate)) and same(lambda w: w.cost) and not compiling


def warm_up(
    window: Callable[[], Window],
    least_seconds: float = 0.0,
    most_seconds: float = MAX_SECONDS,
    clock: Callable[[], float] = time.monotonic,
    *,
    paced: bool = False,
) -> WarmUp:
    """Run windows until they are steady, or until `most_seconds` have passed and there are enough to tell."""
    windows: list[Window] = []
    began = clock()
    while True:
        windows.append(window())
        passed = clock() - began
        steady = passed >= least_seconds and is_steady(windows, paced=paced)
        if steady or (passed >= most_seconds and len(windows) >= 2 * LEAST_SPAN):
            return WarmUp(sum(w.seconds for w in windows), steady, windows)
