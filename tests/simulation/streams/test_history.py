"""Old records that are loaded in any order, before a join starts or while it runs."""

from unittest import mock

import pytest
import trio

from barnabas.client import Consumer, NewTopic
from barnabas.streams.task.inputs import Inputs
from tests.simulation.scripted.script import until
from tests.simulation.sql.hosts import Host
from tests.simulation.streams.script import story
from tests.simulation.streams.test_event_time import count_of, findings, hasty, now, put, send, started
from tests.simulation.streams.test_losses import stop
from tests.support.sql import engines

HOUR = 3_600_000


def looking_up(bootstrap, history=None, **options):
    app = hasty(bootstrap, **options)
    app.stream("in").left_join(app.table("other", history=history), lambda _, row: row or 0, name="found").to("out")
    return app


def pairing(bootstrap):
    app = hasty(bootstrap, on_late="skip")  # or they would be dead letters
    app.stream("in").left_join(app.stream("other"), lambda *_: 1, within=0.1, name="found", grace=0).to("out")
    return app


async def load(shop, topic, *hours):
    for hour in hours:
        await put(shop, topic, 0, b"a", b"%d" % hour, hour * HOUR + 5 * (topic == "in"))


async def results(shop):
    async with Consumer(shop.client, isolation_level="read_committed") as consumer:
        await consumer.assign({("out", 0): 0}, stop_at_end=True)
        return [(record.timestamp // HOUR, int(record.value)) async for record in consumer]


@pytest.mark.parametrize(
    ("waits", "found"), [(True, [(1, 1), (2, 2), (3, 3)]), (False, [(3, 3), (1, 3), (2, 3)])], ids=["sorted", "not"]
)
def test_a_first_backlog_finds_the_rows_of_its_time_and_later_records_keep_their_order(waits, found):
    @story
    async def told(shop):
        await shop.admin.create_topics([NewTopic("other", 2)])
        await load(shop, "other", 1, 2, 3)
        await load(shop, "in", 3, 1, 2)
        await started(shop, lambda bootstrap: looking_up(bootstrap, wait_for_backlog=waits), 2)
        await engines.until(lambda: results(shop), found)
        await shop.producer.send_columns(
            "in", [b"1"] * 2, keys=[b"a"] * 2, timestamps=[5 * HOUR, 4 * HOUR], partition=0
        )
        await engines.until(lambda: results(shop), [*found, (5, 3), (4, 3)])

    told()


@pytest.mark.parametrize("taken", [0, 1, 2])
def test_a_restart_in_the_first_backlog_changes_nothing(taken):
    def lets_through(inputs, time):
        return time <= (taken + 1) * HOUR and original(inputs, min(time, (taken + 1) * HOUR))

    original = Inputs._lets_through

    @story
    async def told(shop):
        await shop.admin.create_topics([NewTopic("other", 2)])
        await load(shop, "other", 1, 2, 3)
        await load(shop, "in", 3, 1, 2)
        with mock.patch.object(Inputs, "_lets_through", lets_through):
            host = await started(shop, looking_up, 2)
            await stop(host)
        assert len(await results(shop)) == taken
        await started(shop, looking_up, 2)
        await engines.until(lambda: results(shop), [(1, 1), (2, 2), (3, 3)])

    told()


@story
async def test_an_application_that_has_run_before_does_not_sort_its_stream(shop):
    await shop.admin.create_topics([NewTopic("other", 2)])
    await load(shop, "other", 1)
    await stop(await started(shop, lambda bootstrap: looking_up(bootstrap, wait_for_backlog=False), 2))
    await load(shop, "in", 3, 2)
    await started(shop, looking_up, 2)
    await engines.until(lambda: results(shop), [(3, 1), (2, 1)])


@pytest.mark.parametrize(
    ("build", "behind", "problem"),
    [
        (looking_up, HOUR, "100 of 101 records came after a newer row of their table in the step found"),
        (pairing, HOUR, "100 of 103 records came after their partners' windows had closed in the step found"),
        (lambda bootstrap: looking_up(bootstrap, history=7200), HOUR, None),
        (looking_up, 300, None),
        (pairing, 300, None),
    ],
)
def test_the_doctor_warns_of_history_that_comes_while_a_join_runs(build, behind, problem):
    @story
    async def told(shop):
        await shop.admin.create_topics([NewTopic("other", 2)])
        time = now() - 1000
        await send(shop, "other", time - behind, time)
        await send(shop, "in", time)
        host = await started(shop, build, 2)
        before = count_of(host, "found", "received")
        await send(shop, "in", *[time - behind] * 100)
        await until(lambda: count_of(host, "found", "received") == before + 100, 30, "it does not read")
        await trio.sleep(10)
        assert await findings(shop) == [("application-loses-records", problem)] * bool(problem)

    told()


@story
async def test_sql_warns_of_it_too_and_the_cure_helps(shop):
    join = "SELECT k, v FROM facts LEFT JOIN weather ON k = id EMIT CHANGES;"
    loss = "100 of 101 records came after a newer row of their table"
    old, new = now() - 2 * HOUR, now() - HOUR

    async def session(sql):
        async def warnings():
            found = (await sql.run("DESCRIBE joined EXTENDED;"))["sourceDescription"]["queryWarnings"]
            return [(loss in it, "DELETE TOPIC" in it, "GRACE" in it) for it in found]

        await sql.run(
            "SET 'auto.offset.reset' = 'earliest';"
            "CREATE STREAM facts (k STRING KEY, n INT) WITH (kafka_topic='in', value_format='JSON');"
            "CREATE TABLE weather (id STRING PRIMARY KEY, v INT) WITH (kafka_topic='other', value_format='JSON');"
            f"CREATE STREAM joined AS {join}"
        )
        async with sql.query(join) as rows:
            assert await engines.take(rows, 1) == [("a", 2)]
            await trio.sleep(30)
            await shop.producer.send_columns("in", [b"{}"] * 100, keys=[b"a"] * 100, timestamps=[old] * 100)
            await engines.take(rows, 100)
            (note,) = [it for it in rows.notes() if loss in it]
            assert "DROP" not in note
        await engines.until(warnings, [(True, True, False)])
        await sql.run(f"DROP STREAM joined DELETE TOPIC; CREATE STREAM joined AS {join}")
        async with sql.query("SELECT * FROM joined EMIT CHANGES;") as rows:
            return await engines.take(rows, 101)

    await shop.admin.create_topics([NewTopic("other", 2)])
    await shop.producer.send_columns("other", [b'{"v":1}', b'{"v":2}'], keys=[b"a"] * 2, timestamps=[old, new])
    await shop.producer.send_columns("in", [b"{}"], keys=[b"a"], timestamps=[new])
    server = Host(shop.cluster, "client-0")
    async with trio.open_nursery() as nursery:
        nursery.start_soon(server.run)
        await until(lambda: server.engine, 30, "the server does not start")
        assert await server.ask(session) == [("a", 1)] * 100 + [("a", 2)]
        nursery.cancel_scope.cancel()
