"""A worker's CPU for comparing a row, beside that for copying it: `python -m bench.comparison [ROWS]`

A table of PostgreSQL is copied into each kind of target, and then compared by a new worker. That is repeated with ten
times the rows, to show whether memory stays flat. All times are the worker's CPU time, not the clock's.
"""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Iterator
from contextlib import nullcontext

from bench.first_copy import Load, Site, running
from bench.report.tables import markdown
from bench.servers.processes import cpu_of, peak_rss_of
from bench.workloads.clients import ClientFailure
from tests.support.connect import java_worker
from tests.support.connect.workers import WorkerProcess

_TARGETS = {"Iceberg": Site.iceberg, "ClickHouse": Site.clickhouse, "SQL": Site.sql}


def _worker(site: Site) -> WorkerProcess:
    settings = java_worker.distributed_settings(site.broker.bootstrap, "workers")
    settings |= {"barnabas.connect.allowed.paths": str(site.folder), "barnabas.connect.compare.enable": "false"}
    return WorkerProcess(site.folder / "worker", settings)


def _compare(worker: WorkerProcess, rows: int) -> float:
    """In µs for a row."""
    before = cpu_of(worker.process.pid)
    response = worker.rest.post("/connectors/sink/verify", json={"sources": ["source"]}).raise_for_status()
    last = json.loads(response.text.rpartition("data: ")[2])
    if [(table["state"], table["rows"]) for table in last.get("tables", ())] != [("equal", rows)]:
        raise ClientFailure(f"the copy is not equal: {last}")
    return (cpu_of(worker.process.pid) - before) / rows * 1e6


def _lines(site: Site, targets: list[str]) -> Iterator[list[str]]:
    with site.capture("shop") as (config, count):
        with _worker(site) as worker:  # a comparison reads the tables of the publication
            reading = site.cost(worker, nullcontext(({**config, "snapshot.mode": "initial"}, count)), name="source")
        for target in targets:
            load: Load = _TARGETS[target](site)
            with load as sink:
                with _worker(site) as worker:
                    copying = reading + site.cost(worker, nullcontext(sink), "shop.public.orders", name="sink")
                with _worker(site) as worker:  # the peak of its memory is then the comparison's
                    comparing, memory = _compare(worker, site.rows), peak_rss_of(worker.process.pid)
                    worker.rest.ok("DELETE", "/connectors/sink/offsets")
                    worker.rest.ok("DELETE", "/connectors/sink")
            figures = [f"{copying:.1f}", f"{comparing:.1f}", f"{comparing / copying:.2f}", f"{memory:.0f}"]
            print(line := [target, f"{site.rows:,}", *figures], file=sys.stderr, flush=True)
            yield line


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", type=int, nargs="?", default=100_000)
    parser.add_argument("--only", choices=_TARGETS, help="one kind of target")
    options, lines = parser.parse_args(), list[list[str]]()
    for rows in (options.rows, 10 * options.rows):
        with running(rows) as site:
            lines += _lines(site, [options.only] if options.only else [*_TARGETS])
    print(markdown(["target", "rows", "copying, µs", "comparing, µs", "comparing ÷ copying", "memory, MB"], lines))


if __name__ == "__main__":
    main()
