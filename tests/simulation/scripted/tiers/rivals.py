"""Runs in which two leaders want one head, and one in which everything must be cleaned up."""

from __future__ import annotations

import trio

from barnabas.client.admin import Admin
from barnabas.client.producer import Producer
from tests.simulation.scripted.script import until
from tests.simulation.scripted.tiers.disasters import PLACE, TIMEOUT, TOPIC, now_ms
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.bucket import LATEST_SECONDS
from tests.simulation.world.cluster import Violation


async def send(archive, records):
    """Without a transaction, and each in a segment of its own."""
    sent = []
    async with archive.cluster.client("client-0") as client, Producer(client) as producer:
        for _ in range(records):
            value = b"%d" % now_ms()
            sent.append(((await producer.send(TOPIC, value, partition=0, timestamp=now_ms())).offset, value))
            await trio.sleep(0.4)
    return sent


async def settled(archive):
    limit = trio.current_time() + TIMEOUT
    while missing := archive.invariants.unfinished():
        if trio.current_time() > limit:
            raise Violation(f"the bucket is not in order after {TIMEOUT:g} s: {missing}")
        await trio.sleep(1.0)


async def wake_old_leader(archive):
    """A leader with segments to upload is cut off from everything. It reaches the bucket again when another leads."""
    cluster = archive.cluster
    await archive.start()
    async with archive.watched():
        await archive.create(TOPIC, 3)
        committed = await archive.write(3)
        await archive.uploaded()
        old, _ = archive.leader()
        cluster.store.moods[old.host] = "down"
        committed += await send(archive, 3)
        routes = cluster.routes([old.host], cluster.hosts)
        for route in routes:
            route.cut()
        await until(lambda: archive.state().leader not in (-1, old.id), TIMEOUT, "nobody else leads")
        committed += await send(archive, 2)
        cluster.store.moods.clear()
        await trio.sleep(10.0)
        for route in routes:
            route.heal()
        await archive.expect(committed)


async def elect_uncleanly_and_back(archive):
    """Two replicas lead in turn, each without the other's latest records. Each goes on after the bucket."""
    cluster = archive.cluster
    await archive.start()
    async with archive.watched():
        await archive.create(TOPIC, 2, {"min.insync.replicas": "1", "unclean.leader.election.enable": "true"})
        shared = await send(archive, 2)
        first, other = (cluster.brokers[each - 1] for each in archive.state().replicas)
        await other.stop()
        own = await send(archive, 4)
        await settled(archive)
        await first.stop()
        kept, _ = archive.in_bucket(shared + own)
        other.start()
        await until(archive.leader, TIMEOUT, f"{other} does not lead")
        rival = await send(archive, 6)
        await settled(archive)
        await archive.expect(kept + rival)
        await other.stop()
        kept, _ = archive.in_bucket(kept + rival)
        first.start()
        await until(archive.leader, TIMEOUT, f"{first} does not lead")
        own = await send(archive, 2)
        other.start()
        await until(lambda: len(archive.state().isr) == 2, TIMEOUT, f"{other} does not catch up")
        await settled(archive)
        await archive.expect(kept + own)


async def clean_up(archive):
    """Uploads land late, a replica is replaced, records are deleted, and then the topic is. No object stays."""
    cluster = archive.cluster
    await archive.start()
    async with archive.watched(), cluster.client("client-0") as client:
        await archive.create(TOPIC, 2, {"min.insync.replicas": "1"})
        cluster.store.moods[""] = "late"
        sent = await send(archive, 12)
        cluster.store.moods.clear()
        await trio.sleep(LATEST_SECONDS)
        await settled(archive)
        await archive.restart_follower(wiped=True)
        await until(lambda: len(archive.state().isr) == 2, TIMEOUT, "the new replica does not catch up")
        if not all(each.log.has_remote_part for node in cluster.brokers for each in replicas_of(node)):
            raise Violation("the new replica has copied remote records")
        archive.deletions.wanted[PLACE] = 5
        await Admin(client).delete_records({PLACE: 5})
        await archive.expect(sent[5:])
        await trio.sleep(2.0)
        await Admin(client).delete_topics([TOPIC])
        await until(lambda: cluster.newest_image.topics.by_name(TOPIC) is None, TIMEOUT, "the topic stays")
        await trio.sleep(1.0)
        await settled(archive)
