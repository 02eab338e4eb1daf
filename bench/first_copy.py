"""A worker's CPU for a row of a first copy, from PostgreSQL into three sinks: `python -m bench.first_copy [ROWS]`

This checkout takes turns with release 0.5, and with `COPY` into a Parquet file. In a turn, a new source takes a
snapshot of the same table, and then each sink reads its topic alone. Events are JSON with schemas, in lz4.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import os
import statistics
import sys
import sysconfig
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import pyarrow.csv
import pyarrow.parquet
from confluent_kafka import Consumer, TopicPartition
from pyiceberg.catalog.sql import SqlCatalog

from bench.report.tables import markdown
from bench.servers import contenders
from bench.servers.cluster import Cluster, started
from bench.servers.processes import cpu_of, peak_rss_of
from bench.turns import rounds
from bench.workloads import topics
from bench.workloads.clients import ClientFailure
from tests.support.connect import java_worker, postgres_server
from tests.support.connect.clickhouse import servers as clickhouse
from tests.support.connect.debezium.events import CLASS, config_for
from tests.support.connect.workers import WorkerProcess
from tests.support.releases.previous_release import FIFTH_COMMIT

NOW, BEFORE, COPY = "Barnabas", "0.5", "COPY"
_TABLE: Final = """
CREATE TABLE orders (id bigint PRIMARY KEY, customer int NOT NULL, reference uuid, product text, note text,
    price numeric(12, 2), paid boolean, at timestamptz);
INSERT INTO orders SELECT n, n % 9973, md5(n::text)::uuid, 'product ' || n % 500, md5((-n)::text), n % 100000 / 100.0,
    n % 3 = 0, timestamptz '2026-01-01' + n * interval '1.000123 s' FROM generate_series(1, {}) n"""
_BROKER: Final = {"offsets.topic.replication.factor": "1"}
_POLL_SECONDS: Final = 1.0
_NUMBERS: Final = itertools.count()

Load = contextlib.AbstractContextManager[tuple[Mapping[str, object], Callable[[], int]]]
"""A connector's configuration, and a function that counts the rows that it has written."""


@dataclass(frozen=True)
class Site:
    rows: int
    folder: Path
    broker: Cluster
    postgres: postgres_server.PostgresServer
    source: postgres_server.Database
    clickhouse_port: int

    @contextlib.contextmanager
    def capture(self, prefix: str) -> Iterator[tuple[Mapping[str, object], Callable[[], int]]]:
        topics.create(self.broker, topic := f"{prefix}.public.orders")
        own = {"connector.class": CLASS, "snapshot.mode": "initial_only", "producer.override.compression.type": "lz4"}
        client = {"bootstrap.servers": self.broker.bootstrap, "group.id": "judge", "enable.metrics.push": False}
        with contextlib.closing(Consumer(client)) as judge:
            config = config_for(self.source, own, prefix=prefix)
            yield config, lambda: judge.get_watermark_offsets(TopicPartition(topic, 0))[1]

    @contextlib.contextmanager
    def iceberg(self) -> Iterator[tuple[Mapping[str, object], Callable[[], int]]]:
        with tempfile.TemporaryDirectory(dir=self.folder) as lake:
            own = {"uri": f"sqlite:///{lake}/catalog.db", "warehouse": f"file://{lake}"}
            config = {f"iceberg.catalog.{name}": value for name, value in {"type": "jdbc", **own}.items()}
            config |= {"connector.class": "org.apache.iceberg.connect.IcebergSinkConnector", "iceberg.tables": "a.b"}
            config |= {f"iceberg.tables.{it}-enabled": "true" for it in ("auto-create", "evolve-schema", "upsert-mode")}

            def count() -> int:
                last = catalog.table_exists("a.b") and catalog.load_table("a.b").current_snapshot()
                return int(last.summary["total-records"] or 0) if last and last.summary else 0

            with SqlCatalog("iceberg", **own) as catalog:
                yield config | {"iceberg.control.commit.interval-ms": "10000"}, count

    @contextlib.contextmanager
    def clickhouse(self) -> Iterator[tuple[Mapping[str, object], Callable[[], int]]]:
        database = clickhouse.Database(self.clickhouse_port)
        own = {"connector.class": clickhouse.CLASS, "debeziumCDCEnabled": "true", "auto.create": "true"}
        count = f"SELECT sum(total_rows) FROM system.tables WHERE database = '{database.name}' AND name LIKE '%orders'"
        yield database.config | own, lambda: int(database.rows(count)[0][0] or 0)
        database.sql(f"DROP DATABASE {database.name} SYNC")

    @contextlib.contextmanager
    def sql(self) -> Iterator[tuple[Mapping[str, object], Callable[[], int]]]:
        with self.postgres.new_database() as target:
            config = {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "table.name.format": "orders"}
            config |= {"connection.url": target.jdbc_url, "connection.user": target.user}
            config |= {"connection.password": target.password, "insert.mode": "upsert", "pk.mode": "record_key"}
            config |= dict.fromkeys(("delete.enabled", "truncate.enabled", "auto.create", "auto.evolve"), "true")
            exists, count = "SELECT to_regclass('orders') IS NOT NULL", "SELECT count(*) FROM orders"
            yield config, lambda: target.value(exists) and target.value(count)

    def cost(self, worker: WorkerProcess, load: Load, topic: str = "", *, name: str = "") -> float:
        """In µs for a row, from the connector's creation to its last row. One with a name stays, stopped."""
        with load as (config, count):
            stays, name = bool(name), name or f"load-{next(_NUMBERS)}"
            rest, before = worker.rest, cpu_of(worker.process.pid)
            rest.configure(name, {**config, "topics": topic} if topic else config)
            rest.wait_for(name, "RUNNING", "RUNNING")
            while count() < self.rows:  # a large table takes longer than any fixed limit
                [task] = rest.ok("GET", f"/connectors/{name}/status")["tasks"]
                if task["state"] != "RUNNING" or task.get("trace") or '"error"' in worker.log.read_text():
                    raise ClientFailure(f"{name} is {task['state']}: {worker.log.read_text()[-3000:]}")
                time.sleep(_POLL_SECONDS)
            seconds = cpu_of(worker.process.pid) - before
            rest.ok("PUT", f"/connectors/{name}/stop")
            rest.wait_for(name, "STOPPED")
            if not stays:
                rest.ok("DELETE", f"/connectors/{name}")
        return seconds / self.rows * 1e6

    def turn(self, worker: WorkerProcess) -> dict[str, float]:
        prefix = f"shop{next(_NUMBERS)}"
        costs = {"the source": self.cost(worker, self.capture(prefix))}
        for name, sink in {"Iceberg": self.iceberg, "ClickHouse": self.clickhouse, "SQL": self.sql}.items():
            costs[f"the {name} sink"] = self.cost(worker, sink(), f"{prefix}.public.orders")
            costs[f"source and {name} sink"] = costs["the source"] + costs[f"the {name} sink"]
        return costs

    def copy_into_parquet(self) -> float:
        """The CPU of this process, which leaves PostgreSQL's out, as the worker's does."""
        before, text = time.process_time(), self.folder / "orders.csv"
        with (
            self.source.connect() as connection,
            connection.cursor().copy("COPY orders TO STDOUT (FORMAT csv, HEADER)") as lines,
            text.open("wb") as file,
        ):
            file.writelines(lines)
        with (
            pyarrow.csv.open_csv(text) as batches,
            pyarrow.parquet.ParquetWriter(self.folder / "orders.parquet", batches.schema) as writer,
        ):
            for batch in batches:
                writer.write_batch(batch)
        return (time.process_time() - before) / self.rows * 1e6

    def worker(self, name: str, command: list[str] | None = None) -> WorkerProcess:
        settings = java_worker.distributed_settings(self.broker.bootstrap, f"workers-{name}")
        settings["barnabas.connect.allowed.paths"] = str(self.folder)
        if command is None:  # bench/comparison.py measures that, and the older release lacks the setting
            settings["barnabas.connect.compare.enable"] = "false"
        return WorkerProcess(self.folder / name, settings, command=command)


