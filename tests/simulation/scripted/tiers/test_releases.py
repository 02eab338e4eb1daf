"""This release meets the tiered topics that earlier ones have left behind."""

import pytest
import trio

from barnabas.client.admin import BROKER, TOPIC, Admin
from barnabas.operations.features import upgrade_features
from tests.simulation.mirror.sites import TIMEOUT, Site
from tests.simulation.mirror.test_copies import PLACE, trim, values, write
from tests.simulation.mirror.test_short_logs import ALL, complaint, segments_in_bucket, upload
from tests.simulation.mirror.test_tiered_sites import SETTINGS, offload_all, roll
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.tiers.disasters import now_ms
from tests.simulation.world.bucket import URL, SimulatedStore
from tests.simulation.world.releases import Release, earlier_release
from tests.support.releases.previous_release import SECOND_COMMIT, THIRD_COMMIT, NoHistory

_EARLIER = "barnabas.remote.storage.earlier.url"
_CHECKS = {"log.retention.check.interval.ms": 500, "log.initial.task.delay.ms": 0}


def run(script, *, first=THIRD_COMMIT, brokers=1):
    """The cluster begins on `first`, and gets its tiered topic under 0.3."""

    async def main(cluster):
        site = Site(cluster)
        cluster.start()
        await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
        if first != THIRD_COMMIT:
            await install(site, earlier_release(THIRD_COMMIT))
        await site.create("t", remote_storage_enable="true", unclean_leader_election_enable="true")
        await script(site)

    try:
        releases = [earlier_release(first)]
    except NoHistory as error:
        pytest.skip(str(error))
    play(1, main, controllers=1, brokers=brokers, settings=SETTINGS | _CHECKS, releases=releases)


async def install(site, release, nodes=None):
    for node in nodes or site.cluster.nodes:
        await node.stop()
        node.release = release
        node.start()
        await until(site.cluster.is_ready, TIMEOUT, f"{node} is not back")


async def configure(site, settings):
    await site.admin(lambda admin: admin.alter_configs(TOPIC, {"t": settings}))


async def finalise(site):
    async with site.client() as client:
        await upgrade_features(Admin(client))


async def settled(site):
    await until(lambda: site.is_settled(*PLACE), TIMEOUT, "the replicas differ")


async def upgrade_with_empty_disk(site):
    cluster = site.cluster
    [node] = cluster.brokers
    await node.stop()
    node.release = Release()
    node.replace_disks(*node.platters)
    node.start()
    await until(lambda: cluster.is_ready() and site.leader(*PLACE), 10 * TIMEOUT, "nobody leads")


def test_a_lost_disk_waits_for_the_right_url_though_the_metadata_names_none():
    async def script(site):
        cluster = site.cluster
        [node] = cluster.brokers
        await upload(site, *ALL.values())
        node.store = SimulatedStore(0, cluster.nursery, cluster.trace.note, now_ms, "file:///typo")
        await upgrade_with_empty_disk(site)
        assert "has no records of this partition" in await complaint(site)
        await install(site, Release())
        await finalise(site)
        await install(site, Release())
        assert "has no records of this partition" in await complaint(site)
        node.store = None
        await install(site, Release(), [node])
        assert await write(site, b"d") == [3]

    run(script)


def test_a_lost_disk_of_a_topic_without_uploads_goes_on_once_the_operator_says_so():
    async def script(site):
        await write(site, b"a")
        await upgrade_with_empty_disk(site)
        for url in "file:///other", URL:
            assert f"{_EARLIER}={URL}" in await complaint(site)
            await site.admin(lambda admin, url=url: admin.alter_configs(BROKER, {"": {_EARLIER: url}}))
        await upload(site, b"b")

    run(script)


def test_a_stale_replica_waits_for_the_right_url_though_the_wrong_one_describes_its_topic():
    async def script(site):
        cluster = site.cluster
        leader, stale = (cluster.brokers[each - 1] for each in site.topic("t").partitions[0].replicas)
        await write(site, b"a")
        await settled(site)
        await stale.stop()
        await upload(site, b"b", b"c")
        await leader.kill()
        stale.release = Release()
        stale.store = SimulatedStore(0, cluster.nursery, cluster.trace.note, now_ms, "file:///typo")
        [description] = (each for each in cluster.store.objects.contents.items() if each[0].endswith("/topic"))
        stale.store.objects.put(*description)
        for _ in range(2):
            stale.start()
            await until(lambda: site.topic("t").partitions[0].leader == stale.id, TIMEOUT, "nobody leads")
            assert "has no records of this partition" in await complaint(site)
            await stale.stop()
        stale.store = None
        stale.start()
        assert await write(site, b"d") == [3]

    run(script, brokers=2)


