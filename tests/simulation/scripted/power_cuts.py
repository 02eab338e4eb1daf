"""The registry, Connect and SQL share a machine with the only node, and it loses power while all of them write.

Afterwards each service starts by itself, and has every change that it confirmed. The source, whose database forgets
what is confirmed, has lost no record; with exactly-once it has repeated none. No transaction stays open.
"""

import random
from contextlib import asynccontextmanager
from itertools import count
from unittest import mock

import trio

from barnabas.client import Admin, ClientError, Consumer, NewTopic
from barnabas.client.background import Background
from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.connect.api import Settings, Source
from barnabas.connect.data import SourceRecord
from barnabas.connect.herder.herder import Herder
from barnabas.connect.herder.settings import HerderSettings
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.worker import Worker
from barnabas.registry.errors import RegistryError
from barnabas.registry.log.reader import LogReader
from barnabas.registry.log.writer import LogWriter
from barnabas.registry.process import _follow
from barnabas.registry.settings import RegistrySettings
from barnabas.registry.state import State
from barnabas.runtime.failure import NodeFailure
from tests.simulation.connect.hosts import _SETTINGS
from tests.simulation.connect.story import _wall_clock
from tests.simulation.scripted.registry.one_registry import Node
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.setting_life import ONE_BROKER
from tests.simulation.sql.hosts import Host
from tests.simulation.world.cluster import WRITE_CACHING, Violation
from tests.simulation.world.disk import Loss
from tests.support.small_snapshots import small_snapshots

_HOST, _ROWS, _TIMEOUT = "client-1", "captured-rows", 120.0
_STREAM = f"CREATE STREAM captured (n STRING) WITH (kafka_topic='{_ROWS}', value_format='KAFKA');"
_QUERY = "CREATE STREAM copied WITH (kafka_topic='copied-rows') AS SELECT * FROM captured;"


class Machine:
    def __init__(self, cluster, exactly_once):
        self.cluster, self.exactly_once = cluster, exactly_once
        self.rng = random.Random(f"{cluster.seed}/power cuts")
        self.names = (f"N{number}" for number in count())
        self.schemas, self.connectors, self.statements = [], [], 0
        self.rows = self.confirmed = 0
        self.sql = Host(
            cluster, _HOST, {"ksql.streams.auto.offset.reset": "earliest", "ksql.streams.session.timeout.ms": 6000}
        )
        self.sql.downtime = _TIMEOUT
        self.registry, self.herder, self.network = Node(), None, None

    def source(self):
        machine = self

        class Rows(Source[Settings]):
            exactly_once = True
            poll_interval = 0.05

            def start(self, offsets):
                self.next = (offsets.get({"slot": 0}) or {"next": 0})["next"]

            def poll(self):
                numbers, self.next = range(self.next, machine.rows), machine.rows
                return [
                    SourceRecord(_ROWS, str(n), source_partition={"slot": 0}, source_offset={"next": n + 1})
                    for n in numbers
                ]

            def committed(self, offsets):
                machine.confirmed = offsets.get({"slot": 0})["next"]

        return Rows

    @asynccontextmanager
    async def services(self):
        """At the block's end they die without a last word."""
        bootstrap, self.network = self.cluster.bootstrap, self.cluster.network.at(_HOST)
        given = {"bootstrap.servers": bootstrap, "offset.flush.interval.ms": "300", "session.timeout.ms": "6000"}
        given["exactly.once.source.support"] = "enabled" if self.exactly_once else "disabled"
        settings, plugins = HerderSettings.parse(_SETTINGS | given), Plugins({"Rows": self.source()})
        own = {"network": self.network, "rng": random.Random(self.rng.random())}

        async def run(task_status):
            async with (
                ClientCluster(bootstrap, **own) as client,
                Worker(settings, plugins=plugins, threads=False, **own) as worker,
            ):
                await self.check_offsets(worker)
                async with Herder.open(worker, settings, _HOST) as self.herder, Background() as nursery:
                    reader = self.registry.reader = LogReader(client, "_schemas", State("NONE"))
                    self.registry.writer = LogWriter(reader, 30.0, None)
                    await nursery.start(_follow, client, RegistrySettings(bootstrap), reader)
                    task_status.started()
                    await trio.sleep_forever()

        async with Background() as nursery:
            nursery.start_soon(self.sql.run)
            try:
                with trio.fail_after(_TIMEOUT):
                    await nursery.start(run)
            except (ClientError, NodeFailure, trio.TooSlowError) as error:
                raise Violation(f"a service does not start: {error!r}") from None
            await until(lambda: self.sql.engine, _TIMEOUT, "a service does not start: SQL")
            self.check_changes()
            yield nursery
            self.network.die()
            self.sql.kill()

    async def check_offsets(self, worker):
        stored = ((await worker._services.offsets.read("rows")).get({"slot": 0}) or {"next": 0})["next"]
        if stored < self.confirmed:
            raise Violation(f"confirmed work is lost: the source confirmed {self.confirmed}, and starts at {stored}")

    def check_changes(self):
        lost = [each for each in self.schemas if not self.registry.reader.state.with_id(".", each)]
        lost += [each for each in self.connectors if each not in self.herder.known_state.connectors]
        lost += ["a statement"] * (self.sql.engine.context.commands.state.next_number < self.statements)
        if lost:
            raise Violation(f"confirmed work is lost: {lost}")

    async def register(self):
        try:
            self.schemas.append(await self.registry.register(next(self.names)))
        except RegistryError as error:
            raise Violation(f"a service does not go on: {error}") from None

    async def configure(self, name=None, state="STOPPED"):
        name = name or next(self.names)
        await self.herder.create(name, {"connector.class": "Rows", "name": name}, state)
        self.connectors.append(name)

    async def execute(self, text=None):
        result = await self.sql.ask(lambda sql: sql.run(text or f"CREATE TYPE {next(self.names)} AS INT;"))
        if result is None:
            raise Violation("a service does not go on: SQL refuses a statement")
        self.statements = result["commandSequenceNumber"] + 1

    async def insert(self):
        self.rows += self.rng.randint(1, 3)

    async def repeat(self, change, pause):
        while True:
            await change()
            await trio.sleep(self.rng.uniform(0, pause))

    async def work(self, nursery):
        before = self.rows
        nursery.start_soon(self.repeat, self.insert, 0.2)
        await until(lambda: self.confirmed > before, _TIMEOUT, "the source does not go on")
        for change in self.register, self.configure, self.execute:
            nursery.start_soon(self.repeat, change, 0.5)
        await trio.sleep(self.rng.uniform(0.2, 2))

    async def check_rows(self, client, topic):
        numbers = []
        async with Consumer(client, isolation_level="read_committed") as consumer:
            await consumer.assign({(topic, 0): "earliest"})
            with trio.move_on_after(_TIMEOUT):
                async for record in consumer:
                    numbers.append(int(record.value))
                    if numbers[-1] == self.rows - 1:
                        break
        if lost := sorted(set(range(self.rows)) - set(numbers)):
            raise Violation(f"confirmed work is lost: {topic} lacks {lost}")
        if self.exactly_once and len(numbers) > self.rows:
            raise Violation(f"{topic} has rows twice: {numbers}")


