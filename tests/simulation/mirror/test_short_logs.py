"""A tiered log lacks records, and the bucket cannot be taken at its word."""

import re
from pathlib import Path
from unittest import mock

import pytest
import trio

from barnabas.broker.partitions.used_buckets import UsedBuckets
from barnabas.client.admin import TOPIC, Admin
from barnabas.operations.api import tier_status
from tests.simulation.mirror.sites import TIMEOUT, Site, play
from tests.simulation.mirror.test_copies import PLACE, in_two_clusters, trim, values, write
from tests.simulation.mirror.test_tiered_sites import SETTINGS, offload_all, roll
from tests.simulation.scripted.controllers.backups import copy_of
from tests.simulation.scripted.script import play as play_alone
from tests.simulation.scripted.script import until
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.bucket import URL

ALL = {0: b"a", 1: b"b", 2: b"c"}
_MANY_ATTEMPTS = 10.0
_MANUAL = (Path(__file__).parents[3] / "docs/operate/tiered-storage.md").read_text()


def segments_in_bucket(site):
    return sorted(name for name in site.cluster.store.objects.contents if name.endswith(".log"))


async def upload(site, *records):
    """Each gets a segment."""
    for record in records:
        [offset] = await write(site, record)
        roll(site)
        status = site.leader(*PLACE).on_change.__self__.status
        await until(lambda: status().remote_end > offset, TIMEOUT, "nothing is uploaded")  # noqa: B023 - awaited here


async def restart_without(site, is_removed):
    [node] = site.cluster.nodes
    await site.admin(lambda admin: admin.alter_configs(TOPIC, {"t": {"unclean.leader.election.enable": "true"}}))
    await node.stop()
    [files] = (each.root.names["t-0"].names for each in node.platters.values() if "t-0" in each.root.names)
    for name in [name for name in files if is_removed(name)]:
        del files[name]
    node.start()
    await until(lambda: site.cluster.is_ready() and site.leader(*PLACE), TIMEOUT, "the node is not back")


def segments_from(offset):
    return lambda name: name[:20].isdigit() and int(name[:20]) >= offset


async def complaint(site):
    await trio.sleep(_MANY_ATTEMPTS)
    async with site.client() as client:
        return (await tier_status(Admin(client)))[0].error or ""


@in_two_clusters(settings=SETTINGS)
async def test_a_short_leader_uploads_a_missing_object_before_it_drops_its_segments(site, other):
    await site.create("t", remote_storage_enable="true")
    await upload(site, *ALL.values())
    del site.cluster.store.objects.contents[segments_in_bucket(site)[0]]
    await restart_without(site, segments_from(2))
    assert await values(site) == ALL


@in_two_clusters(settings=SETTINGS, brokers=3)
async def test_a_follower_keeps_the_last_copy_of_a_segment_until_it_is_given_up(site, other):
    await site.create("t", remote_storage_enable="true")
    await upload(site, b"a")
    node = next(each for each in site.cluster.nodes if each.id != site.leader(*PLACE).broker_id)
    await node.stop()
    await upload(site, b"b", b"c")
    await offload_all(site)
    del site.cluster.store.objects.contents[segments_in_bucket(site)[0]]
    node.start()
    await until(site.cluster.is_ready, TIMEOUT, "the node is not back")
    await trio.sleep(_MANY_ATTEMPTS)
    assert replicas_of(node).by_name["t"][0].log.local_start_offset == 0
    await trim(site, 1)
    await until(lambda: site.is_settled(*PLACE), TIMEOUT, "the follower does not catch up")


@in_two_clusters(settings=SETTINGS)
async def test_a_log_without_its_last_segments_waits_for_the_bucket_at_every_start(site, other):
    await site.create("t", remote_storage_enable="true")
    await upload(site, *ALL.values())
    site.cluster.store.moods[""] = "down"
    for _ in range(2):
        await restart_without(site, segments_from(1))
        assert "serves nothing" in await complaint(site)
    site.cluster.store.moods.clear()
    assert await write(site, b"d") == [3]


@in_two_clusters(settings=SETTINGS)
async def test_nothing_is_uploaded_until_the_metadata_names_the_bucket(site, other):
    await site.create("t", remote_storage_enable="true")
    with mock.patch.object(UsedBuckets, "report"):
        await write(site, b"a")
        roll(site)
        assert "have not recorded" in await complaint(site)
        assert not segments_in_bucket(site)
    await upload(site, b"b")


@pytest.mark.parametrize("kept", [0, 2])
def test_a_short_leader_does_not_go_on_from_a_copy_of_its_bucket(kept):
    async def script(site, other):
        objects = site.cluster.store.objects
        await site.create("t", remote_storage_enable="true")
        await upload(site, b"a")
        outdated = dict(objects.contents)
        await upload(site, b"b", b"c")
        with mock.patch.multiple(objects, url="file:///copy", contents=outdated):
            await restart_without(site, segments_from(kept))
            assert "an outdated copy" in await complaint(site)
            assert site.topic("t").partitions[0].bucket == URL
        await restart_without(site, segments_from(3))
        assert await write(site, b"d") == [3]

    play(1, script, settings=SETTINGS)


