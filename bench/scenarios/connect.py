"""Our Connect worker beside Java's: the start, files in and out, and databases' rows and changes beside Debezium.

Both are distributed workers on the same broker, with the same connector configurations. Under each load, Java's worker
warms up, and then the two take turns. Only the worker's own CPU counts, without that of Java's compilers.
"""

from __future__ import annotations

import contextlib
import statistics
import sys
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

from bench.report.results import Figures, note_warm_up
from bench.servers.cluster import Cluster, started
from bench.servers.contenders import BARNABAS, KAFKA, Contender
from bench.servers.processes import compiler_cpu_of, cpu_of, peak_rss_of, rss_of
from bench.turns import rounds
from bench.warmup import Window, measure, warm_up
from bench.workloads import topics
from tests.support.connect import java_worker, mariadb_server, postgres_server
from tests.support.connect.debezium.events import CLASS, config_for
from tests.support.connect.mariadb_server import BINLOG, MariadbServer
from tests.support.connect.mysql.events import worker_config
from tests.support.connect.postgres_server import PostgresServer
from tests.support.connect.workers import STRINGS, Rest, WorkerProcess
from tests.support.waiting import eventually

CONNECT_TABLE = "connect"
RECORDS = 100_000
"""In one turn."""
ROWS_IN_A_TRANSACTION = 100
LINE = b"x" * 99
BROKER = {
    "log.retention.bytes": str(256 << 20),
    "log.segment.bytes": str(64 << 20),
    "log.retention.check.interval.ms": "5000",
    "offsets.topic.replication.factor": "1",
}
JVM = (*java_worker.JVM, "-XX:-UseDynamicNumberOfCompilerThreads")
WITHOUT_SCHEMAS = {
    **dict.fromkeys(("key.converter", "value.converter"), "org.apache.kafka.connect.json.JsonConverter"),
    **dict.fromkeys(("key.converter.schemas.enable", "value.converter.schemas.enable"), "false"),
}
ORDERS = "CREATE TABLE orders (id bigserial PRIMARY KEY, name text, price numeric(12, 2), at timestamptz)"
INSERT = "INSERT INTO orders (name, price, at) SELECT md5(n::text), n / 100.0, now() FROM generate_series(1, {}) n"
IS_STREAMING = """SELECT FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid
    WHERE database = current_database() AND state = 'streaming'"""
MARIADB_ORDERS = "CREATE TABLE orders (id bigint AUTO_INCREMENT KEY, name text, price decimal(12, 2), at timestamp(6))"
MARIADB_INSERT = "INSERT INTO orders (name, price, at) SELECT md5(seq), seq / 100, now(6) FROM seq_1_to_{}"

Turn = Callable[[], None]
"""Moves `RECORDS` records through a worker."""


@dataclass(frozen=True, slots=True)
class Worker:
    name: str
    pid: int
    rest: Rest
    directory: Path
    broker: Cluster
    postgres: PostgresServer
    mariadb: MariadbServer

    def cpu_seconds(self) -> float:
        return cpu_of(self.pid)

    def compiler_seconds(self) -> float:
        return compiler_cpu_of(self.pid)

    @contextlib.contextmanager
    def running(self, config: Mapping[str, str]) -> Iterator[None]:
        name = f"load-{uuid.uuid4().hex}"  # a new name has no offsets
        self.rest.configure(name, config)
        self.rest.wait_for(name, "RUNNING", "RUNNING")
        yield
        self.rest.ok("PUT", f"/connectors/{name}/stop")
        self.rest.wait_for(name, "STOPPED")
        self.rest.ok("DELETE", f"/connectors/{name}")

    @contextlib.contextmanager
    def topic(self, name: str) -> Iterator[Turn]:
        """Creates the topic. The function returns once it has `RECORDS` more records than the last time."""
        topics.create(self.broker, name)
        settings = {"bootstrap.servers": self.broker.bootstrap, "group.id": "judge", "log_level": 0}
        expected = 0

        def wait() -> None:
            nonlocal expected
            expected += RECORDS
            eventually(lambda: judge.get_watermark_offsets(TopicPartition(name, 0))[1] >= expected, name, pause=0.05)

        with contextlib.closing(Consumer(settings)) as judge:
            yield wait


