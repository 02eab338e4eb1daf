"""Replicas that are behind while the others compact tombstones and transaction markers away."""

from contextlib import asynccontextmanager
from unittest import mock

import trio

from barnabas.broker.replication.replica_resets import ReplicaResets
from barnabas.client.config_kinds import BROKER, TOPIC
from barnabas.client.producer import Producer
from tests.simulation.journeys.applications import now_ms
from tests.simulation.scripted.script import until
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import Violation
from tests.simulation.year import files
from tests.simulation.year.applications import ABORTED, COMPACTED, TIMEOUT, Sent
from tests.simulation.year.stage import KILLED, RUNNING, STOPPED, play
from tests.simulation.year.together import goes_on

_DELETED = b"deleted"


async def away_for_a_week(year, node, _topic, state):
    """The host misses a deletion and an abort, and leads afterwards. For an only node, this is a restart."""
    away = year.meanwhile(node, KILLED if state == RUNNING else state)
    if year.may_lose:
        async with away:
            return
    async with _producer(year) as producer:
        await _begin(producer)
        async with away:
            tombstone = await _delete(year, producer)
            await _until_removed(tombstone, [each for each in year.nodes if each is not node])
    await _make_leader(year, node)


@asynccontextmanager
async def _producer(year):
    async with year.client() as client, Producer(client, transactional_id="away", transaction_timeout=60) as producer:
        yield producer


async def _send(producer, key, value):
    stored = await producer.send(COMPACTED, value, key=key, partition=0, timestamp=now_ms())
    return Sent(stored.offset, key, value, trio.current_time())


async def _begin(producer):
    """Write a key's value, and leave a transaction open."""
    async with producer.transaction():
        await _send(producer, _DELETED, b"a value")
    await producer.begin_transaction()
    await _send(producer, ABORTED, ABORTED)


async def _delete(year, producer):
    """Abort that transaction, and delete the key. Returns the tombstone's offset."""
    await producer.abort_transaction()
    async with producer.transaction():
        tombstone = await _send(producer, _DELETED, None)
    year.apps.promised[COMPACTED][_DELETED] = tombstone
    return tombstone.offset


async def _until_removed(tombstone, nodes):
    """Until these nodes have no trace of the key, or of the abort."""

    def has_trace(node):
        batches = files.batches(node, COMPACTED)
        return any(each.is_transactional and each.records_count and each.base_offset <= tombstone for each in batches)

    with trio.move_on_after(5 * TIMEOUT):
        while any(map(has_trace, nodes)):  # noqa: ASYNC110 - disks have no event for this
            await trio.sleep(1)
        return
    raise Violation("compaction waits for a host that is away")


async def _make_leader(year, node):
    order = sorted(year.state_of(COMPACTED).replicas, key=lambda each: each != node.id)
    await until(year.cluster.is_ready, TIMEOUT, "the host is not ready")
    await year.admin(lambda admin: admin.alter_partition_reassignments({(COMPACTED, 0): order}))
    await until(lambda: node.id in year.state_of(COMPACTED).isr, TIMEOUT, "the host does not catch up")
    await year.admin(lambda admin: admin.elect_leaders([(COMPACTED, 0)]))
    await until(lambda: year.state_of(COMPACTED).leader == node.id, TIMEOUT, "the host does not lead")


def counting_copies():
    """A patch that counts the logs that are replaced."""
    return mock.patch.object(ReplicaResets, "_replace", autospec=True, side_effect=ReplicaResets._replace)


def tombstone_is_lost_without_room(seed):
    """A replica has not compacted, and loses the segment with a tombstone that the others have removed."""

    async def script(year):
        *others, node = year.by_role(COMPACTED)
        async with year.meanwhile(node, STOPPED):
            node.configure({"log.cleaner.enable": "false"})
        async with year.apps.running(), _producer(year) as producer:
            await _begin(producer)
            await trio.sleep(5)  # for a new segment
            tombstone = await _delete(year, producer)
            await _until_removed(tombstone, others)
        space, size = replicas_of(node).disk_space, sum(len(it.inode.data) for it in files.segments(node, COMPACTED))
        with mock.patch.object(space, "has_room", lambda _, needed, **__: needed < size / 2):
            (segment,) = (each for each in files.segments(node, COMPACTED) if each.start <= tombstone < each.end)
            segment.inode.data[:] = bytes(len(segment.inode.data))
            await trio.sleep(TIMEOUT / 2)  # several rounds of the scrubber
            if not any("deleted key" in each.waits_for for each in await year.reported("repairs")):
                raise Violation("a log was patched from a log without its tombstone")
        await _make_leader(year, node)
        await goes_on(year)

    play(seed, 3, script)


def slow_copy(seed):
    """A throttled copy takes longer than several rounds of compaction, each of which could remove tombstones."""

    async def script(year):
        node = year.by_role(COMPACTED)[-1]
        topic = {"delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0.01", "segment.ms": "500"}
        topic["follower.replication.throttled.replicas"] = "*"
        await year.admin(lambda admin: admin.alter_configs(TOPIC, {COMPACTED: topic}))
        await _throttle(year, node, "100")
        async with year.apps.running():
            async with year.meanwhile(node, STOPPED):
                node.configure({"replica.fetch.max.bytes": "200"})
                await trio.sleep(TIMEOUT / 2)
            await trio.sleep(TIMEOUT)
            if node.id in year.state_of(COMPACTED).isr:
                raise Violation("the copy is not slow")
            await _throttle(year, node, "10000000")
        await _make_leader(year, node)
        await goes_on(year)
        if copies.call_count != 1:
            raise Violation(f"a slow copy begins again: {copies.call_count} copies")

    with counting_copies() as copies:
        play(seed, 3, script)


async def _throttle(year, node, rate):
    changes = {str(node.id): {"follower.replication.throttled.rate": rate}}
    await year.admin(lambda admin: admin.alter_configs(BROKER, changes))
