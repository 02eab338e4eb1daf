"""The nodes of a simulated cluster: the daemons' own code, on a network, disks and clocks of the simulation's."""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import AbstractContextManager, ExitStack, nullcontext
from functools import partial
from traceback import walk_stack
from types import CodeType
from typing import Any, TypeVar

import structlog
import trio

from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.net.memory import MemoryNetwork, MemoryTransport
from barnabas.raft.voters import ReplicaKey, Voter, VoterEndpoint, VoterSet
from barnabas.runtime.environment import Environment
from barnabas.runtime.process import StopRequest
from barnabas.runtime.settings.settings import Settings
from barnabas.server.settings.log_dirs import log_directories
from barnabas.server.startup.auto_format import format_at_first_start
from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.anatomy import newest_image_of, quorum_of
from tests.simulation.world.bucket import SimulatedStore
from tests.simulation.world.disk import Loss, Platter, SimulatedDisk, SimulatedFile
from tests.simulation.world.page_cache import PageCache, as_thread, from_outside
from tests.simulation.world.pauses import HOST, Pauses
from tests.simulation.world.releases import Release
from tests.simulation.world.weather import Weather

T = TypeVar("T")

CLUSTER_ID = "bDC8Gy2QRtynCQ3fi7bZ3g"
CONTROLLER_PORT = 9093
BROKER_PORT = 9092
FIRST_CONTROLLER = 101
START_MS = 1_750_000_000_000
DIRECTORY = "/disk"
WRITE_CACHING = "barnabas.log.write.caching"
CACHING = {WRITE_CACHING: True}
"""For a world that is about the records which a power cut takes."""
_JOURNAL_BYTES = (6_000, 20_000, 60_000, 240_000)
"""Small journals turn often, and cost little."""


class Violation(AssertionError):
    """An invariant does not hold."""


