"""A link meets a tiered topic whose end has moved."""

from contextlib import nullcontext
from unittest import mock

import pytest

from barnabas.broker.mirroring.copying import batches
from barnabas.broker.tiering.continuing import Continuation
from barnabas.client.admin import TOPIC, Admin
from barnabas.client.cluster import LAST_VERSION_WITH_NAMES
from barnabas.client.producer import Producer
from barnabas.metadata.mirror_records import StopReason
from barnabas.operations.tier import restore
from barnabas.operations.tier.planning import plan_restore
from barnabas.operations.tier.verify import verify_bucket
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.mirror_actions import TopicAction
from barnabas.protocol.records.aborted_transactions import without_aborted
from barnabas.protocol.records.batch import iter_batches
from barnabas.storage.bucket.errors import Unavailable
from tests.simulation.mirror.sites import TIMEOUT, play, until_copied
from tests.simulation.mirror.test_copies import PLACE, linked, restart, stop_of, values, write
from tests.simulation.scripted.script import until
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.bucket import URL
from tests.simulation.world.cluster import START_MS

SETTINGS = {"barnabas.remote.storage.url": URL, "remote.log.manager.task.interval.ms": 500}
TIERED = {"remote_storage_enable": "true", "local_retention_bytes": 1}


def roll(site, name="t"):
    for replica in site.replicas(name, 0):
        replica.log.roll(START_MS)


async def offloaded(site, name="t"):
    def has_one_segment():
        return all(len(each.log.segments) == 1 for each in site.replicas(name, 0))

    await until(has_one_segment, TIMEOUT, "closed segments stay on the disk")


async def offload_all(site):
    await site.admin(lambda admin: admin.alter_configs(TOPIC, {"t": {"local.retention.bytes": "0"}}))
    await until(lambda: not any(each.log.size for each in site.replicas(*PLACE)), TIMEOUT, "records stay on the disk")


async def verify(site):
    results = await verify_bucket(site.cluster.store.at("client-0"), (), deep=True)
    assert results
    assert [bad for each in results for bad in each.bad_objects] == []


@pytest.mark.parametrize("brokers", [1, 3])
def test_a_cut_in_the_bucket_keeps_all_before_it_without_the_other_site(brokers):
    async def script(old, new):
        await linked(old, new, b"a", b"b", **TIERED)
        await new.make_writable(TopicAction.FAIL_OVER, ["t"])
        await write(old, b"stray")
        await offload_all(old)
        await old.link_to(new)
        for node in new.cluster.nodes:
            await node.kill()
        await old.order(TopicAction.ADOPT, {"t": {0: 2}})
        await old.make_writable(TopicAction.FAIL_OVER, ["t"])
        await write(old, b"c")
        await offload_all(old)
        assert await values(old) == {0: b"a", 1: b"b", 3: b"c"}
        await verify(old)

    play(1, script, brokers=brokers, settings=SETTINGS)


@pytest.mark.costly
@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("is_cut_remote", [False, True])
def test_a_transaction_across_a_cut_ends_as_at_the_new_site(brokers, is_cut_remote):
    async def script(old, new):
        await linked(old, new, b"a", **TIERED)
        async with old.client() as client, Producer(client, transactional_id="p") as producer, producer.transaction():
            await producer.send("t", b"first", timestamp=START_MS)
            roll(old)
            await producer.send("t", b"second", timestamp=START_MS)
            await write(old, b"b")
            await until(lambda: new.leader(*PLACE).high_watermark == 4, TIMEOUT, "the copy is behind")
            await new.make_writable(TopicAction.FAIL_OVER, ["t"])
        await offloaded(old)
        if is_cut_remote:
            await offload_all(old)
        await old.link_to(new)
        await old.order(TopicAction.ADOPT, {"t": {0: 4}})
        await until_copied(new, old, ["t"])
        await offload_all(old)
        assert await values(old) == await values(new) == {0: b"a", 3: b"b"}
        await verify(old)

    play(1, script, brokers=brokers, settings=SETTINGS)


