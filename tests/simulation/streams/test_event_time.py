"""The rules of event time that the drawn replays do not reach, and what users are told about lost rows."""

import json
import re
from contextlib import nullcontext
from unittest import mock

import pytest
import trio

from barnabas.client import Admin, Consumer, NewTopic
from barnabas.client.config_kinds import TOPIC
from barnabas.streams import App, tumbling
from barnabas.streams.operations.describe import status_of
from barnabas.streams.operations.health import judge_application
from barnabas.streams.operations.overview import overview_of
from barnabas.streams.runtime.reporting.metrics import metrics_of
from barnabas.streams.state.timed import TimedStore
from barnabas.streams.task.inputs import Inputs
from tests.simulation.scripted.script import until
from tests.simulation.sql.hosts import Host
from tests.simulation.streams.defaults import written
from tests.simulation.streams.script import running, story, tasks
from tests.simulation.streams.test_losses import stop
from tests.simulation.streams.test_races import first_result
from tests.simulation.world.cluster import START_MS
from tests.support.sql import engines


def counting(bootstrap):
    app = App("shop", bootstrap)
    app.stream("in").group_by_key().window(tumbling(10, grace=30)).count(name="seen").final().to("out")
    return app


def joining(bootstrap, **options):
    app = App("shop", bootstrap)
    app.stream("in").join(app.table("other", **options), max, name="priced").to("out")
    return app


def now():
    return START_MS + int(1000 * trio.current_time())


async def send(shop, topic, *times):
    await shop.producer.send_columns(topic, [b"1"] * len(times), keys=[b"a"] * len(times), timestamps=list(times))


def count_of(host, step, name):
    return host.process and host.process.instance.counts.steps().get(step, {}).get(name)


async def findings(shop):
    app = overview_of("shop", *await status_of(shop.admin, "shop"), now() / 1000)
    return [(it.check, it.problem) for it in judge_application(app, quotes=False)]


@story
async def test_after_a_fast_clock_and_a_restart_later_records_close_windows(shop):
    host = shop.start(counting)
    await until(lambda: len(tasks(host)) == 2, 30, "it does not start")
    await trio.sleep(5)
    await send(shop, "in", began := now(), began + 3_000_000)
    await until(lambda: count_of(host, "seen", "received") == 2, 30, "it does not read")
    await stop(host)
    await send(shop, "in", began)
    shop.start(counting)
    await trio.sleep(45)
    await send(shop, "in", now())
    assert await first_result(shop, 10) == 2


@pytest.mark.parametrize("has_new_keys", [True, False])
def test_one_fast_clock_does_not_make_the_buffer_of_a_paused_producer_late(has_new_keys):
    def build(bootstrap):
        stream = (app := App("shop", bootstrap, input_keys="trust", commit_interval=1)).stream("in")
        grouped = stream.group_by(str) if has_new_keys else stream.group_by_key()
        grouped.window(tumbling(5, grace=2)).count(name="seen").final().to("out")
        return app

    @story
    async def told(shop):
        host = await started(shop, build, 4 if has_new_keys else 2)
        await send(shop, "in", began := now(), began + 3_000_000)
        await trio.sleep(25)
        await send(shop, "in", *range(began + 1000, began + 26_000, 1000))
        await until(lambda: count_of(host, "seen", "received") == 27, 30, "it does not read")
        assert count_of(host, "seen", "late") == 0
        assert await first_result(shop, 10)

    told()


@story
async def test_the_first_backlog_ends_although_a_tasks_results_come_back_to_it(shop):
    def circular(bootstrap):
        app = App("shop", bootstrap, quiet_after=5)
        rows = app.stream("in")
        joined = rows.left_join(rows.group_by(str).count(name="all"), lambda *_: 1)
        joined.group_by_key().window(tumbling(10, grace=0)).count(name="seen").final().to("out")
        return app

    await send(shop, "in", 1000, 900_000, 2000)
    shop.start(circular)
    assert await first_result(shop, 60) == 2


@story
async def test_the_doctor_names_a_step_with_many_late_records(shop):
    host = shop.start(counting)
    await until(lambda: len(tasks(host)) == 2, 30, "it does not start")
    await trio.sleep(5)
    await send(shop, "in", 900_000, *[0] * 99)
    await until(lambda: count_of(host, "seen", "late") == 99, 30, "they are not late")
    await trio.sleep(10)
    assert await findings(shop) == []
    await send(shop, "in", 0)
    told = [("application-loses-records", "100 of 101 records were late in the step seen")]
    await engines.until(lambda: findings(shop), told)


