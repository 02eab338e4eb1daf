"""What nothing can prevent is said: by the command that causes it, in a log, or by the doctor."""

from contextlib import nullcontext
from unittest import mock

import pytest
import trio

from barnabas.broker.mirroring.copying.partition_copy import PartitionCopy
from barnabas.broker.partitions.partition import Partition
from barnabas.broker.partitions.used_buckets import UsedBuckets
from barnabas.client.admin import TOPIC, Admin
from barnabas.controller import events
from barnabas.controller.mirroring import updates
from barnabas.metadata.mirror_records import MirrorTopicRecord
from barnabas.operations import snapshot
from barnabas.operations.api import tier_status
from barnabas.operations.doctor import tiers
from barnabas.operations.doctor.finding import Examination
from barnabas.operations.errors import OperationError
from barnabas.operations.mirror import ending
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from tests.simulation.mirror.sites import LAST_VERSION_WITH_NAMES, LINK, TIMEOUT, Site, until_copied
from tests.simulation.mirror.test_copies import (
    _CLEANING,
    _COMPACTED,
    in_two_clusters,
    linked,
    miss_a_tombstone,
    restart,
    trim,
    values,
    write,
)
from tests.simulation.mirror.test_readers import _QUEUES, place_groups, positions
from tests.simulation.mirror.test_short_logs import ALL, restart_without, upload
from tests.simulation.mirror.test_tiered_sites import SETTINGS
from tests.simulation.scripted.script import play, until

