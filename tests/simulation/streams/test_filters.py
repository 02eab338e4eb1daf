"""A table's filter after an edit."""

from unittest import mock

from barnabas.client import Consumer
from barnabas.streams import App
from barnabas.streams.runtime.waiting import log
from tests.simulation.scripted.script import until
from tests.simulation.streams.script import running, story
from tests.simulation.streams.test_losses import stop


def filtering(bootstrap, least):
    def is_small(number):
        return number < least

    app = App("shop", bootstrap)
    table = app.table("in", value=int)
    (table if least is None else table.filter(lambda number: not is_small(number))).to("out")
    return app


@story
async def test_only_a_new_or_changed_filter_is_warned_of(shop):
    for least, is_edit in (None, False), (1, True), (1, False), (5, True):
        with mock.patch.object(log, "warning") as warning:
            host = shop.start(filtering, least=least)
            await until(lambda host=host: running(host) == 2, 30, "it does not run")
            await stop(host)
        assert (mock.call(mock.ANY, "out") in warning.mock_calls) == is_edit


@story
async def test_a_row_that_only_the_old_data_has_passed_is_deleted_also_after_more_starts(shop):
    def allowing(bootstrap, allowed):
        app = App("shop", bootstrap)
        table = app.table("in", value=int)
        table.filter(lambda it: it in allowed).left_join(table.filter(lambda _: False), lambda it, _: it).to("out")
        return app

    async with Consumer(shop.client, isolation_level="read_committed") as consumer:
        await consumer.assign({("out", 0): 0})
        for allowed, key, value in ({1}, b"a", b"1"), ({2}, b"b", b"2"), ({2}, b"a", None):
            host = shop.start(allowing, allowed=allowed)
            await shop.producer.send("in", value, key=key)
            written = await consumer.read_columns(max_wait=30)
            assert written
            assert (written.keys[-1], written.values[-1]) == (key, value)
            await stop(host)


@story
async def test_the_old_filter_gets_no_task_during_a_rollout(shop):
    def allowing(bootstrap, least):
        app = App("shop", bootstrap)
        app.table("in", value=int).filter(lambda it: it > least).to("out")
        return app

    old = shop.start(allowing, least=1)
    await until(lambda: running(old) == 2, 30, "it does not run")
    new = shop.start(allowing, least=2)
    await until(lambda: (running(old), running(new)) == (0, 2), 60, "both have tasks")


@story
async def test_another_key_for_the_same_store_is_warned_of(shop):
    def grouping(bootstrap, field):
        app = App("shop", bootstrap)
        app.stream("in", value=dict).group_by(lambda it: it[field]).count(name="seen").to("out")
        return app

    for field, is_edit in ("city", False), ("city", False), ("user", True):
        with mock.patch.object(log, "warning") as warning:
            host = shop.start(grouping, field=field)
            await until(lambda host=host: running(host), 30, "it does not run")
            await stop(host)
        assert (mock.call(mock.ANY, "seen") in warning.mock_calls) == is_edit