class Node:
    """One host with one node on it, which is alive from time to time."""

    def __init__(self, cluster: Cluster, node_id: int, settings: Settings, *, host: str = "") -> None:
        """`host`: another one than that of its id."""
        self.cluster = cluster
        self.release = cluster.releases[0]
        """To be changed only while the node does not run."""
        self.id = node_id
        self.settings = settings
        roles = settings.list("process.roles")
        self.is_controller = "controller" in roles
        self.is_broker = "broker" in roles
        self.host = host or cluster.host_of(node_id)
        self._rng = random.Random(f"{cluster.seed}/{self.host}")
        self.platters = {path: Platter(self._rng) for path in log_directories(settings)}
        """Its disks, by the log directory that each is mounted at; the metadata log begins on the first."""
        self.store: SimulatedStore | None = None
        """Another one than the cluster's, as under a wrong URL."""
        self.lives = 0
        self._power_cuts = 0
        self.waits: list[str] = []
        """How its event loop has waited for the disk."""
        self.handle: Any = None
        """Set while the node runs."""
        self.wants_to_run = False
        self.may_fail = False
        """Whether it may end by itself now: its disk was made to fail."""
        self.damaged: set[str] = set()
        """Folders of partitions in which records are not what was written."""
        self._clock: tuple[float, int, float] = (0.0, 0, 0.0)
        """From when on the wall clock is off, by how many ms, and by how many more in each ms."""
        self.clock_jumped_at = float("-inf")
        """To the node, the end of a pause is a jump too."""
        self.left: list[str] = []
        """What was open when its last life had ended in order, and is closed by now."""
        self._disks = self._mount()
        self._network = cluster.network.at(self.host)
        self._scope = trio.CancelScope()
        self._stop = StopRequest()
        self.ended = trio.Event()
        self.ended.set()

    def __str__(self) -> str:
        return self.host

    def set_clock(self, offset_ms: int, drift: float = 0.0) -> None:
        """The wall clock is off by so many ms, and by `drift` more in each ms from now on."""
        if offset_ms != self.clock_offset_ms:
            self.clock_jumped_at = trio.current_time()
        self._clock = (trio.current_time(), offset_ms, drift)

    @property
    def clock_offset_ms(self) -> int:
        """By how much the wall clock is off now."""
        since, offset_ms, drift = self._clock
        return offset_ms + int((trio.current_time() - since) * 1000 * drift) if drift else offset_ms

    def _mount(self) -> dict[str, SimulatedDisk]:
        return {path: self.release.disk(platter, path) for path, platter in self.platters.items()}

    def format(self, voters: VoterSet | None) -> None:
        """For a new cluster with these voters, or, without them, for one that is there; what is formatted stays."""
        self.release.format(
            self.settings,
            voters if self.is_controller else None,
            cluster_id=self.cluster.cluster_id,
            new_uuid=lambda: self._rng.randbytes(16),
            no_initial_controllers=self.is_controller and voters is None,
            ignore_formatted=True,
            disk=self._disks.__getitem__,
        )
        for disk in self._disks.values():
            disk.sync()

    def replace_disks(self, *paths: str, formatted: bool = True) -> None:
        """These are new, formatted for a cluster that is there. For a node that does not run."""
        self.platters.update((path, Platter(self._rng)) for path in paths)
        self._disks = self._mount()
        if formatted:
            self.format(None)

    async def format_itself(self) -> None:
        """As its process does under `barnabas.auto.format`. For a node that does not run."""
        environment = self._environment(self.cluster.network.at(self.host), self._disks, self._rng.getrandbits(64))
        await format_at_first_start(self.settings, environment)

    def configure(self, changes: dict[str, str | None]) -> None:
        """Edit its settings. A directory that they name for the first time is on a new disk, which is not formatted.
        For a node that does not run.
        """
        self.settings = self.settings.changed(changes)
        for path in log_directories(self.settings):
            self.platters.setdefault(path, Platter(self._rng))
        self._disks = self._mount()

    def sound_disks(self) -> AbstractContextManager[object]:
        """Whoever looks from outside meets no failure and no page cache meanwhile."""
        failing = [platter for platter in self.platters.values() if platter.failing is not None]
        if not failing:
            return from_outside() if HOST.get() == self.host else nullcontext()
        stack = ExitStack()
        stack.enter_context(from_outside())
        for platter in failing:
            stack.enter_context(platter.sound())
        return stack

    def start(self) -> None:
        """Begin a new life, in a process of its own."""
        assert self.ended.is_set(), f"{self} is still alive"
        self.lives += 1
        self.wants_to_run = True
        self._disks = self._mount()
        if type(self.release) is Release:
            for disk in self._disks.values():
                disk.cache = PageCache(self.host, lambda: self.handle is not None, self.waits.append)
        self._network = self.cluster.network.at(self.host)
        self._scope, self._stop, self.ended = trio.CancelScope(), StopRequest(), trio.Event()
        self.cluster.nursery.start_soon(self._run)

    async def _run(self) -> None:
        structlog.contextvars.bind_contextvars(node=self.host)
        HOST.set(self.host)
        environment = self._environment(self._network, self._disks, self._rng.getrandbits(64))
        release, scope, network, disks = self.release, self._scope, self._network, self._disks
        in_order = False
        try:
            with scope:
                async with trio.open_nursery() as nursery:
                    run = release.runner(self.settings)
                    self.handle = await nursery.start(partial(run, environment=environment, stop=self._stop))
            in_order = not scope.cancel_called
        except* release.failure as group:
            if not scope.cancel_called and not self.may_fail:
                raise Violation(f"{self} ended by itself: {group.exceptions[0]}") from group
            self.cluster.trace.note(self.host, f"ended: {group.exceptions[0]}")
        except* Exception as group:
            if not scope.cancel_called:  # a process that is dead may say what it likes
                raise
            self.cluster.trace.note(self.host, f"ended: {group.exceptions[0]}")
        finally:
            self.handle = None
            self.left = [*_open(network), *_locked(disks), *_open_files(disks)] if in_order else []
            network.die()
            for disk in disks.values():
                disk.die()
            self.ended.set()

    def _environment(self, network: MemoryNetwork, disks: dict[str, SimulatedDisk], seed: int) -> Environment:
        return Environment(
            network=network,
            disk=disks.__getitem__,
            journal_bytes=self.cluster.journal_bytes,
            clock_ms=lambda: START_MS + self.clock_offset_ms + int(trio.current_time() * 1000),
            random=random.Random(seed),
            threads=self.cluster.in_no_thread,
            bucket=lambda _: (self.store or self.cluster.store).at(self.host),
            boot_id=str(self._power_cuts),
        )

    async def start_again(self) -> str:
        """Start a second process on the same host and directories, which ends by itself; what it says then."""
        disks, network = self._mount(), self.cluster.network.at(self.host)
        run = self.release.runner(self.settings)
        try:
            await run(environment=self._environment(network, disks, self.id))
        except self.release.failure as failure:
            return str(failure)
        finally:
            network.die()
            for disk in disks.values():
                disk.die()
        return "it was stopped"

    async def kill(self) -> None:
        """The process dies where it stands; what it wrote stays written."""
        self.wants_to_run = False
        self._die()
        self.cluster.pauses.resume(self.host)
        await self.ended.wait()

    def _die(self) -> None:
        """At once; the step that the process is in goes on to its end, and what it believes then counts no more."""
        self.handle = None
        for disk in self._disks.values():
            disk.die()
        self._network.die()
        self._scope.cancel()

    def die_after(self, changes: int, amid: str = "", since: Collection[CodeType] = ()) -> None:
        """The process dies, as by `kill`, when it has changed something on its disks so many times more; `amid`: while
        the name of some file there ends so. `since`: the count begins with the first change by one of these functions.
        """
        self.wants_to_run = False
        left, is_counting = changes, not since

        def changed(platter: Platter) -> None:
            nonlocal left, is_counting
            is_counting = is_counting or any(frame.f_code in since for frame, _ in walk_stack(None))
            left -= is_counting and (not amid or platter.has_name(amid))
            if left < 0:
                self._die()

        self.before_each_change(changed)

    def before_each_change(self, call: Callable[[Platter], None] | None) -> None:
        """This gets the disk that the running process is about to change. None ends that."""
        for disk in self._disks.values():
            disk.on_change = None if call is None else partial(call, disk.platter)

    async def crash_host(self, rng: random.Random, loss: Loss = Loss.LATEST) -> None:
        """The machine loses its power. Nobody hears of it until it is back: `recover_host`."""
        for route in self._routes():
            route.cut()
        await self.kill()
        self.lose_unsynced(rng, loss)

    def lose_unsynced(self, rng: random.Random, loss: Loss) -> None:
        """Of what was not synced, some is not on the disks. For a node that does not run."""
        self._power_cuts += 1
        for platter in self.platters.values():
            platter.crash(rng, loss)

    def recover_host(self) -> None:
        """The machine is back, without a process, and does not know the connections it had."""
        self._network.reset()
        for route in self._routes():
            route.heal()

    def _routes(self) -> Iterable[Any]:
        return self.cluster.routes([self.host], self.cluster.hosts)

    async def stop(self) -> None:
        """Ask the node to end in order, and wait until it has."""
        self.wants_to_run = False
        self._stop.request("the simulation wants it")
        await self.ended.wait()
        if self.left:
            raise Violation(f"{self} has ended, and left {', '.join(self.left[:5])}")

    @property
    def open_files(self) -> list[SimulatedFile]:
        """What it has open."""
        return [file for disk in self._disks.values() for file in disk.open_files]

    @property
    def connections(self) -> list[MemoryTransport]:
        """Its ends of those that it has."""
        return self._network.transports

    def lose_connection(self, rng: random.Random) -> None:
        """One of those that it has."""
        if transports := self.connections:
            rng.choice(transports).abort()


