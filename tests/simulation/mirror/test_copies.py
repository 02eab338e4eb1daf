"""A link between two small simulated clusters, in orders of events that a script sets."""

import random
from unittest import mock

import pytest
import trio

from barnabas.broker.mirroring.following.topics import TopicCopier
from barnabas.client.config_kinds import TOPIC
from barnabas.client.errors import BrokerError
from barnabas.client.producer import Producer
from barnabas.metadata.mirror_records import MirrorState, StopReason
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.mirror_actions import TopicAction
from barnabas.storage.producers.seal import SEAL_PRODUCER_ID
from tests.simulation.mirror.sites import TIMEOUT, play, until_copied
from tests.simulation.scripted.script import until
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.bucket import URL
from tests.simulation.world.cluster import CACHING, START_MS
from tests.simulation.world.disk import Loss

PLACE = ("t", 0)
_CLEANING = {"log.cleaner.backoff.ms": 500, "log.retention.check.interval.ms": 500}
_COMPACTED = {"cleanup_policy": "compact", "segment_ms": 1, "min_cleanable_dirty_ratio": 0}


class _Unlucky(random.Random):
    """Makes a power cut take all that was not synced."""

    def random(self):
        return 0.0

    def randint(self, a, b):
        return a


async def write(site, *values, key=None, at=START_MS, **settings):
    """Returns their offsets. Each value is a batch."""
    async with site.client() as client, Producer(client, **settings) as producer:
        return [(await producer.send("t", value, key=key, timestamp=at)).offset for value in values]


async def values(site):
    return {offset: value for offset, (_, value) in (await site.records(*PLACE)).items()}


async def linked(source, target, *first, **configs):
    await source.create("t", **configs)
    await write(source, *first, key=b"k")
    await target.link_to(source)
    await until_copied(source, target, ["t"])


async def stop_of(target):
    await until(lambda: target.mirror(*PLACE).stop_reason, TIMEOUT, "the partition has not stopped")
    stop = target.mirror(*PLACE)
    return StopReason(stop.stop_reason), stop.stop_offset


async def trim(site, offset):
    await site.admin(lambda admin: admin.delete_records({PLACE: offset}))


async def restart(site, *, loses_power=False):
    [node] = site.cluster.nodes
    await node.kill()
    if loses_power:
        node.lose_unsynced(_Unlucky(), Loss.LATEST)
    node.start()
    await until(lambda: site.cluster.is_ready() and site.leader(*PLACE), TIMEOUT, "the node is not back")


def in_two_clusters(**options):
    """Makes a test of a script."""

    def decorate(script):
        def test():
            play(1, script, **options)

        return test

    return decorate


@in_two_clusters()
async def test_batches_keep_their_bytes_from_a_start_within_a_batch_and_beyond_our_limits(source, target):
    await source.create("t")
    async with source.client() as client, Producer(client, compression="zstd", linger=1) as producer:
        for number in range(5):
            await producer.send_soon("t", b"%d" % number, timestamp=number)
    await write(source, random.Random(0).randbytes(900_000))
    await source.admin(lambda admin: admin.alter_configs(TOPIC, {"t": {"max.message.bytes": "100"}}))
    await trim(source, 3)
    await target.link_to(source)
    await until_copied(source, target, ["t"])

    one, other = [
        [(each.base_offset, bytes(each.view[16:])) for each, _ in await site.read(*PLACE)] for site in (source, target)
    ]
    assert one == other
    assert list(await values(target)) == [3, 4, 5]


@in_two_clusters()
async def test_a_mirror_refuses_writes_until_it_is_promoted(source, target):
    await linked(source, target, b"a")
    for refused in (lambda: write(target, b"x"), lambda: trim(target, 1)):
        with pytest.raises(BrokerError, match="POLICY_VIOLATION"):
            await refused()
    async with target.client() as client, Producer(client, transactional_id="own") as producer:
        await producer.begin_transaction()
        with pytest.raises(BrokerError, match="t is a read-only mirror") as refusal:
            await producer.send("t", b"x", timestamp=START_MS)
        assert refusal.value.code == ErrorCode.POLICY_VIOLATION
        await producer.abort_transaction()
        async with producer.transaction():
            pass  # this begins only when the abort's marker was answered
    assert target.leader(*PLACE).log.log_end_offset == 1

    await target.make_writable(TopicAction.PROMOTE, ["t"])
    assert await write(target, b"b") == [2]
    assert await values(target) == {0: b"a", 2: b"b"}


