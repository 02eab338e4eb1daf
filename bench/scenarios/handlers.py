"""`Consumer.run` on one partition, with handlers that wait 10 ms: 100 at a time against one."""

from __future__ import annotations

import asyncio
import time
from typing import Any, Final

import trio

from barnabas import client
from barnabas.client import aio, blocking
from bench.report.results import Figures
from bench.servers.cluster import started
from bench.servers.contenders import Contender
from bench.workloads import topics

TOPIC: Final = "handlers"
WAIT: Final = 0.01
MANY: Final = 100
ROUNDS: Final = 200
KEYS: Final = 1000


def handlers(contender: Contender, figures: Figures) -> None:
    """Each kind of client, with automatic commits."""
    with started(contender) as system:
        topics.create(system, TOPIC, 1)
        with blocking.Producer(system.bootstrap) as producer:
            keys = [b"%d" % (number % KEYS) for number in range(MANY * ROUNDS)]
            producer.send_columns(TOPIC, [bytes(100)] * len(keys), keys=keys)
        for kind in ("trio", "asyncio", "blocking"):
            cpu = time.process_time()
            one, many = (count * ROUNDS / _seconds(system.bootstrap, kind, count) for count in (1, MANY))
            figures[f"{kind}, 1 at a time, records/s"] = one
            figures[f"{kind}, {MANY} at a time, records/s"] = many
            figures[f"{kind}, {MANY} against 1"] = many / one
            figures[f"{kind}, client CPU a record, µs"] = (time.process_time() - cpu) * 1e6 / ((1 + MANY) * ROUNDS)


def _seconds(bootstrap: str, kind: str, concurrency: int) -> float:
    starts = {(TOPIC, 0): (MANY - concurrency) * ROUNDS}

    async def measure(clients: Any, sleep: Any) -> float:
        async with clients.Consumer(bootstrap, group=kind) as consumer:
            await consumer.assign(starts, stop_at_end=True)
            began = time.perf_counter()
            await consumer.run(lambda _: sleep(WAIT), concurrency=concurrency)
            return time.perf_counter() - began

    if kind != "blocking":
        return trio.run(measure, client, trio.sleep) if kind == "trio" else asyncio.run(measure(aio, asyncio.sleep))
    with blocking.Consumer(bootstrap, group=kind) as consumer:
        consumer.assign(starts, stop_at_end=True)
        began = time.perf_counter()
        consumer.run(lambda _: time.sleep(WAIT), concurrency=concurrency)
        return time.perf_counter() - began
