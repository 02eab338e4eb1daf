"""ShareFetch and ShareAcknowledge on running brokers. tests/interop/comparison has the errors of malformed requests."""

from __future__ import annotations

import time

import pytest
import trio
from msgspec.structs import replace

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.alter_client_quotas import AlterClientQuotasRequest
from barnabas.protocol.messages.create_acls import CreateAclsRequest
from barnabas.protocol.messages.delete_records import DeleteRecordsRequest
from barnabas.protocol.messages.delete_topics import DeleteTopicsRequest
from barnabas.protocol.records.batch import RecordBatch, iter_batches
from barnabas.protocol.records.builder import build_batch, build_end_txn_marker
from barnabas.storage.disk.real_disk import RealFile
from tests.cluster.shares.queues import new_queue
from tests.support.clusters.in_process import READY_SECONDS, until
from tests.support.clusters.share_requests import ACCEPT, REJECT, RELEASE, acquired, parts


def offsets(response):
    """The first offsets of the batches that were sent."""
    return [batch.base_offset for part in parts(response) for batch in iter_batches(part.records)]


def append(queue, data):
    """Write to the log directly. With caching, the records count at once."""
    partition = queue.parts().replicas.find("jobs", 0)
    partition.configure(replace(partition.log.config, write_caching=True))
    partition.append_checked(partition.leader, [RecordBatch(data)], 0, 0)


@pytest.mark.parametrize("size", [1, 20_000])
async def test_members_get_different_records_and_only_their_batches(tmp_path, size):
    async with new_queue(tmp_path) as queue:
        await queue.put(5, batches=4, size=size)
        a, b = await queue.member("a"), await queue.member("b")
        first = await a.fetch(max_records=7)
        assert (acquired(first), offsets(first)) == ([(0, 9, 1)], [0, 5])
        assert acquired(await b.fetch(max_records=7, share_acquire_mode=1)) == [(10, 16, 1)]
        assert await b.acknowledge((0, 0, ACCEPT)) == ErrorCode.INVALID_RECORD_STATE
        again = await a.fetch((0, 4, ACCEPT, RELEASE, REJECT, ACCEPT, ACCEPT), (5, 9, ACCEPT))
        assert (acquired(again), offsets(again)) == ([(1, 1, 2), (17, 19, 1)], [0, 15])
        summary = await queue.state("summarize")
        assert (summary.start_offset, summary.delivery_complete_count) == (1, 8)
        page = queue.parts().metrics.render().decode()
        assert 'barnabas_share_records_in_flight{group="g",topic="jobs"} 11.0' in page
        assert 'barnabas_share_acknowledgements_total{kind="accept"} 8.0' in page


async def test_records_that_are_not_in_the_page_cache_are_read_in_a_thread(tmp_path, monkeypatch):
    async with new_queue(tmp_path, topic={"segment_bytes": str(1 << 20)}) as queue:
        await queue.put(3, batches=4, size=120_000)
        monkeypatch.setattr(RealFile, "try_read", lambda *_: None)
        monkeypatch.setattr(RealFile, "is_cached", lambda *_: False)
        a, seen = await queue.member("a"), []
        while len(seen) < 4:
            seen += offsets(await a.fetch())
        assert seen == [0, 3, 6, 9]


async def test_max_bytes_lets_one_batch_through_and_min_bytes_waits(tmp_path):
    async with new_queue(tmp_path) as queue:
        await queue.put(1, batches=2, size=1000)
        a = await queue.member("a")
        assert acquired(await a.fetch(max_bytes=10)) == [(0, 0, 1)]
        answer = queue.later(lambda: a.fetch(min_bytes=2000))
        await queue.waiting(1)
        await queue.put(1, size=1000)
        await until(lambda: bool(answer))
        assert acquired(answer[0]) == [(1, 2, 1)]