class Cluster:
    """All nodes, formatted, and not yet started. `nursery` holds their lives."""

    def __init__(
        self,
        seed: int,
        nursery: trio.Nursery,
        trace: Trace,
        *,
        controllers: int,
        brokers: int,
        clients: int,
        settings: dict[str, object],
        directories: int = 1,
        capacity: int = 65536,
        both_roles: bool = False,
        spares: int = 0,
        releases: Sequence[Release] = (Release(),),
        cluster_id: str = CLUSTER_ID,
        beside: Cluster | None = None,
        prefix: str = "other-",
    ) -> None:
        """`directories`: of each broker. `capacity`: bytes on their way in each direction of a connection, at most.
        `both_roles`: the first brokers are the controllers. `spares`: more controllers, which have no vote yet.
        `releases`: those that nodes may run. All are formatted and first started as the first of them.
        `beside`: a cluster with which it shares the network, the weather and the clients' hosts. Its own hosts then
        begin with `prefix`.
        """
        self.seed = seed
        self.cluster_id = cluster_id
        self.releases = releases
        self._site = "" if beside is None else prefix
        self._clients = 0
        self.journal_bytes = random.Random(f"{seed}/journal").choice(_JOURNAL_BYTES)
        self.spoilt_files: list[str] = []
        """The paths of the indexes, snapshots and checkpoints that faults have changed or removed."""
        self.has_lost_starts = False
        """Whether a file was damaged that said where logs start."""
        self.nursery = nursery
        self.trace = trace
        self.pauses = Pauses()
        self._newest_image: Any = None
        self.weather = Weather(random.Random(f"{seed}/weather"))
        self.store = SimulatedStore(seed, nursery, trace.note, lambda: START_MS + int(trio.current_time() * 1000))
        self.network = MemoryNetwork(
            "nowhere",
            capacity=capacity,
            latency_of=self.weather.latency,
            observe=trace.sent,
            alarm=scheduler.alarm,
        )
        if beside is not None:
            self.pauses, self.weather, self.network = beside.pauses, beside.weather, beside.network
        first = 1 if both_roles else FIRST_CONTROLLER
        controller_ids = range(first, first + controllers)
        self._bootstrap = [f"{self.host_of(each)}:{CONTROLLER_PORT}" for each in controller_ids]
        self._common = settings
        apart_ids = [*([] if both_roles else controller_ids), *(first + controllers + each for each in range(spares))]
        apart = [self._node(each, ["controller"], directories=1) for each in apart_ids]
        self.brokers = [
            self._node(
                each, ["broker", "controller"] if each in controller_ids else ["broker"], directories=directories
            )
            for each in range(1, brokers + 1)
        ]
        self.nodes = [*apart, *self.brokers]
        self.controllers = [node for node in self.nodes if node.is_controller]
        self.hosts = [node.host for node in self.nodes] + [f"client-{each}" for each in range(clients)]
        if beside is not None:
            self.hosts = beside.hosts = list(dict.fromkeys([*beside.hosts, *self.hosts]))
        rng = random.Random(f"{seed}/format")
        self.first_voters = voters = VoterSet(
            tuple(
                Voter(
                    ReplicaKey(node.id, rng.randbytes(16)), (VoterEndpoint("CONTROLLER", node.host, CONTROLLER_PORT),)
                )
                for node in self.controllers
                if node.id in controller_ids
            )
        )
        for node in self.nodes:
            node.format(voters if node.is_broker or node.id in controller_ids else None)

    def host_of(self, node_id: int) -> str:
        return self._site + host_of(node_id)

    def _node(self, node_id: int, roles: list[str], *, directories: int) -> Node:
        listeners = {"controller": f"CONTROLLER://{self.host_of(node_id)}:{CONTROLLER_PORT}"}
        listeners["broker"] = f"PLAINTEXT://{self.host_of(node_id)}:{BROKER_PORT}"
        given: dict[str, object] = {
            "process.roles": roles,
            "node.id": node_id,
            "controller.listener.names": ["CONTROLLER"],
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "listeners": [listeners[role] for role in roles],
            "log.dirs": [DIRECTORY, *(f"{DIRECTORY}{number}" for number in range(2, directories + 1))],
            "controller.quorum.bootstrap.servers": self._bootstrap,
        }
        if "broker" in roles:
            given["broker.rack"] = rack_of(node_id)
        return Node(self, node_id, Settings.of({**given, **self._common}))

    @property
    def bootstrap(self) -> str:
        """For clients."""
        return ",".join(f"{node.host}:{BROKER_PORT}" for node in self.brokers)

    def client(self, host: str, **settings: Any) -> ClientCluster:
        """A client on this host. Its random choices follow from the seed and the number of clients made before it."""
        self._clients += 1
        rng = random.Random(f"{self.seed}/client {self._clients}")
        return ClientCluster(self.bootstrap, network=self.network.at(host), rng=rng, **settings)

    async def in_no_thread(self, work: Callable[[], T], /) -> T:
        """Takes a while, and is not interrupted by being cancelled; other tasks go on meanwhile."""
        await scheduler.alarm().sleep(self.weather.work(HOST.get()))
        return as_thread(work)

    def routes(self, some: Iterable[str], others: Iterable[str], *, both_ways: bool = True) -> list[Any]:
        """The ways from some hosts to others."""
        pairs = [(one, other) for one in some for other in others if one != other]
        there = [self.network.route(one, other) for one, other in pairs]
        return there + [self.network.route(other, one) for one, other in pairs] if both_ways else there

    def start(self) -> None:
        for node in self.nodes:
            node.start()

    def active_controller(self) -> Node | None:
        """The one that leads the quorum in the latest epoch."""
        leading = [node for node in self.controllers if node.handle is not None and quorum_of(node).is_leader]
        return max(leading, key=lambda node: quorum_of(node).epoch, default=None)

    @property
    def newest_image(self) -> Any:
        """Of what is known to be committed, the latest that was ever seen: who does not know it yet is behind."""
        for node in self.nodes:
            if node.handle is not None:
                image = newest_image_of(node)
                if self._newest_image is None or image.offset > self._newest_image.offset:
                    self._newest_image = image
        return self._newest_image

    def is_ready(self) -> bool:
        return all(node.handle is not None and node.handle.ready() for node in self.nodes)


def _open(network: MemoryNetwork) -> Iterable[str]:
    """A process's connections that it has not closed."""
    return (f"a connection to {each.peer}" for each in network.transports if not each.is_closed)


def _locked(disks: dict[str, SimulatedDisk]) -> Iterable[str]:
    return (f"the lock of {directory}" for directory, disk in disks.items() if disk.locked)


def _open_files(disks: dict[str, SimulatedDisk]) -> Iterable[str]:
    return (f"the file {disk.directory}/{file.path}" for disk in disks.values() for file in disk.open_files)


def host_of(node_id: int) -> str:
    return f"controller-{node_id}" if node_id >= FIRST_CONTROLLER else f"broker-{node_id}"


def rack_of(broker_id: int) -> str:
    """Every broker has a rack of its own, so that a reader can choose its replica."""
    return f"rack-{broker_id}"
