"""Scripts for the journal of a single broker, whose disk loses all that was not synced."""

from functools import partial, wraps

import trio

from barnabas.client import Producer
from barnabas.operations.repairs import acknowledge_losses, list_losses
from barnabas.storage.disk.journal import JOURNAL, LARGEST_APPEND
from barnabas.storage.log.blocking_work import Flush
from barnabas.storage.log_dirs.future_log import LastStep
from tests.simulation.mirror.sites import TIMEOUT, Site
from tests.simulation.scripted.hosts.blackouts import expect
from tests.simulation.scripted.script import play, until
from tests.simulation.world import scheduler
from tests.simulation.world.cluster import DIRECTORY, WRITE_CACHING
from tests.simulation.world.disk import Loss
from tests.simulation.world.releases import PreviousRelease, Release

TOPIC = "orders"
_VALUES = [b"record %d" % number for number in range(8)]


class Broker(Site):
    def __init__(self, cluster):
        super().__init__(cluster)
        (self.node,) = cluster.brokers
        self.platter = self.node.platters[DIRECTORY]
        self.acknowledged = []
        self.slow = ()
        """The kinds of work that take a second longer."""
        self.waiting = 0
        """How many such pieces are under way."""
        cluster.in_no_thread = partial(self._in_no_thread, cluster.in_no_thread)

    async def _in_no_thread(self, original, work):
        if isinstance(getattr(work, "__self__", None), self.slow):
            self.waiting += 1
            await scheduler.alarm().sleep(1)
            self.waiting -= 1
        return await original(work)

    async def write(self, values):
        async with self.client() as client, Producer(client) as producer:
            for value in values:
                await producer.send(TOPIC, value, timestamp=1)
                self.acknowledged.append(value)

    async def check_acknowledged_after_a_cut(self):
        await self.lose_power()
        self.slow, acknowledged = (), list(self.acknowledged)
        await self.start()
        expect("the acknowledged records that are lost", set(acknowledged) - set(await self.values()), set())

    async def lose_power(self):
        await self.node.kill()
        for platter in self.node.platters.values():
            for _, inode in platter.files():
                inode.lose_all()
        self.node.lose_unsynced(self.platter.random, Loss.LATEST)

    async def start(self, release=None):
        self.node.release = release or self.node.release
        self.node.start()
        await until(lambda: self.cluster.is_ready() and self.leader(TOPIC, 0), TIMEOUT, "the broker is not back")

    async def values(self):
        return [value for _, value in (await self.records(TOPIC, 0)).values()]

    async def has_losses(self):
        return any((await self.admin(list_losses)).values())

    def flip_a_bit_of(self, value):
        journal = self.platter.root.names[JOURNAL]
        self.platter.rot(journal, journal.data.index(value), self.platter.random)


def story(script):
    @wraps(script)
    def run(seed, earlier=(), directories=1):
        releases = (*earlier, Release())

        async def begin(cluster):
            cluster.journal_bytes, broker = 60_000, Broker(cluster)
            broker.node.release = releases[-1]
            cluster.start()
            await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
            await broker.create(TOPIC, retention_ms=-1)
            await broker.write(_VALUES)
            await script(broker)

        settings = {"metadata.log.dir": "/metadata", "broker.session.timeout.ms": 3000}
        play(seed, begin, controllers=1, brokers=1, settings=settings, releases=releases, directories=directories)

    return run


@story
async def a_torn_end(broker):
    """The broker cannot tell the last block's corruption from a write that the power cut has torn."""
    await broker.lose_power()
    broker.flip_a_bit_of(_VALUES[-1])
    await broker.start()
    expect("the records before a torn block", await broker.values(), _VALUES[:-1])
    expect("whether a torn end is reported", await broker.has_losses(), False)


@story
async def a_corrupt_block(broker):
    await broker.lose_power()
    broker.flip_a_bit_of(_VALUES[-3])
    await broker.start()
    expect("the records before a corrupt block", await broker.values(), _VALUES[:-3])
    expect("whether a corrupt journal is reported", await broker.has_losses(), True)


@story
async def caching_ends_with_a_power_cut(broker):
    """The broker boots with durable topics, which had caching when the power went. The next cut takes nothing."""
    await broker.node.stop()
    broker.node.configure({WRITE_CACHING: "true"})
    await broker.start()
    await broker.write([b"cached"])
    await broker.lose_power()
    broker.node.configure({WRITE_CACHING: None})
    await broker.start()
    expect("the records that were synced", await broker.values(), _VALUES)
    expect("whether the loss of cached records is reported", await broker.has_losses(), True)
    await broker.admin(partial(acknowledge_losses, losses=await broker.admin(list_losses)))
    await broker.write([b"durable"])
    await broker.lose_power()
    await broker.start()
    expect("the durable records", await broker.values(), [*_VALUES, b"durable"])
    expect("whether the next power cut is reported", await broker.has_losses(), False)


@story
async def a_record_follows_a_large_one(broker):
    """Its entry is durable long before the large record is. A replay could not put it behind the hole."""
    broker.slow = Flush
    async with trio.open_nursery() as nursery:
        nursery.start_soon(broker.write, [bytes(LARGEST_APPEND + 1)])
        await until(lambda: broker.waiting, TIMEOUT, "a large record is not flushed")
        nursery.start_soon(broker.write, [b"small"])
        await trio.sleep(0.5)
        await broker.check_acknowledged_after_a_cut()


@story
async def _a_record_arrives_during_a_move(broker):
    log, broker.slow = broker.leader(TOPIC, 0).log, LastStep
    (target,) = set(broker.node.settings.list("log.dirs")) - {log.disk.directory}
    await broker.admin(lambda admin: admin.move_replicas(broker.node.id, {(TOPIC, 0): target}))
    await until(lambda: broker.waiting, TIMEOUT, "the move does not reach its last step")
    broker.slow = Flush
    async with trio.open_nursery() as nursery:
        nursery.start_soon(broker.write, [b"late"])
        await until(lambda: log.disk.directory == target, TIMEOUT, "the log does not move")
        await trio.sleep(0.5)
        await broker.check_acknowledged_after_a_cut()


def a_record_arrives_during_a_move(seed):
    """The last step has synced the copy without it, and the old directory's journal no longer counts afterwards."""
    _a_record_arrives_during_a_move(seed, directories=2)


@story
async def a_rest_and_a_clean_stop(broker):
    before = bytes(broker.platter.root.names[JOURNAL].data)
    await trio.sleep(30)
    expect("whether an idle broker writes its journal", broker.platter.root.names[JOURNAL].data != before, False)
    await broker.node.stop()
    expect("what a clean stop leaves", [path for path, _ in broker.platter.files() if JOURNAL in path], [])
    await broker.lose_power()
    expect("whether the journal is back", JOURNAL in broker.platter.root.names, False)
    await broker.start()
    expect("the records after a clean stop", await broker.values(), _VALUES)


@story
async def _the_previous_release_writes(broker):
    previous, this = broker.cluster.releases
    await broker.lose_power()
    await broker.start(previous)
    await broker.write([value.upper() for value in _VALUES])
    written = await broker.values()
    await broker.node.stop()
    await broker.start(this)
    expect("the records that the previous release had", await broker.values(), written)


def a_rollback_after_a_crash(seed):
    """It loses the records that only the journal had. A later upgrade must not write them over their successors."""
    _the_previous_release_writes(seed, [PreviousRelease({})])
