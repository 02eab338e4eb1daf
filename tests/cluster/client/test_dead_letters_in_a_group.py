"""A consumer that pauses before its next attempt does not hold up its group."""

import pytest
import trio

from barnabas.client import Consumer, DeadLetters
from tests.support.client.suite import new_topic

pytestmark = pytest.mark.cluster

FOREVER = 100_000


@pytest.mark.costly
async def test_a_back_off_gives_way_to_a_rebalance(three_by_three):
    bootstrap = three_by_three.bootstrap
    topic, dead = await new_topic(bootstrap, partitions=2, records=2), await new_topic(bootstrap, partitions=1)
    settings = {"group": topic, "topics": topic, "auto_offset_reset": "earliest", "heartbeat_interval": 0.1}
    failed = trio.Event()

    def fail(record):
        failed.set()
        raise RuntimeError

    with trio.fail_after(120):
        async with Consumer(bootstrap, **settings) as first, trio.open_nursery() as nursery:
            nursery.start_soon(first.handle, fail, DeadLetters(dead, backoff=FOREVER, max_backoff=FOREVER))
            await failed.wait()
            async with Consumer(bootstrap, **settings) as second:
                assert (await anext(second)).offset == 0
                committed = await second.committed([(topic, 0), (topic, 1)])
                assert {each.offset for each in committed.values()} == {0}
            nursery.cancel_scope.cancel()