@story
async def test_lookups_without_a_partner_are_counted_but_no_loss_if_the_table_is_loaded_first(shop):
    await shop.admin.create_topics([NewTopic("other", 2)])
    await send(shop, "in", *[0] * 100)
    host = shop.start(joining, load_first=True)
    await until(lambda: count_of(host, "priced", "unmatched") == 100, 30, "it does not count")
    instance = host.process.instance
    assert (
        'unmatched_records_total{step="priced"} 100' in metrics_of(instance.status(), instance.counts).render().decode()
    )
    await trio.sleep(10)
    assert await findings(shop) == []


@story
async def test_sql_warns_of_a_table_that_is_newer_than_its_stream_and_the_cure_helps(shop):
    join = "SELECT k, price FROM facts JOIN prices ON k = id EMIT CHANGES;"

    async def session(sql):
        await sql.run(
            "SET 'auto.offset.reset' = 'earliest';"
            "CREATE STREAM facts (k STRING KEY, n INT) WITH (kafka_topic='in', value_format='JSON');"
            "CREATE TABLE prices (id STRING PRIMARY KEY, price INT) WITH (kafka_topic='other', value_format='JSON');"
        )
        (warning,) = (await sql.run(f"CREATE STREAM lost AS {join}"))["warnings"]
        assert "FACTS are older than all rows of PRICES" in warning["message"]
        loss = "100 of 100 records found no row of their time in the step join-1"

        async def losses():
            return (await sql.run("SHOW QUERIES;"))["queries"][0].get("losses")

        await engines.until(losses, [loss])
        described = (await sql.run("DESCRIBE lost EXTENDED;"))["sourceDescription"]
        assert (described["skippedRows"][0]["unmatched"], loss in described["queryWarnings"][0]) == (100, True)
        assert "GRACE" not in described["queryWarnings"][0]
        async with sql.query(join) as rows, trio.open_nursery() as reader:
            reader.start_soon(engines.take, rows, 1)
            await until(lambda: any(loss in it for it in rows.notes()), 30, "the push query does not warn")
            reader.cancel_scope.cancel()
        await sql.run("SET 'barnabas.sql.load.tables.first'='true';")
        assert (await sql.run(f"CREATE STREAM found AS {join}"))["warnings"] == []
        async with sql.query(join) as rows:
            return await engines.take(rows, 100)

    await shop.admin.create_topics([NewTopic("other", 2)])
    await shop.producer.send_columns("in", [b"{}"] * 100, keys=[b"a"] * 100, timestamps=[START_MS - 9000] * 100)
    await shop.producer.send("other", json.dumps({"price": 7}).encode(), key=b"a")
    server = Host(shop.cluster, "client-0")
    async with trio.open_nursery() as nursery:
        nursery.start_soon(server.run)
        await until(lambda: server.engine, 30, "the server does not start")
        assert await server.ask(session) == [("a", 7)] * 100
        nursery.cancel_scope.cancel()


async def put(shop, topic, partition, key, value, time):
    await shop.producer.send_columns(topic, [value], keys=[key], timestamps=[time], partition=partition)


async def result_keys(shop):
    async with Consumer(shop.client, isolation_level="read_committed") as consumer:
        await consumer.assign({("out", 0): 0}, stop_at_end=True)
        return [record.key async for record in consumer]


async def started(shop, build, count):
    host = shop.start(build)
    await until(lambda: running(host) == count, 60, "it does not start")
    await trio.sleep(5)
    return host


def hasty(bootstrap, **options):
    return App("shop", bootstrap, input_keys="trust", commit_interval=1, quiet_after=5, **options)


@pytest.mark.parametrize("has_new_keys", [True, False])
def test_a_clock_that_is_reset_holds_no_window_open(has_new_keys):
    def build(bootstrap):
        stream = (app := hasty(bootstrap)).stream("in")
        grouped = stream.group_by(str) if has_new_keys else stream.group_by_key()
        grouped.window(tumbling(2, grace=0)).count(name="seen").final().to("out")
        return app

    @story
    async def told(shop):
        await started(shop, build, 4 if has_new_keys else 2)
        await put(shop, "in", 1, b"gateway", b"777", now())
        for second in range(15):
            await put(shop, "in", 0, b"a", b"1", now())
            await put(shop, "in", 1, b"gateway", b"777", 1000 * second)
            await trio.sleep(1)
        of_gateway = [b"777" in key or b"gateway" in key for key in await result_keys(shop)]
        assert any(of_gateway)
        assert of_gateway.count(False) >= 4

    told()