@in_two_clusters(settings=_CLEANING)
async def test_only_the_source_trims_a_mirror(source, target):
    async def go_through(days):
        for day in days:  # after one long jump, retention would wait
            target.cluster.nodes[0].set_clock(day * 86_400_000)
            await trio.sleep(1.5)

    await source.create("t")
    await write(source, b"a", b"b", b"c")
    await target.link_to(source)
    await until_copied(source, target, ["t"])
    await trim(source, 1)
    await until_copied(source, target, ["t"])
    await target.alter_link(paused=1)
    await go_through(range(2, 10, 2))
    await trio.sleep(3)
    assert await values(target) == {1: b"b", 2: b"c"}

    await target.make_writable(TopicAction.FAIL_OVER, ["t"])
    await go_through(range(10, 18, 2))
    await until(lambda: target.leader(*PLACE).log.log_start_offset == 4, TIMEOUT, "retention has not begun")


@in_two_clusters()
async def test_a_copy_that_is_outrun_stops_and_keeps_its_records(source, target):
    await linked(source, target, b"a")
    await target.alter_link(paused=1)
    await write(source, b"b", b"c", b"d")
    await trim(source, 3)
    await target.alter_link(paused=0)
    assert await stop_of(target) == (StopReason.OUTRUN, 3)
    assert await values(target) == {0: b"a"}

    await target.recover(*PLACE)
    await until_copied(source, target, ["t"])
    assert await values(target) == {3: b"d"}


@in_two_clusters(settings=CACHING)
async def test_records_that_the_source_loses_stop_the_copy_also_after_its_own_restart(source, target):
    await linked(source, target, b"a")
    await source.cluster.nodes[0].stop()
    await restart(source)
    await write(source, b"lost")
    await until_copied(source, target, ["t"])
    await target.alter_link(paused=1)
    await restart(source, loses_power=True)
    assert await write(source, b"b", b"c") == [1, 2]
    await restart(target)
    await target.alter_link(paused=0)
    assert await stop_of(target) == (StopReason.DIVERGED, 1)
    assert await values(target) == {0: b"a", 1: b"lost"}

    await target.recover(*PLACE)
    await until_copied(source, target, ["t"])
    assert await values(target) == {0: b"a", 1: b"b", 2: b"c"}


@in_two_clusters()
async def test_a_topic_that_is_made_again_stops_the_copy(source, target):
    await linked(source, target, b"a")
    await source.admin(lambda admin: admin.delete_topics(["t"]))
    await until(lambda: "no topic t" in target.progress(*PLACE).problem, TIMEOUT, "no problem is shown")
    await source.create("t")
    await write(source, b"other", b"others")
    assert await stop_of(target) == (StopReason.TOPIC_REPLACED, 0)
    await target.make_writable(TopicAction.FAIL_OVER, ["t"])
    assert await values(target) == {0: b"a"}


async def miss_a_tombstone(source, target):
    await target.alter_link(paused=1)
    await write(source, None, key=b"k", at=START_MS + 10)
    for number in range(1, 6):
        await write(source, b"x", key=b"other", at=START_MS + 100 * number)
        await trio.sleep(1)
    assert b"k" not in dict((await source.records(*PLACE)).values())


@in_two_clusters(settings=_CLEANING)
async def test_a_copy_that_may_have_missed_a_tombstone_stops(source, target):
    await linked(source, target, b"a", delete_retention_ms=1000, **_COMPACTED)
    await miss_a_tombstone(source, target)
    await restart(target)
    await target.alter_link(paused=0)
    assert await stop_of(target) == (StopReason.OUTRUN, 0)

    await target.recover(*PLACE)
    await until_copied(source, target, ["t"])
    assert dict((await target.records(*PLACE)).values()) == {b"other": b"x"}


@pytest.mark.parametrize(("retention", "restarts"), [(1_000_000, False), (2**63 - 1, True)])
def test_a_longer_retention_hides_no_missed_tombstone(retention, restarts):
    async def script(source, target):
        await linked(source, target, b"a", delete_retention_ms=1000, **_COMPACTED)
        await miss_a_tombstone(source, target)
        for site in source, target:
            await site.admin(lambda admin: admin.alter_configs(TOPIC, {"t": {"delete.retention.ms": str(retention)}}))
        if restarts:
            await restart(target)
        await target.alter_link(paused=0)
        assert await stop_of(target) == (StopReason.OUTRUN, 0)
        await target.recover(*PLACE)
        await until_copied(source, target, ["t"])

    in_two_clusters(settings=_CLEANING)(script)()


