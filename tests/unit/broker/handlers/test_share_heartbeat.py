"""ShareGroupHeartbeat: how long the handler holds a member's first response."""

from types import SimpleNamespace
from unittest.mock import Mock

import trio

from barnabas.broker.handlers.share_groups.heartbeat import ShareGroupHeartbeatHandler
from barnabas.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from tests.support.coordinators.fake_coordinators import FakeCoordinators
from tests.support.coordinators.share_groups import ShareHarness

COMMIT_SECONDS = 0.1


async def test_a_session_that_is_barely_longer_than_the_interval_outlasts_the_wait_for_state(autojump_clock):
    h = ShareHarness(
        node_settings={"group.share.heartbeat.interval.ms": 500, "group.share.session.timeout.ms": 501}, t=1
    )
    responses = []
    request = SimpleNamespace(
        body=ShareGroupHeartbeatRequest(group_id="g", member_id="a", subscribed_topic_names=["t"]),
        header=SimpleNamespace(client_id="c"),
        host="::1",
        subject=None,
        version=1,
        connection=Mock(closed=False),
        reply=responses.append,
    )

    async def spawned(wait, state, longest, then):
        began = trio.current_time()
        await wait(state, longest, lambda: (h.advance(COMMIT_SECONDS + trio.current_time() - began), then()))

    async with trio.open_nursery() as nursery:
        parts = SimpleNamespace(
            groups=FakeCoordinators(h),
            share_offsets=SimpleNamespace(initialize=lambda _: trio.Event()),
            spawn=lambda *arguments: nursery.start_soon(spawned, *arguments),
        )
        ShareGroupHeartbeatHandler(parts).handle(request)
        assert not responses
    assert [(response.error_code, response.member_epoch) for response in responses] == [(0, 2)]