async def first_at(site, node, offset):
    """What this broker gives a read_committed consumer: a value, "aborted" or an error."""
    part = FetchRequest.FetchPartition(fetch_offset=offset, partition_max_bytes=1 << 20)
    topics = [FetchRequest.FetchTopic(topic="t", partitions=[part])]
    request = FetchRequest(isolation_level=1, min_bytes=1, max_wait_ms=3000, topics=topics)
    async with site.client() as client:
        connection = await client.to((await client.refresh()).nodes[node.id])
        response = await client.request(connection, request, FetchResponse, LAST_VERSION_WITH_NAMES)
    [data] = response.responses[0].partitions
    for batch, is_aborted in without_aborted(iter_batches(data.records or b""), data.aborted_transactions):
        return "aborted" if is_aborted else bytes(next(batch.records()).value)
    return ErrorCode(data.error_code)


@pytest.mark.parametrize("is_tiered", [False, True])
def test_a_follower_does_not_show_the_old_outcome_of_a_transaction_across_a_cut(is_tiered):
    async def script(old, new):
        await linked(old, new, b"a", **TIERED if is_tiered else {})
        async with old.client() as client, Producer(client, transactional_id="p") as producer, producer.transaction():
            await producer.send("t", b"first", timestamp=START_MS)
            roll(old)
            await write(old, b"b")
            await until(lambda: new.leader(*PLACE).high_watermark == 3, TIMEOUT, "the copy is behind")
            await new.make_writable(TopicAction.FAIL_OVER, ["t"])
        if is_tiered:
            await offloaded(old)
        node = old.cluster.brokers[old.topic("t").partitions[0].replicas[1] - 1]
        assert await first_at(old, node, 1) == b"first"
        await old.link_to(new)
        manager = replicas_of(node)
        replica = manager.by_name["t"][0]
        with mock.patch.object(manager.fetchers, "follow"):
            await old.order(TopicAction.ADOPT, {"t": {0: 3}})
            await until(lambda: replica.mirror, TIMEOUT, "the follower has not heard of the cut")
            seen = [await first_at(old, node, 1)]
        manager.fetchers.follow(replica)
        await until_copied(new, old, ["t"])
        seen.append(await first_at(old, node, 1))
        refused = ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert seen == [refused, refused if is_tiered else "aborted"]
        if is_tiered:
            await offload_all(old)
        await old.cluster.brokers[old.leader(*PLACE).broker_id - 1].stop()
        await until(lambda: replica.leader, TIMEOUT, "the follower does not lead")
        assert await values(old) == {0: b"a", 2: b"b"}

    play(1, script, brokers=3, settings=SETTINGS)


def test_a_copy_keeps_on_its_disks_what_its_source_has_only_in_the_bucket():
    async def script(source, target):
        await source.create("t", local_retention_ms=1, **TIERED)
        await write(source, b"a", b"b")
        await offload_all(source)
        await target.link_to(source)
        await until_copied(source, target, ["t"])
        await target.make_writable(TopicAction.PROMOTE, ["t"])
        roll(target)
        assert not target.leader(*PLACE).log.config.remote_storage_enable
        assert target.leader(*PLACE).retained_from(START_MS + 3_600_000) == 0
        assert await values(target) == {0: b"a", 1: b"b"}

    play(1, script, settings=SETTINGS)


def one_failed_download():
    download, failures = Continuation._download, [Unavailable(URL, "a segment", "the store is down")]

    async def fail_once(*arguments):
        if failures:
            raise failures.pop()
        await download(*arguments)

    return mock.patch.object(Continuation, "_download", fail_once)


