"""A worker's CPU for a record, in the Splunk sink and in the HTTP sink: `python -m bench.splunk [RECORDS]`

Both send the same JSON records in batches of 500 to one server, which only counts them.
"""

from __future__ import annotations

import itertools
import json
import statistics
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import Any, Final

from confluent_kafka import Producer

from barnabas.testing import embedded
from bench.servers.processes import cpu_of
from tests.support.connect.http_server import http_server
from tests.support.connect.workers import STRINGS, WorkerProcess
from tests.support.waiting import eventually

_TURNS: Final = 5
_VALUE: Final = json.dumps({"user": "anna", "action": "login", "address": "192.0.2.7", "millis": 42, "ok": True})
_JSON: Final = {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}


def _configs(url: str) -> dict[str, dict[str, str]]:
    http = {"connector.class": "HttpSink", "http.api.url": url, "request.body.format": "json", "batch.max.size": "500"}
    splunk = {"connector.class": "com.splunk.kafka.connect.SplunkSinkConnector", "splunk.indexes": "main"}
    splunk |= {"splunk.hec.uri": url, "splunk.hec.token": "benchmark"}
    return {"http": http, "splunk": splunk, "splunk-with-acks": splunk | {"splunk.hec.ack.enabled": "true"}}


def main() -> None:
    records, seen, ids = int(sys.argv[1]) if sys.argv[1:] else 200_000, Counter[str](), itertools.count()

    def answer(request: Any) -> tuple[int, dict[str, str], str]:
        server.requests.clear()
        if request.path.endswith("/ack"):
            return 200, {}, json.dumps({"acks": dict.fromkeys(json.loads(request.body)["acks"], True)})
        seen["records"] += request.body.count("anna")
        return 200, {}, json.dumps({"code": 0, "ackId": next(ids)})

    with embedded() as bootstrap, http_server() as server, tempfile.TemporaryDirectory() as folder:
        server.answer, configs = answer, _configs(server.url)
        costs: dict[str, list[float]] = {name: [] for name in configs}
        producer = Producer({"bootstrap.servers": bootstrap, "queue.buffering.max.messages": records, "log_level": 0})
        settings = {"bootstrap.servers": bootstrap, "offset.storage.file.filename": f"{folder}/offsets", **STRINGS}
        with WorkerProcess(Path(folder), settings) as worker:
            for _ in range(records):
                producer.produce("events", _VALUE, partition=0)
            producer.flush()
            for turn, name in itertools.product(range(_TURNS + 1), configs):
                seen.clear()
                worker.rest.configure(f"{name}-{turn}", configs[name] | _JSON | {"topics": "events"})
                eventually(lambda: seen["records"], "the first records arrive", pause=0.005)
                began, early = cpu_of(worker.process.pid), seen["records"]
                eventually(lambda: seen["records"] >= records, "all records arrive", pause=0.02)
                costs[name].append((cpu_of(worker.process.pid) - began) / max(records - early, 1))
                worker.rest.ok("DELETE", f"/connectors/{name}-{turn}")
    medians = {name: statistics.median(each[1:]) for name, each in costs.items()}  # the first turn warms up
    for name, cost in medians.items():
        print(f"{name:18}{cost * 1e6:7.2f} µs a record {cost / medians['http']:6.2f} times the HTTP sink's")


if __name__ == "__main__":
    main()
