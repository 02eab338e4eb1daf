"""Last month's records are loaded into a topic that keeps a day. Whatever happens to it, they stay for that day."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.producer import Producer
from tests.simulation.scripted.script import play, until
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import START_MS, Cluster, Node, Violation

PLACE = ("orders", 0)
HOUR_MS = 3_600_000
LAST_MONTH_MS = START_MS - 30 * 24 * HOUR_MS
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "0", "segment.ms": "1000"}
COMPACTED = {"cleanup.policy": "compact,delete", "min.cleanable.dirty.ratio": "0.01", "segment.ms": str(HOUR_MS)}
_TIMEOUT = 60.0
_CHECKS_SECONDS = 4.0
"""Retention, the cleaner and the uploads have each had several turns by then."""
_SETTINGS = {
    "log.retention.check.interval.ms": 500,
    "log.cleaner.backoff.ms": 500,
    "remote.log.storage.system.enable": True,
    "barnabas.remote.storage.url": "s3://bucket",
    "remote.log.manager.task.interval.ms": 500,
}


class Site:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.rng, self.hour = cluster, random.Random(seed), 0

    async def admin(self, call):
        async with self.cluster.client("client-0") as client:
            return await call(Admin(client))

    @property
    def replicas(self) -> dict[Node, object]:
        return {node: each for node in self.cluster.brokers for each in replicas_of(node) if each.topic == PLACE[0]}

    @property
    def leader(self) -> Node | None:
        return next((node for node, replica in self.replicas.items() if replica.leader is not None), None)

    @property
    def log(self):
        return self.replicas[self.leader].log

    @property
    def starts(self) -> set[int]:
        return {each.log.log_start_offset for each in self.replicas.values()}

    async def load(self, count: int = 3, timestamp: int = LAST_MONTH_MS) -> None:
        async with self.cluster.client("client-0") as client, Producer(client) as producer:
            for _ in range(count):
                await producer.send(PLACE[0], b"order", key=b"k", partition=0, timestamp=timestamp)

    async def go_to(self, hour: int) -> None:
        self.hour = hour
        for node in self.cluster.nodes:
            node.set_clock(hour * HOUR_MS)
        await trio.sleep(_CHECKS_SECONDS)

    async def keeps(self, offset: int, *, until_hour: int) -> None:
        """The records from `offset` on are there an hour before, and gone an hour after."""
        await self.go_to(until_hour - 1)
        if max(self.starts) > offset:
            raise Violation(f"late records are deleted early: the logs start at {self.starts} in hour {self.hour}")
        await self.go_to(until_hour + 1)
        if min(self.starts) <= offset:
            raise Violation(f"late records stay too long: the logs start at {self.starts} in hour {self.hour}")

    async def move_to_another_broker(self) -> None:
        other = next(node for node in self.cluster.brokers if node not in self.replicas)
        await self.admin(lambda admin: admin.alter_partition_reassignments({PLACE: [other.id]}))
        await until(lambda: list(self.replicas) == [other] == [self.leader], _TIMEOUT, "the replica does not move")


def story(configs=None, replicas: int = 1, settings=None):
    def make(tell: Callable[[Site], Awaitable[None]]) -> Callable[[int], None]:
        def run(seed: int) -> None:
            async def script(cluster: Cluster) -> None:
                cluster.start()
                await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
                site = Site(cluster, seed)
                topic = NewTopic(PLACE[0], 1, replicas, {"retention.ms": str(24 * HOUR_MS), **(configs or {})})
                await site.admin(lambda admin: admin.create_topics([topic]))
                await site.load()
                await tell(site)

            play(seed, script, controllers=1, brokers=2, directories=2, settings=_SETTINGS | (settings or {}))

        return run

    return make


@story()
async def nothing_happens(site):
    await site.keeps(0, until_hour=24)


@story()
async def a_restart(site):
    await site.go_to(12)
    node = site.leader
    await node.stop()
    node.start()
    await until(site.cluster.is_ready, _TIMEOUT, "the broker does not return")
    await site.keeps(0, until_hour=24)


@story()
async def power_cuts_after_more_records(site):
    node = site.leader
    for hour in range(2, 14, 2):
        await site.go_to(hour)
        await site.load()
        await site.go_to(hour + 1)
        await site.load()
        await node.crash_host(site.rng)
        node.recover_host()
        node.start()
        await until(lambda: site.cluster.is_ready() and site.leader, _TIMEOUT, "the broker does not return")
        if site.log.active.appended_ms < START_MS + site.hour * HOUR_MS:
            raise Violation("late records are deleted early: a power cut has made them older")
    await site.keeps(0, until_hour=13 + 24)


@story()
async def a_reassignment(site):
    await site.go_to(12)
    await site.move_to_another_broker()
    await site.keeps(0, until_hour=24)


@story()
async def a_move_between_directories(site):
    await site.go_to(12)
    node, log = site.leader, site.log
    (target,) = set(node.settings.list("log.dirs")) - {log.disk.directory}
    await site.admin(lambda admin: admin.move_replicas(node.id, {PLACE: target}))
    await until(lambda: log.disk.directory == target, _TIMEOUT, "the log does not move")
    await node.stop()
    node.start()
    await until(site.cluster.is_ready, _TIMEOUT, "the broker does not return")
    await site.keeps(0, until_hour=24)


@story(replicas=2)
async def a_follower_whose_clock_is_ahead(site):
    follower = next(node for node in site.replicas if node is not site.leader)
    follower.set_clock(30 * HOUR_MS)
    await trio.sleep(_CHECKS_SECONDS)
    await site.keeps(0, until_hour=24)


@story(COMPACTED)
async def compaction(site):
    for hour in (2, 4, 12):
        await site.go_to(hour)
        await site.load()
    await until(lambda: len(site.log.segments) == 2, _TIMEOUT, "the cleaner does not merge the segments")
    await site.keeps(0, until_hour=4 + 24)
    await site.keeps(9, until_hour=12 + 24)


@story({"segment.ms": str(4 * HOUR_MS)})
async def timestamps_that_stand_still(site):
    for hour in (3, 6, 9):
        await site.go_to(hour)
        await site.load()
    await site.keeps(0, until_hour=3 + 24)
    await site.keeps(6, until_hour=9 + 24)


@story(TIERED)
async def only_the_bucket_has_them(site):
    await until(lambda: site.log.local_start_offset == 3, _TIMEOUT, "the records do not leave the disk")
    await site.go_to(12)
    await site.move_to_another_broker()
    await site.keeps(0, until_hour=24)


@story()
async def a_clock_that_is_a_year_ahead_for_a_moment(site):
    await site.go_to(1)
    site.leader.set_clock(365 * 24 * HOUR_MS)
    await site.load()
    await site.keeps(0, until_hour=24)
    await site.load()
    await site.keeps(3, until_hour=25 + 24)
