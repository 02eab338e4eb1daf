"""A worker's CPU for a change of MongoDB, beside one of PostgreSQL: `python -m bench.mongodb [RECORDS]`"""

from __future__ import annotations

import contextlib
import statistics
import sys
import tempfile
from collections.abc import Callable
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

from bson import Decimal128
from confluent_kafka import Consumer, TopicPartition

from bench.scenarios.connect import BROKER, INSERT, IS_STREAMING, ORDERS, ROWS_IN_A_TRANSACTION, WITHOUT_SCHEMAS
from bench.servers.cluster import started
from bench.servers.contenders import barnabas
from bench.servers.processes import cpu_of
from bench.workloads import topics
from tests.support.connect import java_worker, mongodb_server
from tests.support.connect.debezium import events
from tests.support.connect.postgres_server import running_postgres
from tests.support.connect.workers import WorkerProcess
from tests.support.waiting import eventually

_TURNS: Final = 5
_STREAM: Final = {"snapshot.mode": "no_data", "skipped.operations": "t", **WITHOUT_SCHEMAS}


def _insert_documents(collection: Any, records: int) -> None:
    order = {"name": "x" * 32, "price": Decimal128("12.34"), "at": datetime.now(UTC)}
    collection.insert_many([dict(order) for _ in range(records)])


def _insert_rows(database: Any, records: int) -> None:
    insert = INSERT.format(ROWS_IN_A_TRANSACTION)
    database.sql(
        f"DO $$ BEGIN FOR done IN 1..{records // ROWS_IN_A_TRANSACTION} LOOP {insert}; COMMIT; END LOOP; END $$"
    )


def _cost(worker: WorkerProcess, judge: Consumer, topic: str, write: Callable[[int], None], records: int) -> float:
    def end() -> int:
        return int(judge.get_watermark_offsets(TopicPartition(topic, 0))[1])

    wanted, before = end() + records, cpu_of(worker.process.pid)
    write(records)
    eventually(lambda: end() >= wanted, topic, pause=0.05)
    return (cpu_of(worker.process.pid) - before) / records


def main() -> None:
    records = int(sys.argv[1]) if sys.argv[1:] else 50_000
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        folder, broker = Path(enter(tempfile.TemporaryDirectory())), enter(started(barnabas(), 1, BROKER))
        judge = enter(contextlib.closing(Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "judge"})))
        rows, servers = enter(enter(running_postgres()).new_database()), enter(mongodb_server.running_mongodb())
        rows.sql(ORDERS)
        documents = servers.new_database()
        loads = {
            "db.shop1.orders": (
                servers.config_for(documents, {"connector.class": mongodb_server.CLASS}),
                partial(_insert_documents, documents.orders),
            ),
            "pg.public.orders": (
                events.config_for(rows, {"connector.class": events.CLASS}, prefix="pg"),
                partial(_insert_rows, rows),
            ),
        }
        turns, workers = [], []
        for topic, (config, write) in loads.items():
            topics.create(broker, topic)
            settings = java_worker.distributed_settings(broker.bootstrap, topic[:2])
            workers.append(
                worker := enter(WorkerProcess(folder / topic, settings | {"offset.flush.interval.ms": "1000"}))
            )
            worker.rest.configure("load", config | _STREAM)
            turns.append(partial(_cost, worker, judge, topic, write, records))
        eventually(lambda: workers[0].rest.ok("GET", "/connectors/load/offsets")["offsets"], "MongoDB's stream")
        eventually(lambda: rows.sql(IS_STREAMING), "PostgreSQL's stream")
        _, *warm = ([turn() for turn in turns] for _ in range(1 + _TURNS))
    ours, peer = (statistics.median(costs) * 1e6 for costs in zip(*warm, strict=True))
    print(f"CPU for a record: MongoDB {ours:.1f} µs, PostgreSQL {peer:.1f} µs, ratio {ours / peer:.2f}")


if __name__ == "__main__":
    main()
