"""A worker's CPU for a record, with the ClickHouse sink and with the HTTP sink: `python -m bench.clickhouse [RECORDS]`

Both read the same JSON records, and insert them into the same kind of table on Debian's server. They take turns.
"""

from __future__ import annotations

import json
import statistics
import sys
import tempfile
from pathlib import Path
from typing import Final
from urllib.parse import quote

from confluent_kafka import Producer

from barnabas import testing
from bench.servers.processes import cpu_of
from tests.support.connect.clickhouse.servers import CLASS, PASSWORD, Database, running
from tests.support.connect.workers import WorkerProcess
from tests.support.waiting import eventually

_TURNS: Final = 5
_COLUMNS: Final = "id Int64, customer String, product String, quantity Int32, price Float64, at DateTime"
_PLAIN_JSON: Final = {
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": "false",
}


def _order(id: int) -> str:
    order = {"id": id, "customer": f"customer-{id % 9973}", "product": "green tea", "quantity": id % 7}
    return json.dumps(order | {"price": id % 1000 / 4, "at": 1_700_000_000 + id})


def _configs(database: Database) -> dict[str, dict[str, object]]:
    insert = quote(f"INSERT INTO {database.name}.http FORMAT JSONEachRow")
    http = {
        "connector.class": "io.confluent.connect.http.HttpSinkConnector",
        "http.api.url": f"http://127.0.0.1:{database.port}/?query={insert}",
        "auth.type": "BASIC",
        "connection.user": "default",
        "connection.password": PASSWORD,
        "request.body.format": "json",
        "batch.max.size": 10_000,
        "batch.json.as.array": False,
        "batch.separator": " ",
    }
    return {"http": http, "clickhouse": {"connector.class": CLASS, **database.config}}


def main(records: int) -> None:
    with tempfile.TemporaryDirectory(prefix="bench-") as folder, testing.kafka() as kafka, running("old") as port:
        database, producer = Database(port), Producer({"bootstrap.servers": kafka.bootstrap, "log_level": 0})
        settings = {"bootstrap.servers": kafka.bootstrap, "offset.storage.file.filename": "offsets", **_PLAIN_JSON}
        with WorkerProcess(Path(folder), settings) as worker:
            costs: dict[str, list[float]] = {}
            for name, config in _configs(database).items():
                database.sql(f"CREATE TABLE $.{name} ({_COLUMNS}) ENGINE = MergeTree ORDER BY id")
                kafka.create_topic(name)
                worker.rest.configure(name, config | {"topics": name})
                costs[name] = []

            def turn(name: str, number: int) -> float:
                worker.rest.ok("PUT", f"/connectors/{name}/pause")
                worker.rest.wait_for(name, "PAUSED", "PAUSED")
                for id in range(number * records, (number + 1) * records):
                    producer.produce(name, _order(id))
                    if id % 50_000 == 0:
                        producer.flush()
                producer.flush()
                before, count = cpu_of(worker.process.pid), f"SELECT toInt32(count()) FROM $.{name}"
                worker.rest.ok("PUT", f"/connectors/{name}/resume")
                eventually(lambda: database.rows(count) == [((number + 1) * records,)], name, pause=0.1)
                return (cpu_of(worker.process.pid) - before) / records

            for number in range(1 + _TURNS):
                for name, found in costs.items():
                    found.append(turn(name, number))
    medians = {name: statistics.median(found[1:]) for name, found in costs.items()}
    for name, median in medians.items():
        print(f"{name:12}{median * 1e6:7.1f} µs of CPU a record")
    print(f"ratio {medians['clickhouse'] / medians['http']:.2f}")


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 200_000)
