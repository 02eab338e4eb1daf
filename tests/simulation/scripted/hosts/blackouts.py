"""All three hosts go down at once. Each script says exactly what each disk keeps, and who comes back when.

The topics have `write.caching`. Without it a power cut takes nothing (`scripted/durability`).
"""

import random
from contextlib import asynccontextmanager, suppress
from functools import partial, wraps
from unittest import mock

import trio

from barnabas.broker.transactions.lost_records import LostRecords
from barnabas.client import config_kinds
from barnabas.client.errors import ClientError
from barnabas.client.producer import Producer
from barnabas.operations.repairs import acknowledge_losses, list_losses, retry_repairs
from barnabas.protocol.records.batch import iter_batches
from tests.simulation.mirror.sites import TIMEOUT, Site
from tests.simulation.scripted.script import play, until
from tests.simulation.world.anatomy import counts_of
from tests.simulation.world.cluster import CACHING, DIRECTORY, Violation
from tests.simulation.world.disk import Loss
from tests.simulation.world.doctor import alarms
from tests.simulation.year import files

TOPIC, OTHER = TOPICS = ("orders", "payments")
WAIT = 60.0
CONTINUE = "barnabas.log.continue.after.loss"
SCRUBS = {"barnabas.log.scrub.interval.ms": 2000}
_CHECKPOINT = 6.0
_SETTINGS = {
    **CACHING,
    "metadata.log.dir": "/metadata",
    "min.insync.replicas": 2,
    "transaction.state.log.num.partitions": 2,
    "barnabas.unclean.recovery.timeout.ms": int(WAIT * 1000),
}


