"""Each operation, called as a program calls it, against a real cluster."""

from __future__ import annotations

import re
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta

import pytest
import trio
from docgen import DOCS

from barnabas.client import Admin, ConfigurationError, NewTopic, Producer
from barnabas.operations import api as operations
from barnabas.testing import cluster
from tests.support.client.guide import run_example

pytestmark = pytest.mark.cluster

SECONDS = 120


@pytest.fixture(scope="module")
def running():
    with cluster(brokers=4, controllers=1) as running:
        yield running


@pytest.fixture
def no_output(capsys):
    yield
    assert capsys.readouterr() == ("", "")


@asynccontextmanager
async def topic(running, name, brokers, values=(b"one", b"two", b"three")):
    """An Admin, while a topic has a partition with these values on each of these brokers."""
    with trio.fail_after(SECONDS):
        async with Admin(running.bootstrap) as admin:
            await admin.create_topics([NewTopic(name, assignments=[[each] for each in brokers])])
            async with Producer(running.bootstrap) as producer:
                for partition in range(len(brokers)):
                    for value in values:
                        await producer.send(name, value, partition=partition)
            try:
                yield admin
            finally:
                await admin.delete_topics([name])


async def until_on(admin, name, wanted):
    """Wait until the brokers of the topic's replicas, sorted, are as `wanted` asks."""
    while True:
        partitions = (await admin.describe_topics([name]))[name].partitions.values()
        if wanted(sorted(broker for each in partitions for broker in each.replicas)):
            return
        await trio.sleep(0.05)


async def test_the_doctor_returns_findings(running, no_output):
    async with topic(running, "lonely", [1]) as admin:
        diagnosis = await operations.diagnose(admin)
    assert not diagnosis.is_healthy
    assert ("one-replica", "topic lonely") in [(each.check, each.entity) for each in diagnosis.findings]
    assert diagnosis.checked["brokers"] == 4


async def test_a_plan_is_proposed_executed_and_verified(running, no_output):
    events, undo, place = [], [], ("moved", 0)
    async with topic(running, "moved", [1]) as admin:
        with pytest.raises(operations.TooFewBrokers, match=r"the plan may use only 1$"):
            await operations.generate_plan(admin, [2, 2], ["moved"], replication_factor=2)
        plan = (await operations.generate_plan(admin, [2], "moved")).target
        assert plan == {place: (2,)}
        assert (await operations.verify_plan(admin, plan)).states == {place: "elsewhere"}
        with pytest.raises(ConfigurationError, match="rate must be at least 1"):
            await operations.execute_plan(admin, plan, rate=0)
        started = await operations.execute_plan(
            admin, plan, rate=1e7, keep_undo=undo.append, wait=True, report=events.append
        )
        assert (started, undo) == ({place: None}, [{place: (1,)}])
        assert events[-1].is_last
        await until_on(admin, "moved", lambda brokers: brokers == [2])
        assert (await operations.verify_plan(admin, plan)).states == {place: "done"}


async def test_moves_go_on_when_their_caller_is_cancelled_until_they_are_cancelled(running, no_output):
    events, plan = [], {("slow", 0): (2,)}
    async with topic(running, "slow", [1], [bytes(900_000)] * 8) as admin:
        with trio.CancelScope() as waiting:

            def report(event):
                events.append(event)
                if isinstance(event, operations.Progress):
                    waiting.cancel()

            await operations.execute_plan(admin, plan, rate=1000, wait=True, report=report)
        notice, progress, left = events
        assert "fewer replicas than min.insync.replicas" in notice.text
        assert progress.copied < progress.total
        assert left == operations.LeftMoving(throttled=True)
        assert list((await operations.list_moves(admin)).partitions) == list(plan)
        with pytest.raises(operations.MovesInProgress):
            await operations.look_at_idle(admin)
        assert await operations.cancel_moves(admin) == dict.fromkeys(plan)
        await until_on(admin, "slow", lambda brokers: brokers == [1])


