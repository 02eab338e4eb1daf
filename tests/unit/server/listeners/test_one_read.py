"""The requests that one read brought are one piece of work."""

from __future__ import annotations

import threading

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from barnabas.net.memory import MemoryTransport
from barnabas.protocol import framing
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from barnabas.protocol.messages.leave_group import LeaveGroupRequest, LeaveGroupResponse
from barnabas.protocol.messages.produce import ProduceRequest, ProduceResponse
from barnabas.server.requests.connection import Connection
from barnabas.server.requests.injected_failures import ChosenFailure, ChosenFailures

HEARTBEAT = HeartbeatRequest(group_id="group", member_id="member")


def encoded(*messages, client_id="test"):
    frames = (framing.encode_request(number, client_id, each, 4) for number, each in enumerate(messages))
    return b"".join(part for frame in frames for part in frame)


async def answered(client, count):
    return [(await client.receive_response(ApiKey.HEARTBEAT, 4))[0] for _ in range(count)]


def admitting(held):
    def handle(request):
        request.admit_same_api()
        held.append(request)

    return handle


@pytest.fixture
def sends(monkeypatch):
    """One entry for each time that a connection sends. The session's clusters in other threads do not count."""
    calls, original, own = [], Connection._send, threading.get_ident()

    def send(self):
        if threading.get_ident() == own:
            calls.append(self)
        original(self)

    monkeypatch.setattr(Connection, "_send", send)
    return calls


async def test_the_replies_leave_with_one_send(harness, sends):
    harness.table.register(ApiKey.HEARTBEAT, lambda request: request.reply(HeartbeatResponse()))
    await harness.start()
    client = await harness.connect()
    await client.send(encoded(*[HEARTBEAT] * 20))
    assert await answered(client, 20) == list(range(20))
    assert len(sends) == 1


async def test_the_replies_for_another_connection_leave_with_one_send(harness, sends):
    held = []

    def release(request):
        for each in held:
            each.reply(HeartbeatResponse())

    harness.table.register(ApiKey.HEARTBEAT, admitting(held))
    harness.table.register(ApiKey.LEAVE_GROUP, release)
    await harness.start()
    client, other = await harness.connect(), await harness.connect()
    await client.send(encoded(*[HEARTBEAT] * 20))
    await wait_all_tasks_blocked()
    await other.send(encoded(LeaveGroupRequest()))
    assert await answered(client, 20) == list(range(20))
    assert len(sends) == 1


@pytest.mark.parametrize("count", [1, 2])
async def test_a_reply_that_cannot_be_sent_runs_no_close_hook_inside_a_handler(harness, monkeypatch, count):
    held, events = [], []

    def reset(self, parts):
        events.append("send")
        raise ConnectionResetError

    def release(request):
        monkeypatch.setattr(MemoryTransport, "send_nowait", reset)
        held[0].connection.on_close(lambda _: events.append("closed"))
        held[0].reply(HeartbeatResponse())
        events.append("handled")

    harness.table.register(ApiKey.HEARTBEAT, admitting(held))
    harness.table.register(ApiKey.LEAVE_GROUP, release)
    await harness.start()
    client, other = await harness.connect(), await harness.connect()
    await client.send(encoded(*[HEARTBEAT] * count))
    await wait_all_tasks_blocked()
    await other.send(encoded(LeaveGroupRequest()))
    await wait_all_tasks_blocked()
    assert (sorted(events[:-1]), events[-1]) == (["handled", "send"], "closed")


async def test_a_deferred_step_is_done_before_another_api_and_at_the_end(harness):
    events, held = [], []

    def step():
        events.append("step")
        while held:
            held.pop().reply(HeartbeatResponse())

    def heartbeat(request):
        events.append("heartbeat")
        admitting(held)(request)
        request.connection.defer(step)

    def leave(request):
        events.append("leave")
        request.reply(LeaveGroupResponse())

    harness.table.register(ApiKey.HEARTBEAT, heartbeat)
    harness.table.register(ApiKey.LEAVE_GROUP, leave)
    await harness.start()
    client = await harness.connect()
    await client.send(encoded(HEARTBEAT, HEARTBEAT, LeaveGroupRequest(), HEARTBEAT))
    await wait_all_tasks_blocked()
    assert events == ["heartbeat", "heartbeat", "step", "leave", "heartbeat", "step"]


