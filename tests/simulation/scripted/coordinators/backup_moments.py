"""A backup takes its moments under a load of transactions."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable
from functools import partial
from unittest import mock

import trio

from barnabas.backup.saving.moment import take_moment
from barnabas.backup.saving.survey import Survey
from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.messages.hold_commits import HoldCommitsRequest, HoldCommitsResponse
from barnabas.protocol.records.batch import iter_batches
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import Cluster, Violation
from tests.simulation.world.releases import PreviousRelease, Release
from tests.support.tellers import PARTITIONS, Tellers

_SETTINGS = {
    "transaction.state.log.num.partitions": 3,
    "offsets.topic.num.partitions": 3,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 100,
    "broker.session.timeout.ms": 3000,
    "broker.heartbeat.interval.ms": 500,
}
_Story = Callable[[Cluster, Tellers], Awaitable[None]]


def _play(seed: int, story: _Story, *, count: int = 4, pause: float = 0.1, old: bool = False, **settings) -> Tellers:
    """With `old`, all brokers but one run the release before."""
    tellers = Tellers("ledger", count, pause)

    async def work(cluster: Cluster, name: str) -> None:
        async with cluster.client("client-0") as client:
            try:
                await tellers.work(client, name, **settings)
            except Exception as error:
                raise Violation(f"a transaction has failed: {error}") from error

    async def script(cluster: Cluster) -> None:
        cluster.weather.slowest_latency = cluster.weather.slowest_work = 0.04  # so only a hold makes a commit slow
        if old:
            cluster.brokers[0].release = cluster.releases[1]
        cluster.start()
        await until(cluster.is_ready, 60, "the cluster is not ready")
        async with cluster.client("client-1") as client:
            await Admin(client).create_topics([NewTopic("ledger", PARTITIONS, 3, {"retention.ms": "-1"})])
        async with trio.open_nursery() as nursery:
            for name in tellers.committed:
                nursery.start_soon(work, cluster, name)
            await _commits(tellers)
            tellers.longest_commit = 0.0
            await story(cluster, tellers)
            await _commits(tellers)
            nursery.cancel_scope.cancel()

    releases = [PreviousRelease({}), Release()] if old else [Release()]
    play(seed, script, controllers=1, brokers=3, settings=_SETTINGS, releases=releases)
    return tellers


async def _commits(tellers: Tellers) -> None:
    before = dict(tellers.committed)
    await until(lambda: all(tellers.committed[it] > before[it] for it in before), 60, "a commit still waits")


async def _batches(client, number: int, end: int) -> list:
    batches: list = []
    while (offset := batches[-1].next_offset if batches else 0) < end:
        await client.refresh(["ledger"])
        wanted = FetchRequest.FetchPartition(partition=number, fetch_offset=offset, partition_max_bytes=1 << 20)
        request = FetchRequest(topics=[FetchRequest.FetchTopic(topic="ledger", partitions=[wanted])], max_wait_ms=100)
        connection = await client.to(await client.leader("ledger", number))
        response = await client.request(connection, request, FetchResponse, 12)
        batches += iter_batches(memoryview(bytes(response.responses[0].partitions[0].records or b"")))
    return [each for each in batches if each.base_offset < end]


async def _moments(cluster: Cluster, tellers: Tellers, count: int = 12) -> None:
    """Each must be exact, and say so. They are checked at the end, when the cluster is calm."""
    rng, taken = random.Random(cluster.seed), []
    async with cluster.client("client-1") as client:
        for _ in range(count):
            await trio.sleep(rng.uniform(0.0, 0.2))
            confirmed, survey = dict(tellers.committed), Survey(Admin(client))
            moment = await take_moment(client, survey, None)
            if moment.inexact or survey.missing:
                raise Violation(f"a moment is needlessly flawed: {moment.inexact} {survey.missing}")
            taken.append((moment, confirmed))
        for moment, confirmed in taken:
            logs = [await _batches(client, each, moment.bounds["ledger", each].end) for each in range(PARTITIONS)]
            try:
                tellers.check(logs, moment.groups, confirmed)
            except AssertionError as error:
                raise Violation(str(error)) from None


def _check_waits(tellers: Tellers) -> None:
    if tellers.longest_commit > 2:
        raise Violation(f"a commit has waited for {tellers.longest_commit:.1f} s")


def _before_the_ends(act: Callable[[], Awaitable[None]]):
    """Something happens between the reading of the offsets and that of the ends."""
    listed = Survey.listed

    async def late(survey, partitions, spec):
        if spec == "latest":
            await act()
        return await listed(survey, partitions, spec)

    return mock.patch.object(Survey, "listed", late)


def steady(seed: int) -> None:
    """One broker is slow, so markers arrive at different times."""

    async def story(cluster: Cluster, tellers: Tellers) -> None:
        cluster.weather.slow_hosts[cluster.brokers[seed % 3].host] = 10
        await _moments(cluster, tellers)

    _check_waits(_play(seed, story, pause=0.01))


def slow_run(seed: int) -> None:
    """The first reading outlasts the hold."""
    delays = [3.0]

    async def dawdle() -> None:
        await trio.sleep(delays.pop() if delays else 0)

    with _before_the_ends(dawdle):
        _check_waits(_play(seed, partial(_moments, count=1)))


def with_the_release_before(seed: int) -> None:
    """Its brokers hold no commits, as those of Apache Kafka."""

    async def story(cluster: Cluster, tellers: Tellers) -> None:
        with _before_the_ends(partial(trio.sleep, 0.1)):
            await _moments(cluster, tellers)

    _play(seed, story, count=2, pause=0.3, old=True)


def moving_coordinators(seed: int, *, crashes: bool = False) -> None:
    """During the first hold, all transaction coordinators move, or a broker dies."""

    async def story(cluster: Cluster, tellers: Tellers) -> None:
        async def move() -> None:
            log = cluster.newest_image.topics.by_name("__transaction_state").partitions
            moves = {("__transaction_state", at): [*it.replicas[1:], it.replicas[0]] for at, it in log.items()}
            async with cluster.client("client-1") as client:
                await Admin(client).alter_partition_reassignments(moves)
                await Admin(client).elect_leaders(list(moves))

        acts = [cluster.brokers[seed % 3].kill if crashes else move]

        async def once() -> None:
            if acts:
                await acts.pop()()
                await trio.sleep(0.5)

        with _before_the_ends(once):
            await _moments(cluster, tellers, 3)

    _play(seed, story)


def greedy_run(seed: int, timeout: float = 60) -> None:
    """A run asks for holds again and again, and releases none."""

    async def story(cluster: Cluster, _: Tellers) -> None:
        async def ask(broker: int) -> None:
            async with cluster.client("client-1") as client:
                await client.refresh()
                while True:
                    await client.ask(HoldCommitsRequest(), HoldCommitsResponse, broker=broker)
                    await trio.sleep(0.02)

        with trio.move_on_after(7):
            async with trio.open_nursery() as nursery:
                for each in cluster.brokers:
                    nursery.start_soon(ask, each.id)

    tellers = _play(seed, story, transaction_timeout=timeout)
    _check_waits(tellers)
    if timeout > 3 and tellers.longest_commit < 1:
        raise Violation("no commit was held")


def short_timeouts(seed: int) -> None:
    """A transaction would time out before the hold ends."""
    greedy_run(seed, 1.2)