@pytest.mark.parametrize("policy", ["compact", "delete"])
def test_settings_that_have_not_followed_yet_hide_no_missed_tombstone(policy):
    async def script(source, target):
        await linked(source, target, b"a", **_COMPACTED | {"cleanup_policy": policy})
        with mock.patch.object(TopicCopier, "copy_topics"):
            changes = {"delete.retention.ms": "1000", "cleanup.policy": "compact"}
            await source.admin(lambda admin: admin.alter_configs(TOPIC, {"t": changes}))
            await miss_a_tombstone(source, target)
            await target.alter_link(paused=0)
            assert await stop_of(target) == (StopReason.OUTRUN, 0)
            await target.recover(*PLACE)
            await until_copied(source, target, ["t"])
        assert dict((await target.records(*PLACE)).values()) == {b"other": b"x"}

    play(1, script, settings=_CLEANING)


@in_two_clusters(settings=_CLEANING)
async def test_the_seal_outlasts_compaction_and_a_restart(source, target):
    await linked(source, target, b"a", delete_retention_ms=0, **_COMPACTED)
    await target.make_writable(TopicAction.PROMOTE, ["t"])
    for number in range(1, 5):
        assert await write(target, b"x", key=b"other", at=START_MS + 100_000 * number) == [1 + number]
        await trio.sleep(1)
    await restart(target)
    assert 2 not in await values(target)
    seals = [each.records_count for each, _ in await target.read(*PLACE) if each.producer_id == SEAL_PRODUCER_ID]
    assert seals == [1], "the seal is gone"


@in_two_clusters(settings=CACHING)
async def test_a_seal_that_a_power_cut_takes_is_written_again(source, target):
    await linked(source, target, b"a")
    await target.cluster.nodes[0].stop()
    await restart(target)
    await target.make_writable(TopicAction.PROMOTE, ["t"])
    await restart(target, loses_power=True)
    assert [each.producer_id for each in target.leader(*PLACE).log.producers] == [SEAL_PRODUCER_ID]


@in_two_clusters()
async def test_a_promotion_waits_for_an_open_transaction_and_a_failover_aborts_it(source, target):
    await linked(source, target, b"a")
    async with source.client() as client, Producer(client, transactional_id="open") as producer:
        await producer.begin_transaction()
        await producer.send("t", b"open", timestamp=START_MS)
        await write(source, b"b")
        await target.order(TopicAction.PROMOTE, {"t": {}})
        await trio.sleep(5)
        assert (target.state("t"), target.progress(*PLACE).open_transactions) == (MirrorState.PROMOTING, 1)
        await target.make_writable(TopicAction.FAIL_OVER, ["t"])
        await producer.commit_transaction()
    assert await values(target) == {0: b"a", 2: b"b"}
    assert target.mirror(*PLACE).end_offset == 3


@in_two_clusters()
async def test_a_throttle_sets_the_rate_and_the_lag_shows_the_backlog(source, target):
    await source.create("t")
    await write(source, *[bytes(10_000)] * 50)
    await target.link_to(source, throttle=50_000)
    await until(lambda: target.leader(*PLACE) and target.leader(*PLACE).high_watermark, TIMEOUT, "nothing is copied")
    await trio.sleep(5)  # simulated, like all times here
    progress = target.progress(*PLACE)
    assert 23 <= progress.copied_offset <= 28
    assert (progress.source_end_offset, progress.lag_records) == (50, 50 - progress.copied_offset)
    assert progress.lag_seconds >= 5

    await target.alter_link(throttle=0)
    await trio.sleep(2)
    assert (target.progress(*PLACE).lag_records, target.progress(*PLACE).lag_seconds) == (0, 0)
    await source.cluster.nodes[0].kill()
    await trio.sleep(20)
    assert 20 <= target.progress(*PLACE).lag_seconds <= 22
    assert "broker-1:9092" in target.progress(*PLACE).problem


@in_two_clusters()
async def test_a_full_disk_shows_as_a_problem(source, target):
    await linked(source, target, b"a")
    with mock.patch.object(replicas_of(target.cluster.nodes[0]).disk_space, "may_write", return_value=False):
        await write(source, b"b")
        await until(lambda: "is full" in target.progress(*PLACE).problem, TIMEOUT, "no problem is shown")
    await until_copied(source, target, ["t"])