class Hosts(Site):
    """The controllers are on hosts of their own, so that any number of brokers can stay away."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.nodes = cluster.brokers

    async def write(self, count, topic=TOPIC):
        async with self.client() as client, Producer(client) as producer:
            for _ in range(count):
                await producer.send(topic, b"record", partition=0, timestamp=1)

    async def go_down(self, keep=None, *, loses_power=True):
        """`keep` has for each node the offset up to which its disk has the first topic. They keep all else."""
        for node in self.cluster.nodes:
            for route in self.cluster.routes([node.host], self.cluster.hosts):
                route.cut()
        async with trio.open_nursery() as nursery:
            for node in self.cluster.nodes:
                nursery.start_soon(node.kill)
        for node, end in zip(self.nodes, keep or (), strict=bool(keep)):
            data = files.segments(node, TOPIC)[-1].inode.data
            del data[sum(each.size for each in iter_batches(bytes(data)) if each.base_offset < end) :]
        for node in self.cluster.nodes:
            for platter in node.platters.values():
                platter.journal.clear()
                for _, inode in platter.files():
                    inode.undo.clear()
            if loses_power:
                node.lose_unsynced(random.Random(0), Loss.LATEST)
            node.recover_host()
        for node in self.cluster.controllers:
            node.start()

    async def boot(self, *nodes):
        """Each is up before the next one starts."""
        for node in nodes:
            node.start()
            await until(lambda node=node: node.handle and node.handle.ready(), TIMEOUT, f"{node} does not start")

    async def heal(self, seconds=10):
        places = self.places(self.image.topics.ids)
        await until(lambda: all(self.is_settled(*each) for each in places), seconds, "the partitions are not back")

    async def offsets(self, topic=TOPIC):
        """Of the committed records."""
        batches = (batch for batch, is_aborted in await self.read(topic, 0) if not is_aborted and not batch.is_control)
        return [record.offset for batch in batches for record in batch.records()]

    async def losses(self):
        """Of the first topic. A loss that is only possible is empty."""
        found = await self.admin(partial(list_losses, topics=[TOPIC]))
        return sorted((each.start, each.end) for own in found.values() for each in own)

    async def findings(self):
        return {each.check: each for each in await alarms(self.cluster)}

    @asynccontextmanager
    async def producer(self, *, is_first_protocol=False):
        async def is_second():
            return False

        async with self.client("client-1") as client:
            producer = Producer(client, transactional_id="transfers", transaction_timeout=600)
            if is_first_protocol:
                producer._transactions._is_second = is_second
            async with producer:
                yield producer

    def unclean_elections(self):
        return counts_of(self.cluster.controllers[0]).unclean_elections

    def last_leader(self):
        (known,) = self.topic(TOPIC).partitions[0].last_known_elr
        return self.nodes[known - 1]


def expect(what, found, wanted):
    if found != wanted:
        raise Violation(f"{what}: {found}, and not {wanted}")


def story(script):
    @wraps(script)
    def run(seed, *, brokers=3, settings=None, **more):
        async def begin(cluster):
            hosts = Hosts(cluster)
            cluster.start()
            await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
            for topic in TOPICS:
                await hosts.create(topic, retention_ms=-1)
            await script(hosts, **more)

        given = _SETTINGS | {"transaction.state.log.replication.factor": brokers} | (settings or {})
        play(seed, begin, controllers=1, brokers=brokers, settings=given)

    return run


# Elections


@story
async def all_return(hosts, keep=(20, 20, 10), loses_power=True):
    """The host with the shortest log boots last. The checkpoints know all records."""
    await hosts.write(20)
    await trio.sleep(_CHECKPOINT)
    await hosts.go_down(keep, loses_power=loses_power)
    await hosts.boot(*hosts.nodes)
    await hosts.heal()
    await hosts.write(1)
    expect("the records that a disk had", await hosts.offsets(), [*range(max(keep)), 20])
    expect("the reported losses", await hosts.losses(), [(max(keep), 20)] if loses_power else [])
    expect("the doctor", set(await hosts.findings()), {"lost-records"} if loses_power else set())


@story
async def one_misses_a_deletion(hosts, before=15):
    """All logs end alike, so the preferred replica wins, although it was away. An earlier crash has left a cut."""
    await hosts.write(1)
    await hosts.go_down(loses_power=False)
    await hosts.boot(*hosts.nodes)
    await hosts.heal()
    await hosts.write(19)
    await hosts.heal()
    await hosts.nodes[hosts.topic(TOPIC).partitions[0].preferred_leader - 1].kill()
    await until(lambda: len(hosts.topic(TOPIC).partitions[0].isr) == 2, TIMEOUT, "the ISR keeps the dead")
    await hosts.admin(lambda admin: admin.delete_records({(TOPIC, 0): before}))
    await hosts.go_down(loses_power=False)
    await hosts.boot(*hosts.nodes)
    await hosts.heal()
    await hosts.write(1)
    expect("the records after a deletion", await hosts.offsets(), [*range(before, 21)])


@story
async def lost_before_any_checkpoint(hosts):
    await hosts.write(10)
    await trio.sleep(_CHECKPOINT)
    await hosts.write(5)
    await hosts.go_down([10] * len(hosts.nodes))
    await hosts.boot(*hosts.nodes)
    await hosts.heal()
    expect("the reported losses", await hosts.losses(), [(10, 10)])


async def _without_the_third(hosts, keep):
    await hosts.write(20)
    await trio.sleep(_CHECKPOINT)
    await hosts.go_down(keep)
    await hosts.boot(*hosts.nodes[:2])
    await trio.sleep(WAIT - 5)
    expect("the leader before the wait has ended", hosts.leader(TOPIC, 0), None)
    advice = (await hosts.findings())["unclean-recovery"].advice
    expect("the command", f"`barnabas topic repair {TOPIC} {OTHER} --accept-loss`" in advice, True)


@story
async def one_returns_in_time(hosts):
    await _without_the_third(hosts, (10, 15, 20))
    await hosts.boot(hosts.nodes[2])
    await hosts.heal()
    expect("the records that a disk had", await hosts.offsets(), list(range(20)))


@story
async def one_returns_too_late(hosts, its_end=20, needs_consent=False, lead_moves=False):
    await _without_the_third(hosts, (10, 15, its_end))
    if needs_consent:
        await trio.sleep(2 * WAIT)
        expect("the leader without consent", hosts.leader(TOPIC, 0), None)
        await hosts.admin(partial(retry_repairs, topics=TOPICS, accepts_loss=True))
    await until(lambda: hosts.leader(TOPIC, 0), 10, "nobody leads after the wait")
    await hosts.write(1)
    expect("the reported losses", await hosts.losses(), [(15, 20)])
    await hosts.admin(partial(acknowledge_losses, losses=await hosts.admin(list_losses)))

    if lead_moves:  # the next leader knows only from the batches where the winner's epoch began
        await hosts.nodes[1].stop()
        await hosts.boot(hosts.nodes[1])
        await until(lambda: hosts.topic(TOPIC).partitions[0].leader == 1, TIMEOUT, "the lead does not move")

    def quarantined():
        found = (each.data for name, each in files.folder(late, TOPIC).items() if name.endswith(".quarantined"))
        return [batch.base_offset for data in found for batch in iter_batches(bytes(data))]

    await hosts.boot(late := hosts.nodes[2])
    await hosts.heal()
    expect("the records", await hosts.offsets(), [*range(15), 20])
    expect("the latecomer's quarantined records", quarantined(), list(range(15, its_end)))
    expect("the latecomer's losses", await hosts.losses(), [(15, its_end)] if its_end > 15 else [])
    await hosts.admin(partial(acknowledge_losses, losses=await hosts.admin(list_losses)))
    expect("the quarantined records after the acknowledgement", quarantined(), [])


@story
async def only_one_returns(hosts, is_last_leader=False):
    """One log of three proves nothing, unless it is the last leader's."""
    await hosts.write(20)
    await hosts.go_down()
    await until(lambda: hosts.topic(TOPIC).partitions[0].last_known_elr, TIMEOUT, "the brokers are not fenced")
    await hosts.boot(next(node for node in hosts.nodes if (node is hosts.last_leader()) == is_last_leader))
    await trio.sleep(2 * WAIT)
    expect("whether the only log leads", hosts.leader(TOPIC, 0) is not None, is_last_leader)


