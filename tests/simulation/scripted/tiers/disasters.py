"""Losses that a bucket must survive: the only replica's disk, the controllers' latest decisions, and a whole cluster.

In each run a producer writes transactions to a tiered topic while leaders change and the store has its moods. Then the
script strikes. Afterwards a reader must get every committed record that the bucket had, at its offset, and new records
must follow them.
"""

from __future__ import annotations

import random
from contextlib import asynccontextmanager
from itertools import count

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError
from barnabas.client.producer import Producer
from barnabas.operations.errors import OperationError
from barnabas.operations.tier.planning import plan_restore
from barnabas.operations.tier.restore import execute_restore
from barnabas.protocol.types import uuid_text
from tests.simulation.faults.buckets import trouble_bucket
from tests.simulation.invariants.tiers import TierInvariants
from tests.simulation.scripted.controllers.backups import copy_of
from tests.simulation.scripted.script import play, until
from tests.simulation.workloads.tiers import TierLoad
from tests.simulation.workloads.trimming import Deletions
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.bucket import LATEST_SECONDS, MOODS
from tests.simulation.world.cluster import CACHING, CLUSTER_ID, START_MS, Cluster, Violation

TOPIC = "archive"
LATER = "later"
PLACE = (TOPIC, 0)
_LOAD = TierLoad({"local.retention.bytes": "0"}, {}, segment_ms=300)
_SETTINGS = {
    **CACHING,
    **_LOAD.settings,
    "broker.heartbeat.interval.ms": 1000,
    "replica.fetch.wait.max.ms": 2000,
    "broker.session.timeout.ms": 3000,
    "replica.lag.time.max.ms": 3000,
}
_NEW_CLUSTER_ID = uuid_text(b"the new cluster!")
TIMEOUT = 60.0
_OPEN_SECONDS = 2.0
"""Long enough for a segment to be closed and uploaded."""


def run(seed, script):
    """Raises Violation."""

    async def main(cluster):
        await script(Archive(cluster, random.Random(f"{seed}/{script.__name__}")))

    play(seed, main, controllers=1, brokers=3, settings=_SETTINGS)


