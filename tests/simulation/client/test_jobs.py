"""A queue does every sound job, and makes a dead letter of every bad one."""

from contextvars import ContextVar

import pytest
import trio

from barnabas.client import ConfigurationError, Retry, ShareConsumer
from barnabas.client.background import Background
from tests.simulation.client import jobs
from tests.simulation.client.jobs import BAD, QUEUE, SOUND, run
from tests.simulation.scripted.script import until
from tests.support.client.queue_suite import take


def test_workers_and_brokers_die_while_the_database_is_away():
    run(jobs.outage_with_deaths, brokers=3)


@pytest.mark.parametrize("seed", range(4))
def test_a_job_that_kills_its_workers_takes_no_other_with_it(seed):
    run(jobs.job_that_kills_its_workers, seed)


@pytest.mark.parametrize(
    "story",
    [
        jobs.ten_minutes_without_the_database,
        jobs.lost_locks_during_a_pause,
        jobs.killer_among_waiting_jobs,
        jobs.retries_for_hours,
        jobs.waiting_topic_that_refuses,
        jobs.dead_letter_topic_that_refuses,
        jobs.plain_group,
        jobs.plain_group_with_a_killer,
        jobs.group_that_cannot_get_a_dead_letter_topic,
    ],
)
def test_script(story):
    run(story)


@pytest.mark.parametrize("backoff", [0.01, 10])
def test_sound_jobs_go_on_while_others_fail(backoff):
    """With short pauses, the failing jobs alone could keep all workers busy."""

    async def story(office):
        await office.create()
        office.seconds = 0.1
        await office.send(*([BAD] + [SOUND] * 9) * 10)
        office.hire(concurrency=4, retry=Retry(backoff=backoff, max_backoff=backoff))
        await until(lambda: office.attempts, 60, "no job has begun")
        await until(lambda: len(office.done) == 90, 4 if backoff > 1 else 10, "sound jobs are left")

    run(story)


def test_a_long_policy_needs_delays_from_the_start():
    async def story(office):
        await office.create()
        async with ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE) as queue:
            with pytest.raises(ConfigurationError, match=r"retry lasts over 900 s.*barnabas delayed enable jobs"):
                await queue.run(trio.sleep, retry=Retry(duration=901))

    run(story)


def test_a_cancellation_releases_the_waiting_jobs_at_once():
    async def story(office):
        async def fail(record):
            raise ConnectionError

        await office.create()
        await office.send(SOUND)
        async with ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE) as queue:
            with trio.move_on_after(30):
                await queue.run(fail, retry=Retry(backoff=600, max_backoff=600))
            assert [record.delivery_count for record in await queue.read(1, 2)] == [2]

    run(story)


def test_a_stuck_handler_keeps_no_suspect_waiting():
    async def story(office):
        async def handle(record):
            if record.delivery_count < 4:
                await trio.sleep_forever()
            done.set()

        await office.create()
        await office.send(SOUND)
        done = trio.Event()
        async with (
            ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE, max_processing_time=1) as queue,
            trio.open_nursery() as nursery,
        ):
            nursery.start_soon(lambda: queue.run(handle, concurrency=5))
            await until(done.is_set, 150, "the job is not done")
            nursery.cancel_scope.cancel()

    run(story)


def test_bad_jobs_on_their_last_delivery_do_not_take_turns_for_hours():
    async def story(office):
        await office.create(delivery_count_limit=2)
        await office.send(*[BAD] * 4)
        async with ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE) as queue:
            await take(queue, 4)
        office.hire()
        await office.finish(2 * 900 + 60)

    run(story)


def test_a_job_inherits_no_context_variable_from_the_last_one():
    language, seen = ContextVar("language"), []

    async def story(office):
        async def handle(record):
            seen.append(language.get())
            language.set("de")
            if len(seen) == 4:
                queue.stop()
            if record.offset == 1:
                raise ConnectionError

        await office.create()
        await office.send(SOUND, SOUND, SOUND)
        language.set("en")
        async with ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE) as queue:
            await queue.run(handle)

    run(story)
    assert seen == ["en"] * 4


def test_health_follows_the_topic_the_handlers_and_the_broker():
    async def story(office):
        async def handle(record):
            if record.value == BAD:
                raise ValueError
            await may_end.wait()

        async def becomes(text, seconds):
            await until(lambda: text in str(queue.health()), seconds, f"the health never says: {text}")

        async def stays_healthy(seconds):
            for _ in range(seconds):
                assert queue.health(), queue.health()
                await trio.sleep(1)

        may_end, [broker] = trio.Event(), office.cluster.brokers
        queue = ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE, max_processing_time=100)
        async with queue, Background() as nursery:
            nursery.start_soon(queue.run, handle)
            await becomes("the topic jobs does not exist", 15)
            await office.create()
            await becomes("healthy", 15)
            await office.send(BAD)
            await stays_healthy(120)
            await office.send(SOUND)
            await stays_healthy(95)
            await becomes("max_processing_time=100", 10)
            may_end.set()
            await becomes("healthy", 1)
            await broker.kill()
            await becomes("coordinator has not responded", 70)
            await becomes("no fetch has succeeded", 70)
            broker.start()
            await becomes("healthy", 60)
            await office.shop.admin.delete_topics([QUEUE])
            await becomes("the topic jobs does not exist", 30)
        assert not queue.health()

    run(story)