async def test_requests_before_a_malformed_one_are_finished_and_answered(harness):
    def heartbeat(request):
        request.connection.defer(lambda: request.reply(HeartbeatResponse()))

    harness.table.register(ApiKey.HEARTBEAT, heartbeat)
    await harness.start()
    client = await harness.connect()
    await client.send(encoded(HEARTBEAT) + b"\0\0\0\1x")
    assert await answered(client, 1) == [0]


async def test_replies_from_before_a_handler_closes_the_connection_are_sent(harness):
    harness.table.register(ApiKey.HEARTBEAT, lambda request: request.reply(HeartbeatResponse()))
    harness.table.register(ApiKey.LEAVE_GROUP, lambda request: request.close("a test"))
    await harness.start()
    client = await harness.connect()
    await client.send(encoded(HEARTBEAT, LeaveGroupRequest()))
    assert await answered(client, 1) == [0]


async def test_each_request_has_its_own_client_id(harness):
    held, names = [], ["a", "a", "b", "bc", None, "", "x" * 2000, "x" * 2000, "a"]
    harness.table.register(ApiKey.HEARTBEAT, admitting(held))
    await harness.start()
    client = await harness.connect()
    await client.send(b"".join(encoded(HEARTBEAT, client_id=name) for name in names))
    await wait_all_tasks_blocked()
    assert [(each.header.client_id, each.body) for each in held] == [(name, HEARTBEAT) for name in names]


async def test_only_an_admitted_api_starts_before_earlier_requests_have_their_replies(harness):
    held, left = [], []
    harness.table.register(ApiKey.HEARTBEAT, admitting(held))
    harness.table.register(ApiKey.LEAVE_GROUP, left.append)
    await harness.start()
    client = await harness.connect()
    await client.send(encoded(HEARTBEAT, HEARTBEAT, LeaveGroupRequest(), LeaveGroupRequest()))
    for number in (1, 0):
        await wait_all_tasks_blocked()
        assert (len(held), len(left)) == (2, 0)
        held[number].reply(HeartbeatResponse())
    for count in (1, 2):
        await wait_all_tasks_blocked()
        assert len(left) == count
        left[-1].reply(LeaveGroupResponse())


async def test_no_request_starts_after_a_reply_that_drains_the_connection(harness):
    held = []
    harness.table.register(ApiKey.HEARTBEAT, held.append)
    await harness.start()
    client = await harness.connect()
    await client.send(encoded(HEARTBEAT, HEARTBEAT))
    await wait_all_tasks_blocked()
    held[0].reply(HeartbeatResponse())
    held[0].connection.drain()
    await wait_all_tasks_blocked()
    assert len(held) == 1
    assert (await answered(client, 1), await client.receive()) == ([0], None)


@pytest.mark.parametrize("delay", [0, 1])
async def test_a_connection_that_a_test_has_silenced_ends_with_its_client(harness, autojump_clock, delay):
    held = []
    harness.table.register(ApiKey.HEARTBEAT, held.append)
    ChosenFailures(harness.table, lambda _: None).add(ChosenFailure(ApiKey.HEARTBEAT, is_silent=True, delay=delay))
    await harness.start()
    client = await harness.connect()
    for _ in range(2):
        await client.send(encoded(HEARTBEAT, HEARTBEAT))
        await trio.sleep(2)
    assert harness.server.connections
    client.transport.close()
    await wait_all_tasks_blocked()
    assert (held, list(harness.server.connections)) == ([], [])


async def test_a_client_that_has_stopped_sending_gets_the_answers_to_its_produces(harness):
    held = []
    harness.table.register(ApiKey.PRODUCE, admitting(held))
    harness.table.register(ApiKey.HEARTBEAT, held.append)
    await harness.start()
    client = await harness.connect()
    await client.send(encoded(ProduceRequest(acks=-1), ProduceRequest(acks=-1), HEARTBEAT))
    client.transport.end_sending()
    for number in range(2):
        await wait_all_tasks_blocked()
        held[number].reply(ProduceResponse())
        assert (await client.receive_response(ApiKey.PRODUCE, 4))[0] == number
    assert await client.receive() is None