@story
async def a_deposed_leader_has_more(hosts):
    """Its further records were never committed, and its log takes part in the comparison. So nothing is lost."""
    await hosts.write(5)
    old = hosts.nodes[hosts.topic(TOPIC).partitions[0].leader - 1]
    async with hosts.client() as client, Producer(client, acks=1, enable_idempotence=False) as producer:
        await producer.send(TOPIC, b"first", partition=0, timestamp=1)
        await hosts.heal()
        for route in hosts.cluster.routes([old.host], [node.host for node in hosts.cluster.nodes]):
            route.cut()
        for _ in range(10):
            await producer.send(TOPIC, b"alone", partition=0, timestamp=1)
    await old.kill()
    await hosts.write(2)
    await hosts.go_down(loses_power=False)
    await hosts.boot(*hosts.nodes)
    await hosts.heal()
    expect("the records", await hosts.offsets(), list(range(8)))
    expect("the reported losses", await hosts.losses(), [])


# Transactions


async def _send(producer, *topics):
    for topic in topics:
        await producer.send(topic, b"entry", partition=0, timestamp=1)


async def _commits(producer):
    try:
        await producer.commit_transaction()
    except ClientError:
        return False
    return True


@story
async def one_lacks_its_disk(hosts, **protocol):
    async with hosts.producer(**protocol) as producer:
        await producer.begin_transaction()
        await _send(producer, *TOPICS)
        await trio.sleep(_CHECKPOINT)
        await hosts.go_down(loses_power=False)
        hosts.nodes[2].replace_disks(DIRECTORY)
        await hosts.boot(*hosts.nodes)
        await hosts.heal()
        await _send(producer, *TOPICS)
        expect("whether the commit succeeds", await _commits(producer), True)
    await hosts.heal()
    expect("the committed transaction", [len(await hosts.offsets(each)) for each in TOPICS], [2, 2])
    expect("the doctor", set(await hosts.findings()), set())


@story
async def an_open_transaction_loses_records(hosts, keep=1, is_corrupt=False, **protocol):
    """With `keep=0`, the partition has no trace of it."""
    await hosts.write(1)
    async with hosts.producer(**protocol) as producer:
        await producer.begin_transaction()
        await _send(producer, TOPIC, TOPIC, TOPIC, OTHER)
        await trio.sleep(_CHECKPOINT)
        if is_corrupt:
            for node in hosts.nodes:
                await node.stop()
                data = files.segments(node, TOPIC)[-1].inode.data
                data[sum(each.size for each in files.batches(node, TOPIC)[: keep + 2]) - 1] ^= 1
        else:
            await hosts.go_down([1 + keep] * len(hosts.nodes))
        await hosts.boot(*hosts.nodes)
        with trio.move_on_after(TIMEOUT):
            while not await hosts.losses():  # noqa: ASYNC110 - nodes have no event for this
                await trio.sleep(1)
        await trio.sleep(1)
        expect("whether the commit succeeds after a known loss", await _commits(producer), False)
    await hosts.heal()
    expect("the aborted transaction", [await hosts.offsets(each) for each in TOPICS], [[0], []])