class Archive:
    """A cluster with the tiered topic."""

    def __init__(self, cluster, rng):
        self.cluster, self.rng = cluster, rng
        self.deletions = Deletions()
        self.invariants = TierInvariants(cluster, (TOPIC, LATER).__contains__, self.deletions)
        self._numbers = count()

    async def start(self):
        self.cluster.start()
        await until(self.cluster.is_ready, TIMEOUT, "the cluster is not ready")

    @asynccontextmanager
    async def watched(self):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.invariants.watch)
            yield
            nursery.cancel_scope.cancel()

    @asynccontextmanager
    async def troubled(self):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(trouble_bucket, self.cluster, MOODS, 1.0, 0.5)
            yield
            nursery.cancel_scope.cancel()

    async def create(self, topic, replicas, more=None):
        configs = {**_LOAD.configs(topic), "min.insync.replicas": str(min(replicas, 2)), **(more or {})}
        async with self.cluster.client("client-0") as client:
            await Admin(client).create_topics([NewTopic(topic, 1, replicas, configs=configs)])

    def leader(self, topic=TOPIC):
        """The node and its replica, or None."""
        running = (node for node in self.cluster.brokers if node.handle is not None)
        found = ((node, each) for node in running for each in replicas_of(node) if each.topic == topic)
        return next(((node, each) for node, each in found if each.leader is not None), None)

    def state(self):
        return self.cluster.newest_image.topics.by_name(TOPIC).partitions[0]

    async def restart_follower(self, *, wiped=False):
        state = self.state()
        node = self.cluster.brokers[next(each for each in state.isr if each != state.leader) - 1]
        await node.stop()
        if wiped:
            node.replace_disks(*node.platters)
        node.start()
        await until(lambda: node.handle is not None and node.handle.ready(), TIMEOUT, f"{node} is not back")

    async def write(self, transactions, topic=TOPIC):
        """The offsets and values of the committed records."""
        committed = []
        async with self.cluster.client("client-0") as client, Producer(client, transactional_id="writer") as producer:
            for number in range(transactions):
                await producer.begin_transaction()
                sent = []
                for _ in range(self.rng.randint(1, 3)):
                    value = f"{self.cluster.cluster_id}:{next(self._numbers)}".encode()
                    sent.append(((await producer.send(topic, value, partition=0, timestamp=now_ms())).offset, value))
                    await trio.sleep(self.rng.uniform(0.0, 0.4))
                if number % 3 == 1:
                    await trio.sleep(_OPEN_SECONDS)
                    await producer.abort_transaction()
                else:
                    await producer.commit_transaction()
                    committed += sent
        return committed

    async def fill(self, leader_changes):
        """Returns when the leader's disk lacks some of the records."""
        async with self.troubled():
            committed = await self.write(4)
            for _ in range(leader_changes):
                await self.restart_leader()
                committed += await self.write(3)
        await self.uploaded()
        return committed

    async def upload_half_a_transaction(self):
        """The bucket goes down when it has a transaction's first record. Returns the committed records."""
        key, sent = (self.cluster.newest_image.topics.by_name(TOPIC).id, 0), []

        def has_first():
            return any(batch.end > sent[0][0] for batch in self.invariants.listed(key))

        async def go_down():
            await until(has_first, TIMEOUT, "the transaction is not uploaded")
            self.cluster.store.moods[""] = "down"

        async with (
            self.cluster.client("client-0") as client,
            Producer(client, transactional_id="writer") as producer,
            trio.open_nursery() as nursery,
        ):
            await producer.begin_transaction()
            for value in (b"first", b"second", b"third"):
                sent.append(((await producer.send(TOPIC, value, partition=0, timestamp=now_ms())).offset, value))
                await trio.sleep(0.4)
            nursery.start_soon(go_down)
            commits = self.rng.random() < 0.5
            await (producer.commit_transaction() if commits else producer.abort_transaction())
        return sent if commits else []

    async def uploaded(self, topic=TOPIC):
        def has_remote_part():
            return (found := self.leader(topic)) is not None and found[1].log.has_remote_part

        await until(has_remote_part, TIMEOUT, f"no segment of {topic} has left the disk")

    async def restart_leader(self):
        await until(self.leader, TIMEOUT, "nobody leads")
        node, _ = self.leader()
        await (node.stop() if self.rng.random() < 0.5 else node.kill())
        await trio.sleep(self.rng.uniform(0.0, 1.0))
        node.start()
        await until(self.cluster.is_ready, TIMEOUT, f"{node} is not back")

    def in_bucket(self, committed):
        """Those of the committed records that the head lists, and the head's end."""
        key = self.cluster.newest_image.topics.by_name(TOPIC).id, 0
        end = max(batch.end for batch in self.invariants.listed(key))
        return [(offset, value) for offset, value in committed if offset < end], end

    async def expect(self, wanted):
        with trio.move_on_after(TIMEOUT):
            async with (
                self.cluster.client("client-1") as client,
                Consumer(client, isolation_level="read_committed") as consumer,
            ):
                await consumer.assign({PLACE: "earliest"})
                got = []
                async for record in consumer:
                    got.append((record.offset, bytes(record.value)))
                    if got != wanted[: len(got)]:
                        raise Violation(f"a reader got {got[-1]}, and not {wanted[len(got) - 1]}")
                    if got == wanted:
                        return
        raise Violation(f"a reader does not get all records in {TIMEOUT:g} s")

    async def go_on_after(self, kept, end):
        new = await self.write(4)
        if new[0][0] < end:
            raise Violation(f"a new record got offset {new[0][0]}, and the bucket reached {end}")
        await self.expect(kept + new)
        return kept + new


def now_ms():
    return START_MS + int(trio.current_time() * 1000)


async def lose_only_replica(archive):
    """The partition's one broker comes back with an empty disk, and an operator lets it lead."""
    await archive.start()
    async with archive.watched():
        await archive.create(TOPIC, 1)
        committed = await archive.fill(archive.rng.randint(0, 1))
        node, _ = archive.leader()
        await node.kill()
        await trio.sleep(LATEST_SECONDS)
        kept, end = archive.in_bucket(committed)
        node.replace_disks(*node.platters)
        async with archive.troubled():
            node.start()
            await until(archive.cluster.is_ready, TIMEOUT, f"{node} is not back")
            await until(lambda: not archive.state().lost_replicas, TIMEOUT, "the new disk is not reported")
            async with archive.cluster.client("client-0") as client:
                await Admin(client).elect_leaders([PLACE], unclean=True)
            await archive.go_on_after(kept, end)


