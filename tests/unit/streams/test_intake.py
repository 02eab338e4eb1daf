"""An instance says why it has missed its heartbeats."""

from unittest.mock import AsyncMock

import pytest
import trio
from trio.testing import MockClock, wait_all_tasks_blocked

from barnabas.client import Consumer
from barnabas.streams.runtime.intake import Intake
from barnabas.streams.runtime.waiting import Wakeup


@pytest.mark.parametrize(("seconds", "warnings"), [(5, []), (9, ["the instance stood still for about 9 s"])])
def test_a_standstill_beyond_the_session_timeout_is_logged(caplog, seconds, warnings):
    clock = MockClock()

    async def main():
        async with trio.open_nursery() as nursery:
            nursery.start_soon(Intake(AsyncMock(Consumer), Wakeup()).attend, 6.0, lambda _: False)
            await wait_all_tasks_blocked()
            clock.jump(seconds)
            await wait_all_tasks_blocked()
            nursery.cancel_scope.cancel()

    trio.run(main, clock=clock)
    assert [message.split(",")[0] for message in caplog.messages] == warnings
