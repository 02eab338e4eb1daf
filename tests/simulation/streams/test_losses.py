"""What an application does when the cluster has lost or compacted something, or when a commit is cut in two."""

import random
from dataclasses import make_dataclass
from types import SimpleNamespace

import pytest
import trio

from barnabas.client import NewTopic, Producer
from barnabas.client.config_kinds import TOPIC
from barnabas.protocol.types import ZERO_UUID
from barnabas.streams import App, Processor, TopologyError, tumbling
from barnabas.streams.runtime import roster
from barnabas.streams.runtime.checks import continuity
from barnabas.streams.runtime.topics import prepare_topics
from tests.simulation.scripted.script import until
from tests.simulation.streams.script import KEYS, counting, running, story
from tests.simulation.world.cluster import START_MS

CHANGELOG = "shop-seen-changelog"


async def stop(host, downtime=10_000):
    host.downtime = downtime
    host.process.instance.stop()
    await until(lambda: host.process is None, 10, "it does not stop")


async def counted_once_and_stopped(shop):
    """Returns a function that makes the checks of another start."""
    host = shop.start()
    await shop.send()
    await shop.counted(1)
    program = host.process.instance._program
    await stop(host)
    return lambda: prepare_topics(shop.client, program, shop.producer)


@story
async def test_state_without_offsets_is_refused_until_somebody_sets_them(shop):
    check = await counted_once_and_stopped(shop)
    offsets = await shop.admin.group_offsets("shop")
    assert await shop.admin.delete_groups(["shop"]) == {"shop": None}
    with pytest.raises(TopologyError, match="offsets of the group shop have expired or were deleted"):
        await check()
    await shop.admin.alter_group_offsets("shop", {place: at.offset for place, at in offsets.items()})
    shop.start()
    await shop.send()
    await shop.counted(2)


@story
async def test_an_input_that_was_made_anew_needs_no_offsets(shop):
    await counted_once_and_stopped(shop)
    await shop.admin.delete_topics(["in"])
    await trio.sleep(1)
    await shop.admin.create_topics([NewTopic("in", 2)])
    await trio.sleep(1)
    shop.start()
    await shop.send()
    await shop.counted(2)


@story
async def test_a_changelog_that_was_made_anew_is_refused(shop):
    check = await counted_once_and_stopped(shop)
    await shop.admin.delete_topics([CHANGELOG])
    await trio.sleep(1)
    await shop.admin.create_topics([NewTopic(CHANGELOG, 2, configs={"cleanup.policy": "compact"})])
    await trio.sleep(1)
    with pytest.raises(TopologyError, match=f"the changelog {CHANGELOG} was deleted and created again"):
        await check()


@story
async def test_a_repartition_topic_that_was_deleted_is_refused(shop):
    def regrouping(bootstrap):
        app = App("shop", bootstrap)
        app.stream("in", value=str).group_by(str).count(name="seen").to("out")
        return app

    topic, host = "shop-seen-repartition", shop.start(regrouping)
    await shop.send()
    await shop.counted(1)
    program = host.process.instance._program
    await stop(host)
    for change in (lambda: shop.admin.delete_topics([topic]), lambda: shop.admin.create_topics([NewTopic(topic, 2)])):
        await change()
        await trio.sleep(1)
        with pytest.raises(TopologyError, match=f"the repartition topic {topic} was deleted"):
            await prepare_topics(shop.client, program, shop.producer)


def test_a_topic_without_an_id_gets_one_that_lasts_until_a_reset():
    view, rng = SimpleNamespace(name=CHANGELOG, topic_id=ZERO_UUID), random.Random(1)
    first = continuity.identify(view, None, rng)
    assert continuity.identify(view, SimpleNamespace(topic_ids={CHANGELOG: first}), rng) == first
    assert continuity.identify(view, None, rng) != first
    assert not continuity.is_replaced(SimpleNamespace(topic_id=b"1" * 16), first)


@story
async def test_a_changelog_that_somebody_else_has_made_keeps_tombstones_long_enough(shop):
    await shop.admin.create_topics([NewTopic(CHANGELOG, 2, configs={"cleanup.policy": "compact"})])
    await counted_once_and_stopped(shop)
    configs = (await shop.admin.describe_configs(TOPIC, [CHANGELOG]))[CHANGELOG]
    assert [each.value for each in configs if each.name == "delete.retention.ms"] == [str(4 * 86_400_000)]