@story
async def a_marker_is_lost(hosts, commits=True):
    """The coordinator has lost nothing, and is in the middle of the next transaction but one, which it aborts."""
    async with hosts.producer() as producer:
        for is_committed in commits, not commits:
            await producer.begin_transaction()
            await _send(producer, *TOPICS)
            await (producer.commit_transaction() if is_committed else producer.abort_transaction())
        await producer.begin_transaction()
        await _send(producer, *TOPICS)
        await trio.sleep(_CHECKPOINT)
        await hosts.go_down([1] * 3)
        await hosts.boot(*hosts.nodes)
        await hosts.heal()
        await trio.sleep(1)
        await _commits(producer)
    leader = hosts.leader(TOPIC, 0)
    expect("the last stable offset", leader.last_stable_offset, leader.high_watermark)
    expect("the transaction without its marker", await hosts.offsets(), [0] if commits else [])


@story
async def the_winner_stops_before_the_coordinators_respond(hosts):
    """The next leader must end the transaction. It was committed, and all disks have lost its marker."""
    async with hosts.producer() as producer:
        await producer.begin_transaction()
        await _send(producer, TOPIC)
        await producer.commit_transaction()
    await trio.sleep(_CHECKPOINT)
    await hosts.go_down([1] * 3)
    with mock.patch.object(LostRecords, "_send", mock.AsyncMock()):
        await hosts.boot(*hosts.nodes)
        await hosts.heal()
        await hosts.nodes[hosts.topic(TOPIC).partitions[0].leader - 1].stop()
    await trio.sleep(2)
    expect("the transaction without its marker", await hosts.offsets(), [0])


@story
async def the_coordinator_forgets_a_transaction(hosts, keep=3, is_synced=False, **protocol):
    """Its log lacks the second transaction, which is open. With `keep=2`, the partition has no trace of it either."""

    def coordinators_logs():
        found = (each for node in hosts.nodes for each in node.platters[DIRECTORY].files())
        return [inode.data for path, inode in found if path.startswith("__transaction_state") and path.endswith(".log")]

    if is_synced:
        await hosts.admin(lambda admin: admin.alter_configs(config_kinds.TOPIC, {TOPIC: {"flush.messages": "1"}}))
    async with hosts.producer(**protocol) as producer:
        await producer.begin_transaction()
        await _send(producer, *TOPICS)
        await producer.commit_transaction()
        await trio.sleep(_CHECKPOINT)
        sizes = list(map(len, coordinators_logs()))
        await producer.begin_transaction()
        await _send(producer, TOPIC)
        await hosts.go_down([keep] * 3)
        for data, size in zip(coordinators_logs(), sizes, strict=True):
            del data[size:]
        await hosts.boot(*hosts.nodes)
        with suppress(ClientError):
            await _send(producer, OTHER)
        expect("whether the commit of a forgotten transaction succeeds", await _commits(producer), False)
    async with hosts.producer(**protocol) as producer:
        await producer.begin_transaction()
        await _send(producer, *TOPICS)
        expect("whether the restarted application commits", await _commits(producer), True)
    await trio.sleep(1)
    expect("the first and the last transaction", [len(await hosts.offsets(each)) for each in TOPICS], [2, 2])


@story
async def an_operator_elects_a_replica_without_the_marker(hosts):
    """The transaction was committed while that replica was down."""
    places = {(OTHER, 0): [1, 2]}
    await hosts.admin(lambda admin: admin.alter_configs(config_kinds.TOPIC, {OTHER: {"min.insync.replicas": "1"}}))
    await hosts.admin(lambda admin: admin.alter_partition_reassignments(places))
    await until(lambda: hosts.topic(OTHER).partitions[0].replicas == (1, 2), TIMEOUT, "the third replica stays")
    async with hosts.producer() as producer:
        await producer.begin_transaction()
        await _send(producer, OTHER)
        await hosts.nodes[1].stop()
        await producer.commit_transaction()
    await trio.sleep(1)
    await hosts.nodes[0].stop()
    await hosts.boot(hosts.nodes[1])
    await hosts.admin(lambda admin: admin.elect_leaders(list(places), unclean=True))
    await trio.sleep(5)
    expect("the transaction without its marker", await hosts.offsets(OTHER), [0])
