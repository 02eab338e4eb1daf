"""Share groups, and the topics that they work off: a plain one, and perhaps some with retention, compaction and
transactions underneath.

`queue_members.py` has the members, and `history/queues.py` the promises. In the end each group must finish every
record.
"""

from __future__ import annotations

import random
from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from itertools import count
from typing import TYPE_CHECKING, Any, Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.config_kinds import GROUP
from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError
from barnabas.client.producer import Producer
from barnabas.metadata.records import ResourceType
from tests.simulation.history.operations import Place, Promise
from tests.simulation.history.queue_watch import QueueWatch
from tests.simulation.history.queues import ABORTED, Queue, QueueKey
from tests.simulation.workloads.queue_members import Worker, settle_carelessly
from tests.simulation.world.anatomy import image_of, share_coordinators_of
from tests.simulation.world.cluster import START_MS, Violation

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload

PLAIN: Final = "jobs"
AGING: Final = "jobs-aging"
KEYED: Final = "jobs-keyed"
TRANSACTED: Final = "jobs-tx"
LETTERS: Final = "dlq.jobs"
_CONFIGS: Final = {
    AGING: {"segment.ms": "500", "retention.ms": "2000"},
    KEYED: {"cleanup.policy": "compact", "segment.ms": "500", "min.cleanable.dirty.ratio": "0.01"},
    LETTERS: {"errors.deadletterqueue.group.enable": "true"},
}
_END_SECONDS: Final = 90.0
_POLL_SECONDS: Final = 0.2
_TRANSACTION_SECONDS: Final = 6.0


@dataclass(frozen=True, slots=True)
class ShareGroup:
    """Times are in seconds."""

    name: str
    members: int = 3
    life: float = 4.0
    lock_seconds: float = 1.0
    limit: int = 5
    slow_chance: float = 0.1
    """Of a record that takes about as long as its lock."""
    read_committed: bool = True
    has_letters: bool = True
    has_careless: bool = True
    """Whether another client sends careless requests."""

    @property
    def configs(self) -> dict[str, str | None]:
        letters = {"errors.deadletterqueue.topic.name": LETTERS, "errors.deadletterqueue.copy.record.enable": "true"}
        return {
            "share.auto.offset.reset": "earliest",
            "share.record.lock.duration.ms": str(int(self.lock_seconds * 1000)),
            "share.delivery.count.limit": str(self.limit),
            "share.partition.max.record.locks": "100",
            "share.isolation.level": "read_committed" if self.read_committed else "read_uncommitted",
            **(letters if self.has_letters else {}),
        }


@dataclass(frozen=True, slots=True)
class QueueLoad:
    """The share groups of a run, the topics that all of them read, and what brokers have to be told."""

    groups: tuple[ShareGroup, ...]
    read: dict[str, int]
    """With the number of their partitions."""
    coordinators: int = 1
    updates_per_snapshot: int = 3
    prune_seconds: float = 2.0
    keyed_in_transactions: bool = False

    @classmethod
    def drawn(cls, rng: random.Random) -> QueueLoad:
        groups = tuple(
            ShareGroup(
                f"workers-{number}",
                members=rng.randint(2, 3),
                life=rng.choice([4.0, 15.0]),
                lock_seconds=rng.choice([1.0, 3.0]),
                limit=rng.choice([2, 3, 5, 10]),
                slow_chance=rng.choice([0.02, 0.1]),
                read_committed=rng.random() < 0.6,
                has_letters=rng.random() < 0.5,
                has_careless=rng.random() < 0.5,
            )
            for number in range(rng.choice([1, 1, 2]))
        )
        return cls(
            groups,
            {PLAIN: rng.randint(1, 2)} | {name: 1 for name in (AGING, KEYED, TRANSACTED) if rng.random() < 0.4},
            coordinators=rng.randint(1, 3),
            updates_per_snapshot=rng.choice([0, 3, 500]),
            prune_seconds=rng.choice([1.0, 5.0, 300.0]),
            keyed_in_transactions=rng.random() < 0.5,
        )

    def stretched(self, pace: float) -> QueueLoad:
        """For a long run."""
        groups = tuple(replace(each, life=each.life * pace) for each in self.groups)
        return replace(self, groups=groups, prune_seconds=self.prune_seconds * pace)

    @property
    def settings(self) -> dict[str, object]:
        return {
            "offsets.topic.num.partitions": 1,
            "transaction.state.log.num.partitions": 1,
            "transaction.abort.timed.out.transaction.cleanup.interval.ms": 2000,
            "log.retention.check.interval.ms": 1000,
            "log.cleaner.backoff.ms": 1000,
            "share.coordinator.state.topic.num.partitions": self.coordinators,
            "share.coordinator.snapshot.update.records.per.snapshot": self.updates_per_snapshot,
            "share.coordinator.cold.partition.snapshot.interval.ms": int(self.prune_seconds * 1000),
            "share.coordinator.state.topic.prune.interval.ms": int(self.prune_seconds * 1000),
            "group.share.min.record.lock.duration.ms": 1000,
            "group.share.min.session.timeout.ms": 1000,
            "group.share.session.timeout.ms": 4000,
            "group.share.min.heartbeat.interval.ms": 100,
            "group.share.heartbeat.interval.ms": 1000,
        }

    @property
    def topics(self) -> dict[str, int]:
        return {**self.read, **({LETTERS: 1} if any(group.has_letters for group in self.groups) else {})}

    @property
    def places(self) -> list[Place]:
        return [(topic, index) for topic, partitions in self.read.items() for index in range(partitions)]

    def configs(self, topic: str) -> dict[str, str]:
        """What this topic has besides what all have."""
        return _CONFIGS.get(topic, {})