async def test_waiting_members_are_served_in_order_and_partitions_take_turns(tmp_path):
    async with new_queue(tmp_path, partitions=2) as queue:
        answers = []
        for count, name in enumerate("abc", 1):
            answers.append(queue.later((await queue.member(name)).fetch))
            await queue.waiting(count)
        for offset, answer in enumerate(answers):
            await queue.put(1)
            await until(answer.__len__)
            assert acquired(answer[0]) == [(offset, offset, 1)]
        d = await queue.member("d")
        await d.fetch(partitions=(0, 1), min_bytes=0)
        for index in (0, 1):
            await queue.put(1, batches=2, index=index)
        served = [parts(await d.fetch(partitions=(), max_records=1))[0].partition_index for _ in range(3)]
        assert served == [0, 1, 0]
        assert acquired(await d.fetch(partitions=(), forget=[1], max_wait_ms=0)) == []


async def test_records_come_back_when_the_connection_is_gone_and_idle_state_is_dropped(tmp_path):
    async with new_queue(tmp_path, group_share_record_lock_duration_ms=60_000) as queue:
        await queue.put(3)
        a, b = await queue.member("a"), await queue.member("b")
        await a.fetch()
        a.connection.close()
        assert acquired(await b.fetch()) == [(0, 2, 2)]
        assert await b.acknowledge((0, 0, ACCEPT), epoch=-1) == ErrorCode.NONE
        await until(lambda: not queue.shares().partitions and not queue.shares().sessions)
        assert acquired(await (await queue.member("c")).fetch()) == [(1, 2, 3)]


async def test_a_lock_expires_and_the_last_delivery_archives(tmp_path):
    async with new_queue(tmp_path) as queue:
        await queue.configure(share_record_lock_duration_ms=1000, share_delivery_count_limit=2)
        await queue.put(1)
        a, b = await queue.member("a"), await queue.member("b")
        assert (await a.fetch()).acquisition_lock_timeout_ms == 1000
        await queue.configure(share_record_lock_duration_ms=60_000)
        assert acquired(await b.fetch()) == [(0, 0, 2)]
        assert await a.acknowledge((0, 0, ACCEPT)) == ErrorCode.INVALID_RECORD_STATE
        assert await b.acknowledge((0, 0, RELEASE)) == ErrorCode.NONE
        assert (await queue.state("summarize")).start_offset == 1
        assert queue.shares().statistics.lock_timeouts == 1


async def test_an_acknowledgement_waits_for_its_write_and_a_failed_one_can_be_repeated(tmp_path, monkeypatch):
    async with new_queue(tmp_path) as queue:
        await queue.put(2)
        a, writes = await queue.member("a"), []
        await a.fetch()
        with monkeypatch.context() as patch:
            patch.setattr(queue.shares().states, "write", lambda key, change, then: writes.append(then))
            answer = queue.later(lambda: a.acknowledge((0, 1, ACCEPT)))
            await until(writes.__len__)
        writes[0](WireError(ErrorCode.COORDINATOR_NOT_AVAILABLE))
        await until(answer.__len__)
        assert answer == [ErrorCode.COORDINATOR_NOT_AVAILABLE]
        assert await a.acknowledge((0, 1, ACCEPT)) == ErrorCode.NONE
        assert (await queue.state("summarize")).start_offset == 2


@pytest.mark.parametrize(("reset", "start"), [(None, 0), ("earliest", 0), ("latest", 3), ("by_duration:PT1H", 2)])
async def test_a_new_group_stores_where_it_starts_before_it_gets_records(tmp_path, reset, start):
    async with new_queue(tmp_path, start=-1) as queue:
        if reset:
            await queue.configure(share_auto_offset_reset=reset)
        await queue.put(2)
        append(queue, build_batch([(int(time.time() * 1000), None, b"recent")]))
        answer = await (await queue.member("a")).fetch(min_bytes=0)
        assert acquired(answer) == ([] if start == 3 else [(start, 2, 1)])
        assert (await queue.state("summarize")).start_offset == start