async def lose_the_promoted_copy(source, target, *, is_tiered=False):
    await linked(source, target, b"a", b"b", b"c")
    if is_tiered:
        await target.admin(lambda admin: admin.alter_configs(TOPIC, {"t": {"remote.storage.enable": "true"}}))
    await target.make_writable(TopicAction.PROMOTE, ["t"])
    await restart(target, loses_power=True)
    assert await values(target) == {}


async def turn_round(source, target):
    await source.link_to(target)
    await source.order(TopicAction.ADOPT, {"t": {0: target.mirror(*PLACE).end_offset}})


@pytest.mark.parametrize("is_tiered", [False, True])
def test_a_seal_that_is_written_again_aborts_no_transaction_of_this_cluster(is_tiered):
    async def script(source, target):
        await lose_the_promoted_copy(source, target, is_tiered=is_tiered)
        await check_a_commit_across_a_restart(target)

    play(1, script, settings={**CACHING, "barnabas.remote.storage.url": URL})


async def check_a_commit_across_a_restart(target):
    async with target.client() as client, Producer(client, transactional_id="own") as producer, producer.transaction():
        await producer.send("t", b"own", timestamp=START_MS)
        await restart(target)
    await until(lambda: target.leader(*PLACE).log.producers.unstable.first is None, TIMEOUT, "it is still open")
    assert list((await values(target)).values()) == [b"own"]


@in_two_clusters(settings=CACHING)
async def test_a_reversed_link_stops_if_the_other_side_has_lost_copied_records(source, target):
    await lose_the_promoted_copy(source, target)
    await write(target, b"w", b"x", b"y", b"z")
    await turn_round(source, target)
    assert await stop_of(source) == (StopReason.DIVERGED, 0)
    await source.recover(*PLACE)
    await until_copied(target, source, ["t"])
    assert await values(source) == await values(target)


@pytest.mark.parametrize("is_late", [False, True])
def test_a_reversed_link_misses_no_tombstone(is_late):
    async def script(source, target):
        await linked(source, target, b"a", delete_retention_ms=1_000_000, **_COMPACTED)
        await target.make_writable(TopicAction.PROMOTE, ["t"])
        await write(target, None, key=b"k", at=START_MS + 100_000)
        for number in range(2, 7):
            await write(target, b"x", key=b"other", at=START_MS + 100_000 * number)
            await trio.sleep(1)
            for site in (source, target) if is_late else ():
                site.cluster.nodes[0].set_clock(1_000_000 * number)
        await turn_round(source, target)
        if is_late:
            assert b"k" not in dict((await target.records(*PLACE)).values())
            assert await stop_of(source) == (StopReason.OUTRUN, 0)
            await source.recover(*PLACE)
        await until_copied(target, source, ["t"])
        assert dict((await source.records(*PLACE)).values()).get(b"k") is None

    play(1, script, settings=_CLEANING)


@in_two_clusters(settings=_CLEANING)
async def test_a_default_that_a_reversed_link_sets_on_the_topic_is_no_longer_retention(old, new):
    await linked(old, new, b"a", **_COMPACTED)
    await new.make_writable(TopicAction.PROMOTE, ["t"])
    for number in range(1, 6):
        await write(new, b"x", key=b"other", at=START_MS + 100_000 * number)
        await trio.sleep(1)
    with mock.patch("barnabas.broker.mirroring.copying.partition_copy.PartitionCopy.is_ready", return_value=False):
        await turn_round(old, new)
        await until(lambda: "delete.retention.ms" in old.image.configs.of_topic("t"), TIMEOUT, "nothing follows")
    await until_copied(new, old, ["t"])


@in_two_clusters()
async def test_only_the_source_makes_a_mirror_compacted(source, target):
    def compact(admin):
        return admin.alter_configs(TOPIC, {"t": {"cleanup.policy": "compact"}})

    await linked(source, target, b"a")
    with pytest.raises(BrokerError, match="from its source"):
        await target.admin(compact)
    await source.admin(compact)
    await until(lambda: target.leader(*PLACE).log.config.compact, TIMEOUT, "the setting has not followed")


@in_two_clusters()
async def test_a_copy_without_records_stops_too_if_it_is_outrun(source, target):
    await linked(source, target)
    await target.alter_link(paused=1)
    await write(source, b"a", b"b")
    await trim(source, 1)
    await restart(target)
    await target.alter_link(paused=0)
    assert await stop_of(target) == (StopReason.OUTRUN, 1)
    await target.recover(*PLACE)
    await until_copied(source, target, ["t"])
    assert await values(target) == {1: b"b"}