class Queues:
    """All of it. `prepare` and `start` it, and `stop` it when the cluster is well and nobody writes any more."""

    def __init__(self, world: Workload, load: QueueLoad) -> None:
        self.counts: Counter[str] = Counter()
        self._world = world
        self._load = load
        self._groups = {group.name: group for group in load.groups}
        self._queues: dict[tuple[int, QueueKey], Queue] = {}
        self._scope = trio.CancelScope()
        self._ended = trio.Event()

    def _queue(self, key: QueueKey) -> Queue:
        """The history begins anew when records were lost by right."""
        era = self._world.history.losses, key
        if era not in self._queues:
            group, (topic, index) = self._groups[key[0]], key[1]
            self._queues[era] = Queue(f"{group.name} {topic}-{index}", group.lock_seconds, group.limit, self.counts)
        return self._queues[era]

    async def prepare(self, client: ClientCluster) -> None:
        """Give the groups their settings, and wait until all brokers know them."""
        outcomes = await Admin(client).alter_configs(GROUP, {name: each.configs for name, each in self._groups.items()})
        if any(outcomes.values()):
            raise Violation(f"share groups cannot be configured: {outcomes}")
        while not all(  # noqa: ASYNC110 - nothing tells the simulation of new images
            node.handle is not None and image_of(node).configs.of(ResourceType.GROUP, name)
            for node in self._world.cluster.brokers
            for name in self._groups
        ):
            await trio.sleep(_POLL_SECONDS)

    def start(self) -> None:
        world = self._world
        for number, place in enumerate(self._load.places):
            writes = (self._write,) if place[0] in (KEYED, TRANSACTED) else ()
            world.begin_producer(number, f"qp{number}", Promise(), place, *writes)
        for group in self._load.groups:
            if group.has_careless:
                world.begin(settle_carelessly, 1, f"{group.name}-careless", group, self._load.places, self._queue)
        world.cluster.nursery.start_soon(self._run)

    async def _run(self) -> None:
        watch = QueueWatch(self._world, self._queue)
        with watch.watching():
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._work)
                await watch.wait()

    async def _work(self) -> None:
        with self._scope:
            async with trio.open_nursery() as nursery:
                for group in self._load.groups:
                    for number in range(group.members):
                        worker = Worker(self._world, group, list(self._load.read), self._queue, number)
                        nursery.start_soon(worker.run, nursery)
        self._ended.set()

    async def _write(self, world: Workload, number: int, name: str, rng: random.Random, place: Place) -> None:
        """Writes bursts with few keys, perhaps each in a transaction."""
        transacts = place[0] == TRANSACTED or self._load.keyed_in_transactions
        own: dict[str, Any] = (
            {"transactional_id": name, "transaction_timeout": _TRANSACTION_SECONDS} if transacts else {}
        )
        numbers = count()
        while not world.stopping:
            try:
                async with (
                    world.client(number, name) as client,
                    Producer(client, delivery_timeout=15, **own) as producer,
                ):
                    while not world.stopping:
                        aborts = transacts and rng.random() < 0.3
                        values = [f"{name}:{next(numbers)}{ABORTED * aborts}" for _ in range(rng.randint(1, 5))]
                        await _burst(producer, place, values, rng, transacts=transacts)
                        world.done(name)
                        await world.pause(rng, world.load.pause)
            except ClientError as error:
                world.note(name, f"begins again: {error}")
                await trio.sleep(rng.uniform(0, 0.5))
        world.producer_ended()

    # In the end

    async def stop(self) -> None:
        """Every group finishes every record. Then all leave, and the history is compared with the logs."""
        world, limit = self._world, trio.current_time() + _END_SECONDS
        async with world.client(0, "queues") as client:
            while not world.history.expects_nothing and (missing := await self._missing(client)):
                if trio.current_time() > limit:
                    raise Violation(f"share groups do not finish in {_END_SECONDS:g} s: {missing}")
                await trio.sleep(_POLL_SECONDS)
            self._scope.cancel()
            await self._ended.wait()
            if not world.history.losses and (wrong := await self._anomalies(client)):
                raise Violation("\n".join(wrong[:10]))

    async def _missing(self, client: ClientCluster) -> str | None:
        try:
            ends = await Admin(client).list_offsets(dict.fromkeys(self._load.places, "latest"))
        except ClientError as error:
            return str(error)
        topics = self._world.cluster.newest_image.topics.by_id
        states = {
            (key.group_id, (topics[key.topic_id].name, key.partition)): state
            for node in self._world.cluster.brokers
            if node.handle is not None
            for shard in share_coordinators_of(node).shards()
            for key, state in shard.machine.states.items()
        }
        for group in self._groups:
            for place, end in ends.items():
                state = states.get((group, place))
                if isinstance(end, ClientError) or state is None or state.start_offset < end.offset:
                    return f"{group} has {state} of {place}, which ends at {end}"
        return None

    async def _anomalies(self, client: ClientCluster) -> list[str]:
        letters: dict[QueueKey, dict[int, str | None]] = defaultdict(dict)
        for letter in await _read(client, (LETTERS, 0), committed=False) if LETTERS in self._load.topics else ():
            said = {name.removeprefix("__dlq.errors."): bytes(value).decode() for name, value in letter.headers}
            key = said["group"], (said["topic"], int(said["partition"]))
            letters[key][int(said["offset"])] = None if letter.value is None else bytes(letter.value).decode()
            self.counts["queues: dead letters"] += 1
        wrong: list[str] = []
        for group in self._load.groups:
            for place in self._load.places:
                kept = await _read(client, place, committed=group.read_committed)
                records = {offset: value for value, offset in self._world.history.acked.get(place, {}).items()}
                records |= {record.offset: bytes(record.value).decode() for record in kept}
                key = group.name, place
                wrong += self._queue(key).anomalies(records, letters[key] if group.has_letters else None)
        return wrong


async def _burst(producer: Any, place: Place, values: list[str], rng: random.Random, *, transacts: bool) -> None:
    if transacts:
        await producer.begin_transaction()
    for value in values:
        key, now_ms = b"%d" % rng.randrange(6), START_MS + int(trio.current_time() * 1000)
        await producer.send_soon(place[0], value.encode(), key=key, partition=place[1], timestamp=now_ms)
    await producer.flush()
    if transacts:
        await trio.sleep(rng.expovariate(5))
        await (producer.abort_transaction() if values[0].endswith(ABORTED) else producer.commit_transaction())


async def _read(client: ClientCluster, place: Place, *, committed: bool) -> list[Any]:
    level: Any = "read_committed" if committed else "read_uncommitted"
    async with Consumer(client, isolation_level=level, auto_offset_reset="earliest") as consumer:
        await consumer.assign({place: "earliest"}, stop_at_end=True)
        return [record async for record in consumer]
