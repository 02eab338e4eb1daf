"""Tiered storage: most topics of the run keep next to nothing on the brokers' disks.

So the other workloads and their histories read across the tiers without knowing it. This one adds a topic with
transactions, retention and DeleteRecords; readers that start at old offsets or times; and a topic that is deleted, or
whose tiering ends. `history/lineages.py` says what the readers must get, and `invariants/tiers.py` watches the bucket.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from itertools import count

import trio

from barnabas.client.admin import TOPIC, Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError, UnreadableRecords
from barnabas.client.offsets import ListedOffset
from barnabas.client.producer import Producer
from tests.simulation.faults.buckets import trouble_bucket
from tests.simulation.history.lineages import committed_records
from tests.simulation.history.operations import Promise
from tests.simulation.history.queues import ABORTED
from tests.simulation.invariants.tiers import TierInvariants
from tests.simulation.workloads import queues
from tests.simulation.workloads.cleaning import KEYED
from tests.simulation.workloads.ledger import LEDGER
from tests.simulation.workloads.trimming import delete_records
from tests.simulation.workloads.unclean_elections import is_lossy
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.bucket import LATEST_SECONDS, MOODS, URL
from tests.simulation.world.cluster import START_MS, Violation

ARCHIVE = "archive"
PASSING = "archive-passing"
_COMPACTED = (KEYED, LEDGER, queues.KEYED)
_RETENTIONS = ({}, {"retention.ms": "6000"}, {"retention.bytes": "3000"})
_LOCAL_RETENTIONS = ({"local.retention.bytes": "0"}, {"local.retention.bytes": "0"}, {"local.retention.ms": "1500"})
_READ_SECONDS = 10.0
_END_SECONDS = 90.0
_POLL_SECONDS = 0.5


@dataclass(frozen=True, slots=True)
class TierLoad:
    """Times are in seconds, on average."""

    local: dict[str, str]
    """The local retention of all tiered topics."""
    retention: dict[str, str]
    """The total retention of the archive."""
    segment_ms: int = 1000
    trim_pause: float | None = None
    """Between two deletions of the archive's oldest records. None: there are none."""
    has_passing: bool = False
    """Whether a topic comes and goes."""
    moods: tuple[str, ...] = MOODS
    """The faults of the store."""
    mood_pause: float = 3.0
    mood_length: float = 2.0
    copies_from_upload: bool = False
    """Whether a new replica begins at the first record that is not uploaded, rather than at the leader's first."""
    pace: float = 1.0

    @classmethod
    def drawn(cls, rng, pace=1.0):
        return cls(
            rng.choice(_LOCAL_RETENTIONS),
            rng.choice(_RETENTIONS),
            segment_ms=rng.choice([1000, 3000]),
            trim_pause=rng.choice([None, 5.0]),
            has_passing=rng.random() < 0.5,
            moods=tuple(mood for mood in MOODS if rng.random() < 0.5),
            mood_pause=rng.choice([1.0, 5.0]),
            mood_length=rng.choice([1.0, 5.0]),
            copies_from_upload=rng.random() < 0.5,
            pace=pace,
        )

    @property
    def settings(self):
        return {
            "barnabas.remote.storage.url": URL,
            "remote.log.manager.task.interval.ms": int(500 * self.pace),
            "follower.fetch.last.tiered.offset.enable": self.copies_from_upload,
            "log.retention.check.interval.ms": int(1000 * self.pace),
            "transaction.state.log.num.partitions": 1,
            "transaction.abort.timed.out.transaction.cleanup.interval.ms": 2000,
        }

    @property
    def topics(self):
        return {ARCHIVE: 1}

    def configs(self, topic):
        """What this topic has besides what all have."""
        if topic in _COMPACTED:
            return {}
        tiered = {"remote.storage.enable": "true", "segment.ms": str(int(self.segment_ms * self.pace)), **self.local}
        return tiered | (self.retention if topic == ARCHIVE else {})


