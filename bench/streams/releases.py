"""Streams and SQL beside those of another release: `python -m bench.streams.releases ITS_VENV/bin [PART]...`

It also measures what the watermark costs, with applications that first send their input through a repartition topic.
"""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from bench.report.results import Figures
from bench.servers.cluster import Cluster, started
from bench.servers.contenders import this_checkout
from bench.sql.server import QUERIES, SqlTrial
from bench.streams import comparison, orders, with_barnabas
from bench.streams.comparison import BROKER_SETTINGS, COMMIT_MS, FULL, WORKS, compare_cpu
from bench.streams.libraries import Library
from bench.streams.trial import Trial

_NAMES: Final = ("other", "this")
_SIZE: Final = replace(FULL, rounds=7, most_blocks=3)
Column = Callable[[str], Figures]


class _Moved(Trial):
    def catch_up(self, topic: str = "orders") -> None:
        super().catch_up(topic)
        if topic == "orders":
            super().catch_up("moved-repartition")


def _libraries(homes: Sequence[Path], program: str, *arguments: str, moved: str = "") -> list[Library]:
    runs = [(str(home / program), *arguments) for home in homes]
    return [Library(name, run, {"MOVED": moved}) for name, run in zip(_NAMES, runs, strict=True)]


def _applications(homes: Sequence[Path], moved: str = "") -> list[Library]:
    return _libraries(homes, "python", with_barnabas.__file__, moved=moved)


def streams(cluster: Cluster, homes: Sequence[Path], column: Column) -> None:
    for work in WORKS:
        compare_cpu([Trial(cluster, each, work.kind, COMMIT_MS) for each in _applications(homes)], work, _SIZE, column)
    for each in _applications(homes):
        column(each.name).update(comparison.latency(cluster, each, _SIZE))


def sql(cluster: Cluster, homes: Sequence[Path], column: Column) -> None:
    servers = _libraries(homes, "barnabas", "sql", "server")
    for work in WORKS:
        if work.kind in QUERIES:
            compare_cpu([SqlTrial(cluster, each, work.kind, COMMIT_MS) for each in servers], work, _SIZE, column)


def repartitioned(cluster: Cluster, homes: Sequence[Path], column: Column) -> None:
    applications = _applications(homes, moved="1")
    for work in WORKS[1], WORKS[-1]:
        compare_cpu([_Moved(cluster, each, work.kind, COMMIT_MS) for each in applications], work, _SIZE, column)
    for each in applications:
        with _Moved(cluster, each, "join", comparison.DEFAULT_COMMIT_MS) as trial:
            trial.start()
            trial.load_users(WORKS[-1].users)
            trial.turn(orders.random_blocks(1000), 1)
            column(each.name).update(comparison.latency_of(trial, _SIZE))


def backlog(cluster: Cluster, homes: Sequence[Path], column: Column) -> None:
    for count in 3, 30:
        for each in _applications(homes, moved="1"):
            with _Moved(cluster, each, "join", COMMIT_MS) as trial:
                trial.start()
                trial.load_users(1000)
                trial.turn(orders.random_blocks(1000), count)
                column(each.name)[f"memory of a join with {count * orders.BLOCK:,} records, MB"] = trial.peak_rss()
                trial.check()


def main(other: str, *parts: str) -> None:
    known = {part.__name__: part for part in (streams, sql, repartitioned, backlog)}
    with started(this_checkout(), 1, BROKER_SETTINGS) as cluster:
        for name in parts or known:
            figures = defaultdict[str, Figures](dict)
            known[name](cluster, [Path(other).absolute(), Path(sys.executable).parent], figures.__getitem__)
            for title, before in figures["other"].items():
                now = figures["this"][title]
                print(f"{name}, {title}: {before:.1f} and {now:.1f}, a ratio of {now / before:.2f}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