@contextlib.contextmanager
def file_source(worker: Worker) -> Iterator[Turn]:
    path, topic = worker.directory / "in.txt", f"{worker.name}-lines"
    config = {"connector.class": "FileStreamSource", "file": str(path), "topic": topic, **STRINGS}
    with path.open("ab") as file, worker.topic(topic) as wait, worker.running(config):

        def turn() -> None:
            file.write((LINE + b"\n") * RECORDS)
            file.flush()
            wait()

        yield turn
    path.unlink()


@contextlib.contextmanager
def file_sink(worker: Worker) -> Iterator[Turn]:
    path, topic = worker.directory / "out.txt", f"{worker.name}-input"
    config = {"connector.class": "FileStreamSink", "file": str(path), "topics": topic, **STRINGS}
    producer = Producer({"bootstrap.servers": worker.broker.bootstrap, "queue.buffering.max.messages": RECORDS})
    with path.open("ab") as file, worker.topic(topic), worker.running(config):

        def turn() -> None:
            expected = path.stat().st_size + RECORDS * (len(LINE) + 1)
            for _ in range(RECORDS):
                producer.produce(topic, LINE)
            producer.flush()
            # Java's sink may keep the last lines in a buffer until it commits.
            eventually(lambda: path.stat().st_size >= expected - 16_384, "the file has the records", pause=0.05)
            file.truncate(0)

        yield turn


@contextlib.contextmanager
def snapshot(worker: Worker) -> Iterator[Turn]:
    """Each turn is a new connector that reads the same table."""
    prefix = f"{worker.name}-snapshot"
    with worker.postgres.new_database() as database, worker.topic(f"{prefix}.public.orders") as wait:
        database.sql(f"{ORDERS}; {INSERT.format(RECORDS)}")
        config = config_for(database, {"connector.class": CLASS, "snapshot.mode": "initial_only"}, prefix=prefix)

        def turn() -> None:
            with worker.running(config | WITHOUT_SCHEMAS):
                wait()

        yield turn


@contextlib.contextmanager
def stream(worker: Worker) -> Iterator[Turn]:
    prefix = f"{worker.name}-stream"
    transactions = f"""DO $$ BEGIN FOR done IN 1..{RECORDS // ROWS_IN_A_TRANSACTION} LOOP
        {INSERT.format(ROWS_IN_A_TRANSACTION)}; COMMIT; END LOOP; END $$"""
    with worker.postgres.new_database() as database, worker.topic(f"{prefix}.public.orders") as wait:
        database.sql(ORDERS)
        config = config_for(database, {"connector.class": CLASS, "snapshot.mode": "no_data"}, prefix=prefix)

        def turn() -> None:
            database.sql(transactions)
            wait()

        with worker.running(config | WITHOUT_SCHEMAS):
            eventually(lambda: database.sql(IS_STREAMING), "the connector streams", pause=0.1)
            yield turn


@contextlib.contextmanager
def mariadb_snapshot(worker: Worker) -> Iterator[Turn]:
    database, prefix = worker.mariadb.new_database(), f"{worker.name}-snapshot"
    database.sql(MARIADB_ORDERS, MARIADB_INSERT.format(RECORDS))
    config = worker_config(database, "mariadb", worker.broker.bootstrap, prefix) | {"snapshot.mode": "initial_only"}
    with worker.topic(f"{prefix}.{database.name}.orders") as wait:

        def turn() -> None:
            with worker.running(config | WITHOUT_SCHEMAS):
                wait()

        yield turn