@story
async def test_a_repartition_topic_is_read_from_its_start_although_the_inputs_are_not(shop):
    def regrouping(bootstrap):
        app = App("shop", bootstrap, auto_offset_reset="latest")
        app.stream("in", value=str).group_by(str).count(name="seen").to("out")
        return app

    starts = roster.Roster._starts

    async def late_with_stores(self, job):
        await trio.sleep(5 if job.part.stores else 0)
        return await starts(self, job)

    await shop.send()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(roster.Roster, "_starts", late_with_stores)
        host = shop.start(regrouping)
        await until(lambda: running(host) == 2, 4, "the first tasks do not run")
        await shop.send()
        with trio.fail_after(10):
            await shop.counted(1)


@story
async def test_a_new_generation_in_the_middle_of_a_commit_runs_no_code_twice(shop):
    seen, hits = [], []

    def watching(bootstrap):
        app = App("shop", bootstrap)
        app.stream("in", value=str).peek(seen.append).group_by_key().count(name="seen").to("out")
        return app

    host = shop.start(watching)
    await until(lambda: running(host) == 2, 10, "it does not run")
    await trio.sleep(1)
    send, group = Producer.send_offsets_of, host.process.instance.session.context.group

    async def overtaken(producer, *arguments):
        if not hits:
            hits.append(arguments)
            group.consumer.enforce_rebalance("a test")
            await group.rebalanced.wait()
        await send(producer, *arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Producer, "send_offsets_of", overtaken)
        await shop.send()
        await shop.counted(1)
    assert (len(hits), len(seen), host.process.instance.counts.failed_commits) == (1, len(KEYS), 0)


@story
async def test_at_least_once_writes_no_state_before_its_results(shop):
    """A replay that finds the state may take the results for sent, as an outer join does."""
    await shop.admin.alter_configs(TOPIC, {"out": {"max.message.bytes": "70"}})
    await shop.send()
    host = shop.start(guarantee="at_least_once")
    await until(lambda: host.process is not None, 1, "no start")
    host.downtime, host.process.is_dead = 10_000, True  # it is expected to fail
    await until(lambda: host.process is None, 10, "the broker has taken the results")
    ends = await shop.admin.list_offsets(dict.fromkeys([(CHANGELOG, 0), (CHANGELOG, 1)], "latest"))
    assert [end.offset for end in ends.values()] == [0, 0]


@story
async def test_a_process_without_a_store_on_disk_need_not_wait_for_its_last_session(shop):
    host = shop.start(counting, in_memory=True)
    await shop.send()
    await shop.counted(1)
    await trio.sleep(1)
    host.process.kill()
    await shop.send()
    with trio.fail_after(2):
        await shop.counted(2)


@story
async def test_a_global_table_is_read_again_if_it_may_have_missed_a_tombstone(shop):
    def looking_up(bootstrap):
        app = App("shop", bootstrap)
        app.global_table("in", value=str)
        return app

    async def restored_after(downtime):
        await stop(host, downtime)
        await trio.sleep(downtime + 3)
        assert host.process.instance.status().state == "running"
        return host.process.instance.counts.restored

    await shop.admin.alter_configs(TOPIC, {"in": {"cleanup.policy": "compact", "delete.retention.ms": "100000"}})
    await shop.send()
    host = shop.start(looking_up)
    await trio.sleep(125)
    assert await restored_after(1) == 0
    assert await restored_after(40) == len(KEYS)


@story
async def test_the_changelog_of_a_table_with_a_history_never_deletes_by_age(shop):
    def remembering(bootstrap):
        app = App("shop", bootstrap)
        app.table("in", value=str, name="seen", history=60)
        return app

    host = shop.start(remembering)
    await until(lambda: running(host) == 2, 10, "it does not run")
    configs = (await shop.admin.describe_configs(TOPIC, [CHANGELOG]))[CHANGELOG]
    assert [each.value for each in configs if each.name == "cleanup.policy"] == ["compact"]


