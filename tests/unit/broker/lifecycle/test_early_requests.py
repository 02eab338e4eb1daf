"""Requests that come before the broker can answer: they wait, in order and not for ever, and hold nobody else up."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial

import trio
from trio.testing import MockClock

from barnabas.broker.lifecycle.early_requests import EarlyRequests
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from barnabas.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse
from barnabas.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from barnabas.protocol.messages.metadata import MetadataRequest, MetadataResponse
from barnabas.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from barnabas.server.requests.dispatch import Request
from tests.support.nodes.server_harness import RawClient, ServerHarness

TIMEOUT = 5.0
MAX_BYTES = 50_000
TELLING = frozenset({ApiKey.METADATA, ApiKey.DESCRIBE_CLUSTER})


@dataclass
class Broker:
    harness: ServerHarness
    early: EarlyRequests = field(init=False)
    handled: list[str] = field(default_factory=list)

    def heartbeat(self, request: Request[HeartbeatRequest]) -> None:
        self.handled.append(request.body.group_id)
        request.reply(HeartbeatResponse())

    def describe(self, request: Request[DescribeClusterRequest]) -> None:
        request.reply(DescribeClusterResponse(cluster_id="c"))

    async def metadata(self, request: Request[MetadataRequest]) -> None:
        await trio.lowlevel.checkpoint()
        request.reply(MetadataResponse(cluster_id="c"))


@asynccontextmanager
async def starting_broker() -> AsyncIterator[Broker]:
    async with trio.open_nursery() as nursery:
        broker = Broker(ServerHarness(nursery))
        table = broker.harness.table
        table.register(ApiKey.HEARTBEAT, broker.heartbeat)
        table.register(ApiKey.SASL_HANDSHAKE, lambda request: request.reply(SaslHandshakeResponse()))
        table.register(ApiKey.METADATA, broker.metadata)
        table.register(ApiKey.DESCRIBE_CLUSTER, broker.describe)
        broker.early = EarlyRequests(
            table, broker.harness.timers, TELLING, timeout_seconds=TIMEOUT, max_bytes=MAX_BYTES
        )
        await broker.harness.start()
        yield broker
        nursery.cancel_scope.cancel()


async def answered_after(client: RawClient, message: MetadataRequest | DescribeClusterRequest) -> float:
    """Seconds until the answer."""
    since = trio.current_time()
    response = await client.request(message, 1)
    assert isinstance(response, MetadataResponse | DescribeClusterResponse)
    return trio.current_time() - since


async def test_what_tells_of_brokers_waits_until_it_is_known(autojump_clock: MockClock) -> None:
    async with starting_broker() as broker:
        clients = [await broker.harness.connect() for _ in range(2)]
        async with trio.open_nursery() as nursery:
            took: list[float] = []

            async def ask(client: RawClient, message: MetadataRequest | DescribeClusterRequest) -> None:
                took.append(await answered_after(client, message))

            nursery.start_soon(ask, clients[0], MetadataRequest())
            nursery.start_soon(ask, clients[1], DescribeClusterRequest())
            await trio.sleep(2)
            assert (len(broker.early), took) == (2, [])
            health = await (await broker.harness.connect()).request(ApiVersionsRequest(), 0)
            assert isinstance(health, ApiVersionsResponse)
            broker.early.tell_of_brokers()
        assert [round(each, 3) for each in took] == [2, 2]
        assert await answered_after(clients[0], MetadataRequest()) == 0


async def test_logins_wait_for_the_users_and_not_for_replicas(autojump_clock: MockClock) -> None:
    async with starting_broker() as broker:
        first, second = [await broker.harness.connect() for _ in range(2)]
        await first.send_request(SaslHandshakeRequest(mechanism="PLAIN"), 1)
        assert await first.receive() is None  # to ask another broker
        await second.send_request(SaslHandshakeRequest(mechanism="PLAIN"), 1)
        await trio.sleep(1)
        broker.early.let_in()
        await second.receive_response(ApiKey.SASL_HANDSHAKE, 1)
        assert round(trio.current_time(), 3) == TIMEOUT + 1


async def test_nobody_waits_for_longer_than_clients_bear(autojump_clock: MockClock) -> None:
    async with starting_broker() as broker:
        assert round(await answered_after(await broker.harness.connect(), MetadataRequest()), 3) == TIMEOUT
        group_member = await broker.harness.connect()
        await group_member.send_request(HeartbeatRequest(group_id="g"), 4)
        assert await group_member.receive() is None  # it is to look elsewhere
        assert (round(trio.current_time(), 3), broker.handled, len(broker.early)) == (2 * TIMEOUT, [], 0)


async def test_others_are_handled_in_their_order_once_the_replicas_are_there(autojump_clock: MockClock) -> None:
    async with starting_broker() as broker:
        clients = [await broker.harness.connect() for _ in range(3)]
        names = [f"{client}-{number}" for number in range(5) for client in range(3)]
        for name in names:
            await clients[int(name[0])].send_request(HeartbeatRequest(group_id=name), 4, int(name[2]))
            await trio.sleep(0.01)
        broker.early.serve_all()
        for client in clients:
            assert [(await client.receive_response(ApiKey.HEARTBEAT, 4))[0] for _ in range(5)] == [0, 1, 2, 3, 4]
        assert broker.handled[:3] == names[:3]
        assert sorted(broker.handled, key=lambda name: name[0]) == sorted(names)
        assert len(broker.early) == 0


async def test_too_much_is_not_held(autojump_clock: MockClock) -> None:
    async with starting_broker() as broker:
        ended: list[int] = []

        async def wait(number: int) -> None:
            client = await broker.harness.connect()
            await client.send_request(HeartbeatRequest(group_id="x" * 9_000), 4)
            assert await client.receive() is None
            ended.append(number)

        async with trio.open_nursery() as nursery:
            for number in range(8):
                nursery.start_soon(partial(wait, number))
                await trio.sleep(0.1)
            assert ended == [0, 1, 2, 3]
            assert len(broker.early) == 4


async def test_the_broker_ends_before_it_was_ready(autojump_clock: MockClock) -> None:
    async with starting_broker() as broker, trio.open_nursery() as nursery:
        client = await broker.harness.connect()
        nursery.start_soon(answered_after, client, MetadataRequest())
        await trio.sleep(1)
        nursery.start_soon(broker.harness.server.stop, 3.0)
        broker.early.close()
    assert trio.current_time() < 2


async def test_a_client_that_has_gone_is_not_answered(autojump_clock: MockClock) -> None:
    async with starting_broker() as broker:
        client = await broker.harness.connect()
        await client.send_request(HeartbeatRequest(group_id="gone"), 4)
        await trio.sleep(0.1)
        client.transport.close()
        await trio.sleep(0.1)
        broker.early.serve_all()
        assert broker.handled == []