async def test_a_queue_leaves_out_aborted_records_and_stops_at_open_transactions(tmp_path):
    async with new_queue(tmp_path) as queue:
        for producer in (1, 2, 3):
            append(
                queue,
                build_batch(
                    [(1, None, b"x")] * 2, producer_id=producer, producer_epoch=0, base_sequence=0, transactional=True
                ),
            )
            if producer < 3:
                append(
                    queue,
                    build_end_txn_marker(
                        producer == 1, producer_id=producer, producer_epoch=0, coordinator_epoch=0, timestamp=1
                    ),
                )
        a = await queue.member("a")
        answer = await a.fetch()
        assert (acquired(answer), offsets(answer)) == ([(0, 2, 1), (5, 5, 1)], [0, 2, 5])
        assert acquired(await a.fetch((0, 2, ACCEPT), (5, 5, ACCEPT), max_wait_ms=0)) == []
        waiting = queue.later(a.fetch)
        await queue.configure(share_isolation_level="read_uncommitted")
        await until(waiting.__len__)
        assert acquired(waiting[0]) == [(6, 7, 1)]


async def test_offsets_that_compaction_or_deletion_removed_are_passed(tmp_path):
    async with new_queue(tmp_path) as queue:
        await queue.put(10)
        a = await queue.member("a")
        await a.fetch(max_records=2, share_acquire_mode=1)
        outer = DeleteRecordsRequest
        cut = outer.DeleteRecordsTopic(name="jobs", partitions=[outer.DeleteRecordsPartition(offset=6)])
        await queue.cluster.ask(1, outer(topics=[cut], timeout_ms=30_000))
        answer = await a.fetch((0, 1, RELEASE))
        assert (acquired(answer), parts(answer)[0].acknowledge_error_code) == ([(6, 9, 1)], 0)
        queue.parts().replicas.find("jobs", 0).log.log_end_offset = 1_000_000
        await queue.put(1)
        assert acquired(await a.fetch((6, 9, ACCEPT))) == [(1_000_000, 1_000_000, 1)]


async def test_altered_offsets_count_for_a_new_member_although_an_old_session_lingers(tmp_path):
    async with new_queue(tmp_path) as queue:
        await queue.put(4)
        a = await queue.member("a")
        await a.fetch()
        await a.acknowledge((0, 2, ACCEPT))
        await queue.state("initialize", 2, 1)
        assert acquired(await (await queue.member("b")).fetch()) == [(1, 3, 1)]
        assert await a.acknowledge((3, 3, ACCEPT)) == ErrorCode.INVALID_RECORD_STATE
        await queue.state("initialize", 3, 0)
        assert acquired(await a.fetch(min_bytes=0)) == [(0, 3, 1)]


async def test_a_write_with_an_old_state_epoch_is_fenced(tmp_path):
    async with new_queue(tmp_path) as queue:
        await queue.put(4)
        a = await queue.member("a")
        await a.fetch()
        await queue.state("initialize", 2, 1)
        assert await a.acknowledge((0, 3, ACCEPT)) == ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert acquired(await a.fetch()) == [(1, 3, 1)]


async def test_a_deleted_topic_ends_the_wait_and_leaves_no_state(tmp_path):
    async with new_queue(tmp_path) as queue:
        answer = queue.later((await queue.member("a")).fetch)
        await queue.waiting(1)
        await queue.cluster.ask(
            1, DeleteTopicsRequest(topics=[DeleteTopicsRequest.DeleteTopicState(name="jobs")], timeout_ms=30_000)
        )
        await until(answer.__len__)
        assert parts(answer[0])[0].error_code == ErrorCode.UNKNOWN_TOPIC_ID
        assert not queue.shares().partitions