@story
async def test_latest_means_the_first_start_also_if_no_record_came_before_the_second(shop):
    await shop.send()
    host = shop.start(auto_offset_reset="latest")
    await until(lambda: running(host) == 2, 10, "it does not run")
    await stop(host, 2)
    await shop.send()
    with trio.fail_after(10):
        await shop.counted(1)


def counting_until_silence(bootstrap):
    app = App("shop", bootstrap)
    grouped = app.stream("in", value=str, timestamp=lambda _: START_MS).group_by_key()
    grouped.window(tumbling(1, grace=0), close_after_silence=3).count().final().to("out")
    return app


async def unread_records_are_no_silence(shop, interrupt, go_on):
    host = shop.start(counting_until_silence)
    await until(lambda: running(host) == 2, 10, "it does not run")
    await shop.send()
    await trio.sleep(1)
    interrupt(host)
    await trio.sleep(1)
    await shop.send()
    await trio.sleep(4)
    go_on(host)
    assert await shop.results(1) == {b"2": len(KEYS)}


@story
async def test_a_pause_closes_no_window(shop):
    await unread_records_are_no_silence(
        shop, lambda host: host.process.instance.pause(), lambda host: host.process.instance.resume()
    )


@story
async def test_a_frozen_process_closes_no_window(shop):
    pauses = shop.cluster.pauses
    await unread_records_are_no_silence(
        shop, lambda host: pauses.pause(host.name), lambda host: pauses.resume(host.name)
    )


@story
async def test_a_global_table_is_read_again_when_its_type_has_another_field(shop):
    fields = [("name", str)]

    def looking_up(bootstrap):
        app = App("shop", bootstrap)
        app.global_table("in", value=make_dataclass("User", fields))
        return app

    await shop.producer.send("in", b'{"name": "Ada", "age": 36}', key=b"ada")
    host = shop.start(looking_up)
    await trio.sleep(3)
    fields.append(("age", int, 0))
    await stop(host, 1)
    await trio.sleep(4)
    assert host.process.instance.session.global_tables.stores["in"].get("ada").age == 36


@story
async def test_an_outage_closes_no_window(shop):
    def routes(host):
        return shop.cluster.routes([broker.host for broker in shop.cluster.brokers], [host.name], both_ways=True)

    await unread_records_are_no_silence(
        shop,
        lambda host: [route.cut() for route in routes(host)],
        lambda host: [route.heal() for route in routes(host)],
    )


@story
async def test_processors_are_closed_after_a_lost_commit_a_move_and_a_stop(shop):
    started, closed = [], []

    class Connected(Processor):
        def start(self):
            started.append(self)

        def process(self, record):
            self.forward(record.key, 1)

        def close(self):
            closed.append(self)
            raise OSError("this harms nothing")

    def connecting(bootstrap):
        app = App("shop", bootstrap)
        app.stream("in").process(Connected).to(lambda _: "out")
        return app

    first = shop.start(connecting)
    await until(lambda: running(first) == 2, 10, "it does not run")
    await shop.admin.fence_producers([first.process.instance.name])
    await shop.send()
    await shop.counted(1)
    assert (len(started), len(closed)) == (4, 2)
    second = shop.start(connecting)
    await until(lambda: running(second) == 1, 15, "no task moves")
    assert (len(started), len(closed)) == (5, 3)
    await stop(first)
    await stop(second)
    assert sorted(map(id, closed)) == sorted(map(id, started))


@story
async def test_a_backlog_loses_no_record_between_group_by_and_its_windows(shop):
    def regrouping(bootstrap):
        app = App("shop", bootstrap, on_late="stop")
        seconds = app.stream(
            "in", value=int, timestamp=lambda second: (START_MS // 100_000 - 50) * 100_000 + 1000 * second
        )
        seconds.group_by(lambda _: "all").window(tumbling(100, grace=0)).count().final().to("out")
        return app

    for partition, step in enumerate((1, 4)):
        await shop.producer.send_columns("in", [b"%d" % at for at in range(0, 4001, step)], partition=partition)
    shop.start(regrouping)
    with trio.fail_after(10):
        assert await shop.results(1) == {b"125": 40}