async def test_a_cluster_is_balanced_and_a_broker_is_drained_and_filled(running, no_output):
    async with topic(running, "skewed", [1] * 8) as admin:
        load = await operations.look_at_idle(admin)
        plan = operations.plan_for(load, "skewed")
        assert operations.shares(load, plan)[1].replicas < operations.shares(load)[1].replicas
        assert set((await operations.carry_out(admin, load, plan, wait=True)).values()) == {None}
        await until_on(admin, "skewed", lambda brokers: len(brokers) == 8 and set(brokers) == {1, 2, 3, 4})

        with pytest.raises(operations.OperationError, match="there is no broker 9"):
            await operations.drain(admin, 9)
        done = await operations.drain(admin, 4, wait=True)
        assert done.moves
        assert done.left == []
        await until_on(admin, "skewed", lambda brokers: 4 not in brokers)
        assert await operations.undo_drain(admin, 4) == []
        _, plan = await operations.plan_to_fill(admin, 4)
        assert any(4 in move.after for move in plan)


async def test_offsets_are_reset_and_a_topic_is_trimmed(running, no_output):
    place, wanted = ("read", 0), {"read": []}
    async with topic(running, "read", [1]) as admin:
        with pytest.raises(operations.NothingCommitted):
            await operations.reset_offsets(admin, "readers", operations.Target("latest"), {}, execute=True)
        changes = await operations.reset_offsets(admin, "readers", operations.Target(offset=99), wanted, execute=True)
        assert changes == [operations.OffsetChange(place, None, 3)]
        assert (await admin.group_offsets("readers"))[place].offset == 3

        trims = await operations.plan_trim(admin, wanted, operations.Target(offset=2))
        assert await operations.execute_trim(admin, trims) == [operations.Trim(place, 0, 2)]
        assert (await admin.list_offsets({place: "earliest"}))[place].offset == 2


async def test_offsets_are_reset_to_a_time_or_to_the_newest_record(running, no_output):
    an_hour_ago = operations.Target(datetime.now(UTC) - timedelta(hours=1))
    async with topic(running, "timed", [1, 2]) as admin:
        await admin.alter_group_offsets("late", {("timed", 0): 3, ("timed", 1): 3})
        changes = await operations.reset_offsets(admin, "late", an_hour_ago, {"timed": 0}, execute=False)
        assert changes == [operations.OffsetChange(("timed", 0), 3, 0)]
        newest = await admin.list_offsets({("timed", 0): "max_timestamp", ("timed", 1): "max_timestamp"})
        changes = await operations.reset_offsets(admin, "late", operations.Target("max_timestamp"), execute=False)
        assert {each.place: each.after for each in changes} == {place: at.offset for place, at in newest.items()}


def test_the_example_of_the_manual_empties_a_broker(capsys):
    page = (DOCS / "operate" / "from-python.md").read_text(encoding="utf-8")
    [example] = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    with cluster(brokers=3, controllers=1) as running:
        run_example(example, running.bootstrap)
    assert capsys.readouterr().out.endswith("partitions left: []\n")


def test_a_backup_is_restored_only_into_a_stopped_controller(tmp_path, no_output):
    async def create(name):
        async with Admin(running.bootstrap) as admin:
            await admin.create_topics({name: 1})

    with cluster(brokers=1, controllers=1) as running:
        [controller] = running.controllers
        config = controller.directory.parent / "controller.properties"
        trio.run(create, "older")
        operations.Backup.take(str(controller.directory)).write(str(tmp_path / "backup.tar"))
        trio.run(create, "newer")
        backup = operations.Backup.read(tmp_path / "backup.tar")
        assert "older" not in repr(backup)  # nor, then, the keys of users
        with pytest.raises(operations.InvalidInput, match="No such file"):
            trio.run(operations.prepare_restore, backup, str(tmp_path / "absent.properties"))
        with pytest.raises(operations.OperationError, match=r"stop all controllers .* is a voter .*\)$"):
            trio.run(operations.prepare_restore, backup, config)
        controller.kill()
        ready = trio.run(operations.prepare_restore, backup, config)
        assert ready.losses == ["- topics created since, whose records are quarantined: newer"]
        assert ready.run().is_dir()
        assert [each.name for each in operations.Backup.take(controller.directory).image.topics] == ["older"]
