"""What nothing can prevent is said: by the command that causes it, in a log, or by the doctor."""

from unittest import mock

import pytest
import trio

from barnabas.broker.partitions.partition import Partition
from barnabas.broker.partitions.used_buckets import UsedBuckets
from barnabas.client.admin import TOPIC, Admin
from barnabas.controller import events
from barnabas.operations import snapshot
from barnabas.operations.api import tier_status
from barnabas.operations.doctor import tiers
from barnabas.operations.doctor.finding import Examination
from barnabas.operations.errors import OperationError
from barnabas.operations.mirror import ending
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from tests.simulation.mirror.sites import LAST_VERSION_WITH_NAMES, LINK, PATIENCE, Site, until_copied
from tests.simulation.mirror.test_copies import (
    _CLEANING,
    _COMPACTED,
    in_two_clusters,
    linked,
    miss_a_tombstone,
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
    await until(cluster.is_ready, PATIENCE, "the cluster is not ready")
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
        assert mock.call(mock.ANY, topic="t", partitions=[0], risk=mock.ANY) in log.warning.call_args_list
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
        with mock.patch.object(Partition, "truncate_to", return_value=2):
            first.start()
            await until(cluster.is_ready, PATIENCE, "the broker is not back")
            await trio.sleep(1)
            async with site.client() as client:
                connection = await client.to((await client.refresh()).nodes[first.id])
                answer = await client.request(connection, request, FetchResponse, LAST_VERSION_WITH_NAMES)
        assert answer.responses[0].partitions[0].error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER

    play(1, script, controllers=1, brokers=2, settings={})


@in_two_clusters(settings=_CLEANING)
async def test_a_promotion_finds_a_tombstone_that_a_passing_setting_has_removed(old, new):
    async def keep_for(ms):
        await old.admin(lambda admin: admin.alter_configs(TOPIC, {"t": {"delete.retention.ms": str(ms)}}))

    await linked(old, new, b"a", delete_retention_ms=10**9, **_COMPACTED)
    said = []
    async with new.client() as client, old.client() as source:
        assert await ending.rehearse_promotion(client, LINK, source=source, report=said.append) == ["t"]
        await new.alter_link(paused=1)
        await keep_for(1000)
        await miss_a_tombstone(old, new)
        await keep_for(10**9)
        await new.alter_link(paused=0)
        await until_copied(old, new, ["t"])
        with pytest.raises(OperationError, match="t-0: only the copy has offset 0"):
            await ending.promote(client, LINK, source=source)
        assert "may lack" not in str(said)
        await ending.rehearse_promotion(client, LINK, report=said.append)
        assert "t may lack tombstones" in str(said)