class Tiers:
    """All of it. `start` it, and `stop` it when the cluster is well and nobody writes any more."""

    def __init__(self, world, load):
        self._counts = Counter()
        self._world = world
        self._load = load
        topics = world.load.topics | world.load.other_topics
        self._topics = {PASSING, *(topic for topic in topics if topic not in _COMPACTED)}
        self._places = [place for place in world.load.lasting_places if place[0] in self._topics]
        self.invariants = TierInvariants(world.cluster, self._topics.__contains__, world.deletions)
        world.cluster.nursery.start_soon(self.invariants.watch)

    @property
    def counts(self):
        return self._counts + self.invariants.counts + self._world.cluster.store.counts

    def start(self):
        world, load = self._world, self._load
        world.begin_producer(0, "archivist", Promise(), (ARCHIVE, 0), self._write)
        for number in range(2):
            world.begin(self._read_again, number, f"historian{number}")
        if load.trim_pause is not None:
            world.begin(delete_records, 1, "archive-trims", [(ARCHIVE, 0)], load.trim_pause, world.deletions)
        if load.has_passing:
            world.begin(self._come_and_go, 1, PASSING)
        world.cluster.nursery.start_soon(self._trouble)

    async def _trouble(self):
        load = self._load
        async with trio.open_nursery() as nursery:
            pause = load.mood_pause * load.pace
            nursery.start_soon(trouble_bucket, self._world.cluster, load.moods, pause, load.mood_length)
            await self._world.faults_ended.wait()
            nursery.cancel_scope.cancel()

    # Writers

    async def _write(self, world, number, name, rng, place):
        """Transactions, many of which span segments."""
        numbers = count()
        while not world.stopping:
            try:
                async with (
                    world.client(number, name) as client,
                    Producer(client, delivery_timeout=15, transactional_id=name, transaction_timeout=8) as producer,
                ):
                    while not world.stopping:
                        aborts = rng.random() < 0.4
                        await producer.begin_transaction()
                        for _ in range(rng.randint(1, 4)):
                            await _send(producer, place, f"{name}:{next(numbers)}{ABORTED * aborts}")
                            await trio.sleep(rng.expovariate(5))
                        await (producer.abort_transaction() if aborts else producer.commit_transaction())
                        world.done(name)
                        await world.pause(rng, 0.2)
            except ClientError as error:
                world.note(name, f"begins again: {error}")
                await trio.sleep(rng.uniform(0, 0.5))
        world.producer_ended()

    async def _come_and_go(self, world, number, name, rng):
        """Create the topic, fill it, perhaps turn its tiering off and on again, and delete it."""
        configs = self._load.configs(PASSING) | {"segment.ms": "200"}
        async with world.client(number, name) as client, Producer(client, delivery_timeout=5) as producer:
            admin = Admin(client)
            await admin.create_topics([NewTopic(PASSING, 1, world.load.replicas, configs=configs)])
            for enable in ("false", "true")[: rng.choice([0, 0, 1, 2])]:
                await self._fill(producer, name, rng)
                changes = {"remote.storage.enable": enable, "remote.log.delete.on.disable": "true"}
                await admin.alter_configs(TOPIC, {PASSING: changes})
            await self._fill(producer, name, rng)
            if not world.stopping and (await admin.delete_topics([PASSING]))[PASSING] is None:
                self._counts["tiers: topics deleted"] += 1
            await world.pause(rng, 1.0)

    async def _fill(self, producer, name, rng):
        for number in range(rng.randint(1, 12)):
            await _send(producer, (PASSING, 0), f"{name}:{number}")
            self._world.done(name)
            await trio.sleep(0.2)

    # Readers

    async def _read_again(self, world, number, name, rng):
        places = [place for place in self._places if not is_lossy(place[0])]
        while not world.stopping:
            place = (ARCHIVE, 0) if rng.random() < 0.5 else rng.choice(places)
            time_ms = None if rng.random() < 0.5 else START_MS + int(rng.random() * trio.current_time() * 1000)
            async with world.client(number, name) as client:
                with trio.move_on_after(_READ_SECONDS):
                    await self._read(client, name, place, time_ms)
                    world.done(name)
            await world.pause(rng, 2.0)

    async def _read(self, client, name, place, time_ms=None, *, is_last=False):
        """Read the committed records from the start or from a time on, and compare them with the leader's lineage."""
        history = self._world.history
        losses, start = history.losses, "earliest"
        if time_ms is not None:
            found = (await Admin(client).list_offsets({place: time_ms}))[place]
            if not isinstance(found, ListedOffset) or found.offset < 0:
                return
            start = found.offset
        stable = self._leader(place).last_stable_offset if is_last and self._leader(place) else 0
        async with Consumer(client, isolation_level="read_committed", auto_offset_reset="earliest") as consumer:
            await consumer.assign({place: start}, stop_at_end=True)
            try:
                got = [(record.offset, bytes(record.value or b"")) async for record in consumer]
            except UnreadableRecords as error:
                if not any(node.damaged for node in self._world.cluster.brokers):
                    raise Violation(f"{name} cannot read: {error}") from None
                raise
        leader = self._leader(place)
        if leader is None or history.losses != losses or history.expects_nothing:
            return
        log = leader.log
        if time_ms is not None:
            self._check_time(name, log, time_ms, start)
        end = got[-1][0] if got else 0  # a deposed leader may end early
        self._check_records(name, log, got, 0 if time_ms is None else start, stable if is_last else end)

    def _leader(self, place):
        """The replica in the latest epoch, if that leads."""
        brokers = [node for node in self._world.cluster.brokers if node.handle is not None]
        replicas = [each for node in brokers for each in replicas_of(node) if (each.topic, each.index) == place]
        latest = max((each.leader_epoch for each in replicas), default=-1)
        leading = (each for each in replicas if each.leader is not None and each.leader_epoch == latest)
        return next((each for each in leading if not each.error and not each.awaits_bucket), None)

    def _check_time(self, name, log, time_ms, found):
        floor = self.invariants.floors[log.topic_id, log.partition]
        batches = [batch for batch in self.invariants.lineages.of(log) if batch.marker is None]
        late = [offset for batch in batches for offset, at, _ in batch.records if at >= time_ms]
        if passed := [offset for offset in late if floor <= offset < found]:
            raise Violation(f"{name}: {log.topic}-{log.partition} gives {found} for {time_ms}, not {passed[0]}")
        self._counts["tiers: times found in the bucket"] += found < log.local_start_offset

    def _check_records(self, name, log, got, start, end):
        floor, place = self.invariants.floors[log.topic_id, log.partition], f"{log.topic}-{log.partition}"
        lineage = self.invariants.lineages.of(log)
        if got and (not lineage or got[-1][0] >= lineage[-1].end):
            return  # another broker leads by now, in an epoch that no running one knows
        wanted, read = committed_records(lineage), set(got)
        if got != sorted(read):
            raise Violation(f"nonmonotonic poll: {name} read {place} as {got}")
        if wrong := read.difference(wanted):
            raise Violation(f"aborted read or phantom: {name} read {min(wrong)} from {place}")
        if lost := [each for each in wanted if max(floor, start) <= each[0] < end and each not in read]:
            raise Violation(f"lost: {name} did not get {lost[0]} from {place}, which starts at {floor} at most")
        self._counts["tiers: records read below the local start"] += sum(at < log.local_start_offset for at, _ in got)

    # In the end

    async def stop(self):
        """Everything is read once more."""
        async with self._world.client(0, "historian") as client:
            for place in self._places:
                with trio.move_on_after(_END_SECONDS) as waiting:
                    await self._read(client, "historian", place, is_last=True)
                if waiting.cancelled_caught:
                    raise Violation(f"unseen: {place} cannot be read in {_END_SECONDS:g} s")

    async def settle(self):
        """All clients have ended: the brokers finish their uploads, and leave no orphans."""
        await trio.sleep(LATEST_SECONDS)
        since, awaited = trio.current_time(), set()
        while missing := self.invariants.unfinished():
            if "has not uploaded" in missing and missing not in awaited:  # thousands of tiny segments may be waiting
                awaited.add(missing)
                since = trio.current_time()
            if trio.current_time() > since + _END_SECONDS * self._load.pace:
                raise Violation(f"the bucket is not in order after {_END_SECONDS:g} s: {missing}")
            await trio.sleep(_POLL_SECONDS)


async def _send(producer, place, value):
    now_ms = START_MS + int(trio.current_time() * 1000)
    await producer.send(place[0], value.encode(), partition=place[1], timestamp=now_ms)
