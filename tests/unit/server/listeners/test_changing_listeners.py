"""Listeners that come, go and move while a node runs."""

from __future__ import annotations

import pytest
import trio
import trio.testing
from trio.testing import wait_all_tasks_blocked

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages.api_versions import ApiVersionsRequest
from barnabas.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.requests.dispatch import Request
from tests.support.nodes.server_harness import RawClient, ServerHarness

FIRST, SECOND, MOVED = "PLAINTEXT://127.0.0.1:9092", "OTHER://127.0.0.1:9093", "PLAINTEXT://127.0.0.1:9094"
PROTOCOLS = "PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT"
HEARTBEAT = HeartbeatRequest(group_id="group", member_id="member")


def naming(*listeners: str, protocols: str = PROTOCOLS, **rest: object) -> Settings:
    given = {"listeners": list(listeners), "listener.security.protocol.map": protocols}
    return Settings.of({**given, **{name.replace("_", "."): value for name, value in rest.items()}})


async def change(harness: ServerHarness, *listeners: str) -> list[str]:
    """Returns what is advertised then."""
    harness.server.prepare_listeners(naming(*listeners))()
    await harness.server.adjusted()
    return [str(each) for each in harness.server.advertised]


async def connect(harness: ServerHarness, port: int) -> RawClient:
    transport = await harness.network.connect("127.0.0.1", port)
    return RawClient(transport)  # type: ignore[arg-type]


async def test_a_new_listener_is_open_when_it_is_advertised(harness: ServerHarness) -> None:
    await harness.start()
    told: list[list[str]] = []
    harness.server.on_advertised = lambda: told.append([str(each) for each in harness.server.advertised])
    old = await harness.connect()
    assert await change(harness, FIRST, SECOND) == [FIRST, SECOND]
    assert told == [[FIRST, SECOND]]
    await (await connect(harness, 9093)).request(ApiVersionsRequest(), 0)
    await old.request(ApiVersionsRequest(), 0)
    await change(harness, FIRST, SECOND)
    assert len(told) == 1


async def test_a_removed_listener_answers_open_requests_and_closes_its_connections(harness: ServerHarness) -> None:
    held: list[Request] = []
    harness.table.register(ApiKey.HEARTBEAT, held.append)
    await harness.start()
    await change(harness, FIRST, SECOND)
    other, busy, idle = await harness.connect(), await connect(harness, 9093), await connect(harness, 9093)
    await busy.send_request(HEARTBEAT, 4)
    await wait_all_tasks_blocked()
    assert await change(harness, FIRST) == [FIRST]
    with pytest.raises(ConnectionRefusedError):
        await connect(harness, 9093)
    assert await idle.receive() is None
    held[0].reply(HeartbeatResponse())
    await busy.receive_response(ApiKey.HEARTBEAT, 4)
    assert await busy.receive() is None
    await other.request(ApiVersionsRequest(), 0)


async def test_a_listener_that_moves_keeps_its_connections(harness: ServerHarness) -> None:
    await harness.start()
    before = await harness.connect()
    assert await change(harness, MOVED) == [MOVED]
    await before.request(ApiVersionsRequest(), 0)
    await (await connect(harness, 9094)).request(ApiVersionsRequest(), 0)
    with pytest.raises(ConnectionRefusedError):
        await connect(harness, 9092)


async def test_a_port_may_go_to_another_listener(harness: ServerHarness) -> None:
    await harness.start()
    wanted = naming(MOVED, "OTHER://127.0.0.1:9092")
    await harness.server.try_listeners(wanted)
    assert await change(harness, MOVED, "OTHER://127.0.0.1:9092") == [MOVED, "OTHER://127.0.0.1:9092"]


async def test_a_taken_port_is_tried_again_and_not_advertised(
    harness: ServerHarness, autojump_clock: trio.testing.MockClock
) -> None:
    await harness.start()
    taken = await harness.network.listen("127.0.0.1", 9093)
    with pytest.raises(SettingsError, match=f"^cannot listen on {SECOND}: Address already in use"):
        await harness.server.try_listeners(naming(FIRST, SECOND))
    assert await change(harness, FIRST, SECOND) == [FIRST]
    taken.close()
    await trio.sleep(1.5)
    assert [str(each) for each in harness.server.advertised] == [FIRST, SECOND]
    await (await connect(harness, 9093)).request(ApiVersionsRequest(), 0)


async def test_a_listener_that_waited_for_room_closes(harness: ServerHarness) -> None:
    await harness.start(max_connections=1)
    await (await harness.connect()).request(ApiVersionsRequest(), 0)
    await wait_all_tasks_blocked()
    await change(harness, SECOND)
    await (await connect(harness, 9093)).request(ApiVersionsRequest(), 0)


async def test_what_cannot_change(harness: ServerHarness) -> None:
    await harness.start()
    for settings, reason in (
        (naming(FIRST, protocols="PLAINTEXT:SSL"), "PLAINTEXT has PLAINTEXT; add a listener of another name for SSL"),
        (naming(SECOND, protocols="PLAINTEXT:PLAINTEXT"), "OTHER is not in listener.security.protocol.map"),
        (naming(FIRST, advertised_listeners=[SECOND]), "OTHER is not one of listeners"),
        (
            naming(FIRST, SECOND, protocols="PLAINTEXT:PLAINTEXT,OTHER:SSL"),
            "is not set, and OTHER is a listener with TLS",
        ),
    ):
        with pytest.raises(SettingsError, match=reason):
            harness.server.prepare_listeners(settings)
    await (await harness.connect()).request(ApiVersionsRequest(), 0)
