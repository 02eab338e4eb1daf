"""Groups of every kind, when a log's end moves back and when a link ends."""

from unittest import mock

import pytest
import trio

from barnabas.broker.groups.cut_offsets import CutOffsets
from barnabas.broker.mirroring.following.left_behind import left_behind
from barnabas.client.admin import Admin
from barnabas.client.config_kinds import GROUP
from barnabas.client.consumer import Consumer
from barnabas.client.network import connection_core
from barnabas.client.producer import Producer
from barnabas.client.queues.share_consumer import ShareConsumer
from barnabas.operations import snapshot
from barnabas.operations.doctor import partitions
from barnabas.operations.doctor.finding import Examination
from barnabas.operations.mirror import cuts, ending
from barnabas.operations.mirror.links import Source
from barnabas.protocol.acls import Acl
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchResponse
from barnabas.protocol.mirror_actions import TopicAction
from tests.simulation.mirror.sites import LINK, TIMEOUT, until_copied
from tests.simulation.mirror.test_copies import PLACE, START_MS, in_two_clusters, linked, restart, stop_of, trim, write
from tests.simulation.scripted.script import until

_QUEUES = {
    "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1,
    "share.coordinator.state.topic.num.partitions": 1,
}
_UNSYNCED = {"write_caching": "true"}


async def place_groups(site, offset):
    await site.admin(lambda admin: admin.alter_group_offsets("readers", {PLACE: offset}))
    await site.admin(lambda admin: admin.alter_share_group_offsets("workers", {PLACE: offset}))


async def positions(site):
    async with site.client() as client:
        admin = Admin(client)
        committed, shared = await admin.group_offsets("readers"), await admin.share_group_offsets("workers")
    return committed[PLACE].offset, shared[PLACE].start_offset


async def work(site, last):
    """What the queue delivers, up to this value."""
    done = []
    with trio.fail_after(TIMEOUT):
        async with site.client() as client, ShareConsumer(client, group="workers", topics=["t"]) as queue:
            async for record in queue:
                done.append(record.value)
                if record.value == last:
                    queue.stop()
    return done


async def ask(site, request, answer, version):
    async with site.client() as client:
        [node] = (await client.refresh()).nodes.values()
        return await client.request(await client.to(node), request, answer, version)


async def sync_disk(site):
    await site.cluster.nodes[0].stop()
    await restart(site)


@in_two_clusters(settings=_QUEUES)
async def test_groups_move_back_once_to_where_a_power_cut_has_ended_the_log(site, other):
    await site.create("t", **_UNSYNCED)
    await write(site, b"kept")
    await sync_disk(site)
    await write(site, b"lost", b"lost")
    await place_groups(site, 3)
    await restart(site, loses_power=True)
    assert await write(site, b"a", b"b", b"c") == [1, 2, 3]
    await restart(site)
    with mock.patch("barnabas.broker.groups.cut_offsets.log") as log:
        assert await positions(site) == (1, 1)
        assert await work(site, b"c") == [b"a", b"b", b"c"]
        assert await positions(site) == (1, 4)
    [warning] = log.warning.call_args_list
    assert {"group": "readers", "committed": 3, "offset": 1}.items() <= warning.kwargs.items()

    await place_groups(site, 3)
    await restart(site)
    assert await positions(site) == (3, 3)
    assert await work(site, b"c") == [b"c"]


@in_two_clusters(settings=_QUEUES)
async def test_an_idle_group_heeds_more_cuts_than_a_partition_keeps(site, other):
    await site.create("t", **_UNSYNCED)
    await write(site, b"kept")
    await sync_disk(site)
    await write(site, b"lost", b"lost")
    await place_groups(site, 3)
    with mock.patch("barnabas.metadata.log_cuts._MAX_CUTS", 2):
        for value in b"a", b"b", b"c", b"d":
            await restart(site, loses_power=True)
            await write(site, value)
            await sync_disk(site)
    assert await positions(site) == (1, 1)
    assert await work(site, b"d") == [b"a", b"b", b"c", b"d"]


@in_two_clusters(settings=_QUEUES)
async def test_an_offset_with_its_own_retention_moves_back_once(site, other):
    async def commit():
        new = OffsetCommitRequest
        topic = new.OffsetCommitRequestTopic(
            name="t", partitions=[new.OffsetCommitRequestPartition(committed_offset=3)]
        )
        request = new(group_id="readers", retention_time_ms=10**9, topics=[topic])
        await place_groups(site, 0)
        await ask(site, request, OffsetCommitResponse, 4)

    await site.create("t", **_UNSYNCED)
    await write(site, b"kept")
    await sync_disk(site)
    await write(site, b"lost", b"lost")
    await commit()
    await restart(site, loses_power=True)
    await write(site, b"a", b"b")
    assert await positions(site) == (1, 0)
    await commit()
    await restart(site)
    assert await positions(site) == (3, 0)


