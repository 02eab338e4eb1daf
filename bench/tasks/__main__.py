"""The CPU of a Django task with a stored result, beside Celery's. The goal is at most half. Linux only.

It needs Python 3.12 with Django and psycopg, and the programs of PostgreSQL and Redis.
"""

from __future__ import annotations

import argparse
import os
import shutil
import statistics
import sys
from contextlib import ExitStack
from typing import Any, Final

from bench.servers.processes import cpu_of, family_cpu_of
from bench.tasks.sides import Side, with_barnabas, with_celery
from bench.turns import rounds
from tests.support.connect import postgres_server
from tests.support.waiting import eventually

LOADS: Final = {"small": (1, 200), "large": (1000, 60)}
"""The lines of the task's argument, of about 100 bytes each, and the tasks of a turn."""
PARTS: Final = ("caller", "worker", "broker", "database")


class Meter:
    """Its own connection to the database costs neither side anything."""

    def __init__(self, connection: Any, postmaster: int) -> None:
        self._connection, self._postmaster = connection, postmaster

    def turn(self, side: Side, lines: int, count: int) -> dict[str, float]:
        """The milliseconds of CPU for a task, from the first `enqueue` until the last result is stored."""
        goal, before = self._successes(side) + count, self._cpu(side)
        side.tell_caller(f"{count} {lines}")
        eventually(lambda: self._successes(side) == goal, f"{side.name} has run all tasks", pause=0.05)
        spent = {
            part: 1000 * (end - begin) / count for part, begin, end in zip(PARTS, before, self._cpu(side), strict=True)
        }
        side.tell_caller("check")
        return spent | {"sum": sum(spent.values())}

    def _successes(self, side: Side) -> int:
        return self._connection.execute(side.count_successes).fetchone()[0]

    def _cpu(self, side: Side) -> list[float]:
        database = family_cpu_of(self._postmaster) - cpu_of(self._connection.info.backend_pid)
        return [*map(family_cpu_of, (side.caller.pid, side.worker.pid, side.broker)), database]


def compare(sides: list[Side], meter: Meter, load: str, count: int) -> None:
    """Prints the rows of one load."""
    for side in sides:  # to warm up
        meter.turn(side, *LOADS[load])
    turns: dict[str, list[dict[str, float]]] = {side.name: [] for side in sides}
    for side in rounds(sides, count):
        turns[side.name].append(meter.turn(side, *LOADS[load]))
    for name, own in turns.items():
        means = [f"{statistics.mean(turn[part] for turn in own):.2f}" for part in own[0]]
        print(f"| {load} | {name} | {' | '.join(means)} |")
    ours, theirs = ([turn["sum"] for turn in own] for own in turns.values())
    ratios = [our / their for our, their in zip(ours, theirs, strict=True)]
    print(f"ours ÷ Celery: {sum(ours) / sum(theirs):.2f}; in single rounds {min(ratios):.2f} to {max(ratios):.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5, help="the turns of each side, for each load")
    parser.add_argument("--lasting", action="store_true", help="let Celery keep its connections to the database")
    options = parser.parse_args()
    if sys.version_info < (3, 12) or postgres_server.missing() or not shutil.which("redis-server"):
        parser.error("this needs Python 3.12 or later, and the packages postgresql and redis-server")
    with postgres_server.running_postgres() as server, ExitStack() as stack:
        found = server.admin
        database = {"HOST": found.host, "PORT": found.port, "NAME": found.name, "USER": found.user}
        database |= {"PASSWORD": found.password, "OPTIONS": {"gssencmode": "disable"}}
        database |= {"CONN_MAX_AGE": None} if options.lasting else {}
        postmaster = int((server.directory / "data" / "postmaster.pid").read_text().split()[0])
        meter = Meter(stack.enter_context(found.connect()), postmaster)
        sides = [stack.enter_context(start(database)) for start in (with_barnabas, with_celery)]
        print(f"| argument | ms of CPU a task | {' | '.join(PARTS)} | sum |")
        for load in LOADS:
            compare(sides, meter, load, options.rounds)
        print(f"load average: {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
