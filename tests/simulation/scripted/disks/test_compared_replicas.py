"""`topic verify` finds replicas that differ, although each is a valid log."""

from unittest import mock

import pytest
import trio

from barnabas.client.admin import Admin
from barnabas.client.producer import Producer
from barnabas.operations.replica_comparison import compare_replicas
from barnabas.storage.disk.checkpoint import RECOVERY_POINTS
from tests.simulation.mirror.sites import TIMEOUT, Site
from tests.simulation.mirror.test_copies import PLACE, trim, values, write
from tests.simulation.mirror.test_tiered_sites import SETTINGS, TIERED, offloaded, roll
from tests.simulation.scripted.disks.test_removed_files import disk_of
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import START_MS

COMPACTED = {"cleanup_policy": "compact", "min_cleanable_dirty_ratio": 0}


def run(script, *, brokers=2, **configs):
    """The script gets 40 records, and the brokers with the leader first."""

    async def main(cluster):
        site = Site(cluster)
        cluster.start()
        await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
        await site.create("t", **configs)
        await write(site, *[b"v"] * 40, key=b"a")
        await settled(site)
        await script(site, *(cluster.brokers[each - 1] for each in site.topic("t").partitions[0].replicas))

    play(1, main, controllers=1, brokers=brokers, settings=SETTINGS)


async def settled(site):
    await until(lambda: site.is_settled(*PLACE), TIMEOUT, "the replicas differ")


async def kill(site, node):
    await node.kill()
    await until(lambda: node.id not in site.topic("t").partitions[0].isr, TIMEOUT, "a dead broker is in sync")


async def compared(site, field="problem", days=0):
    async with site.client() as client:
        found = await compare_replicas(Admin(client), {"t": []}, lambda: START_MS / 1000 + days * 86400)
    return {each.follower: getattr(each, field) for each in found}


async def compact(site, value=b"b"):
    """Leaves the offsets 40 and 45."""
    await write(site, value, key=b"b")
    await write(site, *[b"v"] * 5, key=b"a")
    await settled(site)
    roll(site)
    await until(lambda: all(each.log.size < 500 for each in site.replicas(*PLACE)), TIMEOUT, "nothing is compacted")


async def imported(site, nodes, damage):
    """The directories return without checksums, as from Apache Kafka. The first node leads again."""
    for node in reversed(nodes):
        await node.stop()
        disk_of(node).write_file(RECOVERY_POINTS, disk_of(node).read_file(RECOVERY_POINTS).rstrip() + b"\n")
    damage()
    for node in nodes:
        node.start()
        await until(lambda: site.leader(*PLACE), TIMEOUT, "nobody leads")
    await settled(site)


def move_batch(node):
    disk, path = disk_of(node), f"t-0/{0:020d}.log"
    disk.write_file(path, disk.read_file(path).replace((40).to_bytes(8), (42).to_bytes(8), 1))


@pytest.mark.costly
@pytest.mark.parametrize("damaged", [0, 1])
@pytest.mark.parametrize("kind", ["last", "replaced", "tombstone"])
def test_a_batch_has_moved_within_a_gap(damaged, kind):
    async def script(site, *nodes):
        await compact(site, None if kind == "tombstone" else b"b")
        await write(site, b"v", key=b"b" if kind == "replaced" else b"c")
        await settled(site)
        await imported(site, nodes, lambda: move_batch(nodes[damaged]))
        assert await compared(site) == {
            each.id: f"the record at offset 40 of broker {(nodes[0] if damaged else each).id}"
            f" is at 42 of broker {nodes[damaged].id}"
            if nodes[damaged] in (nodes[0], each)
            else None
            for each in nodes[1:]
        }
        await nodes[damaged].stop()
        nodes[damaged].replace_disks(*nodes[damaged].platters)
        nodes[damaged].start()
        await settled(site)
        with trio.fail_after(TIMEOUT):  # the leader knows its new ISR before the brokers' metadata has it
            while "is not in sync" in str(found := await compared(site)):
                pass
        assert set(found.values()) == {None}
        assert list(await values(site)) == [40, 45, 46]

    run(script, brokers=3, **COMPACTED)


