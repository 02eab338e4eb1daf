"""What seeds found in the product, each replayed by hand: the few events that it takes, in one simulated cluster."""

from __future__ import annotations

import errno
import random
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

import pytest
import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.consumer import Consumer
from barnabas.client.producer import Producer
from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import CACHING, Cluster, Node

RECORDS = 5
PARTITIONS = 4


class Unlucky(random.Random):
    """With these numbers all is lost that was not synced."""

    def random(self) -> float:
        return 0.0


def play(
    script: Callable[[Cluster], Awaitable[None]], *, directories: int = 1, settings: Mapping[str, object] | None = None
) -> None:
    """A cluster of one controller and two brokers, which is ready; then the script."""

    async def main() -> None:
        async with trio.open_nursery() as nursery:
            cluster = Cluster(
                1,
                nursery,
                Trace(),
                controllers=1,
                brokers=2,
                clients=1,
                settings={"http.listener": "none", **(settings or {})},
                directories=directories,
            )
            cluster.start()
            await until(cluster.is_ready)
            await script(cluster)
            nursery.cancel_scope.cancel()

    with Trace().takes_logs():
        scheduler.run(1, main)


async def until(condition: Callable[[], bool], seconds: float = 30.0) -> None:
    limit = trio.current_time() + seconds
    while not condition():
        assert trio.current_time() < limit
        await trio.sleep(0.01)


async def fill(cluster: Cluster, topic: str = "t", *, records: int = RECORDS) -> None:
    """A topic whose partitions are on both brokers, with some records in each."""
    async with (
        cluster.client("client-0") as client,
        Producer(client) as producer,
    ):
        await Admin(client).create_topics([NewTopic(topic, PARTITIONS, 2)])
        await send(producer, topic, records)


async def send(producer: Producer[Any, Any], topic: str, records: int) -> None:
    for index in range(PARTITIONS):
        for number in range(records):
            await producer.send(topic, str(number).encode(), partition=index, timestamp=number)


async def delete(cluster: Cluster, topic: str) -> None:
    async with cluster.client("client-0") as client:
        await Admin(client).delete_topics([topic])


def ends(node: Node, topic: str = "t") -> list[int]:
    return sorted(replica.log.log_end_offset for replica in replicas_of(node) if replica.topic == topic)


def test_a_disk_that_fails_while_its_broker_starts_takes_nothing_from_the_other_disks() -> None:
    """The broker was to stop, took no replica any more, and removed the logs that no replica had claimed. By now it
    goes on with the other disks.
    """

    async def script(cluster: Cluster) -> None:
        broker = cluster.brokers[0]
        await fill(cluster)
        await broker.kill()
        folders = {path for platter in broker.platters.values() for path, _ in platter.files() if path.endswith(".log")}
        broker.start()
        broker.may_fail = True
        await until(lambda: broker.handle is not None)
        _, second = broker.platters.values()
        second.failing = errno.EIO
        await until(cluster.is_ready)
        assert 0 < len(ends(broker)) < PARTITIONS
        await broker.kill()
        second.failing = None
        left = {path for platter in broker.platters.values() for path, _ in platter.files() if path.endswith(".log")}
        assert left >= {path for path in folders if path.startswith("t-")}
        broker.start()
        await until(cluster.is_ready)
        await until(lambda: ends(broker) == [RECORDS] * PARTITIONS)

    play(script, directories=2)


def test_what_is_on_a_disk_that_is_away_is_not_made_anew_and_goes_if_its_topic_went_meanwhile() -> None:
    """Replicas were made anew on the other disk, and when both were back the broker did not start: it had two logs of
    one partition. That also happened when a topic had been deleted and made anew meanwhile.
    """

    async def script(cluster: Cluster) -> None:
        broker = cluster.brokers[0]
        await fill(cluster, "stays")
        await fill(cluster, "goes")
        _, second = broker.platters.values()
        broker.may_fail = True
        for failing in (errno.EIO, None):
            await broker.kill()
            second.failing = failing
            broker.start()
            await until(cluster.is_ready)
            if failing:
                assert 0 < len(ends(broker, "stays")) < PARTITIONS
                await delete(cluster, "goes")
                await fill(cluster, "goes", records=2)
        await until(lambda: ends(broker, "stays") == [RECORDS] * PARTITIONS)
        await until(lambda: ends(broker, "goes") == [2] * PARTITIONS)

    play(script, directories=2)


