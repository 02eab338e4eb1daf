"""Connect, SQL and a streams application on a cluster of tests/cluster/formats.

The writer runs them with a release's code, and the tests run them again on what that release has left. Stored formats
depend on the names and the topology here, so only add to them.
"""

from __future__ import annotations

import json
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, chdir
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import Any, Final

import trio

from barnabas.client import Admin, Cluster, Consumer, ConsumerRecord, Producer
from barnabas.connect.herder.herder import Herder
from barnabas.connect.herder.settings import HerderSettings
from barnabas.connect.runtime.worker import Worker
from barnabas.delays import Forwarder
from barnabas.net.transport import Network
from barnabas.sql.engine.engine import Engine
from barnabas.sql.engine.settings import Connections, EngineSettings
from barnabas.streams import App, session, tumbling
from barnabas.streams.runtime.environment import Environment
from barnabas.streams.runtime.instance import Instance
from barnabas.streams.state.folder import StateFolder
from tests.support.sql.engines import QUICK, Sql, until
from tests.support.waiting import SECONDS

PORT: Final = 21300
BROKERS: Final = f"127.0.0.1:{PORT},127.0.0.1:{PORT + 1}"
SOURCE: Final = f"127.0.0.1:{PORT + 20}"
"""The cluster that the mirror link copies."""
_HOST: Final = "stored"
_STRINGS: Final = "org.apache.kafka.connect.storage.StringConverter"
_WORKER: Final = {
    "group.id": "workers",
    "key.converter": _STRINGS,
    "value.converter": _STRINGS,
    "exactly.once.source.support": "enabled",
    "offset.flush.interval.ms": "500",
    **{f"{kind}.storage.topic": f"connect-{kind}" for kind in ("config", "offset", "status")},
    **{f"{kind}.storage.replication.factor": "2" for kind in ("config", "offset", "status")},
    "offset.storage.partitions": "1",
    "status.storage.partitions": "1",
}


@dataclass
class Basket:
    total: Decimal = Decimal(0)
    prices: tuple[str, ...] = ()


def _add(basket: Basket, price: str) -> Basket:
    return Basket(basket.total + Decimal(price), (*basket.prices, price))


@dataclass(frozen=True)
class Site:
    """A running cluster, and the directory with the files of its parts."""

    home: Path
    network: Network
    clock: Callable[[], float]
    bootstrap: str = BROKERS

    def cluster(self) -> Cluster:
        return Cluster(self.bootstrap, network=self.network, request_timeout=SECONDS)

    async def send(self, topic: str, *values: str, key: bytes | None = None, timestamp: int | None = None) -> None:
        async with self.cluster() as cluster, Producer(cluster) as producer:
            for value in values:
                await producer.send(topic, value.encode(), key=key, timestamp=timestamp or int(1000 * self.clock()))

    async def records(self, topic: str, *, at_least: int = 0) -> list[ConsumerRecord]:
        """All committed records of the topic's only partition, once there are so many."""
        async with self.cluster() as cluster, Consumer(cluster, isolation_level="read_committed") as consumer:
            with trio.fail_after(SECONDS):
                await consumer.assign({(topic, 0): "earliest"})
                for _ in range(at_least):
                    await anext(consumer)
                await consumer.assign({(topic, 0): "earliest"}, stop_at_end=True)
                return [record async for record in consumer]

    async def texts(self, topic: str, *, at_least: int = 0) -> list[str]:
        return [record.value.decode() for record in await self.records(topic, at_least=at_least)]

    async def objects(self, topic: str, *, at_least: int = 0) -> list[Any]:
        return [json.loads(text) for text in await self.texts(topic, at_least=at_least)]

    async def move_to_bucket(self, topic: str, *, end: int) -> None:
        """Returns once neither broker has the records before `end` on its disk."""

        async def has_left() -> bool:
            return all(int(path.stem) >= end for path in self.home.glob(f"broker-*/data/{topic}-0/*.log"))

        async with self.cluster() as cluster, Admin(cluster) as admin:
            await admin.alter_configs("topic", {topic: {"remote.storage.enable": "true", "local.retention.bytes": "0"}})
        await until(has_left)

    async def written_by_sink(self) -> list[str]:
        file = self.home / "connect" / "out.txt"
        return file.read_text().splitlines() if file.exists() else []

    @asynccontextmanager
    async def forwarder(self, *, ahead: float = 0) -> AsyncIterator[Forwarder]:
        async with self.cluster() as cluster, trio.open_nursery() as nursery:
            yield await nursery.start(Forwarder(cluster, clock=lambda: self.clock() + ahead).run)
            nursery.cancel_scope.cancel()

    @asynccontextmanager
    async def connect(self) -> AsyncIterator[Herder]:
        """The connectors name their files by relative paths, so that no path of this machine is stored."""
        own = {"bootstrap.servers": self.bootstrap, "barnabas.connect.allowed.paths": str(self.home / "connect")}
        settings = HerderSettings.parse(_WORKER | own)
        with chdir(self.home / "connect"):
            async with (
                Worker(settings, network=self.network, threads=False) as worker,
                Herder.open(worker, settings, _HOST) as herder,
            ):
                yield herder
                await herder.stop()

    @asynccontextmanager
    async def sql(self) -> AsyncIterator[Sql]:
        given = QUICK | {"ksql.streams.state.dir": str(self.home / "state"), "auto.offset.reset": "earliest"}
        async with Engine(EngineSettings(Connections(self.bootstrap), given), self._environment()) as engine:
            yield Sql(engine)

    @asynccontextmanager
    async def streams(self) -> AsyncIterator[Instance]:
        """It has a repartition topic, and a store each for keys, windows and sessions."""
        patient = dict.fromkeys(("request_timeout", "session_timeout", "transaction_timeout"), SECONDS)
        # Its records are ahead of the stored clock, and must close windows at once.
        app = App("shop", self.bootstrap, state_dir=str(self.home / "state"), max_ahead=None, **patient)
        purchases = app.stream("purchases", value=str)
        by_buyer = purchases.with_key.group_by(lambda buyer, _: buyer.lower(), name="by-buyer")
        by_buyer.aggregate(Basket, _add, name="baskets").to("baskets")
        by_buyer.window(tumbling(60, grace=0)).count(name="minutes").final().to("minutes")
        by_buyer.window(session(100, grace=0)).count(name="visits").final().to("visits")
        instance = app._instance(self._environment())
        async with instance.in_trio():
            yield instance

    def _environment(self) -> Environment:
        def open_folder(directory: str, application: str, memory_bytes: int) -> StateFolder:
            return StateFolder(directory, application, memory_bytes=memory_bytes, clock=self.clock)

        return Environment(network=self.network, clock=self.clock, host=_HOST, open_folder=open_folder)
