"""An inherited start changes no other copy, unless retention explains it or a trim repeats it."""

import errno
from unittest import mock

import pytest

from barnabas.broker.partitions.unconfirmed_starts import DisputedStart
from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError
from barnabas.operations.errors import OperationError
from barnabas.operations.replica_comparison import check_before_upgrade
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.unconfirmed_start import UnconfirmedStart
from tests.simulation.mirror.sites import PATIENCE
from tests.simulation.mirror.test_copies import PLACE, in_two_clusters, linked, trim, values, write
from tests.simulation.mirror.test_short_logs import upload
from tests.simulation.mirror.test_tiered_sites import offload_all, roll
from tests.simulation.scripted.disks.test_applied_starts import apply, renew, repair
from tests.simulation.scripted.disks.test_compared_replicas import COMPACTED, compact, move_batch, upgrade
from tests.simulation.scripted.disks.test_inherited_starts import (
    disputed,
    disputes,
    kill,
    lead,
    run,
    starts,
    trim_again,
)
from tests.simulation.scripted.disks.test_removed_files import disk_of
from tests.simulation.scripted.script import until
from tests.simulation.scripted.tiers.test_releases import configure
from tests.simulation.world.cluster import START_MS


@pytest.mark.parametrize("found", [27, 31, 51])
@pytest.mark.parametrize("third", ["whole", "infected", "new"])
def test_the_last_whole_replica_keeps_its_records(found, third):
    async def script(site, whole, damaged, other):
        await apply(site, damaged, found)
        if third != "infected":
            await kill(site, other)
        await kill(site, whole)
        if third == "infected":
            await until(lambda: all(it.log.log_start_offset > 11 for it in site.replicas(*PLACE)), PATIENCE, "whole")
            await kill(site, other, is_clean=True)
        await kill(site, damaged, is_clean=True)
        await lead(site, damaged)
        if third == "new":
            other.replace_disks(*other.platters)
        await disputed(site, other)
        if third != "whole":
            await damaged.stop()
            await other.stop()
            await lead(site, other)
        assert set(await disputed(site, whole)) == {(11, 40)}
        assert whole.id not in site.topic("t").partitions[0].isr

    run(script, brokers=3)


@pytest.mark.parametrize("found", [0, 11, 30])
def test_a_leaders_low_start_brings_no_records_back(found):
    async def script(site, leader, *followers):
        await trim(site, 31)
        for each in followers:
            await kill(site, each)
        await kill(site, leader, found)
        await lead(site, leader)
        assert await disputed(site, *followers) == [(31, 40)] * 2
        assert "topic trim t:0 --to-offset 31" in disputes(site)[leader.id]
        async with site.client() as client:
            with pytest.raises(BrokerError, match="KAFKA_STORAGE_ERROR"):
                await site._read(client, *PLACE)
        await trim_again(site, 31)
        assert (list(await values(site)), disputes(site)) == (list(range(31, 40)), {})

    run(script, brokers=3)


@pytest.mark.parametrize("event", ["restart", "lower trim", "old leader"])
def test_nothing_makes_a_follower_bring_records_back(event):
    async def script(site, leader, follower):
        old = leader.release
        await trim(site, 31)
        await kill(site, follower)
        await kill(site, leader, 0)
        leader.release = old if event == "old leader" else leader.release
        await lead(site, leader)
        if event == "restart":
            await leader.stop()
            await lead(site, leader)
        elif event == "lower trim":
            await trim(site, 20)
        follower.start()
        await until(lambda: follower.id in disputes(site), PATIENCE, "nobody objects")
        assert 31 in await starts(site)

    run(script)


def test_readers_go_on_once_the_wrong_replica_is_removed():
    async def script(site, leader, damaged):
        await trim(site, 11)
        await kill(site, damaged, 31)
        await kill(site, leader)
        await lead(site, leader)
        await disputed(site, damaged)
        assert leader.id in disputes(site)
        await site.admin(lambda admin: admin.alter_partition_reassignments({PLACE: [leader.id]}))
        assert list(await values(site)) == list(range(11, 40))

    run(script)


