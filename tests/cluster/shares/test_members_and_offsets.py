"""Members and start offsets of share groups on running brokers. tests/interop/comparison has the errors."""

from __future__ import annotations

import trio

from barnabas.broker.groups.lag import Position, share_positions
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.delete_groups import DeleteGroupsRequest
from barnabas.protocol.messages.describe_share_group_offsets import DescribeShareGroupOffsetsRequest
from barnabas.protocol.messages.find_coordinator import FindCoordinatorRequest
from barnabas.protocol.messages.share_group_describe import ShareGroupDescribeRequest
from barnabas.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from barnabas.replicated.share_state.values import StateSummary
from tests.cluster.shares.queues import new_queue
from tests.support.clusters.in_process import READY_SECONDS, until
from tests.support.clusters.share_requests import ACCEPT, acquired
from tests.support.coordinators.share_offset_requests import offsets, reset

NOT_YET = (ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)


def beat(epoch=0):
    return ShareGroupHeartbeatRequest(group_id="g", member_id="a", member_epoch=epoch, subscribed_topic_names=["jobs"])


async def coordinator(cluster):
    """The broker that serves the group."""
    with trio.fail_after(READY_SECONDS):
        while True:
            running = [node.id for node in cluster.running()]
            found = (await cluster.ask(running[0], FindCoordinatorRequest(coordinator_keys=["g"]))).coordinators[0]
            if found.node_id in running:
                answer = await cluster.ask(found.node_id, ShareGroupDescribeRequest(group_ids=["g"]))
                if answer.groups[0].error_code not in NOT_YET:
                    return found.node_id
            await trio.sleep(0.02)


async def ask(cluster, request):
    return await cluster.ask(await coordinator(cluster), request)


def partitions(answer):
    return [index for topic in answer.assignment.topic_partitions for index in topic.partitions]


async def test_a_member_keeps_its_partitions_when_the_coordinator_dies(tmp_path, monkeypatch):
    monkeypatch.setattr("barnabas.broker.handlers.share_groups.heartbeat._LONGEST_WAIT_SECONDS", READY_SECONDS)
    async with new_queue(tmp_path, brokers=3, partitions=2, group_share_heartbeat_interval_ms=15_000) as queue:
        cluster = queue.cluster
        joined = await ask(cluster, beat())
        assert partitions(joined) == [0, 1], "the first answer waits for the state"
        await cluster.kill(cluster.brokers[await coordinator(cluster)])
        again = await ask(cluster, beat(joined.member_epoch))
        assert (again.member_epoch, partitions(again)) == (joined.member_epoch, [0, 1])
        await ask(cluster, beat(-1))
        assert not (await ask(cluster, DeleteGroupsRequest(groups_names=["g"]))).results[0].error_code
        assert [await queue.state("summarize", index=index) for index in (0, 1)] == [StateSummary()] * 2


async def test_only_the_connection_of_the_last_heartbeat_shortens_the_session(tmp_path):
    async with new_queue(tmp_path) as queue:
        await coordinator(queue.cluster)
        old, new = (await queue.member("a")).connection, (await queue.member("a")).connection
        for connection in (old, new):
            assert not (await connection.request(beat())).error_code
        machine = queue.parts().groups.shard("g").machine
        (whole,) = machine.awaited().values()
        old.close()
        await coordinator(queue.cluster)
        assert list(machine.awaited().values()) == [whole]
        new.close()
        await until(lambda: min(machine.awaited().values()) < whole)


async def test_lag_and_records_in_flight_follow_the_work_and_a_reset_brings_records_back(tmp_path):
    async with new_queue(tmp_path) as queue:
        cluster, parts = queue.cluster, queue.parts()

        async def seen():
            answer = await ask(cluster, DescribeShareGroupOffsetsRequest(groups=offsets("g", {"jobs": [0]}).groups))
            (partition,) = answer.groups[0].topics[0].partitions
            return partition.start_offset, partition.lag, answer.in_flight

        await queue.put(10)
        await ask(cluster, reset("g", {"jobs": {0: 2}}))
        assert await seen() == (2, 8, [0])
        member = await queue.member("a")
        await member.fetch()
        assert await member.acknowledge((2, 3, ACCEPT), (7, 7, ACCEPT)) == ErrorCode.NONE
        assert await seen() == (4, 5, [5])
        assert await share_positions(parts.groups, parts.cache, parts.share_offsets) == [
            [Position("g", ("jobs", 0), 4, 5)]
        ]
        await member.fetch(epoch=-1)
        await ask(cluster, reset("g", {"jobs": {0: 0}}))
        assert acquired(await (await queue.member("b")).fetch()) == [(0, 9, 1)]
