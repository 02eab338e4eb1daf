"""What the manual promises about takeovers, slow code and restores, in simulated time."""

from unittest import mock

import pytest
import trio

from barnabas.client import NewTopic, Producer
from barnabas.client.consumer.fetch_task import FetchTask
from barnabas.streams import App, tumbling
from tests.simulation.scripted.script import until
from tests.simulation.streams.hosts import Disk
from tests.simulation.streams.script import (
    KEYS,
    an_instance_freezes_before_its_offsets,
    counting,
    running,
    slow_code_meets_a_rebalance,
    story,
    tasks,
)


def test_slow_code_loses_a_task_that_must_move_and_commits_nothing_for_it():
    slow_code_meets_a_rebalance()


def test_the_group_refuses_the_commit_of_an_instance_that_was_frozen():
    an_instance_freezes_before_its_offsets()


@story
async def test_a_takeover_needs_one_session_although_a_transaction_was_left_open(shop):
    one, other = shop.start(transaction_timeout=300), shop.start(transaction_timeout=300)
    await until(lambda: running(one) == running(other) == 1, 10, "the tasks are not shared")
    await shop.send()
    await shop.counted(1)
    await trio.sleep(1)
    with pytest.MonkeyPatch.context() as patch:
        commit = Producer.commit_transaction

        async def die_or_commit(producer):
            if one.process is not None and producer.cluster.client_id == one.process.instance.name:
                one.downtime = 1000
                one.process.kill()
            await commit(producer)

        patch.setattr(Producer, "commit_transaction", die_or_commit)
        await shop.send()
        await until(lambda: one.process is None, 1, "it is not killed")
    assert len(await shop.admin.list_transactions(states=["Ongoing"])) >= 1
    with trio.fail_after(12.5):
        await shop.counted(2)


@story
async def test_a_process_that_starts_again_need_not_wait_for_its_last_session(shop):
    host = shop.start()
    await shop.send()
    await shop.counted(1)
    await trio.sleep(1)
    host.process.kill()
    await shop.send()
    with trio.fail_after(2):
        await shop.counted(2)
    assert host.process.instance.counts.restored == 0


@story
async def test_a_task_moves_only_when_its_new_instance_has_the_state(shop):
    one = shop.start(acceptable_lag=4)
    await shop.send()
    await shop.counted(1)
    other = shop.start(acceptable_lag=4)
    await until(lambda: [task.role for task in tasks(other)] == ["warmup"], 5, "nothing warms up")
    assert running(one) == 2
    await until(lambda: running(one) == 1, 5, "no task has moved")
    assert [restore.remaining for task in tasks(other) for restore in task.restores] in ([0], [])
    await shop.send()
    await shop.counted(2)


@story
async def test_code_that_takes_minutes_keeps_the_membership_and_its_work(shop):
    host = shop.start()
    await until(lambda: running(host) == 2, 10, "it does not run")
    host.process.worker.stall = 100
    await shop.send()
    await trio.sleep(90)
    assert host.process.instance.status().waits_for == "the application's code or the disk"
    await shop.counted(1)
    assert (host.process.instance.counts.rebalances, host.process.instance.counts.failed_commits) == (1, 0)


@story
async def test_a_restore_says_which_transaction_it_waits_for(shop):
    host = shop.start()
    await shop.send()
    await shop.counted(1)
    async with Producer(shop.client, transactional_id="stray") as stray:
        await stray.begin_transaction()
        sent = await stray.send("shop-seen-changelog", None, key=b"1", partition=1)
        host.disk = Disk(host.rng)
        host.process.instance.stop()
        expected = ["", f"an open transaction at offset {sent.offset} of shop-seen-changelog-1"]
        await until(lambda: [task.waits_for for task in tasks(host)] == expected, 5, "it does not say so")
        await until(lambda: running(host) == 1, 1, "the other task waits too")
        await stray.abort_transaction()
    await shop.send()
    await shop.counted(2)


@story
async def test_processed_records_of_a_repartition_topic_are_deleted(shop):
    def regrouping(bootstrap):
        app = App("shop", bootstrap)
        app.stream("in", value=str).group_by(str).count(name="seen").to("out")
        return app

    shop.start(regrouping)
    await shop.send()
    await shop.counted(1)
    await trio.sleep(31)
    places = [("shop-seen-repartition", 0), ("shop-seen-repartition", 1)]
    starts, ends = [await shop.admin.list_offsets(dict.fromkeys(places, at)) for at in ("earliest", "latest")]
    assert [starts[place].offset for place in places] == [ends[place].offset for place in places] != [0, 0]


