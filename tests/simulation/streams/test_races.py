"""Input that is written in order, while one topic's fetches overtake the other's."""

from unittest import mock

import pytest
import trio

from barnabas.client import Consumer, NewTopic
from barnabas.streams import App, tumbling
from barnabas.streams.runtime.cycle import Cycle
from tests.simulation.scripted.script import until
from tests.simulation.streams.script import story, tasks


def joining(bootstrap, **options):
    app = App("shop", bootstrap, **options)
    app.stream("in", value=int).left_join(app.table("other", value=int), lambda _, row: row or 0).to("out")
    return app


def merging(bootstrap):
    app = App("shop", bootstrap)
    both = app.stream("in", value=int).merge(app.stream("other", value=int))
    both.group_by_key().window(tumbling(1, grace=0)).reduce(max).to("out")
    return app


async def start(shop, build, **options):
    await shop.admin.create_topics([NewTopic("other", 2)])
    host = shop.start(build, **options)
    await until(lambda: [len(it.lags) for it in tasks(host)] == [2, 2], 30, "it does not read")
    return host.process.instance


async def send(shop, topic, second):
    await shop.producer.send(topic, b"%d" % second, key=b"a", timestamp=1000 * second)


async def first_result(shop, seconds=30):
    async with Consumer(shop.client, isolation_level="read_committed") as consumer:
        await consumer.assign({("out", 0): 0})
        columns = await consumer.read_columns(1, seconds)
        return columns and int(columns.values[0])


@pytest.mark.parametrize(
    ("build", "slow", "fast", "result"),
    [(joining, "in", "other", 0), (joining, "other", "in", 1), (merging, "in", "other", 1)],
)
def test_a_record_waits_for_an_older_one_that_no_fetch_has_shown(build, slow, fast, result):
    async def race(shop):
        instance = await start(shop, build)
        with mock.patch.object(Cycle, "hungry", return_value={(fast, 0), (fast, 1)}):
            instance._wake()
            await trio.sleep(15)  # longer than any open fetch
            await send(shop, slow, 1)
            await send(shop, fast, 9)
            assert await first_result(shop, 2) is None
        instance._wake()
        assert await first_result(shop) == result

    story(race)()


@story
async def test_a_join_waits_its_idle_time_for_a_row_that_is_not_written_yet(shop):
    await start(shop, joining, max_task_idle=10)
    await send(shop, "in", 9)
    assert await first_result(shop, 5) is None
    await send(shop, "other", 1)
    assert await first_result(shop) == 1