async def test_the_next_leader_knows_what_was_acknowledged_and_how_often_the_rest_came(tmp_path):
    async with new_queue(tmp_path, brokers=3) as queue:
        await queue.put(4)
        a, leader = await queue.member("a"), await queue.cluster.leader("jobs")
        await a.fetch()
        assert await a.acknowledge((1, 3, ACCEPT, RELEASE, REJECT)) == ErrorCode.NONE
        elsewhere = await (await queue.member("b", leader % 3 + 1)).fetch()
        assert (parts(elsewhere)[0].error_code, elsewhere.node_endpoints[0].node_id) == (
            ErrorCode.NOT_LEADER_OR_FOLLOWER,
            leader,
        )
        await queue.cluster.kill(queue.cluster.brokers[leader])
        successor = await queue.cluster.leader("jobs", other_than=leader)
        await queue.cluster.leader("jobs", of=successor, other_than=leader)
        assert acquired(await (await queue.member("c", successor)).fetch()) == [(0, 0, 1), (2, 2, 2)]


async def test_the_limit_on_sessions_refuses_new_members_until_one_leaves(tmp_path):
    async with new_queue(tmp_path, group_share_max_share_sessions=1, group_share_max_size=1) as queue:
        a, b = await queue.member("a"), await queue.member("b")
        await a.fetch(max_wait_ms=0)
        assert (await b.fetch(epoch=0, max_wait_ms=1)).error_code == ErrorCode.SHARE_SESSION_LIMIT_REACHED
        await a.fetch(epoch=-1)
        assert (await b.fetch(epoch=0, max_wait_ms=1)).error_code == ErrorCode.NONE


async def test_a_revoked_permission_stops_a_session_and_a_waiting_fetch(tmp_path):
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    async with new_queue(tmp_path, authorizer_class_name=authorizer, allow_everyone_if_no_acl_found=True) as queue:
        await queue.put(1)
        a = await queue.member("a")
        await a.fetch()
        answer = queue.later(lambda: a.fetch(partitions=()))
        await queue.waiting(1)
        acls = queue.parts().image().acls
        only_write = CreateAclsRequest.AclCreation(
            resource_type=2, resource_name="jobs", principal="User:*", host="*", operation=4, permission_type=3
        )
        await queue.cluster.ask(1, CreateAclsRequest(creations=[only_write]))
        await until(lambda: queue.parts().image().acls is not acls)
        await queue.put(1)
        await until(answer.__len__)
        assert (parts(answer[0])[0].error_code, acquired(answer[0])) == (ErrorCode.TOPIC_AUTHORIZATION_FAILED, [])
        assert await a.acknowledge((0, 0, ACCEPT)) == ErrorCode.TOPIC_AUTHORIZATION_FAILED


async def test_a_consumer_quota_limits_what_is_acquired(tmp_path):
    async with new_queue(tmp_path) as queue:
        await queue.put(1, batches=3, size=100_000)
        outer = AlterClientQuotasRequest
        entry = outer.EntryData(
            entity=[outer.EntityData(entity_type="client-id", entity_name="a")],
            ops=[outer.OpData(key="consumer_byte_rate", value=1000)],
        )
        await queue.cluster.ask(1, outer(entries=[entry]))
        await until(lambda: queue.parts().quotas.is_on)
        answer = await (await queue.member("a")).fetch()
        assert acquired(answer) == [(0, 0, 1)]
        assert answer.throttle_time_ms > 0


async def test_a_partition_without_state_fails_once_and_then_lets_fetches_wait(tmp_path):
    """Java's consumer fetches a topic that was made anew before its group has state there, and never backs off."""
    async with new_queue(tmp_path) as queue:
        await queue.put(1)
        assert await queue.state("delete") is None
        member = await queue.member("a")
        assert [each.error_code for each in parts(await member.fetch())] == [ErrorCode.UNKNOWN_SERVER_ERROR]
        for _ in range(2):
            began = trio.current_time()
            await member.fetch(max_wait_ms=200)
            assert trio.current_time() - began >= 0.19
        assert await queue.state("initialize", 2, 0) is None
        with trio.fail_after(READY_SECONDS):
            while not acquired(await member.fetch(max_wait_ms=200)):
                pass