@contextlib.contextmanager
def running(rows: int) -> Iterator[Site]:
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    with (
        tempfile.TemporaryDirectory(prefix="bench-") as folder,
        started(contenders.barnabas(), 1, _BROKER) as broker,
        postgres_server.running_postgres() as postgres,
        postgres.new_database() as source,
        clickhouse.running("chdb") as port,
    ):
        source.sql(_TABLE.format(rows))
        yield Site(rows, Path(folder), broker, postgres, source, port)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", type=int, nargs="?", default=300_000)
    parser.add_argument("--turns", type=int, default=3, help="of each, after a smaller one that loads the code")
    options = parser.parse_args()
    # The release has its own compiled module, and borrows the connectors' packages from this environment.
    release = ["env", f"PYTHONPATH={sysconfig.get_path('purelib')}", contenders.barnabas_at(FIFTH_COMMIT).run[0]]
    found: defaultdict[str, defaultdict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    copies = []
    with running(options.rows) as site, site.worker(NOW) as now, site.worker(BEFORE, release) as before:
        workers = {NOW: now, BEFORE: before}
        with site.postgres.new_database() as small:
            small.sql(_TABLE.format(1000))
            for worker in workers.values():
                replace(site, rows=1000, source=small).turn(worker)
        for name in rounds([*workers, COPY], options.turns):
            print(f"a turn of {name}", file=sys.stderr, flush=True)
            if name == COPY:
                copies.append(site.copy_into_parquet())
                continue
            for title, cost in site.turn(workers[name]).items():
                found[f"{title}: CPU a row, µs"][name].append(cost)
        for name, worker in workers.items():
            found["the most memory, MB"][name].append(peak_rss_of(worker.process.pid))
    lines = []
    for title in sorted(found, key=lambda title: title.startswith("the most") * 2 + title.startswith("source")):
        ours, theirs = (statistics.median(found[title][name]) for name in (NOW, BEFORE))
        lines.append([title, f"{ours:.1f}", f"{theirs:.1f}", f"{ours / theirs:.2f}"])
    print(markdown([f"{options.rows:,} rows", NOW, BEFORE, f"ours ÷ {BEFORE}"], lines))
    print(f"\n`COPY` into Parquet with pyarrow takes {statistics.median(copies):.1f} µs a row.")


if __name__ == "__main__":
    main()