@in_two_clusters(settings=_QUEUES)
async def test_a_worker_that_runs_through_a_recovery_gets_the_replaced_records(source, target):
    await linked(source, target, b"kept", **_UNSYNCED)
    await sync_disk(source)
    await write(source, b"lost", b"lost")
    await until_copied(source, target, ["t"])
    await place_groups(target, 2)
    await restart(source, loses_power=True)
    await write(source, b"a", b"b", b"c")
    await stop_of(target)

    async def recover():
        while await positions(target) != (2, 3):  # noqa: ASYNC110 - nodes have no event for this
            await trio.sleep(0.1)
        await target.recover(*PLACE)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(recover)
        assert await work(target, b"c") == [b"lost", b"a", b"b", b"c"]
    assert await positions(target) == (1, 4)


@in_two_clusters(settings=_QUEUES)
async def test_a_reader_asks_again_while_a_cut_is_unknown(site, other):
    await site.create("t")
    await write(site, b"a")
    await place_groups(site, 1)
    await restart(site, loses_power=True)
    await positions(site)
    new = OffsetFetchRequest
    topic = new.OffsetFetchRequestTopics(name="t", partition_indexes=[0])
    groups = [new.OffsetFetchRequestGroup(group_id="readers", topics=[topic])]
    with mock.patch.object(CutOffsets, "left_of", return_value={}):
        [plain] = (await ask(site, new(groups=groups), OffsetFetchResponse, 9)).groups
        [stable] = (await ask(site, new(groups=groups, require_stable=True), OffsetFetchResponse, 9)).groups
    assert plain.error_code == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    assert stable.topics[0].partitions[0].error_code == ErrorCode.UNSTABLE_OFFSET_COMMIT


async def promote(site, **options):
    async with site.client() as client:
        await ending.promote(client, LINK, wait=10, **options)


@in_two_clusters(settings=_QUEUES)
async def test_a_queue_is_named_until_it_is_copied_and_then_keeps_its_backlog(source, target):
    await linked(source, target, b"done", b"waiting")
    await place_groups(source, 1)
    await source.admin(
        lambda admin: admin.alter_configs(GROUP, {"workers": {"share.isolation.level": "read_uncommitted"}})
    )
    with pytest.raises(ending.NotReady, match=r"group readers reads t .* group workers reads t"):
        await promote(target)
    await target.alter_link(groups=[".*"])
    await promote(target)
    assert await work(target, b"waiting") == [b"waiting"]
    assert dict(target.image.configs.of(GROUP, "workers")) == {"share.isolation.level": "read_uncommitted"}


@in_two_clusters(settings=_QUEUES)
async def test_a_queue_that_has_not_begun_begins_as_it_would_have_at_the_source(source, target):
    await linked(source, target, b"waiting")
    await source.admin(lambda admin: admin.alter_share_group_offsets("workers", {PLACE: -1}))
    await source.admin(lambda admin: admin.alter_configs(GROUP, {"workers": {"share.auto.offset.reset": "earliest"}}))
    await target.alter_link(groups=[".*"])
    await promote(target)
    assert await work(target, b"waiting") == [b"waiting"]


@in_two_clusters(
    settings={
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": True,
    }
)
async def test_a_source_that_may_hide_groups_holds_a_promotion_up(source, target):
    await linked(source, target, b"a")
    await source.admin(lambda admin: admin.create_acls([Acl("cluster", "kafka-cluster", "User:*", "cluster_action")]))
    with pytest.raises(ending.NotReady, match="may DESCRIBE the cluster"):
        await promote(target)
    await promote(target, only_copied_groups=True)


@in_two_clusters()
async def test_a_source_without_describe_cluster_can_show_that_it_hides_no_groups(source, target):
    too_new = mock.Mock(min=99, max_stable=99)
    async with source.client() as client:
        with mock.patch.object(
            connection_core, "API_VERSIONS", {**connection_core.API_VERSIONS, ApiKey.DESCRIBE_CLUSTER: too_new}
        ):
            assert await left_behind(client, mock.Mock(), [PLACE]) == []


async def reverse(old, new):
    """Returns the listed losses."""
    async with old.client() as client, new.client() as other:
        plan = await cuts.plan_reversal(Admin(client), other, LINK)
        await cuts.reverse(Admin(client), Source(new.cluster.bootstrap), plan)
    return cuts.losses(plan)


@in_two_clusters(settings=_QUEUES)
async def test_a_reversal_lists_all_that_it_deletes_and_moves_groups_only_to_the_cut(old, new):
    await linked(old, new, b"a", b"b", cleanup_policy="compact,delete")
    await new.make_writable(TopicAction.FAIL_OVER, ["t"])
    await write(old, b"stray", key=b"k")
    await place_groups(old, 3)
    await trim(new, 1)
    end, start = await reverse(old, new)
    assert "1 offset from 2 on never reached the source; as it is compacted, all earlier" in end
    assert "has deleted the offsets 0 to 0" in start
    await until_copied(new, old, ["t"])
    assert await positions(old) == (2, 2)