_ONE_PARTITION = {"offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1}


async def findings(site):
    async with site.client() as client:
        admin = Admin(client)
        seen = Examination(await snapshot.take(admin), topic_configs={"t": {}}, tiers=await tier_status(admin))
    return " ".join(map(str, tiers.check(seen)))


async def started(cluster, **settings):
    cluster.start()
    await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
    site = Site(cluster)
    await site.create("t", unclean_leader_election_enable="true", **settings)
    return site


def test_a_lost_log_and_a_bucket_without_its_unreported_uploads_are_named_and_move_groups_back():
    async def script(cluster):
        site, [node] = await started(cluster, remote_storage_enable="true"), cluster.brokers
        await upload(site, b"a")
        outdated = dict(cluster.store.objects.contents)
        with mock.patch.object(UsedBuckets, "report"):
            await upload(site, b"b", b"c")
            await place_groups(site, 3)
            assert not await findings(site)
            await node.kill()
        for platter in node.platters.values():
            platter.root.names.pop("t-0", None)
        cluster.store.objects.contents = outdated
        with mock.patch.object(events, "log") as log:
            node.start()
            assert await write(site, b"d") == [1]
        assert mock.call(mock.ANY, topic="t", partitions=[0], advice=mock.ANY) in log.warning.call_args_list
        assert "t-0 went on at offset 1" in await findings(site)
        assert await positions(site) == (1, 1)

    play(1, script, controllers=1, brokers=1, settings=SETTINGS | _QUEUES | _ONE_PARTITION)


@in_two_clusters(settings=SETTINGS)
async def test_the_doctor_names_records_that_have_returned_until_they_are_trimmed(site, other):
    await site.create("t", remote_storage_enable="true")
    await upload(site, *ALL.values())
    await restart_without(site, lambda name: name.startswith("0" * 20))
    assert await values(site) == ALL
    assert "t-0 got the offsets before 1 back" in await findings(site)
    await trim(site, 1)
    assert not await findings(site)


def test_a_follower_serves_no_records_that_an_unclean_election_has_cut():
    async def script(cluster):
        site = await started(cluster, min_insync_replicas=1)
        first, stale = (cluster.brokers[each - 1] for each in site.topic("t").partitions[0].replicas)
        await write(site, b"kept")
        await stale.stop()
        await write(site, b"cut")
        await first.stop()
        stale.start()
        assert await write(site, b"new") == [1]
        part = FetchRequest.FetchPartition(partition=0, fetch_offset=1, partition_max_bytes=1000)
        request = FetchRequest(topics=[FetchRequest.FetchTopic(topic="t", partitions=[part])])
        with mock.patch.object(Partition, "truncating", side_effect=WireError(ErrorCode.UNKNOWN_SERVER_ERROR)):
            first.start()
            await until(cluster.is_ready, TIMEOUT, "the broker is not back")
            await trio.sleep(1)
            async with site.client() as client:
                connection = await client.to((await client.refresh()).nodes[first.id])
                answer = await client.request(connection, request, FetchResponse, LAST_VERSION_WITH_NAMES)
        assert answer.responses[0].partitions[0].error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER

    play(1, script, controllers=1, brokers=2, settings={})


@pytest.mark.parametrize("policy", ["compact", "delete"])
def test_a_promotion_finds_a_tombstone_that_a_passing_setting_has_removed(policy):
    @in_two_clusters(settings=_CLEANING)
    async def run(old, new):
        async def clean(how, ms):
            settings = {"cleanup.policy": how, "delete.retention.ms": str(ms)}
            await old.admin(lambda admin: admin.alter_configs(TOPIC, {"t": settings}))

        await linked(old, new, b"a", delete_retention_ms=10**9, **_COMPACTED | {"cleanup_policy": policy})
        said = []
        async with new.client() as client, old.client() as source:
            assert await ending.rehearse_promotion(client, LINK, source=source, report=said.append) == ["t"]
            assert ("comparing t" in str(said)) == (policy == "compact")
            await new.alter_link(paused=1)
            await clean("compact", 1000)
            await miss_a_tombstone(old, new)
            await clean(policy, 10**9)
            await new.alter_link(paused=0)
            await until_copied(old, new, ["t"])
            await restart(new)
            with pytest.raises(OperationError, match="t-0: only the copy has offset 0"):
                await ending.promote(client, LINK, source=source)
            with pytest.raises(OperationError, match="t could not be compared"):
                await ending.promote(client, LINK, source=client)
            assert "may lack" not in str(said)
            await ending.rehearse_promotion(client, LINK, report=said.append)
            assert "t may lack tombstones" in str(said)

    run()


@in_two_clusters(settings=_CLEANING)
async def test_a_promotion_compares_a_copy_that_an_earlier_release_has_begun(old, new):
    def unmarked(notes_gaps=False, **fields):
        return MirrorTopicRecord(**fields)

    with (
        mock.patch.object(updates, "MirrorTopicRecord", unmarked),
        mock.patch.object(PartitionCopy, "_reports_first_gap", return_value=False),
    ):
        await linked(old, new, b"a", delete_retention_ms=1000, **_COMPACTED | {"cleanup_policy": "delete"})
        await new.alter_link(paused=1)
        await old.admin(lambda admin: admin.alter_configs(TOPIC, {"t": {"cleanup.policy": "compact"}}))
        await miss_a_tombstone(old, new)
        await old.admin(lambda admin: admin.alter_configs(TOPIC, {"t": {"cleanup.policy": "delete"}}))
        await new.alter_link(paused=0)
        await until_copied(old, new, ["t"])
    async with new.client() as client, old.client() as source:
        with pytest.raises(OperationError, match="t-0: only the copy has offset 0"):
            await ending.promote(client, LINK, source=source)


@pytest.mark.parametrize("writes", [1, 1000])
def test_a_promotion_also_compares_what_arrives_during_its_comparison(writes):
    @in_two_clusters(settings=_CLEANING)
    async def run(old, new):
        verify, ends = ending.verify, []

        async def disturbed(*arguments):
            verdict = await verify(*arguments)
            ends.append(verdict.compared[0].end)
            if len(ends) <= writes:
                await write(old, b"late", key=b"%d" % len(ends))
            return verdict

        await linked(old, new, b"a", delete_retention_ms=10**9, **_COMPACTED)
        async with new.client() as client, old.client() as source:
            refusal = nullcontext() if writes == 1 else pytest.raises(ending.NotReady, match="during each comparison")
            with mock.patch.object(ending, "verify", disturbed), refusal:
                await ending.promote(client, LINK, source=source)
        assert ends[:2] == [1, 2]

    run()
