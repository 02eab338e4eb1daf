"""The clients of a simulated cluster, and how they are begun and ended.

They use Barnabas' own client, each with its own connections, and write down in the history what they were told. What
they do is in `records.py` and `topics.py`, a function for each kind of client.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Any, Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.errors import BrokerError, ClientError
from tests.simulation.history import records as history_records
from tests.simulation.history import topics as history_topics
from tests.simulation.history.losses import Losses
from tests.simulation.history.operations import History, Place, Promise
from tests.simulation.workloads import balancer as workload_balancer
from tests.simulation.workloads import client_metrics as workload_client_metrics
from tests.simulation.workloads import disks as workload_disks
from tests.simulation.workloads import limits as workload_limits
from tests.simulation.workloads import listeners as workload_listeners
from tests.simulation.workloads import moves as workload_moves
from tests.simulation.workloads import pipelined as workload_pipelined
from tests.simulation.workloads import quotas as workload_quotas
from tests.simulation.workloads import records as workload_records
from tests.simulation.workloads import topics as workload_topics
from tests.simulation.workloads import users as workload_users
from tests.simulation.workloads.balancer import BalancerLoad
from tests.simulation.workloads.cleaning import Cleaning, CleaningLoad
from tests.simulation.workloads.exchange import transacting
from tests.simulation.workloads.groups import GroupLoad, Groups
from tests.simulation.workloads.ledger import Ledger
from tests.simulation.workloads.queues import QueueLoad, Queues
from tests.simulation.workloads.tiers import TierLoad, Tiers
from tests.simulation.workloads.transactions import Transacting, TransactionLoad
from tests.simulation.workloads.trimming import Deletions
from tests.simulation.workloads.unclean_elections import Unclean, UncleanLoad
from tests.simulation.world.anatomy import image_of
from tests.simulation.world.cluster import Cluster, Violation
from tests.simulation.world.pauses import HOST

FEATURES: Final = (
    "acks=1",
    "plain producers",
    "readers from anywhere",
    "readers of followers",
    "ends of logs",
    "settings",
    "elections",
)
"""What there may be besides idempotent producers with acks=all, consumers, and topics that come and go."""

EXTREMES: Final = ("last sequences", "large batches", "hasty producers", "short segments")
"""What some loads do to an extreme: producers that begin with the last sequences and epochs, batches that are too large
and are sent in pieces, requests that are given up and sent again long before they are answered, a segment for nearly
every batch.
"""
_EXTREME_CHANCE: Final = 0.15
_SHORT_SEGMENT_MS: Final = "100"
_END_SECONDS: Final = 60.0
_LONG_RUNS_PAUSE: Final = 0.3
"""Of each for every producer, before it is stretched: all together begin at most a burst in three seconds."""
_FETCH_WAIT: Final = 0.5
_LONGEST_FETCH_WAIT: Final = 4.0
_POLL_SECONDS: Final = 0.1
_TOO_LARGE: Final = {"max.message.bytes": str(workload_records.MAX_BYTES)}


@dataclass(frozen=True, slots=True)
class Load:
    """What the clients do."""

    topics: dict[str, int]
    """With the number of their partitions."""
    topic_configs: dict[str, str]
    producers: int
    pause: float
    """Seconds between two bursts of one producer, on average."""
    topic_pause: float
    """Seconds between two changes of topics, on average."""
    pace: float = 1.0
    """By how much all pauses are longer than that, and the lives of members of groups and of whoever transacts."""
    burst: float = 3.0
    """Records in one burst, on average: so batches hold one or several."""
    replicas: int = 3
    """Of each partition."""
    features: frozenset[str] = frozenset()
    """Of `FEATURES`."""
    extremes: frozenset[str] = frozenset()
    """Of `EXTREMES`."""
    groups: GroupLoad | None = None
    """Consumer groups, with topics of their own."""

    transactions: TransactionLoad | None = None
    """Producers with transactions, with topics of their own."""

    cleaning: CleaningLoad | None = None
    """Topics whose old records go."""

    unclean: UncleanLoad | None = None
    """Topics that may get leaders which lack records."""

    queues: QueueLoad | None = None
    """Share groups, with topics of their own."""

    tiers: TierLoad | None = None
    """Tiered storage, for most topics of the others and one of its own."""

    limits: bool = False
    """Whether somebody takes settings to their limits."""

    moves: bool = False
    """Whether somebody moves partitions to other brokers."""

    pipelined: bool = False
    """Whether a producer has several requests under way."""

    balancer: BalancerLoad | None = None
    """The balancer, and what it has to do."""

    def with_extremes(self, rng: random.Random) -> Load:
        extremes = frozenset(extreme for extreme in EXTREMES if rng.random() < _EXTREME_CHANCE)
        configs = {"segment.ms": _SHORT_SEGMENT_MS} if "short segments" in extremes else {}
        return replace(self, extremes=extremes, topic_configs=self.topic_configs | configs)

    def stretched(self, pace: float) -> Load:
        """For a long run."""
        return replace(
            self,
            pace=pace,
            pause=max(self.pause, _LONG_RUNS_PAUSE * (self.producers + len(self.other_places))),
            groups=None if self.groups is None else self.groups.stretched(pace),
            transactions=None if self.transactions is None else self.transactions.stretched(pace),
            cleaning=None if self.cleaning is None else self.cleaning.stretched(pace),
            unclean=None if self.unclean is None else self.unclean.stretched(pace),
        )

    @property
    def fetch_wait(self) -> float:
        """Seconds that a consumer waits for news, at most, before it asks again."""
        return min(_FETCH_WAIT * self.pace, _LONGEST_FETCH_WAIT)

    @property
    def other_topics(self) -> dict[str, int]:
        """Of groups, transactions, cleaning, unclean elections, queues and tiers."""
        parts = (self.groups, self.transactions, self.cleaning, self.unclean, self.queues, self.tiers)
        return {topic: count for each in parts if each for topic, count in each.topics.items()}

    @property
    def other_places(self) -> list[Place]:
        """Those of them that plain producers write to."""
        grouped = [] if self.groups is None else self.groups.places
        return grouped if self.transactions is None else grouped + self.transactions.inputs

    @property
    def lasting_places(self) -> list[Place]:
        """The partitions of all topics that are there all the time."""
        return [(topic, index) for topic, count in (self.topics | self.other_topics).items() for index in range(count)]

    def own_configs(self, topic: str) -> dict[str, str]:
        """What this topic has besides what all have."""
        parts = (self.tiers, self.cleaning, self.unclean, self.queues)
        return {name: value for each in parts if each for name, value in each.configs(topic).items()}

    @property
    def places(self) -> list[Place]:
        return [(topic, index) for topic, count in self.topics.items() for index in range(count)]

    def promise(self, number: int) -> Promise:
        """What the producer of this number asks for."""
        kinds = [Promise()]
        if "acks=1" in self.features:
            kinds.append(Promise(1, idempotent=False))
        if "plain producers" in self.features:
            kinds.append(Promise(idempotent=False))
        return kinds[number % len(kinds)]


class Workload:
    """All clients. `start` them, `stop` them, then `check`."""

    def __init__(self, cluster: Cluster, load: Load) -> None:
        self.history = History(marked=Losses(() if load.unclean is None else load.unclean.topics))
        self.load = load
        self.deletions = Deletions()
        self.cluster = cluster
        self.progress: dict[str, float] = {}
        """When each client last got something done."""
        self.stopping = False
        self._scopes: list[trio.CancelScope] = []
        self._running = 0
        self._ended = trio.Event()
        self._producing = 0
        self._produced = trio.Event()
        self._healed = trio.Event()
        self.faults_ended = trio.Event()
        """Set before the nodes are healed and repaired."""
        self.may_move = True
        """Whether replicas may be moved. While a disk is repaired, they must stay."""
        self._parts: list[Groups | Ledger | Transacting | Cleaning | Unclean | Queues | Tiers] = []
        if load.groups is not None:
            self._parts.append(Groups(self, load.groups))
        if load.cleaning is not None and load.cleaning.ledger is not None:
            self._parts.append(Ledger(self, load.cleaning.ledger))
        if load.transactions is not None:
            self._parts.append(transacting(self, load.transactions))
        if load.cleaning is not None:
            self._parts.append(Cleaning(self, load.cleaning))
        if load.unclean is not None:
            self._parts.append(Unclean(self, load.unclean))
        self._queues = None if load.queues is None else Queues(self, load.queues)
        if self._queues is not None:
            self._parts.append(self._queues)
        self.tiers = None if load.tiers is None else Tiers(self, load.tiers)
        if self.tiers is not None:
            self._parts.append(self.tiers)

    @property
    def counts(self) -> Counter[str]:
        """What members of groups and transactions did how often."""
        return sum((part.counts for part in self._parts), Counter())

    def client(self, number: int, name: str, timeout: float = 10.0) -> ClientCluster:
        """A view of the cluster and connections for one client, on one of the clients' hosts."""
        return ClientCluster(
            self.cluster.bootstrap,
            client_id=name,
            request_timeout=timeout,
            network=self.cluster.network.at(self._host(number)),
            rng=random.Random(f"{self.cluster.seed}/{name}"),
        )

    def _host(self, number: int) -> str:
        hosts = [host for host in self.cluster.hosts if host.startswith("client-")]
        return hosts[number % len(hosts)]

    def note(self, name: str, what: str) -> None:
        self.cluster.trace.note(name, what)

    async def pause(self, rng: random.Random, seconds: float) -> None:
        """So long on average, times the load's pace until everything is healed."""
        length = rng.expovariate(1 / seconds)
        if self.load.pace == 1 or self._healed.is_set():
            await trio.sleep(length)
        else:
            with trio.move_on_after(length * self.load.pace):
                await self._healed.wait()

    def healed(self) -> None:
        """Nothing goes wrong any more: who still pauses goes on, and pauses are short from now on."""
        self.faults_ended.set()
        self._healed.set()

    @property
    def is_healed(self) -> bool:
        return self._healed.is_set()

    async def pause_until_healed(self, seconds: float) -> None:
        """So long, or until everything is healed if that comes first."""
        if self.is_healed:
            await trio.sleep(seconds)
        with trio.move_on_after(seconds):
            await self._healed.wait()

    def done(self, name: str) -> None:
        """The client got something done."""
        self.progress[name] = trio.current_time()

    def oldest_epoch(self, place: Place) -> int:
        """The lowest leader epoch of the partition in which some broker may take itself for the leader."""
        brokers = [node for node in self.cluster.brokers if node.handle is not None]
        return min((_leader_epoch(image_of(node), place) for node in brokers), default=-1)

    # Their lives

    async def create_topics(self) -> None:
        """Before anything goes wrong."""
        load = self.load
        configs = {**_TOO_LARGE, **load.topic_configs}
        topics = load.topics | load.other_topics
        new = [
            NewTopic(name, count, load.replicas, configs=configs | load.own_configs(name))
            for name, count in topics.items()
        ]
        async with self.client(0, "setup") as client:
            for name, outcome in (await Admin(client).create_topics(new)).items():
                if isinstance(outcome, BrokerError):
                    raise Violation(f"topic {name} cannot be created: {outcome}")
            if self._queues is not None:
                await self._queues.prepare(client)

    def start(self) -> None:
        load, places = self.load, self.load.places
        for number in range(load.producers):
            self.begin_producer(number, f"p{number}", load.promise(number), places[number % len(places)])
        for number, place in enumerate(load.other_places):
            self.begin_producer(number, f"gp{number}", Promise(), place)
        if load.pipelined:
            self.begin_producer(1, "pipeline", Promise(), places[0], workload_pipelined.produce)
        for number, topic in enumerate(self._topics_read):
            self.begin(workload_records.consume, number, f"c{number}", topic)
        for number in range(2):
            self.begin(workload_topics.change_topics, number, f"admin{number}")
        if "readers from anywhere" in load.features:
            self.begin(workload_records.consume_from_anywhere, 1, "anywhere")
        if "readers of followers" in load.features:
            self.begin(workload_records.read_followers, 0, "followers")
        if "ends of logs" in load.features:
            self.begin(workload_records.watch_ends, 1, "ends")
        if "settings" in load.features:
            self.begin(workload_topics.change_settings, 0, "settings")
        if self._moves_replicas():
            self.begin(workload_disks.move_replicas, 1, "movers")
        if load.limits:
            self.begin(workload_limits.change_limits, 0, "limits")
            self.begin(workload_listeners.move_listener, 1, "listeners")
            self.begin(workload_client_metrics.push_metrics, 1, "client metrics")
            self.begin(workload_users.change_passwords, 0, "users")
            self.begin(workload_quotas.change_quotas, 1, "quotas")
            self.begin(workload_quotas.read_with_quota, 0, "limited reader")
        if load.moves:
            self.begin(workload_moves.move_partitions, 1, "moves")
            self.begin(workload_moves.limit_moves, 0, "move limits")
        if load.balancer is not None:
            self.begin(workload_balancer.drain_brokers, 0, "drainer")
            self.begin(workload_balancer.cancel_moves, 1, "canceller")
        if "elections" in load.features:
            self.begin(workload_topics.elect_leaders, 1, "elections")
        for part in self._parts:
            part.start()

    def _moves_replicas(self) -> bool:
        """Where brokers have several disks, in half of the seeds."""
        return len(self.cluster.brokers[0].platters) > 1 and random.Random(f"{self.cluster.seed}/moves").random() < 0.5

    def begin_producer(
        self,
        number: int,
        name: str,
        promise: Promise,
        place: Place,
        produce: Callable[..., Awaitable[None]] = workload_records.produce,
    ) -> None:
        """One that writes to this partition until the workload stops, and is waited for then."""
        self.history.promises[name] = promise
        self._producing += 1
        self.begin(produce, number, name, place)

    @property
    def _topics_read(self) -> list[str]:
        """Those that somebody writes to."""
        return list(dict.fromkeys(topic for topic, _ in self.load.places[: self.load.producers]))

    def begin(self, task: Callable[..., Awaitable[None]], number: int, name: str, *args: Any) -> None:
        """A client, which does this until the workload stops, again and again if errors end it."""
        self._running += 1
        self.done(name)
        scope = trio.CancelScope()
        self._scopes.append(scope)

        async def run() -> None:
            rng = random.Random(f"{self.cluster.seed}/{name}/load")
            HOST.set(self._host(number))
            with scope:
                while not self.stopping:
                    try:
                        await task(self, number, name, rng, *args)
                    except ClientError as error:
                        self.note(name, f"begins again: {error}")
                        await trio.sleep(rng.uniform(0, 0.5))
            self._running -= 1
            if not self._running:
                self._ended.set()

        self.cluster.nursery.start_soon(run)

    def producer_ended(self) -> None:
        """One of the producers has nothing under way any more."""
        self._producing -= 1
        if not self._producing:
            self._produced.set()

    async def stop(self, replicated: Callable[[], Awaitable[None]]) -> None:
        """Let the producers finish, and the consumers read everything; then all end. `replicated` waits until all that
        was written to the topics that they read can be read.
        """
        self.stopping = True
        with trio.move_on_after(_END_SECONDS) as waiting:
            await self._produced.wait()
        if waiting.cancelled_caught:
            raise Violation(f"producers do not end in {_END_SECONDS:g} s")
        await replicated()
        if not self.history.expects_nothing:
            await self._consumers_at_the_end()
        for part in self._parts:
            await part.stop()
        for scope in self._scopes:
            scope.cancel()
        await self._ended.wait()

    async def _consumers_at_the_end(self) -> None:
        limit = trio.current_time() + _END_SECONDS
        places = [place for place in self.load.places if place[0] in self._topics_read]
        async with self.client(0, "end") as client:
            ends = await Admin(client).list_offsets(dict.fromkeys(places, "latest"))
            while behind := [
                (place, found)
                for place, found in ends.items()
                if isinstance(found, ClientError) or max(self.history.seen[place], default=-1) + 1 < found.offset
            ]:
                if trio.current_time() > limit:
                    raise Violation(f"unseen: consumers do not get to the ends of logs in {_END_SECONDS:g} s: {behind}")
                await trio.sleep(_POLL_SECONDS)
                ends = await Admin(client).list_offsets(dict.fromkeys(places, "latest"))

    # In the end

    async def check(self) -> None:
        """Read everything as a client does, and compare with the history."""
        wrong: list[str] = []
        async with self.client(0, "checker") as client:
            for place in self.load.places + self.load.other_places:
                check = history_records.LogCheck(
                    self.history,
                    place,
                    await workload_records.read_all(client, place),
                    _leader_epoch(self.cluster.newest_image, place),
                )
                read_to_end = place[0] in self._topics_read and not self.history.expects_nothing
                wrong += map(str, check.anomalies(read_to_end=read_to_end))
            described = await workload_topics.describe_all(self, client)
            settings = await workload_topics.read_settings(self, client)
        wrong += history_topics.contradictions([*self.history.operations, *described])
        wrong += history_topics.stale_copies(self.history.descriptions, self.history.operations)
        wrong += history_topics.overwritten(self.history.settings, settings)
        if wrong:
            raise Violation("\n".join(wrong[:10]))


def _leader_epoch(image: Any, place: Place) -> int:
    """The partition's, -1 if there is no such partition."""
    topic = image.topics.by_name(place[0])
    state = None if topic is None else topic.partitions.get(place[1])
    return -1 if state is None else state.leader_epoch