def test_a_stale_replica_waits_for_the_right_url_though_it_has_led_under_the_wrong_one():
    async def script(site):
        cluster = site.cluster
        stale, other = (cluster.brokers[each - 1] for each in site.topic("t").partitions[0].replicas)
        await write(site, b"a")
        wrong = stale.store = SimulatedStore(0, cluster.nursery, cluster.trace.note, now_ms, "file:///typo")
        await install(site, Release(), [stale])
        await settled(site)
        await install(site, other.release, [other])
        await settled(site)
        await until(lambda: any(name.endswith("/head") for name in wrong.objects.contents), TIMEOUT, "no head")
        await stale.stop()
        await upload(site, b"b", b"c")
        await other.kill()
        stale.start()
        await until(lambda: site.topic("t").partitions[0].leader == stale.id, TIMEOUT, "nobody leads")
        assert "has no records of this partition" in await complaint(site)
        await stale.stop()
        stale.store = None
        stale.start()
        assert await write(site, b"d") == [3]

    run(script, brokers=2)


def test_a_crash_of_all_brokers_does_not_hold_up_a_topic_without_uploads():
    async def script(site):
        await write(site, b"a")
        for node in site.cluster.nodes:
            await install(site, Release(), [node])
            await settled(site)
        assert not await complaint(site)
        for node in site.cluster.brokers:
            await node.kill()
        await until(lambda: site.topic("t").partitions[0].leader < 0, TIMEOUT, "a dead broker leads")
        for node in site.cluster.brokers:
            node.start()
        await settled(site)
        assert await write(site, b"b") == [1]

    run(script, brokers=2)


@pytest.mark.parametrize("is_offloaded", [True, False])
def test_records_that_were_deleted_during_an_outage_stay_deleted(is_offloaded):
    async def script(site):
        await upload(site, *ALL.values())
        if is_offloaded:
            await offload_all(site)
        site.cluster.store.moods[""] = "down"
        await trim(site, 3)
        await install(site, Release())
        site.cluster.store.moods.clear()
        await upload(site, b"d")
        assert await values(site) == {3: b"d"}

    run(script)


def test_records_that_expired_during_an_outage_stay_deleted():
    async def script(site):
        await upload(site, *ALL.values())
        site.cluster.store.moods[""] = "down"
        await write(site, b"d")
        roll(site)
        await write(site, b"e")
        await configure(site, {"retention.bytes": "1"})
        await until(lambda: site.leader(*PLACE).log.log_start_offset == 4, TIMEOUT, "nothing expires")
        await install(site, Release())
        site.cluster.store.moods.clear()
        while segments_in_bucket(site):
            assert site.leader(*PLACE).log.log_start_offset == 4
            assert trio.current_time() < 2 * TIMEOUT
            await trio.sleep(0.01)

    run(script)


@pytest.mark.costly
@pytest.mark.parametrize("is_follower_new", [False, True])
@pytest.mark.parametrize("has_disk", [False, True])
def test_a_start_that_came_from_a_leader_without_tiers_deletes_nothing(is_follower_new, has_disk):
    async def script(site):
        cluster, without_tiers = site.cluster, site.cluster.releases[0]
        leader, follower = (cluster.brokers[each - 1] for each in site.topic("t").partitions[0].replicas)
        await upload(site, b"a")
        await offload_all(site)
        cluster.store.moods[follower.host] = "down"
        await upload(site, b"b", b"c")
        await until(lambda: site.leader(*PLACE).log.local_start_offset == 3, TIMEOUT, "records stay on the disk")
        await follower.stop()
        await leader.stop()
        cluster.store.moods.clear()
        leader.release, follower.release = without_tiers, Release() if is_follower_new else without_tiers
        if not has_disk:
            follower.replace_disks(*follower.platters)
        [controller] = cluster.controllers
        await controller.stop()
        controller.release = without_tiers
        controller.start()
        leader.start()
        await write(site, b"d")
        cluster.store.moods[""] = "down"
        follower.start()
        await until(lambda: [each.log.log_start_offset for each in site.replicas(*PLACE)] == [3, 3], TIMEOUT, "no")
        await settled(site)
        await install(site, Release(), [follower])
        await settled(site)
        await install(site, Release(), [leader, controller])
        await finalise(site)
        await install(site, Release(), [controller])
        cluster.store.moods.clear()
        await settled(site)
        await upload(site, b"e")
        assert await values(site) == ALL | {3: b"d", 4: b"e"}

    run(script, first=SECOND_COMMIT, brokers=2)


def test_a_leader_without_its_first_files_asks_the_bucket_though_the_metadata_names_none():
    async def script(site):
        [node] = site.cluster.brokers
        await upload(site, *ALL.values())
        await write(site, b"d")
        await node.stop()
        [files] = (each.root.names["t-0"].names for each in node.platters.values() if "t-0" in each.root.names)
        for name in [name for name in files if name.startswith("0" * 20)]:
            del files[name]
        site.cluster.store.moods[""], node.release = "down", Release()
        node.start()
        await until(lambda: site.cluster.is_ready() and site.leader(*PLACE), TIMEOUT, "nobody leads")
        assert site.leader(*PLACE).awaits_bucket
        site.cluster.store.moods.clear()
        await write(site, b"e")
        assert await values(site) == ALL | {3: b"d", 4: b"e"}

    run(script)
