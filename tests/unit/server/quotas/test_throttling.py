"""Clients with quotas: the answer comes at once, and the next request is read after the pause."""

from __future__ import annotations

from typing import Any

import pytest
import trio
import trio.testing

from barnabas.metadata.authorizer import Authorizer
from barnabas.metadata.image import EMPTY_IMAGE
from barnabas.metadata.quotas import QuotasImage
from barnabas.metadata.records import ClientQuotaRecord
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from barnabas.protocol.messages.offset_for_leader_epoch import OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse
from barnabas.protocol.messages.produce import ProduceRequest, ProduceResponse
from barnabas.server.authorization.guard import PermissionGuard
from barnabas.server.requests.dispatch import Request
from barnabas.server.rights import Rights
from tests.support.nodes.server_harness import RawClient, ServerHarness

Clock = trio.testing.MockClock
HEARTBEAT = HeartbeatRequest(group_id="group", member_id="member")
FETCHED = 100_000


def answer(request: Request) -> None:
    match request.body:
        case ProduceRequest():
            request.reply(ProduceResponse() if request.body.acks else None)
        case FetchRequest():
            data = FetchResponse.PartitionData(records=memoryview(bytes(FETCHED)))
            request.reply(FetchResponse(responses=[FetchResponse.FetchableTopicResponse(partitions=[data])]))
        case _:
            request.reply(HeartbeatResponse())


@pytest.fixture
async def client(harness: ServerHarness) -> RawClient:
    for key in (ApiKey.PRODUCE, ApiKey.FETCH, ApiKey.HEARTBEAT):
        harness.table.register(key, answer)
    await harness.start()
    return await harness.connect()


def limit(harness: ServerHarness, key: str, value: float | None) -> None:
    record = ClientQuotaRecord(entity=(("client-id", "test"),), key=key, value=value)
    harness.quotas.configure(QuotasImage().changed_by(record))


def produce(size: int, acks: int = 1) -> ProduceRequest:
    data = ProduceRequest.PartitionProduceData(records=memoryview(bytes(size)))
    return ProduceRequest(acks=acks, topic_data=[ProduceRequest.TopicProduceData(partition_data=[data])])


async def took(client: RawClient, message: Any, version: int) -> tuple[float, int]:
    """The seconds until the answer, and the pause that it names in milliseconds."""
    started = trio.current_time()
    response: Any = await client.request(message, version)
    return trio.current_time() - started, response.throttle_time_ms


async def test_a_producer_is_answered_at_once_and_then_waits(
    harness: ServerHarness, client: RawClient, autojump_clock: Clock
) -> None:
    limit(harness, "producer_byte_rate", 1000)
    assert await took(client, produce(9000), 12) == (0, 0)
    seconds, pause = await took(client, produce(5000), 12)
    assert seconds == 0
    assert 4000 < pause < 4500
    waited, none = await took(client, HEARTBEAT, 4)
    assert (waited, none) == (pytest.approx(pause / 1000), 0)
    assert (await took(client, HEARTBEAT, 4))[0] == 0


async def test_a_producer_without_answers_waits_too(
    harness: ServerHarness, client: RawClient, autojump_clock: Clock
) -> None:
    limit(harness, "producer_byte_rate", 1000)
    await client.send_request(produce(20_000, acks=0), 12)
    assert 10 < (await took(client, HEARTBEAT, 4))[0] < 10.5


async def test_a_producer_cannot_send_more_while_its_answers_wait(
    harness: ServerHarness, client: RawClient, autojump_clock: Clock
) -> None:
    arrived: list[float] = []
    api = harness.table.find(ApiKey.PRODUCE)
    assert api is not None

    def handle(request):
        request.admit_same_api()
        arrived.append(trio.current_time())

    api.handler = handle
    limit(harness, "producer_byte_rate", 1000)
    for _ in range(3):
        await client.send_request(produce(11_000, acks=-1), 12)
    await trio.sleep(20)
    assert [round(time - arrived[0]) for time in arrived] == [0, 1, 12]


async def test_a_consumer_gets_what_was_read_and_then_waits(
    harness: ServerHarness, client: RawClient, autojump_clock: Clock
) -> None:
    limit(harness, "consumer_byte_rate", 5000)
    seconds, pause = await took(client, FetchRequest(), 12)
    assert (seconds, pause) == (0, pytest.approx(10_000, rel=0.01))
    assert (await took(client, HEARTBEAT, 4))[0] == pytest.approx(pause / 1000)


async def test_followers_have_no_quota(harness: ServerHarness, client: RawClient, autojump_clock: Clock) -> None:
    limit(harness, "consumer_byte_rate", 1)
    follower = FetchRequest.ReplicaState(replica_id=2)
    assert await took(client, FetchRequest(replica_id=2), 12) == (0, 0)
    assert await took(client, FetchRequest(replica_state=follower), 17) == (0, 0)
    assert await took(client, HEARTBEAT, 4) == (0, 0)


async def test_time_counts(harness: ServerHarness, client: RawClient, autojump_clock: Clock) -> None:
    def work(request: Request) -> None:
        autojump_clock.jump(0.3)
        request.reply(HeartbeatResponse())

    api = harness.table.find(ApiKey.HEARTBEAT)
    assert api is not None
    api.handler = work
    limit(harness, "request_percentage", 2)
    assert (await took(client, HEARTBEAT, 4))[1] == 0
    assert (await took(client, HEARTBEAT, 4))[1] == 1000, "no longer than a window"


@pytest.mark.parametrize(("node", "pause"), [("User:ANONYMOUS", 0), ("User:another", 1000)])
async def test_a_replica_id_frees_only_a_node_from_paying_for_time(
    harness: ServerHarness, autojump_clock: Clock, node: str, pause: int
) -> None:
    def work(request: Request) -> None:
        autojump_clock.jump(0.3)
        request.reply(OffsetForLeaderEpochResponse())

    guard = PermissionGuard("broker", Rights(Authorizer(frozenset({node})), lambda: EMPTY_IMAGE))
    harness.table.register(ApiKey.OFFSET_FOR_LEADER_EPOCH, guard(ApiKey.OFFSET_FOR_LEADER_EPOCH, work))
    await harness.start()
    client = await harness.connect()
    limit(harness, "request_percentage", 2)
    pauses = [(await took(client, OffsetForLeaderEpochRequest(replica_id=2), 4))[1] for _ in range(3)]
    assert pauses[-1] == pause


async def test_a_muted_client_may_go(harness: ServerHarness, client: RawClient, autojump_clock: Clock) -> None:
    """Its connection ends when it is idle for too long, and nothing is left behind."""
    limit(harness, "producer_byte_rate", 1)
    assert (await took(client, produce(1000), 12))[1] > 900_000
    client.transport.close()
    await trio.sleep(601)
    assert not harness.server.connections
    assert not len(harness.timers)