@story
async def test_an_application_without_state_takes_up_new_partitions(shop):
    def copying(bootstrap):
        app = App("shop", bootstrap)
        app.stream("in", value=str).to("out")
        return app

    host = shop.start(copying)
    await until(lambda: running(host) == 2, 10, "it does not run")
    await shop.admin.create_partitions({"in": 3})
    await shop.producer.send_columns("in", KEYS, partition=2)
    with trio.fail_after(30):
        assert len(await shop.results(1)) == len(KEYS)


@story
async def test_an_edit_with_a_new_store_is_rolled_out_beside_the_old_code(shop):
    def edited(bootstrap):
        app = counting(bootstrap)
        app.table("users", value=str)
        return app

    await shop.admin.create_topics([NewTopic("users", 1)])
    old = shop.start()
    await shop.send()
    await shop.counted(1)
    new = shop.start(edited)
    await until(lambda: (running(old), running(new)) == (0, 3), 10, "the new code does not have all tasks")
    assert old.process.instance.status().waits_for.startswith("the same code as the youngest instance")
    await shop.send()
    await shop.counted(2)


@story
async def test_an_application_may_have_only_a_global_table(shop):
    def looking_up(bootstrap):
        app = App("shop", bootstrap)
        app.global_table("in", value=str)
        return app

    await shop.send()
    host = shop.start(looking_up)
    await until(lambda: host.process is not None and host.process.instance.status().state == "running", 5, "no start")
    assert host.process.instance.counts.restored == len(KEYS)


@story
async def test_the_status_says_when_a_commit_waits_for_an_async_function(shop):
    async def slow(value):
        await trio.sleep(5)

    def calling(bootstrap):
        app = App("shop", bootstrap)
        app.stream("in", value=str).map_async(slow, concurrency=100).to("out")
        return app

    host = shop.start(calling)
    await shop.send()
    await trio.sleep(4.5)
    assert host.process.instance.status().waits_for == "the application's async functions"
    await shop.results(1)


@story
async def test_an_idle_instance_fetches_seldom_and_still_takes_over_at_once(shop):
    one, other = shop.start(), shop.start()
    await until(lambda: running(one) == running(other) == 1, 10, "the tasks are not shared")
    await trio.sleep(5)
    with mock.patch.object(FetchTask, "_send", autospec=True, side_effect=FetchTask._send) as sent:
        await trio.sleep(20)
        assert sent.call_count <= 10
        sent.reset_mock()
        client = one.process.instance.session.context.cluster
        await until(lambda: any(call.args[0]._cluster is client for call in sent.mock_calls), 6, "it does not fetch")
    partition, other.downtime = tasks(other)[0].partition, 1000
    other.process.instance.stop()
    with trio.fail_after(3):
        await until(lambda: running(one) == 2, 3, "the task does not move")
        await shop.send(partition)
        await shop.counted(1)


@story
async def test_windows_wait_for_a_task_that_is_behind_but_not_for_an_idle_one(shop):
    def regrouping(bootstrap):
        app = App("shop", bootstrap, on_late="stop")
        moved = app.stream("in", value=str).filter(lambda it: it != "left out").repartition(partitions=1)
        moved.group_by_key().window(tumbling(1, grace=0)).count().final().to("out")
        return app

    async def send(host, timestamp, values=KEYS):
        [partition] = [task.partition for task in tasks(host) if task.sub_topology == "in"]
        times = [timestamp] * len(KEYS)
        await shop.producer.send_columns("in", values, keys=KEYS, partition=partition, timestamps=times)
        return partition

    hosts = shop.start(regrouping), shop.start(regrouping)
    await until(lambda: sorted(map(running, hosts)) == [1, 2], 10, "the tasks are not shared")
    slow, fast = sorted(hosts, key=running)
    place = "in", await send(slow, 999_000, [b"left out"] * len(KEYS))  # this time says nothing about the others
    await until(lambda: slow.process.instance.session.processor.committed.get(place), 10, "it does not commit")
    slow.process.instance.pause()
    await send(fast, 1000)
    expected = f"the task of in-{await send(slow, 1000)}"
    await send(fast, 900_000)
    await until(lambda: expected in [task.waits_for for task in tasks(fast)], 10, "it does not say so")
    slow.process.instance.resume()
    assert await shop.results(1) == {b"2": len(KEYS)}
    slow.process.instance.pause()
    await trio.sleep(10)
    await send(fast, 901_000)
    with trio.fail_after(1):
        assert await shop.results(2) == {b"2": len(KEYS), b"1": len(KEYS)}