async def _here(work):
    await trio.lowlevel.checkpoint()
    return work()


async def cut_power_under_services(cluster, *, cuts=2, exactly_once=True, old_topics=False):
    """Once for a ready cluster of one node. The services run on "client-1", and are gone afterwards. Raises Violation.

    `old_topics`: the services' topics lack `flush.messages`, and the services may not change that.
    """
    (node,), machine = cluster.nodes, Machine(cluster, exactly_once)
    with (
        mock.patch("time.time_ns", _wall_clock),
        mock.patch("trio.to_thread.run_sync", _here),
        mock.patch.dict("barnabas.service.topics.SYNCED", clear=old_topics),
    ):
        async with cluster.client("client-0") as client:
            await Admin(client).create_topics([NewTopic(_ROWS, 1, 1)])
        for cut in range(cuts):
            async with machine.services() as nursery:
                if cut == 0:
                    await machine.configure("rows", "STARTED")
                    await machine.execute(_STREAM)
                    await machine.execute(_QUERY)
                await machine.work(nursery)
                node.die_after(machine.rng.randrange(20))
                await node.ended.wait()
            await node.crash_host(machine.rng, machine.rng.choice(list(Loss)))
            node.recover_host()
            node.start()
            await until(cluster.is_ready, _TIMEOUT, "the node is not back")
        async with machine.services(), cluster.client("client-0") as client:
            for change in machine.register, machine.configure, machine.execute, machine.insert:
                await change()
            for topic in _ROWS, "copied-rows":
                await machine.check_rows(client, topic)


def run_seed(seed, *, caches=None, **chosen):
    """`caches`: whether the node has write caching, so that the services must ask for their syncs."""
    settings = {**ONE_BROKER, WRITE_CACHING: seed % 8 < 4 if caches is None else caches}

    async def script(cluster):
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        await cut_power_under_services(cluster, **{"exactly_once": seed % 2 == 0, "old_topics": seed % 4 < 2} | chosen)

    with small_snapshots():
        play(seed, script, controllers=1, brokers=1, both_roles=True, settings=settings)