def test_the_repeated_trim_does_not_wait_for_the_high_watermark():
    async def script(site, leader, stale):
        await kill(site, stale)
        await kill(site, leader, 31)
        disk_of(leader).write_file("replication-offset-checkpoint", b"0\n1\nt 0 20\n")
        leader.start()
        assert await disputed(site, stale) == [(0, 40)]
        assert site.leader(*PLACE).high_watermark < 40
        await trim_again(site, 31)
        assert await starts(site) == {31}

    run(script, min_insync_replicas=2)


def test_a_topic_that_is_now_compacted_accepts_the_repeated_trim():
    async def script(site, leader, stale):
        await kill(site, stale)
        await trim(site, 11)
        await configure(site, {"cleanup.policy": "compact"})
        await kill(site, leader, is_clean=True)
        await lead(site, leader)
        assert await disputed(site, stale) == [(0, 40)]
        await trim_again(site, 11)
        assert await starts(site) == {11}

    run(script)


def test_the_bytes_in_the_bucket_count_for_retention():
    async def script(site, leader, stale):
        await kill(site, stale, is_clean=True)
        for _ in range(4):
            await write(site, *[b"v"] * 20)
            await offload_all(site)
        await configure(site, {"retention.bytes": "2000"})
        await until(lambda: site.leader(*PLACE).log.log_start_offset, PATIENCE, "nothing expires")
        await kill(site, leader, is_clean=True)
        await lead(site, leader)
        stale.start()
        assert (await starts(site), disputes(site)) == ({80}, {})

    run(script, remote_storage_enable="true", local_retention_bytes=1)


@pytest.mark.parametrize("code", [errno.EMFILE, errno.ENOSPC])
def test_a_follower_goes_on_while_it_cannot_store_the_doubt(code):
    async def script(site, leader, new, absent):
        await trim(site, 11)
        for each in absent, new, leader:
            await kill(site, each, is_clean=True)
        await lead(site, leader)
        new.replace_disks(*new.platters)
        with mock.patch.object(UnconfirmedStart, "write", side_effect=StorageError("", "", OSError(code, ""))):
            assert await disputed(site, new) == [(11, 40)]
        await write(site, b"v")
        assert all(each.log.unconfirmed_start.is_stored for each in site.replicas(*PLACE))

    run(script, brokers=3)


@in_two_clusters()
async def test_a_mirror_keeps_the_records_before_its_sources_inherited_start(source, target):
    await linked(source, target, *[b"v"] * 5)
    [node] = source.cluster.nodes
    await node.kill()
    disk_of(node).write_file("log-start-offset-checkpoint", b"0\n1\nt 0 3\n")
    await lead(source, node)
    await until(lambda: disputes(target), PATIENCE, "the mirror does not object")
    assert list(await values(target)) == list(range(5))
    await trim_again(source, 3)
    await until(lambda: target.leader(*PLACE).log.log_start_offset == 3, PATIENCE, "the mirror does not follow")
    assert not disputes(target)


@pytest.mark.parametrize("lag", [0, 5])
@pytest.mark.parametrize("setting", [{"retention.ms": "1000"}, {"retention.bytes": "100"}], ids=["ms", "bytes"])
def test_a_follower_that_missed_retention_needs_nobody(setting, lag):
    async def script(site, leader, stale):
        await kill(site, stale)
        await write(site, *[b"v"] * lag)
        roll(site)
        await write(site, b"v", b"v", at=START_MS + 3_000_000)
        await configure(site, setting)
        await until(lambda: site.leader(*PLACE).log.log_start_offset, PATIENCE, "nothing expires")
        await kill(site, leader, is_clean=True)
        with (
            mock.patch("barnabas.broker.partitions.partition.Partition.retained_from", return_value=0),
            mock.patch("barnabas.broker.partitions.unconfirmed_starts.log") as log,
        ):
            await lead(site, leader)
            stale.start()
            assert await starts(site) == {40 + lag}
        assert not log.error.called

    run(script)


