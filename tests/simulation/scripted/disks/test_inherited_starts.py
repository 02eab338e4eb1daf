"""The previous release is killed after a trim, and a start in its checkpoint has changed when this one takes over."""

from unittest import mock

import pytest

from barnabas.client.admin import Admin
from barnabas.operations.offset_resets import Target
from barnabas.operations.trim import execute_trim, plan_trim
from tests.simulation.mirror.sites import PATIENCE, Site
from tests.simulation.mirror.test_copies import PLACE, trim, values, write
from tests.simulation.mirror.test_short_logs import complaint, upload
from tests.simulation.mirror.test_tiered_sites import SETTINGS, offload_all, roll
from tests.simulation.scripted.disks.test_removed_files import disk_of
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.tiers.test_releases import configure, settled
from tests.simulation.world.releases import Release, earlier_release
from tests.support.releases.previous_release import PREVIOUS_COMMIT, NoHistory


def run(script, *, brokers=2, partitions=1, directories=1, **configs):
    """The script gets 40 records, and the brokers with the leader first."""

    async def main(cluster):
        site = Site(cluster)
        cluster.start()
        await until(cluster.is_ready, PATIENCE, "the cluster is not ready")
        await site.create("t", partitions, **configs)
        await write(site, *[b"v"] * 40, key=b"a")
        await settled(site)
        await script(site, *(cluster.brokers[each - 1] for each in site.topic("t").partitions[0].replicas))

    try:
        releases = [earlier_release(PREVIOUS_COMMIT)]
    except NoHistory as error:
        pytest.skip(str(error))
    play(1, main, controllers=1, brokers=brokers, directories=directories, settings=SETTINGS, releases=releases)


async def kill(site, node, start=None, *, is_clean=False):
    await (node.stop() if is_clean else node.kill())
    node.release = Release()
    await until(lambda: node.id not in site.topic("t").partitions[0].isr, PATIENCE, "a dead broker is in sync")
    if start is not None:
        disk_of(node).write_file("log-start-offset-checkpoint", b"0\n1\nt 0 %d\n" % start)


async def lead(site, node):
    node.start()
    await until(lambda: site.leader(*PLACE), PATIENCE, "nobody leads")


async def starts(site):
    await settled(site)
    return {each.log.log_start_offset for each in site.replicas(*PLACE)}


@pytest.mark.parametrize("found", [10, 11, 31, 27, 41, 51])
def test_a_follower_takes_its_leaders_start_unless_records_would_return(found):
    async def script(site, leader, follower):
        await trim(site, 11)
        await kill(site, follower, found)
        await write(site, b"v", b"v")
        follower.start()
        if 11 < found <= 40:
            assert await starts(site) == {11, found}
            assert f"starts at 11, and broker {follower.id} at {found}" in disputes(site)[follower.id]
            await follower.stop()
            follower.replace_disks(*follower.platters)
            follower.start()
        assert await starts(site) == {11}
        await leader.stop()
        await follower.kill()
        await lead(site, follower)
        leader.start()
        assert await starts(site) == {11}
        assert list(await values(site)) == list(range(11, 42))

    run(script)


def disputes(site):
    return {
        it.broker_id: it.log.start_dispute.reason
        for it in site.replicas(*PLACE)
        if getattr(it.log, "start_dispute", None)
    }


async def disputed(site, *followers):
    """Their logs, once they are in sync or dispute the start."""
    for each in followers:
        each.start()
        await until(
            lambda each=each: each.id in (*site.topic("t").partitions[0].isr, *disputes(site)),
            PATIENCE,
            "a follower neither joins nor objects",
        )
    return [(it.log.log_start_offset, it.log.log_end_offset) for it in site.replicas(*PLACE) if not it.leader]


async def trim_again(site, offset):
    """As the command does."""
    async with site.client() as client:
        [done] = await execute_trim(Admin(client), await plan_trim(Admin(client), "t", Target(offset=offset)))
    assert (done.error, done.after) == (None, offset)


async def correct(site, node, start):
    """As the manual says."""
    await node.stop()
    disk = disk_of(node)
    names = [f"t-0/{each.name}" for each in disk.scan("t-0")]
    if aside := [name for name in names if name.endswith(".aside")]:
        for name in (name for name in names if name.endswith(".log") and not disk.open(name).size()):
            disk.remove(name)
        disk.remove("t-0/accepted-gaps")
        for name in aside:
            disk.rename(name, name.removesuffix(".aside"))
    disk.write_file("log-start-offset-checkpoint", b"0\n1\nt 0 %d\n" % start)
    node.start()
    await until(site.cluster.is_ready, PATIENCE, "the broker is not back")
    if aside:
        await configure(site, {"unclean.leader.election.enable": "true"})
    await until(lambda: site.leader(*PLACE), 10 * PATIENCE, "nobody leads")


