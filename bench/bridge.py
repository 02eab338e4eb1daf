"""The HTTP bridge's two goals. Linux only.

- A request with 100 JSON records costs at most three times the CPU that our own producer needs to serialize, send and
  await them. The two take turns.
- 1,000 idle event streams cost at most 100 MB more.
"""

from __future__ import annotations

import argparse
import http.client
import json
import os
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import trio

from barnabas import system, testing
from barnabas.client import NewTopic, Producer
from barnabas.client.blocking import Admin
from bench.turns import rounds

TOPIC = "orders"
VALUES = [{"id": each, "customer": f"customer-{each}", "items": ["tea", "milk"], "total": 12.5} for each in range(100)]
IDLE_SECONDS = 10


@contextmanager
def bridge(bootstrap: str) -> Iterator[tuple[int, int]]:
    """Its process id and its port."""
    settings = ["listeners=127.0.0.1:0", f"bootstrap.servers={bootstrap}", "barnabas.log.level=warning"]
    command = [sys.executable, "-m", "barnabas.cli", "bridge", *(f"--override={each}" for each in settings)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            ready = next(line for line in process.stdout if line.startswith("ready:"))
            yield process.pid, int(ready.rpartition(":")[2])
        finally:
            process.terminate()


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def megabytes(pid: int) -> float:
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 1e6


def through_bridge(pid: int, port: int, batches: int) -> float:
    body = json.dumps({"records": [{"value": each} for each in VALUES]}).encode()
    with closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        before = cpu_seconds(pid)
        for _ in range(batches):
            connection.request("POST", f"/topics/{TOPIC}", body, {"Content-Type": "application/vnd.kafka.json.v2+json"})
            response = connection.getresponse()
            assert (response.status, response.read().count(b'"offset"')) == (200, len(VALUES))
        return cpu_seconds(pid) - before


async def with_producer(bootstrap: str, batches: int) -> float:
    async with Producer(bootstrap) as producer:
        await producer.send(TOPIC, b"{}")
        before = time.process_time()
        for _ in range(batches):
            receipts = [await producer.send_soon(TOPIC, json.dumps(each).encode()) for each in VALUES]
            await producer.flush()
            for receipt in receipts:
                receipt.result()
        return time.process_time() - before


def produce(bootstrap: str, batches: int, turns: int) -> None:
    costs: dict[str, list[float]] = {"bridge": [], "producer": []}
    with bridge(bootstrap) as (pid, port):
        through_bridge(pid, port, 20)
        for name in rounds([*costs], turns):
            cost = (
                through_bridge(pid, port, batches) if name == "bridge" else trio.run(with_producer, bootstrap, batches)
            )
            costs[name].append(cost / batches * 1e6)
    ours, theirs = map(statistics.median, costs.values())
    print(f"CPU for 100 records: bridge {ours:.0f} µs, producer {theirs:.0f} µs: {ours / theirs:.2f} times (goal: 3)")


def idle(bootstrap: str, streams: int) -> None:
    def wait_for(connection: socket.socket, text: bytes) -> None:
        received = b""
        while text not in received:
            received += (more := connection.recv(65536))
            assert more, received

    with bridge(bootstrap) as (pid, port), ExitStack() as stack:
        through_bridge(pid, port, 1)
        before, connections = megabytes(pid), list[socket.socket]()
        for _ in range(streams):
            connections.append(stack.enter_context(socket.create_connection(("127.0.0.1", port), 120)))
            connections[-1].sendall(f"GET /topics/{TOPIC}/events HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())
            wait_for(connections[-1], b"event: position")
        began = cpu_seconds(pid)
        time.sleep(IDLE_SECONDS)
        busy = (cpu_seconds(pid) - began) / IDLE_SECONDS
        print(
            f"{streams} idle streams: {megabytes(pid) - before:.0f} MB more (goal: 100 for 1000), {busy:.1%} of a core"
        )
        began = cpu_seconds(pid)
        through_bridge(pid, port, 1)
        for connection in connections:
            wait_for(connection, b'"id":99,')
        print(f"100 records to each of them: {(cpu_seconds(pid) - began) / streams * 1e4:.0f} µs of CPU for an event")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--batches", type=int, default=2000, help="in each turn")
    parser.add_argument("--turns", type=int, default=5)
    parser.add_argument("--streams", type=int, default=1000)
    options = parser.parse_args()
    system.raise_open_files_limit()
    with testing.cluster(brokers=1, controllers=1) as cluster:
        with Admin(cluster.bootstrap) as admin:
            admin.create_topics([NewTopic(TOPIC, 3)])
        produce(cluster.bootstrap, options.batches, options.turns)
        idle(cluster.bootstrap, options.streams)


if __name__ == "__main__":
    main()