async def restore_controllers(archive):
    """The controller goes back to a copy of its disk, which knows neither the later topic nor the later epochs."""
    cluster, objects = archive.cluster, archive.cluster.store.objects
    await archive.start()
    await archive.create(TOPIC, 3)
    committed = await archive.fill(0)
    (controller,) = cluster.controllers
    backup = {path: copy_of(platter) for path, platter in controller.platters.items()}
    committed += await archive.fill(archive.rng.randint(1, 2))
    await archive.create(LATER, 3)
    await archive.write(4, LATER)
    await archive.uploaded(LATER)
    folder = f"{CLUSTER_ID}/{uuid_text(cluster.newest_image.topics.by_name(LATER).id)}"
    for node in (*cluster.brokers, controller):
        await node.stop()
    await trio.sleep(LATEST_SECONDS)
    forgotten = objects.objects(folder)
    controller.platters.update(backup)
    await archive.start()
    committed = await archive.go_on_after(committed, 0)

    def has_caught_up():
        return (found := archive.leader()) is not None and found[1].log.local_start_offset > committed[-1][0] - 8

    await until(has_caught_up, TIMEOUT, "uploads do not go on")
    await archive.expect(committed)
    if objects.objects(folder) != forgotten:
        raise Violation("the objects of a topic that the controllers have forgotten were changed")


async def restore_into_empty_cluster(old):
    """Every node is lost. `barnabas tier restore` runs until it succeeds, and the new cluster then loses a disk too."""
    await old.start()
    async with old.watched():
        await old.create(TOPIC, 3)
        committed = await old.fill(old.rng.randint(0, 2))
        committed += await old.upload_half_a_transaction()
        for node in old.cluster.nodes:
            await node.kill()
        await trio.sleep(LATEST_SECONDS)
        kept, end = old.in_bucket(committed)
    store = old.cluster.store
    store.unwatch()
    store.moods.clear()
    before = dict(store.objects.contents)
    shape = {"controllers": 1, "brokers": 3, "clients": 2, "settings": {"http.listener": "none", **_SETTINGS}}
    cluster = Cluster(-old.cluster.seed, old.cluster.nursery, old.cluster.trace, cluster_id=_NEW_CLUSTER_ID, **shape)
    cluster.store = store
    new = Archive(cluster, old.rng)
    await new.start()
    async with new.troubled():
        with trio.move_on_after(2 * TIMEOUT) as waiting:
            while not await _restore(new):
                pass
    if waiting.cancelled_caught:
        raise Violation("the restore does not finish")
    await new.restart_follower(wiped=True)
    await until(lambda: len(new.state().isr) == 3, TIMEOUT, "the new replica does not catch up")
    for node in cluster.brokers:
        if any(any(each.log.producers) for each in replicas_of(node) if each.topic == TOPIC):
            raise Violation(f"{node} knows producers of the old cluster")
    committed = await new.go_on_after(kept, end)
    await new.uploaded()
    node, _ = new.leader()
    await node.stop()
    node.replace_disks(*node.platters)
    node.start()
    await until(cluster.is_ready, TIMEOUT, f"{node} is not back")
    await new.go_on_after(committed, end)
    if {name: data for name, data in store.objects.contents.items() if name.startswith(CLUSTER_ID)} != before:
        raise Violation("the restore has changed the old cluster's objects")


async def _restore(archive):
    """One run of the command, which may fail or be interrupted. Returns whether the topic is there."""
    bucket = archive.cluster.store.at("client-0")
    await trio.sleep(0.2)
    with trio.move_on_after(archive.rng.choice([0.1, 0.5, TIMEOUT])):
        try:
            async with archive.cluster.client("client-0") as client:
                plans = await plan_restore(Admin(client), bucket, [TOPIC], cluster_id=CLUSTER_ID, now_ms=now_ms())
                (result,) = await execute_restore(Admin(client), bucket, plans)
                return result.error is None
        except (OperationError, ClientError) as error:
            archive.cluster.trace.note("operator", f"the restore fails: {error}")
    return False