@pytest.mark.parametrize("restarts", [0, 1])
@pytest.mark.parametrize(("found", "end"), [(31, 40), (51, 40), (51, 60)])
def test_a_leader_deletes_nothing_that_its_follower_still_has(found, end, restarts):
    async def script(site, leader, follower):
        if end > 40:
            roll(site)
            await write(site, *[b"v"] * (end - 40))
        await trim(site, 11)
        await kill(site, follower)
        await kill(site, leader, found)
        await lead(site, leader)
        for _ in range(restarts):
            await leader.stop()
            await lead(site, leader)
        assert await disputed(site, follower) == [(11, end)]
        await correct(site, leader, 11)
        assert await starts(site) == {11}
        assert list(await values(site)) == list(range(11, end))

    run(script)


def test_an_only_replica_gets_its_old_records_back_and_keeps_its_new_ones():
    async def script(site, node):
        await trim(site, 11)
        await kill(site, node, 51)
        await lead(site, node)
        assert await write(site, b"v") == [51]
        await correct(site, node, 11)
        assert list(await values(site)) == [*range(11, 40), 51]

    run(script, brokers=1)


def test_a_follower_that_has_copied_the_start_does_not_confirm_it():
    async def script(site, leader, emptied, whole):
        await trim(site, 11)
        await kill(site, emptied)
        await kill(site, whole)
        await kill(site, leader, 31)
        emptied.replace_disks(*emptied.platters)
        await lead(site, leader)
        assert sorted(await disputed(site, emptied, whole)) == [(11, 40), (31, 40)]

    run(script, brokers=3)


def test_a_leader_does_not_spread_the_start_of_another_partition():
    async def script(site, leader, follower):
        await kill(site, follower)
        await kill(site, leader, 11)
        await lead(site, leader)
        assert await disputed(site, follower) == [(0, 40)]

    run(script, partitions=2)


@pytest.mark.parametrize(("missed", "brokers"), [(5, 2), (10, 2), (10, 3)])
def test_a_follower_that_missed_a_trim_does_not_undo_it(missed, brokers):
    async def script(site, leader, stale, *others):
        await trim(site, missed)
        await kill(site, stale)
        await trim(site, 30)
        for each in *others, leader:
            await kill(site, each)
        await lead(site, leader)
        await disputed(site, stale, *others)
        assert list(await values(site)) == list(range(30, 40))
        await trim_again(site, 30)
        assert await starts(site) == {30}

    run(script, brokers=brokers)


@pytest.mark.parametrize("found", [11, 31, 51])
def test_the_bucket_keeps_the_records_of_an_only_replica(found):
    async def script(site, node):
        await upload(site, b"v")
        await offload_all(site)
        await trim(site, 11)
        remote = site.leader(*PLACE).on_change.__self__.remote
        await until(lambda: remote.head.log.start == 11, PATIENCE, "the bucket does not follow")
        await kill(site, node, found)
        await lead(site, node)
        assert ("the bucket starts at 11" in await complaint(site)) == (found != 11)
        await correct(site, node, 11)
        await upload(site, b"v")
        assert list(await values(site)) == list(range(11, 42))

    run(script, brokers=1, remote_storage_enable="true")


@pytest.mark.parametrize("brokers", [1, 2])
def test_a_bucket_that_missed_a_trim_neither_undoes_it_nor_stops_readers(brokers):
    async def script(site, *nodes):
        await upload(site, b"v")
        site.cluster.store.moods[""] = "down"
        await trim(site, 8)
        for node in reversed(nodes):
            await kill(site, node)
        site.cluster.store.moods.clear()
        for node in nodes:
            await lead(site, node)
        assert await starts(site) == {8}
        assert "topic trim t:0 --to-offset 8" in await complaint(site)
        assert list(await values(site)) == list(range(8, 41))
        await trim_again(site, 8)
        await upload(site, b"v")

    run(script, brokers=brokers, remote_storage_enable="true")


@pytest.mark.mutant
def test_a_start_that_nobody_disputes_loses_records():
    with (
        mock.patch("barnabas.broker.partitions.unconfirmed_starts.has_expired_before", return_value=True),
        pytest.raises(AssertionError, match=r"\(31, 40\)"),
    ):
        test_a_leader_deletes_nothing_that_its_follower_still_has(31, 40, 0)