@in_two_clusters(settings=SETTINGS)
async def test_a_whole_log_moves_to_a_copy_of_its_bucket(site, other):
    await site.create("t", remote_storage_enable="true")
    await upload(site, *ALL.values())
    await offload_all(site)
    site.cluster.store.objects.url = "file:///copy"
    await restart_without(site, segments_from(4))
    await until(lambda: site.topic("t").partitions[0].bucket == "file:///copy", TIMEOUT, "the URL is the old one")
    assert await values(site) == ALL


@in_two_clusters(settings=SETTINGS)
async def test_records_stay_deleted_if_a_release_without_ordered_starts_could_not_tell_the_bucket(site, other):
    await site.create("t", remote_storage_enable="true")
    await upload(site, b"a")
    await offload_all(site)
    await site.admin(lambda admin: admin.alter_configs(TOPIC, {"t": {"local.retention.bytes": "-2"}}))
    await upload(site, b"b", b"c")
    site.cluster.store.moods[""] = "down"
    await trim(site, 2)
    await restart_without(site, lambda name: name.startswith("ordered-start"))
    site.cluster.store.moods.clear()
    await upload(site, b"d")
    assert await values(site) == {2: b"c", 3: b"d"}


@pytest.mark.parametrize("is_disk_old", [False, True])
def test_a_short_leader_does_not_go_on_from_an_outdated_bucket_at_the_same_url(is_disk_old):
    async def script(cluster):
        site, objects, [node] = Site(cluster), cluster.store.objects, cluster.brokers
        cluster.start()
        await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
        await site.create("t", remote_storage_enable="true", unclean_leader_election_enable="true")
        await upload(site, b"a")
        outdated, disks = dict(objects.contents), {path: copy_of(each) for path, each in node.platters.items()}
        await upload(site, b"b", b"c")
        await offload_all(site)
        await node.kill()
        if is_disk_old:
            node.platters.update(disks)
        else:
            node.replace_disks(*node.platters)
        with mock.patch.object(objects, "contents", outdated):
            node.start()
            await until(lambda: cluster.is_ready() and site.leader(*PLACE), 10 * TIMEOUT, "nobody leads")
            assert "offsets before 3 were uploaded" in await complaint(site)
        assert await write(site, b"d") == [3]
        assert await values(site) == ALL | {3: b"d"}

    play_alone(1, script, controllers=1, brokers=1, settings=SETTINGS)


@in_two_clusters(settings=SETTINGS)
async def test_a_whole_log_fills_an_outdated_bucket(site, other):
    objects = site.cluster.store.objects
    await site.create("t", remote_storage_enable="true")
    await upload(site, b"a")
    outdated = dict(objects.contents)
    await upload(site, b"b", b"c")
    objects.contents = outdated
    await restart_without(site, segments_from(4))
    await offload_all(site)
    await restart_without(site, segments_from(0))
    assert await values(site) == ALL


@in_two_clusters(settings=SETTINGS)
async def test_first_uploads_to_a_mistyped_url_are_missed_until_they_are_copied(site, other):
    objects, astray = site.cluster.store.objects, {}
    await site.create("t", remote_storage_enable="true")
    with mock.patch.multiple(objects, url="file:///typo", contents=astray):
        await restart_without(site, segments_from(1))
        await upload(site, *ALL.values())
        await offload_all(site)
    await restart_without(site, segments_from(4))
    assert "has records in file:///typo" in await complaint(site)
    assert await write(site, b"d") == [3]
    assert site.leader(*PLACE).log.log_start_offset == 0
    objects.contents.update(astray)
    await offload_all(site)
    assert await values(site) == ALL | {3: b"d"}


@in_two_clusters(settings=SETTINGS | {"log.local.retention.ms": 60_000})
async def test_the_manual_turns_off_a_topic_with_unlimited_retention(site, other):
    async def alter(command):
        words = re.findall(r"--(?:set|delete) ([\w.]+)=?(\S*)", command)
        await site.admin(
            lambda admin: admin.alter_configs(TOPIC, {"t": {name: value or None for name, value in words}})
        )

    stop, turn_off = re.findall(r"^barnabas topic alter clicks .*", _MANUAL, re.MULTILINE)
    await site.create("t", remote_storage_enable="true", retention_ms=-1)
    await upload(site, *ALL.values())
    await offload_all(site)
    await alter(stop)
    await write(site, b"d")
    roll(site)
    assert not await complaint(site)
    assert await values(site) == ALL | {3: b"d"}
    await alter(turn_off)
    await until(lambda: not segments_in_bucket(site), TIMEOUT, "objects stay in the bucket")
    assert await values(site) == {3: b"d"}
