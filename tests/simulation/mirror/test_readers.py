"""Groups of every kind, when a log's end moves back and when a link ends."""

import trio

from barnabas.client.admin import Admin
from barnabas.client.queues.share_consumer import ShareConsumer
from tests.simulation.mirror.sites import PATIENCE, until_copied
from tests.simulation.mirror.test_copies import PLACE, in_two_clusters, linked, restart, stop_of, write

_QUEUES = {
    "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "log.flush.interval.messages": 1,
}
_UNSYNCED = {"flush_messages": 1000}


async def place_groups(site, offset):
    await site.admin(lambda admin: admin.alter_group_offsets("readers", {PLACE: offset}))
    await site.admin(lambda admin: admin.alter_share_group_offsets("workers", {PLACE: offset}))


async def positions(site):
    async with site.client() as client:
        admin = Admin(client)
        committed, shared = await admin.group_offsets("readers"), await admin.share_group_offsets("workers")
    return committed[PLACE].offset, shared[PLACE].start_offset


async def work(site, last):
    """What the queue delivers, up to this value."""
    done = []
    with trio.fail_after(PATIENCE):
        async with site.client() as client, ShareConsumer(client, group="workers", topics=["t"]) as queue:
            async for record in queue:
                done.append(record.value)
                if record.value == last:
                    queue.stop()
    return done


async def sync_disk(site):
    await site.cluster.nodes[0].stop()
    await restart(site)


@in_two_clusters(settings=_QUEUES)
async def test_groups_move_back_once_to_where_a_power_cut_has_ended_the_log(site, other):
    await site.create("t", **_UNSYNCED)
    await write(site, b"kept")
    await sync_disk(site)
    await write(site, b"lost", b"lost")
    await place_groups(site, 3)
    await restart(site, loses_power=True)
    assert await write(site, b"a", b"b", b"c") == [1, 2, 3]
    await restart(site)
    assert await positions(site) == (1, 1)
    assert await work(site, b"c") == [b"a", b"b", b"c"]
    assert await positions(site) == (1, 4)

    await place_groups(site, 3)
    await restart(site)
    assert await positions(site) == (3, 3)
    assert await work(site, b"c") == [b"c"]


@in_two_clusters(settings=_QUEUES)
async def test_a_worker_that_runs_through_a_recovery_gets_the_replaced_records(source, target):
    await linked(source, target, b"kept", **_UNSYNCED)
    await sync_disk(source)
    await write(source, b"lost", b"lost")
    await until_copied(source, target, ["t"])
    await place_groups(target, 2)
    await restart(source, loses_power=True)
    await write(source, b"a", b"b", b"c")
    await stop_of(target)

    async def recover():
        while await positions(target) != (2, 3):  # noqa: ASYNC110 - nodes have no event for this
            await trio.sleep(0.1)
        await target.recover(*PLACE)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(recover)
        assert await work(target, b"c") == [b"lost", b"a", b"b", b"c"]
    assert await positions(target) == (1, 4)