@contextlib.contextmanager
def mariadb_stream(worker: Worker) -> Iterator[Turn]:
    """Each worker has its own server, because a connector reads the binlog of all databases."""
    database, prefix = worker.mariadb.new_database(), f"{worker.name}-stream"
    database.sql(MARIADB_ORDERS, MARIADB_INSERT.format(RECORDS))
    config = worker_config(database, "mariadb", worker.broker.bootstrap, prefix)
    with worker.topic(f"{prefix}.{database.name}.orders") as wait, worker.running(config | WITHOUT_SCHEMAS):

        def turn() -> None:
            database.sql(*[MARIADB_INSERT.format(ROWS_IN_A_TRANSACTION)] * (RECORDS // ROWS_IN_A_TRANSACTION))
            wait()

        wait()
        yield turn


LOADS = {
    "file source, 100 B": (file_source, 10.0),
    "file sink, 100 B": (file_sink, 10.0),
    "PostgreSQL's snapshot": (snapshot, 30.0),
    "PostgreSQL's stream": (stream, 25.0),
    "MariaDB's snapshot": (mariadb_snapshot, 30.0),
    "MariaDB's stream": (mariadb_stream, 25.0),
}
"""Each load, and the fewest seconds for which Java's worker warms up under it."""


def compare(contenders: list[Contender], column: Callable[[str], Figures]) -> None:
    """The first contender is also the broker."""
    if (lacking := postgres_server.missing() or mariadb_server.missing()) is not None:
        print(f"without Connect: {lacking}", file=sys.stderr)
        return
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-")))
        broker = stack.enter_context(started(contenders[0], 1, BROKER))
        postgres = stack.enter_context(postgres_server.running_postgres())
        workers = []
        for name in (each.name for each in contenders if each.name in (BARNABAS, KAFKA)):
            pid, rest = stack.enter_context(_started(name, broker.bootstrap, directory / name))
            mariadb = stack.enter_context(mariadb_server.running_mariadb(*BINLOG))
            workers.append(Worker(name, pid, rest, directory / name, broker, postgres, mariadb))
            column(name)["a worker's start: CPU, s"] = cpu_of(pid)
            time.sleep(2)
            column(name)["memory of an idle worker, MB"] = rss_of(pid)
        for title, (load, least_warm_seconds) in LOADS.items():
            for name, cost in _costs(title, workers, load, least_warm_seconds, column).items():
                column(name)[f"{title}: CPU a record, µs"] = cost * 1e6
        for worker in workers:
            column(worker.name)["the most memory under these loads, MB"] = peak_rss_of(worker.pid)


@contextlib.contextmanager
def _started(name: str, bootstrap: str, directory: Path) -> Iterator[tuple[int, Rest]]:
    if name == KAFKA:
        starting = java_worker.java_worker(
            bootstrap, directory, plugins=["file", "debezium", "debezium-mariadb"], jvm=JVM
        )
        with starting as java, Rest(java.url) as rest:
            yield java.process.pid, rest
        return
    settings = java_worker.distributed_settings(bootstrap, name) | {"barnabas.connect.allowed.paths": str(directory)}
    with WorkerProcess(directory, settings) as ours:
        yield ours.process.pid, ours.rest


def _costs(
    title: str,
    workers: list[Worker],
    load: Callable[[Worker], contextlib.AbstractContextManager[Turn]],
    least_warm_seconds: float,
    column: Callable[[str], Figures],
) -> dict[str, float]:
    """Each worker's seconds of CPU for one record: the median of its turns."""
    with contextlib.ExitStack() as stack:
        turns = {each.name: partial(_window, each, stack.enter_context(load(each))) for each in workers}
        for name, turn in turns.items():
            if name == KAFKA:
                note_warm_up(column(name), warm_up(turn, least_warm_seconds, paced=True), title)
            else:
                turn()
        windows = [(name, turns[name]()) for name in rounds(list(turns))]
    return {name: statistics.median(window.cost for whose, window in windows if whose == name) for name in turns}


def _window(worker: Worker, turn: Turn) -> Window:
    def work() -> tuple[float, list[float]]:
        turn()
        return RECORDS, []

    return measure(worker, work)
