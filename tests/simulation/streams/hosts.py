"""A host that runs one process after another: the real `Instance`, with a simulated worker and disk."""

from __future__ import annotations

import random
from collections.abc import Callable
from math import inf
from typing import Any, Final

import trio

from barnabas.client import ClientError
from barnabas.streams import App, TopologyError
from barnabas.streams.runtime.cycle import News
from barnabas.streams.runtime.environment import Environment
from barnabas.streams.runtime.instance import Instance
from barnabas.streams.state import MemoryBackend
from tests.simulation.world.cluster import START_MS, Cluster, Violation
from tests.simulation.world.pauses import HOST


class Disk:
    """A state folder that outlives its process."""

    def __init__(self, rng: random.Random) -> None:
        self.process_id: Final = rng.randbytes(4).hex()
        self._backends: Final[dict[tuple[str, int], MemoryBackend]] = {}

    def backend(self, store: str, partition: int) -> MemoryBackend:
        return self._backends.setdefault((store, partition), MemoryBackend())

    def offsets(self) -> dict[tuple[str, int], int]:
        return {key: at for key, backend in self._backends.items() if (at := backend.checkpoint.offset) is not None}

    def remove(self, store: str, partition: int) -> None:
        self.backend(store, partition).wipe()

    def rebuild(self) -> None:
        self._backends.clear()

    def close(self) -> None:
        """Nothing is held open."""


class Worker:
    """Each function takes a moment, in which the process may die. `stall` stands for slow code of the user."""

    def __init__(self, rng: random.Random, nursery: trio.Nursery, delay: float = 0.0) -> None:
        self._delay = delay
        self._rng = rng
        self._queue, self._jobs = trio.open_memory_channel[tuple[Callable[[], None], bool]](inf)
        self.scope: Final = trio.CancelScope(shield=True)
        self.stall = 0.0
        nursery.start_soon(self._work)

    async def run(self, function: Callable[[], Any]) -> Any:
        done, outcome = trio.Event(), list[Any]()

        def job() -> None:
            try:
                outcome[:] = function(), None
            except Exception as error:  # noqa: BLE001 - raised in the task that waits for it
                outcome[:] = None, error
            done.set()

        self._queue.send_nowait((job, _has_records(function)))
        await done.wait()
        if outcome[1] is not None:
            raise outcome[1]
        return outcome[0]

    def close(self) -> None:
        self._queue.close()

    async def _work(self) -> None:
        with self.scope:
            async for job, runs_users_code in self._jobs:
                seconds = self._rng.expovariate(500)
                if runs_users_code:
                    seconds, self.stall = seconds + self._delay + self.stall, 0.0
                await trio.sleep(seconds)
                job()


def _has_records(function: object) -> bool:
    return any(isinstance(each, News) and each.records for each in getattr(function, "args", ()))


class Process:
    """One life."""

    def __init__(self, host: Host, app: App, nursery: trio.Nursery) -> None:
        self._host = host
        self._network = host.cluster.network.at(host.name)
        self.worker: Final = Worker(host.rng, nursery, host.delay)
        self.is_dead = False
        self.over: Final = trio.Event()
        disk = host.disk
        environment = Environment(
            network=self._network,
            rng=random.Random(host.rng.random()),
            clock=lambda: START_MS / 1000 + trio.current_time(),
            host=host.name,
            new_worker=lambda: self.worker,
            open_folder=lambda *_: disk,
        )
        self.instance: Final[Instance] = app._instance(environment)

    async def run(self) -> None:
        """Only a start may fail, and only because the cluster does not answer."""
        has_started = False
        try:
            async with self.instance.in_trio() as ended:
                has_started = True
                await ended.wait()
        except Exception as error:
            self._host.note(f"ends with {error!r}")
            if not self.is_dead and (has_started or not isinstance(error, ClientError | TopologyError)):
                raise Violation(f"the instance on {self._host.name} has failed: {error!r}") from error
        self.over.set()

    def kill(self) -> None:
        """Its tasks end in the background, and reach neither the network nor the disk."""
        self.is_dead = True
        self._network.die()
        self.worker.scope.cancel()
        self.instance.stop()
        self.over.set()


class Host:
    """Starts the application again whenever it has ended, once `downtime` has passed."""

    def __init__(self, cluster: Cluster, name: str, new_app: Callable[[], App], delay: float = 0.0) -> None:
        self.delay: Final = delay
        self.cluster: Final = cluster
        self.name: Final = name
        self.rng: Final = random.Random(f"{cluster.seed}/{name}")
        self.disk = Disk(self.rng)
        self.downtime = 0.0
        self.process: Process | None = None
        self.new_app: Final = new_app

    def note(self, what: str) -> None:
        self.cluster.trace.note(self.name, what)

    async def run(self) -> None:
        HOST.set(self.name)
        async with trio.open_nursery() as nursery:
            while True:
                seconds, self.downtime = self.downtime, 0.1
                await trio.sleep(seconds)
                self.note("starts")
                self.process = Process(self, self.new_app(), nursery)
                nursery.start_soon(self.process.run)
                await self.process.over.wait()
                self.process = None