@pytest.mark.parametrize("is_upgraded", [True, False])
def test_a_follower_that_ends_before_the_start_keeps_its_log(is_upgraded):
    async def script(site, leader, short):
        await short.kill()
        await write(site, *[b"v"] * 20)
        await trim(site, 11)
        await kill(site, leader, 51)
        await lead(site, leader)
        short.release = leader.release if is_upgraded else short.release
        with mock.patch("barnabas.broker.fetch.delayed_fetch.DisputedStart", wraps=DisputedStart) as refusal:
            short.start()
            await until(lambda: refusal.call_count > 2, PATIENCE, "the follower is not refused")
        assert await disputed(site) == [(0, 40)]
        await trim_again(site, 51)
        assert (await starts(site), disputes(site)) == ({51}, {})

    run(script)


@pytest.mark.parametrize("is_clean", [True, False])
def test_a_move_between_disks_drops_neither_the_doubt_nor_hidden_records(is_clean):
    async def script(site, node):
        await trim(site, 11)
        await kill(site, node, is_clean=is_clean)
        await lead(site, node)
        [target] = set(node.settings.list("log.dirs")) - {site.leader(*PLACE).log.disk.directory}
        if not is_clean:
            with pytest.raises(BrokerError, match="KAFKA_STORAGE_ERROR"):
                await site.admin(lambda admin: admin.move_replicas(node.id, {PLACE: target}))
            await trim_again(site, 11)
        await site.admin(lambda admin: admin.move_replicas(node.id, {PLACE: target}))
        await until(lambda: site.leader(*PLACE).log.disk.directory == target, PATIENCE, "nothing moves")
        await node.stop()
        await lead(site, node)
        assert bool(site.leader(*PLACE).log.unconfirmed_start) == is_clean

    run(script, brokers=1, directories=2)


async def obstacle(site):
    async with site.client() as client:
        try:
            return await check_before_upgrade(Admin(client), lambda: START_MS / 1000)
        except OperationError as error:
            return str(error)


@pytest.mark.parametrize("limit", [-1, 1_000_000])
def test_different_starts_keep_an_upgrade_from_ending(limit):
    async def script(site, whole, damaged):
        await apply(site, damaged, 51)
        await renew(site, damaged)
        for follower in whole, damaged:
            await renew(site, follower)
            assert f"t-0: only broker {whole.id} has offset 11" in await obstacle(site)
            disks = await site.admin(lambda admin: admin.describe_log_dirs([whole.id]))
            [reason] = disks[whole.id].disputed_starts
            assert f"broker {whole.id} starts at 11, and broker {damaged.id} at 40" in reason
        await repair(site, damaged)
        assert (await obstacle(site), disputes(site)) == ([], {})

    run(script, retention_bytes=limit)


@pytest.mark.parametrize(("tiered", "reason"), [("true", "the bucket starts at 0"), ("false", "before its start")])
def test_an_only_replicas_dispute_keeps_an_upgrade_from_ending(tiered, reason):
    async def script(site, node):
        if tiered == "true":
            await upload(site, b"v")
        await kill(site, node, 31 if tiered == "true" else 51)
        await lead(site, node)
        await write(site, b"v")
        assert reason in await obstacle(site)
        await trim_again(site, site.leader(*PLACE).log.log_start_offset)
        assert await obstacle(site) == []

    run(script, brokers=1, remote_storage_enable=tiered)


def test_a_moved_batch_keeps_an_upgrade_from_ending():
    async def script(site, leader, follower):
        await compact(site)
        await upgrade(site, (leader, follower), lambda: move_batch(follower))
        assert f"is at 42 of broker {follower.id}" in await obstacle(site)
        await kill(site, follower)
        [warning] = await obstacle(site)
        assert "is not in sync" in warning

    run(script, **COMPACTED)


@pytest.mark.mutant
def test_a_new_replica_that_trusts_its_start_loses_records():
    with (
        mock.patch("barnabas.broker.partitions.unconfirmed_starts.share_doubt"),
        mock.patch("barnabas.broker.replication.replica_fetcher_task.share_doubt"),
        pytest.raises(AssertionError, match=r"\(31, 40\)"),
    ):
        test_the_last_whole_replica_keeps_its_records(31, "new")
