"""A host is away until the others have compacted a tombstone and two transaction markers away, and then it leads."""

import trio

from barnabas.client.producer import Producer
from tests.simulation.journeys.applications import now_ms
from tests.simulation.scripted.script import until
from tests.simulation.world.cluster import Violation
from tests.simulation.year import files
from tests.simulation.year.applications import ABORTED, COMPACTED, PATIENCE, Sent
from tests.simulation.year.stage import KILLED, RUNNING

_DELETED = b"deleted"


async def away_for_a_week(year, node, _topic, state):
    """An only node has no others, so this is a restart for it."""
    away = year.meanwhile(node, KILLED if state == RUNNING else state)
    if year.may_lose:
        async with away:
            return
    async with year.client() as client, Producer(client, transactional_id="away", transaction_timeout=60) as producer:
        await begin_deleting(year, producer)
        async with away:
            await finish_deleting(year, producer, [each for each in year.nodes if each is not node])
    await make_leader(year, node)


async def _send(producer, key, value):
    stored = await producer.send(COMPACTED, value, key=key, partition=0, timestamp=now_ms())
    return Sent(stored.offset, key, value, trio.current_time())


async def begin_deleting(year, producer):
    """All replicas get a key's value, and a record of an open transaction."""
    await producer.begin_transaction()
    await _send(producer, _DELETED, b"a value")
    await producer.commit_transaction()
    await producer.begin_transaction()
    await _send(producer, ABORTED, ABORTED)


async def finish_deleting(year, producer, nodes):
    """Returns when these nodes have no trace of the key, or of the abort."""
    await producer.abort_transaction()
    await producer.begin_transaction()
    tombstone = year.apps.promised[COMPACTED][_DELETED] = await _send(producer, _DELETED, None)
    await producer.commit_transaction()

    def are_gone():
        batches = (batch for node in nodes for batch in files.batches(node, COMPACTED) if batch.records_count)
        return not any(each.is_transactional and each.base_offset <= tombstone.offset for each in batches)

    with trio.move_on_after(5 * PATIENCE):
        while not are_gone():  # noqa: ASYNC110 - disks have no event for this
            await trio.sleep(1)
        return
    raise Violation("compaction waits for the host that is away")


async def make_leader(year, node):
    order = sorted(year.state_of(COMPACTED).replicas, key=lambda each: each != node.id)
    await until(year.cluster.is_ready, PATIENCE, "the host is not ready")
    await year.admin(lambda admin: admin.alter_partition_reassignments({(COMPACTED, 0): order}))
    await until(lambda: node.id in year.state_of(COMPACTED).isr, PATIENCE, "the host does not catch up")
    await year.admin(lambda admin: admin.elect_leaders([(COMPACTED, 0)]))
    await until(lambda: year.state_of(COMPACTED).leader == node.id, PATIENCE, "the host does not lead")
