"""A follower's start has changed, and the previous release has adapted its folder to that before the upgrade."""

from unittest import mock

import pytest

from tests.simulation.mirror.sites import PATIENCE
from tests.simulation.mirror.test_copies import PLACE, trim, values, write
from tests.simulation.mirror.test_short_logs import complaint, upload
from tests.simulation.scripted.disks.test_compared_replicas import compared
from tests.simulation.scripted.disks.test_inherited_starts import disputed, kill, lead, run, starts, trim_again
from tests.simulation.scripted.disks.test_removed_files import disk_of
from tests.simulation.scripted.script import until
from tests.simulation.scripted.tiers.test_releases import configure, settled
from tests.simulation.world.releases import Release


async def apply(site, node, start):
    await trim(site, 11)
    if site.leader(*PLACE).log.config.remote_storage_enable:
        remote = site.leader(*PLACE).on_change.__self__.remote
        await until(lambda: remote.head.log.start == 11, PATIENCE, "the bucket does not follow")
    await node.stop()
    disk_of(node).write_file("log-start-offset-checkpoint", b"0\n1\nt 0 %d\n" % start)
    node.start()
    assert len(await starts(site)) == 2


async def renew(site, *nodes):
    for node in nodes:
        await node.stop()
        node.release = Release()
        node.start()
        await settled(site)
        await write(site, b"v")


async def repair(site, node):
    await node.stop()
    node.replace_disks(*node.platters)
    node.start()
    assert await starts(site) == {11}
    assert list(await values(site)) == list(range(11, site.leader(*PLACE).log.log_end_offset))


@pytest.mark.parametrize("tiered", ["false", "true"])
@pytest.mark.parametrize("found", [31, 51])
def test_a_start_that_its_leader_did_not_have_does_not_spread(found, tiered):
    async def script(site, whole, damaged):
        if tiered == "true":
            await upload(site, b"v")
        await apply(site, damaged, found)
        assert (await compared(site))[damaged.id]
        with mock.patch("barnabas.broker.partitions.unconfirmed_starts.log") as log:
            await renew(site, damaged)
        assert ["starts at 11" in each.kwargs["reason"] for each in log.warning.call_args_list] == [True]
        await kill(site, whole)
        await damaged.stop()
        await lead(site, damaged)
        if tiered == "true":
            assert "the bucket starts at 11" in await complaint(site)
        await write(site, b"v")
        whole.start()
        end = site.leader(*PLACE).log.log_end_offset
        await until(lambda: [it.high_watermark for it in site.replicas(*PLACE)] == [end] * 2, PATIENCE, "no copy")
        assert "begins at offset 11" in ((await compared(site))[whole.id] or "")
        await configure(site, {"unclean.leader.election.enable": "true"})
        await repair(site, damaged)

    run(script, remote_storage_enable=tiered)


@pytest.mark.parametrize("found", [31, 51])
def test_a_follower_that_may_lead_cannot_have_missed_a_trim(found):
    async def script(site, whole, damaged):
        await apply(site, damaged, found)
        await kill(site, damaged, is_clean=True)
        await kill(site, whole, is_clean=True)
        await lead(site, damaged)
        whole.start()
        assert 11 in await starts(site)
        await repair(site, damaged)

    run(script, min_insync_replicas=2)


def test_trims_still_reach_all_replicas():
    async def script(site, whole, damaged):
        await apply(site, damaged, 31)
        await renew(site, damaged, whole)
        for offset in 20, 31, 35:
            await trim(site, offset)
            assert await starts(site) == {offset, max(offset, 31)}

    run(script)


@pytest.mark.parametrize("offset", [25, 40])
def test_a_follower_that_missed_a_trim_before_a_clean_stop_waits_for_another(offset):
    async def script(site, leader, stale):
        await kill(site, stale)
        await trim(site, offset)
        await kill(site, leader, is_clean=True)
        await lead(site, leader)
        assert await disputed(site, stale) == [(0, 40)]
        await trim_again(site, offset)
        assert await starts(site) == {offset}

    run(script)


@pytest.mark.mutant
def test_a_leader_that_tells_its_own_start_loses_records():
    with (
        mock.patch("barnabas.broker.fetch.delayed_fetch.start_for_followers", lambda it: it.log.log_start_offset),
        pytest.raises(AssertionError, match="offset 11"),
    ):
        test_a_start_that_its_leader_did_not_have_does_not_spread(51, "false")
