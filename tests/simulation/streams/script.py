"""A small application and its cluster, for tests that say what happens in which order."""

from collections import Counter
from functools import partial
from unittest import mock

import trio

from barnabas.client import Admin, Consumer, NewTopic, Producer
from barnabas.streams import App
from barnabas.streams.runtime.session import Session
from tests.simulation.scripted.script import until
from tests.simulation.streams.hosts import Host
from tests.simulation.streams.stage import play

KEYS = [b"%d" % number for number in range(40)]


def counting(bootstrap, **options):
    app = App("shop", bootstrap, **options)
    app.stream("in", value=str).group_by_key().count(name="seen").to("out")
    return app


class Shop:
    def __init__(self, cluster, client, producer, nursery):
        self.cluster, self.client, self.producer, self._nursery = cluster, client, producer, nursery
        self.admin = Admin(client)
        self._hosts = 0

    def start(self, build=counting, **options):
        host = Host(self.cluster, f"client-{self._hosts}", partial(build, self.cluster.bootstrap, **options))
        self._hosts += 1
        self._nursery.start_soon(host.run)
        return host

    async def send(self, partition=None):
        await self.producer.send_columns("in", KEYS, keys=KEYS, partition=partition)

    async def results(self, rounds):
        """Wait for the results of so many calls of `send`, and return their values."""
        async with Consumer(self.client, isolation_level="read_committed") as consumer:
            await consumer.assign({("out", 0): 0})
            with trio.fail_after(500):
                return Counter([(await anext(consumer)).value for _ in range(rounds * len(KEYS))])

    async def counted(self, rounds):
        results = await self.results(rounds)
        assert results == {b"%d" % count: len(KEYS) for count in range(1, rounds + 1)}, (
            f"results are lost or repeated: {results}"
        )


def story(function):
    async def told(cluster, client):
        await Admin(client).create_topics([NewTopic("in", 2), NewTopic("out", 1)])
        async with Producer(client) as producer, trio.open_nursery() as nursery:
            await function(Shop(cluster, client, producer, nursery))
            nursery.cancel_scope.cancel()

    return lambda: play(1, function.__name__, told)


def tasks(host):
    return [] if host.process is None else host.process.instance.status().tasks


def running(host):
    return sum(task.role == "active" and not task.is_restoring for task in tasks(host))


@story
async def slow_code_meets_a_rebalance(shop):
    """The group cannot wait, so another instance does the work. The slow one must not commit it again."""
    slow = shop.start()
    await until(lambda: running(slow) == 2, 10, "it does not run")
    await trio.sleep(1)  # so that the slow turn ends with a commit
    slow.process.worker.stall = 20
    await shop.send(partition=1)
    other = shop.start()
    await until(lambda: running(other) == 1, 15, "the rebalance waits for the slow code")
    assert [task.partition for task in tasks(other)] == [1]
    await trio.sleep(15)
    await shop.send(partition=1)
    await shop.counted(2)


@story
async def an_instance_freezes_before_its_offsets(shop):
    """Nobody aborts its transaction, as on brokers that cannot describe one. So only the group can refuse it."""

    def copying(bootstrap):
        app = App("shop", bootstrap, transaction_timeout=300)
        app.stream("in", value=str).to("out")
        return app

    async def freeze_once(producer, *arguments):
        if not frozen.is_set():
            frozen.set()
            shop.cluster.pauses.pause(first.name)
            await trio.sleep(0.01)
        await send(producer, *arguments)

    first, frozen, send = shop.start(copying), trio.Event(), Producer.send_offsets_of
    await until(lambda: running(first) == 2, 10, "it does not run")
    await trio.sleep(1)
    with (
        mock.patch.object(Producer, "send_offsets_of", freeze_once),
        mock.patch.object(Session, "_abort_transactions", mock.AsyncMock()),
    ):
        await shop.send(partition=0)
        await frozen.wait()
        other = shop.start(copying)
        await until(lambda: running(other) == 2, 15, "the tasks do not move")
        await trio.sleep(1)
        shop.cluster.pauses.resume(first.name)
        await trio.sleep(5)
    await shop.producer.send_columns("in", [b"later"] * len(KEYS), partition=0)
    results = await shop.results(2)
    assert results == Counter([*KEYS, *[b"later"] * len(KEYS)]), f"results are lost or repeated: {results}"