@in_two_clusters()
async def test_a_copy_without_the_oldest_records_is_not_promoted(old, new):
    await linked(old, new, b"a", b"b")
    await new.make_writable(TopicAction.FAIL_OVER, ["t"])
    await trim(old, 1)
    await reverse(old, new)
    with pytest.raises(ending.NotReady, match="begins at offset 0, and the copy only at 1"):
        await promote(old)


@in_two_clusters(settings=_QUEUES)
async def test_a_failover_before_an_emptied_copy_is_filled_again_moves_groups_back(old, new):
    await linked(old, new, b"a", b"b", b"c", cleanup_policy="compact")
    await place_groups(old, 2)
    await old.link_to(new, paused=1)
    await old.order(TopicAction.ADOPT, {"t": {0: 2}})
    await until(lambda: (led := old.leader(*PLACE)) and not led.log.log_end_offset, TIMEOUT, "it is not emptied")
    await old.make_writable(TopicAction.FAIL_OVER, ["t"])
    assert await positions(old) == (0, 0)


@in_two_clusters(settings=_QUEUES)
async def test_the_doctor_names_groups_that_no_broker_has_moved_back(site, other):
    async def findings():
        async with site.client() as client:
            return [str(each) for each in partitions.check(Examination(await snapshot.take(Admin(client))))]

    await site.create("t", **_UNSYNCED)
    await write(site, b"kept")
    await sync_disk(site)
    await write(site, b"lost", b"lost")
    await place_groups(site, 3)
    assert await findings() == []
    with mock.patch("barnabas.controller.partitions.partition_change.with_cut", lambda cuts, _: cuts):
        await restart(site, loses_power=True)
    assert await positions(site) == (3, 3)
    assert await findings() == [
        f"error group-beyond-end: {group}: is at offset 3 of t-0, which ends at 1"
        for group in ("group readers", "share group workers")
    ]


@in_two_clusters(settings=_QUEUES)
async def test_a_reversal_names_a_running_group_that_has_not_committed_what_it_read(old, new):
    await linked(old, new, b"a")
    await new.make_writable(TopicAction.FAIL_OVER, ["t"])
    await write(old, b"stray")
    await place_groups(old, 1)
    async with old.client() as client, new.client() as other:
        assert len(cuts.losses(await cuts.plan_reversal(Admin(client), other, LINK))) == 1
        async with Consumer(client, group="live", topics=["t"], auto_offset_reset="earliest") as consumer:
            await consumer.next_batch()
            plan = await cuts.plan_reversal(Admin(client), other, LINK)
    assert cuts.losses(plan)[-1].startswith("members of group live are reading t-0")


@in_two_clusters(settings=_QUEUES)
async def test_a_waiting_letter_says_that_its_record_was_deleted(site, other):
    await site.create("t")
    await write(site, b"gone", b"kept")
    await place_groups(site, 0)
    settings = {"errors.deadletterqueue.topic.name": "dlq.t", "errors.deadletterqueue.copy.record.enable": "true"}
    await site.admin(lambda admin: admin.alter_configs(GROUP, {"workers": settings}))
    async with site.client() as client, ShareConsumer(client, group="workers", topics=["t"]) as queue:
        async for record in queue:
            queue.reject(record)
            if record.value == b"kept":
                queue.stop()
    await trim(site, 1)
    await restart(site)
    await site.create("dlq.t", errors_deadletterqueue_group_enable="true")
    await write(site, b"next")
    assert await work(site, b"next") == [b"next"]
    await until(lambda: site.leader("dlq.t", 0).high_watermark == 2, TIMEOUT, "letters are missing")
    letters = [each for batch, _ in await site.read("dlq.t", 0) for each in batch.records()]
    said = [(each.value, "__barnabas.errors.record.missing" in dict(each.headers)) for each in letters]
    assert said == [(None, True), (b"kept", False)]


@in_two_clusters()
async def test_a_reversal_names_a_committed_transaction_that_the_failover_has_aborted(old, new):
    await linked(old, new, b"a")
    async with (
        old.client() as client,
        Producer(client, transactional_id="kept") as kept,
        Producer(client, transactional_id="dropped") as dropped,
    ):
        for producer in (kept, dropped):
            await producer.begin_transaction()
            await producer.send("t", b"open", timestamp=START_MS)
        await until(lambda: new.leader(*PLACE).high_watermark == 3, TIMEOUT, "nothing is copied")
        await new.make_writable(TopicAction.FAIL_OVER, ["t"])
        await kept.commit_transaction()
        await dropped.abort_transaction()
    await until(lambda: old.leader(*PLACE).high_watermark == 5, TIMEOUT, "the markers are missing")
    _, transaction = await reverse(old, new)
    assert "aborted the transaction that began at offset 1," in transaction