@story
async def test_a_rare_row_of_a_join_gets_its_final_result_on_a_busy_partition(shop):
    def build(bootstrap):
        app = hasty(bootstrap)
        pairs = app.stream("in").join(app.stream("other"), lambda left, _: left, within=0.1, grace=0)
        pairs.filter(lambda it: it == 500).group_by_key().window(tumbling(2, grace=0)).count(name="seen").final().to(
            "out"
        )
        return app

    await shop.admin.create_topics([NewTopic("other", 2)])
    await started(shop, build, 2)
    for number in range(12):
        time = now()
        for topic in ("in", "other"):
            await put(shop, topic, 0, b"busy", b"500", time)
            await put(shop, topic, 1, b"rare", b"200" if number else b"500", time)
        await trio.sleep(1)
    assert sum(b"rare" in key for key in await result_keys(shop)) == 1


@story
async def test_a_restart_without_wait_for_backlog_closes_windows_before_the_backlog_ends(shop):
    def build(bootstrap):
        app = hasty(bootstrap, wait_for_backlog=waits)
        app.stream("in").group_by_key().window(tumbling(10, grace=0)).count(name="seen").final().to("out")
        return app

    def is_reached(inputs, ends):
        return not any(ends.values())

    waits = True
    await send(shop, "in", 0, 20_000, 40_000)
    with mock.patch.object(Inputs, "have_reached", is_reached):
        host = await started(shop, build, 2)
        assert count_of(host, "seen", "received") == 3
        await stop(host)
        assert await result_keys(shop) == []
        waits = False
        await started(shop, build, 2)
        assert len(await result_keys(shop)) == 2


@story
async def test_expired_windows_that_a_changelog_still_has_get_their_tombstones_after_a_restore(shop):
    def build(bootstrap):
        app = hasty(bootstrap, wait_for_backlog=False)
        app.stream("in").group_by_key().window(tumbling(60, grace=0)).count(name="seen").to("out")
        return app

    async def rows():
        return sum(map(bool, {it.key: it.value for it in await written(shop, "shop-seen-changelog")}.values()))

    with mock.patch.object(TimedStore, "expire_up_to"):
        host = await started(shop, build, 2)
        times = [60_000 * minute for minute in range(100)]
        await shop.producer.send_columns("in", [b"1"] * 100, keys=[b"a"] * 100, timestamps=times, partition=0)
        await until(lambda: count_of(host, "seen", "received") == 100, 30, "it does not count")
        await stop(host)
    assert await rows() == 100
    await started(shop, build, 2)
    await shop.producer.send("in", b"1", key=b"a", timestamp=times[-1], partition=0)
    await engines.until(rows, 3)  # two windows and the limit


@pytest.mark.parametrize(
    ("guarantee", "is_kafka", "warns"),
    [(guarantee, is_kafka, is_kafka) for guarantee in ("at_least_once", "exactly_once") for is_kafka in (True, False)],
)
def test_the_doctor_says_when_retention_may_delete_old_results_and_its_command_helps(guarantee, is_kafka, warns):
    def build(bootstrap):
        app = hasty(bootstrap, guarantee=guarantee)
        app.stream("in").to("out")
        return app

    @story
    async def told(shop):
        await started(shop, build, 2)
        await send(shop, "in", now() - 30 * 86_400_000)
        await trio.sleep(30)
        found = await findings(shop)
        assert [check for check, _ in found] == ["application-warns"] * warns
        for _, text in found:
            enough = re.search(r"`barnabas topic alter out --set retention.ms=(\d+)`", text)[1]
            await shop.admin.alter_configs(TOPIC, {"out": {"retention.ms": enough}})
            await engines.until(lambda: findings(shop), [])

    with mock.patch.object(Admin, "describe_features", return_value={}) if is_kafka else nullcontext():
        told()


@story
async def test_a_new_output_topic_keeps_its_records_as_long_as_the_input(shop):
    def build(bootstrap):
        stream = (app := hasty(bootstrap)).stream("in")
        stream.to("out")
        stream.to("new")
        return app

    await shop.admin.alter_configs(TOPIC, {"in": {"retention.ms": "9000000000"}, "out": {"retention.ms": "5000000"}})
    await started(shop, build, 2)
    found = await shop.admin.describe_configs(TOPIC, ["out", "new"])
    kept = {topic: it.value for topic, configs in found.items() for it in configs if it.name == "retention.ms"}
    assert kept == {"out": "5000000", "new": "9000000000"}
