"""A start that 0.3 has stored reaches every copy without an operator, whichever releases take over."""

import pytest

from tests.simulation.mirror.sites import TIMEOUT, Site
from tests.simulation.mirror.test_copies import PLACE, trim, values, write
from tests.simulation.mirror.test_short_logs import complaint, upload
from tests.simulation.mirror.test_tiered_sites import SETTINGS
from tests.simulation.scripted.disks.test_removed_files import disk_of
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.tiers.test_releases import install, settled
from tests.simulation.world.releases import Release, earlier_release
from tests.support.releases.previous_release import FOURTH_COMMIT, THIRD_COMMIT, NoHistory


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

    try:
        releases = [earlier_release(THIRD_COMMIT)]
    except NoHistory as error:
        pytest.skip(str(error))
    play(1, main, controllers=1, brokers=brokers, settings=SETTINGS, releases=releases)


async def kill(site, node, start=None, *, is_clean=False):
    await (node.stop() if is_clean else node.kill())
    node.release = Release()
    await until(lambda: node.id not in site.topic("t").partitions[0].isr, TIMEOUT, "a dead broker is in sync")
    if start is not None:
        disk_of(node).write_file("log-start-offset-checkpoint", b"0\n1\nt 0 %d\n" % start)


async def lead(site, node):
    node.start()
    await until(lambda: site.leader(*PLACE), TIMEOUT, "nobody leads")


async def starts(site):
    await settled(site)
    return {each.log.log_start_offset for each in site.replicas(*PLACE)}


def release(name):
    return Release() if name == "this" else earlier_release({"0.3": THIRD_COMMIT, "0.4": FOURTH_COMMIT}[name])


async def miss_trim(site, leader, stale, start, *, is_clean=True):
    """The follower ends at 40, and the leader at 50. Both are down afterwards."""
    await kill(site, stale, is_clean=is_clean)
    await write(site, *[b"v"] * 10)
    await trim(site, start)
    await kill(site, leader, is_clean=is_clean)


@pytest.mark.parametrize(("start", "is_clean"), [(11, True), (45, False)])
@pytest.mark.parametrize("names", ["this this", "this 0.4", "0.4 this", "this 0.3", "0.3 this"])
def test_a_follower_that_missed_a_trim_rejoins(names, start, is_clean):
    async def script(site, leader, stale):
        await miss_trim(site, leader, stale, start, is_clean=is_clean)
        leader.release, stale.release = map(release, names.split())
        await lead(site, leader)
        stale.start()
        assert await starts(site) == {start}
        assert list(await values(site)) == list(range(start, 50))

    run(script)


@pytest.mark.parametrize("upgraded", [0, 1], ids=["leader", "follower"])
def test_either_upgrade_ends_a_dispute_and_no_rollback_renews_it(upgraded):
    async def script(site, *nodes):
        await miss_trim(site, *nodes, 11, is_clean=False)
        for node in nodes:
            node.release = release("0.4")
            await lead(site, node)
        await until(lambda: any(it.log.start_dispute for it in site.replicas(*PLACE)), TIMEOUT, "0.4 agrees")
        await install(site, Release(), [nodes[upgraded]])
        assert await starts(site) == {11}
        for name in "this", "0.4", "0.3", "this":
            for node in nodes:
                await install(site, release(name), [node])
                assert await starts(site) == {11}
            await write(site, b"v")
        assert list(await values(site)) == list(range(11, 54))

    run(script)


@pytest.mark.parametrize("start", [8, 41])
@pytest.mark.parametrize("is_disputed", [False, True])
def test_a_bucket_that_missed_a_trim_follows_it(is_disputed, start):
    async def script(site, node):
        await upload(site, b"v")
        site.cluster.store.moods[""] = "down"
        await trim(site, start)
        await kill(site, node)
        site.cluster.store.moods.clear()
        if is_disputed:
            node.release = release("0.4")
            await lead(site, node)
            assert "the bucket starts at 0" in await complaint(site)
            await kill(site, node, is_clean=True)
        await lead(site, node)
        await upload(site, b"v")
        assert list(await values(site)) == list(range(start, 42))

    run(script, brokers=1, remote_storage_enable="true")