def test_what_is_synced_is_there_after_a_loss_of_power_though_another_process_made_the_log() -> None:
    """Seed 5011: a process died before a log's first flush, and left unsynced whose log it is. The next one synced the
    records alone; after the loss of power the log said nothing of its topic, and was removed.
    """

    async def script(cluster: Cluster) -> None:
        broker = cluster.brokers[0]
        async with cluster.client("client-0") as client:
            new = NewTopic("t", PARTITIONS, 1, configs={"flush.messages": "1"})
            await Admin(client).create_topics([new])
        await until(lambda: sum(len(ends(node)) for node in cluster.brokers) == PARTITIONS)
        made = ends(broker)
        await broker.kill()
        broker.start()
        await until(cluster.is_ready)
        async with (
            cluster.client("client-0") as client,
            Producer(client) as producer,
        ):
            await send(producer, "t", RECORDS)
        await broker.crash_host(Unlucky())
        broker.recover_host()
        broker.start()
        await until(cluster.is_ready)
        assert ends(broker) == [RECORDS] * len(made)

    play(script)


def test_a_follower_that_has_the_name_of_the_leader_is_not_taken_for_it() -> None:
    """Seed 9910008: a consumer went on reading there, behind the end of the follower's log. Its offset was then out of
    range, though no record was lost.
    """

    async def script(cluster: Cluster) -> None:
        leader, follower = cluster.brokers
        async with cluster.client("client-0") as client, Producer(client) as producer:
            await Admin(client).create_topics([NewTopic("t", assignments=[[leader.id, follower.id]])])
            for route in cluster.routes([leader.host], [follower.host]):
                route.cut()
            async with Consumer(client, auto_offset_reset="none") as consumer:
                await consumer.assign({("t", 0): 0})
                records = aiter(consumer)
                await producer.send("t", b"before", timestamp=0)
                assert (await anext(records)).value == b"before"
                cluster.network.redirect(leader.host, follower.host)
                for connection in leader.connections:
                    connection.abort()
                with trio.move_on_after(5.0):
                    await anext(records)
                cluster.network.redirect(leader.host, None)
                await producer.send("t", b"after", timestamp=0)
                assert (await anext(records)).value == b"after"

    play(script, settings={"replica.lag.time.max.ms": 1000})


@pytest.mark.costly
@pytest.mark.parametrize("luck", range(12))
def test_a_log_that_was_never_synced_keeps_its_new_start_through_a_loss_of_power(luck: int) -> None:
    """Seed 12260003: the checkpoint had the start, but the folder lost its topic's id. The log began at 0 again."""

    def starts(node: Node) -> list[int]:
        return [replica.log.log_start_offset for replica in replicas_of(node) if replica.topic == "t"]

    async def script(cluster: Cluster) -> None:
        leader, follower = cluster.brokers
        async with cluster.client("client-0") as client, Producer(client) as producer:
            admin = Admin(client)
            await admin.create_topics([NewTopic("t", assignments=[[leader.id, follower.id]])])
            for number in range(RECORDS):
                await producer.send("t", b"old", timestamp=number)
            await admin.delete_records({("t", 0): RECORDS - 1})
        for broker in cluster.brokers:
            await broker.crash_host(random.Random(luck))
        for broker in (follower, leader):
            broker.recover_host()
            broker.start()
            await until(partial(has_replicas, broker))
            assert starts(broker) == [RECORDS - 1]

    play(script, settings={**CACHING, "log.retention.ms": -1})


def has_replicas(node: Node) -> bool:
    return node.handle is not None and bool(ends(node))


def test_a_new_client_gets_past_a_bootstrap_host_that_drops_all_packets() -> None:
    """The client's patience ended before the connection's timeout, and each attempt began with the same address."""

    async def script(cluster: Cluster) -> None:
        for route in cluster.routes(["client-0"], [cluster.brokers[0].host]):
            route.cut()
        async with cluster.client("client-0") as client:
            assert len((await client.refresh()).nodes) == len(cluster.brokers)

    play(script)


def test_a_follower_that_has_truncated_learns_the_start_of_an_idle_log() -> None:
    """Only the answer with the diverging epoch had the leader's start. The follower stayed outside the ISR.

    And `delete_records` kept calling the leader that had stopped.
    """

    async def script(cluster: Cluster) -> None:
        first, second = cluster.brokers

        def state() -> Any:
            return cluster.newest_image.topics.by_name("t").partitions[0]

        async with cluster.client("client-0") as client, Producer(client) as producer:
            admin, configs = Admin(client), {"unclean.leader.election.enable": "true"}
            await admin.create_topics([NewTopic("t", assignments=[[first.id, second.id]], configs=configs)])
            for node in (second, first):
                for number in range(RECORDS):
                    await producer.send("t", b"old", timestamp=number)
                await node.stop()
            second.start()
            await until(lambda: state().leader == second.id)
            assert await admin.delete_records({("t", 0): 2}) == {("t", 0): 2}
        first.start()
        await until(lambda: len(state().isr) == 2)

    play(script, settings={"log.retention.ms": -1})
