"""The previous release is killed after a trim, and a start in its checkpoint has changed when this one takes over."""

from unittest import mock

import pytest

from tests.simulation.mirror.sites import PATIENCE, Site
from tests.simulation.mirror.test_copies import PLACE, trim, values, write
from tests.simulation.mirror.test_short_logs import upload
from tests.simulation.mirror.test_tiered_sites import SETTINGS, offload_all, roll
from tests.simulation.scripted.disks.test_removed_files import disk_of
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.tiers.test_releases import settled
from tests.simulation.world.releases import Release, earlier_release
from tests.support.releases.previous_release import PREVIOUS_COMMIT, NoHistory


def run(script, *, brokers=2, partitions=1, **configs):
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
    play(1, main, controllers=1, brokers=brokers, settings=SETTINGS, releases=releases)


async def kill(site, node, start=None):
    await node.kill()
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


@pytest.mark.parametrize("found", [10, 11, 31, 27, 51])
def test_a_follower_takes_its_leaders_start(found):
    async def script(site, leader, follower):
        await trim(site, 11)
        await kill(site, follower, found)
        await write(site, b"v")
        follower.start()
        assert await starts(site) == {11}
        await leader.stop()
        await follower.kill()
        await lead(site, follower)
        assert list(await values(site)) == list(range(11, 41))

    run(script)


@pytest.mark.parametrize("restarts", [0, 1])
@pytest.mark.parametrize(("found", "rolls", "start"), [(11, False, 11), (31, False, 11), (51, False, 0), (51, True, 0)])
def test_a_leader_deletes_nothing_that_its_follower_still_has(found, rolls, start, restarts):
    async def script(site, leader, follower):
        if rolls:
            roll(site)
            await write(site, *[b"v"] * 20)
        await trim(site, 11)
        await kill(site, follower)
        await kill(site, leader, found)
        await lead(site, leader)
        for _ in range(restarts):
            await leader.stop()
            await lead(site, leader)
        follower.start()
        assert await starts(site) <= {start, 11}
        assert list(await values(site)) == list(range(start, 40 + 20 * rolls))

    run(script)


def test_a_leader_does_not_keep_the_start_of_another_partition():
    async def script(site, leader, follower):
        await kill(site, follower)
        await kill(site, leader, 11)
        await lead(site, leader)
        follower.start()
        assert await starts(site) == {0}

    run(script, partitions=2)


def test_a_follower_that_missed_a_trim_does_not_undo_it():
    async def script(site, leader, follower):
        await trim(site, 5)
        await kill(site, follower)
        await trim(site, 11)
        await kill(site, leader)
        await lead(site, leader)
        follower.start()
        assert await starts(site) == {11}

    run(script)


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
        await upload(site, b"v")
        assert list(await values(site)) == list(range(11, 42))

    run(script, brokers=1, remote_storage_enable="true")


@pytest.mark.mutant
def test_a_start_that_is_compared_with_nothing_loses_records():
    with (
        mock.patch("barnabas.storage.disk.unconfirmed_start.UnconfirmedStart.judge", return_value=None),
        pytest.raises(AssertionError, match=r"\{31\} <= \{11\}"),
    ):
        test_a_leader_deletes_nothing_that_its_follower_still_has(31, False, 11, 0)