@pytest.mark.costly
def test_replicas_agree_while_they_compact_and_transactions_end():
    async def load(site):
        async with site.client("client-1") as client, Producer(client, transactional_id="x") as producer:
            for number in range(60):
                await producer.begin_transaction()
                await producer.send("t", b"v" if number % 5 else None, key=b"%d" % (number % 7), timestamp=START_MS)
                await producer.flush()
                await trio.sleep(1)
                await (producer.commit_transaction() if number % 3 else producer.abort_transaction())
                site.replicas(*PLACE)[number % 11 == 0].log.roll(START_MS)

    async def script(site, leader, follower, third):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(load, site)
            while nursery.child_tasks:
                assert await compared(site) == {follower.id: None, third.id: None}
                await trio.sleep(0.3)
        assert 0 < (await compared(site, "records"))[follower.id] < 40

    run(script, brokers=3, delete_retention_ms=0, **COMPACTED)


def test_only_local_records_are_compared():
    async def script(site, leader, follower):
        roll(site)
        await write(site, b"v")
        await offloaded(site)
        assert await compared(site, "records") == {follower.id: 1}
        assert await compared(site, "note") == {follower.id: "earlier records are in the bucket"}

    run(script, **TIERED)


def test_a_leader_that_shows_deleted_records_is_named():
    async def script(site, leader, follower):
        await trim(site, 30)
        site.leader(*PLACE).log.log_start_offset = 10
        assert await compared(site, "note") == {follower.id: f"broker {leader.id} begins earlier, at offset 10"}
        assert await compared(site) == {follower.id: f"only broker {leader.id} has offset 10"}
        assert await compared(site, days=8) == {follower.id: None}, "retention may have removed them"

    run(script)


def test_without_retention_a_later_start_is_a_difference():
    async def script(site, leader, follower):
        [copy] = (each.log for each in site.replicas(*PLACE) if not each.leader)
        copy.log_start_offset = 40
        assert await compared(site) == {follower.id: f"only broker {leader.id} has offset 39"}

    run(script, **COMPACTED)


def test_a_follower_lacks_a_tombstone_whose_value_both_still_have():
    async def script(site, leader, follower):
        cut = site.leader(*PLACE).log.size
        await write(site, None, key=b"a")
        rest = site.leader(*PLACE).log.size
        await write(site, b"v", b"v", key=b"b")
        await settled(site)

        def damage():
            data = disk_of(follower).read_file(path := f"t-0/{0:020d}.log")
            disk_of(follower).write_file(path, data[:cut] + data[rest:])

        await imported(site, (leader, follower), damage)
        assert await compared(site) == {follower.id: f"only broker {leader.id} has offset 40"}

    run(script, **COMPACTED)


@pytest.mark.parametrize("stuck", [[True], [False], [True, False]], ids=["leader", "follower", "both"])
def test_a_replica_has_an_open_transaction(stuck):
    async def script(site, leader, follower):
        stable = property(lambda it: 0 if bool(it.leader) in stuck else it.high_watermark)
        with mock.patch.object(type(site.leader(*PLACE)), "last_stable_offset", stable):
            [problem], [note] = (await compared(site)).values(), (await compared(site, "note")).values()
        if len(stuck) == 2:
            assert (problem, note) == (None, "an open transaction hides the offsets from 0 to 40")
        else:
            assert problem == f"only broker {(leader if stuck[0] else follower).id} has an open transaction at offset 0"

    run(script)


def test_a_replica_that_cannot_be_read_does_not_pass():
    async def script(site, leader, follower):
        await kill(site, follower)
        assert await compared(site) == {follower.id: f"not compared: broker {follower.id} is not in sync"}

    run(script)


def test_an_only_replica_is_not_called_the_same():
    async def script(site, node):
        await compact(site)
        await imported(site, [node], lambda: move_batch(node))
        assert await compared(site, "note") == {None: "there is no other replica"}

    run(script, brokers=1, **COMPACTED)


@pytest.mark.mutant
def test_a_comparison_that_only_looks_at_the_last_records_misses_a_move():
    with (
        mock.patch("barnabas.operations.comparison.Comparison._detect_move"),
        pytest.raises(AssertionError, match="None"),
    ):
        test_a_batch_has_moved_within_a_gap(1, "replaced")