@pytest.mark.costly
@pytest.mark.parametrize(
    ("has_marker", "trouble"), [(False, nullcontext), (True, nullcontext), (True, one_failed_download)]
)
def test_a_transaction_across_a_cut_ends_as_at_the_new_site_under_the_next_leader(has_marker, trouble):
    async def script(old, new):
        await linked(old, new, b"a", **TIERED)
        async with old.client() as client, Producer(client, transactional_id="p") as producer, producer.transaction():
            await producer.send("t", b"first", timestamp=START_MS)
            roll(old)
            await write(old, b"b")
            await until(lambda: new.leader(*PLACE).high_watermark == 3, TIMEOUT, "the copy is behind")
            await new.make_writable(TopicAction.FAIL_OVER, ["t"])
        await offloaded(old)
        await old.link_to(new)
        await old.alter_link(paused=int(not has_marker))
        await old.order(TopicAction.ADOPT, {"t": {0: 3}})
        end = 5 if has_marker else 3
        await until(lambda: old.is_settled(*PLACE) and old.leader(*PLACE).high_watermark == end, TIMEOUT, "no cut")
        node = old.cluster.brokers[old.leader(*PLACE).broker_id - 1]
        with trouble():
            await node.stop()
            node.start()
            await old.alter_link(paused=0)
            await until_copied(new, old, ["t"])
        assert await values(old) == {0: b"a", 2: b"b"}
        await offload_all(old)
        assert await values(old) == {0: b"a", 2: b"b"}
        await verify(old)

    play(1, script, brokers=3, settings=SETTINGS)


async def _left_open(bucket, folder, log):
    return log, {}


@pytest.mark.parametrize(
    ("commits", "has_markers", "sees_leap"),
    [(True, True, True), (False, True, True), (False, False, True), (False, False, False), (True, False, False)],
)
def test_the_copy_of_a_restored_topic_shows_the_same_records_or_stops(commits, has_markers, sees_leap):
    async def script(source, target):
        await source.create("lost", **TIERED)
        async with source.client() as client, Producer(client, transactional_id="p") as producer:
            await producer.begin_transaction()
            await producer.send("lost", b"cut", timestamp=START_MS)
            roll(source, "lost")
            await (producer.commit_transaction() if commits else producer.abort_transaction())
            await offloaded(source, "lost")
            bucket = source.cluster.store.at("client-0")
            plans = await plan_restore(Admin(client), bucket, {"lost": "t"}, now_ms=START_MS)
            with nullcontext() if has_markers else mock.patch.object(restore, "closed", _left_open):
                await restore.execute_restore(Admin(client), bucket, plans)
            await producer.begin_transaction()
            await producer.send("t", b"new", timestamp=START_MS)
            await (producer.abort_transaction() if commits and not has_markers else producer.commit_transaction())
        await verify(source)
        await target.link_to(source)
        await until(lambda: target.topic("t"), TIMEOUT, "there is no copy")
        if has_markers:
            await until_copied(source, target, ["t"])
            assert await values(target) == await values(source) == ({0: b"cut", 2: b"new"} if commits else {2: b"new"})
        else:
            assert await stop_of(target) == (StopReason.UNREADABLE, 1)
            assert await values(target) == {}

    with nullcontext() if sees_leap else mock.patch.object(batches, "check_restored"):
        play(1, script, settings=SETTINGS)


@pytest.mark.parametrize("commits", [False, True])
def test_a_transaction_may_outlast_the_leader_of_its_source(commits):
    async def script(source, target):
        await linked(source, target, b"a", **TIERED)
        async with source.client() as client, Producer(client, transactional_id="p") as producer:
            await producer.begin_transaction()
            await producer.send("t", b"b", timestamp=START_MS)
            await target.alter_link(paused=1)
            await restart(source)
            await (producer.commit_transaction() if commits else producer.abort_transaction())
        await offload_all(source)
        await target.alter_link(paused=0)
        await until_copied(source, target, ["t"])
        assert await values(target) == ({0: b"a", 1: b"b"} if commits else {0: b"a"})

    play(1, script, settings=SETTINGS)


def test_a_reversed_link_compares_a_last_batch_that_is_only_in_the_bucket():
    async def script(old, new):
        await linked(old, new, b"a", **TIERED)
        await new.make_writable(TopicAction.FAIL_OVER, ["t"])
        await write(new, b"b")
        await write(old, b"stray", b"stray")
        await offload_all(old)
        old.cluster.store.moods[""] = "down"
        await old.link_to(new)
        await old.order(TopicAction.ADOPT, {"t": {0: 3}})
        await until(lambda: "bucket" in getattr(old.progress(*PLACE), "problem", ""), TIMEOUT, "it does not wait")
        old.cluster.store.moods.clear()
        assert await stop_of(old) == (StopReason.DIVERGED, 0)

    play(1, script, settings=SETTINGS)
