"""A host on which one server after another lives: the real engine, with simulated workers and disks."""

import random
from collections import defaultdict

import trio

from barnabas.client import ClientError
from barnabas.sql.engine.engine import Engine
from barnabas.sql.engine.refusals import Refused
from barnabas.sql.engine.settings import Connections, EngineSettings
from barnabas.sql.errors import SqlError
from barnabas.streams.runtime.environment import Environment
from tests.simulation.streams.faults import SESSION
from tests.simulation.streams.hosts import Disk, Worker
from tests.simulation.world.cluster import START_MS
from tests.simulation.world.pauses import HOST
from tests.support.sql.engines import Sql

_SETTINGS = {
    "ksql.streams.state.dir": "/nowhere",
    "ksql.streams.session.timeout.ms": round(1000 * SESSION),
    "ksql.logging.processing.topic.auto.create": False,
    "ksql.query.retry.backoff.max.ms": 2000,
    "ksql.server.command.response.timeout.ms": 10_000,
    "barnabas.sql.pull.timeout.ms": 500,
}


class Host:
    def __init__(self, cluster, name, settings=(), delay=0.0):
        self.cluster, self.name, self.delay = cluster, name, delay
        self.rng = random.Random(f"{cluster.seed}/{name}")
        self.disks = defaultdict(lambda: Disk(self.rng))
        self.engine = None
        """Set while a server is ready."""
        self.downtime = 0.0
        self._settings = EngineSettings(Connections(cluster.bootstrap), _SETTINGS | dict(settings), host=name)
        self._life, self._over, self._workers = trio.CancelScope(), trio.Event(), []
        self._network = self._requests = None

    async def run(self):
        """Starts a server again `downtime` after the last one has ended."""
        HOST.set(self.name)
        async with trio.open_nursery() as nursery:
            while True:
                self._life, self._over, self._workers = trio.CancelScope(), trio.Event(), []
                self._network = self.cluster.network.at(self.name)
                nursery.start_soon(self._live, nursery, self._life, self._over, self._workers)
                await self._over.wait()
                await trio.sleep(self.downtime)

    def stop(self):
        self.engine = None
        self._life.cancel()

    def kill(self):
        """What the server does while it unwinds reaches neither the network nor the disk."""
        self.stop()
        self._network.die()
        for worker in self._workers:
            worker.scope.cancel()
        self._over.set()

    def hold_commands(self):
        """The server hears nothing from the command topic unless it asks, until the returned function is called."""
        log, held = self.engine.context.commands._log, []
        take = type(log)._take

        def hold(records):
            if log._reading.statistics().owner is trio.lowlevel.current_task():
                take(log, records)
            else:
                held.extend(records)

        def release():
            del log._take
            take(log, held)

        log._take = hold
        return release

    async def ask(self, request):
        """Run `request(sql)` in the server, as its REST API would. None if that fails."""
        done, outcome = trio.Event(), None

        async def serve(engine):
            nonlocal outcome
            HOST.set(self.name)
            try:
                outcome = await request(Sql(engine))
            except (SqlError, Refused) as error:
                self.cluster.trace.note(self.name, f"refuses: {error}")
            finally:
                done.set()

        if self.engine is not None:
            self._requests.start_soon(serve, self.engine)
            await done.wait()
        return outcome

    async def _live(self, nursery, life, over, workers):
        def new_worker():
            workers.append(Worker(self.rng, nursery, self.delay))
            if over.is_set():
                workers[-1].scope.cancel()
            return workers[-1]

        environment = Environment(
            network=self._network,
            rng=random.Random(self.rng.random()),
            clock=lambda: START_MS / 1000 + trio.current_time(),
            host=self.name,
            new_worker=new_worker,
            open_folder=lambda _, application, __: self.disks[application],
        )
        has_started = False
        try:
            with life:
                async with Engine(self._settings, environment) as engine, trio.open_nursery() as requests:
                    await trio.lowlevel.checkpoint()
                    self.engine, self._requests, has_started = engine, requests, True
                    await trio.sleep_forever()
        except* ClientError:
            if has_started and not over.is_set():
                raise  # only a start may fail, while the broker is out of reach
        over.set()
