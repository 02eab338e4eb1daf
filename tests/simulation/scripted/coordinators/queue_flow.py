"""A queue keeps its workers busy, also behind a job that never ends. It keeps its jobs until they are finished."""

from __future__ import annotations

from collections import Counter
from unittest import mock

import trio

from barnabas.broker import expiry_clock
from barnabas.client.admin import Admin
from barnabas.client.producer import Producer
from barnabas.client.queues.share_consumer import ShareConsumer
from tests.simulation.scripted.script import play, until
from tests.simulation.workloads.transactions import now_ms
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import Cluster, Violation

_TIMEOUT = 60.0
_SETTINGS = {"offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1}
_JOBS = 600
_LOCKS = 100


async def _create(cluster: Cluster, partitions: int) -> None:
    cluster.start()
    await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
    async with cluster.client("client-0") as client:
        await Admin(client).alter_configs("group", {"jobs": {"share.partition.max.record.locks": _LOCKS}})
        await Admin(client).create_queue("jobs", partitions=partitions)


async def _send(cluster: Cluster, numbers: range) -> None:
    async with cluster.client("client-0") as client, Producer(client) as producer:
        for number in numbers:
            await producer.send_soon("jobs", b"%d" % number, partition=0, timestamp=now_ms())


def stuck_job(seed: int) -> None:
    """The first job never ends. The leader restarts when many others have passed it."""
    runs: Counter[int] = Counter()

    async def job(record) -> None:
        runs[int(record.value)] += 1
        if record.value == b"0":
            await trio.sleep_forever()

    async def work(cluster: Cluster) -> None:
        async with cluster.client("client-1") as client, ShareConsumer(client, group="jobs", topics="jobs") as queue:
            await queue.run(job, concurrency=8)

    async def only_one_is_left(cluster: Cluster, count: int) -> None:
        await until(lambda: len(runs) == count, _TIMEOUT, "jobs wait behind a stuck one")
        with trio.move_on_after(_TIMEOUT):
            async with cluster.client("client-0") as client:
                while True:
                    offset = (await Admin(client).share_group_offsets("jobs"))["jobs", 0]
                    if (offset.start_offset, offset.lag) == (0, 1):
                        return
                    await trio.sleep(0.5)
        raise Violation("the stuck job is not the only unfinished one")

    async def script(cluster: Cluster) -> None:
        await _create(cluster, 1)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(work, cluster)
            await _send(cluster, range(_JOBS))
            await only_one_is_left(cluster, _JOBS)
            leader = cluster.newest_image.topics.by_name("jobs").partitions[0].leader
            (node,) = [each for each in cluster.brokers if each.id == leader]
            await node.stop()
            node.start()
            await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready again")
            await _send(cluster, range(_JOBS, 2 * _JOBS))
            await only_one_is_left(cluster, 2 * _JOBS)
            if again := [number for number, count in runs.items() if number and count > 1]:
                raise Violation(f"delivered again: {again}")
            nursery.cancel_scope.cancel()

    play(seed, script, controllers=1, brokers=3, settings=_SETTINGS)


def burst(seed: int) -> None:
    """Six idle workers read three partitions on three brokers. Six long jobs arrive in one of them."""
    workers: list[ShareConsumer] = []
    started: list[bytes] = []

    async def job(record) -> None:
        started.append(record.value)
        await trio.sleep_forever()

    async def work(cluster: Cluster) -> None:
        async with cluster.client("client-1") as client, ShareConsumer(client, group="jobs", topics="jobs") as queue:
            workers.append(queue)
            await queue.run(job)

    async def script(cluster: Cluster) -> None:
        await _create(cluster, 3)
        async with trio.open_nursery() as nursery:
            for _ in range(6):
                nursery.start_soon(work, cluster)
            await until(lambda: sum(bool(each.assignment) for each in workers) == 6, _TIMEOUT, "no assignments")
            await trio.sleep(15)
            await _send(cluster, range(6))
            await until(lambda: len(started) == 6, 5, "jobs wait while workers are idle")
            nursery.cancel_scope.cancel()

    play(seed, script, controllers=1, brokers=3, settings=_SETTINGS)


def forgotten_jobs(seed: int) -> None:
    """Ten jobs and a dead letter wait for eight days. Four jobs are then finished. Last, the user sets retentions."""
    week = {"retention.ms": 7 * 86_400_000}

    async def starts_become(cluster: Cluster, **wanted: int) -> None:
        def starts() -> set[tuple[str, int]]:
            replicas = (each for node in cluster.brokers for each in replicas_of(node) if each.topic in wanted)
            return {(each.topic, each.log.log_start_offset) for each in replicas}

        await trio.sleep(5)  # several rounds of retention
        if any(start > wanted[topic] for topic, start in starts()):
            raise Violation(f"retention has deleted unfinished work: the logs start at {starts()}")
        await until(lambda: starts() == set(wanted.items()), _TIMEOUT, "old records do not expire")

    async def script(cluster: Cluster) -> None:
        await _create(cluster, 1)
        await _send(cluster, range(10))
        async with cluster.client("client-0") as client, Producer(client) as producer:
            await producer.send("dlq.jobs", b"letter", timestamp=now_ms())
            for node in cluster.nodes:
                node.set_clock(8 * 86_400_000)
            await starts_become(cluster, **{"jobs": 0, "dlq.jobs": 0})
            await Admin(client).alter_share_group_offsets("jobs", {("jobs", 0): 4})
            await starts_become(cluster, **{"jobs": 4, "dlq.jobs": 0})
            await Admin(client).alter_configs("topic", {"jobs": week, "dlq.jobs": week})
            await starts_become(cluster, **{"jobs": 10, "dlq.jobs": 1})

    with mock.patch.object(expiry_clock, "_WAIT", 1.0):
        play(seed, script, controllers=1, brokers=3, settings={**_SETTINGS, "log.retention.check.interval.ms": 500})
